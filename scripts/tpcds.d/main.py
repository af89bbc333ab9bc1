"""Compares the answers to the queries of TPC-DS with DuckDB's; scripts/tpcds runs it.

    python main.py LAKE-SUBMIT DATA SCALE [--report=FILE] [QUERY…]"""
import argparse
import collections
import dataclasses
import json
import pathlib
import sys
import tempfile
import time
from collections.abc import Iterator

import answers
import duckdb
import rows
import tables
import texts

OUTCOMES = ["equal", "different", "refused"]
# Rows that are fetched at once: of many answers only the first ones are looked at.
FETCHED = 1000


@dataclasses.dataclass
class Result:
    outcome: str
    rows: int
    reason: str
    spark: str
    duckdb: str
    lake_s: float = 0.0
    duckdb_s: float = 0.0


def expected(database: duckdb.DuckDBPyConnection, query: texts.Ordered) -> Iterator[tuple[rows.Row, rows.Row]]:
    """DuckDB's rows with the values by which they are ordered."""
    answer = database.execute(query.text)
    while some := answer.fetchmany(FETCHED):
        for row in some:
            yield row[:len(row) - query.added], tuple(row[key] for key in query.keys)


def compare(database: duckdb.DuckDBPyConnection, file: pathlib.Path, answer: answers.Answer, spark: str, text: str) -> Result:
    if answer.refusal is not None:
        return Result("refused", 0, answer.refusal, spark, text)
    # The query as it is written: the one that is compared has no limit.
    started = time.monotonic()
    database.execute(text).fetchall()
    seconds = time.monotonic() - started
    found = database.execute("SELECT * FROM read_parquet(?)", [str(file)]).fetchall()
    query = texts.ordered(text)
    reason = rows.difference(expected(database, query), query.limit, found)
    return Result("different" if reason else "equal", len(found), reason, spark, text, answer.seconds, seconds)


def times(results: list[Result]) -> str:
    lake, beside = sum(result.lake_s for result in results), sum(result.duckdb_s for result in results)
    return (f"{len(results)} equal answers on {answers.THREADS} threads: Lake's steps {lake:.2f} s, DuckDB {beside:.2f} s, "
            f"ratio {lake / beside:.2f}")


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("program", type=pathlib.Path)
    parser.add_argument("data", type=pathlib.Path)
    parser.add_argument("scale", type=float)
    parser.add_argument("--report", type=pathlib.Path)
    parser.add_argument("queries", type=int, nargs="*")
    arguments = parser.parse_args()
    tables.make(arguments.data, arguments.scale)
    results: dict[str, Result] = {}
    with tables.connect() as database, tempfile.TemporaryDirectory(prefix="lake-tpcds-") as folder:
        work = pathlib.Path(folder)
        files = {name: arguments.data / f"{name}.parquet" for name in tables.read(database, arguments.data)}
        asked = {f"q{number:02}": text for number, text in tables.queries(database).items()
                 if not arguments.queries or number in arguments.queries}
        database.execute(f"SET threads = {answers.THREADS}")
        print(f"{'query':6} {'rows':>6} {'Lake s':>8} {'DuckDB s':>8} outcome")
        for name, text in asked.items():
            spark = texts.spark(text)
            answer = answers.find(arguments.program, work, files, name, spark)
            result = results[name] = compare(database, work / f"{name}.parquet", answer, spark, text)
            print(f"{name:6} {result.rows:6} {result.lake_s:8.3f} {result.duckdb_s:8.3f} {result.outcome:9} "
                  f"{' '.join(result.reason.split())[:300]}".rstrip(), flush=True)
    if arguments.report:
        document = {name: dataclasses.asdict(result) for name, result in results.items()}
        arguments.report.write_text(json.dumps(document, indent=1))
    counts = collections.Counter(result.outcome for result in results.values())
    empty = sum(result.outcome == "equal" and not result.rows for result in results.values())
    print(f"{len(results)} queries at scale factor {arguments.scale:g}: "
          f"{', '.join(f'{counts[kind]} {kind}' for kind in OUTCOMES)}; {empty} of the equal answers have no rows")
    if equal := [result for result in results.values() if result.outcome == "equal"]:
        print(times(equal))
    sys.exit(counts["equal"] != len(results))


if __name__ == "__main__":
    main()
