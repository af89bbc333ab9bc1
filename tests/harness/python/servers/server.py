"""What all servers share: a process with a log, which a test can kill and start again on the same ports and data."""
import abc
import os
import pathlib
import subprocess
import sys
import urllib.request
from collections.abc import Mapping, Sequence
from typing import Self

from processes import ended_on_failure
from waiting import waiter

# These runs are short, and the optimising compiler would take a core from the tests.
JAVA_OPTIONS = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]
JAVA = ["java", *JAVA_OPTIONS]
# Also when a signal ends a test. The kernel watches the starting thread, so that thread must outlive the server.
ENDS_WITH_PARENT = ["setpriv", "--pdeathsig", "KILL"]

wait_for = waiter(240, 0.1)
loopback = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Server(abc.ABC):
    """Runs within a `with` block. `folder` is its working directory, and gets its data and `log`."""

    def __init__(self, folder: pathlib.Path) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self.folder, self.log = folder, folder / "log"
        self.environment: dict[str, str] = {}
        self.process: subprocess.Popen[bytes] | None = None

    @abc.abstractmethod
    def command(self) -> Sequence[object]: ...

    @abc.abstractmethod
    def is_ready(self) -> bool: ...

    @property
    def pid(self) -> int:
        assert self.process
        return self.process.pid

    def start(self) -> None:
        """Returns when clients can connect. The log of an earlier start is replaced."""
        with self.log.open("w") as log:
            process = self.process = subprocess.Popen([*ENDS_WITH_PARENT, *map(str, self.command())], cwd=self.folder, stdin=subprocess.DEVNULL,
                                                      stdout=log, stderr=log, env=os.environ | self.environment)
        name = type(self).__name__
        wait_for(f"{name}; see {self.log}", lambda: process.poll() is not None or self.is_ready())
        if process.poll() is not None:
            sys.exit("\n".join([f"{name} ended before it was ready:", *self.log.read_text(errors="replace").splitlines()[-20:]]))

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()
            self.process = None

    def has_logged(self, text: str) -> bool:
        return text.encode() in self.log.read_bytes()

    def __enter__(self) -> Self:
        with ended_on_failure(self):
            self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()


def responds(url: str) -> bool:
    """Whether a GET succeeds."""
    try:
        with loopback.open(url, timeout=10):
            return True
    except OSError:
        return False


def write_properties(path: pathlib.Path, properties: Mapping[str, object]) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text("".join(f"{key}={value}\n" for key, value in properties.items()))
