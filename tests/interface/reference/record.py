"""Has Spark answer the examples of the reference, and writes down its answers and the names that it has. Needs the full pyspark."""
import ast
import datetime
import importlib
import inspect
import json
import os
import pathlib
import re
import sys
import tempfile
import time
from typing import Any

import numpy
import pyspark
from entries import SALES, SEPARATOR, SPARK_NAMES, Record, Section, read_records, read_sections
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession, types

SETTINGS: dict[str, Any] = {
    "spark.ui.enabled": "false", "spark.ui.showConsoleProgress": "false", "spark.sql.shuffle.partitions": "1",
    "spark.sql.session.timeZone": "UTC", "spark.sql.timeType.enabled": "true", "spark.sql.geospatial.enabled": "true",
    "spark.sql.codegen.wholeStage": "false", "spark.sql.adaptive.enabled": "false", "spark.log.level": "OFF",
    "spark.driver.extraJavaOptions": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"}
CLASSES = {
    "pyspark.sql": "SparkSession DataFrame Column GroupedData DataFrameNaFunctions DataFrameStatFunctions Window WindowSpec Observation "
                   "Catalog DataFrameReader DataFrameWriter DataFrameWriterV2 MergeIntoWriter UDFRegistration UDTFRegistration",
    "pyspark.sql.conf": "RuntimeConfig",
    "pyspark.sql.tvf": "TableValuedFunction",
    "pyspark.sql.streaming": "DataStreamReader DataStreamWriter StreamingQuery StreamingQueryManager",
    "pyspark": "SparkContext RDD"}
ML_MODULES = "classification clustering evaluation feature fpm recommendation regression stat tuning".split()


def main(paths: list[str]) -> None:
    # PySpark gives timestamps in the zone of this process.
    os.environ["TZ"] = "UTC"
    time.tzset()
    chosen = [section for section in read_sections() if not paths or str(section.path) in paths]
    with tempfile.TemporaryDirectory(prefix="lake-reference-") as warehouse:
        builder = SparkSession.builder.master("local[1]").config(map={**SETTINGS, "spark.sql.warehouse.dir": warehouse})
        with builder.getOrCreate() as spark:
            functions = [row[0] for row in spark.sql("SHOW FUNCTIONS").collect() if row[0][0].isalpha()]
            failures = [failure for section in chosen if section.is_from_spark for failure in answer(spark.newSession(), section)]
    names = {"version": pyspark.__version__, "functions": functions, "classes": class_members(), "ml": ml_classes(),
             "python_functions": python_functions()}
    SPARK_NAMES.write_text(json.dumps(names, indent=0) + "\n")
    if failures:
        sys.exit("\n".join(failures))


def answer(spark: SparkSession, section: Section) -> list[str]:
    """Rewrites the section's file, and gives what has failed."""
    failures = []
    for record in [*read_records(SALES), *section.records]:
        if not record.sql:
            continue
        try:
            frame = spark.sql(record.sql)
            rows = [SEPARATOR.join(cell(value, field.dataType) for value, field in zip(row, frame.schema.fields, strict=True))
                    for row in (frame.collect() if record.command != "statement ok" else [])]
        except PySparkException as error:
            if record.error is None or not re.search(record.error, str(error)):
                failures.append(f"{section.path.name}: {record.sql}: {str(error).splitlines()[0]}")
            continue
        if record.error is not None and not record.values("spark"):
            failures.append(f"{section.path.name}: {record.sql}: expected an error")
        elif record.command.startswith("query "):
            keep(record, rows, len(frame.columns))
    section.save()
    return failures


def keep(record: Record, rows: list[str], columns: int) -> None:
    """Where Lake is known to differ, the rows of the record are Lake's, and Spark's stand in its comments."""
    if record.values("spark"):
        record.comments = [comment for comment in record.comments if comment[0] != "spark"] + [("spark", row) for row in rows]
    else:
        record.command, record.rows = f"query {'T' * columns}", rows


def cell(value: Any, kind: types.DataType) -> str:
    """As the runner of the SQL cases writes a value."""
    text = display(value, kind)
    is_ambiguous = text in ("", "NULL") or text != text.strip() or text[0] == '"' or not text.isprintable() or "|" in text.split(" ")
    return json.dumps(text, ensure_ascii=False).replace("|", r"\u007c") if is_ambiguous and value is not None else text


def display(value: Any, kind: types.DataType) -> str:
    if value is None:
        return "NULL"
    match kind:
        case types.ArrayType():
            return "[" + ", ".join(display(item, kind.elementType) for item in value) + "]"
        case types.MapType():
            # The order of the entries is lost on the way to Python, so examples have their keys in order.
            return "{" + ", ".join(f"{display(key, kind.keyType)}: {display(value[key], kind.valueType)}" for key in sorted(value)) + "}"
        case types.StructType():
            fields = zip(kind.fields, value, strict=True)
            return "{" + ", ".join(f"{field.name}: {display(item, field.dataType)}" for field, item in fields) + "}"
        case types.BooleanType():
            return str(value).lower()
        case types.BinaryType():
            return value.hex()
        case types.FloatType():
            return numpy.format_float_positional(numpy.float32(value), trim="0")
        case types.DecimalType():
            return f"{value:f}"
    if isinstance(value, datetime.datetime | datetime.time):
        text = re.sub(r"(\.\d{3})000$", r"\1", str(value))
        return f"{text} (ntz)" if isinstance(kind, types.TimestampNTZType) else text
    return str(value)


def class_members() -> dict[str, list[str]]:
    classes = {name: getattr(importlib.import_module(module), name) for module, names in CLASSES.items() for name in names.split()}
    return {name: [member for member in dir(kind) if not member.startswith("_")] for name, kind in classes.items()}


def ml_classes() -> dict[str, list[str]]:
    classes = {}
    for name in ML_MODULES:
        module = importlib.import_module(f"pyspark.ml.{name}")
        own = [kind for kind, value in inspect.getmembers(module, inspect.isclass) if value.__module__ == module.__name__]
        classes[name] = [kind for kind in own if kind in getattr(module, "__all__", own) and not kind.startswith("_")]
    return classes


def python_functions() -> dict[str, str]:
    """The functions of pyspark.sql.functions, each with the names that the client of Spark Connect sends for it."""
    module = importlib.import_module("pyspark.sql.connect.functions.builtin")
    sent = {}
    for name in sorted(importlib.import_module("pyspark.sql.functions").__all__):
        function = getattr(module, name, None)
        if inspect.isfunction(function):
            calls = [node for node in ast.walk(ast.parse(inspect.getsource(function))) if isinstance(node, ast.Call) and node.args]
            first = [call.args[0] for call in calls if ast.unparse(call.func).startswith("_invoke_")]
            sent[name] = " ".join(sorted({str(argument.value) for argument in first if isinstance(argument, ast.Constant)}))
    return sent


if __name__ == "__main__":
    main([str(pathlib.Path(path).resolve()) for path in sys.argv[1:]])
