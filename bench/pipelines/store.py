"""An S3 store that seems far away: MinIO, behind a proxy that delays each request and counts them."""
import collections
import contextlib
import os
import pathlib
import socket
import socketserver
import threading
import time
from collections.abc import Iterator
from typing import NamedTuple

from servers.stores import Minio

DELAY_SECONDS = 0.03
BUCKET = "bench"
CHUNK_BYTES = 1 << 20


class Requests:
    """What the proxy has seen in one run."""

    def __init__(self) -> None:
        self.by_method: collections.Counter[str] = collections.Counter()
        self.first_at: float | None = None
        self.most_at_once = 0
        self.waiting = 0
        self.lock = threading.Lock()

    def delay(self, method: str) -> None:
        with self.lock:
            self.by_method[method] += 1
            self.first_at = self.first_at or time.monotonic()
            self.waiting += 1
            self.most_at_once = max(self.most_at_once, self.waiting)
        time.sleep(DELAY_SECONDS)
        with self.lock:
            self.waiting -= 1


class DelayingProxy(socketserver.ThreadingTCPServer):
    """For HTTP/1.1 whose requests have a `Content-Length` or no body. It limits neither the bandwidth nor the connections."""
    daemon_threads = True
    request_queue_size = 1024

    def __init__(self, target: str) -> None:
        super().__init__(("127.0.0.1", 0), Connection)
        host, port = target.rsplit(":", 1)
        self.target = (host, int(port))
        self.requests = Requests()


class Connection(socketserver.StreamRequestHandler):
    disable_nagle_algorithm = True
    server: DelayingProxy

    def handle(self) -> None:
        # A client may hang up at any time.
        with contextlib.suppress(OSError), socket.create_connection(self.server.target) as target:
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, True)
            threading.Thread(target=self.pass_answers, args=[target], daemon=True).start()
            try:
                while head := self.read_head():
                    self.pass_request(head, target)
            finally:
                target.shutdown(socket.SHUT_RDWR)

    def read_head(self) -> list[bytes]:
        """The lines up to the empty one; none when the client has gone."""
        lines = []
        for line in self.rfile:
            lines.append(line)
            if line == b"\r\n":
                return lines
        return []

    def pass_request(self, head: list[bytes], target: socket.socket) -> None:
        self.server.requests.delay(head[0].split()[0].decode())
        target.sendall(b"".join(head))
        left = next((int(line.split(b":")[1]) for line in head if line.lower().startswith(b"content-length:")), 0)
        while left and (chunk := self.rfile.read(min(left, CHUNK_BYTES))):
            target.sendall(chunk)
            left -= len(chunk)

    def pass_answers(self, target: socket.socket) -> None:
        buffer = memoryview(bytearray(CHUNK_BYTES))
        with contextlib.suppress(OSError):
            while size := target.recv_into(buffer):
                self.connection.sendall(buffer[:size])
            self.connection.shutdown(socket.SHUT_RDWR)


class Store(NamedTuple):
    server: Minio
    proxy: DelayingProxy

    @property
    def near(self) -> dict[str, str]:
        """The variables for the server itself."""
        return self.server.variables

    @property
    def far(self) -> dict[str, str]:
        """The variables for the proxy."""
        # Sail documents the shorter name.
        return self.near | dict.fromkeys(["AWS_ENDPOINT_URL", "AWS_ENDPOINT"], f"http://127.0.0.1:{self.proxy.server_address[1]}")


@contextlib.contextmanager
def distant_store(folder: pathlib.Path) -> Iterator[Store]:
    with Minio(folder, [BUCKET]) as server, DelayingProxy(server.address) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        try:
            yield Store(server, proxy)
        finally:
            proxy.shutdown()


@contextlib.contextmanager
def without_own_account() -> Iterator[None]:
    """Hides the user's variables `AWS_…`, so that none of them sends a program to another store."""
    hidden = {name: os.environ.pop(name) for name in list(os.environ) if name.startswith("AWS_")}
    try:
        yield
    finally:
        os.environ.update(hidden)
