"""Runs jobs side by side, and ends all that they have started. Edge."""
import collections
import contextlib
import os
import pathlib
import signal
import subprocess
import tempfile
import time
import uuid
from collections.abc import Callable, Iterator

from .jobs import Job, Result, command_line, libtest_results, suite_result

POLL_SECONDS = 0.02
LOAD_SAMPLE_SECONDS = 0.4
MAX_JOBS_PER_CORE = 4
# For a suite to remove its containers, namespaces and control groups.
GRACE_SECONDS = 30
# For a PostgreSQL that tests have shared to give back its shared memory.
SERVER_GRACE_SECONDS = 1
# Its value tells the processes of this run from all others.
MARK_VARIABLE = "LAKE_TEST_RUN"


def run_jobs(jobs: list[Job], environment: dict[str, str], report: Callable[[list[Result], str], None]) -> None:
    """Runs a job for each core, and more while half a core is idle, because many tests mostly wait.

    A fixed larger number would starve the tests with deadlines whenever the others compute.
    """
    waiting = collections.deque(jobs)
    running: list[RunningJob] = []
    load = CpuLoad()
    mark = uuid.uuid4().hex
    environment = {**environment, MARK_VARIABLE: mark}
    try:
        while waiting or running:
            slots = len(load.cores) * (MAX_JOBS_PER_CORE if load.sample_idle_cores() >= 0.5 else 1)
            if waiting and has_room(waiting[0], [process.job for process in running], slots):
                job = waiting.popleft()
                try:
                    running.append(RunningJob(job, environment))
                except OSError as error:
                    report([Result(test.name, 0, failed=1) for test in job], f"it does not start: {error}")
                continue
            time.sleep(POLL_SECONDS)
            for process in [process for process in running if process.poll()]:
                results, output = process.finish()
                running.remove(process)
                report(results, output)
                reported = {result.name for result in results}
                if rest := [test for test in process.job if test.name not in reported]:
                    waiting.appendleft(rest)
    finally:
        for process in running:
            signal_session(process.child.pid, signal.SIGINT)
        for process in running:
            process.finish()
        end_marked_processes(mark)


def has_room(job: Job, running: list[Job], slots: int) -> bool:
    return not running or (len(running) < slots and not any(each[0].program.is_exclusive for each in [job, *running]))


class RunningJob:
    def __init__(self, job: Job, environment: dict[str, str]) -> None:
        self.job = job
        self.program = job[0].program
        self.lines: list[tuple[float, str]] = []
        self.has_timed_out = False
        self.started = time.monotonic()
        # A pipe would stay open in a daemon that the job has left behind.
        self.log = tempfile.TemporaryFile("a+b")
        self.offset = 0
        self.child = subprocess.Popen(command_line(job), cwd=self.program.folder, env=environment, stdin=subprocess.DEVNULL,
                                      stdout=self.log, stderr=subprocess.STDOUT, start_new_session=True)

    def poll(self) -> bool:
        """Whether it has ended, or has run out of time."""
        self.read_lines()
        if self.child.poll() is None and self.seconds() > self.program.timeout_s:
            self.has_timed_out = True
            signal_session(self.child.pid, signal.SIGINT)
        return self.has_timed_out or self.child.poll() is not None

    def finish(self) -> tuple[list[Result], str]:
        with contextlib.suppress(subprocess.TimeoutExpired, KeyboardInterrupt):
            self.child.wait(GRACE_SECONDS)
        end_session(self.child.pid)
        status = self.child.wait() or int(self.has_timed_out)
        ending = f"timed out after {self.program.timeout_s:g} s" if self.has_timed_out else f"exit code {status}"
        os.write(self.log.fileno(), f"\n{ending}\n".encode())
        self.read_lines()
        output = "\n".join(line for _, line in self.lines)
        if self.program.is_libtest:
            return list(libtest_results(self.job, self.lines, status, self.seconds())), output
        return [suite_result(self.job[0], output, status, self.seconds())], output

    def read_lines(self) -> None:
        size = os.fstat(self.log.fileno()).st_size
        for line in os.pread(self.log.fileno(), size - self.offset, self.offset).split(b"\n")[:-1]:
            self.lines.append((self.seconds(), line.decode(errors="replace")))
            self.offset += len(line) + 1

    def seconds(self) -> float:
        return time.monotonic() - self.started


class CpuLoad:
    def __init__(self) -> None:
        self.cores = {f"cpu{core}" for core in os.sched_getaffinity(0)}
        self.sampled_at = time.monotonic()
        self.idle_s = self.read_idle_seconds()

    def sample_idle_cores(self) -> float:
        """Zero between two samples, so that the load of one more job is seen before the next one starts."""
        elapsed = time.monotonic() - self.sampled_at
        if elapsed < LOAD_SAMPLE_SECONDS:
            return 0
        before = self.idle_s
        self.sampled_at += elapsed
        self.idle_s = self.read_idle_seconds()
        return (self.idle_s - before) / elapsed

    def read_idle_seconds(self) -> float:
        rows = (line.split() for line in pathlib.Path("/proc/stat").read_text().splitlines())
        # The columns are idle and iowait.
        return sum(int(row[4]) + int(row[5]) for row in rows if row[0] in self.cores) / os.sysconf("SC_CLK_TCK")


def end_session(session: int) -> None:
    deadline = time.monotonic() + SERVER_GRACE_SECONDS
    signal_session(session, signal.SIGINT)
    while any(live_processes(session)) and time.monotonic() < deadline:
        time.sleep(POLL_SECONDS)
    signal_session(session, signal.SIGKILL)


def end_marked_processes(mark: str) -> None:
    """A daemon in a session of its own outlives a suite that was killed."""
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError):
            if f"{MARK_VARIABLE}={mark}".encode() in pathlib.Path(f"/proc/{pid}/environ").read_bytes().split(b"\0"):
                os.kill(int(pid), signal.SIGKILL)


def signal_session(session: int, number: signal.Signals) -> None:
    for pid in live_processes(session):
        with contextlib.suppress(OSError):
            os.kill(pid, number)


def live_processes(session: int) -> Iterator[int]:
    """Drivers and programs have process groups of their own, but stay in the session of their job."""
    for pid in (int(name) for name in os.listdir("/proc") if name.isdigit()):
        with contextlib.suppress(OSError):
            if os.getsid(pid) == session and "State:\tZ" not in pathlib.Path(f"/proc/{pid}/status").read_text():
                yield pid
