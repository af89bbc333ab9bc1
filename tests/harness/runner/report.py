"""What a run prints: failures at once, progress, and the last lines. Edge."""
import collections
import contextlib
import time
from collections.abc import Iterator

from .jobs import Result, Test

PROGRESS_SECONDS = 30
MAX_SHOWN_CHARACTERS = 30_000
MAX_NAMED_TESTS = 3
MAX_SHOWN_FAILURES = 8


class Report:
    def __init__(self) -> None:
        self.phases: dict[str, float] = {}
        self.results: list[Result] = []
        self.pending: dict[str, Test] = {}
        # By the reason.
        self.not_run: dict[str, list[Test]] = collections.defaultdict(list)
        self.printed_at = time.monotonic()

    @contextlib.contextmanager
    def phase(self, name: str) -> Iterator[None]:
        print(f"== {name}", flush=True)
        started = time.monotonic()
        try:
            yield
        finally:
            self.phases[name] = time.monotonic() - started

    def add(self, results: list[Result], output: str) -> None:
        self.results += results
        for result in results:
            self.pending.pop(result.name, None)
        if failed := [result.name for result in results if result.failed]:
            lines = [line for line in output[-MAX_SHOWN_CHARACTERS:].splitlines() if not line.endswith("... ok")]
            print(f"\n-- FAILED {', '.join(failed)}", *(f"   {line}" for line in lines), sep="\n", flush=True)
        if self.pending and time.monotonic() - self.printed_at > PROGRESS_SECONDS:
            self.printed_at = time.monotonic()
            print(f"so far {self.counts()}; {describe(list(self.pending.values()))} to go, the longest first", flush=True)

    def fail(self, name: str, message: str) -> None:
        self.add([Result(name, 0, failed=1)], message)

    def has_failures(self) -> bool:
        return any(result.failed for result in self.results)

    def counts(self) -> str:
        return ", ".join(f"{sum(getattr(result, kind) for result in self.results)} {kind}" for kind in ("passed", "failed", "skipped"))

    def summary(self) -> str:
        lines = [f"{name:<28}{int(seconds) // 60:3} min {int(seconds) % 60:02} s" for name, seconds in self.phases.items()]
        not_run = {**self.not_run, "the run has ended early": list(self.pending.values())}
        lines += [f"not run: {describe(tests)}: {reason}" for reason, tests in not_run.items() if tests]
        lines += [f"not run: a part of {result.name}: {omission}" for result in self.results for omission in result.omissions]
        for result in self.results:
            reasons = [f": {line}" for line in result.failures[:MAX_SHOWN_FAILURES]]
            lines += [f"FAILED {result.name}{reason}" for reason in ["", *reasons] if result.failed]
        return "\n".join(["", "== summary", *lines, self.counts()])


def describe(tests: list[Test]) -> str:
    if len(tests) <= MAX_NAMED_TESTS:
        return ", ".join(test.name for test in tests)
    rust = sum(test.program.is_libtest for test in tests)
    suites = len({test.program.name for test in tests if not test.program.is_libtest})
    return " and ".join(f"{count} {noun}{'s' * (count > 1)}" for count, noun in [(rust, "Rust test"), (suites, "suite")] if count)
