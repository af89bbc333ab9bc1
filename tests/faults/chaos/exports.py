"""Databases that get rows of a job, and die while they come."""
import argparse
import os
import pathlib
import random
import subprocess
import threading
import time

from figures import JOBS, Figures, fired, shared
from processes import ENDED, Cluster, Postgres

ROWS_SENT = 400_000


def whole(run: int) -> str:
    """What a reader sees of a run: how many rows, and the first and the last run that they are of."""
    return f"{ROWS_SENT}|{run}|{run}"


def seen(server: Postgres) -> str | None:
    """`None` while the server is away, and before the first run."""
    asked = ["psql", "-X", "-q", "-A", "-t", "-d", server.url, "-c", "SELECT count(*), min(run), max(run) FROM numbers"]
    done = subprocess.run(asked, capture_output=True, text=True)
    return done.stdout.strip() if done.returncode == 0 else None


def suffered(runs: int, seed: int, scratch: pathlib.Path) -> tuple[int, int, int, int]:
    """Runs into a server of their own: during how many it died, how many failed or left wrong rows, and parts that were seen."""
    meanwhile, failed, wrong = 0, 0, 0
    chance, is_over, answers = random.Random(seed), threading.Event(), set[str]()

    with Postgres(scratch / "postgres") as server:
        os.environ["CHAOS_URL"] = server.url

        def read() -> None:
            while not is_over.is_set():
                if answer := seen(server):
                    answers.add(answer)
                # A look takes a core for tens of milliseconds.
                time.sleep(0.1)
        with Cluster(scratch / "cluster") as cluster:
            def options(run: int) -> list[str]:
                return ["--param", f"run={run}", "--param", f"rows={ROWS_SENT}", "--conf", f"warehouse.root={scratch / 'lake'}"]
            seconds = cluster.submit(JOBS / "export.toml", *options(0))
            reader = threading.Thread(target=read)
            reader.start()
            try:
                for run in range(1, runs + 1):
                    driver = cluster.detached(JOBS / "export.toml", *options(run))
                    time.sleep(chance.uniform(0, seconds))
                    meanwhile += cluster.status(driver)["state"] not in ENDED
                    server.crash()
                    server.start()
                    failed += cluster.ended(driver)["state"] != "FINISHED"
                    wrong += seen(server) != whole(run)
            finally:
                is_over.set()
                reader.join()
    return meanwhile, failed, wrong, len(answers - {whole(run) for run in range(runs + 1)})


def target_dies(arguments: argparse.Namespace, scratch: pathlib.Path) -> Figures:
    """PostgreSQL dies while it gets the rows of an export: they come once, and no reader ever sees a part of them"""
    figures, runs = Figures(), arguments.runs
    meanwhile, failed, wrong, parts = map(sum, zip(*shared(suffered, arguments, scratch)))
    fired(meanwhile > 0, "the server never died during a run")
    figures.say(f"the server died {meanwhile} times during a run")
    figures.count("runs failed", failed, runs)
    figures.count("runs whose rows are not there, or not alone", wrong, runs)
    figures.count("parts of a run that a reader saw", parts, runs)
    return figures


ROWS = {"58": target_dies}
