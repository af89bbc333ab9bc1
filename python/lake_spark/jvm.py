"""`_jvm`, `_jsc`, `_jsparkSession`, `_jcatalog`, `_jdf` and `_jc`: the few objects of Java that programs reach for."""
from __future__ import annotations

import contextlib
import io
import json
from typing import TYPE_CHECKING, Any, NoReturn

import pyspark
from pyspark.sql import types
from pyspark.sql.connect.session import SparkSession

from lake_spark import ddl, hadoop, hadoop_path, log4j
from lake_spark.column_text import Printer
from lake_spark.errors import Substitute, UnsupportedError, unsupported

if TYPE_CHECKING:
    from lake_spark.context import SparkContext


class JavaDataType(Substitute):
    """Programs for PySpark 3 take this way between a schema and its DDL."""

    _remedy = "use the types of pyspark.sql.types"

    def __init__(self, kind: Any) -> None:
        self._kind = kind

    @staticmethod
    def fromJson(text: str) -> JavaDataType:
        return JavaDataType(types._parse_datatype_json_string(text))

    @staticmethod
    def fromDDL(text: str) -> JavaDataType:
        return JavaDataType(types._parse_datatype_string(text))

    def json(self) -> str:
        return json.dumps(self._kind.jsonValue(), separators=(",", ":"), ensure_ascii=False)

    def toDDL(self) -> str:
        return ddl.to_ddl(self._kind)

    def simpleString(self) -> str:
        return self._kind.simpleString()

    catalogString = simpleString

    def treeString(self) -> str:
        with contextlib.redirect_stdout(io.StringIO()) as output:
            SparkSession.active().createDataFrame([], self._kind).printSchema()
        return output.getvalue().removesuffix("\n")


CLASSES: dict[str, Any] = {
    "java.net.URI": hadoop_path.URI,
    "org.apache.hadoop.conf.Configuration": hadoop.Configuration,
    "org.apache.hadoop.fs.Path": hadoop_path.Path,
    "org.apache.hadoop.fs.FileSystem": hadoop.FileSystem,
    "org.apache.hadoop.fs.FileUtil": hadoop.FileUtil,
    "org.apache.log4j.Level": log4j.Level,
    "org.apache.log4j.Logger": log4j.Logger,
    "org.apache.log4j.LogManager": log4j.Logger,
    "org.apache.logging.log4j.Level": log4j.Level,
    "org.apache.logging.log4j.LogManager": log4j.Logger,
    "org.apache.spark.sql.types.DataType": JavaDataType,
    "org.apache.spark.sql.types.StructType": JavaDataType,
    "org.slf4j.LoggerFactory": log4j.Logger,
}
# Remedies by the beginning of a name. The first that fits is taken.
ALTERNATIVES = {
    "java.sql.": "connect with a driver for Python, such as psycopg",
    "java.io.": "use open(), or readAllBytes() and write() of the stream",
    "io.delta.": "use delta.tables.DeltaTable",
    "org.apache.spark.sql.delta.": "use delta.tables.DeltaTable",
    "org.apache.spark.ml.": "train the model in a job, with [[model]]",
    "org.apache.hadoop.": "use Hadoop's FileSystem and Path, or pyarrow.fs",
    "": Substitute._remedy,
}
# What Spark's JVM has without further JAR files.
SPARK_PACKAGES = ("java.", "javax.", "scala.", "org.apache.", "org.slf4j.", "io.delta.")


class MissingClassError(UnsupportedError, TypeError):
    """py4j takes a class that the JVM lacks for a package, and a call of that raises TypeError."""


