"""How Lake's answer differs from Spark's. Pure."""
import enum
import math
import re
from typing import Any

Answer = dict[str, Any]
FLOAT = re.compile(r"-?\d+\.\d+(e[-+]\d+)?|-?\d+e[-+]\d+")
# These of Java's functions may differ in their last digits, and so may sums in another order. All other floats must be equal.
INEXACT = re.compile(r"\b(a?(sin|cos|tan)h?|atan2|cot|sec|csc|cbrt|hypot|pow(er)?|expm1|log\w*|skewness|kurtosis|corr|(var|std|covar|regr)\w*)\(")
RELATIVE_TOLERANCE = 1e-13
JAVA_OBJECT = re.compile(r"\[B@[0-9a-f]{5,8}|java\.util\.GregorianCalendar\[")
ANALYSIS_ERRORS = ("AnalysisException", "ParseException")


class Verdict(enum.Enum):
    """The worst first."""
    OTHER_VALUE = "other value"
    # Spark fails at a value.
    NO_ERROR = "no error"
    OTHER_TYPE = "other type"
    REFUSED = "refused"
    OTHER_NULLABILITY = "other nullability"
    OTHER_ERROR = "other error"
    # Spark refuses the query itself, so no program that moves has it.
    ACCEPTED = "accepted"
    # Spark's answer is the address or the dump of a Java object, so it is another one in each run or each JVM.
    UNDEFINED = "undefined"
    EQUAL = "equal"


def judge(query: str, spark: Answer, lake: Answer) -> Verdict:
    if "error" in spark:
        if "error" in lake:
            return Verdict.EQUAL if spark["error"] == lake["error"] else Verdict.OTHER_ERROR
        return Verdict.ACCEPTED if spark["error"] in ANALYSIS_ERRORS else Verdict.NO_ERROR
    if any(JAVA_OBJECT.search(cell) for row in spark["rows"] for cell in row):
        return Verdict.UNDEFINED
    if "error" in lake:
        return Verdict.REFUSED
    types = [",".join(answer.get("schema", [])) for answer in (spark, lake)]
    if not are_rows_equal(spark["rows"], lake["rows"], RELATIVE_TOLERANCE if INEXACT.search(query) else 0):
        return Verdict.OTHER_VALUE
    if types[0].replace("!", "") != types[1].replace("!", ""):
        return Verdict.OTHER_TYPE
    return Verdict.EQUAL if types[0] == types[1] else Verdict.OTHER_NULLABILITY


def are_rows_equal(left: list[list[str]], right: list[list[str]], tolerance: float) -> bool:
    shapes = [[len(row) for row in rows] for rows in (left, right)]
    return shapes[0] == shapes[1] and all(are_cells_equal(one, other, tolerance) for rows in zip(left, right) for one, other in zip(*rows))


def are_cells_equal(left: str, right: str, tolerance: float) -> bool:
    if left == right or not (FLOAT.fullmatch(left) and FLOAT.fullmatch(right)):
        return left == right
    return left.startswith("-") == right.startswith("-") and math.isclose(float(left), float(right), rel_tol=tolerance)
