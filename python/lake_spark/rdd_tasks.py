"""What the tasks of an RDD run. It is pickled by value, so this module imports nothing of the package."""
from __future__ import annotations

import datetime
import enum
import importlib.util
import inspect
import itertools
import numbers
import os
import pickle
import random
import time
import uuid
import zlib
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import numpy as np
import pyarrow as pa
from pyspark import TaskContext, cloudpickle
from pyspark.sql.types import StructType, _make_type_verifier

# Items pass through the engine as pickled lists, each with the number of its partition or of its bucket in a shuffle.
CHUNKS = "number long, items binary"
CHUNK_BYTES = 1 << 20
MAX_CHUNK_ITEMS = 1 << 16
BATCH_ROWS = 1024
MAX_SHAPES = 10_000


def partition_id() -> int:
    context = TaskContext.get()
    return context.partitionId() if context else 0


def set_zone(zone: str) -> None:
    os.environ["TZ"] = zone
    time.tzset()


def conversion() -> Any:
    is_new = importlib.util.find_spec("pyspark.sql.conversion")
    return importlib.import_module("pyspark.sql.conversion" if is_new else "pyspark.sql.connect.conversion")


def read_rows(schema: StructType, batches: Iterable[Any]) -> Iterator[Any]:
    convert = conversion().ArrowTableToRowsConversion.convert
    for batch in batches:
        yield from convert(pa.Table.from_batches([batch]), schema)


def write_rows(schema: StructType, rows: Iterator[Any]) -> Iterator[Any]:
    convert = conversion().LocalDataToArrowConversion.convert
    more = [False] if "use_large_var_types" in inspect.signature(convert).parameters else []
    while part := list(itertools.islice(rows, BATCH_ROWS)):
        yield from convert(part, schema, *more).to_batches()


def verify_rows(schema: StructType, rows: Iterable[Any]) -> Iterator[Any]:
    """Arrow would store 2.7 in a column of integers as 2."""
    verify = _make_type_verifier(schema)
    for row in rows:
        verify(row)
        yield row


def distinct_shapes(are_dicts_structs: bool, items: Iterable[Any]) -> list[Any]:
    """The items that add to what PySpark infers: each has a new type in some place. It stops beyond `MAX_SHAPES`."""
    def types(path: tuple[Any, ...], value: Any) -> Iterator[Any]:
        yield path, type(value), getattr(value, "typecode", None), isinstance(value, datetime.datetime) and value.tzinfo is None
        parts: Iterable[tuple[Any, Any]] = ()
        if isinstance(value, dict):
            parts = value.items() if are_dicts_structs or not path else (part for pair in value.items() for part in enumerate(pair))
        elif isinstance(value, list) and path:
            parts = zip(itertools.repeat(0), value)
        elif isinstance(value, (tuple, list)):
            parts = zip(getattr(value, "__fields__", None) or itertools.count(), value)
        elif hasattr(value, "__dict__") and not isinstance(value, enum.Enum):
            parts = vars(value).items()
        for name, part in parts:
            yield from types((*path, name), part)

    known: set[Any] = set()
    examples: list[Any] = []
    for item in itertools.takewhile(lambda _: len(examples) <= MAX_SHAPES, items):
        if new := set(types((), item)) - known:
            known |= new
            examples.append(item)
    return examples


def read_chunks(batches: Iterable[Any]) -> Iterator[Any]:
    for batch in batches:
        for chunk in batch.column(1):
            yield from pickle.loads(chunk.as_py())


def write_chunks(divide: Callable[[list[Any]], dict[int, list[Any]]], items: Iterator[Any]) -> Iterator[Any]:
    count = 1
    while part := list(itertools.islice(items, count)):
        chunks = {number: cloudpickle.dumps(chunk) for number, chunk in divide(part).items()}
        batch = pa.record_batch([pa.array(list(chunks), pa.int64()), pa.array(list(chunks.values()), pa.binary())], names=["number", "items"])
        count = max(1, min(count * 8, count * CHUNK_BYTES // batch.nbytes, MAX_CHUNK_ITEMS))
        yield batch


def by_partition(items: list[Any]) -> dict[int, list[Any]]:
    return {partition_id(): items}


def by_bucket(key: Callable[[Any], Any] | None, buckets: int, items: list[Any]) -> dict[int, list[Any]]:
    # The engine knows that a function may divide its items otherwise when it runs again.
    start = random.randrange(buckets)
    return group_by_key(((portable_hash(key(item)) if key else index) % buckets, item) for index, item in enumerate(items, start))


def portable_hash(key: Any) -> int:
    """Equal keys have the same one in each process, which Python's own hash of strings and dates has not. Other classes get 0."""
    if isinstance(key, np.generic):
        key = key.item()
    if isinstance(key, enum.Enum):
        return portable_hash(key.value)
    if isinstance(key, frozenset):
        return sum(map(portable_hash, key))
    if isinstance(key, str):
        key = key.encode(errors="surrogatepass")
    if isinstance(key, bytes):
        return zlib.crc32(key)
    if isinstance(key, tuple):
        return hash(tuple(map(portable_hash, key)))
    if isinstance(key, datetime.datetime) and key.utcoffset() is not None:
        key = key.astimezone(datetime.timezone.utc)
    if isinstance(key, datetime.date):
        return key.toordinal() + getattr(key, "second", 0)
    return hash((key,)) if isinstance(key, (numbers.Number, uuid.UUID, datetime.timedelta)) else 0


def group_by_key(pairs: Iterable[Any]) -> dict[Any, list[Any]]:
    groups: dict[Any, list[Any]] = {}
    for key, value in pairs:
        groups.setdefault(key, []).append(value)
    return groups


def join_sides(missing: list[None], tagged: Iterable[Any]) -> Iterator[Any]:
    """Joins items of a key, whether they are of the left side, and a value. A left one without a match gets each of `missing`."""
    sides = group_by_key((is_left, (key, value)) for key, is_left, value in tagged)
    matches = group_by_key(sides.get(False, ()))
    return ((key, (left, right)) for key, left in sides.get(True, ()) for right in matches.get(key, missing))
