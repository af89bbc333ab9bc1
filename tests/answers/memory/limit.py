"""The limit that a container would put on a process."""
import contextlib
import pathlib
import subprocess
import threading
import uuid

from processes import wait_for
from query import MB

HEADROOM = 1.25
SAMPLE_SECONDS = 0.01
CGROUPS = pathlib.Path("/sys/fs/cgroup")


class Limit:
    """A control group if one can be made, and a thread that samples the resident memory and ends the process above the limit.

    Samples leave out the pages of the program's file, which the kernel drops before it ends a process."""

    def __init__(self, memory_mb: int) -> None:
        self.memory_mb = memory_mb
        self.group = create_group()
        # The process must be started by this command.
        self.prefix = ["sh", "-c", 'echo $$ >"$0" && exec "$@"', str(self.group / "cgroup.procs")] if self.group else []
        self.allowed_bytes = self.current_bytes = self.peak_bytes = 0
        self.closed = threading.Event()

    def enforce(self, process: subprocess.Popen[str]) -> None:
        """Takes the present size of the process as its idle size."""
        self.allowed_bytes = int(HEADROOM * self.memory_mb * MB) + status_bytes(process.pid, "VmRSS")
        self.current_bytes = status_bytes(process.pid, "RssAnon")
        settings = {"memory.max": self.allowed_bytes, "memory.swap.max": 0,
                    "memory.limit_in_bytes": self.allowed_bytes, "memory.swappiness": 0}
        for name, value in settings.items():
            if self.group and (self.group / name).exists():
                (self.group / name).write_text(str(value))
        threading.Thread(target=self.sample, args=(process,), daemon=True).start()

    def sample(self, process: subprocess.Popen[str]) -> None:
        while not self.closed.wait(SAMPLE_SECONDS):
            self.current_bytes = status_bytes(process.pid, "RssAnon")
            self.peak_bytes = max(self.peak_bytes, self.current_bytes)
            if self.current_bytes > self.allowed_bytes:
                process.kill()

    def reset_peak(self) -> int:
        self.peak_bytes = self.current_bytes
        return self.peak_bytes

    def has_killed(self) -> bool:
        files = [self.group / name for name in ("memory.events", "memory.oom_control")] if self.group else []
        events = dict(line.split() for file in files if file.exists() for line in file.read_text().splitlines())
        return events.get("oom_kill", "0") != "0" or self.peak_bytes > self.allowed_bytes

    def close(self) -> None:
        """After the end of the process."""
        self.closed.set()
        if group := self.group:
            def is_removed() -> bool:
                with contextlib.suppress(OSError):
                    group.rmdir()
                return not group.exists()
            wait_for(f"the end of the processes in {group}", is_removed)


def create_group() -> pathlib.Path | None:
    """Changes no existing group."""
    group = parent_group() / f"lake-memory-{uuid.uuid4().hex[:12]}"
    with contextlib.suppress(OSError):
        group.mkdir()
        if (group / "memory.max").exists() or (group / "memory.limit_in_bytes").exists():
            return group
        group.rmdir()
    return None


def parent_group() -> pathlib.Path:
    paths = dict(line.split(":", 2)[1:] for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines())
    if "memory" in paths:
        return CGROUPS / "memory" / paths["memory"].lstrip("/")
    # In version 2, only the root may have both processes and children with limits.
    own = CGROUPS / paths.get("", "").lstrip("/")
    return own if own == CGROUPS else own.parent


def status_bytes(pid: int, name: str) -> int:
    """0 once the process has ended."""
    with contextlib.suppress(OSError):
        for line in pathlib.Path(f"/proc/{pid}/status").read_text().splitlines():
            if line.startswith(f"{name}:"):
                return int(line.split()[1]) * 1024
    return 0
