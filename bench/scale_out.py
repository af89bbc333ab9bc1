"""The section hosts: what more hosts gain, what faults cost, and what the wire carries. Prints JSON."""
import argparse
import contextlib
import json
import os
import pathlib
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/harness/python"))

import duckdb
from deltalake import convert_to_deltalake

from hosts import FLIGHT_PORT, HostCluster, host_cluster
from processes import Gateway, peak_mb, run, tree_cpu_seconds
from query_run import JOIN, SELF_JOIN, WINDOW, QueryRun, verify_files

HERE = pathlib.Path(__file__).parent
# Eight hosts fit on two cores.
SHARE = 0.2
# Below the default, so that the same statements run on workers at each size.
CLUSTER_ABOVE = "8m"
QUERIES = {"join": JOIN, "self_join": SELF_JOIN, "window": WINDOW}
RATIOS = {**{f"{name}_speedup": (f"{name}_on_1_s", f"{name}_on_4_s") for name in ["csv", "program", "dbt", *QUERIES]},
          "dbt_models_speedup": ("dbt_on_1_models_s", "dbt_on_4_models_s"),
          **{f"{name}_ratio_to_spark": (f"warm_{name}_s", f"spark_warm_{name}_s") for name in [*QUERIES, "program"]},
          **{f"{name}_memory_growth": (f"{name}_tenfold_peak_mb", f"{name}_onefold_peak_mb") for name in ("program", "dbt")},
          **{f"{name}_state_ratio": (f"{name}_against_10000000_s", f"{name}_against_100000_s") for name in ("deduplicate", "count")},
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


def programs(options: argparse.Namespace) -> Samples:
    for count in (1, 4):
        with hosts(options, count) as cluster:
            yield from pipeline(options, cluster, options.parquet, f"program_on_{count}", options.runs)


def dbt_project(options: argparse.Namespace) -> Samples:
    for count in (1, 4):
        with hosts(options, count) as cluster:
            yield from dbt(options, cluster, options.parquet, f"dbt_on_{count}", options.runs)


def tenfold(options: argparse.Namespace) -> Samples:
    """The memory of program and gateway over the first 15 % of the orders, and over ten copies of these."""
    for name, copies in (("onefold", 1), ("tenfold", 10)):
        with hosts(options, 2, share=1) as cluster:
            parquet = shutil.copytree(options.parquet / "supplier", cluster.folder / "parquet/supplier").parent
            for table, key in (("lineitem", "l_orderkey"), ("orders", "o_orderkey")):
                (parquet / table).mkdir()
                files = f"'{options.parquet / table}/*.parquet'"
                for copy in range(copies):
                    rows = f"SELECT * REPLACE ({key} + {copy * 10**10} AS {key}) FROM {files} WHERE {key} < (SELECT 0.15 * max({key}) FROM {files})"
                    duckdb.execute(f"COPY ({rows}) TO '{parquet / table}/{copy}.parquet'")
            yield from pipeline(options, cluster, parquet, f"program_{name}", 1)
            yield from dbt(options, cluster, parquet, f"dbt_{name}", 1)


def spark_program(options: argparse.Namespace) -> Samples:
    if not options.spark_delta:
        return
    checksum, folder = "SELECT count(*), sum(hash(t)) FROM '{}/1/export/*.parquet' t", options.scratch / "spark-program"
    with hosts(options, 2, share=1) as cluster:
        yield from pipeline(options, cluster, options.parquet, "warm_program", options.runs)
        ours = duckdb.execute(checksum.format(cluster.folder)).fetchall()
    done = run([options.spark_delta, "-B", HERE / "spark_hosts.py", folder, options.parquet, options.runs + 1], input="{}", stdout=subprocess.PIPE)
    if ours != duckdb.execute(checksum.format(folder)).fetchall():
        sys.exit("the program has made other rows on Spark")
    yield from (("spark_warm_program_s", value) for value in json.loads(done.stdout.splitlines()[-1])["program"][1:])


def state(options: argparse.Namespace) -> Samples:
    with hosts(options, 2, share=1) as cluster:
        for name, seconds in json.loads(run_program(options, cluster, "hosts_state.py", cluster.folder)).items():
            yield from ((name, value) for value in seconds)


def pipeline(options: argparse.Namespace, cluster: HostCluster, parquet: pathlib.Path, name: str, runs: int) -> Samples:
    """The first run warms up."""
    printed = run_program(options, cluster, "hosts_pipeline.py", parquet, cluster.folder, runs + 1, *daemon_ids(cluster))
    yield from ((f"{name}_{key}", value) for figures in json.loads(printed)[1:] for key, value in figures.items())


def dbt(options: argparse.Namespace, cluster: HostCluster, parquet: pathlib.Path, name: str, runs: int) -> Samples:
    """The first run makes the incremental model. The time is that of the whole command, and `models_s` leaves out dbt's start."""
    project, warehouse = shutil.copytree(HERE / "hosts_dbt", cluster.folder / "dbt"), cluster.folder / "warehouse"
    for table in ("lineitem", "orders"):
        convert_to_deltalake(shutil.copytree(parquet / table, warehouse / "raw" / table, copy_function=os.link))
    with Gateway(cluster.folder / "gateway", warehouse, "--master", cluster.url, "--cluster-above", CLUSTER_ABOVE, programs=cluster.programs) as gateway:
        def clocks() -> list[float]:
            return [time.monotonic(), tree_cpu_seconds(gateway.process.pid), sum(map(tree_cpu_seconds, daemon_ids(cluster)))]

        environment = {**os.environ, "LAKE_PORT": gateway.ports["postgres"].rpartition(":")[2]}
        for number in range(runs + 1):
            before = clocks()
            run([options.dbt, "run", "--quiet"], cwd=project, env=environment, stdout=sys.stderr)
            seconds, own, others = (now - then for now, then in zip(clocks(), before))
            if number:
                yield f"{name}_models_s", json.loads((project / "target/run_results.json").read_text())["elapsed_time"]
                yield from {f"{name}_s": seconds, f"{name}_cpu_share": own / (own + others), f"{name}_peak_mb": peak_mb(gateway.process.pid)}.items()


def run_program(options: argparse.Namespace, cluster: HostCluster, file: str, *arguments: object) -> str:
    command = [cluster.programs / "lake", "submit", "--master", cluster.url, "--conf", f"spark.lake.clusterAbove={CLUSTER_ABOVE}", HERE / file]
    return run([*command, *arguments], cwd=cluster.folder, env={**os.environ, "PYSPARK_PYTHON": options.python}, stdout=subprocess.PIPE).stdout


def daemon_ids(cluster: HostCluster) -> list[int]:
    return [daemon.process.pid for daemon in [*cluster.daemons, *cluster.hosts]]


@contextlib.contextmanager
def hosts(options: argparse.Namespace, count: int, share: float = SHARE) -> Iterator[HostCluster]:
    with tempfile.TemporaryDirectory(dir=options.scratch) as folder:
        with host_cluster(pathlib.Path(folder), count, share, memory="2g", worker_options=["--python", options.python],
                          programs=pathlib.Path(os.environ["LAKE_BIN"])) as cluster:
            yield cluster


def submit(options: argparse.Namespace, cluster: HostCluster, sql: str) -> QueryRun:
    return QueryRun(cluster, options.parquet, sql, deploy_mode="client")


def main() -> None:
    parts = {part.__name__: part for part in (speedup, faults, growth, spark, programs, dbt_project, tenfold, spark_program, state)}
    parser = argparse.ArgumentParser(description=__doc__)
    for folder in ("scratch", "parquet", "csv"):
        parser.add_argument(folder, type=pathlib.Path)
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--spark", help="a Python that has pyspark")
    parser.add_argument("--spark-delta", help="a Python whose pyspark has the jars of Delta Lake")
    parser.add_argument("--python", required=True, help="a Python that has pyspark-client and pandas")
    parser.add_argument("--dbt", required=True, help="the dbt of dbt-postgres")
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
