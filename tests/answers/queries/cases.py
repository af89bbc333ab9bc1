"""A query and the way in which Lake runs it, both from a seed and a number."""
import dataclasses
import random
from collections.abc import Callable, Sequence

import aggregates
import range_joins
import scans
import sorts
import windows
from relations import FILTERING_JOINS, OUTER_JOINS, Relations, TooLarge, relation, scan
from selections import INEXACT, Selection, checksums
from tables import COLUMNS, STRUCTS_FOR_DUCKDB, TABLES
from tree import Sql, listed, sql
from values import columns_of, select_list

WORKERS = 8
# Each with its percentage of the queries.
WAYS = {"job": 60, "sql": 25, "local": 15}
GENERAL = "general"
# The kinds of queries that aim at one operator each.
OPERATORS: dict[str, Callable[[Relations], Selection]] = {
    "ranges": range_joins.by_ranges, "asof": range_joins.as_of, "windows": windows.windowed, "top": sorts.top_of_keys,
    "sorts": sorts.whole_sort, "aggregates": aggregates.grouped, "json": scans.json_members, "fields": scans.struct_fields,
    "wide": scans.wide_read}
# Each with its weight.
KINDS = {GENERAL: 18} | dict.fromkeys(OPERATORS, 1) | {"ranges": 3, "windows": 3, "aggregates": 3}
# Larger answers are summed up by the query.
MOST_ANSWERED = 12_000
# Each with the value that it does not have by default, and the percentage of jobs that set it.
SWITCHES = {"engine.divided_joins=true": 45, "engine.cached_columns=false": 25, "engine.fused_stages=false": 25,
            "engine.plain_not_in=true": 25, "engine.chained_join_filters=true": 15, "engine.ordered_joins=false": 10,
            "engine.pushdown_filters=true": 5,
            "engine.quick_aggregates=false": 5, "join_filters=false": 5}
SUMS = {"id": "sum(id % 1000003)", "k": "sum(k)", "n": "sum(n)", "d": "sum(d)", "t": "sum(day(t))", "s": "sum(length(s))",
        "l": "sum(length(l) + ascii(right(l, 1)))", "f": "sum(least(abs(f), 5000))", "m": "sum(day(m) + minute(m))",
        "p": "sum(p.a)"}

BULK = "repeat('-', 4000)"
# No answer depends on more than five characters of the bulk.
FOR_DUCKDB = {"LEFT SEMI": "SEMI", "LEFT ANTI": "ANTI", BULK: "'-----'"} | STRUCTS_FOR_DUCKDB


@dataclasses.dataclass(frozen=True)
class Case:
    query: Sql
    # `sql`: lake sql on the cluster. `job`: a step on the cluster. `local`: a step in one process with little memory.
    way: str
    options: list[str]
    is_ordered: bool = False


def kind_of(seed: int, number: int, kinds: Sequence[str]) -> str:
    """It has chances of its own, so a query stays the same when its kind is the only one."""
    return random.Random(f"kind {seed} {number}").choices(kinds, [KINDS[kind] for kind in kinds])[0]


def case(seed: int, number: int, count: Callable[[str], int], kind: str = GENERAL, ways: Sequence[str] = tuple(WAYS)) -> Case:
    made = Relations(random.Random(f"{seed} {number}"), count)
    return general_case(made, number, ways) if kind == GENERAL else operator_case(made, number, ways, OPERATORS[kind])


def general_case(made: Relations, number: int, ways: Sequence[str]) -> Case:
    chance = made.chance
    if made.happens(2) and "job" in ways:
        return Case(summed(made, bulky(made), ["l", "k"]), "job", ["--total-executor-cores=2"])
    way = chance.choices(ways, [WAYS[way] for way in ways])[0]
    rows = made.any(chance.choice([1, 2, 2, 2, 3, 3]))
    columns = made.some(1, 7 if way == "local" else 4)
    options = switches(made, number)
    is_large = made.rows(rows) > MOST_ANSWERED
    if way == "sql" and made.happens(70):
        limit = made.limit() if is_large or made.happens(40) else ""
        query = sql(f"SELECT {', '.join(columns)} FROM {{}} answer ORDER BY {made.order(columns)}{limit}", rows)
        return Case(query, way, [], is_ordered=True)
    if way != "local" and made.happens(50):
        rows = with_ballast(rows, COLUMNS)
    query = summed(made, rows, columns) if is_large or made.happens(15) else sql("SELECT {} FROM {} answer", chosen(columns), rows)
    return Case(query, way, [] if way == "sql" else options + resources(made, way))


