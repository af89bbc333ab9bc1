"""Asks a gateway for rows in either dialect, and compares answers."""
import contextlib
import dataclasses
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import psycopg
import pytest
from pyspark.sql.connect.session import SparkSession

import processes

Rows = Sequence[Sequence[Any]]


@dataclasses.dataclass
class Client:
    dialect: str
    rows: Callable[[str], Rows]


@contextlib.contextmanager
def connect(gateway: processes.Gateway, dialect: str) -> Iterator[Client]:
    """A new session."""
    if dialect == "spark":
        session = SparkSession.builder.remote(f"sc://{gateway.ports['connect']}").create()
        yield Client(dialect, lambda sql: session.sql(sql).collect())
        session.stop()
        return
    with psycopg.connect(f"postgresql://lake@{gateway.ports['postgres']}/lake", autocommit=True) as connection:
        def rows(sql: str) -> Rows:
            cursor = connection.execute(sql)
            return cursor.fetchall() if cursor.description else []

        yield Client(dialect, rows)


def select_list(values: Sequence[str]) -> str:
    return ", ".join(f"{value} AS c{at}" for at, value in enumerate(values))


def assert_same(labels: Sequence[str], found: Rows, expected: Rows) -> None:
    """Compares column by column, so that a failure has the label of its column. Doubles may be rounded differently."""
    assert expected
    for at, label in enumerate(labels):
        wanted = [pytest.approx(row[at], abs=1e-6, nan_ok=True) if isinstance(row[at], float) else row[at] for row in expected]
        assert [row[at] for row in found] == wanted, f"{label}: found {[row[at] for row in found]}, expected {wanted}"
