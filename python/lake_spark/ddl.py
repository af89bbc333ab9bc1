"""A schema as the columns of `CREATE TABLE`, spelled as Spark spells them. Pure."""
from __future__ import annotations

import re

import pyspark
from pyspark.sql.types import ArrayType, CharType, DataType, MapType, StringType, StructField, StructType, UserDefinedType, VarcharType


def to_ddl(schema: StructType) -> str:
    return ",".join(field_ddl(field, " ") for field in schema.fields)


def quote(name: str) -> str:
    return "`" + name.replace("`", "``") + "`"


def field_ddl(field: StructField, separator: str) -> str:
    is_plain = re.fullmatch(r"[A-Za-z_][A-Za-z0-9_]*", field.name)
    name = field.name if is_plain else quote(field.name)
    # Spark 3 says NOT NULL only of columns.
    hides_required = separator != " " and pyspark.__version__.startswith("3.")
    ddl = name + separator + type_ddl(field.dataType) + ("" if field.nullable or hides_required else " NOT NULL")
    if (comment := field.metadata.get("comment")) is not None:
        ddl += " COMMENT '" + comment.replace("\\", "\\\\").replace("'", "\\'") + "'"
    return ddl


def type_ddl(kind: DataType) -> str:
    if isinstance(kind, StructType):
        return f"STRUCT<{', '.join(field_ddl(field, ': ') for field in kind.fields)}>"
    if isinstance(kind, ArrayType):
        return f"ARRAY<{type_ddl(kind.elementType)}>"
    if isinstance(kind, MapType):
        return f"MAP<{type_ddl(kind.keyType)}, {type_ddl(kind.valueType)}>"
    return type_ddl(kind.sqlType()) if isinstance(kind, UserDefinedType) else kind.simpleString().upper()


def without_lengths(kind: DataType) -> DataType:
    """The Connect client cannot send values of CHAR(n) and VARCHAR(n)."""
    if isinstance(kind, StructType):
        return StructType([StructField(field.name, without_lengths(field.dataType), field.nullable, field.metadata) for field in kind.fields])
    if isinstance(kind, ArrayType):
        return ArrayType(without_lengths(kind.elementType), kind.containsNull)
    if isinstance(kind, MapType):
        return MapType(without_lengths(kind.keyType), without_lengths(kind.valueType), kind.valueContainsNull)
    return StringType() if isinstance(kind, (CharType, VarcharType)) else kind
