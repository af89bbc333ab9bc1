"""Runs the function `transform` of a script over the rows of a step. The driver starts it with this text, in a process of its own.

It is started in a folder that has the script, the rows, and a file without rows that has the wanted columns. It leaves files with the
new rows there and then says how many these are, or it leaves one that says what went wrong."""
import os
import resource
import runpy
import signal
import sys
import threading
import time
import traceback
from collections.abc import Iterator
from typing import Any, NoReturn

SCRIPT, ROWS, COLUMNS, MADE, FAILURE = "script.py", "rows.arrow", "columns.arrow", "made", "failure"
# Of one file: tasks read them side by side.
MOST_BYTES = 64 << 20


def fail(message: str) -> NoReturn:
    with open(FAILURE, "w") as file:
        file.write(message)
    sys.exit(1)


try:
    import pyarrow as pa
    import pyarrow.parquet as pq
except ImportError as error:
    fail(f"{error}: install pyarrow for {sys.executable}")


def limit(memory: int) -> None:
    """Bounds what the script may take beyond what this program has and the rows, which are read from their file."""
    with open("/proc/self/statm") as sizes:
        own = int(sizes.read().split()[0]) * resource.getpagesize()
    most = own + os.path.getsize(ROWS) + memory
    resource.setrlimit(resource.RLIMIT_AS, (most, most))
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))


def end_with(parent: int) -> None:
    """A script must not outlive a driver that was killed."""
    while os.getppid() == parent:
        time.sleep(1)
    os.killpg(0, signal.SIGKILL)


def place(error: BaseException) -> str:
    """Where in the script it went wrong."""
    lines = [frame.lineno for frame in traceback.extract_tb(error.__traceback__) if frame.filename.endswith(SCRIPT)]
    return f"line {lines[-1]}: " if lines else ""


def tables(found: Any) -> Iterator[pa.Table]:
    """What a function gives: tables and batches of Arrow, frames of pandas, or several of them."""
    if isinstance(found, pa.Table):
        yield found
    elif isinstance(found, pa.RecordBatch):
        yield pa.Table.from_batches([found])
    elif hasattr(found, "to_arrow"):
        # Frames of Polars, which may have the next one, too.
        yield from tables(found.to_arrow())
    elif hasattr(found, "__dataframe__"):
        yield pa.Table.from_pandas(found, preserve_index=False)
    elif isinstance(found, Iterator):
        for part in found:
            yield from tables(part)
    else:
        raise TypeError(f"transform gave {type(found).__name__}: expected a table of Arrow or a frame of pandas")


def fitted(table: pa.Table, columns: pa.Schema) -> pa.Table:
    missing = [name for name in columns.names if name not in table.column_names]
    if missing:
        raise ValueError(f"transform gave no column '{missing[0]}', which 'columns' has: it gave {', '.join(table.column_names)}")
    parts = []
    for column in columns:
        try:
            parts.append(table.column(column.name).cast(column.type))
        except (pa.ArrowInvalid, pa.ArrowNotImplementedError) as error:
            raise ValueError(f"column '{column.name}' is to be {column.type}: {error}") from None
    return pa.table(parts, schema=columns)


def main() -> None:
    memory, parent = map(int, sys.argv[1:])
    threading.Thread(target=end_with, args=[parent], daemon=True).start()
    limit(memory)
    with open(COLUMNS, "rb") as file:
        columns = pa.ipc.open_stream(file).schema
    rows = pa.ipc.open_stream(pa.memory_map(ROWS)).read_all()
    transform = runpy.run_path(SCRIPT).get("transform")
    if not callable(transform):
        fail("it has no function transform(rows)")
    number = 0
    for table in tables(transform(rows)):
        table = fitted(table, columns)
        most = max(1, table.num_rows * MOST_BYTES // max(1, table.nbytes))
        for begin in range(0, max(1, table.num_rows), most):
            pq.write_table(table.slice(begin, most), f"{number:06}.parquet")
            number += 1
    if number == 0:
        pq.write_table(columns.empty_table(), "000000.parquet")
        number = 1
    # A script may end this process before, as if all were well, and leave files of its own.
    with open(MADE, "w") as file:
        file.write(str(number))


try:
    main()
except MemoryError:
    fail("it needs more memory than it may have: give the driver more with --driver-memory")
except Exception as error:
    fail(f"{place(error)}{type(error).__name__}: {error}")
