"""Seeded cases. A case is a JSON object with all that observe.py needs to run it. Pure."""
import random
import re
from typing import Any

import calls
import draws
from values import CSV, JSON, NUMERALS, POOLS, TIME_STRINGS, ZONES, choose_pool, choose_value

Case = dict[str, Any]
SLOT = re.compile(r"\{([=#]?)(\w+)\}")
READ_OPTIONS = {
    "csv": [{"mode": "DROPMALFORMED"}, {"mode": "FAILFAST"}, {"nullValue": "NULL"}, {"escape": '"'}, {"comment": "#"}, {"sep": ";"}, {"quote": "'"},
            {"ignoreLeadingWhiteSpace": "true", "ignoreTrailingWhiteSpace": "true"}, {"multiLine": "true"}, {"emptyValue": "-"},
            {"header": "true"}, {"dateFormat": "dd/MM/yyyy"}, {"timestampFormat": "yyyy-MM-dd HH:mm"}, {"preferDate": "false"}],
    "json": [{"mode": "DROPMALFORMED"}, {"mode": "FAILFAST"}, {"primitivesAsString": "true"}, {"prefersDecimal": "true"},
             {"allowUnquotedFieldNames": "true"}, {"allowSingleQuotes": "false"}, {"allowNumericLeadingZeros": "true"},
             {"allowUnquotedControlChars": "true"}, {"dropFieldIfAllNull": "true"}, {"inferTimestamp": "true"}, {"timeZone": "Asia/Tokyo"}],
}
WRITE_OPTIONS = {
    "csv": [{"header": "true"}, {"quoteAll": "true"}, {"escape": '"'}, {"nullValue": "NULL"}, {"emptyValue": ""}, {"sep": "\t"},
            {"ignoreLeadingWhiteSpace": "false", "ignoreTrailingWhiteSpace": "false"}, {"timestampFormat": "yyyy-MM-dd HH:mm"}],
    "json": [{"ignoreNullFields": "false"}, {"dateFormat": "dd.MM.yyyy"}, {"timeZone": "Asia/Tokyo"}],
    "parquet": [{"compression": "gzip"}],
    "delta": [{"mergeSchema": "true"}],
}
# Python expressions that a function returns.
RESULTS = ["1", "300", "2**40", "1.5", "True", "'7'", "'a'", "None", "b'ab'", "Decimal('2.665')", "date(2026, 3, 29)", "[1, None]", "{'a': 1}",
           "datetime(2026, 10, 25, 2, 30)", "(1, 'x')", "float('nan')"]
TABLE_PROPERTIES = ["", "", "'delta.enableDeletionVectors' = 'true', ", "'delta.columnMapping.mode' = 'name', "]


def generate(seed: int, count: int) -> list[Case]:
    """The first cases of a seed do not depend on `count`."""
    makers = {expression: 800, aggregate: 70, read: 70, write: 35, function: 22, delta: 3}
    generator = random.Random(seed)
    cases = []
    for _ in range(count):
        (make,) = generator.choices(list(makers), list(makers.values()))
        cases.append({"ansi": generator.choice([True, False]), "zone": generator.choice(ZONES), **make(generator)})
    return cases


def fill(generator: random.Random, template: str) -> tuple[str, list[str]]:
    """The template with the columns c0, c1, … in its slots, and the pool of each column."""
    pools: list[str] = []
    shared: dict[str, str] = {}

    def replace(slot: re.Match[str]) -> str:
        mark, name = slot.groups()
        if mark == "#":
            return generator.choice(calls.CONSTANTS[name])
        pool = choose_pool(generator, name)
        pools.append(shared.setdefault(name, pool) if mark else pool)
        return f"c{len(pools) - 1}"

    return SLOT.sub(replace, template), pools


def table(generator: random.Random, pools: list[str], rows: int) -> str:
    tuples = [", ".join([str(row), *(choose_value(generator, pool) for pool in pools)]) for row in range(rows)]
    names = ", ".join(["i", *(f"c{column}" for column in range(len(pools)))])
    return f"VALUES ({'), ('.join(tuples)}) AS t({names})"


def expression(generator: random.Random) -> Case:
    """Constants and columns take different paths in both engines."""
    call, pools = fill(generator, generator.choice(calls.EXPRESSIONS))
    if generator.random() < 0.3:
        return {"kind": "query", "sql": "SELECT " + re.sub(r"\bc(\d)\b", lambda name: choose_value(generator, pools[int(name[1])]), call)}
    return {"kind": "query", "sql": f"SELECT i, {call} FROM {table(generator, pools, generator.choice([1, 2, 4]))}"}


