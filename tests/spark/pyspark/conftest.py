"""Fixtures of the suite. Tests use the checkout's lake_spark, and the programs in LAKE_BIN."""
import importlib.metadata
import os
import pathlib
import subprocess
import sys
import textwrap
import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path[:0] = [str(ROOT / "python"), str(ROOT / "tests/harness/python")]

import lake_spark  # noqa: E402
import processes  # noqa: E402
from servers.kafka import Kafka  # noqa: E402
from servers.stores import Minio  # noqa: E402

PROGRAMS = processes.BIN
TIMEOUT_SECONDS = 180

for variable in list(os.environ):
    if variable.startswith(("SPARK_", "PYSPARK_", "LAKE_SPARK", "AWS_")) or variable == "MASTER":
        del os.environ[variable]
os.environ.update(LAKE_EXECUTABLE=str(PROGRAMS / "lake"), PYSPARK_PYTHON=sys.executable, PYTHONPATH=str(ROOT / "python"), TZ="UTC",
                  AWS_EC2_METADATA_DISABLED="true")
time.tzset()
# For child processes: without the variables that importing PySpark sets here.
ENVIRONMENT = dict(os.environ)
lake_spark.activate()

Runner = Callable[..., subprocess.CompletedProcess[str]]


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--kafka-3", action="store_true", help="the broker is of version 3.6, and not 4")


def spark_4_only() -> list[str]:
    """The files and tests that this Python leaves out."""
    if not any(found.version.startswith("3.") for found in importlib.metadata.distributions(name="pyspark")):
        return []
    lines = pathlib.Path(__file__).with_name("spark_4_only.txt").read_text().splitlines()
    return [line for line in lines if line and not line.startswith("#")]


collect_ignore = [name for name in spark_4_only() if "::" not in name]


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Function]) -> None:
    names = set(spark_4_only())
    left_out = [item for item in items if f"{item.path.name}::{item.originalname}" in names]
    config.hook.pytest_deselected(items=left_out)
    items[:] = [item for item in items if item not in left_out]


@pytest.fixture
def spark(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Any]:
    """A session of a new private gateway. The working directory is `tmp_path`, and the warehouse is spark-warehouse in it."""
    from pyspark import SparkContext
    from pyspark.sql import SparkSession

    monkeypatch.chdir(tmp_path)
    yield SparkSession.builder.master("local[2]").appName("test").create()
    if context := SparkContext._active_spark_context:
        context.stop()


@pytest.fixture
def shared_warehouse(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    """The warehouse of `shared_spark`. It is outside `tmp_path`."""
    return tmp_path_factory.mktemp("warehouse")


@pytest.fixture
def shared_spark(tmp_path: pathlib.Path, tmp_path_factory: pytest.TempPathFactory, shared_warehouse: pathlib.Path) -> Iterator[Any]:
    """A plain Connect session of a new shared gateway, which runs UDFs and may read and write files in `tmp_path`."""
    from pyspark.sql.connect.session import SparkSession

    options = ["--allow-write", tmp_path, "--python", sys.executable]
    gateway = processes.Gateway(tmp_path_factory.mktemp("gateway"), shared_warehouse, *options, programs=PROGRAMS)
    try:
        session = SparkSession.builder.remote(f"sc://{gateway.ports['connect']}").create()
        yield session
        session.stop()
    finally:
        gateway.kill()


@pytest.fixture(scope="session")
def broker(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Kafka]:
    with Kafka(tmp_path_factory.mktemp("kafka"), "orders", partitions=2, major=3 if request.config.getoption("--kafka-3") else 4) as server:
        yield server


@pytest.fixture
def kafka(broker: Kafka) -> Kafka:
    """Apache Kafka with only the empty topic `orders`, of two partitions."""
    if not broker.process:
        broker.start()
    broker.reset()
    return broker


@pytest.fixture
def minio(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Minio]:
    """With the empty bucket `lake`."""
    with Minio(tmp_path_factory.mktemp("minio")) as server:
        yield server


@pytest.fixture
def run(tmp_path: pathlib.Path) -> Runner:
    """`run(*command, env={…})` runs a command in `tmp_path`, and returns its exit code and output."""
    def run_command(*command: object, env: dict[str, str] | None = None) -> subprocess.CompletedProcess[str]:
        return subprocess.run([str(word) for word in command], cwd=tmp_path, env={**ENVIRONMENT, **(env or {})}, text=True,
                              stdin=subprocess.DEVNULL, capture_output=True, timeout=TIMEOUT_SECONDS)

    return run_command


@pytest.fixture
def submit(tmp_path: pathlib.Path, tmp_path_factory: pytest.TempPathFactory, run: Runner) -> Runner:
    """`submit(*arguments, env={…})` runs spark-submit as `run` does. An argument of several lines is the text of job.py."""
    link = tmp_path_factory.mktemp("bin") / "spark-submit"
    link.symlink_to(PROGRAMS / "lake")

    def submit_program(*arguments: object, env: dict[str, str] | None = None) -> subprocess.CompletedProcess[str]:
        words = [str(argument) for argument in arguments]
        for source in (word for word in words if "\n" in word):
            (tmp_path / "job.py").write_text(textwrap.dedent(source))
        return run(link, *("job.py" if "\n" in word else word for word in words), env=env)

    return submit_program
