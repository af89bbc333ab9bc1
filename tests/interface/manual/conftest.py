"""Fixtures of the suite."""
import collections
import pathlib
import sys
from collections.abc import Iterator
from typing import Any

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path[:0] = [str(ROOT / "tests/harness/python"), str(ROOT / "scripts/docs.d"), str(ROOT / "tests/harness/rust/browser")]

import processes  # noqa: E402 (found by the line above)
from visitor import Visitor  # noqa: E402


@pytest.fixture(scope="session")
def site(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    folder = tmp_path_factory.mktemp("site")
    processes.run([ROOT / "scripts/docs", "--to", folder])
    return folder


@pytest.fixture(scope="session")
def visitor() -> Iterator[Any]:
    with Visitor() as started:
        yield started


@pytest.fixture
def window(visitor: Any) -> Iterator[Any]:
    """The test fails when the browser has complained, or a page has called another host."""
    opened = visitor.window()
    # The search of a site in a folder runs from a blob.
    opened.origins.add("blob://")
    yield opened
    opened.close()


def pytest_terminal_summary(terminalreporter: Any) -> None:
    """How many blocks of the pages that were followed have run, and why the others have not."""
    counts = collections.Counter(kind for report in terminalreporter.getreports("passed") for _, kind in report.user_properties)
    for kind, count in sorted(counts.items()):
        terminalreporter.write_line(f"{count:4} blocks of {kind}")
