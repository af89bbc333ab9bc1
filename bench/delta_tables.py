"""Makes the Delta tables of the sections merge, history, compaction and many_files, and merges with deltalake. Runs in an
environment that has it.

    python delta_tables.py make FOLDER ROWS VERSIONS SHARE...   FOLDER/table, and for each share FOLDER/SHARE.parquet
    python delta_tables.py merge TABLE CHANGES.parquet          prints the seconds
    python delta_tables.py small FOLDER FILES ROWS              a table of so many files with so many rows each
    python delta_tables.py checkpoint FOLDER FILES ROWS         the same without the files: a log that ends with a checkpoint
    python delta_tables.py commits FOLDER COMMITS ROWS          only a log, of so many commits that add a file each
"""
import json
import os
import pathlib
import sys
import time
from collections.abc import Iterable, Iterator

import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.parquet as parquet
from deltalake import DeltaTable, write_deltalake

ROWS_OF_A_FILE = 250_000
# Commits after the last checkpoint: as many as Lake leaves at most in a table of 100,000 files.
AFTER_CHECKPOINT = 49
# When the versions of the tables and the changes were made, in microseconds.
DAY = 86_400_000_000
VERSIONS = [20_000 * DAY, 20_100 * DAY]
CHANGES = 20_200 * DAY


def orders(ids: pa.Array, at: int) -> pa.Table:
    """New values for these ids, the same each time."""
    def drawn(most: int, column: int) -> pa.Array:
        random = pc.random(len(ids), initializer=10 * (at // DAY + ids[0].as_py()) + column)
        return pc.cast(pc.floor(pc.multiply(random, most)), pa.int64())

    return pa.table({
        "id": ids,
        "customer_id": drawn(1_000_000, 1),
        "status": pc.take(pa.array(["new", "paid", "sent", "returned"]), drawn(4, 2)),
        "amount": pc.divide(pc.cast(drawn(100_000, 3), pa.float64()), 100.0),
        "note": pc.binary_join_element_wise("order", pc.cast(drawn(10**12, 4), pa.string()), "by telephone", " "),
        "changed_at": pc.cast(pc.add(ids, at), pa.timestamp("us", "UTC")),
    })


def numbers(first: int, count: int) -> pa.Array:
    return pa.array(range(first, first + count), pa.int64())


def with_times(versions: list[pa.Table]) -> list[pa.Table]:
    """Versions of the same ids, of which each ends when the next one begins."""
    begins = [version["changed_at"] for version in versions]
    ends = [*begins[1:], pa.nulls(len(begins[0]), begins[0].type)]
    return [version.append_column("valid_from", begin).append_column("valid_to", end)
            for version, begin, end in zip(versions, begins, ends)]


def make(folder: pathlib.Path, rows: int, versions: int, shares: list[int]) -> None:
    """A table of so many rows, with several versions of each id or with one and no times. Changes are for one id in
    `share`, spread over all of them."""
    ids, at_once = rows // versions, ROWS_OF_A_FILE // versions
    for first in range(0, ids, at_once):
        some = numbers(first, min(at_once, ids - first))
        parts = [orders(some, at) for at in VERSIONS[:versions]]
        write_deltalake(folder / "table", pa.concat_tables(with_times(parts) if versions > 1 else parts), mode="append")
    for share in shares:
        count = max(ids // share, 1)
        drawn = pc.cast(pc.floor(pc.multiply(pc.random(count, initializer=share), share)), pa.int64())
        changed = pc.add(pc.multiply(numbers(0, count), share), drawn)
        parquet.write_table(orders(changed, CHANGES), folder / f"{share}.parquet")


def merge(table: str, changes: str) -> float:
    started = time.monotonic()
    source = parquet.read_table(changes)
    merging = DeltaTable(table).merge(source, "old.id = new.id", source_alias="new", target_alias="old")
    merging = merging.when_matched_update_all("new.changed_at >= old.changed_at").when_not_matched_insert_all()
    updated = merging.execute()["num_target_rows_updated"]
    seconds = time.monotonic() - started
    if updated != source.num_rows:
        sys.exit(f"deltalake has updated {updated} rows of {source.num_rows}")
    return seconds


def small(folder: pathlib.Path, files: int, rows: int) -> None:
    def write() -> Iterator[tuple[str, int, dict[str, object]]]:
        for number in range(files):
            path = folder / f"part-{number}.parquet"
            parquet.write_table(orders(numbers(number * rows, rows), CHANGES), path)
            yield path.name, path.stat().st_size, {"numRecords": rows}
    commit(folder, write())


def made_up(files: int, rows: int) -> Iterator[tuple[str, int, dict[str, object]]]:
    """Files that are not there."""
    for number in range(files):
        least, most = {"id": number * rows}, {"id": (number + 1) * rows - 1}
        statistics = {"numRecords": rows, "minValues": least, "maxValues": most, "nullCount": {"id": 0}}
        yield f"part-{number:08}-c000.snappy.parquet", 1 << 20, statistics


def checkpoint(folder: pathlib.Path, files: int, rows: int) -> None:
    commit(folder, made_up(files, rows))
    DeltaTable(folder).create_checkpoint()


def commits(folder: pathlib.Path, count: int, rows: int) -> None:
    """The last commits come after the checkpoint. That is made from one entry with all files before it, because deltalake takes
    long to read them one by one. The entry is then replaced with one for each file."""
    files = list(made_up(count, rows))
    last = max(count - AFTER_CHECKPOINT, 1)
    commit(folder, iter(files[:last]))
    DeltaTable(folder).create_checkpoint()
    log = folder / "_delta_log"
    (log / f"{1:020}.checkpoint.parquet").rename(log / f"{last:020}.checkpoint.parquet")
    hint = log / "_last_checkpoint"
    hint.write_text(json.dumps({**json.loads(hint.read_text()), "version": last}))
    for version, file in enumerate(files, 1):
        entry(folder, version, [file])


def commit(folder: pathlib.Path, files: Iterator[tuple[str, int, dict[str, object]]]) -> None:
    """Adds files to a new table in one commit: their paths, sizes and statistics."""
    DeltaTable.create(folder, orders(numbers(0, 1), CHANGES).schema)
    entry(folder, 1, files)


def entry(folder: pathlib.Path, version: int, files: Iterable[tuple[str, int, dict[str, object]]]) -> None:
    with open(folder / f"_delta_log/{version:020}.json", "w") as log:
        print(json.dumps({"commitInfo": {"timestamp": CHANGES // 1000, "operation": "WRITE"}}), file=log)
        for path, size, statistics in files:
            add = {"path": path, "partitionValues": {}, "size": size, "modificationTime": CHANGES // 1000,
                   "dataChange": True, "stats": json.dumps(statistics)}
            print(json.dumps({"add": add}), file=log)


def main() -> None:
    what, place, *further = sys.argv[1:]
    if what in ("small", "checkpoint", "commits"):
        {"small": small, "checkpoint": checkpoint, "commits": commits}[what](pathlib.Path(place), *map(int, further))
    elif what == "make":
        rows, versions, *shares = map(int, further)
        make(pathlib.Path(place), rows, versions, shares)
    else:
        print(merge(place, *further), flush=True)
        os._exit(0)  # its threads may abort an orderly end


if __name__ == "__main__":
    main()
