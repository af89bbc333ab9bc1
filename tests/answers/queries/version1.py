"""Queries for the rules that only the SQL of version 1 passes through."""
from relations import Relations
from tree import Sql, translated

# `{c}` is a column, and `{r}` and `{q}` are tables.
SHAPES = [
    "SELECT id, {c} AS a FROM {r} r WHERE {negation} EXISTS (SELECT 1 FROM {q} q WHERE q.n = r.n AND q.{c} {comparison} r.{c})",
    "SELECT id, {c} AS a FROM {r} r WHERE {c} {negation} IN (SELECT {c} FROM {q} q WHERE q.{c} {comparison} {constant})",
    "SELECT id, {c} AS a FROM {r} r WHERE n = 1 OR {negation} EXISTS (SELECT 1 FROM {q} q WHERE q.{c} = r.{c})",
    "SELECT id, {c} AS a FROM {r} r WHERE n = 1 OR {c} {negation} IN (SELECT {c} FROM {q} q WHERE q.n = 2)",
    "SELECT id, {c} AS a FROM {r} r WHERE {c} {comparison} {quantifier} (SELECT {c} FROM {q} q WHERE q.n = 2)",
    "SELECT id, (SELECT {aggregate}({c}) FROM {q} q WHERE q.n = r.n) AS a FROM {r} r",
    "SELECT id FROM {r} r WHERE n IN (SELECT count({c}) FROM {q} q WHERE q.k = r.k)",
    "SELECT r.id, x.a FROM {r} r, LATERAL (SELECT {aggregate}({c}) AS a FROM {q} q WHERE q.n = r.n) x",
    "SELECT n, s, grouping(n) AS g, {aggregate}({c}) AS a FROM {r} r GROUP BY ROLLUP (n, s)",
    "SELECT id, CAST(CAST(d AS varchar) AS decimal(20,2)) AS a FROM {r} r",
    "SELECT last_value({c} ORDER BY {c} DESC NULLS FIRST) AS a, array_agg({c} ORDER BY {c} DESC NULLS FIRST)[1] AS b "
    "FROM (SELECT {c} FROM {r} r ORDER BY {c} NULLS LAST LIMIT 50) r",
    "SELECT CAST(k AS double) AS a FROM (SELECT k FROM {r} r" + "".join(f" UNION ALL SELECT {number}" for number in range(70))
    + " UNION ALL SELECT CAST(d AS double) FROM {q} q UNION ALL SELECT CAST(7 AS varchar)) u",
]


def query(made: Relations) -> Sql:
    pick = made.chance.choice
    column, tables = pick(["id", "k", "n", "d", "t", "s", "l"]), ["data.items", "data.parts", "data.few", "data.blanks", "data.vacant"]
    text = pick(SHAPES).format(
        c=column, r=pick(tables[:3]), q=pick(tables), constant=made.constant(column), negation=pick(["", "NOT"]),
        comparison=pick(["<>", "<", ">="]), quantifier=pick(["ANY", "ALL"]), aggregate=pick(["min", "max", "count"]))
    return translated(text, text.replace("last_value", "last"))
