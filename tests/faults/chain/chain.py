"""The servers from PostgreSQL to Trino, their faults, and the comparison of both ends."""
import collections
import contextlib
import functools
import os
import pathlib
import random
import signal
import sys
import time
from collections.abc import Callable

from processes import ENDED, ROOT, Cluster, descendants, is_spare, server
from servers.debezium import Debezium
from servers.kafka import Kafka
from servers.postgres import postgres_18
from servers.server import Server
from servers.stores import Minio
from servers.trino import Trino, in_minio
from waiting import expect, waiter

SHOP = ROOT / "examples/live"
CHANGES_A_SECOND = 50
MAX_PAUSE_SECONDS = 5
MAX_LAG_SECONDS = 90
# The columns of each table, which PostgreSQL and Trino print alike.
COLUMNS = {"customer": "customer_id, name, country", "product": "product_id, name, category, price",
           "salesorder": "order_id, customer_id, product_id, pieces, amount, state, {millis}"}
# Trino 434 rounds timestamps to milliseconds.
MILLIS_IN_POSTGRES = "round(extract(epoch FROM ordered_at) * 1000)"
MILLIS_IN_TRINO = "date_diff('millisecond', TIMESTAMP '1970-01-01 00:00:00 UTC', ordered_at)"

# A driver that was lost often is started again after a pause.
wait_for = waiter(300, 0.5)


class Chain:
    def __init__(self, folder: pathlib.Path, stack: contextlib.ExitStack, chance: random.Random) -> None:
        self.folder, self.chance = folder, chance
        self.postgres = stack.enter_context(postgres_18(folder / "postgres", "wal_level=logical"))
        self.postgres.sql((SHOP / "setup.sql").read_text())
        self.kafka = stack.enter_context(Kafka(folder / "kafka"))
        self.debezium = stack.enter_context(Debezium(folder / "debezium", self.postgres, self.kafka, {"topic.prefix": "shop"}))
        self.minio = stack.enter_context(Minio(folder / "minio"))
        self.trino = stack.enter_context(Trino(folder / "trino", in_minio(self.minio)))
        self.cluster = stack.enter_context(Cluster(folder / "cluster", masters=3, memory="2g", environment=self.minio.variables))
        self.job = self.cluster.detached(pathlib.Path(__file__).with_name("job.toml"), "--param", f"brokers={self.kafka.url}")
        self.changes = stack.enter_context(contextlib.ExitStack())
        self.start_changes()
        for table in ["bronze.records", *(f"silver.{name}" for name in COLUMNS)]:
            self.register(*table.split("."))

    def start_changes(self) -> None:
        command = [self.postgres.bin / "pgbench", "--no-vacuum", "--file", SHOP / "load.sql", "--rate", CHANGES_A_SECOND, "--time", 10**6,
                   self.postgres.url]
        self.changes.enter_context(server(command, self.folder / "pgbench.log"))

    def register(self, schema: str, table: str) -> None:
        # MinIO keeps each object as a folder of its name.
        self.wait_for(f"the first commit of {table}", (self.minio.folder / f"data/lake/shop/{schema}/{table}/_delta_log/{0:020}.json").exists)
        self.trino.query(f"CREATE SCHEMA IF NOT EXISTS delta.{schema}")
        self.trino.query(f"CALL delta.system.register_table('{schema}', '{table}', 's3://lake/shop/{schema}/{table}')")

    def kill_each(self) -> None:
        """In a random order. After each fault an order that is newer than it must reach Trino."""
        servers = {type(each).__name__: functools.partial(self.restart, each) for each in (self.debezium, self.kafka, self.minio, self.trino)}
        faults: list[tuple[str, Callable[[], None]]] = [
            *servers.items(), ("PostgreSQL", self.crash_postgres), ("the driver", self.kill_driver), ("a worker", self.kill_worker),
            ("the leader", self.kill_leader)]
        self.chance.shuffle(faults)
        for name, fault in faults:
            self.pause()
            fault()
            started, newest = time.monotonic(), int(self.postgres.sql("SELECT max(order_id) FROM salesorder"))
            newer = f"SELECT 1 FROM delta.silver.salesorder WHERE order_id > {newest} LIMIT 1"
            self.wait_for(f"new orders after {name} was killed", functools.partial(self.trino.query, newer))
            print(f"{name} was killed; new orders came {time.monotonic() - started:.1f} s after it was back", flush=True)

    def pause(self) -> None:
        time.sleep(self.chance.uniform(0, MAX_PAUSE_SECONDS))

    def restart(self, victim: Server) -> None:
        victim.kill()
        self.pause()
        victim.start()

    def crash_postgres(self) -> None:
        self.postgres.crash()
        self.changes.close()
        self.pause()
        self.postgres.start()
        self.start_changes()

    def kill_driver(self) -> None:
        def drivers() -> list[int]:
            return [pid for worker in self.cluster.workers if worker.runs() for pid in descendants(worker.process.pid) if not is_spare(pid)]

        for pid in wait_for("a driver", drivers):
            os.kill(pid, signal.SIGKILL)

    def kill_worker(self) -> None:
        self.chance.choice([worker for worker in self.cluster.workers if worker.runs()]).kill()
        self.cluster.start_worker().listening("grpc", "flight", "http")

    def kill_leader(self) -> None:
        leader = self.cluster.leader()
        self.cluster.masters[leader].kill()
        self.cluster.leader(other_than=leader)
        self.cluster.start_master(leader)

    def wait_for(self, what: str, condition: Callable[[], object]) -> None:
        def has_happened() -> bool:
            if (status := self.cluster.status(self.job))["state"] in ENDED:
                sys.exit(f"the job has ended before {what}: {status}")
            return bool(condition())

        wait_for(what, has_happened)

    def compare(self) -> str:
        """Ends the changes, and waits until the tables equal their sources."""
        def source(table: str) -> list[str]:
            return self.postgres.sql(f"SELECT {COLUMNS[table].format(millis=MILLIS_IN_POSTGRES)} FROM {table}").splitlines()

        def differences(table: str) -> list[str]:
            rows = self.trino.query(f"SELECT {COLUMNS[table].format(millis=MILLIS_IN_TRINO)} FROM delta.silver.{table}")
            found, expected = collections.Counter("|".join(map(str, row)) for row in rows), collections.Counter(source(table))
            return [*(f"extra {row}" for row in found - expected), *(f"missing {row}" for row in expected - found)]

        self.changes.close()
        deadline = time.monotonic() + MAX_LAG_SECONDS
        for table in COLUMNS:
            while rows := differences(table):
                if time.monotonic() > deadline:
                    sys.exit(f"{len(rows)} rows of {table} differ from PostgreSQL's: {rows[:3] + rows[3:][-3:]}")
                time.sleep(1)
        self.debezium.kill()
        counts = "SELECT count(*), count(DISTINCT position), max(position) + 1 FROM delta.bronze.records"
        records = self.kafka.end_offset("shop.public.salesorder")
        self.wait_for("the last record", lambda: self.trino.query(counts)[0][2] >= records)
        expect("records, distinct offsets and the end", self.trino.query(counts), [[records] * 3])
        return f"Trino reads the {len(source('salesorder')):,} orders of PostgreSQL, and each of {records:,} records once"
