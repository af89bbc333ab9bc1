"""UPDATE, DELETE and MERGE. Each runs on a copy of a table, whose rows are then compared."""
from relations import ALL, Relations, TooLarge, scan
from tables import COLUMNS, TYPES, Table
from tree import Sql, listed, sql

# The name of the copy in a statement.
TARGET = "the_target"


def change(made: Relations, table: Table) -> Sql:
    if made.happens(50):
        return merge(made)
    try:
        condition = made.subquery_test(scan(table), "x", 0) if made.happens(30) else made.condition(["x"])
    except TooLarge:
        condition = made.condition(["x"])
    if made.happens(50):
        return sql(f"DELETE FROM {TARGET} AS x WHERE {{}}", condition)
    return sql(f"UPDATE {TARGET} AS x SET {{}} WHERE {{}}", assignments(made, ["x"]), condition)


def merge(made: Relations) -> Sql:
    """The source has one row for each key, so no row of the target is matched twice."""
    keys = made.chance.choice([["id"], ["k"], ["k"], ["k", "n"], ["s"], ["t"], ["l"], ["m"], ["d"]])
    values = ", ".join(column if column in keys else f"max({column}) AS {column}" for column in COLUMNS)
    source = sql(f"(SELECT {values} FROM {{}} r GROUP BY {', '.join(keys)})", made.any(0))
    equal = made.chance.choice(["=", "=", "=", "IS NOT DISTINCT FROM"])
    on = sql(" AND ".join(f"(x.{key} {equal} y.{key})" for key in keys) + "{}", perhaps_and(made, ["x", "y"]))
    clauses = [
        sql("WHEN MATCHED AND {} THEN DELETE", made.test(["x", "y"])),
        sql("WHEN MATCHED{} THEN UPDATE SET {}", perhaps_and(made, ["x", "y"]), assignments(made, ["x", "y"])),
        sql(f"WHEN NOT MATCHED{{}} THEN INSERT ({ALL}) VALUES ({', '.join(f'y.{name}' for name in COLUMNS)})", perhaps_and(made, ["y"])),
        sql("WHEN NOT MATCHED BY SOURCE AND {} THEN UPDATE SET {}", made.test(["x"]), assignments(made, ["x"])),
        sql("WHEN NOT MATCHED BY SOURCE{} THEN DELETE", perhaps_and(made, ["x"]))]
    chosen = [clause for clause, percent in zip(clauses, [30, 70, 60, 15, 15], strict=True) if made.happens(percent)]
    return sql(f"MERGE INTO {TARGET} AS x USING {{}} AS y ON {{}} {{}}", source, on, listed(chosen or clauses[1:3], " "))


def assignments(made: Relations, aliases: list[str]) -> Sql:
    return listed([sql(f"{column} = CAST({{}} AS {TYPES[column]})", made.value(aliases, column)) for column in made.some(1, 3)])


def perhaps_and(made: Relations, aliases: list[str]) -> str | Sql:
    return sql(" AND {}", made.test(aliases), plain="") if made.happens(35) else ""
