"""Columns of Arrow as the values and series that functions take in Spark, and back. `worker.py` loads this text as a module."""
from __future__ import annotations

import contextlib
import importlib.util
import inspect
import itertools
import pickle
import re
from collections.abc import Callable, Iterable
from typing import Any

import pandas as pd
import pyarrow as pa
import pyspark
from pyspark import cloudpickle
from pyspark.errors import PySparkRuntimeError, PySparkTypeError, PySparkValueError
from pyspark.errors.error_classes import ERROR_CLASSES_MAP
from pyspark.sql import types
from pyspark.sql.pandas.types import _create_converter_from_pandas, _create_converter_to_pandas, from_arrow_schema

# Older releases have it elsewhere.
conversion: Any = importlib.import_module("pyspark.sql.conversion" if importlib.util.find_spec("pyspark.sql.conversion")
                                          else "pyspark.sql.connect.conversion")
VECTOR = "struct<type:tinyint,size:int,indices:array<int>,values:array<double>>"
VARIANT = "struct<json:string,variant:void>"
# Spark's client leaves the values of these types to Arrow, in both directions.
UNCONVERTED = (pa.bool_(), pa.int8(), pa.int16(), pa.int32(), pa.int64(), pa.float32(), pa.float64(), pa.date32())
# The Python types whose values a column keeps as they are, unless an integer is too large for it.
LOSSLESS = {pa.bool_(): bool, pa.string(): str, pa.float64(): float, **dict.fromkeys((pa.int8(), pa.int16(), pa.int32(), pa.int64()), int)}
# The pickled classes of the program's user-defined types, by the name of the field that marks their values.
user_types: dict[str, bytes] = {}


def spark_error(conditions: str, fallback: str, **parameters: object) -> Exception:
    """The error of the first of these conditions that the installed PySpark has, because releases rename them."""
    for condition in conditions.split():
        template = " ".join(ERROR_CLASSES_MAP.get(condition, {}).get("message", ()))
        if template and parameters.keys() >= set(re.findall(r"<(\w+)>", template)):
            fallback = f"[{condition}] " + re.sub(r"<(\w+)>", lambda name: str(parameters[name[1]]), template)
            break
    return PySparkRuntimeError(fallback)


def wrong_type(expected: str, actual: str) -> Exception:
    return spark_error("UDF_RETURN_TYPE", f"the function gave {actual}, expected {expected}", expected=expected, actual=actual)


def to_python(columns: list[pa.Array], rows: int) -> Any:
    return zip(*map(column_to_python, columns)) if columns else itertools.repeat((), rows)


def column_to_python(column: pa.Array) -> Iterable[Any]:
    """The values as Spark's client makes them, without its `Row` around those of each row."""
    if column.type in UNCONVERTED or pa.types.is_string(column.type) or pa.types.is_decimal128(column.type):
        return column.to_pylist()
    return map(conversion.ArrowTableToRowsConversion._create_converter(spark_type(column.type)), column.to_pylist())


def from_python(rows: list[Any], schema: pa.Schema) -> pa.RecordBatch:
    to_arrow = conversion.LocalDataToArrowConversion.convert
    more = [False] if "use_large_var_types" in inspect.signature(to_arrow).parameters else []
    found = to_arrow(rows, types.StructType([types.StructField(field.name, spark_type(field.type)) for field in schema]), *more)
    return pa.record_batch([joined(column.cast(field.type)) for column, field in zip(found.columns, schema)], schema=schema)


def column_from_python(values: list[Any], schema: pa.Schema) -> pa.Array:
    """As `from_python` for one column, without a tuple for each value where Spark would convert none."""
    field = schema.field(0)
    are_strings = pa.types.is_string(field.type) and set(map(type, values)) <= {str, type(None)}
    if pa.types.is_string(field.type) and not are_strings:
        # The converter of PySpark 3.5 refuses the objects that later ones turn into their text.
        values = [value if value is None or isinstance(value, (bool, bytes, bytearray)) else str(value) for value in values]
    if not (are_strings or field.type in UNCONVERTED):
        return from_python([(value,) for value in values], schema).column(0)
    try:
        return joined(pa.array(values, type=field.type))
    except pa.ArrowInvalid as error:
        try:
            return joined(pa.array(values).cast(field.type))
        except pa.ArrowException:
            raise error from None


def to_pairs(column: pa.Array, objects: list[Any]) -> pa.Array:
    """The results of a function, each with its pickled object if the column would give another one back."""
    own = LOSSLESS.get(column.type)
    is_lossless = set(map(type, objects)) <= {own, type(None)} and (own is not int or column.to_pylist() == objects)
    pickles = pa.nulls(len(objects), pa.binary()) if is_lossless else joined(pa.array(map(dump, objects), pa.binary()))
    return pa.StructArray.from_arrays([column, pickles], ["value", "object"])


