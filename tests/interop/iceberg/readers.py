"""Other people's readers of a table's folder. Each gives sorted tuples of the columns that are asked for."""
import functools
import importlib
import json
import pathlib
import subprocess
import sys
from collections.abc import Iterable
from typing import Any

import duckdb
import pyarrow
from deltalake import DeltaTable
from pyiceberg.table import StaticTable

FIRST_SNAPSHOT_ID = 10**12
Rows = list[tuple[Any, ...]]


def ordered(rows: Iterable[Iterable[Any]]) -> Rows:
    return sorted((tuple(row) for row in rows), key=repr)


def of_arrow(table: Any, columns: list[str]) -> Rows:
    return ordered(row.values() for row in pyarrow.table(table).select(columns).to_pylist())


@functools.cache
def duck() -> Any:
    connection = duckdb.connect(config={"autoinstall_known_extensions": False})
    for name in ("avro", "httpfs", "iceberg"):
        folder = pathlib.Path(str(importlib.import_module(f"duckdb_extension_{name}").__file__)).parent
        connection.execute(f"LOAD '{next(folder.rglob(f'{name}.duckdb_extension'))}'")
    return connection


def metadata_file(folder: pathlib.Path) -> pathlib.Path:
    return folder / f"metadata/v{(folder / 'metadata/version-hint.text').read_text()}.metadata.json"


def metadata(folder: pathlib.Path) -> Any:
    return json.loads(metadata_file(folder).read_text())


def static_table(folder: pathlib.Path) -> Any:
    return StaticTable.from_metadata(str(metadata_file(folder)))


def by_deltalake(folder: pathlib.Path, columns: list[str], version: int | None = None) -> Rows:
    return of_arrow(DeltaTable(folder, version=version).scan().read_all(), columns)


def by_clickhouse(query: str, folder: pathlib.Path) -> list[Any]:
    """In a process of its own, because it reads only below its working directory."""
    program = "import chdb, sys; print(chdb.query(sys.argv[1], 'JSONEachRow'), end='')"
    done = subprocess.run([sys.executable, "-c", program, query], cwd=folder, text=True, capture_output=True)
    assert done.returncode == 0, done.stderr[-1000:]
    return [json.loads(line) for line in done.stdout.splitlines()]


def by_iceberg_readers(folder: pathlib.Path, columns: list[str], version: int | None = None, where: str = "true") -> dict[str, Rows]:
    snapshot = None if version is None else FIRST_SNAPSHOT_ID + version
    for_duckdb = f", snapshot_from_id = {snapshot}" if snapshot else ""
    for_clickhouse = f"SETTINGS iceberg_snapshot_id = {snapshot}" if snapshot else ""
    clickhouse = by_clickhouse(f"SELECT * FROM icebergLocal('{folder}') WHERE {where} {for_clickhouse}", folder)
    return {
        "pyiceberg": of_arrow(static_table(folder).scan(row_filter=where, snapshot_id=snapshot).to_arrow(), columns),
        "DuckDB": of_arrow(duck().sql(f"FROM iceberg_scan('{folder}'{for_duckdb}) WHERE {where}").to_arrow_table(), columns),
        "ClickHouse": ordered([row[name] for name in columns] for row in clickhouse),
    }


def assert_same_rows(folder: pathlib.Path, columns: list[str], version: int | None = None) -> Rows:
    """For columns of integers and strings."""
    expected = by_deltalake(folder, columns, version)
    found = by_iceberg_readers(folder, columns, version)
    assert found == dict.fromkeys(found, expected)
    return expected
