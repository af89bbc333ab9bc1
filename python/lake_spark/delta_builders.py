"""The builders that `DeltaTable` returns: for a merge, for a new table, and for OPTIMIZE."""
from __future__ import annotations

import enum
import json
from typing import Any

from pyspark.sql.connect import proto
from pyspark.sql.connect.plan import LogicalPlan
from pyspark.sql.connect.types import pyspark_types_to_proto_types
from pyspark.sql.types import DataType, StructField, StructType

from lake_spark import wire
from lake_spark.delta_messages import (Command, DeltaPlan, Fields, Relation, assignments, checked, column_names, execute,
                                       optional_condition, send_command)
from lake_spark.errors import unsupported
from lake_spark.settings import absolute_path

# Fields of `MergeIntoTable`, and of its `Action`.
MATCHED, NOT_MATCHED, NOT_MATCHED_BY_SOURCE, SCHEMA_EVOLUTION = range(4, 8)
CONDITION, DELETE, UPDATE, UPDATE_ALL, INSERT, INSERT_ALL = range(1, 7)
# Fields of `CreateDeltaTable`.
MODE, NAME, LOCATION, COMMENT, COLUMNS, PARTITION_BY, PROPERTIES, CLUSTER_BY = range(1, 9)
# Lake's own field of its `Column`.
METADATA = 1000


class CreateMode(enum.IntEnum):
    CREATE, CREATE_IF_NOT_EXISTS, REPLACE, CREATE_OR_REPLACE = range(1, 5)


class DeltaMergeBuilder:
    """Each clause gives a new builder, and leaves this one as it is."""

    def __init__(self, spark: Any, source: LogicalPlan, fields: Fields) -> None:
        self._spark, self._source, self._fields = spark, source, fields

    def whenMatchedUpdate(self, condition: Any = None, set: Any = None) -> DeltaMergeBuilder:
        return self._with_clause(MATCHED, condition, UPDATE, assignments(self._spark, set, "'set'"))

    def whenMatchedUpdateAll(self, condition: Any = None) -> DeltaMergeBuilder:
        return self._with_clause(MATCHED, condition, UPDATE_ALL, [])

    def whenMatchedDelete(self, condition: Any = None) -> DeltaMergeBuilder:
        return self._with_clause(MATCHED, condition, DELETE, [])

    def whenNotMatchedInsert(self, condition: Any = None, values: Any = None) -> DeltaMergeBuilder:
        return self._with_clause(NOT_MATCHED, condition, INSERT, assignments(self._spark, values, "'values'"))

    def whenNotMatchedInsertAll(self, condition: Any = None) -> DeltaMergeBuilder:
        return self._with_clause(NOT_MATCHED, condition, INSERT_ALL, [])

    def whenNotMatchedBySourceUpdate(self, condition: Any = None, set: Any = None) -> DeltaMergeBuilder:
        return self._with_clause(NOT_MATCHED_BY_SOURCE, condition, UPDATE, assignments(self._spark, set, "'set'"))

    def whenNotMatchedBySourceDelete(self, condition: Any = None) -> DeltaMergeBuilder:
        return self._with_clause(NOT_MATCHED_BY_SOURCE, condition, DELETE, [])

    def withSchemaEvolution(self) -> DeltaMergeBuilder:
        return DeltaMergeBuilder(self._spark, self._source, {**self._fields, SCHEMA_EVOLUTION: True})

    def execute(self) -> Any:
        return execute(self._spark, DeltaPlan(Relation.MERGE, self._fields, self._source))

    def _with_clause(self, when: int, condition: Any, action: int, values: list[Fields]) -> DeltaMergeBuilder:
        clause = {CONDITION: optional_condition(self._spark, condition), action: {1: values}}
        return DeltaMergeBuilder(self._spark, self._source, {**self._fields, when: [*self._fields.get(when, []), clause]})


