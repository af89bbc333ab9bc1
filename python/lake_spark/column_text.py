"""Columns as classic PySpark 3 prints them. Libraries compare that text, and read names and SQL from it. Pure."""
from __future__ import annotations

from typing import Any

from pyspark.sql.types import DataType, DateType, StringType, TimestampType

INFIX = {name: name for name in ("+", "-", "*", "/", "%", "<", "<=", ">", ">=", "<=>", "&", "|", "^")} | {"==": "=", "and": "AND", "or": "OR"}
PATTERNS = {"not": "(NOT {})", "negative": "(- {})", "isnull": "({} IS NULL)", "isnotnull": "({} IS NOT NULL)", "like": "{} LIKE {}",
            "rlike": "RLIKE({}, {})", "power": "POWER({}, {})"}
TYPE_NAMES = {"BYTE": "TINYINT", "SHORT": "SMALLINT", "INTEGER": "INT", "LONG": "BIGINT", "REAL": "FLOAT", "DECIMAL": "DECIMAL(10,0)"}


class Printer:
    """`is_sql` quotes strings. Unlike Spark, it leaves the text of `expr()` as it is, and adds no default arguments."""

    def __init__(self, is_sql: bool = False) -> None:
        self.is_sql = is_sql

    def text(self, node: Any) -> str:
        return getattr(self, type(node).__name__, repr)(node)

    def texts(self, nodes: list[Any]) -> str:
        return ", ".join(map(self.text, nodes))

    def ColumnReference(self, node: Any) -> str:
        return node._unparsed_identifier

    def SQLExpression(self, node: Any) -> str:
        return node._expr

    def ColumnAlias(self, node: Any) -> str:
        inner = self.text(vars(node).get("_child", vars(node).get("_parent")))
        return f"{inner} AS {','.join(node._alias)}"

    def LiteralExpression(self, node: Any) -> str:
        value, kind = node._value, node._dataType
        if value is None:
            return "NULL"
        if isinstance(kind, (DateType, TimestampType)):
            return f"{kind.simpleString().upper()} '{kind.fromInternal(value)}'"
        if isinstance(kind, StringType) and self.is_sql:
            return "'" + value.replace("\\", "\\\\").replace("'", "\\'") + "'"
        return str(value).lower() if isinstance(value, bool) else str(value)

    def CastExpression(self, node: Any) -> str:
        kind = node._data_type
        name = (kind.simpleString() if isinstance(kind, DataType) else kind).upper().replace(", ", ",")
        return f"CAST({self.text(node._expr)} AS {TYPE_NAMES.get(name, name)})"

    def UnresolvedExtractValue(self, node: Any) -> str:
        return f"{self.text(node._child)}[{self.text(node._extraction)}]"

    def SortOrder(self, node: Any) -> str:
        return f"{self.text(node._child)} {'ASC' if node._ascending else 'DESC'} NULLS {'FIRST' if node._nullsFirst else 'LAST'}"

    def CaseWhen(self, node: Any) -> str:
        branches = "".join(f" WHEN {self.text(condition)} THEN {self.text(value)}" for condition, value in node._branches)
        return f"CASE{branches}{'' if node._else_value is None else f' ELSE {self.text(node._else_value)}'} END"

    def UnresolvedFunction(self, node: Any) -> str:
        name, arguments = node._name, list(node._args)
        if name in INFIX and len(arguments) == 2:
            return f"({self.text(arguments[0])} {INFIX[name]} {self.text(arguments[1])})"
        if name in PATTERNS and PATTERNS[name].count("{}") == len(arguments):
            return PATTERNS[name].format(*map(self.text, arguments))
        if name == "in":
            return f"({self.text(arguments[0])} IN ({self.texts(arguments[1:])}))"
        return f"{name}({'DISTINCT ' if node._is_distinct else ''}{self.texts(arguments)})"

    def LambdaFunction(self, node: Any) -> str:
        body, parameters = self.text(node._function), self.texts(node._arguments)
        return f"({parameters}) -> {body}" if self.is_sql else f"lambdafunction({body}, {parameters})"

    def UnresolvedNamedLambdaVariable(self, node: Any) -> str:
        return ".".join(node._name_parts)
