"""The section streams: PySpark programs that follow Kafka, beside the same job.toml, and a stream of files beside Spark."""
import argparse
import contextlib
import json
import os
import pathlib
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator

import processes
from live import KEYS, RECORD_BYTES, WARM_UP_SECONDS, Figures, long_run, memory_by_minute
from processes import Cluster, run, wait_for
from servers.kafka import Kafka
from silver import JOBS, PYTHON

RECORDS_A_SECOND = 1_000
PROGRAM, JOB = JOBS / "stream_programs.py", JOBS / "stream-events.toml"
FILES = 100
# So that a table of `KEYS` rows is as large as in the section live.
EVENT_BYTES = 20
SUMS = """import sys, pyarrow.compute as pc, pyarrow.dataset as files
rows = files.dataset(sys.argv[1]).to_table()
print(rows.num_rows, pc.sum(rows["id"]), pc.sum(rows["amount"]), pc.max(rows["day"]))"""


def streams(arguments: argparse.Namespace, scratch: pathlib.Path, spark: pathlib.Path | None) -> Figures:
    """`spark` is a Python that has Apache Spark."""
    os.environ["PYSPARK_PYTHON"] = str(PYTHON)
    runs = {**records_a_second(arguments, scratch / "backlog"), **file_seconds(arguments, scratch / "files", spark)}
    followed = {name: latency(scratch / name, name, arguments.minutes if name == "append" else 1)
                for name in ["append", "job_append", "merge", "job_merge"]}
    figures = {f"{name}_{part}_ms": value for name, found in followed.items() for part, value in zip(("p50", "p99"), found["all"])}
    figures |= {name: statistics.median(values) for name, values in runs.items()}
    return {"what": f"streams of PySpark: milliseconds from Kafka to the table at {RECORDS_A_SECOND:,} records a second; backlogs",
            **figures, **long_run(followed["append"]), "merge_ratio_to_job": figures["merge_p50_ms"] / figures["job_merge_p50_ms"],
            "records_ratio_to_job": figures["records_per_s"] / figures["job_records_per_s"], "runs": {**followed, **runs}}


def submit(*words: object) -> list[object]:
    return [processes.BIN / "lake", "submit", "--master", "local[2]", PROGRAM, *words]


def job_options(kafka: Kafka, folder: pathlib.Path) -> list[str]:
    return ["--param", f"brokers={kafka.url}", "--conf", f"warehouse.root={folder}"]


@contextlib.contextmanager
def follower(name: str, kafka: Kafka, folder: pathlib.Path) -> Iterator[list[int]]:
    """The program or job of this name, with the processes from which all its others descend."""
    if not name.startswith("job_"):
        with processes.server(submit(name, kafka.address, folder), folder / "program.log") as program:
            yield [program.pid]
        return
    mode = 'mode = "merge"\nkeys = ["id"]\nsequence_by = ["n"]' if name == "job_merge" else 'mode = "append"'
    (folder / "job.toml").write_text(JOB.read_text().replace('mode = "append"', mode))
    with Cluster(folder / "cluster") as cluster:
        job = cluster.detached(folder / "job.toml", "--trigger", "continuous", *job_options(kafka, folder))
        yield [daemon.process.pid for daemon in cluster.daemons]
        cluster.cancel(job)
        cluster.ended(job)


def latency(folder: pathlib.Path, name: str, minutes: int) -> Figures:
    """When records at the fixed rate are visible, minute by minute, with the memory of what follows them."""
    folder.mkdir()
    table = folder / "silver/events"
    # Numbers rise only within a partition.
    with Kafka(folder / "kafka", partitions=1) as kafka:
        kafka.send(KEYS, EVENT_BYTES)
        with follower(name, kafka, folder) as roots:
            wait_for("the first rows", lambda: any(table.glob("*.parquet")) and any(table.glob("_delta_log/*.json")), 120)
            kafka.send(WARM_UP_SECONDS * RECORDS_A_SECOND, EVENT_BYTES, RECORDS_A_SECOND)
            reader = subprocess.Popen([str(PYTHON), str(JOBS / "visible.py"), str(table)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
            assert reader.stdout
            reader.stdout.readline()
            with memory_by_minute(roots) as memory_mb:
                sent = kafka.send(60 * minutes * RECORDS_A_SECOND, EVENT_BYTES, RECORDS_A_SECOND)
            answer, _ = reader.communicate(f"{sent - 1}\n")
            if reader.returncode:
                sys.exit(f"{name} did not follow")
    shutil.rmtree(folder)
    return {**json.loads(answer), "memory_mb": memory_mb}


def records_a_second(arguments: argparse.Namespace, folder: pathlib.Path) -> dict[str, list[float]]:
    """Runs that find a topic full of records. The program's time is without the start of Python."""
    count, tables = arguments.rows // 10, folder / "tables"
    rates: dict[str, list[float]] = {"records_per_s": [], "sink_records_per_s": [], "job_records_per_s": []}
    folder.mkdir()
    with Kafka(folder / "kafka") as kafka, Cluster(folder / "cluster") as cluster:
        kafka.send(count, RECORD_BYTES)
        for _ in range(arguments.runs):
            rates["job_records_per_s"].append(count / cluster.submit(JOB, *job_options(kafka, tables)))
            shutil.rmtree(tables)
            for kind, name in [("backlog", "records_per_s"), ("sink", "sink_records_per_s")]:
                done = run(submit(kind, kafka.address, tables), cwd=folder, capture_output=True)
                rates[name].append(count / float(done.stdout))
                shutil.rmtree(tables)
    return rates


def file_seconds(arguments: argparse.Namespace, folder: pathlib.Path, spark: pathlib.Path | None) -> dict[str, list[float]]:
    """JSON into Parquet, ten files a batch: the stream by itself, and its whole program."""
    (folder / "in").mkdir(parents=True)
    rows = arguments.rows // 5 // FILES
    for file in range(FILES):
        lines = (json.dumps({"id": n, "town": f"town {n % 1000}", "amount": n % 9973 / 100, "at": f"2026-03-{n % 28 + 1:02}T10:00:{n % 60:02}Z"})
                 for n in range(file * rows, (file + 1) * rows))
        (folder / f"in/{file}.json").write_text("\n".join(lines))
    words = ["files", folder / "in", folder / "out"]
    commands = {"files": submit(*words), **({"spark_files": [spark, PROGRAM, *words]} if spark else {})}
    seconds: dict[str, list[float]] = {}
    sums = set()
    for _ in range(arguments.runs):
        for name, command in commands.items():
            python, started = spark if name == "spark_files" else PYTHON, time.monotonic()
            done = run(command, cwd=folder, capture_output=True, env={**os.environ, "PYSPARK_PYTHON": str(python), "SPARK_LOCAL_IP": "127.0.0.1"})
            seconds.setdefault(f"{name}_program_s", []).append(time.monotonic() - started)
            seconds.setdefault(f"{name}_s", []).append(float(done.stdout.splitlines()[-1]))
            sums.add(run([PYTHON, "-c", SUMS, folder / "out/silver/events"], capture_output=True).stdout)
            shutil.rmtree(folder / "out")
    if len(sums) > 1:
        sys.exit(f"the streams have written different rows: {sums}")
    return seconds
