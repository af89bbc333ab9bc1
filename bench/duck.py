"""DuckDB on two threads, over the files that Lake reads. Runs in an environment that has duckdb.

    python duck.py queries TABLES_FOLDER [PROFILES]
        Reads queries from standard input, one a line, as JSON texts. Answers each with a line: its seconds, and its rows
        as texts. Its own profile of each query becomes a line of the file PROFILES.
    python duck.py loaded TABLES_FOLDER
        The same over tables of its own, which it loads into memory first: the peer of a cache of columns.
    python duck.py medallion JOB.toml CSV_FOLDER OUT_FOLDER WAREHOUSE
        The statements of the job, each into a Parquet file. Prints the seconds, and fails when the gold tables differ from
        those of the warehouse, which must have one version of each.
"""
import json
import pathlib
import sys
import time
import tomllib
from collections.abc import Callable
from typing import Any

import duckdb  # found where this program runs

# Without them DuckDB would download what it lacks while it is measured.
SETTINGS: dict[str, str | bool | int | float | list[str]] = {
    "threads": 2, "autoinstall_known_extensions": False, "autoload_known_extensions": False}


def queries(folder: str, profiles: str | None = None) -> None:
    server = duckdb.connect(config=SETTINGS)
    for table in pathlib.Path(folder).iterdir():
        server.execute(f"CREATE VIEW {table.name} AS SELECT * FROM read_parquet('{table}/*.parquet')")
    answer(server, profiles)


def loaded(folder: str) -> None:
    server = duckdb.connect(config=SETTINGS)
    for table in pathlib.Path(folder).iterdir():
        server.execute(f"CREATE TABLE {table.name} AS SELECT * FROM read_parquet('{table}/*.parquet')")
    answer(server, None)


def answer(server: duckdb.DuckDBPyConnection, profiles: str | None) -> None:
    if profiles:
        server.execute("PRAGMA enable_profiling = 'no_output'")
    for line in sys.stdin:
        started = time.monotonic()
        rows = server.execute(json.loads(line)).fetchall()
        seconds = time.monotonic() - started
        if profiles:
            profile = json.loads(server.get_profiling_information(format="json"))
            with open(profiles, "a") as file:
                print(json.dumps(profile), file=file)
        texts = [["NULL" if value is None else str(value) for value in row] for row in rows]
        print(json.dumps([seconds, texts]), flush=True)


def medallion(job_file: str, csv: str, out: str, warehouse: str) -> None:
    job = tomllib.loads(pathlib.Path(job_file).read_text())
    sources = {source["name"]: source for source in job["source"]}
    server = duckdb.connect(config=SETTINGS)
    started = time.monotonic()
    for table in job["table"]:
        schema, name = table["name"].split(".")
        text = table.get("sql") or f"SELECT * FROM {reader(sources[table['from']], csv)}"
        file = pathlib.Path(out, schema, f"{name}.parquet")
        file.parent.mkdir(parents=True, exist_ok=True)
        server.execute(f"COPY ({text}) TO '{file}' (FORMAT parquet)")
        server.execute(f"CREATE SCHEMA IF NOT EXISTS {schema}")
        server.execute(f"CREATE VIEW {schema}.{name} AS SELECT * FROM read_parquet('{file}')")
    seconds = time.monotonic() - started
    for table in (table["name"] for table in job["table"] if table["name"].startswith("gold.")):
        theirs = f"SELECT * FROM read_parquet('{warehouse}/{table.replace('.', '/')}/*.parquet')"
        for one, other in [(theirs, f"FROM {table}"), (f"FROM {table}", theirs)]:
            [(rows,)] = server.execute(f"SELECT count(*) FROM (({one}) EXCEPT ALL ({other}))").fetchall()
            if rows:
                sys.exit(f"{table}: {rows} rows differ between Lake and DuckDB")
    print(json.dumps({"seconds": seconds}))


def reader(source: dict[str, Any], csv: str) -> str:
    columns = ", ".join(f"'{field['name']}': 'VARCHAR'" for field in source["schema"])
    path = source["path"].replace("${csv}", csv)
    return f"read_csv('{path}*.csv', header = true, columns = {{{columns}}})"


if __name__ == "__main__":
    runs: dict[str, Callable[..., None]] = {"queries": queries, "loaded": loaded, "medallion": medallion}
    runs[sys.argv[1]](*sys.argv[2:])
