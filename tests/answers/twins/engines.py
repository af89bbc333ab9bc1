"""Runs observe.py on Spark with Delta or on Lake."""
import json
import os
import pathlib
import subprocess
import sys
import tempfile
from typing import Any

from needs import need_programs, prepare_test_python
from processes import BIN, CACHE, ROOT
from servers.spark import RELEASES, spark_environment

OBSERVE = pathlib.Path(__file__).with_name("observe.py")


def on_spark(major: int, cases: list[dict[str, Any]]) -> list[dict[str, Any]]:
    return observe([RELEASES[major].python(), OBSERVE], cases, **spark_environment(major))


def on_lake(major: int, cases: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Version 4 takes the client of the other suites, which is a tenth of the download."""
    need_programs(BIN, ["lake"])
    prepare_test_python()
    python = RELEASES[3].python() if major == 3 else os.environ.get("LAKE_TEST_PYTHON", CACHE / "python/bin/python")
    return observe([python, "-m", "lake_spark", OBSERVE], cases, PYTHONPATH=str(ROOT / "python"), LAKE_EXECUTABLE=str(BIN / "lake"))


def observe(command: list[Any], cases: list[dict[str, Any]], **variables: str) -> list[dict[str, Any]]:
    inherited = {name: value for name, value in os.environ.items() if not name.startswith(("SPARK_", "PYSPARK_", "LAKE_SPARK"))}
    with tempfile.TemporaryDirectory(prefix="lake-twins-") as work:
        folder = pathlib.Path(work)
        (folder / "cases").write_text("".join(json.dumps(case) + "\n" for case in cases))
        with open(folder / "log", "w") as log:
            result = subprocess.run([*command, "cases", "answers"], cwd=folder, env={**inherited, **variables, "TZ": "UTC"},
                                    stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        if result.returncode != 0:
            sys.exit((folder / "log").read_text(errors="replace")[-3000:])
        return [json.loads(line) for line in (folder / "answers").read_text().splitlines()]
