"""Values of Python in columns and in the rows of `createDataFrame`, with the types and texts that classic PySpark gives them."""
from __future__ import annotations

import decimal
import functools
import importlib
import importlib.util
import math
from collections.abc import Callable
from typing import Any

import pyspark
from pyspark.sql.connect.expressions import LiteralExpression
from pyspark.sql.types import ArrayType, BooleanType, DataType, DecimalType, DoubleType, LongType, MapType, StringType, StructType

MAX_PRECISION = 38
# More digits than any rounded value of a column has.
HALF_UP = decimal.Context(80, decimal.ROUND_HALF_UP)
# Of the types that are inferred.
PYTHON_TYPES: dict[type, type] = {BooleanType: bool, LongType: int, DoubleType: float, DecimalType: decimal.Decimal, ArrayType: list, MapType: dict}
BUILT_IN_TYPES = {*PYTHON_TYPES.values(), str}


def install() -> None:
    literals: Any = LiteralExpression
    from_value = literals._from_value

    def literal(value: Any) -> Any:
        if isinstance(value, decimal.Decimal) and (kind := decimal_type(value)):
            return LiteralExpression(value, kind)
        # Connect would send `Color.RED` for a member of an enum of strings.
        return from_value(str.__str__(value) if isinstance(value, str) else value)

    literals._from_value = staticmethod(literal)
    # Older releases have it elsewhere.
    module = "pyspark.sql.conversion" if importlib.util.find_spec("pyspark.sql.conversion") else "pyspark.sql.connect.conversion"
    conversion = importlib.import_module(module).LocalDataToArrowConversion
    create = conversion._create_converter

    def create_converter(kind: DataType, *arguments: Any, **options: Any) -> Any:
        convert, prepare = create(kind, *arguments, **options), preparation(kind)
        return (lambda value: convert(prepare(value))) if convert and prepare else convert

    conversion._create_converter = staticmethod(create_converter)


def decimal_type(value: decimal.Decimal) -> DecimalType | None:
    """Connect says `decimal(10, 0)` for all, which widens what is computed from them."""
    _, digits, exponent = value.as_tuple()
    if not isinstance(exponent, int):
        return None
    scale = max(-exponent, 0)
    precision = max(len(digits) + max(exponent, 0), scale)
    return DecimalType(precision, scale) if precision <= MAX_PRECISION else None


def preparation(kind: DataType) -> Callable[[Any], Any] | None:
    """What a value needs before Connect converts it."""
    if isinstance(kind, DecimalType):
        # Connect rounds half to even, and with PySpark 3 it fails.
        unit = decimal.Decimal(1).scaleb(-kind.scale)
        return lambda value: HALF_UP.quantize(value, unit) if isinstance(value, decimal.Decimal) else value
    if isinstance(kind, StructType):
        return lambda value: tuple(value) if isinstance(value, list) else value
    if isinstance(kind, ArrayType):
        return lambda value: list(value) if isinstance(value, tuple) else value
    if isinstance(kind, StringType) and pyspark.__version__.startswith("3."):
        return lambda value: java_text(value) if isinstance(value, (float, list, dict)) else value
    if isinstance(kind, MapType) and pyspark.__version__.startswith("3."):
        return functools.partial(conformed, kind)
    return None


def conformed(kind: DataType, value: Any) -> Any:
    """Spark 3 infers a map's type from its first value, and makes NULL of values of other types. Arrow would cut 2.5 to 2."""
    own = PYTHON_TYPES.get(type(kind))
    if own is not None and type(value) in BUILT_IN_TYPES and type(value) is not own:
        return None
    if isinstance(kind, MapType) and isinstance(value, dict):
        return {key: conformed(kind.valueType, item) for key, item in value.items()}
    if isinstance(kind, ArrayType) and isinstance(value, list):
        return [conformed(kind.elementType, item) for item in value]
    return value


def java_text(value: Any) -> str:
    """Spark 3 fills a column of strings with Java's `toString()` of any value."""
    if isinstance(value, float):
        return double_text(value)
    if isinstance(value, list):
        return f"[{', '.join(map(java_text, value))}]"
    if isinstance(value, dict):
        return "{" + ", ".join(f"{java_text(key)}={java_text(value[key])}" for key in in_hash_order(list(value))) + "}"
    return "null" if value is None else str(value).lower() if isinstance(value, bool) else str(value)


def double_text(value: float) -> str:
    if not math.isfinite(value):
        return "NaN" if math.isnan(value) else "Infinity" if value > 0 else "-Infinity"
    if value == 0 or 1e-3 <= abs(value) < 1e7:
        return repr(float(value))
    number = decimal.Decimal(repr(float(value)))
    digits = "".join(map(str, number.as_tuple().digits)).rstrip("0")
    return f"{'-' if value < 0 else ''}{digits[0]}.{digits[1:] or 0}E{number.adjusted()}"


def in_hash_order(keys: list[Any]) -> list[Any]:
    """As a `HashMap` of Java has keys that were unpickled: last key first, and then copied into a table that just fits them."""
    def bucket(key: Any, size: int) -> int:
        code = (key if isinstance(key, int) else functools.reduce(lambda code, letter: code * 31 + ord(letter), str(key), 0)) % 2**32
        return (code ^ code >> 16) % size

    if len(keys) < 2:
        return keys
    size = 1 << (int(len(keys) / 0.75 + 1) - 1).bit_length()
    return sorted(reversed(keys), key=lambda key: (bucket(key, size), bucket(key, max(size, 16))))
