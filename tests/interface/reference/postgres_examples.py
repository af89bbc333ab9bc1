"""Runs the examples of the PostgreSQL port's functions on a gateway and on PostgreSQL, which must agree in types and values."""
import pathlib
import re
import sys
from typing import NamedTuple

import psycopg

SALES = "CREATE TABLE sales AS SELECT * FROM (VALUES (1, 'Graz', 10), (2, 'Graz', 30), (3, 'Linz', 20)) AS sales (id, city, amount)"


class Example(NamedTuple):
    sql: str
    type_oids: list[int]
    rows: list[list[str]]


def verified_examples(gateway_url: str, postgres_url: str) -> dict[str, Example]:
    queries = read_queries()
    found = run_queries(gateway_url, queries)
    # PostgreSQL 15 lacks any_value. The values of its example are all equal, so their minimum is the answer.
    expected = run_queries(postgres_url, queries, "CREATE AGGREGATE any_value(text) (sfunc = text_smaller, stype = text)")
    if differences := [f"PostgreSQL: {example}\nLake:       {found[name]}" for name, example in expected.items() if example != found[name]]:
        sys.exit("\n".join(differences))
    return found


def read_queries() -> dict[str, str]:
    """By the name of their function."""
    lines = pathlib.Path(__file__).with_suffix(".sql").read_text().splitlines()
    queries: dict[str, str] = {}
    for sql, _, comment in (line.partition(" -- ") for line in lines if line and not line.startswith("--")):
        name = comment or re.findall(r"(\w+)\(", sql)[0]
        if name in queries:
            sys.exit(f"{name} has two examples: remove one, or name its function in a comment")
        queries[name] = sql
    return queries


def run_queries(url: str, queries: dict[str, str], *setup: str) -> dict[str, Example]:
    with psycopg.connect(url, autocommit=True) as connection:
        for statement in ["SET timezone = 'UTC'", SALES, *setup]:
            connection.execute(statement)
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
