"""A team at the limits of its pool holds up nobody else, on masters and in a gateway."""
import pathlib
import subprocess
import urllib.request
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import psycopg
import pytest
from project import PROGRAMS, Project

from processes import Cluster, Gateway, wait_for

POOLS = '[pool.etl]\nmembers = ["ann"]\nmax_cores = 1\nmax_running = 1\nmax_queued = 1\n'
STEP = '[[table]]\nname = "{}"\nmode = "overwrite"\nsql = "SELECT max(id % 7) AS n FROM range({})"\n'


def test_masters_hold_a_team_to_its_pool(project: Project, start_cluster: Callable[..., Cluster], tmp_path: pathlib.Path,
                                         monkeypatch: pytest.MonkeyPatch) -> None:
    secrets = tmp_path / "secrets"
    assert project.lake("master", "init", secrets).returncode == 0
    monkeypatch.setenv("LAKE_TOKEN_FILE", str(secrets / "admin.token"))
    project.write("pools.toml", POOLS)
    cluster = start_cluster(
        workers=1, cores=2, memory="2g",
        master_options=["--security", "required", "--secrets-file", secrets / "master.json", "--pools-file", tmp_path / "pools.toml"],
        worker_options=["--security", "required", "--token-file", secrets / "worker.token", "--allow-local", "*"])
    project.environment["LAKE_MASTER"] = cluster.url

    def call(token: str, *words: str) -> subprocess.CompletedProcess[str]:
        return project.lake("submit", *words, "--token-file", secrets / f"{token}.token")

    def submit(token: str, name: str, rows: int, *options: str) -> subprocess.CompletedProcess[str]:
        project.job(STEP.format(name, rows), name=name)
        return call(token, *options, "job.toml")

    def metrics() -> bytes:
        headers = {"Authorization": f"Bearer {(secrets / 'view.token').read_text().strip()}"}
        with urllib.request.urlopen(urllib.request.Request(f"http://{cluster.http}/metrics", headers=headers)) as answer:
            return bytes(answer.read())

    (secrets / "ann.token").write_text(call("admin", "token", "create", "--role", "submit", "--name", "ann").stdout)
    endless = submit("ann", "endless", 10**15, "--no-wait").stdout.strip()
    wait_for("the pool's only core", lambda: b'lake_master_pool_cores_used{pool="etl"} 1' in metrics())
    queued = submit("ann", "queued", 10, "--no-wait").stdout.strip()
    assert "resource/queue-full" in submit("ann", "third", 10, "--no-wait").stderr
    assert "resource/pool-limit" in submit("ann", "third", 10, "--deploy-mode", "client").stderr
    other = submit("submit", "other", 10, "--total-executor-cores", "1")
    assert other.returncode == 0, other.stderr
    status = cluster.status(queued)
    assert (status["pool"], status["waits_for"]) == ("etl", "room in pool 'etl': max_running is 1")
    cluster.cancel(endless)
    assert cluster.ended(queued)["state"] == "FINISHED"


def test_a_gateway_holds_a_team_to_its_pool(project: Project, tmp_path: pathlib.Path) -> None:
    project.write("pools.toml", POOLS)
    users = [subprocess.check_output([PROGRAMS / "lake", "gateway", "user", name], input="secret", text=True) for name in ("ann", "bob")]
    project.write("users", "".join(users))
    (tmp_path / "warehouse").mkdir()
    options = ["--host", "127.0.0.1", "--users", tmp_path / "users", "--pools-file", tmp_path / "pools.toml", "--result-cache", 0]
    with ThreadPoolExecutor() as threads, Gateway(tmp_path / "gateway", tmp_path / "warehouse", *options, programs=PROGRAMS) as gateway:
        notices: list[str] = []

        def connect(user: str) -> psycopg.Connection[Any]:
            return psycopg.connect(f"postgresql://{user}:secret@{gateway.ports['postgres']}/lake")

        def count(user: str) -> object:
            with connect(user) as connection:
                connection.add_notice_handler(lambda notice: notices.append(notice.message_primary or ""))
                return connection.execute("SELECT count(*) FROM generate_series(1, 10)").fetchone()

        with connect("ann") as holder, holder.cursor("unread") as cursor:
            cursor.execute("SELECT * FROM generate_series(1, 1000000000)").fetchone()
            waiting = threads.submit(count, "ann")
            assert "number 1 in the queue, in pool 'etl'" in wait_for("a notice", lambda: notices)[0]
            assert gateway.metric("lake_gateway_pool_waiting_queries") == 1
            with pytest.raises(psycopg.errors.TooManyConnections, match="pool 'etl' is full"):
                count("ann")
            assert count("bob") == (10,)
        assert waiting.result(60) == (10,)
