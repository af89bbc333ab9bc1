"""Runs functions of users over batches of Arrow. A gateway or a worker starts it with this text, in a process of its own.

It reads from stdin and writes to stdout. Each message is a letter, the length of its body in four bytes, and the body. The daemon
sends C (which function is called, and for which task), A (the variables and files of a program), F (that function, unless it is
known), B (rows) and E (no more rows). The answers are R (ready), B (rows), E (no more rows), U (updates of accumulators), X (a
failure) and M (one that another host may not have). A call is
followed by rows: for a function of columns each B has its answer, else the rows come and go as the function takes and gives them."""
import contextlib
import faulthandler
import fcntl
import importlib.util
import inspect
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
from collections.abc import Callable, Iterable, Iterator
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
TABLES, ARROW_TABLE = (300, 301, 302), 302
BATCH_ROWS = 8192
VECTOR = "struct<type:tinyint,size:int,indices:array<int>,values:array<double>>"
VARIANT = "struct<json:string,variant:void>"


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


try:
    import numpy as np
    import pandas as pd
    import pyarrow as pa
    from pyspark.sql import types
    from pyspark.sql.pandas.types import from_arrow_schema

    # Older releases have it elsewhere.
    is_new = importlib.util.find_spec("pyspark.sql.conversion")
    conversion: Any = importlib.import_module("pyspark.sql.conversion" if is_new else "pyspark.sql.connect.conversion")
    task: Any = sys.modules.setdefault("lake_task", ModuleType("lake_task"))
    exec(sys.argv.pop(), vars(task))
    pickled: Any = ModuleType("lake_pickled")
    exec(sys.argv.pop(), vars(pickled))
except Exception as error:
    refuse(f"{error}: install pyspark-client and pandas for {sys.executable}")

