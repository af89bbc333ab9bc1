"""Values pass between Python and the engine as in classic PySpark, where its Connect client converts them otherwise."""
from __future__ import annotations

import decimal
import importlib.util
import sys
from collections.abc import Callable
from typing import Any

import pandas
from pyspark.sql.pandas.types import _create_converter_to_pandas
from pyspark.sql.types import ArrayType, DataType, DecimalType, MapType, StructType

# More digits than any rounded value of a column has.
HALF_UP = decimal.Context(80, decimal.ROUND_HALF_UP)


def install() -> None:
    # Older releases have it elsewhere.
    module = "pyspark.sql.conversion" if importlib.util.find_spec("pyspark.sql.conversion") else "pyspark.sql.connect.conversion"
    conversion = importlib.import_module(module).LocalDataToArrowConversion
    create = conversion._create_converter

    def create_converter(kind: DataType, *arguments: Any, **options: Any) -> Any:
        """Connect rounds half to even, and with PySpark 3 it fails."""
        convert = create(kind, *arguments, **options)
        if not isinstance(kind, DecimalType):
            return convert
        unit = decimal.Decimal(1).scaleb(-kind.scale)
        return lambda value: convert(HALF_UP.quantize(value, unit) if isinstance(value, decimal.Decimal) else value)

    conversion._create_converter = staticmethod(create_converter)


def to_pandas(frame: Any, by_arrow: Callable[..., Any]) -> Any:
    """Without Arrow, arrays are lists and structs are rows. Other types are the same either way, and Arrow is quicker."""
    session = frame.sparkSession
    # PySpark 3 fetches the answers of commands in this way.
    is_internal = sys._getframe(1).f_globals.get("__name__", "").startswith("pyspark.sql.connect.")
    if is_internal or session._uses_arrow_for_pandas():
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
