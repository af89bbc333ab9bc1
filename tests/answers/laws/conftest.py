"""Fixtures of the suite. A law is tested for each seed and dialect."""
import contextlib
import pathlib
import random
import sys
from collections.abc import Iterator

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "tests/harness/python"))

from project import PROGRAMS
from sql_client import Client, connect

import processes

# Columns have few values, so that many are equal.
COLUMNS = {
    "g INT": ["1", "2", "3"],
    "x INT": ["-3", "0", "1", "2", "9"],
    "y INT": ["1", "2", "4"],
    "d DOUBLE": ["-1.5", "0.25", "2", "100"],
    "m DECIMAL(8, 2)": ["0.01", "1.10", "7.25"],
    "s STRING": ["''", "'a'", "'b'", "'a string of more than twelve bytes'"],
    "ts TIMESTAMP": [f"TIMESTAMP '2024-{time}:30:00'" for time in ("01-01 23", "03-31 01", "07-01 02", "12-31 23")],
}


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--seeds", metavar="FIRST:END", default="0:1", help="the seeds of tables and queries")
    parser.addoption("--cluster", action="store_true", help="run the queries on two workers")


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    if "seed" in metafunc.fixturenames:
        metafunc.parametrize("seed", range(*map(int, metafunc.config.getoption("--seeds").split(":"))), scope="session")


@pytest.fixture(scope="session")
def gateway(tmp_path_factory: pytest.TempPathFactory, pytestconfig: pytest.Config) -> Iterator[processes.Gateway]:
    folder, options = tmp_path_factory.mktemp("gateway"), []
    with contextlib.ExitStack() as running:
        if pytestconfig.getoption("--cluster"):
            cluster = running.enter_context(processes.Cluster(folder / "cluster", memory="1g", programs=PROGRAMS))
            options = ["--master", cluster.url, "--cluster-above=0"]
        yield running.enter_context(processes.Gateway(folder, tmp_path_factory.mktemp("warehouse"), *options, programs=PROGRAMS))


@pytest.fixture(scope="session")
def table(gateway: processes.Gateway, seed: int) -> str:
    """The name of a table in two files, with a unique `id` and the COLUMNS, each of which may be NULL."""
    rng, name = random.Random(seed), f"t{seed}"
    nulls = rng.uniform(0.05, 0.4)
    rows = [", ".join([str(number), *("NULL" if rng.random() < nulls else rng.choice(values) for values in COLUMNS.values())])
            for number in range(rng.randint(20, 50))]
    with connect(gateway, "spark") as client:
        client.rows(f"CREATE TABLE {name} (id INT, {', '.join(COLUMNS)})")
        for part in rows[::2], rows[1::2]:
            client.rows(f"INSERT INTO {name} VALUES ({'), ('.join(part)})")
    return name


@pytest.fixture(params=["spark", "postgres"])
def client(gateway: processes.Gateway, request: pytest.FixtureRequest) -> Iterator[Client]:
    with connect(gateway, request.param) as connected:
        yield connected


@pytest.fixture
def rng(seed: int, client: Client) -> random.Random:
    return random.Random(f"{seed} {client.dialect}")