# Spark's client leaves the values of these types to Arrow, in both directions.
UNCONVERTED = (pa.bool_(), pa.int8(), pa.int16(), pa.int32(), pa.int64(), pa.float32(), pa.float64(), pa.date32())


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
        self.zone: str = settings["zone"]
        # POSIX has another sign for an offset.
        self.host_zone: str = settings["host_zone"]
        if self.host_zone.startswith(("+", "-")):
            self.host_zone = "HOST" + self.host_zone.translate(str.maketrans("+-", "-+"))
        self.schema = pa.ipc.open_stream(schema).schema
        self.activate()
        self.call: Callable[..., Any] = pickle.loads(command) if self.kind in TABLES else pickle.loads(command)[0]
        self.takes_parts = self.kind in (*GROUPS, PANDAS_PARTS, ARROW_PARTS)

    def activate(self) -> None:
        """Python's times without a zone are in that of the process."""
        os.environ["TZ"] = self.host_zone
        time.tzset()

    def declared(self, values: list[Any], kind: pa.DataType) -> list[Any]:
        """The results as Spark gets them for this type."""
        if self.kind not in (ROWS[0], TABLES[0]):
            return values
        return pickled.convert_all(values, with_user_types(from_arrow_schema(pa.schema([("value", kind)]), True))[0].dataType)

    def of_columns(self, batch: pa.RecordBatch) -> pa.RecordBatch:
        """One value for each row."""
        kind, rows = self.schema.field(0).type, batch.num_rows
        # Without arguments there is a column that only says how many rows there are.
        columns = [] if batch.schema.names == ["rows"] else batch.columns
        if self.kind in ROWS:
            values = self.of_rows(columns, rows)
        elif self.kind in (PANDAS_TOTAL, ARROW_TOTAL):
            values = pa.array([self.total(row.values) if row.is_valid else None for row in columns[0]], type=kind)
        else:
            is_pandas = self.kind in (PANDAS, PANDAS_ITERATOR)
            given = [self.series(column, True) for column in columns] if is_pandas else columns
            if self.kind in (PANDAS_ITERATOR, ARROW_ITERATOR):
                parts = list(self.call(iter([given[0] if len(given) == 1 else tuple(given)])))
                found = [self.array(part, kind) for part in parts]
                values = pa.concat_arrays(found) if found else pa.array([], type=kind)
            else:
                values = self.array(self.called(given), kind)
        if len(values) != rows:
            raise ValueError(f"the function gave {len(values)} values for {rows} rows")
        return pa.record_batch([values], schema=self.schema)

    def called(self, values: Any) -> Any:
        named = list(zip(self.names or itertools.repeat(None), values))
        return self.call(*(value for name, value in named if name is None), **{name: value for name, value in named if name})

    def of_rows(self, columns: list[pa.Array], rows: int) -> pa.Array:
        """Plain Python values, as Spark's client makes them of Arrow."""
        if rows == 0:
            return pa.array([], type=self.schema.field(0).type)
        arguments = to_python(columns, rows)
        call, has_names = self.call, self.names not in ([], [None] * len(columns))
        values = [self.called(row) for row in arguments] if has_names else [call(*row) for row in arguments]
        return column_from_python(self.declared(values, self.schema.field(0).type), self.schema)

    def total(self, rows: pa.StructArray) -> Any:
        """One value for the rows of a group."""
        columns = rows.flatten()
        found = self.called([self.series(column, True) for column in columns] if self.kind == PANDAS_TOTAL else columns)
        return found.as_py() if isinstance(found, pa.Scalar) else found

    def of_parts(self, batches: Iterator[pa.RecordBatch]) -> Iterator[pa.RecordBatch]:
        """Any rows for all rows."""
        if self.kind in GROUPS:
            yield from self.frames(self.of_group(keys, group) for keys, group in groups(numbered(batches), self.keys))
        elif self.kind == PANDAS_PARTS:
            # Many such functions begin with `pd.concat`, which fails without a batch.
            if (first := list(itertools.islice(batches, 1))) or not task.is_one_of_many():
                yield from self.frames(self.call(self.frame(pa.Table.from_batches([batch])) for batch in itertools.chain(first, batches)))
        else:
            yield from self.frames(self.call(batches))

    def of_group(self, keys: pa.Table, group: pa.Table) -> Any:
        is_pandas = self.kind in (PANDAS_GROUPS, PANDAS_COGROUPS)
        sides = [group]
        if self.kind in (PANDAS_COGROUPS, ARROW_COGROUPS):
            # Each row has a struct for its own side, and NULL for the other.
            sides = [pa.Table.from_batches([pa.RecordBatch.from_struct_array(joined(side).drop_null())]) for side in group.columns]
        rows = [self.frame(side) if is_pandas else side for side in sides]
        if len(inspect.signature(self.call).parameters) == len(rows):
            return self.call(*rows)
        first = [self.series(joined(column), False)[0] if is_pandas else column[0] for column in keys.columns]
        return self.call(tuple(first), *rows)

    def frames(self, found: Any) -> Iterator[pa.RecordBatch]:
        """What a function gives, in the columns that it was said to have."""
        for rows in found:
            if not isinstance(rows, (pd.DataFrame, pa.Table, pa.RecordBatch)):
                raise TypeError(f"the function gave a {type(rows).__name__}, expected rows")
            names, expected = rows.columns if isinstance(rows, pd.DataFrame) else rows.schema.names, self.schema.names
            if not len(names):
                continue
            has_names = any(isinstance(name, str) for name in names)
            if sorted(map(str, names)) != sorted(expected) if has_names else len(names) != len(expected):
                raise ValueError(f"the function gave the columns {list(names)}, expected {expected}")
            columns = [rows[name] for name in (expected if has_names else names)]
            arrays = [self.array(column, field.type) for column, field in zip(columns, self.schema)]
            yield pa.record_batch(arrays, schema=self.schema)

    def frame(self, rows: pa.Table) -> pd.DataFrame:
        columns = [self.series(joined(column), False) for column in rows.columns]
        found = pd.concat(columns, axis=1) if columns else pd.DataFrame(index=range(rows.num_rows))
        found.columns = rows.schema.names
        return found

    def series(self, column: pa.Array, has_fields: bool) -> Any:
        """A column as pandas has it in Spark: times have no zone, but that of the session."""
        if has_fields and pa.types.is_struct(column.type):
            parts = zip(column.type, column.flatten())
            return pd.DataFrame({field.name: self.series(part, False) for field, part in parts})
        found = column.to_pandas(coerce_temporal_nanoseconds=True)
        if pa.types.is_timestamp(column.type) and column.type.tz:
            found = found.dt.tz_convert(self.zone).dt.tz_localize(None)
        return found

    def array(self, values: Any, kind: pa.DataType) -> pa.Array:
        if isinstance(values, (pa.Array, pa.ChunkedArray)):
            return joined(values.cast(kind))
        if isinstance(values, pd.DataFrame) and pa.types.is_struct(kind):
            labels = [field.name for field in kind] if any(isinstance(label, str) for label in values.columns) else values.columns
            if len(labels) != kind.num_fields:
                raise ValueError(f"the function gave {len(labels)} columns, expected {kind.num_fields}")
            return pa.StructArray.from_arrays([self.array(values[label], field.type) for label, field in zip(labels, kind)], fields=list(kind))
        if not isinstance(values, pd.Series):
            values = pd.Series(values)
        if pa.types.is_timestamp(kind) and kind.tz and values.dtype.kind == "M" and getattr(values.dt, "tz", None) is None:
            values = values.dt.tz_localize(self.zone, ambiguous=False, nonexistent="shift_forward")
        return joined(pa.Array.from_pandas(values, type=kind))


