"""`spark.read` as classic Spark has it: paths are resolved and errors raised at the call, and an RDD or a DataFrame of strings is a source."""
from __future__ import annotations

import contextlib
import copy
import json
import os
import re
import tempfile
import warnings
from typing import Any

from pyspark.errors import AnalysisException
from pyspark.sql.connect import plan as plans
from pyspark.sql.connect import readwriter
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.types import StructType

from lake_spark import user_type_files
from lake_spark.errors import restate_missing_table, unsupported
from lake_spark.rdd import RDD
from lake_spark.settings import absolute_path, local_path

# To Spark a NULL is a corrupt record without a text.
NULL_RECORD = '{"_corrupt_record": null}'
# Spark takes all records from a higher one.
MAX_SAMPLING_RATIO = 0.99


class DataFrameReader(readwriter.DataFrameReader):
    def _df(self, plan: Any) -> Any:
        user_types: dict[str, Any] = {}
        if isinstance(plan, plans.DataSource):
            def resolve(path: str) -> str:
                # For Iceberg, what has no slash is the name of a table.
                return path if "/" not in path and (plan._format or "").lower() == "iceberg" else absolute_path(path)

            plan._paths = plan._paths and [resolve(path) for path in plan._paths]
            plan._options = {key: resolve(value) if key.lower() in ("path", "basepath") else value
                             for key, value in (plan._options or {}).items()}
            plan._schema, user_types = user_type_files.split_declared(plan._schema)
        elif isinstance(plan, plans.Read):
            with self._client._views.using(plan.table_name):
                plan = self._client._names.bind(plan)
        frame = super()._df(plan)
        if defines_pipeline(self._client._client):
            return frame
        is_delta = isinstance(plan, plans.DataSource) and (plan._format or "").lower() == "delta"
        try:
            schema = frame.schema
        except AnalysisException as error:
            if is_delta:
                restate_missing_path(error, plan)
            raise
        if is_delta and self._schema:
            self._check_declared(schema)
        return user_type_files.from_sql_values(frame, user_types)

    def _check_declared(self, stored: StructType) -> None:
        is_json = self._schema.startswith("{")
        declared = StructType.fromJson(json.loads(self._schema)) if is_json else self._client.createDataFrame([], self._schema).schema
        if declared.simpleString().lower() != stored.simpleString().lower():
            raise AnalysisException("a Delta table is read with its own schema: leave out schema(), and select or cast the columns")

    def json(self, path: Any, *arguments: Any, **options: Any) -> Any:
        if not isinstance(path, (RDD, DataFrame)):
            return super().json(path, *arguments, **options)
        # Each item is a record, in which line breaks are white space.
        records = [NULL_RECORD if record is None else re.sub("[\r\n]", " ", record) for record in to_strings(path)]
        return self._read_records("json", records, arguments, options, is_sampled=is_one_partition(path))

    def csv(self, path: Any, *arguments: Any, **options: Any) -> Any:
        if not isinstance(path, (RDD, DataFrame)):
            return super().csv(path, *arguments, **options)
        lines = to_strings(path)
        records = [record for record in lines if record is not None]
        chosen = {key.lower(): str(value).lower() for key, value in {**self._options, **options}.items()}
        if chosen.get("header") == "true":
            # The lines may come from several files, so Spark drops each that equals the header.
            records[1:] = [record for record in records[1:] if record != records[0]]
        return self._read_records("csv", records, arguments, options, is_sampled=is_one_partition(path) and len(records) == len(lines))

    def xml(self, path: Any, *arguments: Any, **options: Any) -> Any:
        if isinstance(path, (RDD, DataFrame)):
            raise unsupported("reading XML from strings", "use F.from_xml(), or read the files")
        return super().xml(path, *arguments, **options)

    def _read_records(self, kind: str, records: list[str], arguments: tuple[Any, ...], options: dict[str, Any], is_sampled: bool) -> Any:
        """Reads them from a file, and has the gateway keep the rows, so that the file can go at once."""
        has_schema = self._schema or any(argument is not None for argument in arguments[:1]) or options.get("schema")
        if not (records or has_schema):
            return self._client.createDataFrame([], StructType())
        if not (is_sampled or has_schema):
            given = [*self._options.items(), *options.items()]
            warn_of_sampling(kind, {key.lower(): str(value) for key, value in given if value is not None})
        about_files = ("multiline", "linesep", "encoding", "charset", *(() if is_sampled else ("samplingratio",)))
        reader = copy.copy(self)
        reader._options = {key: value for key, value in self._options.items() if key.lower() not in about_files}
        options = {key: value for key, value in options.items() if key.lower() not in about_files}
        if any("\n" in record.rstrip("\n") for record in records):
            options["multiLine"] = True
        with tempfile.TemporaryDirectory(prefix="records-", dir=self._client._sc._private_gateway.folder) as folder:
            path = os.path.join(folder, f"records.{kind}")
            with open(path, "w", encoding="utf-8") as file:
                file.writelines(record + "\n" for record in records)
            return getattr(reader, kind)(path, *arguments, **options).localCheckpoint()


def restate_missing_path(error: AnalysisException, plan: Any) -> None:
    """Delta Lake tells a missing folder from one without a log. A store has no folders."""
    paths = [*(plan._paths or []), *(value for key, value in plan._options.items() if key.lower() == "path")]
    if any(os.path.exists(local_path(path) or "") for path in paths):
        restate_missing_table(error, "DELTA_TABLE_NOT_FOUND", "42P01", "the Delta table doesn't exist")
    else:
        restate_missing_table(error, "PATH_NOT_FOUND", "42K03", "Path does not exist")


def is_one_partition(source: Any) -> bool:
    """Only then Spark's sample is that of one file."""
    return isinstance(source, RDD) and source.getNumPartitions() == 1


def warn_of_sampling(kind: str, options: dict[str, str]) -> None:
    ratio = options.get("samplingratio", "1")
    with contextlib.suppress(ValueError):
        if float(ratio) > MAX_SAMPLING_RATIO:
            return
    if kind == "json" or options.get("inferschema", "").lower() == "true":
        warnings.warn(f"types are inferred from all records, in spite of samplingRatio={ratio}: declare a schema", stacklevel=4)


def to_strings(source: Any) -> list[str | None]:
    if isinstance(source, RDD):
        return [item.decode() if isinstance(item, bytes) else str(item) for item in source.collect()]
    if [field.dataType.typeName() for field in source.schema] != ["string"]:
        raise AnalysisException(f"a reader takes a DataFrame of one column of strings, found {source.schema.simpleString()}: select it")
    return [row[0] for row in source.collect()]


def defines_pipeline(client: Any) -> bool:
    """Whether this thread runs a file of `spark-pipelines`, whose tables need not be there yet."""
    extensions = getattr(client.thread_local, "user_context_extensions", [])
    return any(extension.type_url.endswith("PipelineAnalysisContext") for _, extension in extensions)
