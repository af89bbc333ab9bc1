"""A condition, its negation and its NULL case divide the rows of a query."""
import random

import pytest
from sql_client import Client

QUERIES = [
    "SELECT id, g, x, y FROM {t}",
    "SELECT min(id) AS id, g, x, max(y) AS y FROM {t} GROUP BY g, x",
    "SELECT l.id, l.g, r.x, l.y FROM {t} AS l LEFT JOIN {t} AS r ON r.id = l.id + 7",
    "SELECT id, g, lag(x) OVER (PARTITION BY g ORDER BY id) AS x, y FROM {t}",
]
PLAIN = ["q.x > 0", "q.x = q.y", "q.y IS NULL", "q.x IN (1, 2, NULL)", "q.g NOT IN (1, q.y)", "q.x BETWEEN q.g AND 5",
         "q.x IS DISTINCT FROM q.g"]
LISTS = ["true", "u.y IS NOT NULL", "u.id < 0", "u.id < 4", "u.g = q.g"]
FORMS = ["({}) OR ({})", "({}) AND ({})", "NOT (({}) OR ({}))", "NOT (({}) AND ({}))", "({}) = false", "({}) = ({})", "{}",
         "CASE WHEN {1} THEN {0} END", "({}) IS NOT FALSE"]


def subquery_test(rng: random.Random, table: str) -> str:
    rows = f"FROM {table} AS u WHERE {rng.choice(LISTS)}"
    return rng.choice([*3 * [f"q.x IN (SELECT u.y {rows})", f"q.x NOT IN (SELECT u.y {rows})"],
                       f"EXISTS (SELECT 1 {rows} AND u.y = q.x)", f"q.x < (SELECT max(u.y) {rows})"])


@pytest.mark.parametrize("depth", [1, 2])
def test_a_condition_divides_the_rows_in_three(client: Client, table: str, seed: int, depth: int) -> None:
    rng = random.Random(f"{seed} {client.dialect} {depth}")
    condition = subquery_test(rng, table)
    for _ in range(depth):
        other = subquery_test(rng, table) if rng.random() < 0.2 else rng.choice(PLAIN)
        condition = rng.choice(FORMS).format(condition, other)
    query = f"SELECT q.id FROM ({rng.choice(QUERIES).format(t=table)}) AS q"
    parts = [client.rows(f"{query} WHERE {case}") for case in (condition, f"NOT ({condition})", f"({condition}) IS NULL")]
    assert sorted(row[0] for part in parts for row in part) == sorted(row[0] for row in client.rows(query)), f"{query} WHERE {condition}"


def test_in_of_a_subquery_divides_the_rows_as_the_list_of_its_values_does(client: Client, table: str, rng: random.Random) -> None:
    """The three parts would also add up if IN were never NULL."""
    subquery = f"SELECT u.y FROM {table} AS u WHERE u.id < {rng.randint(1, 20)}"
    values = ", ".join("NULL" if row[0] is None else str(row[0]) for row in client.rows(subquery))
    condition = rng.choice(FORMS[:6]).format(f"q.x {rng.choice(['IN', 'NOT IN'])} ({{}})", rng.choice(PLAIN))
    for case in f"NOT ({condition})", f"({condition}) IS NULL":
        query = f"SELECT id FROM {table} AS q WHERE {case} ORDER BY id"
        assert client.rows(query.format(subquery)) == client.rows(query.format(values)), query.format(subquery)
