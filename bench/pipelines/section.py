"""Runs the chosen workloads, each in all engines in turn, and has their answers compared with DuckDB's."""
import argparse
import contextlib
import hashlib
import json
import os
import pathlib
import shutil
from collections.abc import Callable
from typing import Any

from needs import python_with
from pipelines.engines import EARLIER, TABLES_IN_STORE, Run, call, measure
from pipelines.report import Result, progress, report
from pipelines.store import distant_store, without_own_account
from pipelines.watch import Unfinished, Watch
from pipelines.workloads import WORKLOADS, peers_of
from silver import PYTHON

PEERS = ["duckdb", "polars", "sail"]
CPUS = 2
# Of `--rows`, for each row of the table `events`.
ROWS_OF_AN_EVENT = 5
# Limits of one run, up to so many events. They grow with more.
USUAL_EVENTS = 2_000_000
MAX_SECONDS = 90
MAX_DISK_BYTES = 8 * 2**30


def pipelines(arguments: argparse.Namespace, scratch: pathlib.Path, peer: Callable[[str], pathlib.Path]) -> dict[str, Any]:
    """`peer` gives the Python of an environment that has a peer."""
    chosen = [workload for workload in WORKLOADS if {workload.name, workload.kind} & set(arguments.workloads)]
    engines = [*dict.fromkeys(arguments.shapes), *(name for name in PEERS if name in arguments.peers)]
    earlier = {EARLIER + shape: arguments.earlier for shape in arguments.shapes if arguments.earlier}
    python_with(PYTHON, ["deltalake", "duckdb", "pyarrow", "pyspark"],
                ["deltalake==1.6.6", "duckdb==2.0.1", "pyarrow>=18", "pyspark-client==4.3.0", "pandas<3"])
    events = arguments.rows // ROWS_OF_AN_EVENT
    data, scratch = warehouse(arguments.data.resolve(), events), scratch.resolve()
    growth = max(1, events / USUAL_EVENTS)
    watch = Watch(scratch, MAX_SECONDS * growth, int(MAX_DISK_BYTES * growth))
    results, store = [], None
    with contextlib.ExitStack() as stack:
        cpus = os.sched_getaffinity(0)
        os.sched_setaffinity(0, sorted(cpus)[:CPUS])
        stack.callback(os.sched_setaffinity, 0, cpus)
        if uploaded := {table for workload in chosen if workload.kind == "s3" for table in workload.tables}:
            stack.enter_context(without_own_account())
            store = stack.enter_context(distant_store(scratch / "store"))
            watch = watch._replace(others=frozenset([store.server.pid]))
            call("tables", "upload", data / "input", TABLES_IN_STORE, *uploaded, environment=store.near)
        for workload in chosen:
            run = Run(workload, data, scratch, watch, peer, store if workload.kind == "s3" else None)
            programs = dict.fromkeys(name for name in engines if name not in PEERS or name in peers_of(workload))
            results.append(compare(run, programs if workload.kind == "python" else programs | earlier, arguments.runs))
            print(progress(results[-1]), flush=True)
    return {"what": f"pipeline work over {events:,} events, medians of {arguments.runs}", **report(results, [*engines, *earlier])}


def warehouse(data: pathlib.Path, events: int) -> pathlib.Path:
    """Made once for each size, and again when tables.py has changed."""
    version = hashlib.sha256(pathlib.Path(__file__).with_name("tables.py").read_bytes()).hexdigest()
    folder = data / f"pipelines-of-{events}"
    made = folder / f"made-by-{version[:12]}"
    if not made.exists():
        print(f"making the tables in {folder}", flush=True)
        shutil.rmtree(folder, ignore_errors=True)
        call("tables", "make", folder / "input", events)
        made.touch()
    return folder


def compare(template: Run, engines: dict[str, pathlib.Path | None], runs: int) -> Result:
    """The answers of the first round are compared. An engine that has not finished gets no further run."""
    result = Result(template.workload, {engine: [] for engine in engines})
    # Otherwise the first engine would fill the page cache for the others.
    for file in (file for table in template.workload.tables for file in (template.data / "input" / table).glob("*.parquet")):
        file.read_bytes()
    for number in range(runs):
        turn = {engine: template._replace(folder=template.folder / f"{template.workload.name}-{engine}-{number}", programs=engines[engine])
                for engine in result.runs}
        for engine, run in turn.items():
            try:
                result.runs[engine].append(measure(engine, run))
            except Unfinished as reason:
                result.unfinished[engine] = str(reason)
                del result.runs[engine]
                remove(run)
        if number == 0:
            result.differences = differences(template, {engine: turn[engine].answer_folder for engine in result.runs})
        for run in turn.values():
            remove(run)
    return result


def differences(template: Run, answers: dict[str, pathlib.Path]) -> dict[str, str]:
    """Where DuckDB was not measured, it now gives its answer over the tables on the disk."""
    name, expected = template.workload.name, answers.pop("duckdb", None)
    unmeasured = template.folder / f"{name}-expected"
    if expected is None:
        call("run_duckdb", name, template.data / "input", unmeasured)
    found = json.loads(call("answers", name, expected or unmeasured, *answers.values()))
    shutil.rmtree(unmeasured, ignore_errors=True)
    return {engine: difference for engine, difference in zip(answers, found) if difference}


def remove(run: Run) -> None:
    shutil.rmtree(run.folder, ignore_errors=True)
