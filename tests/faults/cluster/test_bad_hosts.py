"""Workers with a closed port, without a usable disk or store, with lost files or slow: the first run ends right, and names the worker."""

import pathlib
import shutil
import socket
import urllib.request
from collections.abc import Callable, Iterator
from typing import Any

import duckdb
import pytest
from deltalake import write_deltalake
from project import PROGRAMS, Project

from processes import Cluster, Daemon, Point, wait_for

StartCluster = Callable[..., Cluster]
Wrap = Callable[[int, list[object]], list[object]]
ROWS, KEYS = 90_000, 100
# Enough bytes for a scan with a task on each worker.
NOTES = [f"note{number}" for number in range(24)]
EVERY_ROW = " AND ".join(f"{note} <> 'B'" for note in NOTES)
COUNTS = f"""
[[table]]
name = "out.counts"
mode = "append"
sql = "SELECT id % {KEYS} AS k, count(*) AS n FROM facts WHERE {EVERY_ROW} GROUP BY 1"
"""


@pytest.fixture(scope="module")
def facts(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    folder = tmp_path_factory.mktemp("facts")
    notes = ", ".join(f"left(md5(i || '{note}'), 6) AS {note}" for note in NOTES)
    for part in range(3):
        rows: Any = duckdb.sql(
            f"SELECT i AS id, {notes} FROM range({part}, {ROWS}, 3) t(i)"
        )
        write_deltalake(folder, rows.arrow(), mode="append")
    return folder


@pytest.fixture
def source(facts: pathlib.Path) -> str:
    return f'[[source]]\nname = "facts"\nformat = "delta"\npath = "{facts}"\n'


@pytest.fixture
def closed_port() -> Iterator[Wrap]:
    """The first worker advertises a port at which nobody listens."""
    with socket.socket() as held:
        held.bind(("127.0.0.1", 0))
        yield (
            lambda number, command: (
                [*command, "--advertise-flight-port", held.getsockname()[1]]
                if number == 0
                else command
            )
        )


def on_first(point: Point) -> Wrap:
    settings = [f"{name}={value}" for name, value in point.environment.items()]
    return lambda number, command: (
        ["env", *settings, *command] if number == 0 else command
    )


def submit(
    cluster: Cluster, project: Project, steps: str, keys: str = "speculation = false"
) -> str:
    project.job(f"max_attempts = 1\n{keys}\n{steps}")
    return str(cluster.detached(project.folder / "job.toml"))


def assert_counted(cluster: Cluster, project: Project, driver: str) -> None:
    status = cluster.ended(driver)
    assert (status["state"], status["attempt"]) == ("FINISHED", 1), status
    assert project.rows("out.counts") == [(key, ROWS // KEYS) for key in range(KEYS)]


def exclusions(cluster: Cluster) -> list[str | None]:
    """In the order of the cluster's workers."""
    listed = wait_for("the workers", lambda: cluster.get("/api/v1/workers"))
    reasons = {
        f"{worker['host']}:{worker['grpc_port']}": worker["exclusion_reason"]
        for worker in listed
    }
    return [reasons[worker.ports["grpc"]] for worker in cluster.workers]


def test_a_worker_with_a_closed_port_is_excluded_and_named(
    start_cluster: StartCluster, project: Project, source: str, closed_port: Wrap
) -> None:
    cluster = start_cluster(workers=3, wrap=closed_port)
    assert_counted(cluster, project, submit(cluster, project, source + COUNTS))
    assert exclusions(cluster) == ["unreachable", None, None]
    address = cluster.workers[0].ports["grpc"]
    assert (
        cluster.daemons[0].metric(
            f'lake_master_worker_excluded{{worker="{address}",reason="unreachable"}}'
        )
        == 1
    )
    with urllib.request.urlopen(f"http://{cluster.http}/cluster", timeout=30) as page:
        assert (
            "excluded because its Flight port is not reached by worker-"
            in page.read().decode()
        )


def test_a_result_that_the_driver_cannot_fetch_is_made_elsewhere(
    start_cluster: StartCluster, project: Project, source: str, closed_port: Wrap
) -> None:
    cluster = start_cluster(wrap=closed_port)
    path = project.folder / "rows.parquet"
    sql = f"SELECT id, repeat(note0, 20) AS wide FROM facts WHERE {EVERY_ROW}"
    status = cluster.ended(
        submit(
            cluster,
            project,
            f'{source}[[export]]\nname = "rows"\npath = "{path}"\nsql = "{sql}"\n',
        )
    )
    assert status["state"] == "FINISHED", status
    assert duckdb.execute(
        f"SELECT count(*), count(DISTINCT id) FROM '{path}'"
    ).fetchall() == [(ROWS, ROWS)]
    assert cluster.daemons[0].metric("lake_master_queries_total") == 2


@pytest.mark.fault_points
def test_lost_input_of_the_writing_stage_is_made_again(
    start_cluster: StartCluster, project: Project, source: str
) -> None:
    point = Point(project.folder / "points", "task-after-shuffle", "stop")
    cluster = start_cluster(wrap=on_first(point))
    driver = submit(cluster, project, source + COUNTS)
    (pid,) = wait_for("a map output", point.fired, 120)
    wait_for(
        "the stop",
        lambda: "State:\tT" in pathlib.Path(f"/proc/{pid}/status").read_text(),
    )
    for query in (cluster.work_dir(0) / "shuffle").iterdir():
        shutil.rmtree(query / "1")
    cluster.workers[0].wake()
    assert_counted(cluster, project, driver)
    assert cluster.retries(driver) > 0
    assert exclusions(cluster) == [None, None]


@pytest.mark.parametrize("folder", ["shuffle", "spill"])
def test_a_worker_that_cannot_write_is_excluded(
    start_cluster: StartCluster, project: Project, source: str, folder: str
) -> None:
    cluster = start_cluster()
    path = cluster.work_dir(0) / folder
    path.rename(project.folder / "moved")
    path.touch()
    driver = submit(cluster, project, source + COUNTS)
    assert_counted(cluster, project, driver)
    assert (exclusions(cluster), cluster.retries(driver)) == (["disk", None], 1)


def test_a_worker_that_does_not_reach_the_store_is_excluded(
    start_cluster: StartCluster, project: Project, facts: pathlib.Path, source: str, request: pytest.FixtureRequest
) -> None:
    shutil.copytree(facts, project.folder / "s3/lake/facts")
    store = Daemon([PROGRAMS / "s3-server", "--access-key", "test", "--secret-key", "test", project.folder / "s3"],
                   project.folder / "s3.log")
    request.addfinalizer(store.stop)
    project.environment |= {"AWS_ENDPOINT": f"http://{store.listening('s3')['s3']}", "AWS_ALLOW_HTTP": "true"}
    project.job(f"max_attempts = 1\nspeculation = false\n{source.replace(str(facts), 's3://lake/facts')}{COUNTS}")
    with socket.socket() as held:
        held.bind(("127.0.0.1", 0))
        astray = ["env", f"AWS_ENDPOINT=http://127.0.0.1:{held.getsockname()[1]}"]
        cluster = start_cluster(environment=project.environment, wrap=lambda number, command: command if number else astray + command)
        done = project.lake("submit", "--master", cluster.url, "--deploy-mode", "client", "job.toml")
    assert done.returncode == 0, done.stderr
    assert project.rows("out.counts") == [(key, ROWS // KEYS) for key in range(KEYS)]
    assert exclusions(cluster) == ["store", None]


@pytest.mark.fault_points
def test_a_slow_task_is_overtaken_without_a_setting(
    start_cluster: StartCluster, project: Project, source: str
) -> None:
    point = Point(project.folder / "points", "task-after-shuffle", "sleep-600000")
    cluster = start_cluster(wrap=on_first(point))
    assert_counted(cluster, project, submit(cluster, project, source + COUNTS, keys=""))
    assert point.fired()
    # It would wait for its task before it stops.
    cluster.workers[0].kill()
