"""`DeltaTable` with its classic behaviour, over the messages of Delta Connect.

delta-spark 3 has no Connect client. That of version 4 differs from its classic one: it finds a missing table late, loses the
types of results and the comments of columns, and changes a merge builder in place. So both versions get these classes.
"""
from __future__ import annotations

import functools
import re
import sys
from collections.abc import Callable
from typing import Any

from pyspark.errors import AnalysisException, UnsupportedOperationException
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.plan import Limit, LogicalPlan, SubqueryAlias
from pyspark.sql.connect.types import pyspark_types_to_proto_types
from pyspark.sql.types import StructType

from lake_spark import wire
from lake_spark.delta_builders import CreateMode, DeltaMergeBuilder, DeltaOptimizeBuilder, DeltaTableBuilder
from lake_spark.delta_messages import (Command, DeltaPlan, Fields, Relation, assignments, checked, execute, expression,
                                       optional_condition, send_command, to_frame)
from lake_spark.errors import Substitute, restate_missing_table
from lake_spark.session import SparkSession
from lake_spark.settings import absolute_path, is_for_store

# The Connect client of delta-spark 4 uses the private methods of this class, so ours derives from it.
ClassicTable: Any = sys.modules["delta.tables"].DeltaTable


def install() -> None:
    for kind in (DeltaTable, DeltaMergeBuilder, DeltaOptimizeBuilder, DeltaTableBuilder):
        setattr(sys.modules["delta.tables"], kind.__name__, kind)
    vars(sys.modules["delta"])["DeltaTable"] = DeltaTable


def entry_point(method: Callable[..., Any]) -> Callable[..., Any]:
    """Supplies the active session, and leaves the sessions of other Connect servers to delta-spark where it has a client."""
    @functools.wraps(method)
    def dispatch(cls: type, sparkSession: Any = None, *arguments: Any, **options: Any) -> Any:
        spark = sparkSession or SparkSession.active()
        if not isinstance(spark, SparkSession) and hasattr(sys.modules["delta.tables"], "is_remote"):
            return getattr(ClassicTable, method.__name__)(spark, *arguments, **options)
        return method(cls, spark, *arguments, **options)

    return dispatch


