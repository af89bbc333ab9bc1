"""What earlier runs have left: the duration of each test, and the results from which `--all` resumes. Edge."""
import contextlib
import dataclasses
import hashlib
import json
import os
import pathlib
from collections.abc import Iterable, Mapping

from .jobs import Result


class Journal:
    """A line for each test that has passed whole with one build. The first line names the build."""

    def __init__(self, path: pathlib.Path, build: str) -> None:
        self.path = path
        self.passed: dict[str, Result] = {}
        lines = path.read_text().splitlines() if path.exists() else []
        if lines[:1] != [build]:
            path.write_text(build)
            return
        for line in lines[1:]:
            # A kill may have cut a line off.
            with contextlib.suppress(ValueError):
                result = Result(**json.loads(line))
                self.passed[result.name] = result

    def record(self, result: Result) -> None:
        if not (result.failed or result.skipped or result.omissions):
            with self.path.open("a") as file:
                file.write(f"\n{json.dumps(dataclasses.asdict(result))}")


def identify_files(paths: Iterable[pathlib.Path]) -> str:
    return digest([(str(file), file.stat().st_size, file.stat().st_mtime_ns) for file in sorted(paths) if file.is_file()])


def identify_run(build: str, programs: pathlib.Path, environment: Mapping[str, str]) -> str:
    """Variables give suites their seeds, data and earlier releases."""
    variables = sorted((name, value) for name, value in environment.items() if name.startswith("LAKE_"))
    return digest([build, identify_files(file for file in programs.glob("*") if os.access(file, os.X_OK)), variables])


def digest(value: object) -> str:
    return hashlib.sha256(repr(value).encode()).hexdigest()


def read_durations(path: pathlib.Path) -> dict[str, float]:
    with contextlib.suppress(OSError, ValueError):
        return json.loads(path.read_text())
    return {}


def update_durations(path: pathlib.Path, results: list[Result]) -> None:
    durations = read_durations(path) | {result.name: round(result.seconds, 2) for result in results if not result.failed}
    path.write_text(json.dumps(dict(sorted(durations.items(), key=lambda entry: -entry[1])), indent=0))
