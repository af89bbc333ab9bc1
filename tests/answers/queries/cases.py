"""A statement from a seed and a number."""
import dataclasses
import random
from collections.abc import Callable, Sequence

import aggregates
import changes
import laws
import range_joins
import rewrites
import scans
import sorts
import version1
import windows
from relations import FILTERING_JOINS, MOST_ROWS, OUTER_JOINS, Relations, TooLarge, relation, scan
from selections import INEXACT, Selection, checksums
from tables import COLUMNS, MAX_ROWS, STRUCTS_FOR_DUCKDB, TABLES
from tree import Sql, listed, sql
from values import columns_of, select_list

GENERAL, CHANGES, VERSION_1 = "general", "changes", "version-1"
# The kinds of queries that aim at one operator each.
OPERATORS: dict[str, Callable[[Relations], Selection]] = {
    "ranges": range_joins.by_ranges, "asof": range_joins.as_of, "windows": windows.windowed, "top": sorts.top_of_keys,
    "sorts": sorts.whole_sort, "aggregates": aggregates.grouped, "json": scans.json_members, "fields": scans.struct_fields,
    "wide": scans.wide_read, "totals": rewrites.totals, "rewrites": rewrites.shaped, "laws": laws.law}
# Each with its weight.
KINDS = {GENERAL: 18, CHANGES: 3, VERSION_1: 2} | dict.fromkeys(OPERATORS, 1) | {
    "ranges": 3, "windows": 3, "aggregates": 3, "totals": 4, "rewrites": 8, "laws": 5}
# An answer with more than this part of the most rows of a relation is summed up by the query.
ANSWERED_PARTS = 20
SUMS = {"id": "sum(id % 1000003)", "k": "sum(k)", "n": "sum(n)", "d": "sum(d)", "t": "sum(day(t))", "s": "sum(length(s))",
        "l": "sum(length(l) + ascii(right(l, 1)))", "f": "sum(least(abs(f), 5000))", "m": "sum(day(m) + minute(m))",
        "p": "sum(p.a)"}

BULK = "repeat('-', 4000)"
# No answer depends on more than five characters of the bulk.
FOR_DUCKDB = {"LEFT SEMI": "SEMI", "LEFT ANTI": "ANTI", BULK: "'-----'"} | STRUCTS_FOR_DUCKDB


@dataclasses.dataclass(frozen=True)
class Case:
    query: Sql
    is_ordered: bool = False
    # The table that it changes; none for a query.
    target: str = ""
    # Of the SQL: 2 is Spark's.
    version: int = 2


def kind_of(seed: int, number: int, kinds: Sequence[str]) -> str:
    """It has chances of its own, so a query stays the same when its kind is the only one."""
    return random.Random(f"kind {seed} {number}").choices(kinds, [KINDS[kind] for kind in kinds])[0]


def case(seed: int, number: int, count: Callable[[str], int], kind: str = GENERAL, table_rows: int = MAX_ROWS) -> Case:
    made = Relations(random.Random(f"{seed} {number}"), count, min(MOST_ROWS, 10 * table_rows))
    if kind == VERSION_1:
        return Case(version1.query(made), version=1)
    if kind == CHANGES:
        table = made.chance.choices(TABLES, [table.weight for table in TABLES])[0]
        return Case(changes.change(made, table), target=table.name)
    return general_case(made) if kind == GENERAL else operator_case(made, OPERATORS[kind])


def general_case(made: Relations) -> Case:
    if made.happens(2):
        return Case(summed(made, bulky(made), ["l", "k"]))
    rows, columns = made.any(made.chance.choice([1, 1, 2, 2, 2, 3])), made.some(1, 7 if made.happens(15) else 4)
    is_large = made.rows(rows) > made.max_rows // ANSWERED_PARTS
    if made.happens(20):
        limit = made.limit() if is_large or made.happens(40) else ""
        return Case(sql(f"SELECT {', '.join(columns)} FROM {{}} answer ORDER BY {made.order(columns)}{limit}", rows), is_ordered=True)
    if made.happens(30):
        rows = with_ballast(rows, COLUMNS)
    return Case(summed(made, rows, columns) if is_large or made.happens(15) else sql("SELECT {} FROM {} answer", chosen(columns), rows))


def operator_case(made: Relations, make: Callable[[Relations], Selection]) -> Case:
    selection, count = fitting(made, make)
    rows, columns = selection.rows(), selection.columns()
    if made.happens(30):
        rows = with_ballast(rows, list(columns))
    if count > max(2_000, made.max_rows // ANSWERED_PARTS):
        return Case(checksums(selection, rows))
    query = sql(f"SELECT {', '.join(columns)} FROM {{}} answer", rows)
    if INEXACT in columns.values() or made.happens(75):
        return Case(query)
    return Case(sql(f"{{}} ORDER BY {made.order(list(columns))}", query), is_ordered=True)


def fitting(made: Relations, make: Callable[[Relations], Selection]) -> tuple[Selection, int]:
    """A selection and the number of its rows. Few have none."""
    while True:
        try:
            selection = make(made)
            if (count := made.rows(selection.rows())) or made.happens(20):
                return selection, count
        except TooLarge:
            continue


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