def operator_case(made: Relations, number: int, ways: Sequence[str], make: Callable[[Relations], Selection]) -> Case:
    way = made.chance.choices(ways, [WAYS[way] for way in ways])[0]
    selection, count = fitting(made, make)
    rows, columns = selection.rows(), selection.columns()
    if way != "local" and made.happens(80):
        rows = with_ballast(rows, list(columns))
    query = checksums(selection, rows) if count > MOST_ANSWERED else sql(f"SELECT {', '.join(columns)} FROM {{}} answer", rows)
    if way != "sql":
        return Case(query, way, switches(made, number) + resources(made, way))
    if count > MOST_ANSWERED or INEXACT in columns.values():
        return Case(query, way, [])
    return Case(sql(f"{{}} ORDER BY {made.order(list(columns))}", query), way, [], is_ordered=True)


def fitting(made: Relations, make: Callable[[Relations], Selection]) -> tuple[Selection, int]:
    """A selection and the number of its rows. Few have none."""
    while True:
        try:
            selection = make(made)
            if (count := made.rows(selection.rows())) or made.happens(20):
                return selection, count
        except TooLarge:
            continue


def switches(made: Relations, number: int) -> list[str]:
    options = [f"--conf=job.{switch}" for switch, percent in SWITCHES.items() if made.happens(percent)]
    # Workers on one host do not compress by themselves.
    return options + (["--conf=job.engine.shuffle_compression=true"] if number % 2 else [])


def resources(made: Relations, way: str) -> list[str]:
    pick = made.chance.choice
    if way == "local":
        return [f"--driver-memory={pick([8, 16, 32])}m", f"--total-executor-cores={pick([1, 2, 3])}"]
    return [f"--total-executor-cores={pick([2, 2, 3, 4, WORKERS])}"]


def chosen(columns: list[str]) -> Sql:
    return listed([sql(column, plain=f"0 AS {column}") for column in columns])


def summed(made: Relations, rows: Sql, columns: list[str]) -> Sql:
    sums = [sql(f", {SUMS[column]} AS sum_{column}, count({column}) AS count_{column}", plain="") for column in columns]
    sums += [sql(f", avg({column}) AS avg_{column}", plain="") for column in columns if column in ("k", "d") and made.happens(30)]
    key = made.chance.choice(["", "k % 97", "right(s, 2)"])
    head, tail = (f"{key} AS part, ", f" GROUP BY {key}") if key else ("", "")
    return sql(f"SELECT {head}count(*) AS total{{}} FROM {{}} answer{tail}", listed(sums, ""), rows)


def with_ballast(rows: Sql, columns: list[str]) -> Sql:
    """The same rows. The size of a range is unknown to the leader, which therefore cuts the query however small its tables are."""
    names, nothing = ", ".join(columns), ", ".join("NULL" for _ in columns)
    return sql(f"(SELECT {names} FROM {{}} cut UNION ALL SELECT {nothing} FROM range(1) AS ballast(x) WHERE x < 0)", rows,
               kind=rows.kind)


def bulky(made: Relations) -> Sql:
    """A join or a sort of more bytes than the least memory of two workers holds."""
    texts = select_list(columns_of("b") | {"l": f"{BULK} || b.l"})
    rows = relation("SELECT {} FROM {} b", texts, scan(next(table for table in TABLES if table.name == "sales")))
    values = columns_of("x") | {"l": "right(x.l, 5)"}
    if made.happens(30):
        over = f"PARTITION BY x.id ORDER BY {made.order(['x.t', 'x.l'])}"
        return relation("SELECT {} FROM {} x", select_list(values | {"k": f"rank() OVER ({over})"}), rows)
    kind = made.chance.choice(["JOIN", *OUTER_JOINS, *FILTERING_JOINS])
    values |= {} if kind in FILTERING_JOINS else {"l": "right(y.l, 5)"}
    return relation(f"SELECT {{}} FROM {{}} x {kind} {{}} y ON x.id = y.id AND x.l <= y.l", select_list(values), rows, rows)