def aggregate(generator: random.Random) -> Case:
    call, pools = fill(generator, generator.choice(calls.AGGREGATES))
    key = "i, " if " OVER " in call else ""
    return {"kind": "query", "sql": f"SELECT {key}{call} FROM {table(generator, pools, generator.choice([1, 3, 5]))}"}


def options(generator: random.Random, choices: list[dict[str, str]]) -> dict[str, str]:
    return generator.choice(choices) if generator.random() < 0.6 else {}


def read(generator: random.Random) -> Case:
    format_name = generator.choice(list(READ_OPTIONS))
    drawn = [[draw(generator) for _ in range(3)] for draw in (draws.numeral, draws.time_string)]
    scalars = generator.choice([NUMERALS, TIME_STRINGS, *drawn])
    fields = [f"{text},x" for text in scalars] if format_name == "csv" else [f'{{"a":"{text}"}}' for text in scalars]
    lines = generator.sample(generator.choice([fields, CSV if format_name == "csv" else JSON]), generator.choice([1, 2, 3]))
    schema = generator.choice(["", f"a {generator.choice(calls.TYPES)}, b string", f"a {generator.choice(calls.TYPES)}, _corrupt_record string"])
    inference = {"inferSchema": "true"} if format_name == "csv" and not schema else {}
    return {"kind": "read", "format": format_name, "text": "\n".join(lines) + "\n", "schema": schema,
            "options": {**inference, **options(generator, READ_OPTIONS[format_name])}}


def write(generator: random.Random) -> Case:
    format_name = generator.choice(list(WRITE_OPTIONS))
    is_partitioned = generator.random() < 0.3
    pools = [choose_pool(generator, "scalar" if is_partitioned else "any"), choose_pool(generator, "scalar")]
    return {"kind": "write", "format": format_name, "sql": f"SELECT * FROM {table(generator, pools, 3)}",
            "partition_by": ["c0"] if is_partitioned else [], "options": options(generator, WRITE_OPTIONS[format_name])}


def function(generator: random.Random) -> Case:
    """A Python function shows its argument, or returns a value that may not be of its type."""
    source = f"SELECT * FROM {table(generator, [choose_pool(generator, 'any')], 2)}"
    if generator.random() < 0.5:
        return {"kind": "function", "sql": source, "body": "repr(value)", "type": "string"}
    types = [*calls.TYPES, "array<int>", "map<string,int>", "struct<a:int,b:string>"]
    return {"kind": "function", "sql": "SELECT 0 AS i, 1 AS c0", "body": generator.choice(RESULTS), "type": generator.choice(types)}


def delta(generator: random.Random) -> Case:
    """Writes to one table, which is `$t` in the statements."""
    pools = [generator.choice(["small", "string", "date", "boolean"]), choose_pool(generator, "any")]
    partitions = generator.choice(["", "PARTITIONED BY (c0) "])
    statements = [f"CREATE TABLE $t (i int, c0 {POOLS[pools[0]][0]}, c1 {POOLS[pools[1]][0]}) USING delta {partitions}"
                  f"TBLPROPERTIES ({generator.choice(TABLE_PROPERTIES)}'delta.enableChangeDataFeed' = 'true')",
                  f"INSERT INTO $t SELECT * FROM {table(generator, pools, 4)}"]
    for _ in range(4):
        source = f"SELECT i + {generator.randrange(4)} AS i, c0, c1 FROM {table(generator, pools, 3)}"
        key, value = (choose_value(generator, pool) for pool in pools)
        condition = generator.choice([f"i = {generator.randrange(5)}", f"c0 <=> {key}", f"c0 != {key}", "c1 IS NULL", "i % 2 = 0"])
        clause = generator.choice(["WHEN NOT MATCHED THEN INSERT *", "WHEN NOT MATCHED BY SOURCE AND t.i > 1 THEN DELETE", ""])
        statements.append(generator.choice([
            f"INSERT INTO $t {source}", f"INSERT OVERWRITE $t {source}", f"DELETE FROM $t WHERE {condition}",
            f"UPDATE $t SET c1 = {value} WHERE {condition}", f"UPDATE $t SET c0 = {key}, i = i + 10 WHERE {condition}",
            f"MERGE INTO $t t USING ({source}) s ON t.i = s.i WHEN MATCHED THEN UPDATE SET * {clause}",
            f"MERGE INTO $t t USING ({source}) s ON t.i = s.i WHEN MATCHED AND s.c0 <=> t.c0 THEN DELETE {clause}",
            "ALTER TABLE $t ADD CONSTRAINT small CHECK (i < 5)", "RESTORE TABLE $t TO VERSION AS OF 1",
        ]))
    return {"kind": "delta", "statements": statements}
