"""Compares the answers to the queries of TPC-DS, and their times, with DuckDB's; scripts/test tpcds runs it.

    python main.py OPTIONS      those of scripts/test tpcds as JSON, with `programs`, `data` and `peer`"""
import argparse
import collections
import contextlib
import dataclasses
import json
import pathlib
import signal
import statistics
import sys
import tempfile
from collections.abc import Iterator

import answers
import duckdb
import rows
import tables
import texts

OUTCOMES = ["equal", "different", "refused", "unanswered"]
# Rows that are fetched at once: of many answers only the first ones are looked at.
FETCHED = 1000
DUCK = pathlib.Path(__file__).resolve().parents[3] / "bench/duck.py"


@dataclasses.dataclass
class Result:
    spark: str
    duckdb: str
    outcome: str = "equal"
    rows: int = 0
    reason: str = ""
    # Seconds of each run. Planning is a part of Lake's.
    lake_runs: list[float] = dataclasses.field(default_factory=list)
    planning_runs: list[float] = dataclasses.field(default_factory=list)
    duckdb_runs: list[float] = dataclasses.field(default_factory=list)
    # With metrics, where it ran in one process.
    plan: str | None = None

    def medians(self) -> list[float]:
        return [statistics.median(runs or [0.0]) for runs in (self.lake_runs, self.planning_runs, self.duckdb_runs)]


def expected(database: duckdb.DuckDBPyConnection, query: texts.Ordered) -> Iterator[tuple[rows.Row, rows.Row]]:
    """DuckDB's rows with the values by which they are ordered."""
    answer = database.execute(query.text)
    while some := answer.fetchmany(FETCHED):
        for row in some:
            yield row[:len(row) - query.added], tuple(row[key] for key in query.keys)


def measure(lake: answers.Lake, peer: answers.Asked, text: str, file: pathlib.Path, options: argparse.Namespace) -> Result:
    """Runs the query on both sides in turn. Lake's last answer stays in `file`, if it has rows."""
    result = Result(texts.spark(text), text)
    while len(result.lake_runs) < options.runs and sum(result.lake_runs) < options.timeout:
        file.unlink(missing_ok=True)
        answer = lake.ask(result.spark, file, options.timeout)
        if answer is None:
            return dataclasses.replace(result, outcome="unanswered", reason=f"ended, or took more than {options.timeout:g} s")
        if "refusal" in answer:
            return dataclasses.replace(result, outcome="refused", reason=answer["refusal"])
        if result.lake_runs and answer["rows"] != result.rows:
            return dataclasses.replace(result, outcome="different", reason=f"{result.rows} rows, then {answer['rows']}")
        beside = peer.ask(text)
        if beside is None:
            raise SystemExit(f"DuckDB did not answer {file.stem}")
        result.rows, result.plan = answer["rows"], answer["plan"]
        result.lake_runs.append(answer["seconds"])
        result.planning_runs.append(answer["planning"])
        result.duckdb_runs.append(beside[0])
    return result


def compare(database: duckdb.DuckDBPyConnection, file: pathlib.Path, result: Result) -> Result:
    found = database.execute("SELECT * FROM read_parquet(?)", [str(file)]).fetchall() if result.rows else []
    query = texts.ordered(result.duckdb)
    reason = rows.difference(expected(database, query), query.limit, found)
    return dataclasses.replace(result, outcome="different" if reason else "equal", reason=reason)


def line(name: str, lake: float, planning: float, beside: float) -> str:
    ratio = f"{lake / beside:6.2f}" if beside else f"{'':6}"
    return f"{name:6} {lake:8.3f} {planning:9.3f} {beside:8.3f} {lake - beside:8.3f} {ratio}"


def summary(results: dict[str, Result], options: argparse.Namespace) -> dict[str, object]:
    """Prints the times of equal answers, the query that is furthest behind first, and then what is wrong."""
    equal = {name: result.medians() for name, result in results.items() if result.outcome == "equal"}
    print(f"\n{'query':6} {'Lake s':>8} {'planning':>9} {'DuckDB s':>8} {'behind':>8} {'ratio':>6}")
    for name, medians in sorted(equal.items(), key=lambda entry: entry[1][2] - entry[1][0]):
        print(line(name, *medians))
    lake, planning, beside = (sum(medians[part] for medians in equal.values()) for part in range(3))
    print(line("all", lake, planning, beside))
    for name, result in results.items():
        if name not in equal:
            print(f"{name} {result.outcome}: {' '.join(result.reason.split())[:300]}")
    counts = collections.Counter(result.outcome for result in results.values())
    what = (f"TPC-DS SF{options.scale:g} {'in one process' if options.local else 'on a cluster'}, {len(results)} queries: "
            f"{', '.join(f'{counts[kind]} {kind}' for kind in OUTCOMES)}")
    print(f"{what}; {sum(not results[name].rows for name in equal)} of the equal answers have no rows")
    return {"what": f"{what}; sum of medians of the equal ones", "equal": len(equal), "lake_median_s": lake,
            "duckdb_median_s": beside, "ratio_to_duckdb": lake / beside if beside else None,
            "detail": {name: dataclasses.asdict(result) for name, result in results.items()}}


def main() -> None:
    options = argparse.Namespace(**json.loads(sys.argv[1]))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("ended by SIGTERM"))
    programs, data = pathlib.Path(options.programs), pathlib.Path(options.data)
    tables.make(data, options.scale)
    delta = tables.as_delta(data, programs / "lake-submit")
    results: dict[str, Result] = {}
    with (tables.connect() as database, tempfile.TemporaryDirectory(prefix="lake-tpcds-") as folder,
          contextlib.closing(answers.Lake(programs, pathlib.Path(folder), delta, options.set, options.local)) as lake,
          contextlib.closing(answers.Asked([options.peer, "-B", DUCK, "queries", delta])) as peer):
        tables.read(database, data)
        database.execute(f"SET threads = {answers.CORES}")
        database.execute("SET enable_progress_bar = false")
        for number, text in tables.queries(database).items():
            if options.queries and number not in options.queries:
                continue
            file = pathlib.Path(folder, f"q{number:02}.parquet")
            result = measure(lake, peer, text, file, options)
            result = results[file.stem] = compare(database, file, result) if result.outcome == "equal" else result
            print(f"{line(file.stem, *result.medians())} {result.rows:6} rows, {result.outcome}", flush=True)
            if options.plan and result.outcome in ("equal", "different"):
                print(result.plan or "\n".join(lake.last_stages()))
    figures = summary(results, options)
    if options.report:
        pathlib.Path(options.report).write_text(json.dumps(figures, indent=1))
    sys.exit(figures["equal"] != len(results))


if __name__ == "__main__":
    main()
