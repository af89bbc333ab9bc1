"""Fixtures of the suite."""
import pathlib
import sys
from collections.abc import Iterator

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "tests/harness/python"))

from project import PROGRAMS, Project

import processes


@pytest.fixture
def project(tmp_path: pathlib.Path) -> Project:
    return Project(tmp_path)


@pytest.fixture(scope="session")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[processes.Cluster]:
    with processes.Cluster(tmp_path_factory.mktemp("cluster"), workers=2, memory="1g", programs=PROGRAMS) as started:
        yield started
