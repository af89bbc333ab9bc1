"""Fixtures of the suite."""
import pathlib
import sys
from collections.abc import Callable, Iterator
from typing import Any

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path[:0] = [str(ROOT / "tests/harness/python"), str(ROOT / "tests/harness/rust/browser"), str(ROOT / "tests/interface/rights")]

import lake_up  # noqa: E402 (found by the line above)
import workload  # noqa: E402
from visitor import Visitor  # noqa: E402


@pytest.fixture(scope="session")
def lake(tmp_path_factory: pytest.TempPathFactory) -> Iterator[lake_up.LakeUp]:
    with lake_up.start(tmp_path_factory.mktemp("up")) as started:
        yield started


@pytest.fixture(scope="session")
def runs(lake: lake_up.LakeUp) -> workload.Runs:
    return workload.submit_all(lake)


@pytest.fixture(scope="session")
def visitor() -> Iterator[Any]:
    with Visitor() as started:
        yield started


@pytest.fixture(scope="session")
def cookies(visitor: Any, lake: lake_up.LakeUp) -> Any:
    """Those of the browser that has opened the printed link."""
    window = visitor.window()
    window.open(lake.link).wait_for_url(f"{lake.url}/")
    state = window.context.storage_state()
    window.context.close()
    return state


@pytest.fixture
def open_window(visitor: Any, cookies: Any, runs: workload.Runs) -> Iterator[Callable[..., Any]]:
    """Opens windows that are signed in. The test fails when the browser has complained, or a page has called another host."""
    opened = []

    def window(**options: object) -> Any:
        opened.append(visitor.window(storage_state=cookies, **options))
        return opened[-1]

    yield window
    for each in opened:
        each.close()
