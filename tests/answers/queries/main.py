"""Compares the answers to random queries with DuckDB's; scripts/test queries runs it.

    python main.py OPTIONS      those of scripts/test queries as JSON, with `programs`"""
import argparse
import collections
import dataclasses
import json
import pathlib
import signal
import sys
import tempfile
import time

import cases
import duckdb
import processes
import rows
import tables
import tree
from expected import comparable, expected_rows, in_order
from lake import RESOURCE, Answer, Lake

OUTCOMES = ["equal", "different", "failed", "unanswered", "unsupported", "out of memory", "left out"]
FAULTS = ["different", "failed", "unanswered"]
TRAITS = ["several stages", "partitioned join", "broadcast join", "spilled on workers", "spilled in one process", "no rows"]


@dataclasses.dataclass
class Result:
    outcome: str
    reason: str = ""
    answer: Answer = dataclasses.field(default_factory=Answer)


def found_rows(database: duckdb.DuckDBPyConnection, files: list[str]) -> list[rows.Row]:
    table = database.read_parquet(files)
    # For a time zone, DuckDB would need another package.
    columns = [f"CAST({name} AS timestamp)" if kind == "TIMESTAMP WITH TIME ZONE" else name
               for name, kind in zip(table.columns, map(str, table.types))]
    return comparable(table.select(", ".join(columns)).fetchall())


def check(database: duckdb.DuckDBPyConnection, lake: Lake, case: cases.Case) -> Result:
    try:
        expected = expected_rows(database, case.query.text(tree.DUCKDB))
    except duckdb.Error as error:
        return Result("left out", str(error))
    answer = lake.ask(case)
    if answer.exit_code is None:
        return Result("unanswered", f"took more than {lake.seconds:g} s", answer)
    if answer.exit_code:
        refusal = "unsupported" if "sql-unsupported" in answer.message else "failed"
        return Result("out of memory" if answer.exit_code == RESOURCE else refusal, answer.message[-600:], answer)
    files = [str(file) for file in answer.files]
    found = found_rows(database, files) if files else []
    answer.traits |= set() if expected else {"no rows"}
    reason = difference(case, expected, found)
    if not reason:
        return Result("equal", "", answer)
    if is_right_without_optimizer(database, case, found):
        return Result("left out", f"DuckDB gives Lake's answer only without its optimizer: {reason}", answer)
    return Result("different", f"{reason}; {len(found)} rows, DuckDB has {len(expected)}", answer)


def difference(case: cases.Case, expected: list[rows.Row], found: list[rows.Row]) -> str:
    if not case.is_ordered:
        expected, found = sorted(expected, key=in_order), sorted(found, key=in_order)
    return rows.difference(((row, (place,)) for place, row in enumerate(expected)), None, found)


def is_right_without_optimizer(database: duckdb.DuckDBPyConnection, case: cases.Case, found: list[rows.Row]) -> bool:
    """DuckDB has faults of its own."""
    database.execute("PRAGMA disable_optimizer")
    try:
        return not difference(case, expected_rows(database, case.query.text(tree.DUCKDB)), found)
    except duckdb.Error:
        return False
    finally:
        database.execute("PRAGMA enable_optimizer")


def shrink(database: duckdb.DuckDBPyConnection, lake: Lake, case: cases.Case, result: Result,
           tries: int) -> tuple[tree.Sql, Result]:
    results = {case.query: result}

    def is_faulty(query: tree.Sql) -> bool:
        results[query] = check(database, lake, dataclasses.replace(case, query=query))
        return results[query].outcome == result.outcome
    query = tree.shrunk(case.query, is_faulty, tries)
    return query, results[query]


def examine(database: duckdb.DuckDBPyConnection, lake: Lake, number: int, kind: str, options: argparse.Namespace) -> Result:
    """Runs one query, and prints it unless its answer is equal."""
    try:
        case = cases.case(options.seed, number, lambda text: expected_rows(database, text)[0][0], kind, options.ways)
    except duckdb.Error as error:
        return Result("left out", str(error))
    result = shown = check(database, lake, case)
    query = case.query
    if result.outcome in ("different", "failed"):
        query, shown = shrink(database, lake, case, result, options.shrink)
    if result.outcome in FAULTS or options.verbose:
        ways = "" if options.ways == list(cases.WAYS) else f" --ways {','.join(options.ways)}"
        print(f"\n--seed {options.seed} --kinds {kind}{ways} --only {number}: {result.outcome} as", case.way, *case.options)
        translation = query.text(tree.DUCKDB)
        texts = [query.text(), *([f"for DuckDB: {translation}"] if translation != query.text() else [])]
        print(*filter(None, [shown.reason, *texts, *(shown.answer.plan if options.verbose else [])]), sep="\n", flush=True)
    return result


def chosen(option: str, names: list[str], known: list[str]) -> list[str]:
    """In the order of the known ones, and all of these without names."""
    if unknown := [name for name in names if name not in known]:
        sys.exit(f"{option} has {', '.join(map(repr, unknown))}: expected some of {', '.join(known)}")
    return [name for name in known if name in names or not names]


def main() -> None:
    options = argparse.Namespace(**json.loads(sys.argv[1]))
    kinds = [kind for name in options.kinds for kind in (cases.OPERATORS if name == "operators" else [name])]
    kinds, options.ways = chosen("--kinds", kinds, list(cases.KINDS)), chosen("--ways", options.ways, list(cases.WAYS))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("ended by SIGTERM"))
    programs, deadline = pathlib.Path(options.programs), time.monotonic() + (options.seconds or float("inf"))
    print(f"seed {options.seed}", flush=True)
    by_kind: dict[str, collections.Counter[str]] = {kind: collections.Counter() for kind in kinds}
    with tables.make(options.seed) as database, tempfile.TemporaryDirectory(prefix="lake-queries-") as name:
        folder = pathlib.Path(name)
        tables.write(database, folder, programs / "lake")
        with processes.Cluster(folder / "cluster", workers=cases.WORKERS, memory="512m", programs=programs) as cluster:
            lake = Lake(cluster, folder, options.timeout)
            for number in options.only or range(1, options.queries + 1):
                kind = cases.kind_of(options.seed, number, kinds)
                result = examine(database, lake, number, kind, options)
                by_kind[kind].update([result.outcome, *(result.answer.traits if result.outcome in ("equal", "different") else [])])
                if time.monotonic() > deadline:
                    break
            hits = lake.cache_hits()
    print()
    for kind, own in by_kind.items():
        print(f"{kind}:", ", ".join(f"{own[name]} {name}" for name in [*OUTCOMES, *TRAITS] if own[name]) or "no queries")
    counts = sum(by_kind.values(), collections.Counter[str]())
    print(f"\nseed {options.seed}, {sum(counts[outcome] for outcome in OUTCOMES)} queries:",
          ", ".join(f"{counts[outcome]} {outcome}" for outcome in OUTCOMES))
    print("of the compared answers:", ", ".join(f"{counts[trait]} {trait}" for trait in TRAITS))
    print(f"chunks read from the workers' caches of columns: {hits:.0f}")
    unchecked = [kind for kind, own in by_kind.items() if not own["equal"] and sum(own[outcome] for outcome in OUTCOMES) >= 5]
    if unchecked:
        print("no answer was compared for:", ", ".join(unchecked))
    sys.exit(any(counts[outcome] for outcome in FAULTS) or not counts["equal"] or bool(unchecked))


if __name__ == "__main__":
    main()
