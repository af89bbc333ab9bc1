"""DuckDB's rows for a query, in a form that can be sorted and compared."""
import math
import threading

import cases
import duckdb
import rows

DUCKDB_SECONDS = 10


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
    return [tuple(str(value) if is_odd(value) else value for value in row) for row in found]


def in_order(row: rows.Row) -> rows.Row:
    return tuple((value is not None, isinstance(value, str), value) for value in row)
