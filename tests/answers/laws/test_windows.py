"""A window function equals its definition by a self join, which pairs each row with the rows of its partition."""
import itertools
import random
from collections.abc import Callable, Sequence

import pytest
from sql_client import Client, assert_same, select_list

Values = Sequence[int | None]
# Takes the values of a partition in their order, and the position of the current row.
Definition = Callable[[Values, int], object]
UNBOUNDED = 1000


def present(values: Values) -> list[int]:
    return [value for value in values if value is not None]


def nth(values: Values, number: int, default: int | None = None) -> int | None:
    return values[number - 1] if number <= len(values) else default


OF_FRAMES: dict[str, Callable[[Values], object]] = {
    "count(x)": lambda frame: len(present(frame)),
    "sum(x)": lambda frame: sum(present(frame)) if present(frame) else None,
    "min(x)": lambda frame: min(present(frame), default=None),
    "max(x)": lambda frame: max(present(frame), default=None),
    "first_value(x)": lambda frame: nth(frame, 1),
    "last_value(x)": lambda frame: nth(frame[::-1], 1),
    "nth_value(x, 2)": lambda frame: nth(frame, 2),
    "first_value(x) IGNORE NULLS": lambda frame: nth(present(frame), 1),
    "last_value(x) IGNORE NULLS": lambda frame: nth(present(frame)[::-1], 1),
    "nth_value(x, 2) IGNORE NULLS": lambda frame: nth(present(frame), 2),
}


def shifts(rng: random.Random, window: str) -> dict[str, Definition]:
    def define(ahead: int, nulls: str, default: int | None) -> Definition:
        def value(values: Values, at: int) -> int | None:
            others = values[at + 1:] if ahead > 0 else values[:at][::-1]
            return nth(present(others) if nulls else others, abs(ahead), default) if ahead else values[at]

        return value

    calls = {}
    for name, offset, nulls in itertools.product(["lead", "lag"], [2, rng.choice([-2, -1, 0, 1, 3])], ["", "IGNORE NULLS"]):
        default = rng.choice([None, 77])
        call = f"{name}(x, {offset}, {default or 'NULL'}) {nulls} OVER ({window})"
        calls[call] = define(offset if name == "lead" else -offset, nulls, default)
    return calls


def frames(rng: random.Random, window: str) -> dict[str, Definition]:
    start, end = sorted([rng.choice([-UNBOUNDED, -UNBOUNDED, -3, -1, 0, 1]), rng.choice([-1, 0, 0, 2, UNBOUNDED])])

    def bound(offset: int) -> str:
        distance = "UNBOUNDED" if abs(offset) == UNBOUNDED else abs(offset)
        return f"{distance} {'PRECEDING' if offset < 0 else 'FOLLOWING'}" if offset else "CURRENT ROW"

    def define(call: str) -> Definition:
        return lambda values, at: OF_FRAMES[call](values[max(at + start, 0):max(at + end + 1, 0)])

    return {f"{call} OVER ({window} ROWS BETWEEN {bound(start)} AND {bound(end)})": define(call) for call in OF_FRAMES}


@pytest.mark.parametrize("family", [shifts, frames])
def test_functions_of_positions_equal_their_definitions(client: Client, table: str, rng: random.Random,
                                                        family: Callable[[random.Random, str], dict[str, Definition]]) -> None:
    partition, same = rng.choice([("", "true"), ("PARTITION BY g", "l.g IS NOT DISTINCT FROM r.g")])
    order = f"id {rng.choice(['ASC', 'DESC'])}"
    calls = family(rng, f"{partition} ORDER BY {order}")
    pairs = client.rows(f"SELECT l.id AS own, r.id AS other, r.x FROM {table} AS l JOIN {table} AS r ON {same} "
                        f"ORDER BY l.{order}, r.{order}")
    expected = []
    for own, partners in itertools.groupby(pairs, lambda pair: pair[0]):
        _, ids, values = zip(*partners, strict=True)
        expected.append([definition(values, ids.index(own)) for definition in calls.values()])
    labels = list(calls)
    assert_same(labels, client.rows(f"SELECT {select_list(labels)} FROM {table} ORDER BY {order}"), expected)
    # The optimizer moves a limit below a window.
    at = rng.randrange(len(labels))
    found = client.rows(f"SELECT {labels[at]} AS c FROM {table} ORDER BY {order} LIMIT 3")
    assert_same([f"{labels[at]} with LIMIT"], found, [[row[at]] for row in expected[:3]])


def test_functions_of_peers_equal_aggregates_of_a_self_join(client: Client, table: str, rng: random.Random) -> None:
    nulls, key = rng.choice([("FIRST", -99), ("LAST", 99)])
    window, width = f"PARTITION BY g ORDER BY y NULLS {nulls}", rng.randint(1, 3)
    calls = {
        f"rank() OVER ({window})": "1 + count(*) FILTER (WHERE r.k < l.k)",
        f"dense_rank() OVER ({window})": "count(DISTINCT r.k) FILTER (WHERE r.k <= l.k)",
        f"row_number() OVER ({window}, id)": "count(*) FILTER (WHERE r.k < l.k OR r.k = l.k AND r.id <= l.id)",
        f"cume_dist() OVER ({window})": "CAST(count(*) FILTER (WHERE r.k <= l.k) AS DOUBLE) / count(*)",
    }
    for name in rng.sample(["sum", "avg", "min", "max", "count", "stddev", "var_pop"], 3):
        calls[f"{name}(d) OVER ({window})"] = f"{name}(r.d) FILTER (WHERE r.k <= l.k)"
        calls[f"{name}(d) OVER ({window} RANGE BETWEEN {width} PRECEDING AND 1 FOLLOWING)"] = (
            f"{name}(r.d) FILTER (WHERE r.k BETWEEN l.k - {width} AND l.k + 1)")
    rows = f"(SELECT id, g, d, coalesce(y, {key}) AS k FROM {table})"
    expected = client.rows(f"SELECT {select_list(list(calls.values()))} FROM {rows} AS l JOIN {rows} AS r "
                           "ON l.g IS NOT DISTINCT FROM r.g GROUP BY l.id ORDER BY l.id")
    assert_same(list(calls), client.rows(f"SELECT {select_list(list(calls))} FROM {table} ORDER BY id"), expected)
