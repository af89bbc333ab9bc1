"""Changes some types within a schema, and their values within arrays of Arrow, at any depth. Pure."""
from __future__ import annotations

from collections.abc import Callable
from typing import Any

import numpy
import pyarrow
from pyspark.sql.types import ArrayType, DataType, MapType, StructField, StructType


def has_type(kind: Any, is_wanted: Callable[[Any], bool]) -> bool:
    if is_wanted(kind):
        return True
    if isinstance(kind, StructType):
        return any(has_type(field.dataType, is_wanted) for field in kind.fields)
    if isinstance(kind, ArrayType):
        return has_type(kind.elementType, is_wanted)
    return isinstance(kind, MapType) and (has_type(kind.keyType, is_wanted) or has_type(kind.valueType, is_wanted))


def with_parts(kind: Any, change: Callable[[Any], DataType]) -> Any:
    if isinstance(kind, StructType):
        return StructType([StructField(field.name, change(field.dataType), field.nullable, field.metadata) for field in kind.fields])
    if isinstance(kind, ArrayType):
        return ArrayType(change(kind.elementType), kind.containsNull)
    return MapType(change(kind.keyType), change(kind.valueType), kind.valueContainsNull) if isinstance(kind, MapType) else kind


def replace(values: Any, kind: Any, is_wanted: Callable[[Any], bool], change: Callable[[Any, Any], Any]) -> Any:
    """`change` gets each part that has a wanted type, and that type."""
    def within(part: Any, own: Any) -> Any:
        return replace(part, own, is_wanted, change)

    if is_wanted(kind):
        return change(values, kind)
    if not has_type(kind, is_wanted):
        return values
    if isinstance(kind, StructType):
        parts = [within(part, field.dataType) for part, field in zip(values.flatten(), kind.fields)]
        return pyarrow.StructArray.from_arrays(parts, [field.name for field in values.type], mask=values.is_null())
    # Afterwards a NULL has no items, and the first list begins with the first item.
    values = values.take(numpy.arange(len(values)))
    offsets = pyarrow.array(values.offsets.to_numpy(), mask=numpy.append(values.is_null().to_numpy(zero_copy_only=False), False))
    if isinstance(kind, ArrayType):
        return pyarrow.ListArray.from_arrays(offsets, within(values.values, kind.elementType))
    return pyarrow.MapArray.from_arrays(offsets, within(values.keys, kind.keyType), within(values.items, kind.valueType))
