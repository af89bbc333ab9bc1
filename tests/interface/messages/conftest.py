"""Fixtures of the suite."""
import pathlib
import sys

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "tests/harness/python"))

from project import Project


@pytest.fixture
def project(tmp_path: pathlib.Path) -> Project:
    """Its programs find no token but those that its own masters leave."""
    project = Project(tmp_path)
    project.environment["XDG_CONFIG_HOME"] = str(tmp_path / "config")
    return project
