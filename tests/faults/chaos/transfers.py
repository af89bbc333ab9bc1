"""Money moves between two tables of PostgreSQL, and a client sums their copies through a gateway while everything dies."""
import argparse
import contextlib
import dataclasses
import os
import pathlib
import random
import signal
import subprocess
import threading
import time
from collections.abc import Iterator

from figures import JOBS, Figures, fired, numbers, shared
from masters import restart
from processes import Cluster, Gateway, Postgres, descendants, is_spare, wait_for
from stores import Store

# A driver that was lost often is started again after a pause.
PATIENCE_SECONDS = 180
# Each transaction takes 1 from the only payer, and adds a row to the payees.
TRANSFERS = """DO $$ BEGIN FOR n IN 1..10000000 LOOP EXIT WHEN EXISTS (SELECT FROM stop);
    UPDATE payers SET balance = balance - 1; INSERT INTO payees VALUES (n); COMMIT; PERFORM pg_sleep(0.02); END LOOP; END $$"""
SUMS = "SELECT (SELECT count(*) FROM gold.payees), (SELECT -sum(balance) FROM silver.payers), (SELECT count(*) FROM silver.payees)"


@dataclasses.dataclass
class Outcome:
    # Each answer has the number of transfers three times.
    answers: list[list[int]]
    found: list[int]
    transfers: int


class Bank:
    """The job's cluster and the gateway, with the answers of its client."""

    def __init__(self, cluster: Cluster, folder: pathlib.Path, warehouse: str, chance: random.Random) -> None:
        self.cluster, self.folder, self.warehouse, self.chance = cluster, folder, warehouse, chance
        self.gateway = Gateway(folder / "gateway", warehouse)
        self.answers: list[list[int]] = []

    @contextlib.contextmanager
    def client(self) -> Iterator[None]:
        """Asks all the time. There is no answer before the first round, and from a gateway that dies."""
        done = threading.Event()

        def ask() -> None:
            while not done.wait(0.05):
                url = f"postgres://ann@{self.gateway.ports['postgres']}/lake"
                answer = subprocess.run(["psql", "-X", "-A", "-t", "-d", url, "-c", SUMS], capture_output=True, text=True)
                if answer.returncode == 0:
                    self.answers.append([int(cell or 0) for cell in answer.stdout.strip().split("|")])
        thread = threading.Thread(target=ask)
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()
            self.gateway.stop()

    def seen(self) -> int:
        return self.answers[-1][0] if self.answers else 0

    def wait_for_transfers(self, count: int) -> None:
        wait_for(f"{count} transfers in the gateway", lambda: self.seen() >= count, PATIENCE_SECONDS)

    def driver_killed(self) -> None:
        def drivers() -> list[int]:
            workers = [worker for worker in self.cluster.workers if worker.runs()]
            return [pid for worker in workers for pid in descendants(worker.process.pid) if not is_spare(pid)]
        for driver in wait_for("a driver", drivers, PATIENCE_SECONDS):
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

    def gateway_killed(self) -> None:
        self.gateway.kill()
        self.gateway = Gateway(self.folder / "gateway", self.warehouse)


FAULTS = [Bank.driver_killed, Bank.worker_killed, Bank.leader_killed, Bank.gateway_killed]


def under_faults(runs: int, seed: int, folder: pathlib.Path, warehouse: str, options: dict[str, str]) -> Outcome:
    with Postgres(folder / "postgres", "wal_level=logical") as postgres:
        postgres.sql("CREATE TABLE payers (id int PRIMARY KEY, balance bigint); INSERT INTO payers VALUES (1, 0); "
                     "CREATE TABLE payees (number bigint PRIMARY KEY); CREATE TABLE stop (id int)")
        os.environ["CHAOS_URL"] = postgres.url
        moving = threading.Thread(target=postgres.sql, args=[TRANSFERS], daemon=True)
        moving.start()
        with Cluster(folder / "cluster", masters=3) as cluster:
            bank = Bank(cluster, folder, warehouse, random.Random(seed))
            with bank.client():
                job = cluster.detached(JOBS / "transfers.toml", "--conf", f"warehouse.root={warehouse}")
                bank.wait_for_transfers(1)
                for turn in range(runs):
                    # Anywhere in a round.
                    time.sleep(bank.chance.uniform(0, 1))
                    FAULTS[turn % len(FAULTS)](bank)
                    bank.wait_for_transfers(int(postgres.sql("SELECT count(*) FROM payees")))
                postgres.sql("INSERT INTO stop VALUES (1)")
                moving.join()
                transfers = int(postgres.sql("SELECT count(*) FROM payees"))
                bank.wait_for_transfers(transfers)
                cluster.cancel(job)
                cluster.ended(job)
        return Outcome(bank.answers, numbers(f"{warehouse}/gold/payees", options), transfers)


def on_disk(runs: int, seed: int, folder: pathlib.Path) -> Outcome:
    (folder / "warehouse").mkdir(parents=True)
    return under_faults(runs, seed, folder, str(folder / "warehouse"), {})


def on_s3(runs: int, seed: int, folder: pathlib.Path) -> Outcome:
    with Store(folder) as store:
        return under_faults(runs, seed, folder, "s3://lake/warehouse", store.environment)


def transfers(arguments: argparse.Namespace, scratch: pathlib.Path) -> Figures:
    """driver, worker, leader and gateway die under a job that publishes together: no sum is torn, on a disk and on S3"""
    figures = Figures()
    for place in (on_disk, on_s3):
        outcomes: list[Outcome] = shared(place, arguments, scratch / place.__name__)
        answers = [answer for outcome in outcomes for answer in outcome.answers]
        figures.say(f"{place.__name__}: {arguments.runs} faults, {len({answer[0] for answer in answers})} different sums")
        figures.count("torn sums", sum(len(set(answer)) > 1 for answer in answers), len(answers))
        found = [(job, number) for job, outcome in enumerate(outcomes) for number in outcome.found]
        figures.numbers(found, [(job, number + 1) for job, outcome in enumerate(outcomes) for number in range(outcome.transfers)])
    return figures


ROWS = {"61": transfers}
