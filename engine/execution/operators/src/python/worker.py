"""Runs functions of users over batches of Arrow. A gateway or a worker starts it with this text, in a process of its own.

It reads from stdin and writes to stdout. Each message is a letter, the length of its body in four bytes, and the body. The daemon
sends C (which function is called, and for which task), A (the variables and files of a program), F (that function, unless it is
known), B (rows) and E (no more rows). The answers are R (ready), B (rows), E (no more rows), U (updates of accumulators), X (a
failure) and M (one that another host may not have). A call is
followed by rows: for a function of columns each B has its answer, else the rows come and go as the function takes and gives them."""
import contextlib
import faulthandler
import fcntl
import inspect
import io
import itertools
import json
import os
import pickle
import resource
import signal
import struct
import sys
import threading
import time
import traceback
from collections.abc import Callable, Iterator
from types import ModuleType
from typing import Any, NoReturn

# What functions print must not get between the messages, and they must not read those.
RECEIVED = os.fdopen(os.dup(0), "rb")
SENT = os.fdopen(os.dup(1), "wb")
with open(os.devnull, "r+b") as nothing:
    os.dup2(nothing.fileno(), 0)
os.dup2(2, 1)
# A usual batch then passes in one write. Python 3.9 lacks the constant, and the kernel may refuse the size.
for pipe in (RECEIVED, SENT):
    with contextlib.suppress(AttributeError, OSError):
        fcntl.fcntl(pipe, fcntl.F_SETPIPE_SZ, 512 << 10)

# Without a prompt, PySpark takes `python -c` for a run of its doctests when a function's module makes a UDF.
vars(sys)["ps1"] = ""

# The client and the gateway cut longer messages, at the end, where the exception is.
MOST_LETTERS = 700
MEMORY_BYTES = int(sys.argv[1])
# How Spark numbers the kinds of functions.
ROWS, PANDAS, PANDAS_ITERATOR, ARROW, ARROW_ITERATOR = (100, 101), 200, 204, 250, 251
PANDAS_TOTAL, ARROW_TOTAL = 202, 252
PANDAS_GROUPS, ARROW_GROUPS, PANDAS_PARTS, ARROW_PARTS = 201, 209, 205, 207
PANDAS_COGROUPS, ARROW_COGROUPS = 206, 210
GROUPS = (PANDAS_GROUPS, ARROW_GROUPS, PANDAS_COGROUPS, ARROW_COGROUPS)
TABLES, CASTING_TABLE, ARROW_TABLE = (300, 301, 302), 301, 302
BATCH_ROWS = 8192
# The texts of these are the last arguments of this program.
MODULES = ("lake_task", "lake_pickled", "lake_conversions", "lake_tables")


def send(letter: bytes, body: bytes = b"") -> None:
    SENT.write(letter + struct.pack("<I", len(body)) + body)
    SENT.flush()


def receive() -> tuple[bytes, bytes]:
    head = RECEIVED.read(5)
    if len(head) < 5:
        sys.exit()
    return head[:1], RECEIVED.read(struct.unpack("<I", head[1:])[0])


def refuse(message: str) -> NoReturn:
    send(b"X", message.encode())
    sys.exit()


def load(name: str) -> Any:
    module = sys.modules.setdefault(name, ModuleType(name))
    exec(sys.argv.pop(), vars(module))
    return module


try:
    import numpy as np
    import pandas as pd
    import pyarrow as pa

    task, pickled, conversions, tables = map(load, MODULES)
except Exception as error:
    refuse(f"{error}: install pyspark-client and pandas for {sys.executable}")

joined = conversions.joined


def limit(memory: int) -> None:
    """Bounds what functions may take beyond what this program has. More than can be addressed is no limit."""
    if memory > sys.maxsize:
        return
    with open("/proc/self/statm") as sizes:
        own = int(sizes.read().split()[0]) * resource.getpagesize()
    for kind, most in [(resource.RLIMIT_AS, own + memory), (resource.RLIMIT_FSIZE, memory), (resource.RLIMIT_CORE, 0)]:
        resource.setrlimit(kind, (most, most))


