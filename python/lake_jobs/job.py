"""A job as `lake submit` plans and runs it. Needs no scheduler."""

import json
import subprocess
import sys
import tempfile
import tomllib
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

SUBMIT = ("lake", "submit")
# Steps that have the table as the job wants it.
DONE = ("COMMITTED", "SKIPPED", "UNCHANGED")
# Options that say how the masters are reached.
MASTERS = ("--master", "--token-file", "--connect-timeout")
CANCELLED = 7
# The mode of the tables that a job declares for its PySpark program.
PROGRAM_MODE = "program"
# Seconds that a client has for its end after SIGTERM.
STOP_TIMEOUT = 30


@dataclass(frozen=True)
class Step:
    """A table that the job fills, or an export."""

    name: str
    mode: str
    # Names of the tables that it reads, also those of other jobs.
    reads: tuple[str, ...]
    # `name type`
    columns: tuple[str, ...]
    # Names of its expectations.
    checks: tuple[str, ...]
    # The URL under which a program writes it, if that has no name for it.
    location: str | None = None


@dataclass(frozen=True)
class Recorded:
    """What a run did with a table."""

    name: str
    outcome: str
    # Rows that violate an expectation, by its name.
    violations: Mapping[str, int]
    # Version, rows, bytes and time, as schedulers show them.
    figures: Mapping[str, int | float | str]


class Failed(Exception):
    """The run has failed. Steps that ended before are in `recorded`."""

    def __init__(self, message: str, exit_code: int, recorded: list[Recorded]) -> None:
        # As `BashOperator` words it: policies for retries look for it.
        super().__init__(f"{message} (exit code {exit_code})")
        self.exit_code = exit_code
        self.recorded = recorded


@dataclass(frozen=True)
class Job:
    """A job.toml with the options of its runs, such as `--deploy-mode` and `local`."""

    path: str
    name: str
    steps: tuple[Step, ...]
    options: tuple[str, ...] = ()
    submit: tuple[str, ...] = field(default=SUBMIT, repr=False)

    @classmethod
    def read(
        cls,
        path: str | Path,
        *options: str,
        plan: str | Path | None = None,
        submit: Iterable[str] = SUBMIT,
    ) -> "Job":
        """Plans the job, which opens its sources. `plan` is a file with what
        `lake submit --dry-run --output json job.toml` has printed: with it nothing is opened."""
        command = tuple(submit)
        if plan is None:
            document = _asked([*command, "--dry-run", "--output", "json", *options, str(path)])
        else:
            document = json.loads(Path(plan).read_text())
        checks = _checks(Path(path))
        steps = tuple(
            Step(
                name=step["table"],
                mode=step["mode"],
                reads=tuple(step["tables_read"]),
                columns=tuple(step["columns"]),
                checks=checks.get(step["table"], ()),
                location=step.get("target") if step["mode"] == PROGRAM_MODE else None,
            )
            for step in document["steps"]
        )
        return cls(path=str(path), name=document["job"], steps=steps, options=options, submit=command)

    def run(
        self,
        only: Iterable[str] = (),
        options: Iterable[object] = (),
        started: Callable[["subprocess.Popen[bytes]"], None] = lambda client: None,
    ) -> list[Recorded]:
        """Runs the job, or only these tables. Its log goes to standard error.

        An exception in this call, such as a scheduler's timeout, ends the run on the cluster too. So does `terminate()` of
        the process that `started` gets. Otherwise the next try would add the same rows again."""
        if isinstance(options, str):
            raise TypeError(f"expected a list of arguments, such as ['--param', 'ds=2026-01-31'], found the text {options!r}")
        # Airflow's native templates give numbers.
        words = [*self.options, *map(str, options)]
        chosen = ",".join(only)
        command = [*self.submit, "--output", "json", *words, *(["--only", chosen] if chosen else []), self.path]
        # An interrupted read of a pipe would lose the driver's id.
        with tempfile.TemporaryFile() as output:
            client = subprocess.Popen(command, stdout=output, stderr=sys.stderr)
            try:
                started(client)
                client.wait()
            finally:
                _stop(client)
                output.seek(0)
                outcome = json.loads(output.read().strip() or "{}")
                if outcome.get("state") == "DETACHED":
                    self._kill(outcome["driver_id"], words)
        names = {_place(step.location): step.name for step in self.steps if step.location}
        recorded = [_recorded(step, names.get(_place(step["table"]), step["table"])) for step in outcome.get("steps", [])]
        if outcome.get("state") == "DETACHED":
            raise Failed(f"job {self.name} was stopped", CANCELLED, recorded)
        if client.returncode != 0:
            failure = outcome.get("failure") or {}
            raise Failed(failure.get("message", f"job {self.name} has failed"), client.returncode, recorded)
        return recorded

    def _kill(self, driver: str, options: list[str]) -> None:
        """The client logs the reason when the run cannot be ended."""
        masters = [
            word for before, word in zip(["", *options], options, strict=False)
            if before in MASTERS or word.partition("=")[0] in MASTERS
        ]
        subprocess.run([*self.submit, *masters, "--kill", driver], stdout=sys.stderr, stderr=sys.stderr, check=False)


def _stop(client: "subprocess.Popen[bytes]") -> None:
    """On SIGTERM a client cancels a run in its own process, and names one that goes on in the cluster."""
    client.terminate()
    try:
        client.wait(STOP_TIMEOUT)
    except subprocess.TimeoutExpired:
        client.kill()
        client.wait()


def _asked(command: list[str]) -> dict[str, Any]:
    answer = subprocess.run(command, capture_output=True, text=True, check=False)
    if answer.returncode != 0:
        raise Failed(answer.stderr.strip() or "the job cannot be planned", answer.returncode, [])
    document: dict[str, Any] = json.loads(answer.stdout)
    return document


def _checks(path: Path) -> dict[str, tuple[str, ...]]:
    document = tomllib.loads(path.read_text())
    tables = document.get("program", document).get("table", [])
    return {table["name"].lower(): tuple(check["name"] for check in table.get("expect", [])) for table in tables}


def _place(location: str) -> str:
    return location.removeprefix("file://").replace("s3a://", "s3://", 1).rstrip("/")


def _recorded(step: dict[str, Any], name: str) -> Recorded:
    violations = {found["name"]: int(found["violations"]) for found in step.get("expectations", [])}
    figures: dict[str, int | float | str] = {
        "outcome": step["outcome"],
        "rows": step["rows_out"],
        "bytes": step["bytes_out"],
        "seconds": step["elapsed_ms"] / 1000,
    }
    # An export leaves no version.
    if step["version"] >= 0:
        figures["version"] = step["version"]
    return Recorded(name=name, outcome=step["outcome"], violations=violations, figures=figures)
