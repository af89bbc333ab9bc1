"""Times only the reading and writing of a workload, with nothing between them, on two threads. Prints JSON.

    python -m pipelines.limits WORKLOAD TABLES_FOLDER ANSWER_FOLDER SCRATCH_FOLDER

`bytes` reads the chunks of the columns that the workload needs, and writes as many bytes as the answer has. In `parquet`, DuckDB
decodes those columns and drops their values, and then encodes the answer from its memory.
"""
import json
import os
import pathlib
import re
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import duckdb
import pyarrow.parquet as parquet

from pipelines.run_duckdb import connect, write
from pipelines.workloads import BY_NAME, Workload

THREADS = 2
BLOCK_BYTES = 1 << 20


def needed_columns(workload: Workload, table: pathlib.Path, answer_columns: list[str]) -> list[str]:
    """Paths such as `client.screen.form`: those that the query names, and those that the answer has by a `*`."""
    words = set(re.findall(r"\w+", workload.sql))
    paths = [column.path for column in parquet.ParquetFile(next(table.glob("*.parquet"))).schema]
    return [path for path in paths if words.issuperset(path.split(".")) or path.split(".")[0] in answer_columns]


def chunks(file: pathlib.Path, columns: list[str]) -> Iterator[tuple[int, int]]:
    """The offset and the size of each."""
    footer, wanted = parquet.read_metadata(file), set(columns)
    for group in map(footer.row_group, range(footer.num_row_groups)):
        for chunk in map(group.column, range(group.num_columns)):
            if chunk.path_in_schema in wanted:
                yield chunk.dictionary_page_offset or chunk.data_page_offset, chunk.total_compressed_size


def read_bytes(file: pathlib.Path, ranges: list[tuple[int, int]]) -> None:
    block = memoryview(bytearray(BLOCK_BYTES))
    with file.open("rb", buffering=0) as opened:
        for offset, size in ranges:
            for done in range(0, size, BLOCK_BYTES):
                os.preadv(opened.fileno(), [block[:size - done]], offset + done)


def write_bytes(file: pathlib.Path, size: int) -> None:
    block = memoryview(bytes(BLOCK_BYTES))
    with file.open("wb") as opened:
        for done in range(0, size, BLOCK_BYTES):
            opened.write(block[:size - done])


def time_bytes(columns: dict[pathlib.Path, list[str]], answer: pathlib.Path, scratch: pathlib.Path) -> dict[str, float]:
    ranges = {file: list(chunks(file, paths)) for table, paths in columns.items() for file in table.glob("*.parquet")}
    written = sum(file.stat().st_size for file in answer.rglob("*.parquet"))
    with ThreadPoolExecutor(THREADS) as threads:
        started = time.monotonic()
        list(threads.map(read_bytes, ranges, ranges.values()))
        list(threads.map(lambda part: write_bytes(scratch / f"bytes-{part}", written // THREADS), range(THREADS)))
        seconds = time.monotonic() - started
    return {"bytes_s": seconds, "read_mb": sum(size for found in ranges.values() for _, size in found) / 2**20,
            "written_mb": written / 2**20}


def time_parquet(database: duckdb.DuckDBPyConnection, workload: Workload, columns: dict[pathlib.Path, list[str]],
                 scratch: pathlib.Path) -> float:
    started = time.monotonic()
    for table, paths in columns.items():
        # This runs the query, and keeps none of its rows.
        database.execute(f"EXPLAIN ANALYZE SELECT {', '.join(paths)} FROM read_parquet('{table}/*.parquet')")
    write(database, workload, "FROM answer", scratch / "parquet")
    return time.monotonic() - started


def main() -> None:
    workload = BY_NAME[sys.argv[1]]
    tables, answer, scratch = map(pathlib.Path, sys.argv[2:])
    scratch.mkdir()
    database = connect()
    database.read_parquet(f"{answer}/**/*.parquet", hive_partitioning=bool(workload.partition_by)).create("answer")
    answer_columns = database.table("answer").columns
    columns = {tables / table: needed_columns(workload, tables / table, answer_columns) for table in workload.tables}
    print(json.dumps(time_bytes(columns, answer, scratch) | {"parquet_s": time_parquet(database, workload, columns, scratch)}))


if __name__ == "__main__":
    main()
