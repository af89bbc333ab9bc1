"""Sends the statements of queries.sql to both servers, and compares the answers."""
import pathlib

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
                print(f"{statement}\n  PostgreSQL: {expected}\n  Lake:       {found} {message}")
    print(f"queries {where}: {len(statements) - differences} of {len(statements)} equal", flush=True)
    return differences


def ask(connection: psycopg.Connection, statement: str) -> tuple[Answer, str]:
    """The answer, and the message of an error."""
    result = connection.pgconn.exec_(statement.encode())
    if state := result.error_field(psycopg.pq.DiagnosticField.SQLSTATE):
        return state[:2].decode(), result.error_message.decode()
    columns = range(result.nfields)
    header = [(result.fname(column), result.ftype(column)) for column in columns]
    return (header, [[result.get_value(row, column) for column in columns] for row in range(result.ntuples)]), ""
