"""The section hosts: what more hosts gain, what faults cost, and what the wire carries. Prints JSON."""
import argparse
import contextlib
import json
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterator

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/harness/python"))

from hosts import FLIGHT_PORT, HostCluster, host_cluster
from processes import run
from query_run import JOIN, SELF_JOIN, WINDOW, QueryRun, verify_files

HERE = pathlib.Path(__file__).parent
# Eight hosts fit on two cores.
SHARE = 0.2
QUERIES = {"join": JOIN, "self_join": SELF_JOIN, "window": WINDOW}
RATIOS = {**{f"{name}_speedup": (f"{name}_on_1_s", f"{name}_on_4_s") for name in ["csv", *QUERIES]},
          **{f"{name}_ratio_to_spark": (f"warm_{name}_s", f"spark_warm_{name}_s") for name in QUERIES},
          "slow_host_ratio": ("slow_host_s", "calm_s"), "growth_ratio": ("grown_s", "begun_on_8_s")}

Samples = Iterator[tuple[str, float]]


def speedup(options: argparse.Namespace) -> Samples:
    for count in (1, 4):
        with hosts(options, count) as cluster:
            for number in range(options.runs):
                yield f"csv_on_{count}_s", cluster.submit(HERE / "medallion.toml", "--deploy-mode", "client", "--param",
                                                          f"csv={options.csv}", "--conf", f"warehouse.root={cluster.folder}/{number}")
                for name, sql in QUERIES.items():
                    before = cluster.sent_bytes()
                    yield f"{name}_on_{count}_s", submit(options, cluster, sql).verify()
                    if count > 1:
                        yield f"{name}_wire_mb", (cluster.sent_bytes() - before) / 1e6


def faults(options: argparse.Namespace) -> Samples:
    for _ in range(options.runs):
        with hosts(options, 4) as cluster:
            submit(options, cluster, SELF_JOIN).verify()
            calm = submit(options, cluster, SELF_JOIN).verify()
            yield "calm_s", calm
            for seconds in (6, 30):
                query = submit(options, cluster, SELF_JOIN)
                query.wait_for_stage(0)
                for host in cluster.hosts[2:]:
                    host.link.unplug()
                # The other hosts may finish the query alone.
                with contextlib.suppress(subprocess.TimeoutExpired):
                    query.process.wait(seconds)
                for host in cluster.hosts[2:]:
                    host.link.heal()
                yield f"beyond_pause_of_{seconds}_s", query.verify() - calm - seconds
                cluster.wait_for_workers(4)
            fifth, = cluster.add_hosts()
            fifth.set_share(SHARE / 10)
            yield "slow_host_s", submit(options, cluster, SELF_JOIN).verify()
            fifth.kill()
            cluster.add_hosts()[0].link.drop(f"tcp dport {FLIGHT_PORT}")
            yield "closed_port_more_s", submit(options, cluster, SELF_JOIN).verify() - calm


def growth(options: argparse.Namespace) -> Samples:
    for _ in range(options.runs):
        with hosts(options, 2) as cluster:
            query = submit(options, cluster, WINDOW)
            query.wait_for_stage(0)
            cluster.add_hosts(6)
            yield "grown_s", query.verify()
        with hosts(options, 8) as cluster:
            yield "begun_on_8_s", submit(options, cluster, WINDOW).verify()


def spark(options: argparse.Namespace) -> Samples:
    """Two hosts with a whole core each. The first run of each query warms up."""
    if not options.spark:
        return
    with hosts(options, 2, share=1) as cluster:
        for name, sql in QUERIES.items():
            seconds = [submit(options, cluster, sql).verify() for _ in range(options.runs + 1)]
            yield from ((f"warm_{name}_s", value) for value in seconds[1:])
    folder = options.scratch / "spark"
    done = run([options.spark, "-B", HERE / "spark_hosts.py", folder, options.parquet, options.runs + 1], input=json.dumps(QUERIES),
               stdout=subprocess.PIPE)
    for name, seconds in json.loads(done.stdout.splitlines()[-1]).items():
        verify_files(options.parquet, QUERIES[name], [f"{folder / name}/*.parquet"])
        yield from ((f"spark_warm_{name}_s", value) for value in seconds[1:])


@contextlib.contextmanager
def hosts(options: argparse.Namespace, count: int, share: float = SHARE) -> Iterator[HostCluster]:
    with tempfile.TemporaryDirectory(dir=options.scratch) as folder:
        with host_cluster(pathlib.Path(folder), count, share, memory="2g", programs=pathlib.Path(os.environ["LAKE_BIN"])) as cluster:
            yield cluster


def submit(options: argparse.Namespace, cluster: HostCluster, sql: str) -> QueryRun:
    return QueryRun(cluster, options.parquet, sql, deploy_mode="client")


def main() -> None:
    parts = {part.__name__: part for part in (speedup, faults, growth, spark)}
    parser = argparse.ArgumentParser(description=__doc__)
    for folder in ("scratch", "parquet", "csv"):
        parser.add_argument(folder, type=pathlib.Path)
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--spark", help="a Python that has pyspark")
    parser.add_argument("--parts", nargs="+", choices=parts, default=parts)
    options = parser.parse_args()
    runs: dict[str, list[float]] = {}
    for part in options.parts:
        for name, value in parts[part](options):
            print(f"{name} {value:.2f}", file=sys.stderr)
            runs.setdefault(name, []).append(value)
    medians = {name: statistics.median(values) for name, values in runs.items()}
    ratios = {name: medians[ours] / medians[other] for name, (ours, other) in RATIOS.items() if ours in medians}
    print(json.dumps({**medians, **ratios, "runs": runs}))


if __name__ == "__main__":
    main()