class TableFunction(Function):
    """A class of `udtf` or `arrow_udtf`.

    Of its options, `table` is the place of the argument that is a table, and `analysis` the pickled result of `analyze`. With a `mode`,
    "analyze" or "lateral", it is a function of columns. Otherwise its rows have their position in their partition, and the arguments."""

    def __init__(self, settings: dict[str, Any], schema: bytes, command: bytes) -> None:
        super().__init__(settings, schema, command)
        self.options: dict[str, Any] = settings["options"]
        self.takes_parts = "mode" not in self.options
        self.handler: Any = self.call
        self.udtf: Any = importlib.import_module("pyspark.sql.udtf")

    def of_columns(self, batch: pa.RecordBatch) -> pa.RecordBatch:
        if self.options["mode"] == "analyze":
            return from_python([(self.analyze(batch),)], self.schema)
        if self.kind == ARROW_TABLE:
            raise TypeError("an arrow_udtf cannot be in a lateral join: pass the rows with asTable()")
        # A batch is a partition. What `terminate` gives belongs to its last row.
        found: list[list[Any]] = [[] for _ in range(batch.num_rows)]
        for index, row in self.run(to_python(batch.columns, batch.num_rows)):
            found[index].append(checked_row(row, self.schema.field(0).type.value_type.num_fields))
        return from_python([(rows,) for rows in self.declared(found, self.schema.field(0).type)], self.schema)

    def of_parts(self, batches: Iterator[pa.RecordBatch]) -> Iterator[pa.RecordBatch]:
        partitions = itertools.groupby((call for batch in numbered(batches) for call in self.calls(batch)), lambda call: call[0])
        found = (result for _, calls in partitions for _, result in self.run(call[1:] for call in calls))
        if self.kind == ARROW_TABLE:
            yield from self.frames(found)
            return
        while rows := [checked_row(row, len(self.schema)) for row in itertools.islice(found, BATCH_ROWS)]:
            yield from_python(self.declared(rows, pa.struct(self.schema)), self.schema)

    def calls(self, batch: pa.RecordBatch) -> Iterator[Any]:
        """The partition and the arguments of each call of `eval`."""
        if self.kind != ARROW_TABLE:
            yield from to_python(batch.columns[:len(self.names) + 1], batch.num_rows)
            return
        for _, rows in groups(iter([batch.select([0, *range(len(self.names) + 1)])]), 0):
            partition, *arguments = map(joined, rows.columns)
            if (table := self.options["table"]) is not None:
                arguments[table] = pa.RecordBatch.from_struct_array(arguments[table])
            yield partition[0], *arguments

    def run(self, calls: Any) -> Iterator[tuple[int, Any]]:
        """What one instance gives for a partition, with the numbers of the calls."""
        takes_analysis = "analysis" in self.options and inspect.signature(self.handler).parameters
        instance = self.handler(pickle.loads(bytes.fromhex(self.options["analysis"]))) if takes_analysis else self.handler()
        self.call, index = instance.eval, 0
        skip_rest: Any = getattr(self.udtf, "SkipRestOfInputTableException", ())
        try:
            with contextlib.suppress(skip_rest):
                for index, arguments in enumerate(calls):
                    yield from zip(itertools.repeat(index), self.called(arguments) or ())
            if hasattr(instance, "terminate"):
                yield from zip(itertools.repeat(index), instance.terminate() or ())
        finally:
            if hasattr(instance, "cleanup"):
                instance.cleanup()

    def analyze(self, batch: pa.RecordBatch) -> str:
        self.call, table = self.handler.analyze, self.options["table"]
        [values] = to_python(batch.columns[:len(self.names)], 1)
        arguments = enumerate(zip(from_arrow_schema(batch.schema, True), values))
        result = self.called([self.udtf.AnalyzeArgument(field.dataType, value, at == table, at != table) for at, (field, value) in arguments])
        lists = {name: list(map(vars, getattr(result, name))) for name in ("partitionBy", "orderBy", "select")}
        divides = bool(result.withSinglePartition or result.partitionBy or result.orderBy)
        if (divides or result.select) and table is None:
            raise ValueError("analyze() divides a table or selects from it, but no argument is a table")
        analysis = importlib.import_module("pyspark.cloudpickle").dumps(result).hex()
        return json.dumps({"schema": result.schema.jsonValue(), "divides": divides, "pickled": analysis, **lists})


