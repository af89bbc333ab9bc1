"""Shuffles are compressed between hosts, outlive broken connections, and move to a peer when their worker leaves."""
import contextlib
import os
import pathlib
import re
import socket
import threading
from collections.abc import Callable, Iterator
from typing import Any

import duckdb
import pytest
from project import Project

import processes

# The padding makes the scan worth two cores.
ROWS = """SELECT i AS id, nullif(i * 7919 % 1000, 7) AS k, sha256(i::text) AS code, nullif(i % 3, 2) = 0 AS flag,
    (i - 500)::decimal(12, 2) AS price, i / 7 AS ratio, date '2020-01-01' + (i % 900)::int AS day, encode('é' || i % 50) AS bytes,
    nullif(repeat('ü', i % 9), '') AS word, if(i % 5 = 0, NULL, [i % 7, NULL]) AS list, {'a': i % 4, 'b': repeat('x', i % 20)} AS pair,
    i || repeat(' ', 1300) AS padding FROM range({}) t(i)"""
# Every other column of every row is shuffled, and each row counts in the answer.
QUERY = ("SELECT * FROM (SELECT id, k, code, flag, price, ratio, day, bytes, word, list, pair, sum(id) OVER (PARTITION BY k) AS total "
         "FROM facts WHERE padding LIKE '% ') WHERE (id + total) % 49 = 0")
# A FetchBlocks with a block of the kind SORTED_PARTITION, which tasks ask for and handovers do not.
TASK_FETCH = re.compile(rb"lake-fetch-blocks.*\x18\x02", re.DOTALL)
SECONDS = 120


class Relay:
    """Stands before the Flight port of a worker."""

    def __init__(self, host: str) -> None:
        self.listener = socket.create_server((host, 0))
        self.target = ("127.0.0.1", 0)
        self.cut_after_bytes = float("inf")
        self.cuts = self.slowed_bytes = 0
        self.slows_tasks = False
        self.closed, self.plugged = threading.Event(), threading.Event()
        self.plugged.set()
        threading.Thread(target=self.accept, daemon=True).start()

    def close(self) -> None:
        self.closed.set()
        with self.listener, contextlib.suppress(OSError):
            self.listener.shutdown(socket.SHUT_RDWR)

    @contextlib.contextmanager
    def unplugged(self) -> Iterator[None]:
        """The first connection ends the pending accept, and the second fills the backlog."""
        self.plugged.clear()
        with socket.create_connection(self.listener.getsockname()), socket.create_connection(self.listener.getsockname()):
            self.listener.listen(0)
            yield
        self.listener.listen()
        self.plugged.set()

    def accept(self) -> None:
        with contextlib.suppress(OSError):
            while self.plugged.wait():
                threading.Thread(target=self.answer, args=[self.listener.accept()[0]], daemon=True).start()

    def answer(self, reader: socket.socket) -> None:
        requests, sent = bytearray(), 0
        with contextlib.suppress(OSError), reader, socket.create_connection(self.target) as worker:
            threading.Thread(target=self.ask, args=[reader, worker, requests], daemon=True).start()
            while sent < self.cut_after_bytes and not self.closed.is_set() and (data := worker.recv(8191)):
                self.plugged.wait()
                reader.sendall(data)
                sent += len(data)
                if self.slows_tasks and TASK_FETCH.search(bytes(requests)):
                    self.slowed_bytes += len(data)
                    self.closed.wait(0.45 if sent > 100_000 else 0)
            self.cuts += sent >= self.cut_after_bytes
            reader.shutdown(socket.SHUT_RDWR)

    @staticmethod
    def ask(reader: socket.socket, worker: socket.socket, requests: bytearray) -> None:
        with contextlib.suppress(OSError):
            while data := reader.recv(8192):
                requests += data
                worker.sendall(data)
            worker.shutdown(socket.SHUT_WR)


