"""Finds out when changes became visible in a Delta table that a job writes: notes when each version is there, as any reader would
see it, and looks into its files afterwards. Runs in an environment with pyarrow.

    python visible.py TABLE      begins with the newest version; ends after the change whose number comes on standard input

A change has its number in column `n`, greater than those before it, and in `at` when it was made. Prints milliseconds as JSON: p50
and p99 of all changes, and of those of each minute.
"""
import json
import pathlib
import sys
import threading
import time
import urllib.parse

import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.parquet as parquet

LOOK_SECONDS = 0.002
# For the last change, after it was made.
PATIENCE_SECONDS = 120


def entry(table: pathlib.Path, version: int) -> pathlib.Path:
    return table / f"_delta_log/{version:020}.json"


def newest(table: pathlib.Path) -> int:
    return max(int(file.stem) for file in (table / "_delta_log").glob("*.json") if file.stem.isdigit())


def note(table: pathlib.Path, version: int, seen: list[tuple[int, float]], is_over: threading.Event) -> None:
    while not is_over.wait(LOOK_SECONDS):
        while entry(table, version).exists():
            seen.append((version, time.time()))
            version += 1


def added(table: pathlib.Path, version: int) -> list[pa.Table]:
    """Numbers and times in the files that a version has brought."""
    actions = map(json.loads, entry(table, version).read_text().splitlines())
    paths = [urllib.parse.unquote(action["add"]["path"]) for action in actions if "add" in action]
    return [parquet.ParquetFile(table / path).read(["n", "at"]) for path in paths]


def percentiles(parts: list[pa.Array]) -> list[float]:
    return pc.quantile(pa.chunked_array(parts), [0.5, 0.99]).to_pylist()


def main() -> None:
    table, began = pathlib.Path(sys.argv[1]), time.time()
    seen: list[tuple[int, float]] = []
    is_over = threading.Event()
    thread = threading.Thread(target=note, args=(table, newest(table) + 1, seen, is_over), daemon=True)
    thread.start()
    print("begun", flush=True)
    last, deadline = int(sys.stdin.readline()), time.monotonic() + PATIENCE_SECONDS
    minutes: dict[int, list[pa.Array]] = {}
    greatest, looked_at = -1, 0
    while greatest < last:
        if looked_at == len(seen):
            if time.monotonic() > deadline:
                sys.exit(f"{table} has changes up to {greatest}: expected them up to {last}")
            time.sleep(LOOK_SECONDS)
            continue
        version, at = seen[looked_at]
        looked_at += 1
        known = greatest
        for rows in added(table, version):
            # Files that are written again have older changes, too.
            rows = rows.filter(pc.greater(rows["n"], known))
            if not rows.num_rows:
                continue
            greatest = max(greatest, pc.max(rows["n"]).as_py())
            made = pc.divide(pc.cast(pc.cast(rows["at"], pa.timestamp("us", "UTC")), pa.int64()), 1e6)
            minute_of = pc.floor(pc.divide(pc.subtract(made, began), 60.0))
            late_ms = pc.multiply(pc.subtract(at, made), 1000.0)
            for minute in pc.unique(minute_of).to_pylist():
                if minute >= 0:
                    minutes.setdefault(int(minute), []).extend(late_ms.filter(pc.equal(minute_of, minute)).chunks)
    is_over.set()
    thread.join()
    every = [part for parts in minutes.values() for part in parts]
    print(json.dumps({"changes": sum(map(len, every)), "versions": looked_at, "all": percentiles(every),
                      "minutes": [percentiles(minutes[minute]) for minute in sorted(minutes)]}))


if __name__ == "__main__":
    main()
