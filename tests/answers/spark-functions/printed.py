"""Answers, as Spark prints them, and the comparison with what its documentation prints."""
import dataclasses
import datetime
import decimal
import doctest
import math
import re
import unicodedata
import zoneinfo
from collections.abc import Mapping
from typing import Any

import numpy
import pyarrow
from pyspark.sql import Row
from pyspark.sql.pandas.types import from_arrow_schema
from pyspark.sql.types import VariantVal

STORED_VARIANT = "struct<value:binary,metadata:binary>"


@dataclasses.dataclass
class Table:
    names: list[str]
    columns: pyarrow.Table

    @property
    def rows(self) -> list[list[Any]]:
        columns = [[value(item, column.type) for item in column.to_pylist()] for column in self.columns.columns]
        return [list(row) for row in zip(*columns)]

    def named(self, names: list[str]) -> "Table":
        return Table(names, self.columns) if len(names) == len(self.names) else self

    def schema(self) -> str:
        return str(from_arrow_schema(self.columns.rename_columns(self.names).schema).treeString())

    def types(self) -> str:
        fields = from_arrow_schema(self.columns.rename_columns(self.names).schema)
        return ", ".join(f"{field.name}: {field.dataType.simpleString().replace(STORED_VARIANT, 'variant')}" for field in fields)


def value(item: Any, kind: Any) -> Any:
    """An item of an Arrow column, as Spark's client gives it."""
    if item is None:
        return None
    if pyarrow.types.is_struct(kind) and sorted(item) == ["metadata", "value"]:
        return VariantVal(item["value"], item["metadata"]).toJson()
    if pyarrow.types.is_struct(kind):
        fields = [kind.field(number) for number in range(kind.num_fields)]
        return Row(*[field.name for field in fields])(*[value(item[field.name], field.type) for field in fields])
    if pyarrow.types.is_map(kind):
        return {value(key, kind.key_type): value(other, kind.item_type) for key, other in item}
    if pyarrow.types.is_list(kind) or pyarrow.types.is_large_list(kind):
        return [value(other, kind.value_type) for other in item]
    if pyarrow.types.is_float32(kind):
        return numpy.float32(item)
    return item


def show(table: Table, most: int, width: int, conf: Mapping[str, str]) -> str:
    zone = zoneinfo.ZoneInfo(conf["spark.sql.session.timeZone"])
    rows = [[shorter(text(item, zone), width) for item in row] for row in table.rows[:most]]
    widths = [max(3, *map(wide, column)) for column in zip(table.names, *rows)]
    border = "+" + "+".join("-" * width for width in widths) + "+"
    lines = ["|" + "|".join(" " * (width - wide(item)) + item for item, width in zip(row, widths)) + "|"
             for row in [table.names, *rows]]
    return "\n".join([border, lines[0], border, *lines[1:], border])


def wide(text: str) -> int:
    return sum(map(columns_of, text))


def columns_of(character: str) -> int:
    """How wide Spark takes a character to be."""
    return 2 if ord(character) > 0xFFFF or unicodedata.east_asian_width(character) in "WF" else 1


def shorter(item: str, width: int) -> str:
    return item if not width or len(item) <= width else item[:width - 3] + "..."


def text(item: Any, zone: datetime.tzinfo) -> str:
    match item:
        case None:
            return "NULL"
        case bool():
            return str(item).lower()
        case float() | numpy.floating():
            return double(item)
        case decimal.Decimal():
            return f"{item:f}"
        case bytes():
            return "[" + " ".join(f"{byte:02X}" for byte in item) + "]"
        case datetime.datetime():
            shown = item.astimezone(zone) if item.tzinfo else item
            return f"{shown:%Y-%m-%d %H:%M:%S.%f}".rstrip("0").rstrip(".")
        case dict():
            return "{" + ", ".join(f"{text(key, zone)} -> {text(other, zone)}" for key, other in item.items()) + "}"
        case Row():
            return "{" + ", ".join(text(other, zone) for other in item) + "}"
        case list():
            return "[" + ", ".join(text(other, zone) for other in item) + "]"
    return str(item)


def double(number: Any) -> str:
    """As Java writes it."""
    if math.isnan(number):
        return "NaN"
    if math.isinf(number):
        return "Infinity" if number > 0 else "-Infinity"
    if number == 0 or 1e-3 <= abs(number) < 1e7:
        return numpy.format_float_positional(number, unique=True, trim="0")
    digits = numpy.format_float_scientific(number, unique=True, trim="0", exp_digits=1)
    return digits.replace("e", "E").replace("+", "")


class Checker(doctest.OutputChecker):
    """Compares tables by their cells, because names of columns that a query does not name are no values. Rows may come in
    any order unless the query gives them one."""

    def __init__(self, is_ordered: Any) -> None:
        self.is_ordered = is_ordered

    def check_output(self, want: str, got: str, optionflags: int) -> bool:
        if want.startswith("+--") and got.startswith("+--"):
            wanted, found = cells(want), cells(got)
            return are_alike(wanted, found) or not self.is_ordered() and are_alike(sorted(wanted), sorted(found))
        if want.startswith("root"):
            want, got = (re.sub(r"\((nullable|containsNull|valueContainsNull) = \w+\)", "", text) for text in (want, got))
        return super().check_output(want, got, optionflags)


def are_alike(wanted: list[list[str]], found: list[list[str]]) -> bool:
    """Three dots stand for anything, as in other examples."""
    pairs = [(cell, other) for row, others in zip(wanted, found) for cell, other in zip(row, others)]
    return list(map(len, wanted)) == list(map(len, found)) and all(
        re.fullmatch(".*".join(map(re.escape, cell.split("..."))), other) for cell, other in pairs)


def cells(table: str) -> list[list[str]]:
    """The rows below the head of a printed table."""
    lines = table.splitlines()
    places = [place for place, character in enumerate(lines[0]) if character == "+"]
    rows, open_rows = [], lines[3:]
    for line in open_rows:
        if line.startswith("+--"):
            break
        columns = [column for character in line for column in [character, ""][:columns_of(character)]]
        rows.append(["".join(columns[start + 1:end]).strip() for start, end in zip(places, places[1:])])
    return rows
