"""The section live: jobs that follow PostgreSQL and Kafka. How late changes are, and how many a second can be followed."""
import argparse
import contextlib
import json
import os
import pathlib
import shutil
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from typing import Any

from processes import Cluster, Postgres, descendants, run, wait_for
from servers.kafka import Kafka
from silver import JOBS, PYTHON, resident_mb

CHANGES_A_SECOND = 1_000
# Before changes count: the first rounds of a job fill its caches.
WARM_UP_SECONDS = 10
# Keys of the table that is merged.
KEYS = 100_000
RECORD_BYTES = 200
# What a long run compares.
EARLY_MINUTE = 5

SETUP = """
CREATE TABLE events (id bigint PRIMARY KEY, n bigint NOT NULL, at timestamptz NOT NULL, note text NOT NULL);
CREATE SEQUENCE changes;
"""
INSERT = """
INSERT INTO events SELECT n, n, clock_timestamp(), 'note number ' || n FROM nextval('changes') AS n;
"""
UPDATE = f"""
\\set id random(1, {KEYS})
UPDATE events SET n = nextval('changes'), at = clock_timestamp() WHERE id = :id;
"""

Figures = dict[str, Any]


def live(arguments: argparse.Namespace, scratch: pathlib.Path, debezium: pathlib.Path | None) -> Figures:
    """Latency at a fixed rate, then what was changed and sent before the job began. `debezium` is a Python that has its engine."""
    appended = followed(scratch / "append", "append", INSERT, 1, arguments.minutes)
    # Each round of a merge writes files again: an hour of it would fill a disk.
    merged = followed(scratch / "merge", "merge", UPDATE, KEYS, 1)
    figures: Figures = {
        "what": f"{CHANGES_A_SECOND:,} changes a second in PostgreSQL: milliseconds from commit to visible row; then rows a second",
        **{f"{name}_{part}_ms": value for name, found in (("append", appended), ("merge", merged))
           for part, value in zip(("p50", "p99"), found["all"])},
        # Less than the rate, where this host is busy with other things.
        "changes_made_per_s": appended["changes"] / (60 * arguments.minutes), **long_run(appended)}
    rates = changes_a_second(arguments, scratch / "changes", debezium)
    rates["records_per_s"] = records_a_second(arguments, scratch / "topic")
    medians = {name: statistics.median(values) for name, values in rates.items()}
    return {**figures, **medians, "runs": {"append": appended, "merge": merged, **rates}}


