"""`lake up` starts three daemons, and none outlives it."""
import os
import pathlib
import signal
import socket

import lake_up
import psycopg
import pytest

import processes


def is_running(pid):
    stat = pathlib.Path(f"/proc/{pid}/stat")
    try:
        return stat.read_text().rpartition(") ")[2][0] != "Z"
    except OSError:
        return False


def daemons(lake):
    """By the names of their logs."""
    children = "".join(file.read_text() for file in pathlib.Path(f"/proc/{lake.process.pid}/task").glob("*/children"))
    return {pathlib.Path(f"/proc/{pid}/fd/2").readlink().stem: int(pid) for pid in children.split()}


@pytest.mark.parametrize("ending", [signal.SIGINT, signal.SIGHUP, signal.SIGKILL])
def test_the_daemons_end_with_it_and_their_tables_stay(tmp_path, ending):
    with lake_up.start(tmp_path) as lake:
        assert lake.output.read_text().count("http://") == 1
        psycopg.connect(lake.printed(r"(postgresql://\S+)"), user="me", autocommit=True).execute("CREATE TABLE t AS SELECT 7 AS n")
        started = daemons(lake)
        assert set(started) == {"gateway", "master", "worker"}
        # As a terminal sends it.
        os.killpg(lake.process.pid, ending)
        assert lake.process.wait(60) == (-ending if ending == signal.SIGKILL else 0)
        processes.wait_for("their end", lambda: not any(map(is_running, started.values())))
    with lake_up.start(tmp_path) as again:
        assert psycopg.connect(again.printed(r"(postgresql://\S+)"), user="me").execute("SELECT n FROM t").fetchall() == [(7,)]


def test_a_daemon_that_dies_is_named_and_ends_the_others(tmp_path):
    with lake_up.start(tmp_path) as lake:
        started = daemons(lake)
        os.kill(started["gateway"], signal.SIGKILL)
        assert lake.process.wait(60) != 0
        assert "the gateway has ended" in lake.output.read_text() and "gateway.log" in lake.output.read_text()
        assert not any(map(is_running, started.values()))


def test_a_port_that_was_asked_for_is_not_replaced(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = str(taken.getsockname()[1])
        lake = lake_up.LakeUp(tmp_path, "--port", port)
        assert lake.process.wait(60) != 0
    assert "the master did not start" in lake.output.read_text() and port in lake.output.read_text()
