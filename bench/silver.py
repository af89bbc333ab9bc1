"""The sections merge, history, incremental and repeat: tables that are kept up to date."""
import argparse
import contextlib
import os
import pathlib
import shutil
import statistics
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

import processes
from processes import CACHE, ROOT, Cluster, descendants, run

JOBS = ROOT / "bench"
PYTHON = pathlib.Path(os.environ.get("LAKE_TEST_PYTHON", CACHE / "python/bin/python"))
# Between two looks at the memory of all processes.
LOOK_SECONDS = 0.05
# Runs that have nothing to do are quick.
QUICK_RUNS = 20

Figures = dict[str, Any]


class Way(NamedTuple):
    """Brings changes into a copy of the table in `data`: gets the copy's warehouse, and gives the seconds."""
    data: pathlib.Path
    bring: Callable[[pathlib.Path], float]
    has_vectors: bool = False


class Measured(NamedTuple):
    seconds: list[float]
    peak_mb: list[float]


def merge(arguments: argparse.Namespace, scratch: pathlib.Path) -> Figures:
    """On the cluster, in one process, and by deltalake in one process; also into a tenth of the rows. Ours also into a table with
    deletion vectors, which deltalake does not write."""
    rows = arguments.rows
    figures: Figures = {"what": f"merge of changed rows into {rows:,}, medians beside deltalake's", "runs": {}}
    for share, name in ((100, "1_percent"), (1000, "1_per_mille")):
        on_cluster_s = []
        for size in (rows, rows // 10):
            data = tables(arguments, size, 1, 100, 1000)
            ours = {"lake": on_cluster("merge", data, share), "local": in_process("merge", data, share)}
            ways = {**{f"{way}_vectors": plain._replace(has_vectors=True) for way, plain in ours.items()}, **ours,
                    "deltalake": with_deltalake(data, share)}
            measured = in_turn(ways, arguments.runs, scratch)
            figures["runs"][f"{name}_of_{size}"] = as_json(measured)
            on_cluster_s.append(statistics.median(measured["lake"].seconds))
            if size == rows:
                figures |= beside(measured, "deltalake", f"{name}_")
        figures[f"{name}_growth"] = on_cluster_s[0] / on_cluster_s[1]
    return figures


def history(arguments: argparse.Namespace, scratch: pathlib.Path) -> Figures:
    """As many changes into as many rows, with all versions kept and with the newest ones alone."""
    rows = arguments.rows // 2
    ways = {"history": on_cluster("history", tables(arguments, rows, 2, 25), 25),
            "merge": on_cluster("merge", tables(arguments, rows, 1, 50), 50)}
    measured = in_turn(ways, arguments.runs, scratch)
    return {"what": f"{rows // 50:,} changes into {rows:,} versions, medians beside a merge into as many rows",
            **beside(measured, "merge"), "runs": as_json(measured)}


def incremental(arguments: argparse.Namespace, scratch: pathlib.Path) -> Figures:
    """Runs that find no new file."""
    many = arguments.rows // 100
    figures: Figures = {"what": f"nothing new beside 1 and {many:,} known files, lake-submit start to exit 0", "runs": {}}
    for name, count in (("one_file", 1), ("many_files", many)):
        options = ["--param", f"files={files(arguments, count)}", "--conf", f"warehouse.root={scratch / name}"]
        with Cluster(scratch / f"cluster-{name}") as cluster:
            cluster.submit(JOBS / "new-files.toml", *options)
            seconds = [cluster.submit(JOBS / "new-files.toml", *options) for _ in range(QUICK_RUNS)]
        figures |= {f"{name}_p50_s": statistics.median(seconds), f"{name}_max_s": max(seconds)}
        figures["runs"][name] = seconds
    return figures


def repeat(arguments: argparse.Namespace, scratch: pathlib.Path) -> Figures:
    """Looks whether the same input again writes data files. Nothing is timed."""
    rows = arguments.rows // 100
    merged, versions = tables(arguments, rows, 1, 50), tables(arguments, rows, 2, 25)
    copy(merged, scratch / "merge")
    copy(versions, scratch / "history")
    jobs = {"merge": changes(merged, 50), "history": changes(versions, 25),
            "new-files": ["--param", f"files={files(arguments, 1)}"]}
    with Cluster(scratch / "cluster") as cluster:
        for job, options in jobs.items():
            warehouse = scratch / job
            found = [data_files(warehouse)]
            for _ in range(2):
                cluster.submit(JOBS / f"{job}.toml", *options, "--conf", f"warehouse.root={warehouse}")
                found.append(data_files(warehouse))
            first, again = len(found[1] - found[0]), len(found[2] - found[1])
            if not first or again:
                sys.exit(f"{job}: {first} new data files, and {again} by the same input again; expected some, and none")
    return {"what": "merge, history and new files: the same input again writes no data file"}


SECTIONS = {"merge": merge, "history": history, "incremental": incremental, "repeat": repeat}
# With fewer, some of the smaller tables would be empty.
LEAST_ROWS = 10_000


def beside(measured: dict[str, Measured], peer: str, prefix: str = "") -> Figures:
    """Medians, and their ratios to those of the peer."""
    figures: Figures = {}
    for name, runs in measured.items():
        for unit, values, of_peer in zip(("s", "mb"), runs, measured[peer]):
            figures[f"{prefix}{name}_{unit}"] = statistics.median(values)
            if name != peer:
                figures[f"{prefix}{name}_{unit}_ratio"] = statistics.median(values) / statistics.median(of_peer)
    return figures


def as_json(measured: dict[str, Measured]) -> Figures:
    return {name: runs._asdict() for name, runs in measured.items()}


def in_turn(ways: dict[str, Way], runs: int, scratch: pathlib.Path) -> dict[str, Measured]:
    """Each way once, then each again: whatever slows this host down for a while hits all of them."""
    measured = {name: Measured([], []) for name in ways}
    for _ in range(runs):
        for name, way in ways.items():
            with tempfile.TemporaryDirectory(dir=scratch) as folder:
                warehouse = pathlib.Path(folder) / "warehouse"
                copy(way.data, warehouse)
                if way.has_vectors:
                    statement = "ALTER TABLE silver.orders SET TBLPROPERTIES ('delta.enableDeletionVectors' = 'true')"
                    run([processes.BIN / "lake", "sql", statement, "--warehouse", warehouse], capture_output=True)
                with peak_memory(measured[name].peak_mb):
                    measured[name].seconds.append(way.bring(warehouse))
    return measured


def on_cluster(job: str, data: pathlib.Path, share: int) -> Way:
    def bring(warehouse: pathlib.Path) -> float:
        # Each run has its own, because daemons keep memory of earlier runs.
        with Cluster(warehouse.with_name("cluster")) as cluster:
            return cluster.submit(JOBS / f"{job}.toml", *changes(data, share), "--conf", f"warehouse.root={warehouse}")
    return Way(data, bring)


def in_process(job: str, data: pathlib.Path, share: int) -> Way:
    def bring(warehouse: pathlib.Path) -> float:
        started = time.monotonic()
        run([processes.BIN / "lake-submit", "--deploy-mode", "local", "--total-executor-cores", 2, *changes(data, share),
             "--conf", f"warehouse.root={warehouse}", JOBS / f"{job}.toml"], capture_output=True)
        return time.monotonic() - started
    return Way(data, bring)


def with_deltalake(data: pathlib.Path, share: int) -> Way:
    def bring(warehouse: pathlib.Path) -> float:
        command = [PYTHON, JOBS / "delta_tables.py", "merge", warehouse / "silver/orders", data / f"{share}.parquet"]
        return float(run(command, capture_output=True).stdout)
    return Way(data, bring)


def changes(data: pathlib.Path, share: int) -> list[str]:
    return ["--param", f"changes={data / f'{share}.parquet'}"]


def tables(arguments: argparse.Namespace, rows: int, versions: int, *shares: int) -> pathlib.Path:
    """The folder of a table with so many versions of each id, and of changes for one id in `share`."""
    def make(folder: pathlib.Path) -> None:
        run([PYTHON, JOBS / "delta_tables.py", "make", folder, rows, versions, *shares])
    return made_once(arguments.data / f"orders-{rows}-{versions}-{'-'.join(map(str, shares))}", make)


def files(arguments: argparse.Namespace, count: int) -> pathlib.Path:
    """The folder of so many files with one row each."""
    def make(folder: pathlib.Path) -> None:
        for number in range(count):
            (folder / f"{number}.csv").write_text(f"id,name\n{number},row {number}\n")
    return made_once(arguments.data / f"files-{count}", make)


def made_once(folder: pathlib.Path, make: Callable[[pathlib.Path], None]) -> pathlib.Path:
    if not folder.exists():
        unfinished = folder.with_name(f"{folder.name}.unfinished")
        shutil.rmtree(unfinished, ignore_errors=True)
        unfinished.mkdir(parents=True)
        make(unfinished)
        unfinished.rename(folder)
    return folder


def copy(data: pathlib.Path, warehouse: pathlib.Path) -> None:
    """The same files under other names: neither program writes into a file that is there."""
    shutil.copytree(data / "table", warehouse / "silver/orders", copy_function=os.link)


def data_files(warehouse: pathlib.Path) -> set[pathlib.Path]:
    """Without those that only wait beside a table."""
    return {file for file in warehouse.rglob("*.parquet") if not {"_lake", "_delta_log"} & set(file.parts)}


@contextlib.contextmanager
def peak_memory(peaks: list[float]) -> Iterator[None]:
    """Adds the most that all processes which were started here have in memory together."""
    is_over, seen = threading.Event(), [0.0]

    def look() -> None:
        while not is_over.wait(LOOK_SECONDS):
            seen.append(sum(resident_mb(pid) for pid in descendants(os.getpid())))
    thread = threading.Thread(target=look)
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join()
    peaks.append(max(seen))


def resident_mb(pid: int) -> float:
    with contextlib.suppress(OSError):
        pages = int(pathlib.Path(f"/proc/{pid}/statm").read_text().split()[1])
        return pages * os.sysconf("SC_PAGE_SIZE") / 2**20
    return 0.0
