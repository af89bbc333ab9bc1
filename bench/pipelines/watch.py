"""Runs a program while it watches the memory of an engine, and ends an engine that takes too long or fills the disk."""
import contextlib
import itertools
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Sequence
from typing import NamedTuple

from processes import descendants

SAMPLE_SECONDS = 0.01
# To list processes costs much more than to read their sizes, and takes that from the engine's cores.
SAMPLES_PER_LISTING = 20
PAGE_MB = os.sysconf("SC_PAGE_SIZE") / 2**20


class Unfinished(Exception):
    """A run has failed, or was ended at a limit."""


class Watched(NamedTuple):
    output: str
    # By `time.monotonic`.
    ended: float
    peak_mb: float


class Watch(NamedTuple):
    """The engine is all processes below this one, but for `others`."""
    folder: pathlib.Path
    max_seconds: float
    # By which the free space of the disk of `folder` may shrink.
    max_bytes: int
    others: frozenset[int] = frozenset()

    def run(self, command: Sequence[object], environment: dict[str, str], *, is_engine: bool = True) -> Watched:
        """The memory of the program itself counts only if it `is_engine`."""
        with tempfile.TemporaryFile("w+") as output, tempfile.TemporaryFile("w+", errors="replace") as errors:
            process = subprocess.Popen([str(part) for part in command], stdout=output, stderr=errors, cwd=self.folder,
                                       env=os.environ | environment)
            try:
                peak_mb = self.wait(process, self.others if is_engine else self.others | {process.pid})
            except BaseException:
                for pid in set(descendants(os.getpid())) - self.others:
                    with contextlib.suppress(ProcessLookupError):
                        os.kill(pid, signal.SIGKILL)
                process.wait()
                raise
            output.seek(0)
            errors.seek(0)
            if process.returncode:
                raise Unfinished(f"exit code {process.returncode}: {' '.join(errors.read().split())[-400:]}")
            return Watched(output.read(), time.monotonic(), peak_mb)

    def wait(self, process: subprocess.Popen[bytes], uncounted: frozenset[int]) -> float:
        """Returns the most memory that the engine's processes had together."""
        deadline, free = time.monotonic() + self.max_seconds, shutil.disk_usage(self.folder).free
        peak_mb, pids = 0.0, set[int]()
        for sample in itertools.count():
            if process.poll() is not None:
                break
            if sample % SAMPLES_PER_LISTING == 0:
                pids = set(descendants(os.getpid())) - uncounted
                if time.monotonic() > deadline:
                    raise Unfinished(f"ended after {self.max_seconds:.0f} s")
                if free - shutil.disk_usage(self.folder).free > min(self.max_bytes, free // 2):
                    raise Unfinished(f"ended after it had taken {min(self.max_bytes, free // 2) / 2**30:.1f} GiB of the disk")
            peak_mb = max(peak_mb, sum(map(anonymous_mb, pids)))
            time.sleep(SAMPLE_SECONDS)
        return peak_mb


def anonymous_mb(pid: int) -> float:
    """Resident memory without mapped files: the code that the processes of a cluster share, and the data that Polars maps."""
    with contextlib.suppress(OSError):
        _, resident, mapped, *_ = map(int, pathlib.Path(f"/proc/{pid}/statm").read_text().split())
        return (resident - mapped) * PAGE_MB
    return 0.0
