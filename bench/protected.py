"""The section protected: jobs on a cluster that requires tokens, beside one that takes all calls, and how soon a worker joins."""
import argparse
import os
import pathlib
import statistics
import time
import unittest.mock
import urllib.request
from typing import Any

from processes import Cluster, wait_for

import versions

# The aim is a difference of 3 ms.
ONE_ROW_RUNS = 100
REQUIRED = ["--security", "required"]


def protected(arguments: argparse.Namespace, scratch: pathlib.Path, tables: pathlib.Path) -> dict[str, Any]:
    figures: dict[str, Any] = {"what": f"jobs at SF{arguments.scale:g} with tokens and TLS, medians beside those without", "runs": {}}
    # Masters leave tokens there for programs and workers of their user.
    with (unittest.mock.patch.dict(os.environ, XDG_CONFIG_HOME=str(scratch / "configuration")),
          Cluster(scratch / "open") as without,
          Cluster(scratch / "protected", master_options=REQUIRED, worker_options=REQUIRED) as tokens):
        clusters = {"protected": (tokens, 2), "open": (without, 2)}
        for name, job in (("one_row", versions.one_row(scratch, ONE_ROW_RUNS)), ("tpch", versions.tpch(tables, arguments.runs))):
            figures["runs"][name] = seconds = versions.in_turn(clusters, job, scratch)
            medians = {cluster: statistics.median(values) for cluster, values in seconds.items()}
            figures |= {f"{name}_{cluster}_s": median for cluster, median in medians.items()}
            figures[f"{name}_added_ms"] = 1000 * (medians["protected"] - medians["open"])
            figures[f"{name}_ratio"] = medians["protected"] / medians["open"]
        figures["runs"]["join"] = joins = [joined(tokens) for _ in range(arguments.runs)]
        figures["join_s"] = statistics.median(joins)
    return figures


def joined(cluster: Cluster) -> float:
    """From the start of one more worker until a master knows it."""
    started = time.monotonic()
    address = cluster.start_worker().listening("http")["http"]
    wait_for("the worker to join", lambda: is_registered(address))
    return time.monotonic() - started


def is_registered(worker: str) -> bool:
    try:
        with urllib.request.urlopen(f"http://{worker}/readyz", timeout=1) as answer:
            return answer.status == 200
    except OSError:
        return False
