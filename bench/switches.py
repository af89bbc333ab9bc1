"""The section switches: TPC-H with each switch of job.toml alone in its other position, in turn with the usual ones."""
import argparse
import json
import pathlib
import statistics
import sys
from typing import Any, NamedTuple

import processes
from processes import ROOT, Cluster, run
from versions import link

# Each in the position that it usually does not have. Without `spill_compression`: only large scales of TPC-H spill.
SWITCHES = ["join_filters=false", "shared_stages=false", "early_keys=false",
            "short_decimals=false", "divided_joins=true", "chained_join_filters=true",
            "plain_not_in=true", "pushdown_filters=true",
            "pushdown_filters=true reorder_filters=true", "hash_join_buffering_capacity=1048576",
            "adapted_stages=false", "cached_columns=false", "fused_stages=false", "ordered_joins=false", "quick_aggregates=false"]
# Nothing is set: what two equal runs differ by.
NONE = "none"
QUERIES = [f"q{number:02}" for number in range(1, 23)]
# A query is measured again where the first run differs by this part of its time.
NOTABLE = 0.1
MOST_NAMED = 4

# Seconds of a query, and by how much they changed, in each run.
Seconds = dict[str, list[float]]


class Step(NamedTuple):
    """A query that a job has run, and the version of the table with its answer."""
    seconds: float
    version: int


class Place(NamedTuple):
    cluster: Cluster
    warehouse: pathlib.Path

    def step(self, query: str, switches: str) -> Step:
        """Runs one query as a job does. Its driver measures it, so that the start of the driver does not count."""
        settings = [word for switch in switches.split() if switch != NONE for word in ("--conf", key(switch))]
        [step] = self.cluster.answer("--only", f"gold.{query}", "--full-refresh", "--conf", f"warehouse.root={self.warehouse}",
                                     *settings, ROOT / "examples/tpch/job.toml")["steps"]
        return Step(step["elapsed_ms"] / 1000, step["version"])

    def compare(self, query: str, switches: str, usual: Step, other: Step) -> None:
        """Ends the section when the answers differ."""
        done = run([processes.BIN / "lake", "table", "--warehouse", self.warehouse, "--output", "json", "diff", f"gold.{query}",
                    "--from", usual.version, "--to", other.version], capture_output=True)
        found = json.loads(done.stdout)
        if found["added"] or found["removed"]:
            sys.exit(f"{query} has another answer with {switches}: {found['added']} rows more and {found['removed']} fewer")


def key(switch: str) -> str:
    return f"job.{switch}" if switch.startswith("join_filters=") else f"job.engine.{switch}"


def switches(arguments: argparse.Namespace, scratch: pathlib.Path, tables: pathlib.Path) -> dict[str, Any]:
    """`tables` has those of TPC-H as Delta tables. Switches that are given with --set are measured instead of all."""
    measured = [NONE, *(arguments.set or SWITCHES)]
    usual: Seconds = {query: [] for query in QUERIES}
    changes: dict[str, Seconds] = {switch: {query: [] for query in QUERIES} for switch in measured}
    warehouse = scratch / "warehouse"
    link(tables, warehouse / "tpch")
    with Cluster(scratch / "cluster") as cluster:
        place = Place(cluster, warehouse)
        for query in QUERIES:
            # This fills caches.
            place.step(query, NONE)
        for number in range(arguments.runs):
            for query in QUERIES:
                wanted = [switch for switch in measured if not number or is_notable(changes[switch][query], usual[query])]
                if not wanted:
                    continue
                # A query is slower after another one than after itself, and the runs with switches follow the same query.
                place.step(query, NONE)
                before = place.step(query, NONE)
                usual[query].append(before.seconds)
                for switch in wanted:
                    after = place.step(query, switch)
                    changes[switch][query].append(after.seconds - before.seconds)
                    if not number:
                        place.compare(query, switch, before, after)
    return {"what": f"TPC-H SF{arguments.scale:g} as jobs, with one switch changed", "usual_s": total(usual),
            "table": table(usual, changes), "usual": usual, "changes": changes}


def is_notable(changes: list[float], usual: list[float]) -> bool:
    return abs(changes[0]) > NOTABLE * usual[0]


def total(seconds: Seconds) -> float:
    return sum(statistics.median(runs) for runs in seconds.values())


def table(usual: Seconds, changes: dict[str, Seconds]) -> str:
    """In Markdown. What helps most comes first."""
    rows = []
    for switch, changed in sorted(changes.items(), key=lambda entry: total(entry[1])):
        by_query = {query: statistics.median(runs) for query, runs in changed.items()}
        most = sorted(by_query, key=lambda query: abs(by_query[query]), reverse=True)[:MOST_NAMED]
        named = ", ".join(f"{query} {by_query[query]:+.2f}" for query in most)
        before, after = total(usual), total(usual) + total(changed)
        rows.append(f"| `{switch}` | {before:.2f} | {after:.2f} | {after / before - 1:+.1%} | {named} |")
    return "\n".join(["| setting | without it | with it | change | queries that changed most |", "|---|---|---|---|---|", *rows])