def end_with(parent: int) -> None:
    """A function that never ends must not outlive a daemon that was killed."""
    while os.getppid() == parent:
        time.sleep(1)
    os.killpg(0, signal.SIGKILL)


class Function:
    """One function, with what the gateway says about its calls."""

    def __init__(self, settings: dict[str, Any], schema: bytes, command: bytes) -> None:
        self.kind: int = settings["kind"]
        self.names: list[str | None] = settings["names"]
        self.keys: int = settings["keys"]
        # Functions of a chain pass pairs, as `python_chains.rs` describes.
        self.takes_pairs, self.gives_pairs = "takes_pairs" in settings, "gives_pairs" in settings
        # The gateway of an earlier release sends only the zone.
        self.pandas = conversions.Pandas(settings["zone"], settings.get("converts_safely", True))
        self.batch_rows: int = settings.get("batch_rows") or sys.maxsize
        # POSIX has another sign for an offset.
        self.host_zone: str = settings["host_zone"]
        if self.host_zone.startswith(("+", "-")):
            self.host_zone = "HOST" + self.host_zone.translate(str.maketrans("+-", "-+"))
        self.schema = pa.ipc.open_stream(schema).schema
        self.activate()
        stream = io.BytesIO(command)
        self.call: Callable[..., Any] = pickle.load(stream) if self.kind in TABLES else pickle.load(stream)[0]
        # `lake_spark` appends them.
        if classes := stream.read():
            conversions.user_types.update(pickle.loads(classes))
        self.takes_parts = self.kind in (*GROUPS, PANDAS_PARTS, ARROW_PARTS)

    def activate(self) -> None:
        """Python's times without a zone are in that of the process."""
        os.environ["TZ"] = self.host_zone
        time.tzset()

    def declared(self, values: list[Any], kind: pa.DataType) -> list[Any]:
        """The results as Spark gets them for this type."""
        if self.kind not in (ROWS[0], TABLES[0]):
            return values
        return pickled.convert_all(values, conversions.spark_type(kind))

    def of_columns(self, batch: pa.RecordBatch) -> pa.RecordBatch:
        """One value for each row."""
        kind, rows = self.schema.field(0).type, batch.num_rows
        # Without arguments there is a column that only says how many rows there are.
        columns = [] if batch.schema.names == ["rows"] else batch.columns
        if self.kind in ROWS:
            values = self.of_rows(columns, rows)
        elif self.kind in (PANDAS_TOTAL, ARROW_TOTAL):
            values = concatenated([self.total(row.values, kind) if row.is_valid else pa.nulls(1, kind) for row in columns[0]], kind)
        elif self.kind in (PANDAS_ITERATOR, ARROW_ITERATOR):
            given = (self.vectors(part.columns) for part in self.slices(batch))
            parts = self.call(vectors[0] if len(vectors) == 1 else tuple(vectors) for vectors in given)
            values = concatenated([self.vector(part, kind) for part in parts], kind)
            self.check_length(values, rows, "RESULT_LENGTH_MISMATCH_FOR_SCALAR_ITER_PANDAS_UDF")
        else:
            values = concatenated([self.of_vectors(part, len(columns), kind) for part in self.slices(batch)], kind)
        return pa.record_batch([values], names=self.schema.names) if self.gives_pairs else pa.record_batch([values], schema=self.schema)

    def slices(self, batch: pa.RecordBatch) -> list[pa.RecordBatch]:
        return [batch.slice(start, min(self.batch_rows, batch.num_rows - start)) for start in range(0, batch.num_rows, self.batch_rows)]

    def vectors(self, columns: list[pa.Array]) -> list[Any]:
        is_pandas = self.kind in (PANDAS, PANDAS_ITERATOR)
        return [self.pandas.argument(column, f"_{index}") for index, column in enumerate(columns)] if is_pandas else columns

    def vector(self, result: Any, kind: pa.DataType) -> pa.Array:
        if not hasattr(result, "__len__"):
            expected = "pandas.Series" if self.kind in (PANDAS, PANDAS_ITERATOR) else "pyarrow.Array"
            raise conversions.wrong_type(expected, type(result).__name__)
        return self.pandas.array(result, kind)

    def of_vectors(self, batch: pa.RecordBatch, arguments: int, kind: pa.DataType) -> pa.Array:
        values = self.vector(self.called(self.vectors(batch.columns[:arguments])), kind)
        self.check_length(values, batch.num_rows, "SCHEMA_MISMATCH_FOR_PANDAS_UDF")
        return values

    def check_length(self, values: pa.Array, rows: int, condition: str) -> None:
        if len(values) != rows:
            raise conversions.spark_error(f"{condition} RESULT_ROWS_MISMATCH", f"the function gave {len(values)} values for {rows} rows",
                                          udf_type="pandas_udf" if self.kind == PANDAS else "arrow_udf", expected=rows,
                                          actual=len(values), input_length=rows, output_length=len(values))

    def split(self, values: Any) -> tuple[list[Any], dict[str, Any]]:
        """The arguments without a name, and those with one."""
        named = list(zip(self.names or itertools.repeat(None), values))
        return [value for name, value in named if name is None], {name: value for name, value in named if name}

    def called(self, values: Any) -> Any:
        positional, named = self.split(values)
        return self.call(*positional, **named)

    def of_rows(self, columns: list[pa.Array], rows: int) -> pa.Array:
        """Plain Python values, as Spark's client makes them of Arrow."""
        if rows == 0:
            return pa.array([], type=self.schema.field(0).type)
        arguments = zip(conversions.from_pairs(columns[0])) if self.takes_pairs else conversions.to_python(columns, rows)
        call, has_names = self.call, self.names not in ([], [None] * len(columns))
        values = [self.called(row) for row in arguments] if has_names else [call(*row) for row in arguments]
        column = conversions.column_from_python(self.declared(values, self.schema.field(0).type), self.schema)
        return conversions.to_pairs(column, values) if self.gives_pairs else column

    def total(self, rows: pa.StructArray, kind: pa.DataType) -> pa.Array:
        """One value for the rows of a group."""
        if self.kind == ARROW_TOTAL:
            found = self.called(rows.flatten())
            return pa.array([found.as_py() if isinstance(found, pa.Scalar) else found], type=kind)
        found = self.called([self.pandas.series(column, f"_{index}") for index, column in enumerate(rows.flatten())])
        return self.pandas.array(pd.Series([found]), kind)

    def of_parts(self, batches: Iterator[pa.RecordBatch]) -> Iterator[pa.RecordBatch]:
        """Any rows for all rows."""
        if self.kind in GROUPS:
            yield from self.frames((self.of_group(keys, group) for keys, group in groups(numbered(batches), self.keys)), "")
            return
        parts: Iterator[Any] = (part for batch in batches for part in self.slices(batch))
        if self.kind == PANDAS_PARTS:
            # Many such functions begin with `pd.concat`, which fails without a batch.
            if not (first := list(itertools.islice(batches, 1))) and task.is_one_of_many():
                return
            given = (part for batch in itertools.chain(first, batches) for part in self.slices(batch) or [batch])
            parts = (self.pandas.frame(pa.Table.from_batches([part])) for part in given)
        found = self.call(parts)
        if not hasattr(found, "__iter__"):
            raise conversions.wrong_type(f"iterator of {self.result_class()}", type(found).__name__)
        yield from self.frames(found, "iterator of ")

    def result_class(self) -> str:
        if self.kind in (PANDAS_GROUPS, PANDAS_COGROUPS, PANDAS_PARTS):
            return "pandas.DataFrame"
        return "pyarrow.RecordBatch" if self.kind == ARROW_PARTS else "pyarrow.Table"

    def of_group(self, keys: pa.Table, group: pa.Table) -> Any:
        is_pandas = self.kind in (PANDAS_GROUPS, PANDAS_COGROUPS)
        sides = [group]
        if self.kind in (PANDAS_COGROUPS, ARROW_COGROUPS):
            # Each row has a struct for its own side, and NULL for the other.
            sides = [pa.Table.from_batches([pa.RecordBatch.from_struct_array(joined(side).drop_null())]) for side in group.columns]
        rows = [self.pandas.frame(side) if is_pandas else side for side in sides]
        # What `functools.partial` has bound by name is no place for the key.
        parameters = inspect.signature(self.call).parameters.values()
        if sum(own.kind not in (own.KEYWORD_ONLY, own.VAR_KEYWORD) for own in parameters) == len(rows):
            return self.call(*rows)
        first = [self.pandas.series(joined(column[:1]), "")[0] if is_pandas else column[0] for column in keys.columns]
        return self.call(tuple(first), *rows)

    def frames(self, found: Any, container: str) -> Iterator[pa.RecordBatch]:
        """What a function gives, in the columns that it was said to have."""
        for rows in found:
            if not isinstance(rows, (pd.DataFrame, pa.Table, pa.RecordBatch)):
                raise conversions.wrong_type(container + self.result_class(), container + type(rows).__name__)
            if not len(rows.columns):
                continue
            if self.kind == PANDAS_PARTS and isinstance(rows, pd.DataFrame) and len(rows.columns) > len(self.schema):
                rows = rows.iloc[:, :len(self.schema)]
            columns = conversions.columns_of(rows, self.schema.names)
            yield pa.record_batch([self.pandas.array(column, field.type) for column, field in zip(columns, self.schema)], schema=self.schema)


