"""The section versions: the same jobs in version 2 and 1 of job.toml, and on the programs of an earlier release."""
import argparse
import contextlib
import os
import pathlib
import shutil
import statistics
import tempfile
from collections.abc import Callable
from typing import Any, NamedTuple

import processes
from processes import ROOT, Cluster

JOBS = ROOT / "bench"
# Short jobs differ by more from run to run.
ONE_ROW_RUNS = 20


class Job(NamedTuple):
    """A job, and what makes the folder of its warehouse."""
    file: pathlib.Path
    parameters: list[str]
    prepare: Callable[[pathlib.Path], None]
    runs: int


def versions(arguments: argparse.Namespace, scratch: pathlib.Path, csv: pathlib.Path, tables: pathlib.Path) -> dict[str, Any]:
    """All clusters stay up."""
    jobs = {
        "one_row": one_row(scratch, ONE_ROW_RUNS),
        "medallion": Job(JOBS / "medallion.toml", ["--param", f"csv={csv}"], pathlib.Path.mkdir, arguments.runs),
        "tpch": tpch(tables, arguments.runs),
    }
    figures: dict[str, Any] = {"what": f"jobs at SF{arguments.scale:g}, medians beside version 1 of job.toml", "runs": {}}
    today = released(processes.BIN, scratch / "programs")
    with contextlib.ExitStack() as started:
        # One for each: the second of two runs in a row finds memory that the first one's workers still have.
        clusters = {f"version_{version}": (started.enter_context(Cluster(scratch / f"version-{version}", programs=today)), version)
                    for version in (2, 1)}
        if arguments.earlier:
            clusters["earlier"] = (started.enter_context(Cluster(scratch / "earlier", programs=arguments.earlier)), 1)
        for name, job in jobs.items():
            figures["runs"][name] = seconds = in_turn(clusters, job, scratch)
            medians = {cluster: statistics.median(values) for cluster, values in seconds.items()}
            figures |= {f"{name}_{cluster}_s": median for cluster, median in medians.items()}
            figures[f"{name}_ratio_to_version_1"] = medians["version_2"] / medians["version_1"]
            if arguments.earlier:
                figures[f"{name}_ratio_to_earlier"] = medians["version_1"] / medians["earlier"]
    return figures


def released(programs: pathlib.Path, folder: pathlib.Path) -> pathlib.Path:
    """The programs as images and packages have them: links to `lake`, which is larger and takes longer to start than each of the
    separate programs."""
    folder.mkdir()
    for name in ("lake-master", "lake-worker", "lake-submit"):
        (folder / name).symlink_to(programs.resolve() / "lake")
    return folder


def one_row(scratch: pathlib.Path, runs: int) -> Job:
    data = scratch / "one.csv"
    data.write_text("id,name\n1,one\n")
    return Job(JOBS / "one-row.toml", ["--param", f"file={data}"], pathlib.Path.mkdir, runs)


def tpch(tables: pathlib.Path, runs: int) -> Job:
    """Its queries as steps, over the Delta tables in this folder."""
    return Job(ROOT / "examples/tpch/job.toml", [], lambda warehouse: link(tables, warehouse / "tpch"), runs)


def in_turn(clusters: dict[str, tuple[Cluster, int]], job: Job, scratch: pathlib.Path) -> dict[str, list[float]]:
    """Seconds of a job on each cluster, in this version of job.toml. A run on one is followed by a run on the next, so that what
    slows this host hits all of them; each round begins with another one, because it matters whom a run follows."""
    seconds: dict[str, list[float]] = {name: [] for name in clusters}
    # The first round fills caches.
    for number in range(job.runs + 1):
        first = number % len(clusters)
        for name in [*clusters][first:] + [*clusters][:first]:
            cluster, version = clusters[name]
            with tempfile.TemporaryDirectory(dir=scratch) as folder:
                warehouse = pathlib.Path(folder) / "warehouse"
                job.prepare(warehouse)
                took = cluster.submit(in_version(job.file, version, pathlib.Path(folder)), *job.parameters,
                                      "--conf", f"warehouse.root={warehouse}")
            if number:
                seconds[name].append(took)
    return seconds


def in_version(job: pathlib.Path, version: int, folder: pathlib.Path) -> pathlib.Path:
    """A copy of the job in this version, beside what its `sql_file`s name."""
    lines = [line for line in job.read_text().splitlines(keepends=True) if not line.startswith("version =")]
    at = lines.index("[job]\n") + 1
    if version != 1:
        lines.insert(at, f"version = {version}\n")
    copy = folder / "job.toml"
    copy.write_text("".join(lines))
    if (job.parent / "sql").is_dir():
        (folder / "sql").symlink_to(job.parent / "sql")
    return copy


def link(tables: pathlib.Path, to: pathlib.Path) -> None:
    """Without a copy: no run writes into a file that is there."""
    shutil.copytree(tables, to, copy_function=os.link)
