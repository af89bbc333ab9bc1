"""Values pass between Python and the engine as in classic PySpark, where its Connect client converts them otherwise."""
from __future__ import annotations

import copy
import sys
from collections.abc import Callable
from typing import Any

import pandas
import pyspark
from pyspark.sql.connect.expressions import LiteralExpression
from pyspark.sql.pandas.types import _create_converter_to_pandas
from pyspark.sql.types import ArrayType, MapType, StructType, _create_row


def install(frame_class: Any, session_class: type) -> None:
    """DataFrames of other sessions than these stay as PySpark has them."""
    by_arrow, copied_schema = frame_class.toPandas, vars(frame_class)["schema"]

    def is_for_program(frame: Any) -> bool:
        """The Connect client and this package use both members themselves, and expect what Connect gives."""
        caller = sys._getframe(2).f_globals.get("__name__", "")
        return isinstance(frame._session, session_class) and not caller.startswith(("pyspark.sql.connect.", "lake_spark."))

    def get_schema(frame: Any) -> Any:
        """Programs change `df.schema` in place, and pass it on."""
        if not is_for_program(frame):
            return schema_copy(frame)
        if "_own_schema" not in vars(frame):
            frame._own_schema = copy.deepcopy(schema_copy(frame))
        return frame._own_schema

    def schema_copy(frame: Any) -> Any:
        """PySpark 3 would send the whole plan for each `df.columns`."""
        if not (pyspark.__version__.startswith("3.") and isinstance(frame._session, session_class)):
            return copied_schema.__get__(frame)
        if vars(frame).get("_analyzed", [None])[0] is not frame._plan:
            frame._analyzed = (frame._plan, copied_schema.__get__(frame))
        return copy.deepcopy(frame._analyzed[1])

    def toPandas(frame: Any) -> Any:
        return to_pandas(frame, by_arrow) if is_for_program(frame) else by_arrow(frame)

    frame_class.schema, frame_class.toPandas = property(get_schema), toPandas
    read_nested_literals()


def read_nested_literals() -> None:
    """Older clients cannot read the maps and structs of an observation."""
    literals: Any = LiteralExpression
    original = literals._to_value

    def to_value(literal: Any, *arguments: Any, **options: Any) -> Any:
        if literal.HasField("map"):
            return dict(zip(map(to_value, literal.map.keys), map(to_value, literal.map.values)))
        if literal.HasField("struct"):
            return _create_row([field.name for field in literal.struct.struct_type.struct.fields], list(map(to_value, literal.struct.elements)))
        return original(literal, *arguments, **options)

    literals._to_value = staticmethod(to_value)


def to_pandas(frame: Any, by_arrow: Callable[..., Any]) -> Any:
    """Without Arrow, arrays are lists and structs are rows. Other types are the same either way, and Arrow is quicker."""
    session = frame.sparkSession
    if session._uses_arrow_for_pandas():
        return by_arrow(frame)
    fields = frame.schema.fields
    if not any(isinstance(field.dataType, (ArrayType, MapType, StructType)) for field in fields):
        return by_arrow(frame)
    structs = session._client.chosen.get("spark.sql.execution.pandas.structHandlingMode") or "legacy"
    options: dict[str, Any] = {"timezone": session.conf.get("spark.sql.session.timeZone"), "timestamp_utc_localized": False,
                               "struct_in_pandas": "row" if structs == "legacy" else structs, "error_on_duplicated_field_names": False}
    names = [field.name for field in fields]
    rows = pandas.DataFrame.from_records(frame.collect(), columns=range(len(names)))
    columns = [_create_converter_to_pandas(field.dataType, field.nullable, **options)(rows[at]) for at, field in enumerate(fields)]
    return pandas.concat(columns, axis=1).set_axis(names, axis=1)
