"""Fixtures of the suite. Tests use the checkout's lake_spark, and the programs in LAKE_BIN."""
import os
import pathlib
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path[:0] = [str(ROOT / "python"), str(ROOT / "tests/harness/python")]

import lake_spark  # noqa: E402
import processes  # noqa: E402

PROGRAMS = processes.BIN

for variable in [name for name in os.environ if name.startswith(("SPARK_", "PYSPARK_", "LAKE_SPARK", "AWS_"))]:
    del os.environ[variable]
os.environ.update(LAKE_EXECUTABLE=str(PROGRAMS / "lake"), PYSPARK_PYTHON=sys.executable, PYTHONPATH=str(ROOT / "python"), TZ="UTC",
                  AWS_EC2_METADATA_DISABLED="true")
time.tzset()
lake_spark.activate()


@pytest.fixture
def start(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Callable[..., Any]]:
    """`start(settings)` gives a session of a new private gateway, whose warehouse is `w` in `tmp_path`."""
    from pyspark import SparkContext
    from pyspark.sql import SparkSession

    def stop() -> None:
        if context := SparkContext._active_spark_context:
            context.stop()

    def session(settings: dict[str, str] | None = None) -> Any:
        stop()
        return SparkSession.builder.master("local[2]").config(map={"spark.sql.warehouse.dir": "w", **(settings or {})}).create()

    monkeypatch.chdir(tmp_path)
    yield session
    stop()


@pytest.fixture
def spark(start: Callable[..., Any]) -> Any:
    session = start()
    session.sql("CREATE NAMESPACE db")
    return session


@pytest.fixture
def catalog(tmp_path: pathlib.Path) -> Any:
    """A catalogue of pyiceberg, with the namespace `db`."""
    from pyiceberg.catalog import load_catalog

    made = load_catalog("test", type="sql", uri=f"sqlite:///{tmp_path}/catalog.db", warehouse=f"file://{tmp_path}/theirs")
    made.create_namespace("db")
    return made


@pytest.fixture
def gateway(tmp_path: pathlib.Path) -> Iterator[Any]:
    """A shared gateway over the same warehouse."""
    (tmp_path / "w").mkdir(exist_ok=True)
    with processes.Gateway(tmp_path / "gateway", tmp_path / "w", programs=PROGRAMS) as started:
        yield started


@pytest.fixture
def lake(tmp_path: pathlib.Path) -> Callable[..., subprocess.CompletedProcess[str]]:
    """`lake(*arguments, **variables)` runs the program in `tmp_path`."""
    def run(*arguments: object, **variables: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([PROGRAMS / "lake", *map(str, arguments)], cwd=tmp_path, env={**os.environ, **variables}, text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=180)

    return run
