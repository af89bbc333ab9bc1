"""A folder with a job and its warehouse. Tables are read by deltalake, never by Lake."""
import os
import pathlib
import subprocess
import textwrap
from typing import Any

import pyarrow
from deltalake import DeltaTable, QueryBuilder

import processes

PROGRAMS = processes.BIN
TIMEOUT_SECONDS = 180


class Project:
    def __init__(self, folder: pathlib.Path) -> None:
        self.folder = folder
        # With keys, no client asks the host for a role.
        self.environment = {**os.environ, "AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": "test", "AWS_REGION": "us-east-1",
                            "TZ": "UTC"}

    def write(self, name: str, content: str | bytes) -> pathlib.Path:
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        return path

    def job(self, steps: str, root: str = "warehouse", name: str = "j") -> None:
        """Writes job.toml. Keys before the first header of `steps` belong to [job]."""
        self.write("job.toml", f'[warehouse]\nroot = "{root}"\n[job]\nname = "{name}"\nversion = 2\n{textwrap.dedent(steps)}')

    def lake(self, *arguments: object) -> subprocess.CompletedProcess[str]:
        return subprocess.run([PROGRAMS / "lake", *map(str, arguments)], cwd=self.folder, env=self.environment, text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=TIMEOUT_SECONDS)

    def submit(self, *options: object) -> subprocess.CompletedProcess[str]:
        return self.lake("submit", "--deploy-mode", "local", *options, "job.toml")

    def run(self, *options: object) -> str:
        """Runs the job, which must succeed, and returns all that it has printed."""
        result = self.submit(*options)
        assert result.returncode == 0, result.stdout + result.stderr
        return result.stdout + result.stderr

    def fails(self, code: str, *options: object) -> str:
        """Runs the job, which must fail with this error code, and returns all that it has printed."""
        result = self.submit(*options)
        output = result.stdout + result.stderr
        assert result.returncode != 0 and f"/{code}" in output, output
        return output

    def path(self, table: str) -> pathlib.Path:
        return self.folder.joinpath("warehouse", *table.split("."))

    def rows(self, table: str, columns: str = "*") -> list[tuple[Any, ...]]:
        """Sorted, with NULL last. `columns` is a select list of SQL."""
        found = QueryBuilder().register("t", DeltaTable(self.path(table))).execute(f"SELECT {columns} FROM t")
        rows = [tuple(row.values()) for row in pyarrow.table(found.read_all()).to_pylist()]
        return sorted(rows, key=lambda row: [(value is None, repr(value) if isinstance(value, list | dict) else value) for value in row])
