"""Fixtures of the suite."""
import pathlib
import sys
import tempfile
import uuid
from collections.abc import Iterator
from typing import Any

import psycopg
import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "tests/harness/python"))

from project import Project

import processes
from servers.postgres import postgres_18


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--seeds", metavar="FIRST:END", help="the seeds of the property tests")
    parser.addoption("--postgres-18", action="store_true", help="instead of the host's version")


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Function]) -> None:
    for item in items:
        if "postgres" in item.fixturenames:
            item.add_marker("postgres")


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """A test with the argument `seed` runs for each of the SEEDS of its module, or for those of --seeds."""
    if "seed" in metafunc.fixturenames:
        chosen = metafunc.config.getoption("--seeds")
        metafunc.parametrize("seed", range(*map(int, chosen.split(":"))) if chosen else metafunc.module.SEEDS)


@pytest.fixture
def project(tmp_path: pathlib.Path) -> Project:
    return Project(tmp_path)


@pytest.fixture(scope="session")
def postgres(request: pytest.FixtureRequest) -> Iterator[processes.Postgres]:
    settings = ["wal_level=logical", "max_replication_slots=40", "max_wal_senders=40", "max_prepared_transactions=1"]
    start = postgres_18 if request.config.getoption("--postgres-18") else processes.Postgres
    with tempfile.TemporaryDirectory(prefix="lake-postgres-") as folder:
        with start(pathlib.Path(folder, "server"), *settings) as server:
            yield server


@pytest.fixture
def database(postgres: processes.Postgres, project: Project) -> Iterator[psycopg.Connection[Any]]:
    """A connection to a new database, with autocommit. The project has its URL in the variable DATABASE_URL."""
    name = f"d{uuid.uuid4().hex}"
    postgres.sql(f"CREATE DATABASE {name}")
    url = project.environment["DATABASE_URL"] = postgres.url.removesuffix("postgres") + name
    with psycopg.connect(url, autocommit=True) as connection:
        yield connection
    postgres.sql("SELECT pg_terminate_backend(active_pid, 10000) FROM pg_replication_slots WHERE active")
    postgres.sql(f"DROP DATABASE {name} WITH (FORCE)")
