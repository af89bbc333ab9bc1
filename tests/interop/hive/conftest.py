"""Fixtures of the suite. Its tests share a metastore and one Spark; each has a database of its own."""
import contextlib
import json
import os
import pathlib
import subprocess
import sys
from collections.abc import Callable, Iterator
from typing import Any

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "tests/harness/python"))

from processes import BIN
from servers.hive import Metastore
from servers.spark import RELEASES, spark_environment

CONSOLE = pathlib.Path(__file__).with_name("console.py")


class Program:
    """console.py on one of the engines."""

    def __init__(self, command: list[Any], settings: dict[str, str], folder: pathlib.Path, variables: dict[str, str]) -> None:
        self.log = folder / "program.log"
        with self.log.open("w") as log:
            self.process = subprocess.Popen([*command, CONSOLE, json.dumps(settings)], cwd=folder, env={**os.environ, "TZ": "UTC", **variables},
                                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)

    def ask(self, line: str) -> Any:
        assert self.process.stdin and self.process.stdout
        print(line.replace("\n", " "), file=self.process.stdin, flush=True)
        answer = next((found for found in self.process.stdout if found.startswith("answer ")), None)
        assert answer, self.log.read_text()
        return json.loads(answer.removeprefix("answer "))

    def __call__(self, *lines: str) -> Any:
        """The rows of the last one."""
        for line in lines:
            answer = self.ask(line)
            assert "error" not in answer, f"{line}: {answer['error'][:1500]}"
        return answer["rows"]

    def fails(self, line: str) -> str:
        answer = self.ask(line)
        assert "error" in answer, f"{line}: {answer}"
        return str(answer["error"])

    def close(self) -> None:
        if self.process.poll() is None:
            self.process.communicate("", timeout=60)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--hive-2", action="store_true")


@pytest.fixture(scope="session")
def metastore(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Metastore]:
    with Metastore(tmp_path_factory.mktemp("hive"), 2 if request.config.getoption("--hive-2") else 3) as server:
        yield server


@pytest.fixture(scope="session")
def spark(metastore: Metastore, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Program]:
    settings = {"hive.metastore.uris": metastore.uri, "spark.sql.warehouse.dir": str(metastore.warehouse),
                "spark.sql.filesourceTableRelationCacheSize": "0", "spark.sql.hive.filesourcePartitionFileCacheSize": "0"}
    with contextlib.closing(Program([RELEASES[4].python()], settings, tmp_path_factory.mktemp("spark"), spark_environment(4))) as program:
        yield program


@pytest.fixture
def db(spark: Program, tmp_path: pathlib.Path) -> str:
    """The database that Spark has made for this test, and is in."""
    name = tmp_path.name.lower()
    spark(f"CREATE DATABASE {name}", f"USE {name}")
    return name


@pytest.fixture
def lake(metastore: Metastore, db: str, tmp_path: pathlib.Path) -> Iterator[Callable[..., Program]]:
    """`lake(*options)` starts a program that is in the database, with the warehouse `w`. Keywords replace its settings."""
    with contextlib.ExitStack() as programs:
        def start(*options: str, use: str | None = db, **changed: str) -> Program:
            settings = {"hive.metastore.uris": metastore.uri, "spark.lake.useMetastore": "true", **changed}
            settings = {key: value for key, value in settings.items() if value}
            command = [BIN / "lake", "submit", "--conf", f"spark.sql.warehouse.dir={tmp_path}/w", *options]
            program = programs.enter_context(contextlib.closing(Program(command, settings, tmp_path, {"PYSPARK_PYTHON": sys.executable})))
            if use:
                program(f"USE {use}")
            return program

        yield start
