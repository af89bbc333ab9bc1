"""A PySpark program with streams, which is killed like everything around it."""
import argparse
import contextlib
import dataclasses
import os
import pathlib
import random
import signal
import subprocess
import sys
import time

from figures import JOBS, PYTHON, Figures, fired, shared
from live import LOOK_SECONDS, PATIENCE_SECONDS, Reader
from processes import BIN, Cluster, descendants, wait_for
from servers.kafka import Kafka

# Before a fault, and after it. They make several batches.
RECORDS = 200
TABLES = {"sink": "Kafka to a Delta sink", "merged": "Kafka to foreachBatch with MERGE",
          "appended": "Kafka to foreachBatch with txnVersion", "copied": "Delta to Delta, on the workers"}


class Program:
    """The program with its cluster and its broker."""

    def __init__(self, cluster: Cluster, kafka: Kafka, folder: pathlib.Path, chance: random.Random) -> None:
        self.cluster, self.kafka, self.folder, self.chance = cluster, kafka, folder, chance
        self.log, self.unfinished = folder / "program.log", 0
        self.start()

    def start(self) -> None:
        command = [BIN / "lake", "submit", "--master", self.cluster.url, "--conf", "spark.lake.clusterAbove=0",
                   JOBS / "stream_program.py", self.kafka.address, self.folder]
        with self.log.open("a") as log:
            self.process = subprocess.Popen([str(word) for word in command], cwd=self.folder, stdin=subprocess.DEVNULL, stdout=log,
                                            stderr=log, env={**os.environ, "PYSPARK_PYTHON": str(PYTHON)})

    def kill(self) -> None:
        """With its gateway, which would otherwise finish the batch."""
        for pid in [*descendants(self.process.pid), self.process.pid]:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        self.process.wait()

    def wait_for_all(self, reader: Reader, records: int, what: str) -> None:
        """Until no number is missing; some may be there twice."""
        deadline = time.monotonic() + PATIENCE_SECONDS
        for table in TABLES:
            while missing := set(range(records)) - set(reader.numbers(self.folder / table)):
                if self.process.poll() is not None or time.monotonic() > deadline:
                    sys.exit(f"waited in vain for {what}: {table} lacks {len(missing)} numbers\n{self.log.read_text()[-3000:]}")
                time.sleep(LOOK_SECONDS)

    def program_killed(self) -> None:
        self.kill()
        for offsets in self.folder.glob("checkpoints/*/offsets"):
            newest = max(int(file.name) for file in offsets.iterdir() if file.name.isdigit())
            self.unfinished += not (offsets.parent / f"commits/{newest}").exists()
        self.start()

    def worker_killed(self) -> None:
        self.chance.choice([worker for worker in self.cluster.workers if worker.runs()]).kill()
        self.cluster.start_worker().listening("grpc", "flight", "http")

    def broker_crashed(self) -> None:
        self.kafka.kill()
        time.sleep(self.chance.uniform(0, 2))
        self.kafka.start()


FAULTS = [Program.program_killed, Program.worker_killed, Program.program_killed, Program.broker_crashed]


@dataclasses.dataclass
class Outcome:
    """Of the faults under one program."""
    tables: dict[str, list[int]]
    records: int
    seconds: list[float]
    # Batches that had their offsets and no commit when the program was killed.
    unfinished: int


def run_faults(runs: int, seed: int, folder: pathlib.Path) -> Outcome:
    folder.mkdir()
    seconds = []
    with (Kafka(folder / "kafka") as kafka, Reader() as reader,
          Cluster(folder / "cluster", worker_options=["--allow-local", folder]) as cluster):
        program = Program(cluster, kafka, folder, random.Random(seed))
        try:
            records = kafka.send(RECORDS, 10)
            program.wait_for_all(reader, records, "the first rows")
            jobs = f"/api/v1/applications/{cluster.listed()[0]['id']}/jobs"
            wait_for("a batch on the workers", lambda: cluster.get(jobs))
            for turn in range(runs):
                fault = FAULTS[turn % len(FAULTS)]
                kafka.send(RECORDS, 10)
                # Anywhere in a batch.
                time.sleep(program.chance.uniform(0, 0.3))
                fault(program)
                records, started = kafka.send(RECORDS, 10), time.monotonic()
                program.wait_for_all(reader, records, f"all records after fault {turn + 1}, {fault.__name__}")
                seconds.append(time.monotonic() - started)
        finally:
            program.kill()
        return Outcome({table: reader.numbers(folder / table) for table in TABLES}, records, seconds, program.unfinished)


def streams(arguments: argparse.Namespace, scratch: pathlib.Path) -> Figures:
    """program, worker and broker die under four streams of PySpark: each record is in each table once"""
    figures = Figures()
    outcomes: list[Outcome] = shared(run_faults, arguments, scratch)
    unfinished = sum(outcome.unfinished for outcome in outcomes)
    fired(unfinished, "no kill of the program met a batch")
    figures.say(f"{arguments.runs} faults; batches that were cut short by a kill of the program: {unfinished}")
    for table, what in TABLES.items():
        figures.say(f"{what}:")
        figures.numbers([(at, number) for at, outcome in enumerate(outcomes) for number in outcome.tables[table]],
                        [(at, number) for at, outcome in enumerate(outcomes) for number in range(outcome.records)])
    figures.seconds("fault to all records visible", [seconds for outcome in outcomes for seconds in outcome.seconds])
    return figures


ROWS = {"60": streams}
