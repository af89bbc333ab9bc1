"""Tests, the processes that run them, and what their output means. Pure."""
import dataclasses
import itertools
import pathlib
import re
from collections.abc import Iterator

from .tiers import Tier

# Unit tests of one process share its start and its servers. More of them would leave a core idle at the end of a run.
MAX_BATCH_TESTS = 40
MAX_BATCH_SECONDS = 15
RESULT_LINE = r"test (.+?)(?: - should panic)? +\.\.\. "


@dataclasses.dataclass(frozen=True)
class Program:
    name: str
    command: tuple[str, ...]
    folder: pathlib.Path
    timeout_s: float
    # It has the command line and the output of Rust's test harness.
    is_libtest: bool = False
    is_batched: bool = False
    is_exclusive: bool = False


@dataclasses.dataclass(frozen=True)
class Test:
    program: Program
    # What selects it on the program's command line; empty for a whole program.
    selector: str
    tier: Tier
    # Why this host cannot run it.
    obstacle: str = ""

    @property
    def name(self) -> str:
        return f"{self.program.name}::{self.selector}" if self.selector else self.program.name


@dataclasses.dataclass(frozen=True)
class Result:
    """A suite counts each of its own tests."""
    name: str
    seconds: float
    passed: int = 0
    failed: int = 0
    skipped: int = 0
    # What a suite says that it has left out.
    omissions: tuple[str, ...] = ()
    # The failed tests of pytest, each with the first line of its reason.
    failures: tuple[str, ...] = ()


# The tests of one process.
Job = list[Test]


def plan_jobs(tests: list[Test], durations: dict[str, float]) -> list[Job]:
    """The longest come first, by the durations of the last run, and exclusive ones last."""
    def seconds(test: Test) -> float:
        return durations.get(test.name, 0.1 if test.program.is_batched else 5 if test.program.is_libtest else 60)

    jobs: list[Job] = []
    for program, group in itertools.groupby(tests, lambda test: test.program):
        job: Job = []
        for test in group:
            if job and (not program.is_batched or len(job) == MAX_BATCH_TESTS or sum(map(seconds, [*job, test])) > MAX_BATCH_SECONDS):
                jobs.append(job)
                job = []
            job.append(test)
        jobs.append(job)
    return sorted(jobs, key=lambda job: (job[0].program.is_exclusive, -sum(map(seconds, job))))


def command_line(job: Job) -> list[str]:
    options = ["--test-threads=1", "--color=never", "--exact"] if job[0].program.is_libtest else []
    return [*job[0].program.command, *options, *(test.selector for test in job if test.selector)]


def libtest_results(job: Job, lines: list[tuple[float, str]], status: int, seconds: float) -> Iterator[Result]:
    """`lines` have the seconds since the start of the process. After a crash only the test that ran gets a result."""
    by_selector = {test.selector: test for test in job}
    started = {match[1]: at for at, line in lines if (match := re.match(RESULT_LINE, line)) and match[1] in by_selector}
    if not started:
        yield from (Result(test.name, seconds, failed=1) for test in job)
        return
    # A child process of a test may print into the line of its result, so failures are taken from the list at the end.
    failures = {line.strip() for _, line in lines if status != 0 and line.startswith("    ")} & started.keys()
    if not any(line.startswith("test result: ") for _, line in lines) or (status != 0 and not failures):
        yield Result(by_selector[list(started)[-1]].name, seconds, failed=1)
        return
    previous = 0.0
    for selector, at in started.items():
        has_failed = selector in failures
        yield Result(by_selector[selector].name, at - previous, passed=int(not has_failed), failed=int(has_failed))
        previous = at


def suite_result(test: Test, output: str, status: int, seconds: float) -> Result:
    """The counts of pytest's last line. Any other program is one test. The exit code decides."""
    summaries = re.findall(r"^(\d+ \w+(?:, \d+ \w+(?: \w+)?)*) in [\d.]+s", output, re.MULTILINE)
    counts = {word: int(count) for count, word in re.findall(r"(\d+) (passed|failed|skipped|error)", "".join(summaries[-1:]))}
    failed = 0 if status == 0 else max(1, counts.get("failed", 0) + counts.get("error", 0))
    omissions = re.findall(r"^(?:SKIPPED \[\d+\]|.*NOT TESTED:) (.*)", output, re.MULTILINE)
    if status == 0 and not counts:
        has_only_omissions = omissions and all("NOT TESTED:" in line or line == "exit code 0" for line in output.splitlines() if line)
        counts = {"skipped" if has_only_omissions else "passed": 1}
    reasons = re.findall(r"^_+ (\S.*?) _+\n(?:(?!_+ \S).*\n)*?E +(.{0,200})", output, re.MULTILINE)
    failures = [f"{name}: {reason}" for name, reason in reasons]
    return Result(test.name, seconds, counts.get("passed", 0), failed, counts.get("skipped", 0), tuple(omissions), tuple(failures))
