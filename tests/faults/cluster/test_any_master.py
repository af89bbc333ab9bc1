"""Clients that reach one follower and nothing else; logs and history after the loss of workers and leaders."""
import json
import pathlib
import shutil
import subprocess
import uuid
from collections.abc import Callable

import pytest
from project import Project

from processes import Cluster, wait_for

Start = Callable[..., Cluster]
STEP = '[[table]]\nname = "t"\nmode = "overwrite"\nsql = "SELECT sum(id) AS n FROM range(10)"\n'


def has_copy(cluster: Cluster, at: int, pattern: str, text: str = "") -> bool:
    return any(text.encode() in file.read_bytes() for file in (cluster.folder / f"master-{at}/history").glob(pattern))


def test_a_follower_forwards_with_the_rights_of_the_caller(project: Project, start_cluster: Start, tmp_path: pathlib.Path,
                                                           monkeypatch: pytest.MonkeyPatch) -> None:
    secrets = tmp_path / "secrets"
    assert project.lake("master", "init", secrets).returncode == 0
    monkeypatch.setenv("LAKE_TOKEN_FILE", str(secrets / "admin.token"))
    cluster = start_cluster(masters=3, workers=1, master_options=["--security", "required", "--secrets-file", secrets / "master.json"],
                            worker_options=["--security", "required", "--token-file", secrets / "worker.token", "--allow-local", "*"])
    follower = (cluster.leader() + 1) % 3
    project.environment["LAKE_MASTER"] = f"lake://{cluster.addresses[follower]}"

    def call(role: str, *words: str) -> subprocess.CompletedProcess[str]:
        return project.lake("submit", *words, "--token-file", secrets / f"{role}.token")

    project.job(STEP)
    for mode in "client", "cluster":
        done = call("submit", "--deploy-mode", mode, "--output", "json", "job.toml")
        assert done.returncode == 0, done.stderr
    driver = json.loads(done.stdout)["driver_id"]
    assert project.rows("t") == [(45,)]
    assert driver in call("view", "--logs", driver, "-f").stdout
    assert "denied/role" in call("view", "job.toml").stderr
    assert "denied/role" in call("submit", "token", "list").stderr
    assert "denied/plain-call" in project.lake("submit", "--list").stderr
    (secrets / "other.token").write_text(call("admin", "token", "create", "--role", "submit", "--name", "other").stdout)
    assert "denied/not-owner" in call("other", "--kill", driver).stderr
    # On loopback the client could have gone to the leader itself.
    audit = [json.loads(line) for file in (cluster.folder / f"master-{follower}/audit").iterdir() for line in file.read_text().splitlines()]
    forwarded = {(line["action"].rpartition("/")[2], line["outcome"]) for line in audit if "forwarded" in line.get("object", "")}
    assert forwarded >= {("Submit", "ok"), ("Submit", "role"), ("CreateToken", "ok"), ("Kill", "not-owner")}


def test_a_master_that_was_away_has_record_and_log_when_leader_and_worker_are_gone(project: Project, start_cluster: Start) -> None:
    cluster = start_cluster(masters=3, workers=1)
    leader = cluster.leader()
    away = (leader + 1) % 3
    cluster.masters[away].kill()
    project.job(STEP)
    app = cluster.answer(project.folder / "job.toml")["app_id"]
    cluster.start_master(away)
    log = project.lake("submit", "--master", cluster.url, "--logs", app, "-f").stdout
    wait_for("the copies", lambda: all(has_copy(cluster, at, "app-*") and has_copy(cluster, at, ".logs/app-*", log) for at in range(3)))
    paths = [f"/api/v1/records/{app}", "/api/v1/tables"]
    before = [wait_for(path, lambda path=path: cluster.get(path, leader)) for path in paths]
    assert before[0]["queries"] and "committed" in log
    cluster.workers[0].kill()
    shutil.rmtree(cluster.work_dir(0))
    cluster.masters[leader].kill()
    cluster.leader(other_than=leader)
    wait_for("the same pages", lambda: [cluster.get(path, away) for path in paths] == before)
    assert project.lake("submit", "--master", cluster.url, "--logs", app).stdout == log


def test_a_log_without_a_copy_is_read_at_the_next_worker_of_its_directory(project: Project, start_cluster: Start) -> None:
    cluster = start_cluster(workers=1, shares_work_dir=True)
    # No copy can be written.
    (cluster.folder / "master-0/history/.logs").touch()
    project.job(STEP)
    app = cluster.answer(project.folder / "job.toml")["app_id"]
    cluster.workers[0].stop()
    assert "not-found/no-log" in project.lake("submit", "--master", cluster.url, "--logs", app).stderr
    cluster.start_worker()
    wait_for("the log", lambda: "committed" in project.lake("submit", "--master", cluster.url, "--logs", app).stdout)


def test_a_forwarded_stream_outlives_the_leader(project: Project, start_cluster: Start) -> None:
    cluster = start_cluster(masters=3, workers=1)
    leader = cluster.leader()
    project.environment["LAKE_MASTER"] = f"lake://{cluster.addresses[(leader + 1) % 3]}"
    project.job('trigger = "1h"\n' + STEP)
    submission, output = uuid.uuid4(), project.folder / "output"
    with output.open("w") as file:
        client = subprocess.Popen([cluster.programs / "lake-submit", "--submission-id", str(submission), project.folder / "job.toml"],
                                  env=project.environment, stderr=file)
    try:
        wait_for("the stream", lambda: "RUNNING" in output.read_text())
        cluster.masters[leader].kill()
        assert project.lake("submit", "--kill", submission).returncode == 0
        assert client.wait(60) == 7, output.read_text()
    finally:
        client.kill()


def test_the_log_of_a_driver_outlives_the_worker_that_is_lost_under_it(project: Project, start_cluster: Start) -> None:
    cluster = start_cluster(workers=1)
    project.job('trigger = "1s"\n' + STEP.replace("range(10)", "ids") + '[[source]]\nname = "ids"\nformat = "csv"\npath = "*.csv"')
    project.write("0.csv", "id\n1\n")
    driver = cluster.detached(project.folder / "job.toml")
    first = wait_for("the log", lambda: project.lake("submit", "--master", cluster.url, "--logs", driver).stdout).splitlines()[0]
    # The leader reads the first line while these rounds pass.
    for version in 1, 2, 3:
        wait_for("a round", (project.path("t") / f"_delta_log/{version:020}.json").exists)
        project.write("next", "id\n1\n").rename(project.folder / f"{version}.csv")
    cluster.workers[0].kill()
    wait_for("the loss", lambda: cluster.status(driver)["state"] == "RELAUNCHING")
    wait_for("the copy", lambda: project.lake("submit", "--master", cluster.url, "--logs", driver).stdout.startswith(first))