class TableFunction(Function):
    """A class of `udtf` or `arrow_udtf`.

    Of its options, `table` is the place of the argument that is a table, and `analysis` the pickled result of `analyze`. With a `mode`,
    "analyze" or "lateral", it is a function of columns. Otherwise its rows have their position in their partition, and the arguments."""

    def __init__(self, settings: dict[str, Any], schema: bytes, command: bytes) -> None:
        super().__init__(settings, schema, command)
        self.options: dict[str, Any] = settings["options"]
        self.takes_parts = "mode" not in self.options
        self.converts_by_pandas: bool = self.kind == CASTING_TABLE and settings.get("is_before_4_1", False)

    def of_columns(self, batch: pa.RecordBatch) -> pa.RecordBatch:
        if self.options["mode"] == "analyze":
            return conversions.from_python([(self.analyze(batch),)], self.schema)
        if self.kind == ARROW_TABLE:
            raise TypeError("an arrow_udtf cannot be in a lateral join: pass the rows with asTable()")
        kind, found = self.schema.field(0).type, list(self.lateral_results(batch))
        offsets = np.searchsorted([index for index, _, _ in found], range(batch.num_rows + 1)).astype("int32")
        rows = pa.StructArray.from_arrays(self.rows(found, pa.schema(list(kind.value_type))).columns, fields=list(kind.value_type))
        return pa.record_batch([pa.ListArray.from_arrays(offsets, rows).cast(kind)], schema=self.schema)

    def lateral_results(self, batch: pa.RecordBatch) -> Iterator[tuple[int, str, Any]]:
        """What `terminate` gives belongs to the last row of a partition.

        A batch is a partition, unless the program has fixed them. Then its number and the count of all rows follow the arguments."""
        count, start = len(self.names), 0
        is_divided = batch.num_columns > count and batch.column(count + 1)[0].as_py() > max(batch.num_rows, BATCH_ROWS)
        for _, partition in itertools.groupby(conversions.to_python(batch.columns, batch.num_rows), lambda row: row[count:]):
            calls = [row[:count] for row in partition]
            for index, method, row in self.run(calls):
                if is_divided and method == "terminate":
                    raise ValueError(f"in a lateral join, terminate() gives rows only for inputs of up to {BATCH_ROWS} rows: "
                                     "pass the rows with asTable() or TABLE(...)")
                yield start + index, method, row
            start += len(calls)

    def of_parts(self, batches: Iterator[pa.RecordBatch]) -> Iterator[pa.RecordBatch]:
        partitions = itertools.groupby((call for batch in numbered(batches) for call in self.calls(batch)), lambda call: call[0])
        found = (result for _, calls in partitions for result in self.run(call[1:] for call in calls))
        if self.kind == ARROW_TABLE:
            yield from self.frames((rows for _, _, rows in found), "iterator of ")
            return
        while results := list(itertools.islice(found, BATCH_ROWS)):
            yield self.rows(results, self.schema)

    def rows(self, results: list[tuple[int, str, Any]], schema: pa.Schema) -> pa.RecordBatch:
        names, takes_scalars = schema.names, self.kind == CASTING_TABLE
        if not results:
            return pa.RecordBatch.from_pylist([], schema)
        rows = [tables.checked_row((row,) if takes_scalars and np.isscalar(row) else row, names, method) for _, method, row in results]
        if not names:
            return pa.RecordBatch.from_struct_array(pa.array([{}] * len(rows), pa.struct([])))
        if not self.converts_by_pandas:
            return conversions.from_python(self.declared(rows, pa.struct(schema)), schema)
        return pa.record_batch([self.cast(values, field) for values, field in zip(zip(*rows), schema)], schema=schema)

    def cast(self, values: tuple[Any, ...], field: pa.Field) -> pa.Array:
        series = pd.Series(values, dtype=object if any(value is None for value in values) else None)
        try:
            return self.pandas.cast_array(series, field.type)
        except pa.ArrowException as error:
            raise conversions.spark_error("UDTF_ARROW_TYPE_CAST_ERROR", f"the values of {field.name} are no {field.type}: {error}",
                                          col_name=field.name, col_type=series.dtype, arrow_type=field.type) from None

    def calls(self, batch: pa.RecordBatch) -> Iterator[Any]:
        """The partition and the arguments of each call of `eval`."""
        if self.kind != ARROW_TABLE:
            yield from conversions.to_python(batch.columns[:len(self.names) + 1], batch.num_rows)
            return
        for _, rows in groups(iter([batch.select([0, *range(len(self.names) + 1)])]), 0):
            partition, *arguments = map(joined, rows.columns)
            if (table := self.options["table"]) is not None:
                arguments[table] = pa.RecordBatch.from_struct_array(arguments[table])
            yield partition[0], *arguments

    def run(self, calls: Any) -> Iterator[tuple[int, str, Any]]:
        return tables.run(self.call, self.options.get("analysis"), map(self.split, calls))

    def analyze(self, batch: pa.RecordBatch) -> str:
        table, columns = self.options["table"], batch.columns[:len(self.names)]
        [values] = conversions.to_python(columns, 1)
        kinds = conversions.from_arrow_schema(batch.schema, True)
        arguments = [tables.udtf.AnalyzeArgument(field.dataType, value, at == table, at != table)
                     for at, (field, value) in enumerate(zip(kinds, values))]
        return tables.analyze(self.call, self.split(arguments), table is not None)


