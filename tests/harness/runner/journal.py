"""What earlier runs have left: the duration of each test, and the results from which `--all` resumes. Edge."""
import contextlib
import dataclasses
import hashlib
import json
import pathlib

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
        if not result.failed and not result.omissions:
            with self.path.open("a") as file:
                file.write(f"\n{json.dumps(dataclasses.asdict(result))}")


def identify_build(sources: pathlib.Path, programs: list[pathlib.Path]) -> str:
    """`sources` is the mirror of scripts/cargo, where a file gets a new time only with new content."""
    files = [file for file in [*sorted(sources.rglob("*")), *programs] if file.is_file()]
    return hashlib.sha256(repr([(str(file), file.stat().st_size, file.stat().st_mtime_ns) for file in files]).encode()).hexdigest()


def read_durations(path: pathlib.Path) -> dict[str, float]:
    with contextlib.suppress(OSError, ValueError):
        return json.loads(path.read_text())
    return {}


def update_durations(path: pathlib.Path, results: list[Result]) -> None:
    durations = read_durations(path) | {result.name: round(result.seconds, 2) for result in results if not result.failed}
    path.write_text(json.dumps(dict(sorted(durations.items(), key=lambda entry: -entry[1])), indent=0))
