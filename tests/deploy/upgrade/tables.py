"""The rows of Delta tables, as `deltalake` reads them."""
import collections
import json
import os
import pathlib
from typing import Any

from processes import CACHE, run
from waiting import expect

PYTHON = pathlib.Path(os.environ.get("LAKE_TEST_PYTHON", CACHE / "python/bin/python"))
# Threads of deltalake can abort a Python that ends in the usual way.
READER = """
import deltalake, json, os, sys
print(json.dumps(deltalake.DeltaTable(sys.argv[1]).to_pyarrow_table().to_pylist(), default=str), flush=True)
os._exit(0)
"""


def expect_rows(table: pathlib.Path, columns: list[str], expected: list[tuple[Any, ...]]) -> None:
    rows = collections.Counter(tuple(row[column] for column in columns) for row in read_rows(table))
    wanted = collections.Counter(expected)
    expect(f"rows of {table} that are missing, and too many", (list(wanted - rows), list(rows - wanted)), ([], []))


def read_rows(table: pathlib.Path) -> list[dict[str, Any]]:
    return list(json.loads(run([PYTHON, "-c", READER, table], capture_output=True).stdout))
