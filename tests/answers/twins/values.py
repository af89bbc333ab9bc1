"""Edge values and random values of each type, as literals that Spark 3.5 and 4 both read."""
import random
from collections.abc import Callable

import draws

RANDOM_SHARE = 0.5
SUFFIXES = {"tinyint": "Y", "smallint": "S", "int": "", "bigint": "L", "float": "F", "double": "D"}


def quoted(text: str) -> str:
    escapes = {"\\": "\\\\", "'": "\\'", "\n": "\\n", "\r": "\\r", "\t": "\\t", "\0": "\\u0000"}
    return "'" + "".join(escapes.get(character, character) for character in text) + "'"


def strings(*texts: str) -> list[str]:
    return [quoted(text) for text in texts]


def typed(name: str, *texts: object) -> list[str]:
    """A cast of a string is nullable, so only what has no literal is one."""
    def literal(text: str) -> str:
        if name in ("date", "timestamp", "timestamp_ntz"):
            return f"{name}'{text}'"
        if text.endswith(("NaN", "Infinity")) or text == "-0.0":
            return f"CAST('{text}' AS {name})"
        return text + SUFFIXES[name] if name in SUFFIXES else f"CAST({text} AS {name})"

    return [literal(str(text)) for text in texts]


# The clocks of ZONES change on these days: 02:30 is skipped or shown twice, and in São Paulo midnight is.
TIMES = ["2026-03-29 02:30:00", "2026-03-28 02:30:00", "2026-10-25 02:30:00", "2026-10-24 02:30:00", "2026-03-08 02:30:00",
         "2026-11-01 01:30:00", "2018-11-04 00:30:00", "2018-11-03 00:00:00", "2024-02-29 23:59:59.999999", "1969-12-31 23:59:59.5",
         "1970-01-01 00:00:00", "2026-01-31 12:00:00.12", "1900-01-01 00:00:00", "2020-12-31 08:05:09", "2100-06-15 13:14:15.000001"]
ZONES = ["UTC", "Europe/Vienna", "America/Los_Angeles", "Asia/Kolkata", "America/Sao_Paulo"]
WORDS = ["", " ", "a", "abc", "Hello World", "  padded  ", "a,b,,c", "aaa", "ß", "İstanbul", "é😀z", "a\tb", "line\n", "it's", 'say "x"',
         "a\\b", "100%", "a_b", "x=1&y=2", "ǆ ΑΣ", "a.b.c", "null", "\u00a0x\u2003"]
NUMERALS = ["0", "1", "-1", "+7", "007", " 12 ", "\t3\n", "1.5", "2.5", "-0.5", ".5", "5.", "1e3", "1E-2", "1,000", "0x1F", "1d", "1f", "1L", "",
            "-", "NaN", "inf", "-Infinity", "2147483648", "9223372036854775808", "1e400", "0.1234567890123456789012345", "１２", "1_0", "n/a",
            "true", "F", "yes", "-0"]
TIME_STRINGS = ["2026-01-05", "2026-1-5", "2026-01", "2026", "20260105", "2026-01-05T", "2026-01-05 x", "2026-02-30", "2026-01-05 10",
                "2026-01-05 10:20", "2026-01-05T10:20:30", "2026-01-05 10:20:30.123456789", "2026-01-05T10:20:30Z", "2026-01-05 24:00:00",
                "2026-01-05T10:20:30+02:00", "2026-01-05 10:20:30 +0530", "2026-01-05 10:20:30 UTC", "2026-01-05 10:20:30 Europe/Paris",
                "2026-01-05 10:20:60", " 2026-01-05 ", "2026-03-29 02:30:00", "2026-10-25 02:30:00", "1969-12-31 23:59:59.9999999",
                "05/01/2026", "5/1/2026", "05-Jan-2026", "05-JAN-26", "January 5, 2026", "2026-01-05 3:04 PM", "0000-00-00", "", "+2026-01-05",
                "2026/01/05", "2026-01-05 10:20:30.1", "2026-01-05T10:20:30.123+0100", "2026-01-05 1:2:3"]
JSON = ['{"a":1}', '{"a":"x","b":[1,2,{"c":null}]}', "{'a': 1}", '{"a": 1},', '{"a":"tab\there"}', '{"a":1.0}', '{"a":1e2}', '{"a":null}',
        '{"A":1}', '{"a":1,"a":2}', '{"a":{"b":"\\u00e4\\n"}}', '[{"a":1},{"a":2}]', "[]", "{}", "", "null", "1", '"s"', '{"a":', '{a:1}',
        '{"a":007}', '{"a":NaN}', '{"a":"NaN"}', '{"a":12345678901234567890}', '{"a":true}', '{"a":""}', '{"a":"2026-01-05"}', '{"a":[[1],[2,3]]}',
        ' { "a" : [ 1 , 2.50 ] } ', '{"a":"1"}', '{"a":-0.0}', '{"a":1}{"a":2}', '{"a":"2026-01-05T10:20:30+02:00"}', '{"a":0.00000012}']
