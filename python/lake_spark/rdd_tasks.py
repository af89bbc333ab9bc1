"""What the tasks of an RDD run. It is pickled by value, so this module imports nothing of the package."""
from __future__ import annotations

import datetime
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
    convert, verify = conversion().LocalDataToArrowConversion.convert, _make_type_verifier(schema)
    more = [False] if "use_large_var_types" in inspect.signature(convert).parameters else []
    while part := list(itertools.islice(rows, BATCH_ROWS)):
        # Arrow would store 2.7 in a column of integers as 2.
        for row in part:
            verify(row)
        yield from convert(part, schema, *more).to_batches()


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
