"""Writes a column of each flat type as Parquet, or compares the data files of a table with those rows; prints `null`."""

import os
import sys
from collections.abc import Callable
from decimal import Decimal
from pathlib import Path

import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.dataset as ds
import pyarrow.parquet as pq

# More than two pages have.
ROWS = 48_000
# More than a full dictionary with its indices, so plain pages follow it.
OVERFLOWN_BYTES = 3 << 19


def column(kind: pa.DataType, value: Callable[[int], object]) -> pa.Array:
    """With single NULLs, and with a run of them."""
    return pa.array([None if row % 11 == 3 or 900 <= row < 3000 else value(row) for row in range(ROWS)], kind)


def typed() -> pa.Table:
    return pa.table(
        {
            "id": pa.array(range(ROWS), pa.int64()),
            "short": column(pa.string(), lambda row: ["", "a", "twelve bytes", "thirteen byte", "Ä", "語"][row % 6]),
            "unique": pa.array([None if row == 7 else f"text number {row}" for row in range(ROWS)]),
            # Each comes twice, so the column begins with a dictionary. Its bounds are cut within a character.
            "long": column(pa.string(), lambda row: f"{row // 2:05}" + "ä" * 300),
            "constant": pa.array(["same"] * ROWS),
            "no_text": pa.nulls(ROWS, pa.string()),
            "no_number": pa.nulls(ROWS, pa.int32()),
            "late": column(pa.int64(), lambda row: row if row > 45_000 else None),
            "i8": column(pa.int8(), lambda row: row % 256 - 128),
            "i16": column(pa.int16(), lambda row: row - 24_000),
            "i32": column(pa.int32(), lambda row: [-(2**31), -1, 0, 2**31 - 1][row // 50 % 4]),
            "plain_i32": pa.array(range(-ROWS // 2, ROWS // 2), pa.int32()),
            "i64": column(pa.int64(), lambda row: [-(2**63), row, 2**63 - 1][row % 3]),
            "day": column(pa.date32(), lambda row: row // 3 - 5000),
            "instant": column(pa.timestamp("us", "UTC"), lambda row: (row - 10_000) * 1_000_000_007),
            "wall": column(pa.timestamp("us"), lambda row: row % 700 * 86_400_000_001),
            "d9": column(pa.decimal128(9, 2), lambda row: Decimal(row % 999 - 500).scaleb(-2)),
            "d18": column(pa.decimal128(18, 4), lambda row: Decimal((row - 24_000) * 10**13 + 1).scaleb(-4)),
            "d30": column(pa.decimal128(30, 0), lambda row: Decimal((row - 24_000) * 10**20)),
            "f32": column(pa.float32(), lambda row: row / 4 - 100),
            "f64": column(pa.float64(), lambda row: row / 7 - 100),
            "truth": column(pa.bool_(), lambda row: row % 3 == 0),
            "raw": column(pa.binary(), lambda row: row.to_bytes(3, "big")),
        }
    )


def compare(found: pa.Table, wanted: pa.Table, what: str) -> None:
    found = found.select(wanted.column_names).sort_by("id")
    for field in wanted.schema:
        assert found[field.name].cast(field.type).equals(wanted[field.name]), f"{what}: column {field.name} differs"


def check_footer(path: str) -> bool:
    """Checks the statistics of each column chunk. Returns whether a dictionary of `long` has overflown."""
    file, has_overflown = pq.ParquetFile(path), False
    for group in range(file.num_row_groups):
        for index, values in enumerate(file.read_row_group(group).columns):
            chunk = file.metadata.row_group(group).column(index)
            name, known, bounds = chunk.path_in_schema, chunk.statistics, pc.min_max(values).as_py()
            assert chunk.has_offset_index and known.null_count == values.null_count, f"{name}: {chunk}"
            if name == "long":
                has_overflown |= chunk.has_dictionary_page and chunk.total_uncompressed_size > OVERFLOWN_BYTES
            if bounds["min"] is None:
                assert not known.has_min_max, f"{name}: {known}"
            elif name == "long":
                assert known.min <= bounds["min"] and bounds["max"] <= known.max, f"{name}: {known}"
            elif not name.startswith("_"):
                assert (known.min, known.max) == (bounds["min"], bounds["max"]), f"{name}: {known} for {bounds}"
    return has_overflown


def check(folder: str) -> None:
    paths, wanted = [str(path) for path in Path(folder).glob("*.parquet")], typed()
    files = ds.dataset(paths, format="parquet")
    compare(files.to_table(), wanted, "all rows")
    overflown = [check_footer(path) for path in paths]
    assert any(overflown), "no dictionary has overflown"
    # A wrong bound loses the rows of the least or the greatest value first.
    for name in ["id", "short", "unique", "long", "late", "i32", "plain_i32", "i64", "day", "instant", "d9", "d18"]:
        bounds = pc.min_max(wanted[name])
        for condition in [ds.field(name) <= bounds["min"], ds.field(name) >= bounds["max"], ds.field(name).is_null()]:
            found = files.to_table(columns=["id"], filter=condition)
            compare(found, wanted.filter(condition).select(["id"]), str(condition))


def main() -> None:
    verb, url = sys.argv[1:]
    if verb == "write":
        pq.write_table(typed(), url.removeprefix("file://"))
    else:
        check(url.removeprefix("file://"))
    print("null", flush=True)
    # Threads that pyarrow leaves behind abort an ordinary exit now and then.
    os._exit(0)


main()
