"""The columns that stages read, with the attributes that MLlib keeps in their metadata. Edge."""
from __future__ import annotations

from typing import Any, NamedTuple

from pyspark.errors import AnalysisException, IllegalArgumentException
from pyspark.ml.linalg import VectorUDT
from pyspark.sql.types import NumericType

from lake_spark.ddl import quote
from lake_spark.errors import JavaError
from lake_spark.ml.engine import F
from lake_spark.ml.params import Params, require

Attribute = dict[str, Any]
NUMBER, VECTOR = NumericType, VectorUDT
NO_ROWS = "the DataFrame has no rows: check its filters, and stages with handleInvalid=\"skip\""
# The names of the columns that indexers have made in this program, to notice when one has lost its metadata.
indexed_names: set[str] = set()


class Input(NamedTuple):
    column: Any
    kind: Any
    attribute: Attribute


def find(frame: Any, name: str, *kinds: type) -> Input:
    """A column, or a field of one, which must have one of these types."""
    field = fields(frame).get(name)
    column = quoted(name) if field else F.col(name)
    try:
        field = field or frame.select(column).schema[0]
    except AnalysisException:
        raise IllegalArgumentException(f"{name} does not exist. Available: {', '.join(fields(frame))}") from None
    expected = " or ".join(kind.__name__ for kind in kinds)
    require(isinstance(field.dataType, kinds),
            f"Data type {field.dataType.simpleString()} of column {name} is not supported: expected {expected}")
    return Input(column, field.dataType, field.metadata.get("ml_attr", {}))


def fields(frame: Any) -> dict[str, Any]:
    """PySpark 3 would ask the gateway each time, and PySpark 4 would copy the schema."""
    if "_ml_fields" not in vars(frame):
        frame._ml_fields = {field.name: field for field in frame.schema}
    return frame._ml_fields


def quoted(name: str) -> Any:
    return F.col(quote(name))


def vector_size(frame: Any, vectors: Input) -> int:
    if "num_attrs" in vectors.attribute:
        return vectors.attribute["num_attrs"]
    first = frame.select(vectors.column).where(vectors.column.isNotNull()).first()
    require(first, NO_ROWS)
    return len(first[0])


def weight(frame: Any, params: Params) -> Any:
    if not params.get("weightCol"):
        return F.lit(1.0)
    column = find(frame, params["weightCol"], NUMBER).column.cast("double")
    return checked(column, (column >= 0) & is_finite(column), "Weights MUST NOT be Null, NaN, Negative or Infinity: fill them in")


def checked(column: Any, condition: Any, message: str) -> Any:
    return F.when(condition, column).otherwise(F.raise_error(message).cast("double"))


def is_finite(column: Any) -> Any:
    return ~F.isnan(column) & (F.abs(column) < float("inf"))


def bad_rows(message: str) -> JavaError:
    """What classic PySpark raises when a task has failed."""
    return JavaError("org.apache.spark.SparkException", message)


def category_count(attribute: Attribute) -> int | None:
    if attribute.get("type") == "binary":
        return 2
    return len(attribute["vals"]) if "vals" in attribute else attribute.get("num_vals")


def group(attributes: list[Attribute]) -> Attribute:
    """The attribute of a vector, from those of its values."""
    by_type: dict[str, list[Attribute]] = {}
    for index, attribute in enumerate(attributes):
        entry = {**attribute, "idx": index}
        by_type.setdefault(entry.pop("type", "numeric"), []).append(entry)
    return {"attrs": by_type, "num_attrs": len(attributes)}


def ungroup(attribute: Attribute, size: int) -> list[Attribute]:
    known = {entry["idx"]: {**entry, "type": kind} for kind, entries in attribute.get("attrs", {}).items() for entry in entries}
    return [known.get(index, {}) for index in range(size)]
