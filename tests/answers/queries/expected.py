"""DuckDB's rows for a query, in a form that can be sorted and compared."""
import collections
import math
import threading

import cases
import duckdb
import pyarrow
import rows
from changes import TARGET
from tree import DUCKDB

DUCKDB_SECONDS = 10


def expected_answer(database: duckdb.DuckDBPyConnection, case: cases.Case) -> list[rows.Row]:
    sql = case.query.text(DUCKDB)
    if case.target:
        sql = f"CREATE OR REPLACE TABLE {TARGET} AS FROM {case.target}; {sql}; FROM {TARGET}"
    return expected_rows(database, sql)


def found_rows(database: duckdb.DuckDBPyConnection, table: pyarrow.Table) -> list[rows.Row]:
    """DuckDB makes the values of both sides. For a time zone it would need another package."""
    columns = [column.cast("timestamp[us]") if pyarrow.types.is_timestamp(column.type) else column for column in table.columns]
    return comparable(database.from_arrow(pyarrow.table(columns, table.column_names)).fetchall()) if len(table) else []


def difference(expected: list[rows.Row], found: list[rows.Row], is_ordered: bool) -> str:
    if expected == found or (not is_ordered and collections.Counter(expected) == collections.Counter(found)):
        return ""
    if not is_ordered:
        expected, found = sorted(expected, key=in_order), sorted(found, key=in_order)
    return rows.difference(((row, (place,)) for place, row in enumerate(expected)), None, found)


def expected_rows(database: duckdb.DuckDBPyConnection, text: str) -> list[rows.Row]:
    for words, others in cases.FOR_DUCKDB.items():
        text = text.replace(words, others)
    limit = threading.Timer(DUCKDB_SECONDS, database.interrupt)
    limit.start()
    try:
        return comparable(database.execute(text).fetchall())
    finally:
        limit.cancel()


def comparable(found: list[rows.Row]) -> list[rows.Row]:
    """Structs, which have no order in Python, and doubles that are not finite become texts."""
    def is_odd(value: object) -> bool:
        return isinstance(value, dict) or (isinstance(value, float) and not math.isfinite(value))

    def convert(column: rows.Row) -> rows.Row:
        may_be_odd = isinstance(next((value for value in column if value is not None), None), dict | float)
        return tuple(str(value) if is_odd(value) else value for value in column) if may_be_odd else column
    return list(zip(*map(convert, zip(*found))))


def in_order(row: rows.Row) -> rows.Row:
    return tuple((value is not None, isinstance(value, str), value) for value in row)