class JavaName:
    """A package, class or member. As with py4j, a name that does not exist fails only when it is called."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._imports: list[str] = []

    def __getattr__(self, member: str) -> Any:
        if member.startswith("_"):
            raise AttributeError(member)
        if hasattr(CLASSES.get(self._name), member):
            return getattr(CLASSES[self._name], member)
        for imported in self._imports:
            if imported.endswith(f".{member}") or (imported.endswith("*") and imported[:-1] + member in CLASSES):
                return JavaName(imported.replace("*", member))
        return JavaName(f"{self._name}.{member}".lstrip("."))

    def __call__(self, *arguments: Any) -> Any:
        return CLASSES.get(self._name, self._refuse)(*arguments)

    def _refuse(self, *_: object) -> NoReturn:
        error = unsupported(f"_jvm.{self._name}", next(remedy for start, remedy in ALTERNATIVES.items() if self._name.startswith(start)))
        raise error if self._name.startswith(SPARK_PACKAGES) else MissingClassError(str(error))


class JavaSparkContext(Substitute):
    """Also stands for Scala's context, which `sc()` gives."""

    _remedy = "use spark.sparkContext"

    def __init__(self, context: SparkContext) -> None:
        self._context = context

    def hadoopConfiguration(self) -> hadoop.Configuration:
        return self._context._hadoop

    def sc(self) -> JavaSparkContext:
        return self

    def isStopped(self) -> bool:
        return self._context._jsc is None

    def applicationId(self) -> str:
        return self._context.applicationId

    def getPersistentRDDs(self) -> dict[int, Any]:
        """The cached DataFrames stand for the RDDs that hold their rows."""
        cached = [frame for frame in self._context._cached_frames if frame.storageLevel.useMemory or frame.storageLevel.useDisk]
        return dict(enumerate(cached))

    def clearJobGroup(self) -> None:
        self._context.setJobGroup(None, None)


class JavaSparkSession(Substitute):
    """Also stands for its `sessionState()`."""

    _remedy = "use the calls of the SparkSession itself"

    def __init__(self, session: Any) -> None:
        self._session = session

    def catalog(self) -> JavaCatalog:
        return JavaCatalog(self._session.catalog)

    def sparkContext(self) -> JavaSparkContext:
        return self._session._jsc

    def sql(self, query: str) -> JavaDataFrame:
        return JavaDataFrame(self._session.sql(query))

    def parseDataType(self, text: str) -> JavaDataType:
        return JavaDataType.fromJson(text)

    def sessionState(self) -> JavaSparkSession:
        return self

    def newHadoopConf(self) -> hadoop.Configuration:
        return hadoop.Configuration(self.sparkContext().hadoopConfiguration())


class JavaCatalog(Substitute):
    _remedy = "use spark.catalog"

    def __init__(self, catalog: Any) -> None:
        self._catalog = catalog
        self.databaseExists, self.currentDatabase = catalog.databaseExists, catalog.currentDatabase

    def tableExists(self, *names: str) -> bool:
        return self._catalog.tableExists(".".join(names))


class JavaDataFrame(Substitute):
    """Gives the output of `show()` as a string."""

    _remedy = "use the calls of the DataFrame itself, such as explain()"

    def __init__(self, frame: Any) -> None:
        self._frame = frame

    def showString(self, rows: int, truncate: int = 20, vertical: bool = False) -> str:
        return self._frame._show_string(rows, truncate, vertical)

    def sparkSession(self) -> JavaSparkSession:
        return JavaSparkSession(self._frame.sparkSession)

    def schema(self) -> JavaDataType:
        return JavaDataType(self._frame.schema)


class JavaColumn(Substitute):
    """Also stands for its `expr()`."""

    _remedy = "keep the name of the column in a variable"

    def __init__(self, column: Any) -> None:
        self._expression = column._expr

    def expr(self) -> JavaColumn:
        return self

    def sql(self) -> str:
        return Printer(is_sql=True).text(self._expression)

    def toString(self) -> str:
        """Spark 4 prints all but names and their aliases otherwise."""
        inner = self._expression
        if type(inner).__name__ == "ColumnAlias":
            inner = vars(inner).get("_child", vars(inner).get("_parent"))
        if type(inner).__name__ != "ColumnReference" and not pyspark.__version__.startswith("3."):
            raise unsupported("_jc.toString() of a computed column", self._remedy)
        return Printer().text(self._expression)