def from_pairs(pairs: pa.StructArray) -> Iterable[Any]:
    values, pickles = pairs.flatten()
    if pickles.null_count == len(pairs):
        return column_to_python(values)
    # A batch may have rows of several calls of `to_pairs`.
    plain = iter(column_to_python(values.filter(pickles.is_null())))
    return [next(plain) if pickled is None else pickle.loads(pickled) for pickled in pickles.to_pylist()]


def dump(value: Any) -> bytes | None:
    """Only the slower cloudpickle finds a class that has come with the function. Neither can pickle a generator."""
    for dumps in (pickle.dumps, cloudpickle.dumps):
        with contextlib.suppress(Exception):
            return bytes(dumps(value))
    return None


class Pandas:
    """Converts by the settings of a session. Times have no zone, but are in that of the session."""

    def __init__(self, zone: str, is_safe: bool) -> None:
        self.zone, self.is_safe = zone, is_safe

    def argument(self, column: pa.Array, name: str) -> Any:
        """That of a scalar function, to which a struct is a data frame."""
        if pa.types.is_struct(column.type) and not is_marked(column.type):
            return self.frame(pa.Table.from_arrays(column.flatten(), [field.name for field in column.type]))
        return self.series(column, name)

    def frame(self, rows: pa.Table) -> pd.DataFrame:
        columns = [self.series(joined(column), name) for column, name in zip(rows.columns, rows.schema.names)]
        return pd.concat(columns, axis=1) if columns else pd.DataFrame(index=range(rows.num_rows))

    def series(self, column: pa.Array, name: str) -> pd.Series:
        has_zone = pa.types.is_timestamp(column.type) and bool(column.type.tz)
        # Spark 3 leaves these in microseconds, which hold the year 9999.
        found = column.to_pandas(coerce_temporal_nanoseconds=not (has_zone and pyspark.__version__.startswith("3.")))
        if has_zone:
            found = found.dt.tz_convert(self.zone).dt.tz_localize(None)
        elif needs_converter(column.type):
            found = _create_converter_to_pandas(pandas_type(column.type), timezone=self.zone, struct_in_pandas="dict")(found)
        found.name = name
        return found

    def array(self, values: Any, kind: pa.DataType) -> pa.Array:
        """What a function has given for one column."""
        if isinstance(values, (pa.Array, pa.ChunkedArray)):
            return joined(values.cast(kind))
        if isinstance(values, pd.DataFrame) and pa.types.is_struct(kind):
            fields = list(kind)
            if not fields:
                return pa.array([{}] * len(values), kind)
            by_name = any(isinstance(label, str) for label in values.columns)
            columns = [values[field.name] for field in fields] if by_name else columns_of(values, [field.name for field in fields])
            return pa.StructArray.from_arrays([self.array(column, field.type) for column, field in zip(columns, fields)], fields=fields)
        if not isinstance(values, pd.Series):
            values = pd.Series(values)
        try:
            return joined(pa.Array.from_pandas(self.prepared(values, kind), type=kind, safe=self.is_safe))
        except (TypeError, ValueError) as error:
            # Tests of programs look for Spark's words.
            message = f"Exception thrown when converting pandas.Series ({values.dtype}) with name '{values.name}' to Arrow Array ({kind})."
            raise (PySparkTypeError if isinstance(error, TypeError) else PySparkValueError)(message) from error.with_traceback(None)

    def cast_array(self, values: pd.Series, kind: pa.DataType) -> pa.Array:
        """As `array`, and values of another type are cast."""
        prepared = self.prepared(values, kind)
        try:
            return joined(pa.Array.from_pandas(prepared, type=kind, safe=self.is_safe))
        except pa.ArrowException:
            return joined(pa.Array.from_pandas(prepared).cast(kind, safe=self.is_safe))

    def prepared(self, values: pd.Series, kind: pa.DataType) -> pd.Series:
        if isinstance(values.dtype, pd.CategoricalDtype):
            values = values.astype(object if values.hasnans else values.dtype.categories.dtype)
        if pa.types.is_timestamp(kind) and kind.tz and values.dtype == object:
            values = values.infer_objects()
        if pa.types.is_timestamp(kind) and kind.tz and values.dtype.kind == "M" and getattr(values.dt, "tz", None) is None:
            return values.dt.tz_localize(self.zone, ambiguous=False, nonexistent="shift_forward")
        if pa.types.is_nested(kind) and (needs_converter(kind) or not pa.types.is_list(kind) or pa.types.is_string(kind.value_type)):
            convert = _create_converter_from_pandas(pandas_type(kind), timezone=self.zone, ignore_unexpected_complex_type_values=True)
            return convert(values.astype(object).where(values.notna(), None))
        return values


