"""User-defined types in plain files, which have their SQL values. The footer of a Parquet file also names the types, as in Spark.

Spark unpickles the class that a footer has. Here a file only chooses among the classes that the program has loaded."""
from __future__ import annotations

import json
import warnings
from collections.abc import Callable, Iterator
from typing import Any

from pyspark.sql.connect import functions, readwriter
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.types import ArrayType, MapType, StructField, StructType, UserDefinedType

from lake_spark import nested
from lake_spark.ddl import quote
from lake_spark.errors import unsupported
from lake_spark.user_types import classes, is_user_type, mark_of, marked

# The keys in a column's metadata by which the engine takes and gives the type in a footer.
WRITTEN_TYPE, STORED_TYPE = "lake.writtenUserType", "lake.storedUserType"
FORMATS = ("parquet", "orc", "json", "xml", "csv")


class SqlValueWriter(readwriter.DataFrameWriter):
    """Writes a DataFrame of `to_sql_values`. Delta's protocol and databases could not keep the types."""

    def save(self, path: Any = None, format: Any = None, *arguments: Any, **options: Any) -> None:
        if str(format or self._write.source or self._spark.conf.get("spark.sql.sources.default")).lower() not in FORMATS:
            self._refuse()
        super().save(path, format, *arguments, **options)

    def _refuse(self, *arguments: Any, **options: Any) -> None:
        raise unsupported("a user-defined type in a table or in this format", "write Parquet files, or take the value apart in a UDF")

    saveAsTable = insertInto = jdbc = _refuse


def install(is_own_client: Callable[[Any], bool]) -> None:
    write = vars(DataFrame)["write"]

    def writer(frame: Any) -> Any:
        if classes and is_own_client(frame._session.client) and nested.has_type(frame.schema, is_user_type):
            return SqlValueWriter(to_sql_values(frame)._plan, frame._session)
        return write.__get__(frame)

    setattr(DataFrame, "write", property(writer))  # noqa: B010


def to_sql_values(frame: Any) -> Any:
    def stored(field: StructField) -> Any:
        return convert(frame[quote(field.name)], field.dataType, unwrap).alias(
            field.name, metadata={**field.metadata, WRITTEN_TYPE: field.dataType.jsonValue()})

    return with_columns(frame, {field.name: stored(field) for field in frame.schema if nested.has_type(field.dataType, is_user_type)})


def split_declared(schema: str | None) -> tuple[str | None, dict[str, Any]]:
    """The schema of a reader with SQL types only, and the types of the columns that had others."""
    if not schema or '"type":"udt"' not in schema:
        return schema, {}
    row = StructType.fromJson(json.loads(schema))
    return sql_type(row).json(), {field.name: field.dataType for field in row if nested.has_type(field.dataType, is_user_type)}


def from_sql_values(frame: Any, declared: dict[str, Any]) -> Any:
    """What a reader has read, with the user-defined types that are declared or in the footer."""
    changed = {}
    for field in frame.schema:
        metadata = dict(field.metadata)
        if field.name in declared or STORED_TYPE in metadata:
            kind = declared.get(field.name) or with_loaded_classes(field.dataType, metadata.pop(STORED_TYPE))
            changed[field.name] = convert(frame[quote(field.name)], kind, wrap).alias(field.name, metadata=metadata)
    return with_columns(frame, changed) if changed else frame


def with_columns(frame: Any, changed: dict[str, Any]) -> Any:
    """`withColumns` would drop their metadata."""
    return frame.select([changed[name] if name in changed else quote(name) for name in frame.columns])


def with_loaded_classes(kind: Any, stored: Any) -> Any:
    """`stored` is the JSON of `kind` in the first file. With `mergeSchema`, a struct may have more fields."""
    if not isinstance(stored, dict):
        return kind
    if stored.get("type") == "udt":
        for own in subclasses(UserDefinedType):
            if own.__name__ == str(stored.get("pyClass")).rpartition(".")[2] and f"{own.module()}.{own.__name__}" == stored["pyClass"] \
                    and sql_type(own.sqlType()).simpleString() == kind.simpleString():
                return own()
        warnings.warn(f"values of {stored.get('pyClass')} are read as {kind.simpleString()}: import that class before the read", stacklevel=2)
        return kind
    if isinstance(kind, StructType):
        parts = {part.get("name"): part.get("type") for part in stored.get("fields", ())}
        return StructType([StructField(field.name, with_loaded_classes(field.dataType, parts.get(field.name))) for field in kind])
    if isinstance(kind, ArrayType):
        return ArrayType(with_loaded_classes(kind.elementType, stored.get("elementType")))
    if isinstance(kind, MapType):
        return MapType(with_loaded_classes(kind.keyType, stored.get("keyType")), with_loaded_classes(kind.valueType, stored.get("valueType")))
    return kind


def convert(column: Any, kind: Any, change: Callable[[Any, Any], Any]) -> Any:
    """`change` gets each part that has a user-defined type, and that type."""
    if is_user_type(kind):
        return change(column, kind)
    if not nested.has_type(kind, is_user_type):
        return column
    if isinstance(kind, StructType):
        parts = [convert(column.getField(field.name), field.dataType, change).alias(field.name) for field in kind]
        return functions.when(column.isNotNull(), functions.struct(*parts))
    if isinstance(kind, ArrayType):
        return functions.transform(column, lambda item: convert(item, kind.elementType, change))
    keys = convert(functions.map_keys(column), ArrayType(kind.keyType), change)
    return functions.map_from_arrays(keys, convert(functions.map_values(column), ArrayType(kind.valueType), change))


def wrap(column: Any, kind: Any) -> Any:
    marked(kind)
    parts = convert(column, kind.sqlType(), wrap).alias("value"), functions.lit(None).alias(mark_of(kind))
    return functions.when(column.isNotNull(), functions.struct(*parts))


def unwrap(column: Any, kind: Any) -> Any:
    return convert(column.getField("value"), kind.sqlType(), unwrap)


def sql_type(kind: Any) -> Any:
    return sql_type(kind.sqlType()) if is_user_type(kind) else nested.with_parts(kind, sql_type)


def subclasses(base: Any) -> Iterator[Any]:
    for own in base.__subclasses__():
        yield own
        yield from subclasses(own)
