"""The generated blocks of the pages about SQL, and what must hold between entries and the functions of the program."""
import collections
from typing import Any

from entries import SALES, Entry, Record, Section, read_records
from markup import code, codes, link_to, table


def problems(sections: list[Section], listed: set[str], of_spark: set[str]) -> list[str]:
    """`listed` is what SHOW FUNCTIONS gives here, and `of_spark` what it gives in Spark."""
    found = []
    counts: collections.Counter[str] = collections.Counter()
    for section in sections:
        for entry in section.entries:
            counts.update(entry.function_names)
            found += [f"{section.path.name}: {name} {problem}" for name in entry.function_names
                      if (problem := entry_problem(section, entry, name, listed, of_spark))]
    found += [f"the function {name} has no entry" for name in sorted(listed - counts.keys())]
    found += [f"{name} has {count} entries" for name, count in counts.items() if count > 1]
    return found


def entry_problem(section: Section, entry: Entry, name: str, listed: set[str], of_spark: set[str]) -> str | None:
    if name not in listed:
        return "has an entry, and SHOW FUNCTIONS lacks it"
    if name in of_spark and not section.is_from_spark and not entry.example.values("module"):
        return "is a function of Spark: move it to a file with '# results: spark'"
    if not entry.calls(name):
        return "has no example that calls it"
    if len(entry.example.values("meaning")) != 1:
        return "needs one '# meaning:'"
    return None


def functions(sections: list[Section], spark_names: dict[str, Any]) -> list[str]:
    described = {name for section in sections for entry in section.entries for name in entry.function_names}
    # Spark lists these words of its grammar among its functions.
    operators = {"and", "between", "case", "in", "not", "or", "when"}
    lacking = sorted(set(spark_names["functions"]) - described - operators)
    [sales] = read_records(SALES)
    return [
        f"```sql\n{sales.sql}\n```",
        *entries_page(sections, "function"),
        "## Functions of Spark that Lake lacks", f"Of Spark {spark_names['version']}: {codes(lacking)}.",
    ]


def entries_page(sections: list[Section], title: str) -> list[str]:
    blocks = ["\n".join(f"- {link_to(section.heading)}" for section in sections)]
    for section in sections:
        rows = [row(entry, "" if title == "statement" else "SELECT ") for entry in section.entries]
        blocks += [f"## {section.heading}", table([title, "meaning", "example", "result"], rows)]
    differing = [[code(record.sql), result(record), values(record.values("spark"))]
                 for section in sections for record in section.records if record.values("spark")]
    return [*blocks, "## Examples that differ from Spark", table(["query", "Lake", "Spark"], differing)] if differing else blocks


def row(entry: Entry, left_out: str) -> list[str]:
    example = entry.example
    aliases = f"; also {codes(entry.aliases)}" if entry.aliases else ""
    return [codes(example.values("syntax")) + aliases, *example.values("meaning"), code(example.sql.removeprefix(left_out)), result(example)]


def result(example: Record) -> str:
    return values(example.rows) if example.error is None else f"an error with {code(example.error)}"


def values(rows: list[str]) -> str:
    return "; ".join(codes(row.replace(" (ntz)", "").split(" | ")) for row in rows)
