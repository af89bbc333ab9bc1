"""Compares answers, whatever the order of their rows and of the elements of their lists.

    python -m pipelines.answers WORKLOAD EXPECTED_FOLDER FOLDER...

Prints a JSON list that has for each FOLDER how it differs, or null.

Rows are divided into buckets by a hash of all their values but floats. A bucket's rows and hashes must be equal. Its floats are added
up with a weight from that hash, so that they must be in the right rows, and these sums may differ by TOLERANCE.
"""
import json
import pathlib
import sys
from typing import NamedTuple

import duckdb

from pipelines.workloads import BY_NAME, Workload

BUCKETS = 1024
# As a share of the sum of absolute values.
TOLERANCE = 1e-9
INTEGERS = {"tinyint", "smallint", "integer", "bigint", "utinyint", "usmallint", "uinteger", "ubigint"}


class Digest(NamedTuple):
    columns: list[str]
    # By bucket: its number, its rows, and the sum of their hashes.
    exact: list[tuple[int, ...]]
    # By bucket and column: the weighted sum, and that of the absolute values.
    floats: list[list[float]]

    @property
    def rows(self) -> int:
        return sum(bucket[1] for bucket in self.exact)


def difference(workload: Workload, expected: Digest, folder: pathlib.Path) -> str | None:
    if not any(folder.rglob("*.parquet")):
        return "expected files, found none"
    found = digest(workload, folder)
    if found.columns != expected.columns:
        return f"expected the columns {expected.columns}, found {found.columns}"
    if found.rows != expected.rows:
        return f"expected {expected.rows:,} rows, found {found.rows:,}"
    if found.exact != expected.exact:
        return f"other values in {found.rows:,} rows"
    for (total, size), (found_total, _) in zip(expected.floats, found.floats):
        # Written so that NaN differs.
        if not abs(total - found_total) <= TOLERANCE * max(size, 1):
            return f"other floats: expected a sum of {total}, found {found_total}"
    if workload.sorted_by and not is_sorted(folder, workload.sorted_by):
        return f"the files are not sorted by {workload.sorted_by}, or their ranges overlap"
    return None


def digest(workload: Workload, folder: pathlib.Path) -> Digest:
    rows = duckdb.read_parquet(f"{folder}/**/*.parquet", hive_partitioning=bool(workload.partition_by))
    rows.create_view("answer")
    kinds = dict(sorted((name, kind.id) for name, kind in zip(rows.columns, rows.types)))
    floats = [f'"{name}"' for name, kind in kinds.items() if kind == "double"]
    hashed = ", ".join(comparable(f'"{name}"', kind) for name, kind in kinds.items())
    sums = "".join(f", [coalesce(fsum({name} * (1 + row_hash % 997)), 0), coalesce(sum(abs({name}) * (1 + row_hash % 997)), 0)]"
                   for name in floats)
    buckets = duckdb.execute(f"SELECT row_hash % {BUCKETS}, count(*), sum(row_hash){sums} "
                             f"FROM (SELECT hash({hashed}) AS row_hash, * FROM answer) GROUP BY 1 ORDER BY 1").fetchall()
    return Digest(list(kinds), [bucket[:3] for bucket in buckets], [pair for bucket in buckets for pair in bucket[3:]])


def comparable(column: str, kind: str) -> str:
    """What is hashed of a column. Engines choose integers of different widths, and timestamps with or without a zone."""
    if kind in INTEGERS:
        return f"CAST({column} AS BIGINT)"
    if kind.startswith("timestamp"):
        return f"epoch_us({column})"
    return {"double": f"{column} IS NULL", "list": f"list_sort({column})"}.get(kind, column)


def is_sorted(folder: pathlib.Path, column: str) -> bool:
    """The files count in the order of their least values."""
    rows = (f"SELECT {column} AS value, min({column}) OVER (PARTITION BY filename) AS least_value, filename, file_row_number "
            f"FROM read_parquet('{folder}/**/*.parquet', filename = true, file_row_number = true)")
    descents = duckdb.execute(f"SELECT 1 FROM ({rows}) "
                              "QUALIFY value < lag(value) OVER (ORDER BY least_value, filename, file_row_number) LIMIT 1")
    return not descents.fetchall()


def main() -> None:
    workload = BY_NAME[sys.argv[1]]
    first, *others = map(pathlib.Path, sys.argv[2:])
    duckdb.execute("SET enable_progress_bar = false")
    expected = digest(workload, first)
    if not expected.rows:
        sys.exit(f"{workload.name} has no rows to compare: raise --rows")
    print(json.dumps([difference(workload, expected, folder) for folder in others]))


if __name__ == "__main__":
    main()
