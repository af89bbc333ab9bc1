"""The tables of a seed, in DuckDB. All have the same columns, so any relation can stand in for another."""
import dataclasses

import duckdb
import visits

TYPES = {"id": "bigint", "k": "int", "n": "int", "d": "decimal(12,2)", "t": "date", "s": "string", "l": "string",
         "f": "double", "m": "timestamp", "p": "struct<a:int>"}
COLUMNS = list(TYPES)
KEYS, HOT_KEY = 3000, 7
MAX_ROWS = 120_000
# Around 12 bytes, where Arrow's views and our packed keys change their form.
SHORT_TEXTS = ["", " ", "a", "A", "ab", "b", "ä", "a ", "elevenbytes", "twelve bytes", "twelve bytez", "thirteen byte", "日本語"]
# Longer than the 32 characters that the log keeps of a bound.
PREFIX = "a long text that begins like all others "
# All other doubles are quarters, whose sum is the same in any order.
ODD_DOUBLES = ["NaN", "Infinity", "-Infinity", "-0.0", "0.0"]
STRUCTS_FOR_DUCKDB = {TYPES["p"]: "struct(a int)", "named_struct('a',": "struct_pack(a :="}


@dataclasses.dataclass(frozen=True)
class Table:
    name: str
    rows: int
    # How often it is chosen.
    weight: int
    # Values in the place of the usual ones. `i` is the number of the row.
    values: dict[str, str] = dataclasses.field(default_factory=dict)
    null_percent: int = 8
    # Further columns with their values.
    extra: dict[str, str] = dataclasses.field(default_factory=dict)


SKEWED = f"CASE WHEN pick(i, 'hot', 100) < 45 THEN {HOT_KEY} ELSE pick(i, 'k', {KEYS}) END"
TABLES = [
    Table("facts", 105_000, 2, {"id": "i", "k": SKEWED}),
    Table("sales", MAX_ROWS, 2, {"k": SKEWED, "id": "pick(i, 'id', 150000)"}),
    Table("events", 20_000, 6, {"t": "DATE '2024-01-01' + CAST(i // 200 AS int)", "l": f"'{PREFIX}' || pick(i, 'l', 9000)",
                                "id": "CASE WHEN i % 5000 = 4999 THEN i * 100000000 ELSE i // 2 END"}),
    Table("parts", 2_500, 5, {"id": "i", "k": "i"}, null_percent=0),
    Table("items", 2_000, 3, {"n": "pick(i, 'n', 4)"}),
    Table("few", 40, 3, {"k": "pick(i, 'k', 20)", "id": "pick(i, 'id', 30)"}, null_percent=15),
    Table("single", 1, 1, {"k": str(HOT_KEY)}, null_percent=0),
    Table("blanks", 3, 1, null_percent=100),
    Table("vacant", 0, 1),
]
# Only queries of JSON and of fields read it.
VISITS = Table("visits", 30_000, 0, {"id": "i"}, extra={"payload": visits.PAYLOAD, "context": visits.CONTEXT})
STORED = [*TABLES, VISITS]
USUAL = {
    "id": "pick(i, 'id', 10000)",
    "k": f"pick(i, 'k', {KEYS})",
    "n": "pick(i, 'n', 12) - 2",
    "d": "CASE WHEN pick(i, 'large', 500) = 0 THEN 99999999.99 ELSE (pick(i, 'd', 4000) - 400) * 0.25 END",
    "t": "DATE '2023-12-01' + CAST(pick(i, 't', 150) AS int)",
    "s": f"{SHORT_TEXTS}[1 + pick(i, 's', {len(SHORT_TEXTS)})]",
    "l": f"CASE WHEN pick(i, 'short', 10) = 0 THEN 'b' ELSE '{PREFIX}' END || pick(i, 'l', 800)",
    "f": f"coalesce(CAST({ODD_DOUBLES}[1 + pick(i, 'odd', 40)] AS double), (pick(i, 'f', 2000) - 400) / 4)",
    "m": "TIMESTAMP '2024-01-31 22:00:00' + to_microseconds(pick(i, 'm', 3000) * 900000000 + pick(i, 'micros', 2))",
    # Its field is never NULL: Spark and DuckDB would order such structs differently.
    "p": "struct_pack(a := pick(i, 'p', 12) - 2)",
}


def make(seed: int, max_rows: int = MAX_ROWS) -> duckdb.DuckDBPyConnection:
    database = duckdb.connect(config={"autoinstall_known_extensions": "false", "threads": "1", "memory_limit": "2GB"})
    database.execute("SET enable_progress_bar = false")
    database.execute("SET TimeZone = 'UTC'")
    # With it, a LIMIT gets lost above an outer join with an empty table.
    database.execute("SET disabled_optimizers = 'statistics_propagation'")
    database.execute(f"CREATE MACRO pick(i, what, many) AS CAST(hash(concat(i, what, {seed})) % many AS bigint)")
    for table in STORED:
        columns = []
        for name, value in (USUAL | table.values).items():
            is_null = f"pick(i, '{table.name}.{name}', 100) < {table.null_percent}"
            kind = STRUCTS_FOR_DUCKDB.get(TYPES[name], TYPES[name])
            columns.append(f"CAST(CASE WHEN {is_null} THEN NULL ELSE {value} END AS {kind}) AS {name}")
        columns += [f"{value} AS {name}" for name, value in table.extra.items()]
        # Each table gets other chances for the same number of a row.
        chosen = ", ".join(columns).replace("pick(i, '", f"pick(i, '{table.name}")
        database.execute(f"CREATE TABLE {table.name} AS SELECT {chosen} FROM range({min(table.rows, max_rows)}) AS r(i)")
    database.execute("CREATE SCHEMA data")
    for table in STORED:
        database.execute(f"CREATE VIEW data.{table.name} AS FROM main.{table.name}")
    return database
