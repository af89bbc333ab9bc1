"""`SparkSession`, its builder and `SQLContext`: a Connect session with the life cycle and attributes of a classic one."""
from __future__ import annotations

import functools
import inspect
import os
from collections.abc import Iterator, Set, ValuesView
from typing import Any

import pandas
import pyarrow
import pyspark
from pyspark._globals import _NoValue
from pyspark.errors import AnalysisException, PySparkTypeError, PySparkValueError
from pyspark.sql.connect.session import SparkSession as ConnectSession
from pyspark.sql.session import SparkSession as ClassicSession
from pyspark.sql.session import classproperty
from pyspark.sql.types import ArrayType, DataType, MapType, StructType

from lake_spark import packages
from lake_spark.catalog import Catalog
from lake_spark.client import Client
from lake_spark.context import SparkContext
from lake_spark.ddl import without_lengths
from lake_spark.errors import Substitute, restate_missing_table, unsupported
from lake_spark.jvm import JavaSparkSession
from lake_spark.listeners import StreamingQueryManager
from lake_spark.names import Names
from lake_spark.rdd import RDD
from lake_spark.rdd_stage import warn_of_one_host
from lake_spark.rdd_tasks import MAX_SHAPES, distinct_shapes, verify_rows
from lake_spark.reader import DataFrameReader
from lake_spark.settings import BRANCH, launch_settings
from lake_spark.views import VIEW_STATEMENT, Views

# In the message about a Delta table that is named by its path.
MISSING_PATH = "the path does not exist or is not a Delta table"
ARROW_FALLBACK = "spark.sql.execution.arrow.pyspark.fallback.enabled"
DICT_AS_STRUCT = "spark.sql.pyspark.inferNestedDictAsStruct.enabled"
ARROW_SETTINGS = ("spark.sql.execution.arrow.pyspark.enabled", "spark.sql.execution.arrow.enabled")
# A later builder cannot change these, as in Spark.
STATIC_SETTINGS = ("spark.master", "spark.sql.warehouse.dir", "spark.sql.extensions", "spark.sql.catalogImplementation")


class SessionBuilder(ClassicSession.Builder):
    """Gives sessions of the private gateway. A program that names a Connect server gets a plain session there."""

    def getOrCreate(self) -> Any:
        if remote := self._remote_builder():
            return remote.getOrCreate()
        with SparkContext._lock:
            session = ConnectSession.getActiveSession() or ConnectSession._default_session
            if session is None or session.is_stopped:
                return self.create()
            if isinstance(session, SparkSession):
                session._apply(self._settings())
            else:
                ConnectSession.Builder().config(map=self._options)._apply_options(session)
            ConnectSession._active_session.session = session
            return session

    def create(self) -> Any:
        if remote := self._remote_builder():
            return remote.create()
        with SparkContext._lock:
            context = SparkContext._active_spark_context
            session = SparkSession._open(context or SparkContext(conf=pyspark.SparkConf().setAll(list(self._settings().items()))))
            if context:
                session._apply(self._settings())
            ConnectSession._active_session.session = session
            ConnectSession._set_default_and_active_session(session)
            return session

    def _settings(self) -> dict[str, str]:
        settings = {key: str(value) for key, value in self._options.items() if value is not None}
        if "spark.remote" in settings:
            settings["spark.master"] = settings.pop("spark.remote")
        return settings

    def _remote_builder(self) -> Any:
        url = self._options.get("spark.remote") or os.environ.get("SPARK_REMOTE") or launch_settings().get("spark.remote")
        if not url or url.startswith("local"):
            return None
        if BRANCH in launch_settings():
            raise unsupported("--branch with a server of Spark Connect", "leave it out, and connect to sc://HOST/;lake-branch=NAME")
        if packages.PREPARED in launch_settings():
            raise unsupported("--archives or requirements with a shared gateway", "leave them out, because functions run in its Python")
        return ConnectSession.Builder().config(map={**self._options, "spark.remote": url})


