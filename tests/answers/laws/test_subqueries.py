"""Random correlated subqueries give the rows that DuckDB gives."""
import collections
import random
from collections.abc import Iterator

import duckdb
import pytest
from sql_client import Client

pytestmark = pytest.mark.parametrize("client", ["spark"], indirect=True)

# Every relation has the columns a and b. {o} is an outer column, {c} a condition, and {r} and {s} are relations.
CONDITIONS = [*3 * ["a = {o}"], "b < {o}", "a IS NOT DISTINCT FROM {o}", "a + b = {o} + 1", "a = {o} AND b <> q.y",
              "(a = {o} OR b = q.g)", "{o} > 1", "b > 1"]
RELATIONS = [
    "SELECT a, b FROM ({r}) AS r WHERE {c}",
    "SELECT a + {o} AS a, coalesce(b, 0) AS b FROM ({r}) AS r",
    "SELECT DISTINCT a, b FROM ({r}) AS r",
    "SELECT a, count(b) AS b FROM ({r}) AS r GROUP BY a",
    "SELECT count(*) AS a, max(b) AS b FROM ({r}) AS r",
    "SELECT count(DISTINCT r.a) AS a, sum(r.b + {o}) AS b FROM ({r}) AS r HAVING count(*) < 4",
    "SELECT r.a, count(*) + grouping(r.b) AS b FROM ({r}) AS r GROUP BY GROUPING SETS ((r.a), (r.a, r.b))",
    "SELECT a, rank() OVER (PARTITION BY r.a ORDER BY r.b NULLS LAST) AS b FROM ({r}) AS r",
    "SELECT a, b FROM ({r}) AS r ORDER BY b DESC NULLS LAST, a NULLS FIRST LIMIT 2",
    "SELECT a, b FROM ({r}) AS r ORDER BY a NULLS LAST, b NULLS LAST LIMIT 3 OFFSET 1",
    *(f"({{r}}) {operator} ({{s}})" for operator in ("UNION ALL", "UNION", "INTERSECT", "EXCEPT", "EXCEPT ALL")),
    *(f"SELECT r.a, s.b FROM ({{r}}) AS r {kind} JOIN ({{s}}) AS s ON r.b = s.a" for kind in ("INNER", "LEFT", "RIGHT", "FULL")),
    "SELECT a, b FROM ({r}) AS r WHERE b NOT IN (SELECT a FROM ({s}) AS s)",
    "SELECT a, b FROM ({r}) AS r WHERE a = 1 OR EXISTS (SELECT 1 FROM ({s}) AS s WHERE s.b = r.b)",
    "SELECT a, (SELECT count(*) FROM ({s}) AS s WHERE s.a < r.b) AS b FROM ({r}) AS r",
]
PREDICATES = ["EXISTS ({r})", "NOT EXISTS ({r})", "q.x IN ({b})", "q.x NOT IN ({b})", "q.x >= ALL ({b})", "q.x < ANY ({b})"]
QUERIES = {
    "value": "SELECT q.id, (SELECT count(*) + coalesce(sum(a * 10 + b), 0) FROM ({r}) AS r) FROM {q}",
    "first": "SELECT q.id, (SELECT a FROM ({r}) AS r ORDER BY b DESC NULLS FIRST, a NULLS LAST LIMIT 1) FROM {q}",
    "where": "SELECT q.id FROM {q} WHERE {p}",
    "null": "SELECT q.id FROM {q} WHERE q.g = 1 OR ({p}) IS NULL OR NOT ({p})",
    "lateral": "SELECT q.id, a, b FROM {q}, LATERAL ({r}) AS r",
    "left lateral": "SELECT q.id, a, b FROM {q} LEFT JOIN LATERAL ({r}) AS r ON true",
}
OUTER = ["{t} AS q", "{t} AS q", "(SELECT * FROM {t} ORDER BY id LIMIT 12) AS q"]


@pytest.fixture
def peer(client: Client, table: str) -> Iterator[duckdb.DuckDBPyConnection]:
    with duckdb.connect() as database:
        database.execute(f"CREATE TABLE {table} (id INT, g INT, x INT, y INT)")
        database.executemany(f"INSERT INTO {table} VALUES (?, ?, ?, ?)",
                             [tuple(row) for row in client.rows(f"SELECT id, g, x, y FROM {table}")])
        yield database


def relation(rng: random.Random, table: str, depth: int) -> str:
    outer = rng.choice(["q.g", "q.x", "q.y"])
    condition = rng.choice(CONDITIONS).format(o=outer)
    if depth == 0:
        a, b = rng.sample(["g", "x", "y"], 2)
        return f"SELECT a, b FROM (SELECT {a} AS a, {b} AS b FROM {table} WHERE id % 3 = {rng.randrange(3)}) AS u WHERE {condition}"
    return rng.choice(RELATIONS).format(r=relation(rng, table, depth - 1), s=relation(rng, table, 0), c=condition, o=outer)


@pytest.mark.parametrize("place", QUERIES)
def test_a_subquery_gives_the_rows_of_duckdb(client: Client, peer: duckdb.DuckDBPyConnection, table: str, seed: int,
                                             place: str) -> None:
    rng = random.Random(f"{seed} {place}")
    rows = relation(rng, table, rng.choice([0, 1, 1, 2, 2]))
    predicate = rng.choice(PREDICATES).format(r=rows, b=f"SELECT b FROM ({rows}) AS r")
    query = QUERIES[place].format(q=rng.choice(OUTER).format(t=table), r=rows, p=predicate)
    assert collections.Counter(map(tuple, client.rows(query))) == collections.Counter(peer.execute(query).fetchall()), query
