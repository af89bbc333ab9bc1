"""Fixtures of the suite."""
import contextlib
import pathlib
import sys
from collections.abc import Callable, Iterator
from typing import Any

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "tests/harness/python"))

from hosts import HostCluster, host_cluster
from processes import run
from project import PROGRAMS
from query_run import TABLES, QueryRun


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--seeds", metavar="FIRST:END", default="0:4", help="the seeds of the random faults")
    parser.addoption("--scale", type=float, default=0.25, help="TPC-H scale factor")


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    if "seed" in metafunc.fixturenames:
        metafunc.parametrize("seed", range(*map(int, metafunc.config.getoption("--seeds").split(":"))))


@pytest.fixture(scope="session")
def parquet(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    folder = tmp_path_factory.mktemp("tpch")
    run([PROGRAMS / "tpch-tables", "--scale-factor", request.config.getoption("--scale"), "--format", "parquet", "--files", 8,
         "--only", ",".join(TABLES), "--out", folder])
    return folder


@pytest.fixture
def start_hosts(tmp_path: pathlib.Path) -> Iterator[Callable[..., HostCluster]]:
    """Takes the options of `host_cluster`. With a fifth of a core for each host, a query lasts until its fault comes."""
    with contextlib.ExitStack() as stack:
        def start(workers: int, **options: Any) -> HostCluster:
            return stack.enter_context(host_cluster(tmp_path, workers, **{"share": 0.2, "programs": PROGRAMS, **options}))
        yield start


@pytest.fixture
def submit(parquet: pathlib.Path) -> Iterator[Callable[..., QueryRun]]:
    runs: list[QueryRun] = []

    def start(cluster: HostCluster, sql: str, *options: str, deploy_mode: str = "cluster") -> QueryRun:
        runs.append(QueryRun(cluster, parquet, sql, *options, deploy_mode=deploy_mode))
        return runs[-1]
    yield start
    for query in runs:
        query.process.kill()
        query.process.wait()
