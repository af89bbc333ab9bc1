"""A server of Sail on this host, for the sections that are measured beside it."""
import contextlib
import os
import pathlib
import socket
import subprocess
import sys
from collections.abc import Iterator

from processes import free_port, wait_for


@contextlib.contextmanager
def sail_server(program: pathlib.Path, mode: str, variables: dict[str, str] | None = None) -> Iterator[str]:
    """Gives the address. In the mode `local-cluster` it has two one-slot workers, in `local` none."""
    port = free_port()
    environment = os.environ | (variables or {}) | {
        "SAIL_MODE": mode, "SAIL_CLUSTER__WORKER_INITIAL_COUNT": "2", "SAIL_CLUSTER__WORKER_MAX_COUNT": "2",
        "SAIL_CLUSTER__WORKER_TASK_SLOTS": "1", "RUST_LOG": "error",
    }
    server = subprocess.Popen([program, "spark", "server", "--port", str(port)], env=environment)
    try:
        wait_for("the server to listen", lambda: listens(port, server), 60)
        yield f"127.0.0.1:{port}"
    finally:
        server.kill()
        server.wait()


def listens(port: int, server: subprocess.Popen[bytes]) -> bool:
    if server.poll() is not None:
        sys.exit(f"the server ended with {server.returncode}")
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0
