"""What Spark makes of the results of a function without Arrow: its JVM takes a value of another type than declared for NULL.

Objects that are not built into Python, such as NumPy's, fail in Spark. Here they are left to Arrow."""
from __future__ import annotations

import datetime
import decimal
import math
from collections.abc import Callable
from typing import Any

Converter = Callable[[Any], Any]
BUILT_IN = {bool, int, float, str, bytes, bytearray, decimal.Decimal, list, tuple, dict}
INTEGER_BITS = {"byte": 8, "short": 16, "integer": 32, "long": 64}
# By the name of Spark's type, the types of Python that it takes as they are.
OWN_TYPES: dict[str, set[type]] = {"boolean": {bool}, "float": {float}, "double": {float}, "string": {str}, "binary": {bytes, bytearray}}


def convert_all(values: list[Any], data_type: Any) -> list[Any]:
    name, found = data_type.typeName(), set(map(type, values)) - {type(None)}
    if found <= OWN_TYPES.get(name, set()):
        return values
    if name in INTEGER_BITS and found == {int} and max(map(abs, filter(None, values)), default=0) < 1 << INTEGER_BITS[name] - 1:
        return values
    return list(map(converter(data_type), values))


def converter(data_type: Any) -> Converter:
    by_type = converters(data_type)
    if by_type is None:
        return lambda value: checked(value, data_type)
    is_struct = data_type.typeName() == "struct"
    # For a string, Java prints its calendar object, which is of no use.
    unfit = BUILT_IN if data_type.typeName() == "string" else BUILT_IN | {datetime.date, datetime.datetime}

    def convert(value: Any) -> Any:
        # A Row is a tuple, and an OrderedDict a dict.
        kind = next((base for base in (tuple, list, dict) if isinstance(value, base)), type(value))
        if kind in by_type:
            return by_type[kind](value)
        return checked(value, data_type) if is_struct else None if kind in unfit else value

    return convert


def checked(value: Any, data_type: Any) -> Any:
    """Raises PySpark's error for a value that is no time or struct. Arrow takes a number for a date."""
    is_number = type(value) is int and data_type.typeName() == "date"
    if type(value) in BUILT_IN and not is_number and data_type.typeName() in ("date", "timestamp", "struct"):
        data_type.toInternal(value)
    return value


def converters(data_type: Any) -> dict[type, Converter] | None:
    """By Python's type. `None` for times, which PySpark converts itself."""
    name = data_type.typeName()
    if name in INTEGER_BITS:
        half = 1 << INTEGER_BITS[name] - 1
        return {int: lambda value: (value + half) % (2 * half) - half if -1 << 63 <= value < 1 << 63 else None}
    if name == "string":
        return dict.fromkeys(BUILT_IN, java_string)
    if name == "binary":
        return {bytes: bytes, bytearray: bytes, str: str.encode}
    if name in OWN_TYPES:
        return {kind: kind for kind in OWN_TYPES[name]}
    if name == "decimal":
        unit, context = decimal.Decimal(1).scaleb(-data_type.scale), decimal.Context(80, decimal.ROUND_HALF_UP)
        return {decimal.Decimal: lambda value: context.quantize(value, unit)}
    if name == "array":
        element = converter(data_type.elementType)
        return dict.fromkeys((list, tuple), lambda items: list(map(element, items)))
    if name == "map":
        key, item = converter(data_type.keyType), converter(data_type.valueType)
        return {dict: lambda entries: {key(own): item(value) for own, value in entries.items()}}
    if name == "struct":
        fields = [converter(field.dataType) for field in data_type]

        def by_position(values: Any) -> Any:
            return tuple(field(value) for field, value in zip(fields, values)) if len(values) == len(fields) else values

        return {tuple: by_position, list: by_position, dict: lambda entries: by_position([entries.get(own) for own in data_type.names])}
    return None


def java_string(value: Any) -> Any:
    """Java prints the address of bytes and tuples, which is of no use, so these stay as they are."""
    return value if isinstance(value, (bytes, bytearray, tuple)) else to_string(value)


def to_string(value: Any) -> str:
    if value is None or isinstance(value, bool):
        return {None: "null", True: "true", False: "false"}[value]
    if isinstance(value, float):
        return double_to_string(value)
    if isinstance(value, list):
        return "[" + ", ".join(map(to_string, value)) + "]"
    if isinstance(value, dict):
        return "{" + ", ".join(f"{to_string(key)}={to_string(item)}" for key, item in value.items()) + "}"
    return str(value)


def double_to_string(value: float) -> str:
    if not math.isfinite(value):
        return repr(value).replace("nan", "NaN").replace("inf", "Infinity")
    if value == 0 or 1e-3 <= abs(value) < 1e7:
        return repr(value)
    digits, _, exponent = f"{decimal.Decimal(repr(value)).normalize():E}".partition("E")
    return f"{digits}{'' if '.' in digits else '.0'}E{int(exponent)}"
