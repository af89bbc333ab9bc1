"""The messages of Delta Connect, by field number, and the checks of the arguments that go into them."""
from __future__ import annotations

import enum
from typing import Any

from pyspark.sql.connect import functions, proto
from pyspark.sql.connect.column import Column
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.plan import LocalRelation, LogicalPlan

from lake_spark import wire

Fields = dict[int, Any]
TYPE_URL = "type.googleapis.com/delta.connect."


class Relation(enum.IntEnum):
    """The fields of `DeltaRelation`."""

    SCAN, HISTORY, DETAIL, CONVERT, RESTORE, IS_DELTA_TABLE, DELETE, UPDATE, MERGE, OPTIMIZE = range(1, 11)


class Command(enum.IntEnum):
    """The fields of `DeltaCommand`."""

    CLONE, VACUUM, UPGRADE_PROTOCOL, GENERATE, CREATE, ADD_FEATURE, DROP_FEATURE = range(1, 8)


class DeltaPlan(LogicalPlan):
    """`source` is the plan whose observations belong to this one."""

    def __init__(self, kind: Relation, fields: Fields, source: LogicalPlan | None = None) -> None:
        super().__init__(source)
        self._kind, self._fields, self._source = kind, fields, source

    def plan(self, session: Any) -> Any:
        relation = self._create_proto_relation()
        relation.extension.type_url, relation.extension.value = TYPE_URL + "DeltaRelation", wire.encode({self._kind: self._fields})
        return relation


def to_frame(spark: Any, plan: LogicalPlan) -> Any:
    return getattr(DataFrame, "withPlan", DataFrame)(plan, spark)


def execute(spark: Any, plan: LogicalPlan) -> Any:
    """Runs a relation now. Its result can be read any number of times without running it again."""
    is_spark_4 = hasattr(DataFrame, "_to_table")
    table, schema = to_frame(spark, plan)._to_table() if is_spark_4 else spark.client.to_table(plan.to_proto(spark.client))
    return to_frame(spark, LocalRelation(table, schema.json() if schema else None))


def send_command(spark: Any, kind: Command, fields: Fields) -> None:
    command = proto.Command()
    command.extension.type_url, command.extension.value = TYPE_URL + "DeltaCommand", wire.encode({kind: fields})
    spark.client.execute_command(command)


def expression(spark: Any, value: Any) -> Any:
    if not isinstance(value, (str, Column)):
        raise TypeError(f"'condition' must be a Spark SQL Column or a string of SQL, and is {type(value).__name__}")
    column: Any = functions.expr(value) if isinstance(value, str) else value
    return column.to_plan(spark.client)


def optional_condition(spark: Any, value: Any) -> Any:
    return None if value is None else expression(spark, value)


def assignments(spark: Any, values: Any, name: str) -> list[Fields]:
    if values is None:
        raise ValueError(f"{name} cannot be None")
    for column, value in checked(values, dict, name).items():
        if not isinstance(column, str):
            raise TypeError(f"Keys of dict in {name} must contain only names of columns, and one is {type(column).__name__}")
        if not isinstance(value, (str, Column)):
            raise TypeError(f"Values of dict in {name} must contain only Columns or SQL, and one is {type(value).__name__}: use lit()")
    return [{1: expression(spark, functions.col(column)), 2: expression(spark, value)} for column, value in values.items()]


def column_names(columns: tuple[Any, ...]) -> list[str]:
    """From several arguments, or from one list."""
    names = columns[0] if len(columns) == 1 and isinstance(columns[0], (list, tuple)) else columns
    return [checked(name, str, "the name of a column") for name in names]


def checked(value: Any, kind: type, name: str, error: type[Exception] = TypeError) -> Any:
    if not isinstance(value, kind):
        raise error(f"{name} must be {'an' if kind is int else 'a'} {kind.__name__}, and is {type(value).__name__}")
    return value
