"""The files of a saved stage, as Spark writes them: a line of JSON in `metadata`, and Parquet in other folders. Edge."""
from __future__ import annotations

import contextlib
import json
import uuid
from collections.abc import Iterator
from typing import Any

import pyarrow
from pyarrow import parquet
from pyspark.ml.linalg import MatrixUDT, VectorUDT
from pyspark.sql import types
from pyspark.sql.pandas.types import to_arrow_schema

from lake_spark.errors import JavaError
from lake_spark.hadoop_path import Path
from lake_spark.ml.model import Record
from lake_spark.session import SparkSession

USER_TYPES: dict[str, Any] = {"vector": VectorUDT(), "matrix": MatrixUDT()}
DRAFT_PREFIX = "lake-saving-"


@contextlib.contextmanager
def draft(location: str, may_replace: bool) -> Iterator[str]:
    """A folder that takes the place of `location` when it is complete. A save that fails leaves the earlier model."""
    files = file_system(location)
    target = files.makeQualified(Path(location))
    if files.exists(target) and not may_replace:
        raise JavaError("java.io.IOException", f"Path {location} already exists. To overwrite it, use write().overwrite().save(path).")
    if f"/{DRAFT_PREFIX}" in location:
        yield location
        return
    folder = Path(target, f"../{DRAFT_PREFIX}{uuid.uuid4().hex}")
    try:
        yield str(folder) if ":" in location.partition("/")[0] else folder.toUri().getPath()
    except BaseException:
        files.delete(folder)
        raise
    files.delete(target)
    if not files.rename(folder, target):
        raise JavaError("java.io.IOException", f"the model is in {folder}: move it to {location}")


def write_metadata(location: str, metadata: Record) -> None:
    write_part(f"{location}/metadata", "part-00000", json.dumps(metadata, separators=(",", ":")).encode() + b"\n")


def read_metadata(location: str) -> Record:
    return json.loads(b"".join(read_parts(f"{location}/metadata")))


def write_records(folder: str, columns: Record, records: list[Record]) -> None:
    schema = spark_type(columns)
    rows = [{name: kind.serialize(value) if (kind := user_type(columns[name])) else value for name, value in record.items()}
            for record in records]
    # Spark finds its vectors by this key.
    stored = to_arrow_schema(schema).with_metadata({"org.apache.spark.sql.parquet.row.metadata": schema.json()})
    content = pyarrow.BufferOutputStream()
    parquet.write_table(pyarrow.Table.from_pylist(rows, stored), content)
    write_part(folder, "part-00000.parquet", content.getvalue().to_pybytes())


def read_records(folder: str, columns: Record) -> list[Record]:
    tables = [parquet.ParquetFile(pyarrow.BufferReader(content)).read(use_threads=False) for content in read_parts(folder)]
    return [{name: kind.deserialize(tuple(value.values())) if (kind := user_type(columns.get(name))) else value
             for name, value in row.items()} for table in tables for row in table.to_pylist()]


def write_part(folder: str, name: str, content: bytes) -> None:
    for file, body in ((name, content), ("_SUCCESS", b"")):
        with contextlib.closing(file_system(folder).create(Path(folder, file))) as stream:
            stream.write(body)


def read_parts(folder: str) -> Iterator[bytes]:
    files = file_system(folder)
    paths = [status.getPath() for status in files.listStatus(Path(folder))] if files.exists(Path(folder)) else []
    parts = [path for path in paths if path.getName().startswith("part-")]
    if not parts:
        raise JavaError("java.io.FileNotFoundException", f"Input path does not exist: {folder}. Name the folder that save() was given.")
    for path in parts:
        with contextlib.closing(files.open(path)) as stream:
            yield stream.readAllBytes()


def file_system(location: str) -> Any:
    return Path(location).getFileSystem(SparkSession._getActiveSessionOrCreate()._jsc.hadoopConfiguration())


def user_type(kind: Any) -> Any:
    return USER_TYPES.get(kind) if isinstance(kind, str) else None


def spark_type(kind: Any) -> Any:
    """A dictionary stands for a struct, and a list for an array."""
    if isinstance(kind, dict):
        return types.StructType([types.StructField(name, spark_type(field)) for name, field in kind.items()])
    return types.ArrayType(spark_type(kind[0])) if isinstance(kind, list) else user_type(kind) or types._parse_datatype_json_value(kind)
