"""Puts the classes of this package under PySpark's names, and gives DataFrames their classic attributes."""
from __future__ import annotations

import atexit
import functools
import importlib
import os
import pickle
import sys
from collections.abc import Callable
from typing import Any

import pyarrow
import pyspark
from pyspark import cloudpickle
from pyspark.errors.exceptions import base, captured
from pyspark.serializers import CloudPickleSerializer
from pyspark.sql import types, utils
from pyspark.sql.connect import functions
from pyspark.sql.connect.column import Column
from pyspark.sql.connect.conf import RuntimeConf
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.plan import LogicalPlan
from pyspark.sql.connect.streaming.query import StreamingQuery
from pyspark.sql.connect.streaming.readwriter import DataStreamReader
from pyspark.sql.connect.udf import UDFRegistration, UserDefinedFunction

from lake_spark import (
    arguments,
    context,
    ddl,
    early_errors,
    frames,
    intervals,
    literals,
    observed_metrics,
    seeds,
    spark_files,
    streaming,
    task_context,
    user_type_files,
    user_types,
    values,
)
from lake_spark.catalog import Catalog
from lake_spark.client import Client
from lake_spark.jvm import JavaColumn, JavaDataFrame
from lake_spark.py4j_names import publish
from lake_spark.rdd import RDD, DataFrameRDD
from lake_spark.session import SparkSession, SQLContext
from lake_spark.variables import Accumulator, Broadcast

IS_SPARK_3 = pyspark.__version__.startswith("3.")
# Classes whose Connect version does not derive from the classic one, at least in PySpark 3, by their module in pyspark.sql.
CONNECT_CLASSES = {"dataframe": ("DataFrame", "DataFrameNaFunctions", "DataFrameStatFunctions"), "column": ("Column",),
                   "window": ("WindowSpec",), "group": ("GroupedData",),
                   "readwriter": ("DataFrameReader", "DataFrameWriter", "DataFrameWriterV2")}


def install() -> None:
    publish_classes()
    extend_data_frames()
    streaming.install()
    seeds.install()
    task_context.install()
    arguments.install()
    literals.install()
    values.install(DataFrame, SparkSession)
    user_types.install(lambda client: isinstance(client, Client), has_own_session)
    user_type_files.install(lambda client: isinstance(client, Client))
    early_errors.install(SparkSession)
    # PySpark asks the environment at each call, which tests often replace. Many modules have imported this very function.
    utils.is_remote.__code__ = (lambda: True).__code__
    setattr(Column, "_jc", property(JavaColumn))  # noqa: B010
    if hasattr(types.StructType, "toDDL"):
        setattr(types.StructType, "toDDL", ddl.to_ddl)  # noqa: B010
    check_column_names(DataFrame)
    copy_arguments(LogicalPlan)
    frames.send_call_sites(LogicalPlan)
    pickle_at_first_use(UserDefinedFunction)
    if IS_SPARK_3:
        from lake_spark import spark3
        spark3.install()
    observed_metrics.install()
    parse_type = types._parse_datatype_string
    # The comment asks the gateway to keep CHAR(n) and VARCHAR(n). Connect has imported the original, because it cannot send them.
    publish("pyspark.sql.types", _parse_datatype_string=lambda s: parse_type(f"/* lengths */ {s}"))
    cloudpickle.register_pickle_by_value(spark_files)
    atexit.register(context.stop_at_exit)
    os.register_at_fork(after_in_child=context.release_after_fork)


def has_own_session() -> bool:
    return isinstance(SparkSession.getActiveSession() or SparkSession._instantiatedSession, SparkSession)


def publish_classes() -> None:
    core = {"context": context.SparkContext, "rdd": RDD, "files": spark_files.SparkFiles, "broadcast": Broadcast}
    for module, kind in core.items():
        publish(f"pyspark.{module}", **{kind.__name__: kind})
        publish("pyspark", **{kind.__name__: kind})
    publish("pyspark.context", SparkConf=pyspark.SparkConf)
    # pyspark-client lists names that it lacks, which breaks `from pyspark import *`.
    publish("pyspark", Accumulator=Accumulator, __all__=[name for name in pyspark.__all__ if hasattr(pyspark, name)])
    for module in ("pyspark", "pyspark.sql", "pyspark.sql.context"):
        publish(module, SQLContext=SQLContext, HiveContext=SQLContext)
    for module in ("pyspark.sql", "pyspark.sql.session", "pyspark.sql.context"):
        publish(module, SparkSession=SparkSession)
    for module in ("pyspark.sql.udf", "pyspark.sql.functions"):
        publish(module, UserDefinedFunction=UserDefinedFunction)
    # Tracebacks of classic PySpark name this module, so programs import from it what they catch.
    publish(captured.__name__, **{name: getattr(base, name) for name in vars(captured) if name.endswith("Exception") and hasattr(base, name)})
    # Tests patch their methods by these names.
    for kind, name, modules in [(Catalog, "Catalog", ("", ".catalog")), (RuntimeConf, "RuntimeConfig", (".conf",)),
                                (UDFRegistration, "UDFRegistration", ("", ".udf")),
                                (DataStreamReader, "DataStreamReader", (".streaming", ".streaming.readwriter")),
                                (streaming.DataStreamWriter, "DataStreamWriter", (".streaming", ".streaming.readwriter")),
                                (StreamingQuery, "StreamingQuery", (".streaming", ".streaming.query"))]:
        for module in modules:
            importlib.import_module(f"pyspark.sql{module}")
            publish(f"pyspark.sql{module}", **{name: kind})
    for module, names in CONNECT_CLASSES.items():
        connect = __import__(f"pyspark.sql.connect.{module}", fromlist=names)
        for name in names:
            if not issubclass(getattr(connect, name), getattr(pyspark.sql, name)):
                for place in ("pyspark.sql", f"pyspark.sql.{module}", "pyspark.sql.functions"):
                    if hasattr(sys.modules[place], name):
                        publish(place, **{name: getattr(connect, name)})


