"""The section profile: where the time of each query of TPC-H goes, on a cluster and in DuckDB over the same files."""
import argparse
import json
import pathlib
import statistics
from collections.abc import Iterator
from typing import Any, NamedTuple

import processes
from processes import ROOT, Cluster, run, wait_for

# Of the cluster, and of DuckDB.
CORES = 2
# What operators do, by words in their names, which are ours or DuckDB's. The first kind with such a word counts.
KINDS = {"join": ["join", "cross_product"], "shuffle": ["shuffle", "repartition"], "aggregate": ["aggregate", "group_by"],
         "filter": ["filter"], "scan": ["scan", "datasource"]}
# `other` are projections, sorts and windows. `idle` is the time of cores that have no task.
PARTS = ["planning", "scan", "filter", "aggregate", "join", "other", "shuffle", "idle"]

# Seconds by part; together they are the time that the query took.
Parts = dict[str, float]


class Profile(NamedTuple):
    """The run of a query that took the median time, on each side."""
    query: int
    lake_s: float
    duckdb_s: float
    lake: Parts
    duckdb: Parts

    @property
    def difference(self) -> float:
        return self.lake_s - self.duckdb_s


def profile(arguments: argparse.Namespace, scratch: pathlib.Path, duckdb: pathlib.Path, tables: pathlib.Path) -> dict[str, Any]:
    """`duckdb` is a Python that has it, and `tables` has those of TPC-H as Delta tables."""
    out, theirs = scratch / "tpch.json", scratch / "duckdb.jsonl"
    switches = [word for switch in arguments.set for word in ("--set", switch)]
    with Cluster(scratch / "cluster") as cluster:
        run([processes.BIN / "lake-bench", "tpch", "--master", cluster.url, "--tables", tables.as_uri(), "--sql",
             ROOT / "examples/tpch/sql", "--runs", arguments.runs, "--cores", CORES, "--json", out, *switches,
             "--peer", duckdb, ROOT / "bench/duck.py", "queries", tables, theirs])
        ours = recorded(cluster)
    figures = json.loads(out.read_text())["queries"]
    profiles = list(profiled(figures, ours, [json.loads(line) for line in theirs.read_text().splitlines()]))
    lake, beside = sum(profile.lake_s for profile in profiles), sum(profile.duckdb_s for profile in profiles)
    return {"what": f"where the time of TPC-H SF{arguments.scale:g} goes, sum of medians", "lake_s": lake, "duckdb_s": beside,
            "ratio_to_duckdb": lake / beside, "table": table(profiles), "detail": [profile._asdict() for profile in profiles]}


def recorded(cluster: Cluster) -> list[dict[str, Any]]:
    """The queries of the only application, as the master has recorded them."""
    def record() -> dict[str, Any] | None:
        listed = cluster.get("/api/v1/records")
        found = listed and cluster.get(f"/api/v1/records/{listed['applications'][0]['app_id']}")
        # For a moment after its end it is known without its queries.
        return found if found and not found["is_partial"] else None
    return wait_for("the record of the queries", record)["queries"]


def profiled(figures: list[dict[str, Any]], ours: list[dict[str, Any]], theirs: list[dict[str, Any]]) -> Iterator[Profile]:
    """`figures` has the seconds of all runs. The others have one entry for each run, in the same order."""
    first = 0
    for query in figures:
        mine, duckdb = middle(query["cluster_s"]), middle(query["peer_s"])
        lake_s, duckdb_s = query["cluster_s"][mine], query["peer_s"][duckdb]
        yield Profile(query["query"], lake_s, duckdb_s, of_lake(ours[first + mine], lake_s),
                      of_duckdb(theirs[first + duckdb], duckdb_s))
        first += len(query["cluster_s"])


def middle(seconds: list[float]) -> int:
    return seconds.index(statistics.median_low(seconds))


def of_lake(query: dict[str, Any], seconds: float) -> Parts:
    """Where the tasks of a stage took longer than their operators computed, they wrote shuffle files or waited for others."""
    parts = dict.fromkeys(PARTS, 0.0)
    for stage in query["stages"]:
        tasks = sum(attempt["totals"]["elapsed_ms"] for attempt in stage["attempts"]) * stage["cores_per_task"] / 1000
        computed = by_kind((operator["name"], operator["metrics"]["compute_ns"] / 1e9) for operator in stage["operators"])
        # DataFusion counts reading a join's smaller side as a part of the join, too.
        others = sum(computed.values()) - computed["join"]
        computed["join"] = min(computed["join"], max(0, tasks - others))
        computed["shuffle"] += max(0, tasks - others - computed["join"])
        for kind, busy in computed.items():
            parts[kind] += busy / CORES
    on_cluster = (query["ended_at_ms"] - query["accepted_at_ms"]) / 1000
    # The driver's part and the master's, with the way to the cluster and back.
    parts["planning"] = max(0, seconds - on_cluster)
    return with_idle(parts, seconds)


def of_duckdb(profile: dict[str, Any], seconds: float) -> Parts:
    def operators(nodes: list[dict[str, Any]]) -> Iterator[tuple[str, float]]:
        for node in nodes:
            yield node["type"], node["timing"]
            yield from operators(node.get("children", []))
    parts = {kind: busy / CORES for kind, busy in by_kind(operators(profile.get("operator", []))).items()}
    phases = ("planner", "optimizer", "physical_planner")
    parts["planning"] = sum(profile.get(phase, {}).get("total_time", 0) for phase in phases)
    return with_idle(parts, seconds)


def by_kind(operators: Iterator[tuple[str, float]]) -> Parts:
    parts = dict.fromkeys([*KINDS, "other"], 0.0)
    for name, seconds in operators:
        kinds = (kind for kind, words in KINDS.items() if any(word in name.lower() for word in words))
        parts[next(kinds, "other")] += seconds
    return parts


def with_idle(parts: Parts, seconds: float) -> Parts:
    return parts | {"idle": max(0, seconds - sum(parts.values()))}


def table(profiles: list[Profile]) -> str:
    """In Markdown. The query that is furthest behind comes first."""
    def row(name: str, lake_s: float, duckdb_s: float, lake: Parts, duckdb: Parts) -> str:
        cells = [f"{lake[part]:.2f}" + (f" ({duckdb[part]:.2f})" if part != "shuffle" else "") for part in PARTS]
        return f"| {name} | {lake_s:.2f} | {duckdb_s:.2f} | {lake_s / duckdb_s:.1f} | {' | '.join(cells)} |"

    def total(parts: list[Parts]) -> Parts:
        return {part: sum(each[part] for each in parts) for part in PARTS}
    ordered = sorted(profiles, key=lambda profile: profile.difference, reverse=True)
    rows = [row(f"q{profile.query:02}", *profile[1:]) for profile in ordered]
    everything = row("all", sum(profile.lake_s for profile in profiles), sum(profile.duckdb_s for profile in profiles),
                     total([profile.lake for profile in profiles]), total([profile.duckdb for profile in profiles]))
    head = ["query", "Lake", "DuckDB", "ratio", *PARTS]
    return "\n".join([f"| {' | '.join(head)} |", "|---" * len(head) + "|", *rows, everything])
