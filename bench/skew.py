"""The section skew: a join with one hot key, in turn with and without `adapted_stages`."""
import argparse
import json
import pathlib
import statistics
import sys

import processes
from processes import ROOT, Cluster, run
from versions import link


def skew(arguments: argparse.Namespace, scratch: pathlib.Path, tables: pathlib.Path) -> dict[str, object]:
    """`tables` has those of TPC-H as Delta tables."""
    warehouse = scratch / "warehouse"
    link(tables, warehouse / "tpch")
    seconds: dict[str, list[float]] = {"true": [], "false": []}
    versions = {}
    with Cluster(scratch / "cluster") as cluster:
        for _ in range(arguments.runs + 1):
            for switch, runs in seconds.items():
                [step] = cluster.answer("--full-refresh", "--conf", f"warehouse.root={warehouse}", "--conf",
                                        f"job.engine.adapted_stages={switch}", ROOT / "bench/skew.toml")["steps"]
                runs.append(step["elapsed_ms"] / 1000)
                versions[switch] = step["version"]
    done = run([processes.BIN / "lake", "table", "--warehouse", warehouse, "--output", "json", "diff", "gold.hot",
                "--from", versions["true"], "--to", versions["false"]], capture_output=True)
    found = json.loads(done.stdout)
    if found["added"] or found["removed"]:
        sys.exit("the join has another answer without adapted_stages")
    # The first runs fill caches.
    adapted, planned = (statistics.median(runs[1:]) for runs in seconds.values())
    return {"what": f"a join of lineitem SF{arguments.scale:g} with one hot key, medians", "adapted_s": adapted,
            "as_planned_s": planned, "ratio": adapted / planned, "runs": seconds}
