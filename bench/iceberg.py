"""The section iceberg: tables of pyiceberg beside the same files as Delta tables, and what Iceberg's metadata adds to a commit.
Runs itself in a Python that has those writers."""
import argparse
import json
import pathlib
import shutil
import statistics
import subprocess
import sys
import time
from typing import Any

MODULES = ["deltalake", "psycopg", "pyiceberg"]
PACKAGES = ["deltalake==1.8.0", "psycopg[binary]==3.3.11", "pyiceberg[pyarrow,pyiceberg-core,sql-sqlite]==0.12.0"]
APPENDS = 10
# The tables by name, with the number of their files.
FILES = {"large_files": 10, "small_files": 1_000}
QUERIES = {"groups": "SELECT kind, count(*) AS n, sum(amount) AS total FROM t GROUP BY kind",
           "lookup": "SELECT kind, amount FROM t WHERE id = 4711"}
# Manifests are merged at each tenth and hundredth commit, so the timed commits have both.
TIMED_COMMITS = 100
UNIFORM = "'delta.universalFormat.enabledFormats'"


def iceberg(arguments: argparse.Namespace, scratch: pathlib.Path) -> dict[str, object]:
    import processes
    from needs import python_with

    python = processes.CACHE / "bench-iceberg/bin/python"
    python_with(python, MODULES, PACKAGES)
    commits = max(arguments.rows // 1_000, 2 * TIMED_COMMITS)
    (scratch / "warehouse").mkdir()
    with processes.Gateway(scratch / "gateway", scratch / "warehouse") as gateway:
        words = [scratch, processes.BIN / "lake", gateway.ports["postgres"], arguments.rows, arguments.runs, commits]
        runs = json.loads(processes.run([python, __file__, *words], stdout=subprocess.PIPE).stdout)
    figures: dict[str, object] = {}
    for name, (delta_s, iceberg_s) in runs["reads"].items():
        figures[f"{name}_speed_of_delta"] = statistics.median(delta_s) / statistics.median(iceberg_s)
    for name, (delta_s, iceberg_s) in runs["commits"].items():
        figures[f"{name}_delta_ms"] = 1000 * statistics.median(delta_s)
        figures[f"{name}_added_ms"] = 1000 * (statistics.median(iceberg_s) - statistics.median(delta_s))
        figures[f"{name}_added_mean_ms"] = 1000 * (statistics.mean(iceberg_s) - statistics.mean(delta_s))
    what = f"jobs over {arguments.rows:,} rows that pyiceberg has written, and commits of one row up to the {commits:,}th; medians"
    return {"what": what, **figures, "runs": runs}


def write_table(scratch: pathlib.Path, name: str, rows: int) -> dict[str, str]:
    """The `path` of a source by its format. Both have the same data files, so that only the metadata differs."""
    import deltalake
    import pyarrow
    import pyarrow.compute
    from pyiceberg.catalog import load_catalog

    ids = pyarrow.array(range(rows), pyarrow.int64())
    kinds = pyarrow.compute.bit_wise_and(ids, 63).cast(pyarrow.string())
    whole = pyarrow.table({"id": ids, "kind": kinds, "amount": pyarrow.compute.bit_wise_and(pyarrow.compute.multiply(ids, 7919), 0xFFFF)})
    catalog = load_catalog("bench", type="sql", uri=f"sqlite:///{scratch}/catalog.db", warehouse=f"file://{scratch}/theirs")
    catalog.create_namespace_if_not_exists("db")
    file_bytes = whole.nbytes // FILES[name] + 1_000
    table = catalog.create_table(f"db.{name}", whole.schema, properties={"write.target-file-size-bytes": str(file_bytes)})
    size = -(-rows // APPENDS)
    for first in range(0, rows, size):
        table.append(whole.slice(first, size))
    folder = table.location().removeprefix("file://") + "/data"
    deltalake.convert_to_deltalake(folder)
    return {"delta": folder, "iceberg": table.metadata_location}


def time_reads(scratch: pathlib.Path, lake: str, rows: int, runs: int) -> dict[str, list[list[float]]]:
    import deltalake

    seconds: dict[str, list[list[float]]] = {}
    for table in FILES:
        paths = write_table(scratch, table, rows)
        for query, text in QUERIES.items():
            both = seconds.setdefault(f"{table}_{query}", [[], []])
            for _ in range(runs):
                answers = []
                for side, (form, path) in enumerate(paths.items()):
                    shutil.rmtree(scratch / "answer", ignore_errors=True)
                    (scratch / "job.toml").write_text(
                        f'[job]\nname = "read"\nversion = 2\n[warehouse]\nroot = "answer"\n[[source]]\nname = "t"\nformat = "{form}"\n'
                        f'path = "{path}"\n[[table]]\nname = "answer"\nmode = "overwrite"\nsql = "{text}"\n')
                    started = time.monotonic()
                    done = subprocess.run([lake, "submit", "--deploy-mode", "local", scratch / "job.toml"], text=True, capture_output=True)
                    both[side].append(time.monotonic() - started)
                    if done.returncode != 0:
                        sys.exit(done.stderr)
                    answers.append(deltalake.DeltaTable(scratch / "answer/answer").to_pyarrow_table().sort_by("kind").to_pylist())
                if answers[0] != answers[1] or not answers[0]:
                    sys.exit(f"{query} over {table} has another answer as Iceberg")
    return seconds


def time_commits(warehouse: pathlib.Path, address: str, commits: int) -> dict[str, list[list[float]]]:
    import psycopg

    connection: Any = psycopg.connect(f"postgresql://lake@{address}/lake", autocommit=True, prepare_threshold=None)

    def insert(table: str) -> float:
        started = time.monotonic()
        connection.execute(f"INSERT INTO db.{table} VALUES (1, 'a')")
        return time.monotonic() - started

    def beside_delta(twin: str) -> list[list[float]]:
        """The twin is a copy without Iceberg's metadata: it has the same log, and as many files."""
        shutil.copytree(warehouse / "db/events", warehouse / "db" / twin, ignore=shutil.ignore_patterns("metadata"))
        connection.execute(f"ALTER TABLE db.{twin} UNSET TBLPROPERTIES ({UNIFORM})")
        both: list[list[float]] = [[], []]
        for number in range(TIMED_COMMITS):
            for side in (number % 2, 1 - number % 2):
                both[side].append(insert([twin, "events"][side]))
        return both

    connection.execute("CREATE SCHEMA db")
    connection.execute("CREATE TABLE db.events (id bigint, kind text)")
    connection.execute(f"ALTER TABLE db.events SET TBLPROPERTIES ({UNIFORM} = 'iceberg')")
    first = beside_delta("first")
    for _ in range(commits - 2 * TIMED_COMMITS):
        insert("events")
    last = beside_delta("last")
    if int((warehouse / "db/events/metadata/version-hint.text").read_text()) < commits:
        sys.exit("the Iceberg metadata is behind the commits")
    return {"first_commits": first, "last_commits": last}


def measure(folder: str, lake: str, address: str, rows: str, runs: str, commits: str) -> dict[str, object]:
    scratch = pathlib.Path(folder)
    return {"reads": time_reads(scratch, lake, int(rows), int(runs)), "commits": time_commits(scratch / "warehouse", address, int(commits))}


if __name__ == "__main__":
    print(json.dumps(measure(*sys.argv[1:])))