def followed(folder: pathlib.Path, mode: str, change: str, rows: int, minutes: int, *options: str) -> Figures:
    """When changes at the fixed rate are visible, minute by minute, with the memory of the cluster."""
    with server(folder, rows) as postgres, Cluster(folder / "cluster") as cluster:
        table = folder / "warehouse/silver/events"
        job = cluster.detached(JOBS / f"live-{mode}.toml", "--conf", f"warehouse.root={folder / 'warehouse'}", *options)
        wait_for("the copy of the table", lambda: any(table.glob("*.parquet")) and len(list(table.glob("_delta_log/*.json"))) > 1, 120)
        script = folder / "change.sql"
        script.write_text(change)
        seconds = WARM_UP_SECONDS + 60 * minutes
        load = subprocess.Popen([str(word) for word in [
            postgres.bin / "pgbench", "--no-vacuum", "--file", script, "--rate", CHANGES_A_SECOND, "--time", seconds, postgres.url]],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        try:
            time.sleep(WARM_UP_SECONDS)
            reader = subprocess.Popen([str(PYTHON), str(JOBS / "visible.py"), str(table)], stdin=subprocess.PIPE,
                                      stdout=subprocess.PIPE, text=True)
            assert reader.stdout
            reader.stdout.readline()
            with memory_by_minute([daemon.process.pid for daemon in cluster.daemons]) as memory_mb:
                if load.wait():
                    sys.exit(f"pgbench ended with exit code {load.returncode}")
            answer, _ = reader.communicate(postgres.sql("SELECT max(n) FROM events") + "\n")
            if reader.returncode:
                sys.exit(f"the job did not follow: {cluster.status(job)}")
        finally:
            load.kill()
        cluster.cancel(job)
        cluster.ended(job)
    return {**json.loads(answer), "memory_mb": memory_mb}


def long_run(found: Figures) -> Figures:
    """The last minute beside an early one; nothing for a short run."""
    if len(found["memory_mb"]) <= EARLY_MINUTE:
        return {}
    early, last = EARLY_MINUTE - 1, len(found["memory_mb"]) - 1
    figures = {"early_p99_ms": found["minutes"][early][1], "last_p99_ms": found["minutes"][last][1],
               "early_mb": found["memory_mb"][early], "last_mb": found["memory_mb"][last]}
    return {**figures, "latency_growth": figures["last_p99_ms"] / figures["early_p99_ms"],
            "memory_growth": figures["last_mb"] / figures["early_mb"]}


def changes_a_second(arguments: argparse.Namespace, folder: pathlib.Path, debezium: pathlib.Path | None) -> dict[str, list[float]]:
    """A run that finds many changes, beside pg_recvlogical and Debezium's engine, which only take them."""
    count = arguments.rows // 10
    lake: list[float] = []
    limit: list[float] = []
    peer: list[float] = []
    with server(folder, 1) as postgres, Cluster(folder / "cluster") as cluster:
        postgres.sql("CREATE PUBLICATION bench FOR TABLE events")
        command = [postgres.bin / "pg_recvlogical", "--dbname", postgres.url, "--slot", "bench"]
        run([*command, "--create-slot", "--plugin", "pgoutput"])
        options = ["--trigger", "once", "--conf", f"warehouse.root={folder / 'warehouse'}"]
        cluster.submit(JOBS / "live-append.toml", *options)
        for number in range(arguments.runs):
            if debezium:
                postgres.sql(f"SELECT pg_create_logical_replication_slot('debezium_{number}', 'pgoutput')")
            postgres.sql(f"INSERT INTO events SELECT n, n, clock_timestamp(), 'note number ' || n "
                         f"FROM (SELECT nextval('changes') AS n FROM generate_series(1, {count})) AS numbers")
            lake.append(count / cluster.submit(JOBS / "live-append.toml", *options))
            end = postgres.sql("SELECT pg_current_wal_lsn()")
            # Without a change behind the end it would wait for the server's next sign of life.
            postgres.sql(INSERT)
            started = time.monotonic()
            run([*command, "--start", "--endpos", end, "--file", "/dev/null", "--option", "proto_version=1",
                 "--option", "publication_names=bench"])
            limit.append(count / (time.monotonic() - started))
            if debezium:
                done = run([debezium, JOBS / "debezium_engine.py", postgres.port, f"debezium_{number}", "bench", count],
                           capture_output=True, cwd=folder)
                peer.append(float(done.stderr.split()[-1]))
    return {"changes_per_s": lake, "pg_recvlogical_per_s": limit, **({"debezium_per_s": peer} if peer else {})}


def records_a_second(arguments: argparse.Namespace, folder: pathlib.Path) -> list[float]:
    """Runs that find a topic full of records."""
    count = arguments.rows // 10
    found: list[float] = []
    folder.mkdir()
    with Kafka(folder / "kafka") as kafka, Cluster(folder / "cluster") as cluster:
        kafka.send(count, RECORD_BYTES)
        for number in range(arguments.runs):
            warehouse = folder / f"warehouse-{number}"
            found.append(count / cluster.submit(JOBS / "live-topic.toml", "--param", f"brokers={kafka.url}",
                                                "--conf", f"warehouse.root={warehouse}"))
            shutil.rmtree(warehouse)
    return found


@contextlib.contextmanager
def server(folder: pathlib.Path, rows: int) -> Iterator[Postgres]:
    """PostgreSQL with a table of so many rows, where jobs look for it."""
    folder.mkdir()
    with Postgres(folder / "postgres", "wal_level=logical") as postgres:
        postgres.sql(SETUP)
        postgres.sql("INSERT INTO events SELECT n, n, clock_timestamp(), 'note number ' || n "
                     f"FROM (SELECT nextval('changes') AS n FROM generate_series(1, {rows})) AS numbers")
        os.environ["BENCH_PG_URL"] = postgres.url
        yield postgres


@contextlib.contextmanager
def memory_by_minute(daemons: list[int]) -> Iterator[list[float]]:
    """The median of what these processes and their descendants have in memory together, for each minute."""
    is_over, began = threading.Event(), time.monotonic()
    minutes: list[float] = []

    def look() -> None:
        seen: list[float] = []
        while not is_over.wait(1):
            seen.append(sum(resident_mb(pid) for daemon in daemons for pid in [daemon, *descendants(daemon)]))
            if time.monotonic() - began >= 60 * (len(minutes) + 1):
                minutes.append(statistics.median(seen))
                seen.clear()
        # The changes began a moment before the looks did.
        if len(seen) > 30:
            minutes.append(statistics.median(seen))
    thread = threading.Thread(target=look)
    thread.start()
    try:
        yield minutes
    finally:
        is_over.set()
        thread.join()
