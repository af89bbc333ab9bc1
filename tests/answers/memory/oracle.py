"""DuckDB's rows for a query, and whether it finds them under a limit. Both are cached in the folder of the part.

    python oracle.py FOLDER MB SCRATCH      prints a line once it is idle, then runs the query on standard input"""
import contextlib
import hashlib
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator

import duckdb
import pyarrow
import rows
from expected import comparable, in_order
from limit import Limit
from query import Query

AMPLE_MB = 4096
BATCH_ROWS = 2048
OUT_OF_MEMORY = 5


def expected_table(folder: pathlib.Path, query: Query) -> pyarrow.Table:
    file = cache_file(folder, query.reference, "arrow")
    if not file.exists():
        with tempfile.TemporaryDirectory() as scratch, connect(folder, AMPLE_MB, scratch) as database:
            # With it, a LIMIT gets lost above an outer join with an empty table.
            database.execute("SET disabled_optimizers = 'statistics_propagation'")
            table = database.sql(query.reference).to_arrow_table()
        unfinished = file.with_suffix(f".{os.getpid()}")
        with pyarrow.ipc.new_file(unfinished, table.schema) as writer:
            writer.write_table(table)
        unfinished.rename(file)
    return pyarrow.ipc.open_file(pyarrow.memory_map(str(file))).read_all()


def difference(query: Query, expected: pyarrow.Table, found: pyarrow.Table) -> str:
    """Empty if the rows are right."""
    if query.limit is None and expected.columns == found.columns:
        return ""
    wanted, given = python_rows(expected), list(python_rows(found))
    if not query.is_ordered:
        wanted, given = iter(sorted(wanted, key=in_order)), sorted(given, key=in_order)
    keyed = ((row[:len(row) - query.added], (place,) if query.keys is None else tuple(row[key] for key in query.keys))
             for place, row in enumerate(wanted))
    return rows.difference(keyed, query.limit, given)


def answers_within(folder: pathlib.Path, query: Query, memory_mb: int, seconds: float) -> bool:
    """DuckDB gets the same kind of control group as Lake, because its `memory_limit` does not cover all that it allocates."""
    file = cache_file(folder, query.duckdb, f"{memory_mb}mb")
    if file.exists():
        return file.read_text() == "0"
    with (tempfile.TemporaryDirectory() as scratch, contextlib.closing(Limit(memory_mb)) as limit,
          subprocess.Popen([*limit.prefix, sys.executable, "-B", __file__, str(folder), str(memory_mb), scratch], text=True,
                           stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process):
        try:
            assert process.stdout
            process.stdout.readline()
            limit.enforce(process)
            process.communicate(query.duckdb, seconds)
        except subprocess.TimeoutExpired:
            return False
        finally:
            process.kill()
    if process.returncode not in (0, OUT_OF_MEMORY, -signal.SIGKILL):
        sys.exit(f"DuckDB ended with {process.returncode} on query {query.name}")
    file.write_text(str(process.returncode))
    return process.returncode == 0


def connect(folder: pathlib.Path, memory_mb: int, scratch: str) -> duckdb.DuckDBPyConnection:
    database = duckdb.connect(folder / "tables.duckdb", read_only=True, config={
        "autoinstall_known_extensions": "false", "threads": "2", "memory_limit": f"{memory_mb}MiB", "temp_directory": scratch})
    database.execute("SET enable_progress_bar = false; SET max_expression_depth = 100000")
    return database


def cache_file(folder: pathlib.Path, text: str, suffix: str) -> pathlib.Path:
    (folder / "answers").mkdir(exist_ok=True)
    return folder / "answers" / f"{hashlib.sha256(text.encode()).hexdigest()[:20]}.{suffix}"


def python_rows(table: pyarrow.Table) -> Iterator[rows.Row]:
    for batch in table.to_batches(BATCH_ROWS):
        columns = (column.cast(pyarrow.timestamp("us")) if pyarrow.types.is_timestamp(column.type) else column
                   for column in batch.columns)
        yield from comparable(list(zip(*(column.to_pylist() for column in columns))))


def main() -> None:
    folder, memory_mb, scratch = sys.argv[1:]
    with connect(pathlib.Path(folder), int(memory_mb), scratch) as database:
        print("idle", flush=True)
        try:
            answer = database.execute(sys.stdin.read())
            while answer.fetchmany(BATCH_ROWS):
                pass
        except duckdb.OutOfMemoryException:
            sys.exit(OUT_OF_MEMORY)


if __name__ == "__main__":
    main()
