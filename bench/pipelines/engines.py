"""One run of a workload in each engine, with processes of its own. The package's docstring says what is timed."""
import contextlib
import json
import os
import pathlib
import subprocess
from collections.abc import Callable
from typing import NamedTuple

import processes
from pipelines.results import Measured
from pipelines.store import BUCKET, Requests, Store
from pipelines.watch import Unfinished, Watch
from pipelines.workloads import Workload
from processes import Cluster, Gateway
from sail_server import sail_server
from silver import JOBS, PYTHON

SHAPES = ["local", "cluster"]
# Before a shape: with the programs of `--earlier`.
EARLIER = "earlier_"
TABLES_IN_STORE = f"s3://{BUCKET}/tables"
# For the programs of this package.
MODULES = {"PYTHONPATH": str(JOBS), "PYTHONDONTWRITEBYTECODE": "1"}


class Run(NamedTuple):
    workload: Workload
    # A warehouse, whose schema `input` has the tables.
    data: pathlib.Path
    # For this run alone.
    folder: pathlib.Path
    watch: Watch
    # The Python of an environment that has the peer of this name.
    peer: Callable[[str], pathlib.Path]
    # Where the tables are read, if not in `data`.
    store: Store | None
    # Lake's programs, if they are not those under test.
    programs: pathlib.Path | None = None

    @property
    def tables(self) -> str:
        return TABLES_IN_STORE if self.store else str(self.data / "input")

    @property
    def answer_folder(self) -> pathlib.Path:
        return self.folder / "answer"

    @property
    def answer(self) -> str:
        """As the engine names it."""
        return f"s3://{BUCKET}/{self.folder.name}/answer" if self.workload.writes_to_store else str(self.answer_folder)

    @property
    def environment(self) -> dict[str, str]:
        return self.store.far if self.store else {}

    @property
    def first_request_at(self) -> float | None:
        return self.store.proxy.requests.first_at if self.store else None


def measure(engine: str, run: Run) -> Measured:
    """`engine` is a shape of Lake, or a peer. Raises `Unfinished`."""
    run.folder.mkdir()
    requests = Requests()
    if run.store:
        run.store.proxy.requests = requests
    engines = {"local": local, "cluster": cluster, "duckdb": duckdb, "polars": polars, "sail": sail}
    seconds, peak_mb = engines[engine.removeprefix(EARLIER)](run)
    if run.store and run.workload.writes_to_store:
        call("tables", "download", run.answer, run.answer_folder, environment=run.store.near)
    files = len(list(run.answer_folder.rglob("*.parquet")))
    return Measured(seconds, peak_mb, files, dict(requests.by_method), requests.most_at_once)


def local(run: Run) -> tuple[float, float]:
    if run.workload.kind == "python":
        with gateway(run) as lake:
            return spark_client(run, PYTHON, lake.ports["connect"])
    return submit(run, "--deploy-mode", "local", "--total-executor-cores", 2, "--local-dir", run.folder)


def cluster(run: Run) -> tuple[float, float]:
    if run.workload.kind != "python":
        with Cluster(run.folder / "cluster", environment=run.environment, programs=run.programs or processes.BIN) as daemons:
            return submit(run, "--master", daemons.url)
    # Queries over tables are sent to the workers, whatever their size. For small actions the gateway decides as usual.
    threshold = ["--cluster-above", 1] if run.workload.tables else []
    with (Cluster(run.folder / "cluster", worker_options=["--python", PYTHON]) as daemons,
          gateway(run, "--master", daemons.url, *threshold) as lake):
        measured = spark_client(run, PYTHON, lake.ports["connect"])
        # A gateway runs a query itself when the workers cannot. The first query is that over a few rows.
        if threshold and daemons.masters[0].metric("lake_master_queries_total") < 2:
            raise Unfinished("the gateway has run the query without the workers")
        return measured


def duckdb(run: Run) -> tuple[float, float]:
    watched = run.watch.run(program(run, run.peer("duckdb"), "run_duckdb"), MODULES)
    return float(watched.output), watched.peak_mb


def polars(run: Run) -> tuple[float, float]:
    watched = run.watch.run(program(run, run.peer("polars"), "run_polars"), MODULES | run.environment | {"POLARS_MAX_THREADS": "2"})
    return span(run, watched.output), watched.peak_mb


def sail(run: Run) -> tuple[float, float]:
    """In one process, which is the quickest that it has."""
    python = run.peer("sail")
    with sail_server(python.with_name("sail"), "local", run.environment) as address:
        return spark_client(run, python, address)


def submit(run: Run, *options: object) -> tuple[float, float]:
    job = run.folder / "job.toml"
    job.write_text(job_text(run))
    watched = run.watch.run([(run.programs or processes.BIN) / "lake-submit", *options, "--output", "json", job], run.environment)
    if run.first_request_at:
        return watched.ended - run.first_request_at, watched.peak_mb
    [step] = json.loads(watched.output)["steps"]
    return step["elapsed_ms"] / 1000, watched.peak_mb


def job_text(run: Run) -> str:
    workload = run.workload
    sources = "".join(f'[[source]]\nname = "{table}"\nformat = "delta"\npath = "{run.tables}/{table}"\n' for table in workload.tables)
    return (f'[job]\nname = "{workload.name}"\nversion = 2\nmax_attempts = 1\nengine.cached_columns = false\n'
            f'[warehouse]\nroot = "{run.answer.removesuffix("/answer")}"\n{sources}'
            f'[[table]]\nname = "answer"\nmode = "overwrite"\npartition_by = {json.dumps(workload.partition_by.split())}\n'
            f"sql = {json.dumps(workload.sql)}\n")


def gateway(run: Run, *options: object) -> contextlib.AbstractContextManager[Gateway]:
    """It cannot turn the column cache off, but that takes a table only at its second read."""
    return Gateway(run.folder / "gateway", run.data, "--result-cache", 0, "--cores", 2, "--python", PYTHON, *options)


def spark_client(run: Run, python: pathlib.Path, address: str) -> tuple[float, float]:
    watched = run.watch.run([*program(run, python, "run_spark"), address], MODULES, is_engine=False)
    return span(run, watched.output), watched.peak_mb


def span(run: Run, printed: str) -> float:
    started, ended = map(float, printed.split())
    return ended - (run.first_request_at or started)


def program(run: Run, python: pathlib.Path, module: str) -> list[object]:
    return [python, "-m", f"pipelines.{module}", run.workload.name, run.tables, run.answer]


def call(module: str, *words: object, environment: dict[str, str] | None = None) -> str:
    """What a program of this package prints."""
    command = [PYTHON, "-m", f"pipelines.{module}", *words]
    return processes.run(command, env=os.environ | MODULES | (environment or {}), stdout=subprocess.PIPE).stdout
