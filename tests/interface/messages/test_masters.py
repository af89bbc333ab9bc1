"""Commands that call a master."""
import contextlib
import json
import os
import pathlib
import pty
import socket
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest
from project import PROGRAMS, TIMEOUT_SECONDS, Project
from waiting import waiter

import processes

JOB = '[[table]]\nname = "a.b"\nmode = "overwrite"\nsql = "SELECT 1 AS n"\n'
wait_for = waiter(TIMEOUT_SECONDS, 0.02)


@pytest.fixture
def port(project: Project) -> int:
    """The port at which the project's commands look for a master."""
    port = processes.free_port()
    project.environment["LAKE_MASTER"] = f"lake://127.0.0.1:{port}"
    project.job(JOB)
    return port


@contextlib.contextmanager
def master(project: Project, port: int) -> Iterator[processes.Daemon]:
    """One that takes calls with a token only, and leaves one for the project."""
    command = [PROGRAMS / "lake-master", "-h", "127.0.0.1", "-p", port, "--webui-port", 0, "--rest-port", 0, "--security", "required",
               "--data-dir", project.folder / "master"]
    daemon = processes.Daemon(command, project.folder / "master.log", project.environment)
    try:
        daemon.listening("grpc")
        yield daemon
    finally:
        daemon.kill()


@contextlib.contextmanager
def started(project: Project, *words: str) -> Iterator[subprocess.Popen[str]]:
    with subprocess.Popen([PROGRAMS / "lake", "submit", *words], cwd=project.folder, env=project.environment, text=True,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as command:
        try:
            yield command
        finally:
            command.kill()


def has_connection(port: int) -> bool:
    sockets = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()]
    return any(fields[2].endswith(f":{port:04X}") and fields[3] == "01" for fields in sockets)


def on_terminal(project: Project, *command: object) -> str:
    """What the command prints when its standard output is a terminal."""
    screen, terminal = pty.openpty()
    with open(screen, "rb", buffering=0) as shown:
        with open(terminal, "wb") as output:
            subprocess.run(list(map(str, command)), env=project.environment, stdout=output, check=True, timeout=TIMEOUT_SECONDS)
        printed = b""
        # Linux ends a terminal with an error.
        with contextlib.suppress(OSError):
            while part := shown.read(4096):
                printed += part
    return printed.decode()


def test_a_new_master_answers_only_when_it_has_left_its_token(project: Project, port: int) -> None:
    def has_answer() -> bool:
        with contextlib.suppress(ConnectionRefusedError), socket.create_connection(("127.0.0.1", port), TIMEOUT_SECONDS) as connection:
            connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
            return bool(connection.recv(1))
        return False

    def has_token_at_first_answer() -> bool:
        waiter(TIMEOUT_SECONDS, 0.002)("an answer", has_answer)
        return (project.folder / f"config/lake/local/{port}.token").exists()

    with ThreadPoolExecutor() as threads:
        found = threads.submit(has_token_at_first_answer)
        with master(project, port):
            assert found.result()


def test_a_waiting_submission_takes_the_token_of_a_master_that_starts_meanwhile(project: Project, port: int) -> None:
    with started(project, "--no-wait", "job.toml") as submit:
        assert submit.stderr and any("waiting for a master" in line for line in submit.stderr)
        with master(project, port):
            output, errors = submit.communicate(timeout=TIMEOUT_SECONDS)
    assert submit.returncode == 0 and output.startswith("driver-"), errors


@pytest.mark.parametrize("words", [("--no-wait", "job.toml"), ("--list",)])
def test_a_token_that_is_left_after_the_port_has_opened_is_taken(project: Project, port: int, words: tuple[str, ...]) -> None:
    with master(project, port) as daemon:
        token = project.folder / f"config/lake/local/{port}.token"
        hidden = token.rename(project.folder / "hidden")
        daemon.freeze()
        with started(project, *words) as command:
            wait_for("a connection", lambda: has_connection(port))
            hidden.rename(token)
            daemon.wake()
            _, errors = command.communicate(timeout=TIMEOUT_SECONDS)
    assert command.returncode == 0, errors


def test_a_grant_takes_a_path(project: Project, port: int) -> None:
    def token(*words: str) -> subprocess.CompletedProcess[str]:
        return project.lake("submit", "token", *words)

    (project.folder / "landing").mkdir()
    with master(project, port):
        assert token("create", "--role", "submit", "--name", "x").returncode == 0
        for place in "/srv/lake", "landing":
            assert token("grant", "write", place, "--to", "x").returncode == 0
        for place in "s3:/lake", "/srv/a#old", "/srv/a/../b":
            assert "invalid-job/place" in token("grant", "write", place, "--to", "x").stderr
        assert {"file:///srv/lake", f"file://{project.folder}/landing"} <= set(token("list").stdout.split())
        assert token("withdraw", "/srv/lake", "--from", "x").returncode == 0
        assert "/srv/lake" not in token("list").stdout


def test_a_status_is_text_on_a_terminal_and_as_in_spark_for_programs(project: Project) -> None:
    with processes.Cluster(project.folder / "cluster", workers=1, memory="1g", programs=PROGRAMS) as cluster:
        project.environment["LAKE_MASTER"] = cluster.url
        project.write("in.csv", "id,amount\n7,n/a\n")
        project.job(JOB + '[[source]]\nname = "s"\nformat = "csv"\npath = "in.csv"\n'
                    '[[table]]\nname = "a.c"\nmode = "overwrite"\nsql = "SELECT n, id, CAST(amount AS int) AS amount FROM a.b, s"\n')
        driver = json.loads(project.lake("submit", "--output", "json", "job.toml").stdout)["driver_id"]
        text = on_terminal(project, PROGRAMS / "lake", "submit", "--status", driver)
        lines = [line.split() for line in text.splitlines()]
        assert ["state", "FAILED"] in lines and ["a.b", "committed,", "1", "row"] in lines and "{" not in text, text
        assert "column 'amount' of s, for example in the row with id = '7'" in text
        assert on_terminal(project, PROGRAMS / "lake", "submit", "--kill", driver).strip() == f"{driver} has already ended as FAILED"

        assert json.loads(project.lake("submit", "--status", driver).stdout)["driverState"] == "FAILED"
        os.symlink(PROGRAMS / "lake", project.folder / "spark-submit")
        as_spark = on_terminal(project, project.folder / "spark-submit", "--master", cluster.url, "--status", driver)
        assert json.loads(as_spark)["driverState"] == "FAILED"

        project.job(JOB + '[[endpoint]]\npath = "e"\nsql = "SELECT nothing FROM a.b"\n')
        finished = project.lake("submit", "job.toml")
        assert finished.returncode == 0 and "warning: endpoint e" in finished.stderr, finished.stderr