class DeltaTableBuilder:
    """`table_class` opens the table after it was made."""

    def __init__(self, spark: Any, mode: CreateMode, table_class: Any) -> None:
        self._spark, self._table_class = spark, table_class
        self._fields: Fields = {MODE: mode, COLUMNS: [], PROPERTIES: []}

    def tableName(self, identifier: str) -> DeltaTableBuilder:
        return self._set(NAME, checked(identifier, str, "the name of a table"))

    def location(self, location: str) -> DeltaTableBuilder:
        return self._set(LOCATION, absolute_path(checked(location, str, "the location")))

    def comment(self, comment: str) -> DeltaTableBuilder:
        return self._set(COMMENT, checked(comment, str, "the comment"))

    def addColumn(self, colName: str, dataType: str | DataType, nullable: bool = True, generatedAlwaysAs: Any = None,
                  generatedByDefaultAs: Any = None, comment: str | None = None) -> DeltaTableBuilder:
        column = {1: checked(colName, str, "the name of a column"), 2: data_type(dataType), 3: checked(nullable, bool, "nullable"),
                  5: None if comment is None else checked(comment, str, "the comment"),
                  **generation(generatedAlwaysAs, generatedByDefaultAs)}
        return self._set(COLUMNS, [*self._fields[COLUMNS], column])

    def addColumns(self, cols: StructType | list[StructField]) -> DeltaTableBuilder:
        for field in cols if isinstance(cols, list) else checked(cols, StructType, "the schema"):
            metadata = dict(checked(field, StructField, "a column").metadata)
            formula, comment = metadata.pop("delta.generationExpression", None), metadata.pop("comment", None)
            if rules := [key for key in metadata if key.startswith(("delta.identity", "delta.invariants", "CURRENT_DEFAULT"))]:
                raise unsupported(f"the metadata {rules[0]} in addColumns()", "declare the column with addColumn() or in SQL")
            self.addColumn(field.name, field.dataType, field.nullable, formula, comment=comment)
            self._fields[COLUMNS][-1][METADATA] = json.dumps(metadata) if metadata else None
        return self

    def partitionedBy(self, *cols: Any) -> DeltaTableBuilder:
        return self._set(PARTITION_BY, column_names(cols))

    def clusterBy(self, *cols: Any) -> DeltaTableBuilder:
        return self._set(CLUSTER_BY, column_names(cols))

    def property(self, key: str, value: str) -> DeltaTableBuilder:
        entries = wire.map_entries({checked(key, str, "the key of a property"): checked(value, str, "the value of a property")})
        return self._set(PROPERTIES, self._fields[PROPERTIES] + entries)

    def execute(self) -> Any:
        send_command(self._spark, Command.CREATE, self._fields)
        if NAME in self._fields:
            return self._table_class.forName(self._spark, self._fields[NAME])
        return self._table_class.forPath(self._spark, self._fields[LOCATION])

    def _set(self, field: int, value: object) -> DeltaTableBuilder:
        self._fields[field] = value
        return self


class DeltaOptimizeBuilder:
    def __init__(self, spark: Any, table: Fields) -> None:
        self._spark, self._table = spark, table
        self._filters: list[str] = []

    def where(self, partitionFilter: str) -> DeltaOptimizeBuilder:
        self._filters.append(checked(partitionFilter, str, "the filter"))
        return self

    def executeCompaction(self) -> Any:
        return self.executeZOrderBy()

    def executeZOrderBy(self, *cols: Any) -> Any:
        return execute(self._spark, DeltaPlan(Relation.OPTIMIZE, {1: self._table, 2: self._filters, 3: column_names(cols)}))


def data_type(kind: str | DataType) -> Any:
    if isinstance(kind, DataType) and "char(" in kind.simpleString():
        kind = kind.simpleString()
    if isinstance(kind, str):
        return proto.DataType(unparsed=proto.DataType.Unparsed(data_type_string=kind))
    return pyspark_types_to_proto_types(checked(kind, DataType, "the type of a column"))


def generation(always: Any, by_default: Any) -> Fields:
    """The fields of a generated column or an identity column."""
    if always is not None and by_default is not None:
        raise ValueError("a column takes generatedAlwaysAs or generatedByDefaultAs, and has both")
    if by_default is None and (always is None or isinstance(always, str)):
        return {4: always}
    identity = by_default if always is None else always
    if not hasattr(identity, "step"):
        raise TypeError(f"an identity column needs an IdentityGenerator, and has {type(identity).__name__}")
    if identity.step == 0:
        raise ValueError("the step of an identity column must not be 0")
    return {6: {1: identity.start, 2: identity.step, 3: always is None}}
