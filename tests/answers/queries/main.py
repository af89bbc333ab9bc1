"""Compares the answers to random statements with DuckDB's; scripts/test queries runs it.

    python main.py OPTIONS      those of scripts/test queries as JSON"""
import argparse
import collections
import contextlib
import dataclasses
import json
import pathlib
import signal
import sys
import tempfile
import time

import cases
import duckdb
import layouts
import rows
import tables
import tree
from expected import difference, expected_answer, expected_rows, found_rows
from lake import Failure, Lake
from reach import Coverage
from ways import LAYOUTS, WAYS, Run, choose_runs

OUTCOMES = ["equal", "different", "failed", "unanswered", "unsupported", "out of memory", "left out"]
FAULTS = ["different", "failed", "unanswered"]
# One of so many queries is explained, too, and each one that aims at a rule.
EXPLAINED_PARTS = 5
MAX_EXPLAINED_NUMBER = 3_000


@dataclasses.dataclass
class Result:
    outcome: str
    reason: str = ""


@dataclasses.dataclass
class Search:
    options: argparse.Namespace
    database: duckdb.DuckDBPyConnection
    lake: Lake
    layouts: dict[str, dict[str, layouts.Layout]]
    coverage: Coverage = dataclasses.field(default_factory=Coverage)

    def examine(self, number: int, kind: str) -> list[tuple[str, str]]:
        """Runs one statement in each way, up to the first fault. Returns the ways with their outcomes."""
        options, outcomes = self.options, []
        runs = choose_runs(options.seed, number, options.ways, options.rows)
        try:
            case = cases.case(options.seed, number, lambda sql: expected_rows(self.database, sql)[0][0], kind, options.rows)
            expected = expected_answer(self.database, case)
        except duckdb.Error as error:
            if options.verbose:
                print(f"\n{number} is left out: {error}")
            return [(run.way, "left out") for run in runs]
        for run in runs:
            if case.target and run.way == "job":
                continue
            result = self.check(case, run, expected)
            outcomes.append((run.way, result.outcome))
            if result.outcome in FAULTS or options.verbose:
                print(f"\n--seed {options.seed} --rows {options.rows} --kinds {kind} --only {number}: {result.outcome} as {run}")
                self.show(case, run, result)
            if result.outcome in FAULTS:
                break
            if not case.target and number <= MAX_EXPLAINED_NUMBER and (kind in ("rewrites", cases.VERSION_1) or number % EXPLAINED_PARTS == 0):
                self.explain(case, run)
        return outcomes

    def check(self, case: cases.Case, run: Run, expected: list[rows.Row]) -> Result:
        try:
            found = found_rows(self.database, self.lake.ask(case, run))
        except Failure as failure:
            return Result(failure.outcome, failure.message)
        is_ordered = case.is_ordered and run.way != "job"
        if not (reason := difference(expected, found, is_ordered)):
            return Result("equal")
        # DuckDB has faults of its own.
        self.database.execute("PRAGMA disable_optimizer")
        with contextlib.suppress(duckdb.Error):
            expected = expected_answer(self.database, case)
        self.database.execute("PRAGMA enable_optimizer")
        if not difference(expected, found, is_ordered):
            return Result("left out", f"DuckDB gives Lake's answer only without its optimizer: {reason}")
        return Result("different", f"{reason}; {len(found)} rows, DuckDB has {len(expected)}")

    def show(self, case: cases.Case, run: Run, result: Result) -> None:
        """Prints the smallest statement with the same fault."""
        results = {case.query: result}

        def is_faulty(query: tree.Sql) -> bool:
            smaller = dataclasses.replace(case, query=query)
            with contextlib.suppress(duckdb.Error):
                results[query] = self.check(smaller, run, expected_answer(self.database, smaller))
            return query in results and results[query].outcome == result.outcome
        query = tree.shrunk(case.query, is_faulty, self.options.shrink if result.outcome in ("different", "failed") else 0)
        sql = query.text()
        print(*filter(None, [results[query].reason, sql]), sep="\n", flush=True)
        if self.options.verbose and result.outcome in FAULTS:
            print("for DuckDB:", query.text(tree.DUCKDB))
            for name, layout in self.layouts.get(run.layout, {}).items():
                if f"data.{name}" in sql or name == case.target:
                    print(name, layout)
            if run.way != "job" and not case.target:
                with contextlib.suppress(Failure):
                    print(self.lake.explain(dataclasses.replace(case, query=query), run, "").columns[-1][-1])

    def explain(self, case: cases.Case, run: Run) -> None:
        if option := {"1-core": "VERBOSE", "4-cores": "VERBOSE", "little-memory": "ANALYZE"}.get(run.way):
            with contextlib.suppress(Failure):
                self.coverage.add_explanation(self.lake.explain(case, run, option))


def main() -> None:
    options = argparse.Namespace(**json.loads(sys.argv[1]))
    kinds = [kind for name in options.kinds for kind in (cases.OPERATORS if name == "operators" else [name])]
    kinds, options.ways = chosen("--kinds", kinds, list(cases.KINDS)), chosen("--ways", options.ways, WAYS)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("ended by SIGTERM"))
    deadline, statements = time.monotonic() + (options.seconds or float("inf")), 0
    print(f"seed {options.seed}", flush=True)
    counts: dict[str, collections.Counter[str]] = {name: collections.Counter() for name in [*kinds, *options.ways, "all runs"]}
    with contextlib.ExitStack() as running:
        database = running.enter_context(tables.make(options.seed, options.rows))
        folder = pathlib.Path(running.enter_context(tempfile.TemporaryDirectory(prefix="lake-queries-")))
        written = {name: layouts.write(database, folder / "warehouse" / name, f"{options.seed} {name}") for name in LAYOUTS[:-1]}
        search = Search(options, database, Lake(running, folder, options.rows, options.timeout), written)
        for number in options.only or range(1, options.queries + 1):
            kind = cases.kind_of(options.seed, number, kinds)
            statements += 1
            for way, outcome in search.examine(number, kind):
                for name in (kind, way, "all runs"):
                    counts[name][outcome] += 1
            if time.monotonic() > deadline:
                break
        search.coverage.add_records(search.lake.cluster)
    print(f"\n{search.coverage.report()}\n\nseed {options.seed}, {statements} statements")
    for name, own in counts.items():
        print(f"{name}:", ", ".join(f"{own[outcome]} {outcome}" for outcome in OUTCOMES if own[outcome]) or "none")
    if unchecked := [name for name, own in counts.items() if not own["equal"] and own.total() >= 25]:
        print("no answer was compared for:", ", ".join(unchecked))
    sys.exit(any(counts["all runs"][outcome] for outcome in FAULTS) or not counts["all runs"]["equal"] or bool(unchecked))


def chosen(option: str, names: list[str], known: list[str]) -> list[str]:
    """In the order of the known ones, and all of these without names."""
    if unknown := [name for name in names if name not in known]:
        sys.exit(f"{option} has {', '.join(map(repr, unknown))}: expected some of {', '.join(known)}")
    return [name for name in known if name in names or not names]


if __name__ == "__main__":
    main()