class Hosts:
    """Workers that their peers reach through relays."""

    def __init__(self, project: Project, cluster: processes.Cluster, facts: pathlib.Path) -> None:
        self.project, self.cluster, self.facts = project, cluster, facts
        self.relays: list[Relay] = []

    def add(self, *hosts: str) -> None:
        for host in hosts:
            relay = Relay(host)
            self.relays.append(relay)
            self.cluster.worker_options = ["--advertise-host", host, "--advertise-flight-port", relay.listener.getsockname()[1],
                                           "--drain-timeout", f"{SECONDS}s"]
            relay.target = ("127.0.0.1", int(self.cluster.start_worker().listening("flight")["flight"].rpartition(":")[2]))
            self.cluster.wait_for_workers(len(self.relays))

    def total(self, metric: str) -> float:
        return float(sum(worker.metric(f"lake_worker_{metric}") for worker in self.cluster.workers if worker.runs()))

    @contextlib.contextmanager
    def running(self, setting: str = "", failure: str = "") -> Iterator[None]:
        """The run must give DuckDB's rows. A task fails only if `failure` has a part of its message."""
        table = f"out.t{len(self.cluster.listed())}"
        self.project.job(f"""
            speculation = false
            {setting}
            [[source]]
            name = "facts"
            format = "parquet"
            path = "{self.facts}"
            [[table]]
            name = "{table}"
            mode = "overwrite"
            sql = "{QUERY}"
            """, root=str(self.project.folder / "warehouse"))
        client = self.cluster.client(self.project.folder / "job.toml", "--deploy-mode", "client")
        try:
            yield
            output = client.communicate(timeout=SECONDS)
        finally:
            client.kill()
        assert client.returncode == 0, output
        expected = duckdb.execute(f"WITH facts AS (FROM '{self.facts}/*.parquet') {QUERY} ORDER BY id")
        assert self.project.rows(table) == expected.fetchall()
        assert (self.total('tasks_total{outcome="failed"}') > 0) == bool(failure)
        assert failure in (self.cluster.folder / "master-0.log").read_text()

    def sent_bytes(self, setting: str = "") -> float:
        before = self.total("shuffle_served_bytes_total")
        with self.running(setting):
            pass
        return self.total("shuffle_served_bytes_total") - before

    def drain(self, number: int) -> None:
        self.cluster.workers[number].process.terminate()
        assert self.cluster.workers[number].process.wait(SECONDS) == 0


