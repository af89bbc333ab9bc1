"""Fixtures of the suite. Its tests share one server."""
import pathlib
import sys
from collections.abc import Iterator

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "tests/harness/python"))

from project import Project
from servers.mysql import PASSWORD, Database, MariaDb, MySql


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--mariadb", action="store_true")
    parser.addoption("--spark", type=int, choices=[3, 4])


def pytest_ignore_collect(collection_path: pathlib.Path, config: pytest.Config) -> bool | None:
    return True if collection_path.name == "test_twins.py" and not config.getoption("--spark") else None


@pytest.fixture(scope="session")
def server(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Database]:
    with (MariaDb if request.config.getoption("--mariadb") else MySql)(tmp_path_factory.mktemp("server")) as started:
        yield started


@pytest.fixture
def db(server: Database) -> Database:
    """Without tables."""
    server.sql("DROP DATABASE shop; CREATE DATABASE shop CHARACTER SET utf8mb4")
    return server


@pytest.fixture
def project(tmp_path: pathlib.Path) -> Project:
    made = Project(tmp_path)
    made.environment |= {"MYSQL_PWD": PASSWORD, "PYSPARK_PYTHON": sys.executable}
    return made