class DeltaTable(Substitute, ClassicTable):  # type: ignore[misc]
    """`table` is the message that names the table, and `plan` its rows under their alias."""

    _remedy = "use the public calls of DeltaTable, or spark.sql()"

    def __init__(self, spark: Any, table: Fields, plan: LogicalPlan | None = None) -> None:
        self._spark, self._table = spark, table
        self._plan = plan or DeltaPlan(Relation.SCAN, {1: table})
        if plan is None:
            # Programs catch the error of a missing table here, and create it.
            try:
                _ = self.toDF().schema
            except AnalysisException as error:
                restate_missing_table(error, "DELTA_MISSING_DELTA_TABLE", "42P01", "this is not a Delta table")
                raise

    @classmethod
    @entry_point
    def forPath(cls, sparkSession: Any, path: str, hadoopConf: dict[str, str] | None = None) -> DeltaTable:
        for key, value in (hadoopConf or {}).items():
            is_used = is_for_store(key, path.partition("://")[0])
            if is_used and sparkSession.conf.get(f"spark.hadoop.{key}", None) != value:
                raise UnsupportedOperationException(f"{key} for one DeltaTable is not supported: set spark.hadoop.{key} for the session")
        return cls(sparkSession, {1: {1: absolute_path(path)}})

    @classmethod
    @entry_point
    def forName(cls, sparkSession: Any, tableOrViewName: str) -> DeltaTable:
        if by_path := re.fullmatch(r"delta\.`([^`]*/[^`]*)`", tableOrViewName, re.IGNORECASE):
            return cls.forPath(sparkSession, by_path[1])
        return cls(sparkSession, {2: tableOrViewName})

    @classmethod
    @entry_point
    def isDeltaTable(cls, sparkSession: Any, identifier: str) -> bool:
        return to_frame(sparkSession, DeltaPlan(Relation.IS_DELTA_TABLE, {1: absolute_path(identifier)})).collect()[0][0]

    @classmethod
    @entry_point
    def convertToDelta(cls, sparkSession: Any, identifier: str, partitionSchema: str | StructType | None = None) -> DeltaTable:
        schema: Fields = {2: partitionSchema}
        if isinstance(partitionSchema, StructType):
            schema = {3: pyspark_types_to_proto_types(partitionSchema)}
        name = to_frame(sparkSession, DeltaPlan(Relation.CONVERT, {1: identifier, **schema})).collect()[0][0]
        return cls.forName(sparkSession, name)

    @classmethod
    @entry_point
    def create(cls, sparkSession: Any) -> DeltaTableBuilder:
        return DeltaTableBuilder(sparkSession, CreateMode.CREATE, cls)

    @classmethod
    @entry_point
    def createIfNotExists(cls, sparkSession: Any) -> DeltaTableBuilder:
        return DeltaTableBuilder(sparkSession, CreateMode.CREATE_IF_NOT_EXISTS, cls)

    @classmethod
    @entry_point
    def replace(cls, sparkSession: Any) -> DeltaTableBuilder:
        return DeltaTableBuilder(sparkSession, CreateMode.REPLACE, cls)

    @classmethod
    @entry_point
    def createOrReplace(cls, sparkSession: Any) -> DeltaTableBuilder:
        return DeltaTableBuilder(sparkSession, CreateMode.CREATE_OR_REPLACE, cls)

    def toDF(self) -> Any:
        return to_frame(self._spark, self._plan)

    def alias(self, aliasName: str) -> DeltaTable:
        return DeltaTable(self._spark, self._table, SubqueryAlias(self._plan, aliasName))

    def history(self, limit: int | None = None) -> Any:
        commits = DeltaPlan(Relation.HISTORY, {1: self._table})
        return execute(self._spark, commits if limit is None else Limit(commits, limit))

    def detail(self) -> Any:
        return execute(self._spark, DeltaPlan(Relation.DETAIL, {1: self._table}))

    def delete(self, condition: Any = None) -> Any:
        return execute(self._spark, DeltaPlan(Relation.DELETE, {1: self._target(), 2: optional_condition(self._spark, condition)}))

    def update(self, condition: Any = None, set: dict[str, Any] | None = None) -> Any:
        fields = {1: self._target(), 3: assignments(self._spark, set, "'set'"), 2: optional_condition(self._spark, condition)}
        return execute(self._spark, DeltaPlan(Relation.UPDATE, fields))

    def merge(self, source: Any, condition: Any) -> DeltaMergeBuilder:
        if source is None:
            raise ValueError("'source' in merge cannot be None")
        if not isinstance(source, DataFrame):
            raise TypeError(f"'source' in merge must be DataFrame, and is {type(source).__name__}")
        if condition is None:
            raise ValueError("'condition' in merge cannot be None")
        fields = {1: self._target(), 2: source._plan.plan(self._spark.client), 3: expression(self._spark, condition)}
        return DeltaMergeBuilder(self._spark, source._plan, fields)

    def optimize(self) -> DeltaOptimizeBuilder:
        return DeltaOptimizeBuilder(self._spark, self._table)

    def restoreToVersion(self, version: int) -> Any:
        self._verify_type_int(version, "version")
        return execute(self._spark, DeltaPlan(Relation.RESTORE, {1: self._table, 2: version}))

    def restoreToTimestamp(self, timestamp: str) -> Any:
        self._verify_type_str(timestamp, "timestamp")
        return execute(self._spark, DeltaPlan(Relation.RESTORE, {1: self._table, 3: timestamp}))

    def vacuum(self, retentionHours: float | None = None) -> Any:
        self._send(Command.VACUUM, {2: None if retentionHours is None else float(retentionHours)})
        return self._spark.createDataFrame([], StructType())

    def generate(self, mode: str) -> None:
        self._send(Command.GENERATE, {2: checked(mode, str, "mode")})

    def upgradeTableProtocol(self, readerVersion: int, writerVersion: int) -> None:
        self._send(Command.UPGRADE_PROTOCOL, {2: checked(readerVersion, int, "readerVersion", ValueError),
                                              3: checked(writerVersion, int, "writerVersion", ValueError)})

    def addFeatureSupport(self, featureName: str) -> None:
        self._verify_type_str(featureName, "featureName")
        self._send(Command.ADD_FEATURE, {2: featureName})

    def dropFeatureSupport(self, featureName: str, truncateHistory: bool | None = None) -> None:
        self._verify_type_str(featureName, "featureName")
        if truncateHistory is not None:
            self._verify_type_bool(truncateHistory, "truncateHistory")
        self._send(Command.DROP_FEATURE, {2: featureName, 3: truncateHistory})

    def clone(self, target: str, isShallow: bool = False, replace: bool = False, properties: Any = None) -> DeltaTable:
        self._verify_clone_types(target, isShallow, replace, properties)
        return self._clone(target, properties, {5: isShallow, 6: replace})

    def cloneAtVersion(self, version: int, target: str, isShallow: bool = False, replace: bool = False,
                       properties: Any = None) -> DeltaTable:
        self._verify_clone_types(target, isShallow, replace, properties, version=version)
        return self._clone(target, properties, {3: version, 5: isShallow, 6: replace})

    def cloneAtTimestamp(self, timestamp: str, target: str, isShallow: bool = False, replace: bool = False,
                         properties: Any = None) -> DeltaTable:
        self._verify_clone_types(target, isShallow, replace, properties, timestamp=timestamp)
        return self._clone(target, properties, {4: timestamp, 5: isShallow, 6: replace})

    def _clone(self, target: str, properties: dict[str, str] | None, fields: Fields) -> DeltaTable:
        self._send(Command.CLONE, {2: target, 7: wire.map_entries(properties or {}), **fields})
        is_path = "/" in target and "`" not in target
        return (self.forPath if is_path else self.forName)(self._spark, target)

    def _target(self) -> Any:
        return self._plan.plan(self._spark.client)

    def _send(self, kind: Command, fields: Fields) -> None:
        send_command(self._spark, kind, {1: self._table, **fields})
