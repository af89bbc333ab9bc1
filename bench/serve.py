"""The section serve: what clients of a gateway wait for, and what they cost. They are in clients.py."""
import argparse
import contextlib
import json
import pathlib
import statistics
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

import processes
from needs import python_with
from processes import CACHE, ROOT, Cluster, Daemon, Gateway, run, wait_for
from sail_server import sail_server
from silver import JOBS, copy, tables

PYTHON = CACHE / "clients/bin/python"
MODULES = ["adbc_driver_flightsql", "pandas", "psycopg", "pyspark.sql.connect"]
PACKAGES = ["adbc-driver-flightsql==1.13.0", "adbc-driver-manager==1.13.0", "pandas<3", "psycopg[binary]==3.3.11",
            "pyarrow>=18", "pyspark-client==4.3.0"]
# For each figure that counts how often something is done.
SECONDS = 10
# Of a client that reads slowly, and how many times the table it asks for.
SLOW_SECONDS = 60
COPIES = 10
SLOW_MEMORY_MB = 512
# A query that takes so long by itself is run beside a job.
QUERY_MS = 50

Figures = dict[str, Any]
# The Python of an environment that has the peer of this name.
Peer = Callable[[str], pathlib.Path]


class Place(NamedTuple):
    """What all figures are measured over."""
    arguments: argparse.Namespace
    scratch: pathlib.Path
    warehouse: pathlib.Path
    peer: Peer
    # Every run of everything, for the JSON.
    runs: Figures

    @property
    def table(self) -> pathlib.Path:
        return self.warehouse / "silver/orders"

    @property
    def foreign(self) -> pathlib.Path:
        """A warehouse with the same rows, as `deltalake` writes them."""
        return self.scratch / "foreign"


def serve(arguments: argparse.Namespace, scratch: pathlib.Path, peer: Peer, tpch: pathlib.Path) -> Figures:
    """`tpch` has the tables of TPC-H as Delta tables."""
    python_with(PYTHON, MODULES, PACKAGES)
    place = Place(arguments, scratch, scratch / "warehouse", peer, {})
    # The section merge has the same table.
    copy(tables(arguments, arguments.rows, 1, 100, 1000), place.foreign)
    run([processes.BIN / "lake-submit", "--deploy-mode", "local", "--param", f"from={place.foreign / 'silver/orders'}",
         "--conf", f"warehouse.root={place.warehouse}", JOBS / "rewrite.toml"], capture_output=True)
    figures: Figures = {"what": f"a gateway over {arguments.rows:,} rows, and over TPC-H SF{arguments.scale:g}"}
    for measure in (looked_up, of_spark, fetched, read_slowly, beside_a_job):
        figures |= measure(place)
    return {**figures, **queried(place, tpch), "runs": place.runs}


def planning(arguments: argparse.Namespace, scratch: pathlib.Path) -> Figures:
    """The section planning."""
    python_with(PYTHON, MODULES, PACKAGES)
    (scratch / "warehouse").mkdir(parents=True)
    with Gateway(scratch / "gateway", scratch / "warehouse", "--result-cache", 0) as lake:
        done = run([PYTHON, JOBS / "planning.py", lake.ports["connect"], arguments.runs], stdout=subprocess.PIPE)
    return {"what": "data frames of 1,000 steps or 2,000 columns; a growth of 2 is linear", **json.loads(done.stdout)}


def looked_up(place: Place) -> Figures:
    """One row by its key: for one client, and for many at once."""
    rows, figures = place.arguments.rows, Figures()

    def measure(whose: str, python: pathlib.Path, way: str, where: str | pathlib.Path) -> None:
        found = client("lookups", way, where, rows, SECONDS, python=python)
        place.runs[f"{whose}lookup"] = found["seconds"]
        percentiles = statistics.quantiles(found["seconds"], n=100, method="inclusive")
        figures.update({f"{whose}lookup_p50_ms": percentiles[49] * 1000, f"{whose}lookup_p99_ms": percentiles[98] * 1000,
                        f"{whose}lookups_per_s": found["answers_per_s"]})
    with Gateway(place.scratch / "lookups", place.warehouse, "--result-cache", 0, "--endpoints", JOBS / "lookup.toml") as lake:
        measure("", PYTHON, "lake", lake.ports["postgres"])
        measure("endpoint_", PYTHON, "endpoint", lake.ports["http"])
    with Gateway(place.scratch / "foreign-lookups", place.foreign, "--result-cache", 0) as lake:
        measure("foreign_", PYTHON, "lake", lake.ports["postgres"])
    if "duckdb" in place.arguments.peers:
        measure("duckdb_", place.peer("duckdb"), "duckdb", place.table)
    if "sail" in place.arguments.peers:
        with sail(place) as address:
            measure("sail_", PYTHON, "sail", f"{address},{place.table}")
    return figures


def of_spark(place: Place) -> Figures:
    """What programs of Spark wait for."""
    figures = Figures()

    def measure(whose: str, address: str) -> None:
        found = client("spark", address, place.table, place.arguments.runs)
        place.runs.update({f"{whose}select_1": found["select_1"], f"{whose}to_pandas": found["to_pandas"]})
        figures.update({f"{whose}select_1_p50_ms": statistics.median(found["select_1"]) * 1000,
                        f"{whose}to_pandas_s": statistics.median(found["to_pandas"])})
    with Gateway(place.scratch / "spark", place.warehouse, "--result-cache", 0) as lake:
        measure("", lake.ports["connect"])
    if "sail" in place.arguments.peers:
        with sail(place) as address:
            measure("sail_", address)
    return figures


