"""Writes the same rows as Delta tables in many layouts. It uses PyArrow and the text of the protocol, and nothing of Lake."""
import dataclasses
import datetime
import decimal
import itertools
import json
import math
import pathlib
import random
import struct
import uuid
from typing import Any

import duckdb
import pyarrow
import pyarrow.compute
import pyarrow.parquet
from tables import COLUMNS, STORED

FLAT_COLUMNS = [column for column in COLUMNS if column != "p"]
TYPE_NAMES = {"int32": "integer", "int64": "long", "date32[day]": "date", "timestamp[us, tz=UTC]": "timestamp", "bool": "boolean"}
Z85 = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-:+=^!/*?&<>()[]{}@%$#"
VECTOR_MAGIC, ROARING_COOKIE = 1681511377, 12346


@dataclasses.dataclass(frozen=True)
class Layout:
    files: int
    row_groups: int
    pages: int
    # Its NULLs are then one run.
    sorted_by: str | None
    is_descending: bool
    # The first file lacks it, and has the rows in which it is NULL.
    added_later: str | None
    is_partitioned: bool
    has_deletion_vectors: bool
    has_dictionaries: bool
    # Of the files, those with statistics in the log, and those with statistics in the footer.
    statistics_percent: int


def write(database: duckdb.DuckDBPyConnection, folder: pathlib.Path, seed: str) -> dict[str, Layout]:
    """All tables, each in a layout of its own."""
    layouts = {}
    for table in STORED:
        rng = random.Random(f"{seed} {table.name}")
        rows = database.table(table.name).select("* REPLACE (CAST(m AS timestamptz) AS m)").to_arrow_table()
        layouts[table.name] = choose_layout(rng)
        write_table(rows, folder / table.name, layouts[table.name], rng)
    return layouts


def choose_layout(rng: random.Random) -> Layout:
    files = rng.choice([1, 1, 2, 3, 4, 4, 6, 9, rng.randint(10, 50)])
    return Layout(files, rng.choice([1, 1, 2, 5] if files < 10 else [1]), rng.choice([1, 3, 8]),
                  rng.choice([*FLAT_COLUMNS, "id", "k", *[None] * 5]), rng.random() < 0.4,
                  rng.choice(COLUMNS[3:]) if rng.random() < 0.3 else None, files < 3 and rng.random() < 0.3, rng.random() < 0.35,
                  rng.random() < 0.6, rng.choice([100, 100, 100, 60, 0]))


def write_table(rows: pyarrow.Table, folder: pathlib.Path, layout: Layout, rng: random.Random) -> None:
    (folder / "_delta_log").mkdir(parents=True)
    features = {"minReaderVersion": 3, "minWriterVersion": 7, "readerFeatures": ["deletionVectors"], "writerFeatures": ["deletionVectors"]}
    actions: list[dict[str, Any]] = [
        {"protocol": features if layout.has_deletion_vectors else {"minReaderVersion": 1, "minWriterVersion": 2}},
        {"metaData": {"id": str(uuid.uuid4()), "format": {"provider": "parquet", "options": {}},
                      "schemaString": json.dumps(delta_type(pyarrow.struct(list(rows.schema)))),
                      "partitionColumns": ["n"] if layout.is_partitioned else [],
                      "configuration": {"delta.enableDeletionVectors": str(layout.has_deletion_vectors).lower()}}}]
    for part in divide(rows, layout, rng):
        for values, own in partitions(part) if layout.is_partitioned else [({}, part)]:
            add = write_file(own, rows, folder / f"part-{len(actions)}.parquet", layout, rng)
            actions.append({"add": add | {"partitionValues": values}})
    (folder / f"_delta_log/{0:020}.json").write_text("".join(f"{json.dumps(action)}\n" for action in actions))


def divide(rows: pyarrow.Table, layout: Layout, rng: random.Random) -> list[pyarrow.Table]:
    parts = []
    if layout.sorted_by:
        order = pyarrow.compute.sort_indices(rows[layout.sorted_by])
        rows = rows.take(order[::-1] if layout.is_descending else order)
    if layout.added_later:
        parts.append(rows.filter(rows[layout.added_later].is_null()).drop_columns(layout.added_later))
        rows = rows.filter(rows[layout.added_later].is_valid())
    cuts = sorted({0, len(rows), *(rng.randint(0, len(rows)) for _ in range(layout.files - 1))})
    return [part for part in [*parts, *(rows[start:end] for start, end in itertools.pairwise(cuts))] if len(part)]


def partitions(rows: pyarrow.Table) -> list[tuple[dict[str, str | None], pyarrow.Table]]:
    keys = rows["n"].cast("string").fill_null("")
    return [({"n": key or None}, rows.filter(pyarrow.compute.equal(keys, key)).drop_columns("n")) for key in keys.unique().to_pylist()]


def write_file(rows: pyarrow.Table, others: pyarrow.Table, path: pathlib.Path, layout: Layout, rng: random.Random) -> dict[str, Any]:
    """Its action. Deleted rows are drawn from `others`, so they widen the bounds."""
    add: dict[str, Any] = {"path": path.name, "modificationTime": 1, "dataChange": True}
    if layout.has_deletion_vectors and rng.random() < 0.7:
        count = rng.randint(1, min(len(rows), 300))
        start, places = rng.randint(0, min(len(rows), 60_000)), range(min(len(rows) + count, 1 << 16))
        deleted = set(rng.choice([list(range(start, start + count)), rng.sample(places, count)]))
        live = iter(range(len(rows)))
        order = [len(rows) + rng.randrange(len(others)) if at in deleted else next(live) for at in range(len(rows) + count)]
        rows = pyarrow.concat_tables([rows, others.select(rows.column_names)]).take(order)
        add |= {"deletionVector": inline_vector(sorted(deleted)), "stats": json.dumps({"numRecords": len(rows)})}
    group_rows = math.ceil(len(rows) / layout.row_groups)
    pyarrow.parquet.write_table(
        rows, path, row_group_size=group_rows, data_page_size=1, write_batch_size=math.ceil(group_rows / layout.pages),
        use_dictionary=layout.has_dictionaries, write_statistics=rng.randrange(100) < layout.statistics_percent,
        write_page_index=rng.random() < 0.7, data_page_version=rng.choice(["1.0", "2.0"]), store_schema=False,
        store_decimal_as_integer=rng.random() < 0.5)
    if rng.randrange(100) < layout.statistics_percent:
        add["stats"] = json.dumps(statistics(rows) | {"tightBounds": "deletionVector" not in add}, default=logged_value)
    return add | {"size": path.stat().st_size}


def statistics(rows: pyarrow.Table) -> dict[str, Any]:
    found: dict[str, Any] = {"numRecords": len(rows), "minValues": {}, "maxValues": {}, "nullCount": {}}
    for name in filter(rows.column_names.__contains__, FLAT_COLUMNS):
        found["nullCount"][name] = rows[name].null_count
        bounds = pyarrow.compute.min_max(rows[name]).as_py()
        if bounds["min"] is not None and (name != "f" or pyarrow.compute.all(pyarrow.compute.is_finite(rows[name])).as_py()):
            found["minValues"][name], found["maxValues"][name] = bounds["min"], bounds["max"]
    return found


def logged_value(value: object) -> object:
    """As in Delta Lake, the bounds of timestamps lose their microseconds."""
    if isinstance(value, datetime.datetime):
        return value.isoformat(timespec="milliseconds").replace("+00:00", "Z")
    return float(value) if isinstance(value, decimal.Decimal) else str(value)


def inline_vector(rows: list[int]) -> dict[str, Any]:
    """A bitmap with one array container: at most 4,096 rows, each below 65,536."""
    bitmap = struct.pack(f"<IQIIIHHI{len(rows)}H", VECTOR_MAGIC, 1, 0, ROARING_COOKIE, 1, 0, len(rows) - 1, 16, *rows)
    words = struct.iter_unpack(">I", bitmap + bytes(-len(bitmap) % 4))
    encoded = "".join(Z85[word // 85**power % 85] for (word,) in words for power in range(4, -1, -1))
    return {"storageType": "i", "pathOrInlineDv": encoded, "sizeInBytes": len(bitmap), "cardinality": len(rows)}


def delta_type(kind: pyarrow.DataType) -> object:
    if pyarrow.types.is_struct(kind):
        fields = [{"name": field.name, "type": delta_type(field.type), "nullable": True, "metadata": {}} for field in kind]
        return {"type": "struct", "fields": fields}
    if pyarrow.types.is_list(kind):
        return {"type": "array", "elementType": delta_type(kind.value_type), "containsNull": True}
    return f"decimal({kind.precision},{kind.scale})" if pyarrow.types.is_decimal(kind) else TYPE_NAMES.get(str(kind), str(kind))
