"""Workers and masters that fall silent, and drivers whose workers go. A stopped process stands for a host without network."""
import os
import pathlib
import signal
from collections.abc import Callable

import pytest
from project import Project

from processes import Cluster, Daemon, Point, descendants, wait_for

StartCluster = Callable[..., Cluster]
JOB = """
max_attempts = 2
[[table]]
name = "a.numbers"
mode = "append"
sql = "SELECT id FROM range(100)"
"""
ROWS = [(number,) for number in range(100)]


@pytest.fixture
def job(project: Project) -> pathlib.Path:
    project.job(JOB)
    return project.folder / "job.toml"


def wait_for_states(cluster: Cluster, *states: str) -> None:
    wait_for(f"workers in {states}",
             lambda: sorted(worker["state"] for worker in cluster.get("/api/v1/workers") or []) == sorted(states))


def wait_for_stop(point: Point, number: int = 0) -> int:
    pid: int = wait_for("a process at the point", lambda: point.fired()[number:], 120)[0]
    wait_for("its stop", lambda: "State:\tT" in pathlib.Path(f"/proc/{pid}/status").read_text())
    return pid


def worker_of(cluster: Cluster, driver: int) -> Daemon:
    return next(worker for worker in cluster.workers if driver in descendants(worker.process.pid))


@pytest.mark.fault_points
def test_a_query_outlives_the_silence_of_its_worker_and_of_the_master(
        start_cluster: StartCluster, project: Project, job: pathlib.Path) -> None:
    point = Point(project.folder / "points", "task-before-rows", "stop")
    cluster = start_cluster(workers=1, environment=point.environment)
    (master,), (worker,) = cluster.masters, cluster.workers
    driver = cluster.detached(job)
    wait_for_stop(point)
    wait_for_states(cluster, "SILENT")
    assert master.metric('lake_master_workers{state="SILENT"}') == 1

    master.freeze()
    worker.wake()
    wait_for("the driver to give up its connection",
             lambda: any("looking for the leader" in log.read_text() for log in cluster.work_dir(0).rglob("stderr")))
    master.wake()

    status = cluster.ended(driver)
    assert (status["state"], status["attempt"], cluster.retries(driver)) == ("FINISHED", 1, 0)
    assert project.rows("a.numbers") == ROWS
    log = pathlib.Path(master.log.name).read_text()
    assert log.count("query submitted") == 1 and "query resumed" in log
    wait_for_states(cluster, "ALIVE")


def test_a_death_is_noticed_without_the_timeout(start_cluster: StartCluster) -> None:
    cluster = start_cluster(workers=1, master_options=["--worker-timeout", "1h"])
    cluster.workers[0].kill()
    wait_for_states(cluster, "LOST")


@pytest.mark.fault_points
def test_a_worker_is_lost_after_the_timeout_and_its_driver_commits_nothing(
        start_cluster: StartCluster, project: Project, job: pathlib.Path) -> None:
    point = Point(project.folder / "points", "driver-before-commit", "stop")
    cluster = start_cluster(master_options=["--worker-timeout", "6s"], environment=point.environment)
    driver = cluster.detached(job)
    pid = wait_for_stop(point)
    worker = worker_of(cluster, pid)
    worker.freeze()
    status = cluster.ended(driver)
    os.kill(pid, signal.SIGCONT)
    worker.wake()
    wait_for("the end of the first driver", lambda: not os.path.exists(f"/proc/{pid}"))
    assert (status["state"], status["attempt"]) == ("FINISHED", 2)
    assert project.rows("a.numbers") == ROWS


@pytest.mark.parametrize("stop, attempts, losses, state, launches", [
    (signal.SIGTERM, 2, 4, "FINISHED", 5), (signal.SIGKILL, 2, 5, "FAILED", 5), (signal.SIGKILL, 1, 1, "FAILED", 1)])
@pytest.mark.fault_points
def test_drains_use_up_no_attempt_but_a_driver_under_which_each_worker_dies_is_stopped(
        start_cluster: StartCluster, project: Project, job: pathlib.Path, stop: int, attempts: int, losses: int,
        state: str, launches: int) -> None:
    point = Point(project.folder / "points", "task-before-rows", "sleep-600000", losses)
    cluster = start_cluster(workers=1, environment=point.environment)
    driver = cluster.detached(job, "--conf", f"job.max_attempts={attempts}")
    for number in range(losses):
        wait_for("a task", lambda: point.fired()[number:], 120)
        worker = cluster.workers[number]
        if stop == signal.SIGTERM:
            worker.process.terminate()
            wait_for_states(cluster, "DRAINING", *["DECOMMISSIONED"] * number)
        worker.kill()
        wait_for("the loss of the driver", lambda: cluster.status(driver)["state"] != "RUNNING")
        cluster.start_worker()
    status = cluster.ended(driver)
    assert (status["state"], status["attempt"]) == (state, launches)
    if state == "FINISHED":
        assert project.rows("a.numbers") == ROWS
    else:
        assert status["failure"]["code"] == "worker-lost"