def extend_data_frames() -> None:
    add_attribute("rdd", DataFrameRDD)
    add_attribute("_sc", lambda frame: frame.sparkSession.sparkContext)
    add_attribute("sql_ctx", lambda frame: SQLContext(frame._sc, frame.sparkSession))
    add_attribute("_jdf", JavaDataFrame)
    add_attribute("writeStream", lambda frame: streaming.DataStreamWriter(frame._plan, frame._session))
    add_attribute("foreach", lambda frame: frame.rdd.foreach)
    add_attribute("foreachPartition", lambda frame: frame.rdd.foreachPartition)
    add_attribute("createTempView", lambda frame: lambda name: frame._session._views.create(name, frame._plan, replace=False))
    add_attribute("createOrReplaceTempView", lambda frame: lambda name: frame._session._views.create(name, frame._plan, replace=True))
    add_attribute("createGlobalTempView", lambda frame: lambda name: frame._session._names.create_global_view(frame._plan, name, False))
    add_attribute("createOrReplaceGlobalTempView", lambda frame: lambda name: frame._session._names.create_global_view(frame._plan, name, True))
    for name in ("__getattr__", "__getitem__"):
        setattr(DataFrame, name, frames.with_sources(getattr(DataFrame, name)))
    setattr(DataFrame, "drop", functools.partialmethod(frames.drop, DataFrame.drop))  # noqa: B010
    setattr(DataFrame, "collect", intervals.refusing(DataFrame.collect))  # noqa: B010
    add_attribute("_collect_as_arrow", lambda frame: functools.partial(collect_as_arrow, frame))
    persist = DataFrame.persist
    add_attribute("persist", lambda frame: functools.partial(frame._session._views.persist, frame, persist))
    add_attribute("toJSON", lambda frame: lambda use_unicode=True: to_json(frame) if use_unicode else to_json(frame).map(str.encode))


def copy_arguments(plan_class: Any) -> None:
    """Connect reads the lists and dicts of a call at each action, when the program may have changed them."""
    def copied(value: Any) -> Any:
        if type(value) is list:
            return [copied(item) for item in value]
        return dict(value) if type(value) is dict else value

    plan_class.__setattr__ = lambda plan, name, value: object.__setattr__(plan, name, copied(value))


def check_column_names(frame_class: Any) -> None:
    """Programs find out whether a column exists by catching the error of `df["name"]`."""
    original = frame_class.__getitem__

    def get_item(frame: Any, item: Any) -> Any:
        if isinstance(item, int) and isinstance(frame._session, SparkSession):
            # Connect would give the column of this name in any DataFrame.
            name = frame.columns[item]
            return frame[name if name.isidentifier() else ddl.quote(name)]
        if isinstance(item, str) and isinstance(frame._session, SparkSession):
            # PySpark 3 would ask the gateway for the columns each time.
            if "_column_names" not in vars(frame):
                frame._column_names = {"*", *frame.columns}
            if item not in frame._column_names:
                _ = frame.select(functions.col(item)).schema
        return original(frame, item)

    frame_class.__getitem__ = get_item


def pickle_at_first_use(udf_class: Any) -> None:
    """Connect pickles a UDF at each action, so those that a loop has made would all see the last value of its variable."""
    original = udf_class._build_common_inline_user_defined_function

    def build(udf: Any, *columns: Any, **named_columns: Any) -> Any:
        call = original(udf, *columns, **named_columns)
        if has_own_session():
            if "_pickled" not in vars(udf):
                udf._pickled = Pickled(udf.func)
            call._function._func = udf._pickled
        return call

    udf_class._build_common_inline_user_defined_function = build


class Pickled:
    """Unpickles as the value that it was made with."""

    def __init__(self, value: object) -> None:
        self.data = CloudPickleSerializer().dumps(value)

    def __reduce__(self) -> tuple[Any, ...]:
        return pickle.loads, (self.data,)


def add_attribute(name: str, compute: Callable[[Any], Any]) -> None:
    """DataFrames of other Connect servers keep the attribute as PySpark has it."""
    original = getattr(DataFrame, name, None)

    def get(frame: Any) -> Any:
        if isinstance(frame._session, SparkSession):
            return compute(frame)
        return original.__get__(frame) if original else frame.__getattr__(name)

    setattr(DataFrame, name, property(get))


def to_json(frame: Any) -> RDD[str]:
    columns = [functions.col(ddl.quote(name)) for name in frame.columns]
    return frame.select(functions.to_json(functions.struct(*columns))).rdd.map(lambda row: row[0])


def collect_as_arrow(frame: Any, split_batches: bool = False, empty_list_if_zero_records: bool = True) -> list[Any]:
    """PySpark 3 has no `toArrow()`, so this is its way to Polars and DuckDB. With `split_batches`, each column can be freed by itself."""
    client = frame._session.client
    table = client.to_table(frame._plan.to_proto(client))[0] if IS_SPARK_3 else frame._to_table()[0]
    batches = [batch for batch in table.to_batches() if batch.num_rows]
    if not (batches or empty_list_if_zero_records):
        return [pyarrow.RecordBatch.from_pylist([], table.schema)]
    if split_batches:
        return [pyarrow.record_batch([pyarrow.concat_arrays([own]) for own in batch.columns], schema=batch.schema) for batch in batches]
    return batches
