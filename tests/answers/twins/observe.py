"""A classic PySpark program that runs cases, on Spark or on Lake: `observe.py CASES ANSWERS`, both JSON lines.

An answer has `error`, or `rows` and maybe `schema`. A row is a list of Python's `repr` of its cells, so it has their types.
"""
import datetime
import decimal
import json
import pathlib
import re
import sys
import tempfile
import warnings
from typing import Any

from pyspark import errors
from pyspark.sql import Row, SparkSession, functions

Case = dict[str, Any]
Answer = dict[str, Any]
# What programs catch, most specific first.
ERROR_CLASSES = ["ParseException", "AnalysisException", "NumberFormatException", "ArithmeticException", "DateTimeException",
                 "ArrayIndexOutOfBoundsException", "SparkUpgradeException", "IllegalArgumentException", "SparkRuntimeException", "PythonException"]


def main(cases: str, answers: str) -> None:
    warnings.simplefilter("ignore")
    spark = SparkSession.builder.getOrCreate()
    runners = {"query": query, "read": read, "write": write, "function": function, "delta": delta}
    with open(cases) as lines, open(answers, "w") as output:
        for case in map(json.loads, lines):
            spark.conf.set("spark.sql.ansi.enabled", str(case["ansi"]).lower())
            spark.conf.set("spark.sql.session.timeZone", case["zone"])
            with tempfile.TemporaryDirectory() as folder:
                try:
                    answer = runners[case["kind"]](spark, case, pathlib.Path(folder))
                except Exception as error:
                    answer = failure(error)
            print(json.dumps(answer), file=output, flush=True)


def query(spark: Any, case: Case, _: pathlib.Path) -> Answer:
    return collect(spark.sql(case["sql"]))


def read(spark: Any, case: Case, folder: pathlib.Path) -> Answer:
    (folder / "data").write_text(case["text"])
    return collect(spark.read.load(str(folder / "data"), case["format"], case["schema"] or None, **case["options"]))


def write(spark: Any, case: Case, folder: pathlib.Path) -> Answer:
    """The lines of text files with their folders, or the rows that are read back."""
    target = folder / "out"
    spark.sql(case["sql"]).coalesce(1).write.save(str(target), case["format"], partitionBy=case["partition_by"] or None, **case["options"])
    if case["format"] in ("parquet", "delta"):
        return collect(spark.read.load(str(target), case["format"]))
    files = target.rglob("part-*")
    return {"rows": sorted([repr(str(file.parent.relative_to(target))), repr(line)] for file in files for line in file.read_bytes().split(b"\n"))}


def function(spark: Any, case: Case, _: pathlib.Path) -> Answer:
    body = eval(f"lambda value: {case['body']}", {"Decimal": decimal.Decimal, "date": datetime.date, "datetime": datetime.datetime})
    return collect(spark.sql(case["sql"]).select("i", functions.udf(body, case["type"])("c0")))


def delta(spark: Any, case: Case, folder: pathlib.Path) -> Answer:
    """Which statements fail, the rows, the change feed, and the columns and the version for readers in the log.

    Engines differ in whether a statement without an effect commits, so the feed has the order of versions and not their numbers."""
    rows = []
    for number, statement in enumerate(case["statements"]):
        try:
            spark.sql(statement.replace("$t", f"delta.`{folder}`")).collect()
        except Exception:
            rows.append(["'failed'", repr(number)])
    answer = collect(spark.read.load(str(folder), "delta"))
    changes = spark.read.load(str(folder), "delta", readChangeFeed="true", startingVersion="0").drop("_commit_timestamp").collect()
    versions = sorted({change["_commit_version"] for change in changes})
    rows += [["'change'", repr(versions.index(change[-1])), *map(show, change[:-1])] for change in changes]
    log = {}
    for entry in sorted(folder.glob("_delta_log/*.json")):
        for line in entry.read_text().splitlines():
            log.update(json.loads(line))
    # Physical names are random.
    columns = json.loads(log["metaData"]["schemaString"], object_hook=lambda part: {key: part[key] for key in sorted(part) if key != "metadata"})
    rows.append(["'log'", json.dumps([columns, log["metaData"]["partitionColumns"], log["protocol"]["minReaderVersion"]])])
    return {**answer, "rows": answer["rows"] + sorted(rows)}


def collect(frame: Any) -> Answer:
    rows = sorted([show(cell) for cell in row] for row in frame.collect())
    return {"schema": [show_type(field.dataType, field.nullable) for field in frame.schema], "rows": rows}


def show(value: Any) -> str:
    """`repr` without what `==` ignores: the order of a dict, the last zeros of a decimal, and `fold`."""
    if isinstance(value, dict):
        return "{" + ", ".join(sorted(f"{show(key)}: {show(item)}" for key, item in value.items())) + "}"
    if isinstance(value, Row | list):
        return type(value).__name__ + "(" + ", ".join(map(show, value)) + ")"
    if isinstance(value, decimal.Decimal):
        return repr(value.normalize(decimal.Context(80)))
    return repr(value.replace(fold=0) if isinstance(value, datetime.datetime) else value)


def show_type(data_type: Any, is_nullable: bool) -> str:
    """The type with `!` after each part that is NOT NULL."""
    kind = data_type.typeName()
    if kind == "array":
        text = f"array<{show_type(data_type.elementType, data_type.containsNull)}>"
    elif kind == "map":
        text = f"map<{show_type(data_type.keyType, True)},{show_type(data_type.valueType, data_type.valueContainsNull)}>"
    elif kind == "struct":
        text = "struct<" + ",".join(f"{field.name}:{show_type(field.dataType, field.nullable)}" for field in data_type) + ">"
    else:
        text = data_type.simpleString()
    return text if is_nullable else text + "!"


def failure(error: Exception) -> Answer:
    message = str(error)
    condition = re.search(r"\[([A-Z][A-Z_0-9]+)[.A-Z_0-9]*\]", message)
    kind = next((name for name in ERROR_CLASSES if isinstance(error, getattr(errors, name))), "Exception")
    return {"error": kind, "condition": condition[1] if condition else "", "message": " ".join(message.split())[:200]}


if __name__ == "__main__":
    main(*sys.argv[1:])
