"""Fixtures of the suite. Its tests share one broker."""
import pathlib
import sys
from collections.abc import Iterator

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "tests/harness/python"))

from project import Project
from servers.kafka import SecuredKafka


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--kafka-3", action="store_true")
    parser.addoption("--brokers", action="store_true")
    parser.addoption("--debezium", type=pathlib.Path)


def pytest_ignore_collect(collection_path: pathlib.Path, config: pytest.Config) -> bool | None:
    """Recorded changes are no part of the repository, and three brokers take minutes."""
    option = {"test_recorded_changes.py": "--debezium", "test_brokers.py": "--brokers"}.get(collection_path.name)
    return True if option and not config.getoption(option) else None


@pytest.fixture(scope="session")
def broker(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[SecuredKafka]:
    major = 3 if request.config.getoption("--kafka-3") else 4
    with SecuredKafka(tmp_path_factory.mktemp("kafka"), partitions=3, major=major) as server:
        yield server


@pytest.fixture
def kafka(broker: SecuredKafka) -> SecuredKafka:
    """With only the empty topic `records`, of three partitions."""
    broker.reset()
    return broker


@pytest.fixture
def project(tmp_path: pathlib.Path) -> Project:
    return Project(tmp_path)