CSV = ["1,a", "1", "1,a,extra", ",", "", ' 1 , a ', '"1","a,b"', '1,"a ""q"" b"', '1,"a \\"q\\" b"', '1,"open', "1.0,x", "x,1", '"",""', "NULL,null",
       "1;a", "true,2026-01-05", "2026-01-05 10:20:30,1e3", "NaN,Inf", "+1,-0", "1,a\\b", "#1,a", "1,'a'", '1,a"b', "007,1d"]

# By the name of a slot in a call: the type, and its values.
POOLS: dict[str, tuple[str, list[str]]] = {
    "boolean": ("boolean", ["true", "false"]),
    "tinyint": ("tinyint", typed("tinyint", 0, 1, -1, 127, -128, 7)),
    "smallint": ("smallint", typed("smallint", 0, -3, 32767, -32768, 250)),
    "int": ("int", typed("int", 0, 1, -1, 2, 15, -25, 1000, 2147483647, -2147483648)),
    "small": ("int", typed("int", 0, 1, -1, 2, -2, 3, 5, 13, -7, 31, 64)),
    "bigint": ("bigint", typed("bigint", 0, 1, -5, 1767225600, 4294967296, 9007199254740993, 2**63 - 1, -2**63)),
    "float": ("float", typed("float", 0, "-0.0", 0.1, 1.5, -2.5, 16777217, "1e-10", "3.4e38", "NaN", "Infinity")),
    "double": ("double", typed("double", 0, "-0.0", 0.1, 0.5, 1, 2.5, -2.5, 2.675, 1234567.891, "1e7", "1e-4", "1e22", "4.9e-324", "1.7e308", "NaN",
                               "Infinity", "-Infinity")),
    "money": ("decimal(10,2)", typed("decimal(10,2)", 0, 1, 0.05, 2.5, -2.55, 99999999.99, -0.01, 1234.5)),
    "wide": ("decimal(38,18)", typed("decimal(38,18)", 0, 1.5, "-0.000000000000000001", "99999999999999999999.999999999999999999", 3, "0.125")),
    "whole": ("decimal(38,0)", typed("decimal(38,0)", 0, 7, -15, "9" * 38, 2**63)),
    "string": ("string", strings(*WORDS)),
    "numeral": ("string", strings(*NUMERALS)),
    "time_string": ("string", strings(*TIME_STRINGS)),
    "json": ("string", strings(*JSON)),
    "csv": ("string", strings(*CSV)),
    "url": ("string", strings("https://u:p@example.org:8080/a/b.c?x=1&y=%20#top", "example.org/a?x", "a b+c%2F", "%zz", "mailto:a@example.org", "")),
    "encoded": ("string", strings("YWJj", "YQ==", "YQ", "Y Q=\n=", "!", "", "616263", "F", "zz", "fffe")),
    "binary": ("binary", ["X''", "X'00'", "X'616263'", "X'C3A9'", "X'2031'"]),
    "date": ("date", typed("date", "2026-01-31", "2024-02-29", "2026-03-29", "2026-10-25", "2018-11-04", "1970-01-01", "1969-12-31", "2021-01-03",
                           "2024-12-30", "1582-10-15", "0100-01-01", "9000-12-31")),
    "timestamp": ("timestamp", [*typed("timestamp", *TIMES), "TIMESTAMP'2026-10-25 01:30:00Z'"]),
    "ntz": ("timestamp_ntz", typed("timestamp_ntz", *TIMES)),
    "days": ("interval day to second", [f"INTERVAL '{text}' DAY TO SECOND" for text in ["1 0:0:0", "0 1:30:0", "-2 3:4:5.000006", "0 0:0:0"]]),
    "months": ("interval year to month", [f"INTERVAL '{text}' YEAR TO MONTH" for text in ["0-1", "1-0", "-1-3", "0-0"]]),
    "zone": ("string", strings(*ZONES, "+05:45", "PST", "GMT+1", "nowhere")),
    "ints": ("array<int>", ["array(1, 2, 3)", "array(3, NULL, 1, 3, NULL)", "array(0)", "CAST(array() AS array<int>)"]),
    "doubles": ("array<double>", ["array(double('NaN'), 1.5D, double('NaN'))", "array(0.0D, double('-0.0'), NULL)", "array(1e7D, 1e-4D)"]),
    "strings": ("array<string>", ["array('b', 'a', 'B', '')", "array('a', NULL, 'a')", "array('1', ' 2')", "CAST(array() AS array<string>)"]),
    "decimals": ("array<decimal(20,8)>", ["CAST(array(0, 1.5, NULL) AS array<decimal(20,8)>)", "CAST(array(0.00000012) AS array<decimal(20,8)>)"]),
    "timestamps": ("array<timestamp>", ["array(TIMESTAMP'2026-10-25 02:30:00.5', NULL, TIMESTAMP'1969-12-31 23:00:00')"]),
    "arrays": ("array<array<int>>", ["array(array(1, 2), array(3))", "array(array(1, NULL), NULL)", "array(array(2), array(1), array(2))"]),
    "map": ("map<string,int>", ["map('a', 1, 'b', NULL)", "map('', 0)", "map('b', 2, 'abc', 3)", "CAST(map() AS map<string,int>)"]),
    "struct": ("struct<a:int,b:string>", ["named_struct('a', 1, 'b', 'x')", "named_struct('a', int(NULL), 'b', string(NULL))",
                                          "named_struct('a', -1, 'b', '')"]),
    "structs": ("array<struct<d:date,v:array<double>>>", ["array(named_struct('d', DATE'2026-01-05', 'v', array(1e7D, NULL)), NULL)"]),
}
# By pool: a random value of its type.
DRAWS: dict[str, Callable[[random.Random], str]] = {
    "tinyint": lambda generator: f"{draws.integer(generator, 8)}Y",
    "smallint": lambda generator: f"{draws.integer(generator, 16)}S",
    "int": lambda generator: str(draws.integer(generator, 32)),
    "small": lambda generator: str(generator.randint(-12, 24)),
    "bigint": lambda generator: f"{draws.integer(generator, 64)}L",
    "float": lambda generator: f"{draws.single(generator)}F",
    "double": lambda generator: f"{draws.double(generator)}D",
    "money": lambda generator: f"CAST({draws.decimal(generator, 10, 2)} AS decimal(10,2))",
    "wide": lambda generator: f"CAST({draws.decimal(generator, 38, 18)} AS decimal(38,18))",
    "whole": lambda generator: f"CAST({draws.decimal(generator, 38, 0)} AS decimal(38,0))",
    "string": lambda generator: quoted(draws.text(generator)),
    "numeral": lambda generator: quoted(draws.numeral(generator)),
    "time_string": lambda generator: quoted(draws.time_string(generator)),
    "json": lambda generator: quoted(draws.json_object(generator)),
    "csv": lambda generator: quoted(draws.csv_line(generator)),
    "binary": lambda generator: f"X'{draws.text(generator).encode().hex()}'",
    "date": lambda generator: f"date'{draws.timestamp(generator).date()}'",
    "timestamp": lambda generator: f"timestamp'{draws.timestamp(generator)}'",
    "ntz": lambda generator: f"timestamp_ntz'{draws.timestamp(generator)}'",
    "days": lambda generator: f"INTERVAL '{draws.day_time(generator)}' DAY TO SECOND",
    "months": lambda generator: f"INTERVAL '{draws.integer(generator, 7)}-{generator.randrange(12)}' YEAR TO MONTH",
    "ints": lambda generator: draw_array(generator, "small"),
    "doubles": lambda generator: draw_array(generator, "double"),
    "strings": lambda generator: draw_array(generator, "string"),
    "timestamps": lambda generator: draw_array(generator, "timestamp"),
}
INTEGERS = ["tinyint", "smallint", "int", "bigint"]
NUMBERS = [*INTEGERS, "float", "double", "double", "money", "wide", "whole"]
SCALARS = [*NUMBERS, "boolean", "string", "numeral", "binary", "date", "timestamp", "ntz"]
ARRAYS = ["ints", "doubles", "strings", "decimals", "timestamps", "arrays", "structs"]
# Slots that stand for one of several pools.
GROUPS = {
    "integer": INTEGERS, "number": NUMBERS, "scalar": SCALARS, "array": ARRAYS,
    "numeric": [*NUMBERS, "numeral"],
    "time": ["date", "timestamp", "timestamp", "ntz", "time_string"],
    "ordered": [*SCALARS, *ARRAYS, "struct"],
    "any": [*SCALARS, *ARRAYS, "struct", "map"],
}


def choose_pool(generator: random.Random, slot: str) -> str:
    return generator.choice(GROUPS.get(slot, [slot]))


def choose_value(generator: random.Random, pool: str) -> str:
    type_name, values = POOLS[pool]
    if generator.random() < 0.08:
        return f"CAST(NULL AS {type_name})"
    return DRAWS[pool](generator) if pool in DRAWS and generator.random() < RANDOM_SHARE else generator.choice(values)


def draw_array(generator: random.Random, pool: str) -> str:
    return f"array({', '.join(choose_value(generator, pool) for _ in range(generator.randint(1, 6)))})"
