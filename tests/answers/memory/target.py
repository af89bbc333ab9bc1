"""The daemons under test, and the clients that ask them."""
import contextlib
import itertools
import json
import os
import pathlib
import socket
import subprocess
import tempfile
import time
from typing import Any

import processes
import psycopg
import pyarrow
import pyarrow.parquet
from limit import Limit
from parts import SMALL_ROWS, SMALL_TABLE
from project import PROGRAMS
from pyspark.errors import PySparkException
from pyspark.sql.connect.client import SparkConnectClient
from pyspark.sql.connect.plan import SQL
from query import MB, Query

CORES = 2
WORKERS = {"gateway": 0, "worker": 1, "cluster": 2}
# Of the gateway in front of a worker.
FRONT_MB = 1024
SILENT_CONNECTIONS = {"postgres": 150, "flight": 260, "connect": 150, "http": 150}
LOGIN_SECONDS = 30
CANCEL_SECONDS = 2


class Refusal(Exception):
    """A client got an error in the place of its rows."""


class Target:
    """A gateway under the limit, or workers, each under the limit, behind a gateway that sends them every query over tables."""

    def __init__(self, kind: str, memory_mb: int, warehouse: pathlib.Path) -> None:
        self.warehouse, self.numbers = warehouse, itertools.count()
        self.cluster: processes.Cluster | None = None
        self.limited: dict[str, tuple[processes.Daemon, Limit]] = {}
        with contextlib.ExitStack() as stack:
            self.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="lake-memory-")))
            options = ["--local"]
            if workers := WORKERS[kind]:
                limits = [stack.enter_context(contextlib.closing(Limit(memory_mb))) for _ in range(workers)]
                cluster = self.cluster = processes.Cluster(self.folder, workers, CORES // workers, f"{memory_mb}m", shares_work_dir=False,
                                                           programs=PROGRAMS, wrap=lambda at, command: [*limits[at].prefix, *command])
                for daemon in cluster.daemons:
                    stack.callback(daemon.kill)
                self.limited = {f"worker {at}": pair for at, pair in enumerate(zip(cluster.workers, limits))}
                options, memory_mb = ["--master", cluster.url, "--cluster-above=0"], FRONT_MB
            limit = stack.enter_context(contextlib.closing(Limit(memory_mb)))
            self.gateway = processes.Gateway(self.folder / "gateway", warehouse, "--host=127.0.0.1", f"--cores={CORES}",
                                             f"--memory={memory_mb}m", *options, programs=PROGRAMS, prefix=limit.prefix)
            stack.callback(self.gateway.kill)
            self.limited["the gateway"] = self.gateway, limit
            self.daemons: list[processes.Daemon] = cluster.workers if workers else [self.gateway]
            self.limits = limits if workers else [limit]
            for daemon, limit in self.limited.values():
                limit.enforce(daemon.process)
            self.spark = SparkConnectClient(f"sc://{self.gateway.ports['connect']}", use_reattachable_execute=False)
            self.spark.set_retry_policies([])
            stack.callback(self.spark.close)
            self.other = stack.enter_context(contextlib.closing(self.connect("other")))
            self.ask_small()
            self.stack = stack.pop_all()

    def ask(self, query: Query) -> pyarrow.Table | None:
        """`None` for a query that was cancelled as planned."""
        clients = {"spark": self.ask_spark, "postgres": self.ask_postgres, "step": self.run_step, "cancel": self.cancel_twice,
                   "login": self.ask_beside_silent_connections}
        try:
            return clients[query.client](query.sql)
        except psycopg.Error as error:
            raise Refusal(f"SQLSTATE {error.sqlstate}: {error}") from error
        except (PySparkException, OSError) as error:
            raise Refusal(str(error)) from error

    def ask_small(self) -> float:
        """The seconds that the other client waits. No two of its queries are the same, so the result cache has none."""
        number, started = next(self.numbers), time.monotonic()
        try:
            found = self.other.execute(f"SELECT id % 2, max(id + {number}) FROM {SMALL_TABLE} GROUP BY 1 ORDER BY 1").fetchall()
        except psycopg.Error as error:
            raise Refusal(str(error)) from error
        if found != [(0, SMALL_ROWS - 2 + number), (1, SMALL_ROWS - 1 + number)]:
            raise Refusal(f"wrong rows: {found}")
        return time.monotonic() - started

    def ask_spark(self, sql: str) -> pyarrow.Table:
        # A data frame would cast the batches, and hide how large they were.
        return self.spark.to_table(SQL(sql).to_proto(self.spark), {})[0]

    def ask_postgres(self, sql: str) -> pyarrow.Table:
        with self.connect("lake") as connection:
            return pyarrow.table({str(at): column for at, column in enumerate(zip(*connection.execute(sql).fetchall()))})

    def ask_beside_silent_connections(self, sql: str) -> pyarrow.Table:
        with contextlib.ExitStack() as silent:
            for name, count in SILENT_CONNECTIONS.items():
                host, _, port = self.gateway.ports[name].rpartition(":")
                for _ in range(count):
                    silent.enter_context(socket.create_connection((host, int(port)), LOGIN_SECONDS))
            return self.ask_postgres(sql)

    def cancel_twice(self, sql: str) -> None:
        with self.connect("lake") as connection:
            connection.execute(f"SET statement_timeout = '{CANCEL_SECONDS}s'")
            for _ in range(2):
                with contextlib.suppress(psycopg.errors.QueryCanceled):
                    connection.execute(sql)
                    raise Refusal("it ended before its timeout, so nothing was cancelled")

    def run_step(self, sql: str) -> pyarrow.Table:
        """The table that the step writes, ordered by its first column."""
        assert self.cluster
        job = pathlib.Path(tempfile.mkdtemp(dir=self.folder)) / "job.toml"
        job.write_text(f'[job]\nname = "step-{time.time_ns()}"\nversion = 2\nmax_attempts = 1\n'
                       f'[warehouse]\nroot = {json.dumps(str(self.warehouse))}\n'
                       f'[[table]]\nname = "answer"\nmode = "append"\npath = "table"\nsql = {json.dumps(sql)}\n')
        driver = subprocess.Popen(self.cluster.command(job, "--deploy-mode=client"), stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                  text=True)
        self.stack.callback(driver.kill)
        output = driver.communicate()[0]
        if driver.returncode:
            raise Refusal(output[max(0, output.rfind("error")):])
        table = pyarrow.parquet.read_table(job.with_name("table"))
        return table.sort_by(table.column_names[0])

    def connect(self, user: str) -> psycopg.Connection[Any]:
        return psycopg.connect(f"postgresql://{user}@{self.gateway.ports['postgres']}/lake", autocommit=True,
                               connect_timeout=LOGIN_SECONDS)

    def death(self) -> str:
        """Empty while all daemons run."""
        for name, (daemon, limit) in self.limited.items():
            if limit.has_killed():
                return f"{name} was killed at its limit of {limit.allowed_bytes // MB} MB"
            if not daemon.runs():
                return f"{name} ended with {daemon.process.returncode}"
        return ""

    def becomes_idle(self, seconds: int) -> bool:
        """Whether the daemons soon use next to no processor time."""
        def cpu_seconds() -> float:
            return sum(processes.cpu_seconds(daemon.process.pid) for daemon in self.daemons)
        for _ in range(2 * seconds):
            before = cpu_seconds()
            time.sleep(0.5)
            if cpu_seconds() - before < 0.035:
                return True
        return False

    def shuffle_bytes(self) -> list[int]:
        """What the workers have written since their start, and what they have served, which includes answers."""
        def scrape() -> list[int]:
            with contextlib.suppress(OSError):
                return [sum(int(daemon.metric(f"lake_worker_shuffle_{what}_bytes_total")) for daemon in self.daemons)
                        for what in ("written", "served")]
            return [0, 0] if self.death() else []
        return processes.wait_for("the workers' metrics", scrape) if self.cluster else [0, 0]

    def disk_bytes(self) -> int:
        total = 0
        for folder, _, files in os.walk(self.folder):
            for file in files:
                with contextlib.suppress(FileNotFoundError):
                    total += os.lstat(os.path.join(folder, file)).st_size
        return total

    def log_tails(self) -> list[str]:
        return [line[:400] for daemon, _ in self.limited.values()
                for line in pathlib.Path(daemon.log.name).read_text(errors="replace").splitlines()[-15:]]

    def kill(self) -> None:
        for daemon, _ in self.limited.values():
            daemon.kill()

    def close(self) -> None:
        self.stack.close()