def columns_of(rows: Any, expected: list[str]) -> list[Any]:
    """The columns of a function's data frame or table. They count by name, or by position when none has a name."""
    is_pandas = isinstance(rows, pd.DataFrame)
    labels, library = (list(rows.columns), "PANDAS") if is_pandas else (rows.schema.names, "ARROW")
    fallback = f"the function gave the columns {labels}, expected {expected}"
    has_names = any(isinstance(label, str) for label in labels)
    if has_names and set(labels) != set(expected):
        differences = (("Missing", set(expected) - set(labels)), ("Unexpected", set(labels) - set(expected)))
        missing, extra = (f" {title}: {', '.join(sorted(map(str, names)))}." if names else "" for title, names in differences)
        raise spark_error(f"RESULT_COLUMN_NAMES_MISMATCH RESULT_COLUMNS_MISMATCH_FOR_{library}_UDF", fallback, missing=missing, extra=extra)
    if len(labels) != len(expected):
        raise spark_error("RESULT_COLUMN_SCHEMA_MISMATCH RESULT_LENGTH_MISMATCH_FOR_PANDAS_UDF", fallback,
                          expected=len(expected), actual=len(labels))
    places = list(map(labels.index, expected)) if has_names and labels != expected else range(len(labels))
    return [rows.iloc[:, place].rename(name) if is_pandas else rows.column(place) for place, name in zip(places, expected)]


def needs_converter(kind: pa.DataType) -> bool:
    """Whether there is a map, a time or a marked struct within it, for which PyArrow makes other objects than Spark."""
    parts = [kind.field(index).type for index in range(kind.num_fields)]
    return pa.types.is_map(kind) or is_marked(kind) or any(pa.types.is_timestamp(part) or needs_converter(part) for part in parts)


def is_marked(kind: pa.DataType) -> bool:
    """Whether it stands for a variant or a user-defined type."""
    if not (pa.types.is_struct(kind) and kind.num_fields == 2 and pa.types.is_null(kind[1].type)):
        return False
    return bool(kind[1].name == "variant" or kind[1].name.startswith("udt:"))


def spark_type(kind: pa.DataType) -> Any:
    """The type of plain values, in which vectors and user-defined types are objects."""
    return with_user_types(from_arrow_schema(pa.schema([("value", kind)]), True)[0].dataType, as_object)


def pandas_type(kind: pa.DataType) -> Any:
    """To pandas, Spark gives their SQL values."""
    return with_user_types(from_arrow_schema(pa.schema([("value", kind)]), True)[0].dataType, as_sql_value)


def with_user_types(kind: Any, of_struct: Callable[[Any], Any]) -> Any:
    if kind.simpleString() == VARIANT:
        return VariantAsJson()
    for field in getattr(kind, "fields", []):
        field.dataType = with_user_types(field.dataType, of_struct)
    for part in {"elementType", "keyType", "valueType"} & vars(kind).keys():
        setattr(kind, part, with_user_types(getattr(kind, part), of_struct))
    return of_struct(kind) if isinstance(kind, types.StructType) else kind


def as_object(struct: Any) -> Any:
    if struct.simpleString() == VECTOR:
        return importlib.import_module("pyspark.ml.linalg").VectorUDT()
    if (marked := as_sql_value(struct)) is not struct:
        if struct[1].name not in user_types:
            raise TypeError(f"the function does not know the type {struct[1].name}: register it after the first data frame with that type")
        marked.own = pickle.loads(user_types[struct[1].name])()
    return marked


def as_sql_value(struct: Any) -> Any:
    return MarkedUserType(struct) if len(struct) == 2 and struct[1].name.startswith("udt:") else struct


class VariantAsJson(types.UserDefinedType):
    """The engine keeps a variant as its JSON."""

    @classmethod
    def sqlType(cls) -> Any:
        return types.StructType().add("json", types.StringType()).add("variant", types.NullType())

    def serialize(self, value: Any) -> Any:
        return (value.toJson(), None) if hasattr(value, "toJson") else value

    def deserialize(self, value: Any) -> Any:
        return vars(types)["VariantVal"].parseJson(value[0]) if hasattr(types, "VariantVal") else value


class MarkedUserType(types.UserDefinedType):
    """The engine keeps the value of a user-defined type in a struct, as `lake_spark.user_types` describes."""

    def __init__(self, struct: Any) -> None:
        self.struct = struct
        # Without it, values are those of SQL.
        self.own: Any = None

    def sqlType(self) -> Any:  # type: ignore[override]
        return self.struct

    def serialize(self, value: Any) -> Any:
        own = self.own or getattr(value, "__UDT__", None)
        return own.serialize(value) if own else value, None

    def deserialize(self, value: Any) -> Any:
        return self.own.deserialize(value[0]) if self.own else value[0]


def joined(values: Any) -> pa.Array:
    if isinstance(values, pa.ChunkedArray):
        return pa.concat_arrays(values.chunks) if values.num_chunks else pa.array([], type=values.type)
    return values
