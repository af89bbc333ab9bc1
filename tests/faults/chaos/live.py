"""A job that keeps running while everything around it dies."""
import argparse
import contextlib
import dataclasses
import json
import os
import pathlib
import random
import signal
import subprocess
import sys
import time

from figures import JOBS, PYTHON, Figures, fired, shared
from masters import restart
from processes import ENDED, Cluster, Postgres, descendants, is_spare, wait_for
from servers.kafka import Kafka

# Of each kind, between two faults.
CHANGES = 100
# A driver that was lost often is started again after a pause.
PATIENCE_SECONDS = 180
# Between two looks at the tables, and at the state of a job that is behind.
LOOK_SECONDS = 0.1
ASK_SECONDS = 10


class Reader:
    """One process for all looks at tables: its start takes longer than a look."""

    def __init__(self) -> None:
        self.process = subprocess.Popen([PYTHON, JOBS / "numbers_reader.py"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def numbers(self, table: pathlib.Path) -> list[int]:
        assert self.process.stdin and self.process.stdout
        print(table, file=self.process.stdin, flush=True)
        answer = self.process.stdout.readline()
        if not answer:
            sys.exit(f"deltalake cannot read {table}")
        return json.loads(answer)

    def __enter__(self) -> "Reader":
        return self

    def __exit__(self, *_: object) -> None:
        self.process.communicate()


class Live:
    """The job with its cluster and its sources, and what its tables must have."""

    def __init__(self, cluster: Cluster, postgres: Postgres, kafka: Kafka, reader: Reader, warehouse: pathlib.Path,
                 chance: random.Random) -> None:
        self.cluster, self.postgres, self.kafka, self.warehouse, self.chance = cluster, postgres, kafka, warehouse, chance
        self.reader, self.next, self.records = reader, 0, 0
        self.changes: list[int] = []

    def change(self) -> None:
        """Deletes, inserts and updates rows, the last two with new numbers, and sends records."""
        first, self.next = self.next, self.next + 2 * CHANGES

        def some(count: int) -> str:
            return f"SELECT id FROM numbers WHERE id % 7 = {self.chance.randrange(7)} ORDER BY random() LIMIT {count}"
        self.postgres.sql(f"DELETE FROM numbers WHERE id IN ({some(CHANGES // 10)})")
        # The update comes last: where its numbers are, all others have come, too.
        for statement in [
                f"INSERT INTO numbers SELECT n, n FROM generate_series({first}, {first + CHANGES - 1}) AS n RETURNING number",
                f"UPDATE numbers SET number = {first + CHANGES - 1} + place "
                f"FROM (SELECT id AS changed, row_number() OVER () AS place FROM ({some(CHANGES)}) AS found) AS places "
                "WHERE id = changed RETURNING number"]:
            self.changes += map(int, self.postgres.sql(statement).split())
        self.records = self.kafka.send(CHANGES, 10)

    def expected(self) -> dict[str, list[int]]:
        there = map(int, self.postgres.sql("SELECT number FROM numbers").split())
        return {"silver/numbers": sorted(there), "bronze/changes": sorted(self.changes), "bronze/records": list(range(self.records))}

    def wait_for_all(self, what: str, job: str) -> None:
        """Until no number is missing; some may be there twice."""
        began = asked = time.monotonic()
        for table, expected in self.expected().items():
            while missing := set(expected) - set(self.reader.numbers(self.warehouse / table)):
                time.sleep(LOOK_SECONDS)
                if time.monotonic() - asked < ASK_SECONDS:
                    continue
                status, asked = self.cluster.status(job), time.monotonic()
                if status["state"] in ENDED or asked - began > PATIENCE_SECONDS:
                    sys.exit(f"waited in vain for {what}: {table} lacks {len(missing)} numbers, and the job is {status}")

    def drivers(self) -> list[int]:
        return [pid for worker in self.cluster.workers if worker.runs() for pid in descendants(worker.process.pid)
                if not is_spare(pid)]

    def driver_killed(self) -> None:
        for driver in wait_for("a driver", self.drivers, PATIENCE_SECONDS):
            with contextlib.suppress(ProcessLookupError):
                os.kill(driver, signal.SIGKILL)

    def worker_killed(self) -> None:
        self.chance.choice([worker for worker in self.cluster.workers if worker.runs()]).kill()
        self.cluster.start_worker().listening("grpc", "flight", "http")

    def leader_killed(self) -> None:
        leader = self.cluster.leader()
        self.cluster.masters[leader].kill()
        fired(self.cluster.leader(other_than=leader) != leader, "the leader was not replaced")
        restart(self.cluster, leader)

    def broker_crashed(self) -> None:
        self.kafka.kill()
        time.sleep(self.chance.uniform(0, 3))
        self.kafka.start()

    def database_crashed(self) -> None:
        self.postgres.crash()
        time.sleep(self.chance.uniform(0, 3))
        self.postgres.start()


FAULTS = [Live.driver_killed, Live.worker_killed, Live.leader_killed, Live.broker_crashed, Live.database_crashed]


@dataclasses.dataclass
class Outcome:
    """Of the faults under one job."""
    # By table: the numbers that it has, and those that it should have.
    tables: dict[str, tuple[list[int], list[int]]]
    seconds: list[float]
    state: str
    slots: str


def suffered(runs: int, seed: int, folder: pathlib.Path) -> Outcome:
    """One job with a cluster and sources of its own, under so many faults."""
    seconds = []
    with Postgres(folder / "postgres", "wal_level=logical") as postgres, Kafka(folder / "kafka") as kafka:
        postgres.sql("CREATE TABLE numbers (id bigint PRIMARY KEY, number bigint NOT NULL)")
        os.environ["CHAOS_URL"] = postgres.url
        with Cluster(folder / "cluster", masters=3) as cluster, Reader() as reader:
            live = Live(cluster, postgres, kafka, reader, folder / "warehouse", random.Random(seed))
            live.change()
            # The job begins with a copy, which lacks the numbers that were changed before.
            live.changes = live.expected()["silver/numbers"]
            job = cluster.detached(JOBS / "live.toml", "--param", f"brokers={kafka.url}",
                                   "--conf", f"warehouse.root={live.warehouse}")
            live.wait_for_all("the first rows", job)
            for turn in range(runs):
                fault = FAULTS[turn % len(FAULTS)]
                live.change()
                # Anywhere in a round.
                time.sleep(live.chance.uniform(0, 0.5))
                fault(live)
                live.change()
                started = time.monotonic()
                live.wait_for_all(f"all changes after fault {turn + 1}, {fault.__name__}", job)
                seconds.append(time.monotonic() - started)
            before = postgres.sql("SELECT pg_current_wal_lsn()")
            live.change()
            live.wait_for_all("the last changes", job)
            held = f"SELECT count(*) FROM pg_replication_slots WHERE confirmed_flush_lsn < '{before}'"
            wait_for("the slot to follow", lambda: postgres.sql(held) == "0", PATIENCE_SECONDS)
            slots = postgres.sql("SELECT count(*) FROM pg_replication_slots")
            tables = {table: (reader.numbers(live.warehouse / table), expected) for table, expected in live.expected().items()}
            cluster.cancel(job)
            return Outcome(tables, seconds, cluster.ended(job)["state"], slots)


def followed(arguments: argparse.Namespace, scratch: pathlib.Path) -> Figures:
    """driver, worker, leader, broker and database die under a job that follows changes: each is there once, no slot held back"""
    figures = Figures()
    outcomes: list[Outcome] = shared(suffered, arguments, scratch)
    figures.say(f"{arguments.runs} faults; clusters with a job each: {len(outcomes)}")
    for table in outcomes[0].tables:
        figures.say(f"{table}:")
        # Each job has the same numbers.
        found, expected = [[(job, number) for job, outcome in enumerate(outcomes) for number in outcome.tables[table][side]]
                           for side in (0, 1)]
        figures.numbers(found, expected)
    figures.check("each job ran until it was ended", all(outcome.state == "KILLED" for outcome in outcomes))
    figures.seconds("fault to all changes visible", [seconds for outcome in outcomes for seconds in outcome.seconds])
    figures.check("one slot for each job, which has followed", all(outcome.slots == "1" for outcome in outcomes))
    return figures


ROWS = {"57": followed}
