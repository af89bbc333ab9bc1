"""Runs the examples of the PostgreSQL port's functions on a gateway and on PostgreSQL, which must agree in types and values."""
import pathlib
import re
import sys
from typing import NamedTuple

import psycopg

SALES = "CREATE TABLE sales AS SELECT * FROM (VALUES (1, 'Graz', 10), (2, 'Graz', 30), (3, 'Linz', 20)) AS sales (id, city, amount)"
# PostgreSQL 15 lacks these, so only the page holds their results.
WITHOUT_ORACLE = {"any_value"}


class Example(NamedTuple):
    sql: str
    type_oids: list[int]
    rows: list[list[str]]


def verified_examples(gateway_url: str, postgres_url: str) -> dict[str, Example]:
    queries = read_queries()
    found = run_queries(gateway_url, queries)
    expected = run_queries(postgres_url, {name: sql for name, sql in queries.items() if name not in WITHOUT_ORACLE})
    if differences := [f"PostgreSQL: {example}\nLake:       {found[name]}" for name, example in expected.items() if example != found[name]]:
        sys.exit("\n".join(differences))
    return found


def read_queries() -> dict[str, str]:
    """By the name of their function."""
    lines = pathlib.Path(__file__).with_suffix(".sql").read_text().splitlines()
    parts = (line.partition(" -- ") for line in lines if line and not line.startswith("--"))
    return {name or re.findall(r"(\w+)\(", sql)[0]: sql for sql, _, name in parts}


def run_queries(url: str, queries: dict[str, str]) -> dict[str, Example]:
    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute("SET timezone = 'UTC'")
        connection.execute(SALES)
        return {name: run_query(connection, sql) for name, sql in queries.items()}


def run_query(connection: psycopg.Connection, sql: str) -> Example:
    """Values stay in the server's text, which is what psql shows."""
    result = connection.pgconn.exec_(f"SELECT {sql}".encode())
    if result.status != psycopg.pq.ExecStatus.TUPLES_OK:
        sys.exit(f"SELECT {sql}: {result.error_message.decode()}")
    columns = range(result.nfields)
    rows = [[result.get_value(row, column) for column in columns] for row in range(result.ntuples)]
    texts = [["NULL" if value is None else value.decode() for value in row] for row in rows]
    return Example(sql, [result.ftype(column) for column in columns], texts)
