"""The commands of the README, the tutorials and the guides work as they are written."""
import json
import os
import pathlib
import subprocess
import sys

import pytest

from blocks import pages_to_follow, read_blocks
from needs import python_with
from project import PROGRAMS
from sandbox import CLIENTS_PYTHON, UNSHARE

CLIENTS = {"adbc_driver_flightsql": "adbc-driver-flightsql", "langid": "langid", "onnxruntime": "onnxruntime", "polars": "polars",
           "pyiceberg": "pyiceberg>=0.12"}


@pytest.fixture(scope="session")
def clients():
    python_with(CLIENTS_PYTHON, list(CLIENTS), list(CLIENTS.values()))


@pytest.mark.parametrize("page", pages_to_follow(), ids=lambda page: page.stem)
def test_a_reader_can_follow(page, clients, tmp_path, record_property):
    done = subprocess.run([*UNSHARE, sys.executable, pathlib.Path(__file__).with_name("follow.py"), page, tmp_path], text=True,
                          stdin=subprocess.DEVNULL, capture_output=True, timeout=900, env={**os.environ, "LAKE_BIN": str(PROGRAMS)})
    if done.returncode != 0:
        pytest.fail(done.stdout + done.stderr, pytrace=False)
    toml_lines = json.loads(done.stdout.splitlines()[-1])
    for block in read_blocks(page):
        reasons = [block.reason_not_to_run(command) for command in block.commands()]
        if block.language == "toml":
            record_property("blocks", "TOML, used" if block.line in toml_lines else "TOML, not used")
        elif reasons:
            left_out = next(filter(None, reasons), None)
            record_property("blocks", f"commands, not run: {left_out}" if all(reasons) else
                            f"commands, run without a line that {left_out}" if left_out else "commands, run")