@pytest.fixture(scope="module")
def facts(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    path = tmp_path_factory.mktemp("facts")
    for first in [0, 15000]:
        rows = ROWS.replace("{}", f"{first}, {first + 15000}")
        duckdb.execute(f"COPY ({rows}) TO '{path}/{first}.parquet' (COMPRESSION uncompressed)")
    return path


@pytest.fixture
def hosts(project: Project, start_cluster: Callable[..., Any], facts: pathlib.Path) -> Iterator[Hosts]:
    hosts = Hosts(project, start_cluster(workers=0), facts)
    yield hosts
    for relay in hosts.relays:
        relay.close()


def test_one_host_compresses_only_on_request(hosts: Hosts) -> None:
    hosts.add("127.0.0.1", "127.0.0.1")
    assert 0 < 2 * hosts.sent_bytes("engine.shuffle_compression = true") < hosts.sent_bytes()


def test_two_hosts_compress_and_resume_broken_streams(hosts: Hosts) -> None:
    hosts.add("127.0.0.1", "127.0.0.2")
    written = []
    for setting in ["", "engine.shuffle_compression = false"]:
        for relay in hosts.relays:
            relay.cut_after_bytes, relay.cuts = 900_000 if setting else 200_000, 0
        hosts.sent_bytes(setting)
        assert all(relay.cuts > 0 for relay in hosts.relays)
        written.append(hosts.total("shuffle_written_bytes_total"))
    assert 2 * written[0] < written[1] - written[0]


def test_a_port_that_drops_connections_is_named_as_unreachable(hosts: Hosts) -> None:
    hosts.add("127.0.0.1")
    # With a full backlog, the kernel answers no further connection.
    with socket.create_server(("127.0.0.1", 0), backlog=0) as full, socket.create_connection(full.getsockname()):
        port = full.getsockname()[1]
        hosts.cluster.worker_options = ["--advertise-flight-port", port]
        hosts.cluster.start_worker()
        hosts.cluster.wait_for_workers(2)
        with hosts.running(failure=f"127.0.0.1:{port}: the port cannot be reached"):
            pass


def test_a_reader_waits_out_a_pause_of_its_holder(hosts: Hosts) -> None:
    hosts.add("127.0.0.1", "127.0.0.1")
    slow, (holder, reader) = hosts.relays[0], hosts.cluster.workers
    slow.slows_tasks = True
    with hosts.running():
        processes.wait_for("a reader in the middle of a block", lambda: slow.slowed_bytes > 100_000, SECONDS)
        holder.freeze()
        # A slow reader would otherwise begin to count the silence before the leader does.
        processes.wait_for("the silence", lambda: "worker silent" in (hosts.cluster.folder / "master-0.log").read_text())
        with slow.unplugged():
            processes.wait_for("the pause", lambda: "fetch paused" in pathlib.Path(reader.log.name).read_text())
            slow.slows_tasks = False
            holder.wake()


def test_a_file_that_is_cut_short_during_a_fetch_is_made_again(hosts: Hosts) -> None:
    hosts.add("127.0.0.1", "127.0.0.1")
    slow = hosts.relays[0]
    slow.slows_tasks = True
    with hosts.running(failure="cannot fetch the output of stage"):
        processes.wait_for("a reader in the middle of a block", lambda: slow.slowed_bytes > 100_000, SECONDS)
        file, = hosts.cluster.work_dir(0).rglob("data.arrow")
        os.truncate(file, 1000)
        slow.cut_after_bytes, slow.slows_tasks = 400_000, False


def test_a_running_reader_follows_its_input_over_two_handovers_and_a_new_leader(hosts: Hosts) -> None:
    hosts.add("127.0.0.1", "127.0.0.1")
    slow, cluster = hosts.relays[0], hosts.cluster
    slow.slows_tasks = True
    with hosts.running():
        processes.wait_for("a reader in the middle of a block", lambda: slow.slowed_bytes > 100_000, SECONDS)
        written = cluster.workers[1].metric("lake_worker_shuffle_written_bytes_total")
        hosts.add("127.0.0.1")
        hosts.drain(0)
        assert cluster.workers[2].metric("lake_worker_outputs_taken_over_total") == 1
        cluster.daemons[0].kill()
        cluster.start_master(0)
        processes.wait_for("the new leader", lambda: "query re-attached" in (cluster.folder / "master-0.log").read_text(), SECONDS)
        hosts.drain(2)
        assert hosts.total("outputs_taken_over_total") == hosts.total("tasks_running") == 1
        slow.close()
    assert hosts.total("shuffle_written_bytes_total") == written
    processes.wait_for("the removal of the copies", lambda: not any((cluster.work_dir(1) / "shuffle").iterdir()))


@pytest.mark.fault_points
def test_another_peer_takes_an_output_that_the_first_cannot_write(hosts: Hosts, tmp_path: pathlib.Path) -> None:
    hosts.add("127.0.0.1", "127.0.0.1")
    slow, cluster = hosts.relays[0], hosts.cluster
    slow.slows_tasks = True
    point = processes.Point(tmp_path / "points", "handover-write", "fail")
    with hosts.running():
        processes.wait_for("a reader in the middle of a block", lambda: slow.slowed_bytes > 100_000, SECONDS)
        cluster.environment = point.environment
        hosts.add("127.0.0.1", "127.0.0.1")
        hosts.drain(0)
        assert point.fired() == [cluster.workers[3].process.pid]
        assert not any(path.is_file() for path in (cluster.work_dir(3) / "shuffle").rglob("*"))
        slow.close()
    assert cluster.workers[2].metric("lake_worker_shuffle_served_bytes_total") > 0
    assert cluster.workers[2].metric("lake_worker_tasks_total") == 0