def concatenated(parts: list[pa.Array], kind: pa.DataType) -> pa.Array:
    return parts[0] if len(parts) == 1 else joined(pa.chunked_array(parts, kind))


def numbered(batches: Iterator[pa.RecordBatch]) -> Iterator[pa.RecordBatch]:
    """Replaces the first column, which is 1 where a group begins, by the number of the group."""
    count = 0
    for batch in filter(len, batches):
        numbers = count + np.cumsum(batch.column(0).to_numpy() == 1)
        count = numbers[-1]
        yield pa.record_batch([pa.array(numbers), *batch.columns[1:]], names=batch.schema.names)


def groups(batches: Iterator[pa.RecordBatch], keys: int) -> Iterator[tuple[pa.Table, pa.Table]]:
    """The rows of each group. They come in the order of its number, which is the first column; its keys are the next ones."""
    parts: list[pa.RecordBatch] = []
    for batch in batches:
        start = 0
        while start < batch.num_rows:
            numbers = batch.column(0)
            if parts and parts[-1].column(0)[0] != numbers[start]:
                yield split(parts, keys)
                parts = []
            # The rows are sorted, so the last one with this number is found by halves.
            low, high = start, batch.num_rows
            while high - low > 1:
                middle = (low + high) // 2
                low, high = (middle, high) if numbers[middle] == numbers[start] else (low, middle)
            parts.append(batch.slice(start, high - start))
            start = high
    if parts:
        yield split(parts, keys)


