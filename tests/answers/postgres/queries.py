"""Sends the statements of queries.sql to both servers, and compares the answers."""
import pathlib
from itertools import zip_longest

import psycopg

STATEMENTS = pathlib.Path(__file__).with_name("queries.sql")
# Names with types, and rows as text; or the class of a SQLSTATE.
Answer = tuple[list[tuple[bytes | None, int]], list[list[bytes | None]]] | str


def compare(postgres_url: str, lake_url: str, where: str) -> int:
    """Prints each statement whose answers differ, and returns their number."""
    statements = [line for line in STATEMENTS.read_text().splitlines() if line and not line.startswith("--")]
    differences = 0
    with psycopg.connect(postgres_url, autocommit=True) as postgres, psycopg.connect(lake_url, autocommit=True) as lake:
        postgres.execute("DROP SCHEMA IF EXISTS q CASCADE")
        for statement in statements:
            (expected, _), (found, message) = ask(postgres, statement), ask(lake, statement)
            if found != expected:
                differences += 1
                print(f"{statement}\n  {message or first_difference(expected, found)}")
    print(f"queries {where}: {len(statements) - differences} of {len(statements)} equal", flush=True)
    return differences


def first_difference(expected: Answer, found: Answer) -> str:
    if isinstance(expected, str) or isinstance(found, str):
        return f"PostgreSQL: {expected}; Lake: {found}"
    lines = zip_longest([expected[0], *expected[1]], [found[0], *found[1]])
    return next(f"PostgreSQL: {one}\n  Lake:       {other}" for one, other in lines if one != other)


def ask(connection: psycopg.Connection, statement: str) -> tuple[Answer, str]:
    """The answer, and the message of an error."""
    result = connection.pgconn.exec_(statement.encode())
    if state := result.error_field(psycopg.pq.DiagnosticField.SQLSTATE):
        return state[:2].decode(), f"{state.decode()} {result.error_message.decode().splitlines()[0]}"
    columns = range(result.nfields)
    header = [(result.fname(column), result.ftype(column)) for column in columns]
    return (header, [[result.get_value(row, column) for column in columns] for row in range(result.ntuples)]), ""
