"""The generated blocks of the pages about PySpark. PySpark has the names, and the rules of the program have the verdicts."""
import collections
import re
from typing import Any

from markup import code, codes, prose, table

# What `lake check` must see to know the class of an object. It judges the calls of other classes by their names.
OWNERS = {"RDD": "df.rdd", "SparkContext": "sc", "DataFrameReader": "spark.read", "DataFrameWriter": "df.write",
          "DataStreamReader": "spark.readStream", "DataStreamWriter": "df.writeStream", "SparkSession": "spark", "DataFrame": "df",
          "TableValuedFunction": "spark.tvf", "pyspark.sql.functions": "pyspark.sql.functions"}
BUILDERS = {"spark.read": "load", "df.write": "save", "spark.readStream": "load", "df.writeStream": "start"}
FORMATS = "avro binaryFile cloudFiles console csv delta iceberg jdbc json kafka memory noop orc parquet rate socket text xml".split()
TABLE_FUNCTIONS = "TableValuedFunction"
FUNCTIONS = "pyspark.sql.functions"
LACKING = "there is no such SQL function"
OPTION_VERDICTS = {"honoured": "honoured", "no-effect": "no effect", "unknown": "ignored with a warning",
                   "only": "only `{value}`; otherwise {remedy}", "refused": "**refused**: {remedy}"}


def call_probe(kind: str, member: str) -> str:
    return f"{OWNERS.get(kind, 'x')}.{member}()"


def ml_probe(module: str, kind: str) -> str:
    return f"pyspark.ml.{module}.{kind}()"


def format_probe(builder: str, name: str) -> str:
    return f"{builder}.format('{name}').{BUILDERS[builder]}()"


def probes(names: dict[str, Any]) -> list[str]:
    """A line of Python for each call and format."""
    lines = [call_probe(kind, member) for kind, members in names["classes"].items() for member in members]
    lines += [call_probe(FUNCTIONS, name) for name in names["python_functions"]]
    lines += [ml_probe(module, kind) for module, kinds in names["ml"].items() for kind in kinds]
    return lines + [format_probe(builder, name) for builder in BUILDERS for name in FORMATS]


def gateway_refusals(names: dict[str, Any], refused_calls: list[dict[str, str]], unknown: set[str],
                     in_sql: set[str]) -> dict[tuple[str, str], str]:
    """Messages by class and name. `unknown` has the SQL functions that no data frame can call."""
    found = {(call["class"], call["name"]): call["message"] for call in refused_calls}
    found |= {(TABLE_FUNCTIONS, name): LACKING for name in names["classes"][TABLE_FUNCTIONS] if name not in in_sql}
    return found | {(FUNCTIONS, name): LACKING for name, sent in names["python_functions"].items() if unknown & set(sent.split())}


def problems(names: dict[str, Any], refusals: dict[str, str], by_gateway: dict[tuple[str, str], str]) -> list[str]:
    """Where `lake check` and the gateway disagree. `refusals` has the findings of `lake check` by probe."""
    functions = [(FUNCTIONS, name) for name in names["python_functions"]]
    table_functions = [(TABLE_FUNCTIONS, name) for name in names["classes"][TABLE_FUNCTIONS]]
    found = []
    for kind, name in sorted({*by_gateway, *functions, *table_functions}):
        expected, checked = remedy_of(by_gateway.get((kind, name))), remedy_of(refusals.get(call_probe(kind, name)))
        if checked != expected:
            found.append(f"{kind}.{name}: the gateway says {expected or 'nothing'}, and lake check says {checked or 'nothing'}")
    return found


def calls(names: dict[str, Any], refusals: dict[str, str]) -> list[str]:
    blocks = [f"The names are those of PySpark {names['version']}."]
    for kind, members in [*names["classes"].items(), (FUNCTIONS, names["python_functions"])]:
        blocks += verdicts(kind, {name: refusals.get(call_probe(kind, name)) for name in members})
    for module, kinds in names["ml"].items():
        blocks += verdicts(f"pyspark.ml.{module}", {kind: refusals.get(ml_probe(module, kind)) for kind in kinds})
    return blocks


def verdicts(heading: str, messages: dict[str, str | None]) -> list[str]:
    by_remedy = collections.defaultdict(list)
    for name, message in messages.items():
        by_remedy[remedy_of(message)].append(name)
    served = by_remedy.pop(None, [])
    refused = [[codes(names), prose(remedy)] for remedy, names in by_remedy.items() if remedy]
    return [f"## {heading}", *([f"Served: {codes(served)}."] if served else []), *([table(["refused", "remedy"], refused)] if refused else [])]


def remedy_of(message: str | None) -> str | None:
    return message and re.split(" is not supported (?:by Lake|here): ", message)[-1]


def options(rules: dict[str, Any], refusals: dict[str, str]) -> list[str]:
    formats = [[code(name), *("no" if format_probe(builder, name) in refusals else "yes" for builder in BUILDERS)] for name in FORMATS]
    blocks = ["## Formats", table(["format", *map(code, BUILDERS)], formats)]
    for heading, key, is_read in [("spark.read", "options", True), ("df.write", "options", False),
                                  ("spark.readStream", "stream_options", True), ("df.writeStream", "stream_options", False)]:
        formats_of = collections.defaultdict(list)
        for option in rules[key]:
            if option["is_read"] == is_read:
                verdict = OPTION_VERDICTS[option["verdict"]].format(value=option["value"], remedy=prose(option["remedy"] or ""))
                formats_of[option["name"], verdict].append(option["format"])
        rows = [[code(name), ", ".join(own), verdict] for (name, verdict), own in formats_of.items()]
        blocks += [f"## Options of {heading}", table(["option", "formats", "in Lake"], sorted(rows, key=lambda row: row[0].lower()))]
    return blocks


def settings(rows: list[dict[str, Any]]) -> list[str]:
    by_verdict = collections.defaultdict(list)
    for setting in sorted(rows, key=lambda setting: setting["key"]):
        by_verdict[setting["verdict"]].append(setting)

    def section(verdict: str, heading: str, sentence: str, *titles: str) -> list[str]:
        return [f"## {heading}", sentence, table(titles, ([setting_cell(row, title) for title in titles] for row in by_verdict.pop(verdict)))]

    blocks = [
        *section("honoured", "Honoured", "These have the effect that they have in Spark.", "setting", "default"),
        *section("default-only", "Only with their default",
                 "With another value, a statement is refused if it has one of these words or features. `read:csv` is a reader of that "
                 "format, and `option:dateformat` the use of that option.", "setting", "default", "applies to", "remedy"),
        *section("catalog", "Catalogs", "A statement that names such a catalog is refused, but for "
                 "[two kinds of Iceberg catalog](../guides/iceberg.md#in-pyspark).", "setting"),
        *section("warned", "With a warning", "These change no rows.", "setting", "warning"),
        *section("fails-instead", "Without effect, where Spark accepts more",
                 "These change no result. A statement that Spark accepts only with one of them may fail.", "setting", "default"),
        *section("no-effect", "Without effect on results", "`spark.conf.get` returns these, and a few of them "
                 "[size the tasks on a cluster](../guides/pyspark-settings.md#settings).", "setting", "default"),
    ]
    if by_verdict:
        raise ValueError(f"the page has no section for the verdicts {', '.join(by_verdict)}")
    return blocks


def setting_cell(setting: dict[str, Any], title: str) -> str:
    match title:
        case "setting":
            return code(setting["key"])
        case "default":
            return code(setting["default"]) if setting["default"] else ""
        case "applies to":
            return codes(setting["triggers"].split())
    return prose(setting["remedy"])