def split(parts: list[pa.RecordBatch], keys: int) -> tuple[pa.Table, pa.Table]:
    table = pa.Table.from_batches(parts)
    return table.select(range(1, keys + 1)), table.select(range(keys + 1, table.num_columns))


def cut(body: bytes) -> list[bytes]:
    """The parts of a message, each of which follows its length."""
    found, start = [], 0
    while start < len(body):
        end = start + 4 + struct.unpack_from("<I", body, start)[0]
        found.append(body[start + 4:end])
        start = end
    return found


def encoded(batch: pa.RecordBatch) -> bytes:
    sink = pa.BufferOutputStream()
    with pa.ipc.new_stream(sink, batch.schema) as stream:
        stream.write_batch(batch)
    return sink.getvalue().to_pybytes()


def decoded(body: bytes) -> pa.RecordBatch:
    return pa.ipc.open_stream(body).read_next_batch()


def received() -> Iterator[pa.RecordBatch]:
    while (message := receive())[0] == b"B":
        yield decoded(message[1])


def failure(error: BaseException) -> bytes:
    """The traceback without what is of this program. Its end says most."""
    place = error.__traceback__
    while place and (place.tb_frame.f_globals is globals() or place.tb_frame.f_globals.get("__name__") in MODULES):
        place = place.tb_next
    text = "".join(traceback.format_exception(type(error), error, place)).rstrip()
    if isinstance(error, MemoryError) and MEMORY_BYTES <= sys.maxsize:
        text += f"\nA function may take {MEMORY_BYTES >> 20} MiB: use smaller groups, or raise --memory of workers or --python-memory of the gateway"
    return (text if len(text) <= MOST_LETTERS else "…" + text[-MOST_LETTERS:]).encode(errors="replace")


