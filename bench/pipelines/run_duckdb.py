"""Runs a workload in DuckDB, over the data files of the tables, and prints its seconds.

    python -m pipelines.run_duckdb WORKLOAD TABLES_FOLDER ANSWER_FOLDER
"""
import pathlib
import sys
import time

import duckdb

from duck import SETTINGS
from pipelines.workloads import BY_NAME, Workload


def connect() -> duckdb.DuckDBPyConnection:
    database = duckdb.connect(config=SETTINGS)
    database.execute("SET enable_progress_bar = false")
    # As in Spark, only ORDER BY gives rows an order.
    database.execute("SET preserve_insertion_order = false")
    return database


def write(database: duckdb.DuckDBPyConnection, workload: Workload, query: str, answer: pathlib.Path) -> None:
    answer.mkdir(parents=True)
    target = f"'{answer}/answer.parquet' (FORMAT parquet, COMPRESSION snappy)"
    if workload.partition_by:
        target = f"'{answer}' (FORMAT parquet, COMPRESSION snappy, PARTITION_BY ({workload.partition_by}))"
    database.execute(f"COPY ({query}) TO {target}")


def main() -> None:
    name, tables, answer = sys.argv[1:]
    workload = BY_NAME[name]
    database = connect()
    started = time.monotonic()
    for table in workload.tables:
        database.execute(f"CREATE VIEW {table} AS SELECT * FROM read_parquet('{tables}/{table}/*.parquet')")
    write(database, workload, workload.duckdb or workload.sql, pathlib.Path(answer))
    print(time.monotonic() - started)


if __name__ == "__main__":
    main()