def fetched(place: Place) -> Figures:
    """All rows over Flight SQL, beside reading the files; a speed of 1 is that of the files."""
    with Gateway(place.scratch / "flight", place.warehouse, "--result-cache", 0) as lake:
        found = client("fetch", lake.ports["flight"], place.table, place.arguments.runs)
    place.runs.update(found)
    flight, files = statistics.median(found["flight"]), statistics.median(found["files"])
    return {"flight_s": flight, "files_s": files, "flight_speed_beside_files": files / flight}


def read_slowly(place: Place) -> Figures:
    """The most memory that a gateway has had while a client reads little of a large answer."""
    options = ["--result-cache", 0, "--memory", f"{SLOW_MEMORY_MB}m"]
    with Gateway(place.scratch / "slow", place.warehouse, *options) as lake:
        before = peak_mb(lake)
        read = client("slowly", lake.ports["postgres"], COPIES, SLOW_SECONDS)["rows"]
        return {"slow_read_allowed_mb": float(SLOW_MEMORY_MB), "slow_read_before_mb": before, "slow_read_peak_mb": peak_mb(lake),
                "slow_read_rows": float(read)}


def beside_a_job(place: Place) -> Figures:
    """A short query by itself, and while a job uses all cores of the cluster: with the usual settings, and on a worker that keeps
    one of its two cores for queries."""
    with Cluster(place.scratch / "busy") as cluster:
        figures = short_query(place, "short_query", cluster, 0)
    with Cluster(place.scratch / "kept", workers=1, cores=2, master_options=["--interactive-cores", "1"]) as cluster:
        return figures | short_query(place, "kept_core_query", cluster, 1, "--cluster-above", 1)


def short_query(place: Place, name: str, cluster: Cluster, kept: int, *options: object) -> Figures:
    with Gateway(place.scratch / name, place.warehouse, "--result-cache", 0, "--master", cluster.url, *options) as lake:
        def measure(name: str, keys: int, seconds: float) -> float:
            place.runs[name] = client("sums", lake.ports["postgres"], keys, seconds)["seconds"]
            return statistics.median(place.runs[name]) * 1000
        keys = place.arguments.rows // 1000
        while keys < place.arguments.rows and measure(name, keys, 1) < QUERY_MS:
            keys = min(2 * keys, place.arguments.rows)
        alone = measure(name, keys, SECONDS)
        with job_after_job(cluster, place.warehouse, kept):
            beside = measure(f"{name}_beside_job", keys, SECONDS)
    p99_alone, p99_beside = (statistics.quantiles(place.runs[key], n=100, method="inclusive")[98] for key in (name, f"{name}_beside_job"))
    return {f"{name}_ms": alone, f"{name}_beside_job_ms": beside, f"{name}_p99_beside_job_ratio": p99_beside / p99_alone}


def queried(place: Place, tpch: pathlib.Path) -> Figures:
    """The queries of TPC-H by a driver of PostgreSQL, and as steps of a job are run, in turn and on the same workers. Other
    answers end the section."""
    out = place.scratch / "tpch.json"
    with (Cluster(place.scratch / "tpch") as cluster,
          Gateway(place.scratch / "queries", tpch, "--result-cache", 0, "--master", cluster.url) as lake):
        run([processes.BIN / "lake-bench", "tpch", "--master", cluster.url, "--tables", tpch.as_uri(), "--sql",
             ROOT / "examples/tpch/sql", "--runs", place.arguments.runs, "--json", out,
             "--peer", PYTHON, JOBS / "clients.py", "queries", lake.ports["postgres"]])
    queries = json.loads(out.read_text())["queries"]
    place.runs["tpch"] = queries
    asked, as_job = [sum(statistics.median(query[whose]) for query in queries) for whose in ("peer_s", "cluster_s")]
    return {"tpch_s": asked, "tpch_as_job_s": as_job, "tpch_ratio_to_job": asked / as_job}


def client(*words: object, python: pathlib.Path = PYTHON) -> dict[str, Any]:
    """What clients.py has found."""
    done = run([python, JOBS / "clients.py", *words], stdout=subprocess.PIPE)
    return json.loads(done.stdout.strip().splitlines()[-1])


def sail(place: Place) -> contextlib.AbstractContextManager[str]:
    """In one process, which starts no task elsewhere: the quickest that it has."""
    return sail_server(place.peer("sail").with_name("sail"), "local")


def peak_mb(daemon: Daemon) -> float:
    lines = pathlib.Path(f"/proc/{daemon.process.pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) / 1024 for line in lines if line.startswith("VmHWM:"))


@contextlib.contextmanager
def job_after_job(cluster: Cluster, warehouse: pathlib.Path, kept: int) -> Iterator[None]:
    """The cluster runs one job after the other until the end of the block, which begins when only the `kept` cores are free."""
    is_over = threading.Event()
    failures: list[str] = []

    def submit() -> None:
        while not is_over.is_set() and not failures:
            job = cluster.client(JOBS / "busy.toml", "--conf", f"warehouse.root={warehouse}", "--full-refresh")
            said = job.communicate()[1]
            if job.returncode:
                failures.append(said)
    jobs = threading.Thread(target=submit)
    jobs.start()
    try:
        wait_for("a job on all cores", lambda: failures or cluster.daemons[0].metric("lake_master_cores_free") <= kept)
        yield
    finally:
        is_over.set()
        jobs.join()
    if failures:
        sys.exit(f"the job beside the queries has failed:\n{failures[0]}")