def checked_row(row: Any, width: int) -> Any:
    """The values of a row count by position, also those of a `Row`."""
    if row is None:
        return (None,) * width
    if not isinstance(row, (tuple, list, dict)) or len(row) != width:
        raise ValueError(f"the function gave {row!r}, expected a tuple of {width} values")
    return dict(row) if isinstance(row, dict) else tuple(row)


def to_python(columns: list[pa.Array], rows: int) -> Any:
    return zip(*map(column_to_python, columns)) if columns else itertools.repeat((), rows)


def column_to_python(column: pa.Array) -> Iterable[Any]:
    """The values as Spark's client makes them, without its `Row` around those of each row."""
    if column.type in UNCONVERTED or pa.types.is_string(column.type) or pa.types.is_decimal128(column.type):
        return column.to_pylist()
    [field] = with_user_types(from_arrow_schema(pa.schema([("value", column.type)]), True))
    return map(conversion.ArrowTableToRowsConversion._create_converter(field.dataType), column.to_pylist())


def from_python(rows: list[Any], schema: pa.Schema) -> pa.RecordBatch:
    to_arrow = conversion.LocalDataToArrowConversion.convert
    more = [False] if "use_large_var_types" in inspect.signature(to_arrow).parameters else []
    found = to_arrow(rows, with_user_types(from_arrow_schema(schema, True)), *more)
    return pa.record_batch([joined(column.cast(field.type)) for column, field in zip(found.columns, schema)], schema=schema)


def column_from_python(values: list[Any], schema: pa.Schema) -> pa.Array:
    """As `from_python` for one column, without a tuple for each value where Spark would convert none."""
    field = schema.field(0)
    are_strings = pa.types.is_string(field.type) and set(map(type, values)) <= {str, type(None)}
    if field.nullable and (are_strings or field.type in UNCONVERTED):
        return joined(pa.array(values, type=field.type))
    return from_python([(value,) for value in values], schema).column(0)


class VariantAsJson(types.UserDefinedType):
    """The engine keeps a variant as its JSON."""

    @classmethod
    def sqlType(cls) -> Any:
        return types.StructType().add("json", types.StringType()).add("variant", types.NullType())

    def serialize(self, value: Any) -> Any:
        return (value.toJson(), None) if hasattr(value, "toJson") else value

    def deserialize(self, value: Any) -> Any:
        return vars(types)["VariantVal"].parseJson(value[0]) if hasattr(types, "VariantVal") else value


def with_user_types(kind: Any) -> Any:
    """Changes a type of Spark so that the structs of MLlib's vectors are vectors, and those of variants are variants."""
    if kind.simpleString() == VARIANT:
        return VariantAsJson()
    if kind.simpleString() == VECTOR:
        return importlib.import_module("pyspark.ml.linalg").VectorUDT()
    for field in getattr(kind, "fields", []):
        field.dataType = with_user_types(field.dataType)
    for part in {"elementType", "valueType"} & vars(kind).keys():
        setattr(kind, part, with_user_types(getattr(kind, part)))
    return kind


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


def joined(values: Any) -> pa.Array:
    if isinstance(values, pa.ChunkedArray):
        return pa.concat_arrays(values.chunks) if values.num_chunks else pa.array([], type=values.type)
    return values


def cut(body: bytes, parts: int) -> list[bytes]:
    found = []
    for _ in range(parts):
        end = 4 + struct.unpack("<I", body[:4])[0]
        found.append(body[4:end])
        body = body[end:]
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
    while place and place.tb_frame.f_globals is globals():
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
    about, schema, command = cut(body, 3)
    settings = json.loads(about)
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
                variables, archive = cut(body, 2)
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