class SparkSession(ConnectSession):
    """A session of the program's private gateway."""

    Builder: Any = SessionBuilder
    builder: Any = classproperty(lambda _: SessionBuilder())
    _has_streams = False
    _instantiatedSession: Any = classproperty(lambda _: ConnectSession._default_session)
    _activeSession: Any = classproperty(lambda _: ConnectSession.getActiveSession())
    _client: Client
    _sc: SparkContext
    _views: Views
    _names: Names
    _streams: StreamingQueryManager

    def __new__(cls, sparkContext: SparkContext, jsparkSession: None = None, options: dict[str, Any] | None = None) -> Any:
        return cls._getActiveSessionOrCreate(**(options or {}))

    def __init__(self, *_: Any, **__: Any) -> None:
        """`SparkSession(sc)` is the default session, which is complete."""

    @classmethod
    def _getActiveSessionOrCreate(cls, **settings: Any) -> Any:
        return SessionBuilder().config(map=settings).getOrCreate()

    @classmethod
    def _open(cls, context: SparkContext) -> SparkSession:
        session = object.__new__(cls)
        session._sc, session._client = context, context._connect()
        session._session_id = session._client._session_id
        session._views = Views(session._client)
        session._names = Names(session)
        session._streams = StreamingQueryManager(session)
        return session

    def _apply(self, settings: dict[str, str]) -> None:
        if modifiable := {key: value for key, value in settings.items() if key not in STATIC_SETTINGS}:
            self._client.set_all(modifiable)

    @classmethod
    def getActiveSession(cls) -> Any:
        session = ConnectSession.getActiveSession()
        return None if session is None or session.is_stopped else session

    @property
    def sparkContext(self) -> SparkContext:
        return self._sc

    @property
    def version(self) -> str:
        """That of PySpark, because programs choose their calls by it."""
        return self._sc.version

    @property
    def catalog(self) -> Catalog:
        return Catalog(self)

    @property
    def read(self) -> DataFrameReader:
        return DataFrameReader(self)

    @property
    def streams(self) -> StreamingQueryManager:
        return self._streams

    @property
    def _jsc(self) -> Any:
        return self._sc._jsc

    @property
    def _jvm(self) -> Any:
        return self._sc._jvm

    @property
    def _jsparkSession(self) -> JavaSparkSession:
        return JavaSparkSession(self)

    def sql(self, sqlQuery: str, args: Any = None, **kwargs: Any) -> Any:
        if self._has_streams and not (args or kwargs) and self._create_stream_view(sqlQuery):
            return self.createDataFrame([], StructType())
        with self._views.using(sqlQuery):
            with self._names.running(sqlQuery), self._views.running(sqlQuery, bool(args or kwargs)):
                try:
                    frame: Any = super().sql(sqlQuery, args, **kwargs)
                except AnalysisException as error:
                    if MISSING_PATH in str(error) and sqlQuery.lstrip().lower().startswith(("select", "with")):
                        restate_missing_table(error, "PATH_NOT_FOUND", "42K03", "Path does not exist")
                    raise
            frame._plan = self._names.bind(frame._plan)
        return frame

    @property
    def readStream(self) -> Any:
        self._has_streams = True
        return super().readStream

    def _create_stream_view(self, statement: str) -> bool:
        """A temporary view of a query over a stream is a stream."""
        match = VIEW_STATEMENT.match(statement)
        if not (match and match["create"] and match["query"]):
            return False
        frame = self.sql(match["query"].rstrip("; \t\r\n"))
        if is_stream := bool(frame.isStreaming):
            self._views.create(match["name"], frame._plan, replace=bool(match["replace"]))
        return is_stream

    def newSession(self) -> SparkSession:
        """A session with the same tables, and with its own settings and temporary views."""
        return self._open(self._sc)

    def createDataFrame(self, data: Any, schema: Any = None, samplingRatio: float | None = None, verifySchema: bool | None = True) -> Any:
        """Also takes an RDD. Types are inferred from all rows, whatever `samplingRatio` says."""
        if isinstance(schema, str):
            schema = self._client._analyze(method="ddl_parse", ddl_string=schema.strip()).parsed
        if isinstance(schema, DataType):
            schema = without_lengths(schema)
        if isinstance(data, (Iterator, tuple, Set, ValuesView, range)):
            data = list(data)
        if isinstance(data, list) and not data and isinstance(schema, DataType) and not isinstance(schema, StructType):
            schema = StructType().add("value", schema)
        if isinstance(schema, (ArrayType, MapType)) and isinstance(data, (list, RDD)):
            data = data.map(lambda value: (value,)) if isinstance(data, RDD) else [(value,) for value in data]
            schema = StructType().add("value", schema)
        if isinstance(data, RDD):
            if isinstance(schema, StructType):
                if stage := (data.mapPartitions(functools.partial(verify_rows, schema)) if verifySchema else data)._stage():
                    return stage.to_frame(schema)
            elif data._stage():
                data = data._stored()
                if (frame := self._frame_on_workers(data, schema)) is not None:
                    return frame
                warn_of_one_host("the types of an RDD are not known: give createDataFrame() a StructType")
            data = data.collect()
        if isinstance(data, pandas.DataFrame) and not has_user_type(data) and self._uses_arrow_for_pandas():
            try:
                return super().createDataFrame(data, schema)
            except (PySparkTypeError, PySparkValueError, pyarrow.ArrowException):
                if (self.conf.get(ARROW_FALLBACK) or "true").lower() != "true":
                    raise
        if isinstance(data, pandas.DataFrame):
            schema = schema or [str(name) for name in data.columns]
            data = self._pandas_rows(data, schema)
        if verifySchema and isinstance(data, list) and isinstance(schema, StructType):
            data = list(verify_rows(schema, data))
        if isinstance(data, list) and data and not schema and all(isinstance(row, (tuple, list, dict)) and not row for row in data):
            # PySpark 3 would lose the rows of a DataFrame without columns.
            return self.range(len(data)).select()
        return super().createDataFrame(data, schema)

    def _frame_on_workers(self, rdd: RDD[Any], schema: Any) -> Any:
        """Infers the types from one item of each shape. None where these give no schema of rows."""
        examples = functools.partial(distinct_shapes, (self._client.chosen.get(DICT_AS_STRUCT) or "").lower() == "true")
        found = examples(rdd._partials(examples))
        are_rows = all(isinstance(item, (tuple, list)) or (isinstance(item, dict) and not schema) for item in found)
        if are_rows and len(found) <= MAX_SHAPES and not isinstance(schema, DataType) and (stage := rdd._stage()):
            return stage.to_frame(StructType(self.createDataFrame(found, schema).schema.fields))
        return None

    def _uses_arrow_for_pandas(self) -> bool:
        """Connect always does, which turns NaN into NULL. Classic Spark does so on request, and by default since 4.2."""
        default = [int(number) for number in self.version.split(".")[:2]] >= [4, 2]
        chosen = [value for key in ARROW_SETTINGS if (value := self._client.chosen.get(key))]
        return chosen[0].lower() == "true" if chosen else default

    def _pandas_rows(self, frame: Any, schema: Any) -> list[Any]:
        convert: Any = ClassicSession._convert_from_pandas
        options = {}
        if "prefer_timestamp_ntz" in inspect.signature(convert).parameters:
            options["prefer_timestamp_ntz"] = self.conf.get("spark.sql.timestampType") == "TIMESTAMP_NTZ"
        return convert(self, frame, schema, self.conf.get("spark.sql.session.timeZone"), **options)

    _get_numpy_record_dtype = ClassicSession._get_numpy_record_dtype

    def addArtifacts(self, *path: str, pyfile: bool = False, archive: bool = False, file: bool = False) -> None:
        if archive or pyfile == file:
            raise unsupported("addArtifacts() of archives and JAR files", "add single files with file=True or pyfile=True")
        for location in path:
            (self._sc.addPyFile if pyfile else self._sc.addFile)(location)

    addArtifact = addArtifacts

    def stop(self) -> None:
        """Stops the context, and with it all its sessions."""
        self._sc.stop()

    def __enter__(self) -> SparkSession:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def __del__(self) -> None:
        """The context owns the connection."""


