"""The section loads: one PySpark program copies a backlog of Kafka and a table of MariaDB into Delta, on Lake and on Apache Spark."""
import argparse
import os
import pathlib
import shutil
import statistics
import sys

import processes
from live import RECORD_BYTES, Figures
from processes import run
from servers.install import from_maven
from servers.kafka import Kafka
from servers.mysql import PASSWORD, MariaDb, install_driver
from servers.spark import RELEASES, spark_environment
from silver import JOBS, PYTHON

SUMS = """import sys, pyarrow.compute as pc, pyarrow.dataset as files
rows = files.dataset(sys.argv[1]).to_table()
rows = rows.drop_columns("at").append_column("at", rows["at"].cast("timestamp[us]"))  # Spark writes nanoseconds without a zone.
print(rows.num_rows, [(pc.min_max(column).as_py(), pc.count_distinct(column).as_py()) for column in rows.columns])"""
ORDERS = """CREATE TABLE orders (id bigint PRIMARY KEY, customer_id int, amount decimal(12,2), note varchar(40), at datetime, paid boolean);
INSERT INTO orders SELECT seq, seq % 100000, seq % 9973 / 100, concat('note number ', seq), '2026-01-01' + INTERVAL seq SECOND, seq % 3 = 0
FROM seq_1_to_{}"""


def loads(arguments: argparse.Namespace, scratch: pathlib.Path) -> Figures:
    rows, output = arguments.rows // 2, scratch / "tables"
    with Kafka(scratch / "kafka") as kafka:
        kafka.send(rows, RECORD_BYTES)
        runs = {"kafka": compare([JOBS / "stream_programs.py", "sink", kafka.address, output], kafka_connector(), arguments.runs)}
    with MariaDb(scratch / "mariadb") as server:
        server.sql(ORDERS.format(rows))
        runs["mariadb"] = compare([JOBS / "jdbc_program.py", server.jdbc_url, rows, output], install_driver(), arguments.runs)
    figures: dict[str, float] = {}
    for source, seconds in runs.items():
        ours, theirs = statistics.median(seconds["lake"]), statistics.median(seconds["spark"])
        figures |= {f"{source}_lake_s": ours, f"{source}_spark_s": theirs, f"{source}_ratio": ours / theirs}
    return {"what": f"{rows:,} rows of Kafka and of MariaDB into Delta, beside Spark", **figures, "runs": runs}


def compare(program: list[object], jars: pathlib.Path, runs: int) -> dict[str, list[float]]:
    """The program's last argument is the folder of its table. It prints its seconds, which are without the start of its session."""
    output = pathlib.Path(str(program[-1]))
    engines: dict[str, tuple[list[object], dict[str, str]]] = {
        "lake": ([processes.BIN / "lake", "submit", "--master", "local[2]"], {"PYSPARK_PYTHON": str(PYTHON)}),
        "spark": ([RELEASES[4].python()], spark_environment(4, [jars], is_timed=True))}
    seconds: dict[str, list[float]] = {name: [] for name in engines}
    sums = set()
    for _ in range(runs):
        for name, (command, variables) in engines.items():
            done = run([*command, *program], cwd=output.parent, capture_output=True, env={**os.environ, "MYSQL_PWD": PASSWORD, **variables})
            seconds[name].append(float(done.stdout.splitlines()[-1]))
            sums.add(run([PYTHON, "-c", SUMS, output / "silver/events"], capture_output=True).stdout)
            shutil.rmtree(output)
    if len(sums) > 1:
        sys.exit(f"the engines have written different rows: {sums}")
    return seconds


def kafka_connector() -> pathlib.Path:
    """Spark has its other dependencies."""
    own = "-DincludeArtifactIds=spark-sql-kafka-0-10_2.13,spark-token-provider-kafka-0-10_2.13,kafka-clients,commons-pool2"
    return from_maven("spark-kafka", f"org.apache.spark:spark-sql-kafka-0-10_2.13:{RELEASES[4].spark}", options=[own])
