"""Fixtures of the suite."""
import contextlib
import itertools
import pathlib
import sys
from collections.abc import Callable, Iterator
from typing import Any

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "tests/harness/python"))

from project import PROGRAMS, Project

import processes


@pytest.fixture
def project(tmp_path: pathlib.Path) -> Project:
    return Project(tmp_path)


@pytest.fixture
def start_cluster(tmp_path: pathlib.Path) -> Iterator[Callable[..., processes.Cluster]]:
    """Takes the options of `processes.Cluster`. Each worker has its own work directory, so that shuffles go over Flight."""
    numbers = itertools.count()
    with contextlib.ExitStack() as clusters:
        def start(**options: Any) -> processes.Cluster:
            defaults = {"programs": PROGRAMS, "memory": "1g", "shares_work_dir": False}
            return clusters.enter_context(processes.Cluster(tmp_path / f"cluster-{next(numbers)}", **defaults | options))
        yield start
