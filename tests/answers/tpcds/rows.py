"""The comparison of two answers, row by row."""
import decimal
from collections.abc import Iterable, Iterator
from typing import Any

Row = tuple[Any, ...]

# Of a double. Sums of doubles depend on the order of their rows.
TOLERANCE = 1e-9


def difference(expected: Iterable[tuple[Row, Row]], limit: int | None, found: list[Row]) -> str:
    """What is wrong with the rows that were found; nothing when they are right. The expected rows come in their order, each
    with the values by which it is ordered, and also those behind the limit."""
    if limit is not None and len(found) > limit:
        return f"{len(found)} rows, expected at most {limit}"
    position = 0
    for group in groups(expected):
        for row in found[position:position + len(group)]:
            match = next((index for index, other in enumerate(group) if is_same_row(other, row)), None)
            position += 1
            if match is None:
                return f"row {position}: expected {shown(group[0])}, found {shown(row)}"
            del group[match]
        if position == limit:
            break
        if group:
            return f"row {position + 1} is missing: {shown(group[0])}"
    return f"{len(found)} rows, expected {position}" if position < len(found) else ""


def groups(rows: Iterable[tuple[Row, Row]]) -> Iterator[list[Row]]:
    """Rows that may come in any order, because the same values order them."""
    group: list[Row] = []
    last: Row = ()
    for row, key in rows:
        if group and not is_same_row(last, key):
            yield group
            group = []
        group.append(row)
        last = key
    if group:
        yield group


def is_same_row(expected: Row, found: Row) -> bool:
    return len(expected) == len(found) and all(map(is_same, expected, found))


def is_same(expected: Any, found: Any) -> bool:
    if expected == found:
        return True
    if not isinstance(expected, float) or not isinstance(found, (int, float, decimal.Decimal)):
        return False
    # Spark divides decimals into decimals, which end somewhere: those of many digits nine places after the point.
    digit = 10.0 ** int(found.as_tuple().exponent) if isinstance(found, decimal.Decimal) else 0.0
    return abs(expected - float(found)) <= max(TOLERANCE * max(1.0, abs(expected)), digit)


def shown(row: Row) -> str:
    return f"({', '.join('NULL' if value is None else str(value) for value in row)})"
