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
    columns = [f"CAST({name} AS timestamp)" if name == "m" else name for name in table.columns]
    return comparable(table.select(", ".join(columns)).fetchall())


def check(database: duckdb.DuckDBPyConnection, lake: Lake, case: cases.Case) -> Result:
    try:
        expected = expected_rows(database, case.query.text())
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
        return not difference(case, expected_rows(database, case.query.text()), found)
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


def examine(database: duckdb.DuckDBPyConnection, lake: Lake, number: int, options: argparse.Namespace) -> Result:
    """Runs one query, and prints it unless its answer is equal."""
    try:
        case = cases.case(options.seed, number, lambda text: expected_rows(database, text)[0][0])
    except duckdb.Error as error:
        return Result("left out", str(error))
    result = shown = check(database, lake, case)
    query = case.query
    if result.outcome in ("different", "failed"):
        query, shown = shrink(database, lake, case, result, options.shrink)
    if result.outcome in FAULTS or options.verbose:
        print(f"\n--seed {options.seed} --only {number}: {result.outcome} as {' '.join([case.way, *case.options])}")
        print(*filter(None, [shown.reason, query.text(), *(shown.answer.plan if options.verbose else [])]), sep="\n", flush=True)
    return result


def main() -> None:
    options = argparse.Namespace(**json.loads(sys.argv[1]))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("ended by SIGTERM"))
    programs, deadline = pathlib.Path(options.programs), time.monotonic() + (options.seconds or float("inf"))
    print(f"seed {options.seed}", flush=True)
    counts: collections.Counter[str] = collections.Counter()
    with tables.make(options.seed) as database, tempfile.TemporaryDirectory(prefix="lake-queries-") as name:
        folder = pathlib.Path(name)
        tables.write(database, folder, programs / "lake")
        with processes.Cluster(folder / "cluster", workers=cases.WORKERS, memory="512m", programs=programs) as cluster:
            lake = Lake(cluster, folder, options.timeout)
            for number in options.only or range(1, options.queries + 1):
                result = examine(database, lake, number, options)
                counts.update([result.outcome, *(result.answer.traits if result.outcome in ("equal", "different") else [])])
                if time.monotonic() > deadline:
                    break
            hits = lake.cache_hits()
    print(f"\nseed {options.seed}, {sum(counts[outcome] for outcome in OUTCOMES)} queries:",
          ", ".join(f"{counts[outcome]} {outcome}" for outcome in OUTCOMES))
    print("of the compared answers:", ", ".join(f"{counts[trait]} {trait}" for trait in TRAITS))
    print(f"chunks read from the workers' caches of columns: {hits:.0f}")
    sys.exit(any(counts[outcome] for outcome in FAULTS) or not counts["equal"])


if __name__ == "__main__":
    main()
