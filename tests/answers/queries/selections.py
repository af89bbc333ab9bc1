"""A query that aims at one operator: its inputs, its columns, and the checksums that stand for a large answer."""
import dataclasses

from relations import Relations, scan
from tables import TABLES, TYPES
from tree import Sql, listed, sql, translated
from values import INTEGERS

# The kind of a double whose last digits depend on the engine. The other kinds are the columns of the tables.
INEXACT = "x"
# Large tables fill many batches, and spill.
WEIGHTS = {"facts": 6, "sales": 5, "events": 5, "parts": 2, "items": 3, "few": 2}
# Most have many rows for a value.
PARTITION_KEYS = ["k", "k", "k", "n", "n", "s", "t", "l", "p", "f", "id"]
PRIME = 1_000_003
CHECKSUM_ROWS = 499
TEXT_DIGEST = ("CAST(conv(substr(md5({0}), 1, 5), 16, 10) AS bigint)", "CAST('0x' || substr(md5({0}), 1, 5) AS bigint)")
DOUBLE_DIGEST = "CASE WHEN isnan({0}) THEN 1 WHEN {0} IS NOT NULL THEN CAST(greatest(least({0}, 1e15), -1e15) * 4 AS bigint) END"
# An integer for a value of each kind, in Spark and in DuckDB.
DIGESTS = {"s": TEXT_DIGEST, "l": TEXT_DIGEST, "f": (DOUBLE_DIGEST,) * 2, "d": ("CAST({0} * 100 AS bigint)",) * 2,
           "t": ("unix_date({0})", "({0} - DATE '1970-01-01')"), "m": ("unix_micros({0})", "epoch_us({0})"), "p": ("{0}.a",) * 2}


@dataclasses.dataclass(frozen=True)
class Column:
    kind: str
    value: str | Sql


@dataclasses.dataclass(frozen=True)
class Selection:
    # They identify a row, as far as the answer depends on that.
    keys: list[Column]
    results: list[Column]
    # What follows FROM, with its clauses.
    source: Sql

    def named(self) -> dict[str, Column]:
        """Inexact columns come last, because rows are sorted before they are compared."""
        results = sorted(self.results, key=lambda column: column.kind == INEXACT)
        return ({f"key{place}": column for place, column in enumerate(self.keys)}
                | {f"result{place}": column for place, column in enumerate(results)})

    def columns(self) -> dict[str, str]:
        """The kind of each name."""
        return {name: column.kind for name, column in self.named().items()}

    def rows(self) -> Sql:
        values = []
        for place, (name, column) in enumerate(self.named().items()):
            nothing = f"CAST(NULL AS {TYPES.get(column.kind, 'double')}) AS {name}"
            values.append(sql(f"{{}} AS {name}", column.value, plain=None if place < len(self.keys) else nothing))
        return sql("(SELECT {} FROM {})", listed(values), self.source, kind="selection")


def input_rows(made: Relations) -> Sql:
    """Mostly a table."""
    if made.happens(20):
        return made.any(1)
    table = scan(made.chance.choices(TABLES, [WEIGHTS.get(table.name, 0.4) for table in TABLES])[0])
    return made.where(table) if made.happens(20) else table


def own_columns(alias: str, columns: list[str]) -> list[Column]:
    return [Column(column, f"{alias}.{column}") for column in columns]


def window_keys(made: Relations) -> list[str]:
    """Two or more columns, with an integer among them. The first one suits partitions."""
    first = made.chance.choice(PARTITION_KEYS)
    integer = made.chance.choice([column for column in INTEGERS if column != first])
    return list(dict.fromkeys([first, *made.some(0, 3), integer]))


def window_over(made: Relations, alias: str, keys: list[str], partition_keys: int) -> str:
    """The first keys make the partitions, and the others the order, which keeps at least one."""
    names, count = [f"{alias}.{key}" for key in keys], min(partition_keys, len(keys) - 1)
    partition = f"PARTITION BY {', '.join(names[:count])} " if count else ""
    return f"{partition}ORDER BY {made.window_order(names[count:])}"


def average(column: str, argument: str | Sql, clauses: str | Sql) -> Column:
    """Spark rounds an average of decimals to four more places, and DuckDB makes a double of it."""
    if column == "d":
        return Column(INEXACT, translated("CAST(avg({0}){1} AS double)", "round(sum({0}){1} * 1000000 / count({0}){1}) / 1000000",
                                          argument, clauses))
    return Column(INEXACT, sql("avg({}){}", argument, clauses))


def checksums(selection: Selection, rows: Sql) -> Sql:
    """Sums for groups of keys, so they also change when a result moves to another row."""
    columns = selection.columns()
    keys = [sql(f" + coalesce({{}}, 1) * {place + 1}", digest(name, columns[name]))
            for place, name in enumerate(list(columns)[:len(selection.keys)])]
    sums = [sql(f", sum({{}}) AS sum_{name}, count({name}) AS count_{name}", digest(name, kind), plain="")
            for name, kind in columns.items()]
    return sql(f"SELECT (0{{}}) % {CHECKSUM_ROWS} AS part, count(*) AS total{{}} FROM {{}} answer GROUP BY 1",
               listed(keys, ""), listed(sums, ""), rows)


def digest(name: str, kind: str) -> Sql:
    if kind == INEXACT:
        # Without negative terms, the error of a sum stays small beside it.
        return sql(f"abs(greatest(least({name}, 1e6), -1e6) + 1)")
    spark, duckdb = DIGESTS.get(kind, ("{0}", "{0}"))
    return sql(f"{{}} % {PRIME}", translated(spark, duckdb, name))
