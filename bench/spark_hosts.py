"""Spark Standalone on two hosts with a core each. Reads queries by name as JSON, and prints the seconds of each run.
Without queries it runs hosts_pipeline.py.

    python spark_hosts.py FOLDER PARQUET_FOLDER RUNS
"""
import contextlib
import json
import os
import pathlib
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/harness/python"))

import pyspark
from pyspark.sql import SparkSession

from hosts import Host, Link
from processes import Network, wait_for

HOME = pathlib.Path(pyspark.__file__).parent
START_SECONDS = 300
DELTA = {"spark.sql.extensions": "io.delta.sql.DeltaSparkSessionExtension",
         "spark.sql.catalog.spark_catalog": "org.apache.spark.sql.delta.catalog.DeltaCatalog"}


def start_cluster(stack: contextlib.ExitStack, network: Network, folder: pathlib.Path) -> str:
    url = f"spark://{network.host(0)}:7077"
    for at in range(network.hosts):
        role = ["worker.Worker", "--cores", 1, "--memory", "2g", "--work-dir", folder / f"work-{at}", url] if at else ["master.Master"]
        command = [HOME / "bin/spark-class", f"org.apache.spark.deploy.{role[0]}", "--host", network.host(at), *role[1:]]
        environment = {"SPARK_HOME": str(HOME), "SPARK_LOCAL_IP": network.host(at), "SPARK_LOCAL_HOSTNAME": network.host(at),
                       "SPARK_LOCAL_DIRS": str(folder / f"local-{at}")}
        stack.callback(Host(Link(network, at), 1, command, folder / f"host-{at}.log", environment).remove)
    wait_for("Spark's workers", lambda: (folder / "host-0.log").read_text().count("Registering worker") >= 2, START_SECONDS)
    return url


def main() -> None:
    folder, parquet, runs = pathlib.Path(sys.argv[1]), pathlib.Path(sys.argv[2]), int(sys.argv[3])
    queries = json.load(sys.stdin)
    folder.mkdir()
    seconds: dict[str, list[float]] = {name: [] for name in queries}
    with Network(3) as network, contextlib.ExitStack() as stack:
        url = start_cluster(stack, network, folder)
        os.environ["SPARK_LOCAL_IP"] = os.environ["SPARK_LOCAL_HOSTNAME"] = f"{network.prefix}.1"
        builder = SparkSession.builder.master(url).config("spark.executor.memory", "2g").config("spark.ui.enabled", "false")
        os.environ["PYSPARK_PYTHON"] = sys.executable
        spark = stack.enter_context(builder.config(map={} if queries else {**DELTA}).getOrCreate())
        if not queries:
            from hosts_pipeline import measure
            seconds["program"] = [figures["s"] for figures in measure(spark, str(parquet), str(folder), runs, [])]
        for table in ("lineitem", "orders"):
            spark.read.parquet(str(parquet / table)).createTempView(table)
        for _ in range(runs):
            for name, sql in queries.items():
                started = time.monotonic()
                spark.sql(sql).write.mode("overwrite").parquet(str(folder / name))
                seconds[name].append(time.monotonic() - started)
    print(json.dumps(seconds))


if __name__ == "__main__":
    main()
