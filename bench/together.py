"""The section together: what `publish = "together"` costs beside `"each"`, and how long a branch of many tables takes to begin."""
import argparse
import pathlib
import shutil
import statistics
import time

import live
import processes
from processes import ROOT, Cluster, run

MODES = ("each", "together")
BRANCH_TABLES = 100


def together(arguments: argparse.Namespace, scratch: pathlib.Path, csv: pathlib.Path) -> dict[str, object]:
    """`csv` has the files of the section medallion."""
    seconds = csv_job(arguments.runs, scratch, csv)
    each_s, together_s = (statistics.median(seconds[mode]) for mode in MODES)
    delays = {mode: live.followed(scratch / mode, "append", live.INSERT, 1, arguments.minutes, "--conf", f"job.publish={mode}")
              for mode in MODES}
    each_ms, together_ms = (delays[mode]["all"][0] for mode in MODES)
    branches = branch_creations(arguments.runs, scratch / "branches")
    return {"what": f"the CSV job at SF{arguments.scale:g}, the append of live, a branch of {BRANCH_TABLES} tables; medians",
            "each_s": each_s, "together_s": together_s, "ratio": together_s / each_s,
            "live_each_p50_ms": each_ms, "live_together_p50_ms": together_ms, "branch_s": statistics.median(branches),
            "runs": {"csv": seconds, "live": delays, "branch": branches}}


def csv_job(runs: int, scratch: pathlib.Path, csv: pathlib.Path) -> dict[str, list[float]]:
    seconds: dict[str, list[float]] = {mode: [] for mode in MODES}
    warehouse = scratch / "warehouse"
    with Cluster(scratch / "cluster") as cluster:
        for _ in range(runs + 1):
            for mode in MODES:
                seconds[mode].append(cluster.submit(ROOT / "bench/medallion.toml", "--param", f"csv={csv}", "--conf",
                                                    f"warehouse.root={warehouse}", "--conf", f"job.publish={mode}"))
                shutil.rmtree(warehouse)
    # The first runs fill caches.
    return {mode: found[1:] for mode, found in seconds.items()}


def branch_creations(runs: int, warehouse: pathlib.Path) -> list[float]:
    """Each with the start of its process."""
    lake = processes.BIN / "lake"
    warehouse.mkdir()
    for number in range(BRANCH_TABLES):
        run([lake, "sql", "--warehouse", warehouse, f"CREATE TABLE silver.t{number} AS SELECT 1 AS n"], capture_output=True)
    seconds = []
    for number in range(runs):
        started = time.monotonic()
        run([lake, "branch", "--warehouse", warehouse, "create", f"b{number}"], capture_output=True)
        seconds.append(time.monotonic() - started)
    return seconds