def answer(letter: bytes, body: bytes = b"") -> None:
    task.check_host()
    if task.updates:
        send(b"U", task.take_updates())
    send(letter, body)


def learn(body: bytes) -> Function:
    about, schema, command, *flags = cut(body)
    settings = json.loads(about) | {flag.decode(): True for flag in flags}
    return (TableFunction if settings["kind"] in TABLES else Function)(settings, schema, command)


def map_rows(function: Function) -> None:
    rows = received()
    for batch in function.of_parts(rows):
        answer(b"B", encoded(batch))
    answer(b"E")
    # What the function did not want.
    for _ in rows:
        pass


def main() -> None:
    threading.Thread(target=end_with, args=(int(sys.argv[2]),), daemon=True).start()
    faulthandler.enable(open(sys.argv[3], "w"), all_threads=False)
    limit(MEMORY_BYTES)
    send(b"R", "{}.{}".format(*sys.version_info).encode())
    functions: dict[bytes, Function] = {}
    called = b""
    while True:
        letter, body = receive()
        is_loading = letter in b"AF"
        try:
            if letter == b"C":
                called, known, *context = body.split()
                task.set_context(*map(int, context))
                if known == b"0":
                    functions.clear()
            elif letter == b"A":
                variables, archive, *_ = cut(body)
                task.install(*json.loads(variables), archive)
            elif letter == b"F":
                functions[called], is_loading = learn(body), False
                if functions[called].takes_parts:
                    map_rows(functions.pop(called))
            elif letter == b"B":
                functions[called].activate()
                answer(b"B", encoded(functions[called].of_columns(decoded(body))))
        except BaseException as error:
            send(b"M" if is_loading or task.lacks_something(error) else b"X", failure(error))
            # Rows that are on their way belong to no function any more.
            sys.exit()


main()
