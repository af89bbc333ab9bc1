"""Runs a workload in Polars, and prints when it has begun and ended, by `time.monotonic`.

    python -m pipelines.run_polars WORKLOAD TABLES ANSWER

In a folder it reads the data files of the tables, as DuckDB does. In S3 it reads and writes Delta tables, as Lake does, because
the log costs requests.
"""
import pathlib
import sys
import tempfile
import time

import polars as pl

from pipelines.polars_queries import QUERIES
from pipelines.workloads import BY_NAME, Workload


def scan(table: str) -> pl.LazyFrame:
    return pl.scan_delta(table) if table.startswith("s3://") else pl.scan_parquet(f"{table}/*.parquet")


def write(workload: Workload, rows: pl.LazyFrame, answer: str) -> None:
    if answer.startswith("s3://"):
        rows.sink_delta(answer, delta_write_options={"partition_by": workload.partition_by.split() or None})
        return
    target = pl.PartitionBy(answer, key=workload.partition_by) if workload.partition_by else pathlib.Path(answer, "answer.parquet")
    rows.sink_parquet(target, compression="snappy", mkdir=True, maintain_order=bool(workload.sorted_by))


def load_delta_modules() -> None:
    """Polars imports them at their first use."""
    with tempfile.TemporaryDirectory() as folder:
        pl.LazyFrame({"id": [1]}).sink_delta(folder)
        pl.scan_delta(folder).collect()


def main() -> None:
    name, tables, answer = sys.argv[1:]
    workload = BY_NAME[name]
    if workload.kind == "s3":
        load_delta_modules()
    started = time.monotonic()
    write(workload, QUERIES[name](*(scan(f"{tables}/{table}") for table in workload.tables)), answer)
    print(started, time.monotonic())


if __name__ == "__main__":
    main()
