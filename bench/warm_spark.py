"""The section warm_spark: one PySpark pipeline with a MERGE, unchanged, on Lake and on Apache Spark with Delta in a warm session."""
import argparse
import json
import os
import pathlib
import shutil
import statistics
import sys

import processes
from processes import Cluster, run
from servers.spark import RELEASES, spark_environment
from silver import JOBS, PYTHON

PROGRAM = JOBS / "hosts_pipeline.py"
# The JVM compiles its hot code in these runs. No engine's are counted.
WARM_UP_RUNS = 2
# Spark's defaults of 200 and 50 are meant for a cluster, and cost it time on two cores.
FOR_TWO_CORES = "--conf spark.sql.shuffle.partitions=8 --conf spark.databricks.delta.snapshotPartitions=2"
# Below the default, so that the statements run on the workers at a small scale too.
CLUSTER_ABOVE = "spark.lake.clusterAbove=1m"
CHECKSUM = """import sys, duckdb
duckdb.execute("SET enable_progress_bar = false")
print(duckdb.execute("SELECT count(*), sum(hash(t)) FROM read_parquet(?) t", [sys.argv[1]]).fetchall())"""


def warm_spark(arguments: argparse.Namespace, scratch: pathlib.Path, parquet: pathlib.Path) -> dict[str, object]:
    """`parquet` has the tables of TPC-H."""
    runs: dict[str, list[float]] = {}
    checksums: dict[str, str] = {}
    scratch = scratch.resolve()

    def measure(engine: str, command: list[object], variables: dict[str, str]) -> None:
        output, count = scratch / "tables", WARM_UP_RUNS + arguments.runs
        done = run([*command, PROGRAM, parquet.resolve(), output, count], cwd=scratch, capture_output=True, env=os.environ | variables)
        runs[engine] = [figures["s"] for figures in json.loads(done.stdout.splitlines()[-1])]
        print(f"{engine:8} {', '.join(f'{seconds:.2f} s' for seconds in runs[engine])}", flush=True)
        checksums[engine] = run([PYTHON, "-c", CHECKSUM, f"{output}/{count - 1}/export/*.parquet"], capture_output=True).stdout.strip()
        shutil.rmtree(output)

    submit, client = [processes.BIN / "lake", "submit", "--master"], {"PYSPARK_PYTHON": str(PYTHON)}
    if "local" in arguments.shapes:
        measure("local", [*submit, "local[2]"], client)
    if "cluster" in arguments.shapes:
        with Cluster(scratch / "cluster", worker_options=["--python", PYTHON]) as cluster:
            measure("cluster", [*submit, cluster.url, "--conf", CLUSTER_ABOVE], client)
            if not cluster.masters[0].metric("lake_master_queries_total"):
                sys.exit("the program has run without the workers: raise --scale")
    spark = spark_environment(4, is_timed=True)
    measure("spark", [RELEASES[4].python()], spark | {"PYSPARK_SUBMIT_ARGS": f"{FOR_TWO_CORES} {spark['PYSPARK_SUBMIT_ARGS']}"})
    if len(set(checksums.values())) > 1:
        sys.exit(f"the engines have exported different rows: {checksums}")

    medians = {engine: statistics.median(seconds[WARM_UP_RUNS:]) for engine, seconds in runs.items()}
    figures = {"warm_spark_s": medians["spark"]}
    for shape in arguments.shapes:
        figures |= {f"{shape}_s": medians[shape], f"{shape}_ratio": medians[shape] / medians["spark"],
                    f"{shape}_first_run_ratio": runs[shape][0] / runs["spark"][0]}
    return {"what": f"a PySpark pipeline with a MERGE at SF{arguments.scale:g}, beside warm Spark with Delta", **figures, "runs": runs}
