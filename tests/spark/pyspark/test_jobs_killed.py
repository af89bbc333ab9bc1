"""A program with plain appends is killed at random times and retried. LAKE_KILLS says how often, and LAKE_SEED when."""
import collections
import contextlib
import datetime
import os
import pathlib
import random
import signal
import sys
import threading
import time

import processes
from conftest import PROGRAMS
from program_jobs import TOGETHER, Project
from waiting import waiter

KILLS, SEED = int(os.environ.get("LAKE_KILLS", "200")), int(os.environ.get("LAKE_SEED", "1"))
COUNTS = "SELECT (SELECT count(*) FROM bronze.orders), (SELECT count(*) FROM silver.orders), (SELECT 2 * count(*) FROM gold.days)"
# The words by which a process below the worker is known.
COMMANDS = {"program": b"lake_spark", "gateway": b"private"}
wait_for = waiter(120, 0.2)
VICTIMS = ["program", "gateway", "driver", "leader", "worker"]


def find(cluster, victim):
    for pid in processes.descendants(cluster.workers[-1].process.pid):
        with contextlib.suppress(OSError):
            process = pathlib.Path(f"/proc/{pid}")
            if COMMANDS.get(victim) in (process / "cmdline").read_bytes().split(b"\0") or (
                    victim == "driver" and (process / "comm").read_text() == "lake-driver\n"):
                return pid
    return None


def has_ended(cluster, driver):
    return cluster.status(driver)["state"] in processes.ENDED


def kill(cluster, victim):
    """Returns whether there was such a process."""
    if victim == "leader":
        at = cluster.leader()
        cluster.masters[at].kill()
        cluster.start_master(at)
    elif victim == "worker":
        cluster.workers[-1].kill()
        cluster.start_worker()
    else:
        try:
            os.kill(find(cluster, victim), signal.SIGKILL)
        except (TypeError, ProcessLookupError):
            return False
    return True


@contextlib.contextmanager
def reading(project):
    """Gives the answers of a reader that counts all three tables in one statement, again and again."""
    answers, stop = [], threading.Event()

    def read():
        while not stop.wait(0.3):
            done = project.lake("sql", "--output", "csv", COUNTS)
            answers.append(done.stdout.splitlines()[-1] if done.returncode == 0 else done.stderr)

    thread = threading.Thread(target=read)
    thread.start()
    try:
        yield answers
    finally:
        stop.set()
        thread.join()


def test_no_row_is_lost_or_doubled_and_no_reader_sees_a_part_of_a_run(run, tmp_path):
    project, chance, kills = Project(tmp_path, run), random.Random(SEED), collections.Counter()
    path, days = project.layers(job=f"{TOGETHER}\nmax_attempts = 100"), [datetime.date(2026, 3, 1)]
    with processes.Cluster(tmp_path / "cluster", workers=1, cores=2, memory="4g", masters=3, programs=PROGRAMS,
                           worker_options=["--allow-local", "*", "--python", sys.executable]) as cluster:
        seconds = cluster.submit(path)
        with reading(project) as answers:
            while kills.total() < KILLS:
                days.append(days[-1] + datetime.timedelta(days=1))
                project.land(days[-1], "1,10\n2,20\n")
                driver = cluster.detached(path, "--param", f"day={days[-1]}")
                # The delay before an attempt doubles, so a run is not killed often.
                for _ in range(min(3, KILLS - kills.total())):
                    # Python's start takes the first part of an attempt, and nothing is written then.
                    wait_for("an attempt", lambda driver=driver: find(cluster, "gateway") or has_ended(cluster, driver))
                    time.sleep(chance.uniform(0, seconds / 2))
                    if has_ended(cluster, driver):
                        break
                    victim = chance.choice(VICTIMS)
                    kills[victim] += kill(cluster, victim)
                status = cluster.ended(driver)
                assert status["state"] == "FINISHED", (kills, status)
    print(f"{dict(kills)} in {len(days)} runs; {len(answers)} reads")
    assert project.rows("gold.days") == [(str(day), 30) for day in days]
    assert project.counts() == [2 * len(days), 2 * len(days), len(days)]
    assert answers and not [answer for answer in answers if len(set(answer.split(","))) != 1 or answer.count(",") != 2]
