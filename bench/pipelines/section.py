"""Runs the chosen workloads, each in all engines in turn, and has their answers compared with DuckDB's."""
import argparse
import contextlib
import json
import os
import pathlib
import shutil
from collections.abc import Callable
from typing import Any

from needs import python_with
from pipelines.engines import EARLIER, TABLES_IN_STORE, Run, call, measure
from pipelines.report import progress, report
from pipelines.results import BEST, Limit, Result
from pipelines.store import distant_store, without_own_account
from pipelines.watch import Unfinished, Watch
from pipelines.workloads import PEERS, WORKLOADS, Workload
from silver import PYTHON

CPUS = 2
# Limits of one run, up to so many rows. They grow with more.
USUAL_ROWS = 10_000_000
MAX_SECONDS = 90
MAX_DISK_BYTES = 8 * 2**30
# Of the best peer's time. Further runs of a slower peer would change no ratio to the best one.
FAR_BEHIND = 1.5


def pipelines(arguments: argparse.Namespace, scratch: pathlib.Path, peer: Callable[[str], pathlib.Path]) -> dict[str, Any]:
    """`peer` gives the Python of an environment that has a peer."""
    workloads = chosen(arguments)
    engines = [*dict.fromkeys(arguments.shapes), *(name for name in PEERS if name in arguments.peers)]
    earlier = {EARLIER + shape: arguments.earlier for shape in arguments.shapes if arguments.earlier}
    data, scratch = make_tables(arguments), scratch.resolve()
    growth = max(1, arguments.rows / USUAL_ROWS)
    watch = Watch(scratch, MAX_SECONDS * growth, int(MAX_DISK_BYTES * growth))
    results, store = [], None
    with contextlib.ExitStack() as stack:
        cpus = os.sched_getaffinity(0)
        os.sched_setaffinity(0, sorted(cpus)[:CPUS])
        stack.callback(os.sched_setaffinity, 0, cpus)
        for workload in workloads:
            if workload.kind == "s3" and not store:
                stack.enter_context(without_own_account())
                store = stack.enter_context(distant_store(scratch / "store"))
                watch = watch._replace(others=frozenset([store.server.pid]))
                uploaded = {table for other in workloads if other.kind == "s3" for table in other.tables}
                call("tables", "upload", data / "input", TABLES_IN_STORE, *uploaded, environment=store.near)
            run = Run(workload, data, scratch, watch, peer, store if workload.kind == "s3" else None)
            programs = dict.fromkeys(name for name in engines if name not in PEERS or name in workload.peers)
            results.append(compare(run, programs if workload.kind == "python" else programs | earlier, arguments.runs))
            print(progress(results[-1]), flush=True)
            what = f"{len(results)} of {len(workloads)} pipeline workloads over up to {arguments.rows:,} rows, medians of {arguments.runs}"
            figures = {"what": what, **report(results, [*engines, *earlier])}
            save(figures, arguments.json)
    return figures


def chosen(arguments: argparse.Namespace) -> list[Workload]:
    return [workload for workload in WORKLOADS if {workload.name, workload.kind} & set(arguments.workloads)]


def make_tables(arguments: argparse.Namespace) -> pathlib.Path:
    """Gives a warehouse that has the tables of the chosen workloads. Those that are there already stay."""
    python_with(PYTHON, ["deltalake", "duckdb", "pyarrow", "pyspark"],
                ["deltalake==1.8.0", "duckdb==2.0.1", "pyarrow>=18", "pyspark-client==4.3.0", "pandas<3"])
    folder: pathlib.Path = arguments.data.resolve() / f"pipelines-of-{arguments.rows}"
    names = {"few_events", *(table for workload in chosen(arguments) for table in workload.tables)}
    call("tables", "make", folder / "input", arguments.rows, *sorted(names))
    return folder


def save(figures: dict[str, Any], beside: pathlib.Path) -> None:
    """So that an interrupted run leaves what it has measured."""
    beside.with_suffix(".pipelines.json").write_text(json.dumps(figures, indent=2))
    beside.with_suffix(".pipelines.md").write_text(f"{figures['what']}\n\n{figures['table']}\n")


def compare(template: Run, engines: dict[str, pathlib.Path | None], runs: int) -> Result:
    """The answers of the first round are compared. An engine that has not finished gets no further run."""
    result = Result(template.workload, {engine: [] for engine in engines})
    # Otherwise the first engine would fill the page cache for the others.
    for file in (file for table in template.workload.tables for file in (template.data / "input" / table).glob("*.parquet")):
        file.read_bytes()
    for number in range(runs):
        turn = {engine: template._replace(folder=template.folder / f"{template.workload.name}-{engine}-{number}", programs=engines[engine])
                for engine in result.runs if number == 0 or not is_far_behind(result, engine)}
        for engine, run in turn.items():
            try:
                result.runs[engine].append(measure(engine, run))
            except Unfinished as reason:
                result.unfinished[engine] = str(reason)
                del result.runs[engine]
                remove(run)
        if number == 0:
            result.differences, result.limit = examine(template, {engine: turn[engine].answer_folder for engine in result.runs})
        for run in turn.values():
            remove(run)
    return result


def is_far_behind(result: Result, engine: str) -> bool:
    """DuckDB has all its runs, because memory is compared with it."""
    return engine in PEERS and engine != "duckdb" and result.has(engine, BEST) and result.ratio(engine, BEST) > FAR_BEHIND


def examine(template: Run, answers: dict[str, pathlib.Path]) -> tuple[dict[str, str], Limit]:
    """How answers differ from DuckDB's, and the limit. Where DuckDB was not measured, it now answers over the tables on the disk."""
    name, tables, folder = template.workload.name, template.data / "input", template.folder / "examined"
    folder.mkdir()
    expected = answers.pop("duckdb", folder / "expected")
    if not expected.exists():
        call("run_duckdb", name, tables, expected)
    found = json.loads(call("answers", name, expected, *answers.values()))
    limit = Limit(**json.loads(call("limits", name, tables, expected, folder / "limits")))
    shutil.rmtree(folder)
    return {engine: difference for engine, difference in zip(answers, found) if difference}, limit


def remove(run: Run) -> None:
    shutil.rmtree(run.folder, ignore_errors=True)