class SQLContext(Substitute):
    """The entry point of Spark 1, which passes its calls on to a session."""

    _remedy = "use the SparkSession"

    def __init__(self, sparkContext: Any, sparkSession: Any = None) -> None:
        self.sparkSession = sparkSession or SessionBuilder().getOrCreate()
        self._sc = sparkContext

    @classmethod
    def getOrCreate(cls, sc: Any = None) -> SQLContext:
        return cls(sc)

    def newSession(self) -> SQLContext:
        return type(self)(self._sc, self.sparkSession.newSession())

    def setConf(self, key: str, value: Any) -> None:
        self.sparkSession.conf.set(key, value)

    def getConf(self, key: str, defaultValue: Any = _NoValue) -> Any:
        return self.sparkSession.conf.get(key, defaultValue)

    def registerDataFrameAsTable(self, df: Any, tableName: str) -> None:
        df.createOrReplaceTempView(tableName)

    def dropTempTable(self, tableName: str) -> None:
        self.sparkSession.catalog.dropTempView(tableName)

    def tables(self, dbName: str | None = None) -> Any:
        return self.sparkSession.sql(f"SHOW TABLES IN {dbName}" if dbName else "SHOW TABLES")

    def tableNames(self, dbName: str | None = None) -> list[str]:
        return [table.name for table in self.sparkSession.catalog.listTables(dbName)]

    def __getattr__(self, name: str) -> Any:
        if name in ("sql", "table", "range", "read", "readStream", "streams", "createDataFrame", "udf", "udtf", "_jsc", "_jvm"):
            return getattr(self.sparkSession, name)
        if name in ("cacheTable", "uncacheTable", "clearCache", "refreshTable", "registerFunction", "createExternalTable"):
            return getattr(self.sparkSession.catalog, name)
        return super().__getattr__(name)


def has_user_type(frame: Any) -> bool:
    """Arrow cannot infer the type of vectors. Classic Spark then sends rows."""
    return any(hasattr(value, "__UDT__") for row in frame.head(1).itertuples() for value in row)
