"""The generated blocks of the page about the functions of the PostgreSQL port."""
import collections
from typing import NamedTuple

from markup import code, codes, table
from postgres_examples import SALES, Example


class Functions(NamedTuple):
    signatures: dict[str, list[str]]
    aggregates: list[str]
    windows: list[str]
    others: list[str]


def classify(rows: list[str], kinds: dict[str, str]) -> Functions:
    """`rows` are those of lake_functions(), and `kinds` has `prokind` for the names in pg_proc."""
    signatures = collections.defaultdict(list)
    for name, bracket, rest in (row.partition("(") for row in rows):
        if bracket:
            signatures[name].append(f"({rest}")
    bare = [name for name in rows if name in kinds and name not in signatures]
    return Functions(signatures, [name for name in bare if kinds[name] == "a"], [name for name in bare if kinds[name] == "w"],
                     [name for name in bare if kinds[name] not in "aw"])


def problems(functions: Functions, examples: dict[str, Example]) -> list[str]:
    names = {*functions.signatures, *functions.aggregates, *functions.windows}
    return [*(f"the function {name} has no example" for name in sorted(names - examples.keys())),
            *(f"{name} has an example, and no row on the page" for name in sorted(examples.keys() - names))]


def blocks(functions: Functions, examples: dict[str, Example]) -> list[str]:
    def row(name: str) -> list[str]:
        result = "; ".join(map(codes, examples[name].rows))
        return [code(name), code(examples[name].sql), result.replace("\n", r"\n")]

    titles = ["function", "example", "result"]
    return [
        f"```sql\n{SALES}\n```",
        "## Functions with their signatures",
        table([*titles, "signatures"], ([*row(name), codes(own)] for name, own in functions.signatures.items())),
        "## Aggregates", table(titles, map(row, functions.aggregates)),
        "## Window functions", table(titles, map(row, functions.windows)),
        "## System information and other functions", codes(functions.others),
    ]
