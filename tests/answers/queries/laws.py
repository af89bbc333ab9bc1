"""Queries over relations with several right answers. A law determines their rows, and DuckDB gets only that result."""
import re

from relations import ALL, Relations
from selections import Column, Selection, input_rows, own_columns
from tree import Sql, sql, translated

# Each has the columns `id`, `k` and `u`.
UNDETERMINED = [
    "SELECT id, k, n AS u FROM {} r LIMIT 100",
    "SELECT id, k, n AS u FROM {} r ORDER BY n LIMIT 50",
    "SELECT id, k, row_number() OVER (PARTITION BY n ORDER BY s) AS u FROM {} r",
    "SELECT id, k, lag(id) OVER (PARTITION BY s ORDER BY n) AS u FROM {} r",
    "SELECT first(id) AS id, n AS k, last(k) AS u FROM {} r GROUP BY n",
    "SELECT max(id) AS id, n AS k, hash(collect_list(k)) AS u FROM {} r GROUP BY n",
    "SELECT max(id) AS id, n AS k, sum(id * 0.1e0) AS u FROM {} r GROUP BY n",
    "SELECT id, k, uuid() AS u FROM {} r",
    "SELECT id, k, n AS u FROM {} r WHERE rand() < 0.5",
    "SELECT id, k, monotonically_increasing_id() AS u FROM {} r",
]
# Each has no rows. `{1}` is a condition.
EMPTY = [
    "SELECT * FROM d EXCEPT ALL SELECT * FROM d",
    "SELECT a.k FROM d a LEFT ANTI JOIN d b ON a.u <=> b.u AND a.id <=> b.id",
    "SELECT id, u FROM d WHERE {1} EXCEPT ALL SELECT id, u FROM d",
    "SELECT * FROM d EXCEPT ALL (SELECT * FROM d WHERE {1} UNION ALL SELECT * FROM d WHERE ({1}) IS NOT TRUE)",
    "SELECT u FROM d WHERE u > (SELECT max(u) FROM d) OR u NOT IN (SELECT u FROM d WHERE u IS NOT NULL) AND u IS NOT NULL",
    "SELECT d.id, d.u FROM data.few f JOIN d ON f.k = d.k WHERE f.n > 2 EXCEPT SELECT id, u FROM d",
    "WITH e AS (SELECT * FROM d LIMIT 20) SELECT u FROM e EXCEPT ALL (SELECT u FROM e INTERSECT ALL SELECT u FROM d)",
]
# Each has at most one value of `u`.
ONE_VALUE = [
    "SELECT u, x.l FROM {1} x CROSS JOIN ({0}) d",
    "SELECT u, x.l FROM {1} x JOIN ({0}) d ON x.k >= coalesce(d.k, 0) % 5",
    "SELECT u, x.l FROM {1} x LEFT JOIN ({0}) d ON x.k <> d.k",
    "SELECT (SELECT u FROM ({0}) d) AS u, x.l FROM {1} x",
]


def law(made: Relations) -> Selection:
    return made.chance.choice([equals_itself, equals_itself, one_value, split, stable_ids])(made)


def equals_itself(made: Relations) -> Selection:
    condition = f"k {made.chance.choice(['<', '>', '='])} {made.constant('k')}"
    return holds(f"WITH d AS ({{0}}) SELECT count(*) = 0 FROM ({made.chance.choice(EMPTY)})", undetermined(made), condition)


def one_value(made: Relations) -> Selection:
    """The query also reads a wide column, which makes it worth several tasks."""
    one_row = sql("SELECT * FROM ({}) LIMIT 1", undetermined(made))
    query = f"SELECT count(DISTINCT u) <= 1 AND count(l) <= count(*) FROM ({made.chance.choice(ONE_VALUE)})"
    return holds(query, one_row, input_rows(made))


def split(made: Relations) -> Selection:
    """The first row of each key and the other rows are all rows."""
    key, order = made.chance.sample(["n", "s", "t", "k"], 2)
    parts = (f"(WITH d AS (SELECT *, row_number() OVER (PARTITION BY {key} ORDER BY {order}) AS place FROM {{0}} r) "
             f"SELECT {ALL} FROM d WHERE place = 1 UNION ALL SELECT {ALL} FROM d WHERE place > 1) parts")
    return Selection(own_columns("parts", ["id"]), own_columns("parts", made.some(1, 3)), translated(parts, "{0} parts", input_rows(made)))


def stable_ids(made: Relations) -> Selection:
    """A row has one id, whichever columns are read."""
    query = ("SELECT count_if(NOT (a.id <=> b.id AND a.k <=> b.k)) = 0 AND count(b.l) <= count(*) "
             "FROM (SELECT *, monotonically_increasing_id() AS u FROM {0} r) a "
             "FULL JOIN (SELECT *, monotonically_increasing_id() AS u FROM {0} r) b USING (u)")
    rows = made.side(1)
    # Such a window may deal its values among ties differently each time, so they do not identify a row.
    while re.search(r"ROWS BETWEEN|\b(lag|lead|first_value)\(", rows.text()):
        rows = made.side(1)
    return holds(query, rows)


def undetermined(made: Relations) -> Sql:
    return sql(made.chance.choice(UNDETERMINED), input_rows(made))


def holds(query: str, *values: str | Sql) -> Selection:
    return Selection([Column("n", "CAST(holds AS int)")], [], translated(f"({query}) law(holds)", "(SELECT TRUE) law(holds)", *values))
