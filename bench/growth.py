"""The section growth: time and memory at one size and at ten times that size, for each thing of which there can be many."""
import argparse
import contextlib
import json
import os
import pathlib
import shutil
import socket
import struct
import sys
import time
import urllib.request
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import processes
from processes import Cluster, Gateway, run, wait_for
from scale import table
from silver import peak_memory
from waiting import expect

TIMES = 10
# Ratios above this one are marked.
MOST_RATIO = 12
# Of each worker and gateway. Drivers have their default.
MEMORY = "1g"
# Rows of one file of orders. Ids begin at this number.
BLOCK = 100_000
QUERIES_OF_A_CLIENT = 20
HEADS = {"what grows": ("name", ""), "from": ("size", ","), "to": ("larger_size", ","), "seconds": ("seconds", ".2f"),
         "then": ("larger_seconds", ".2f"), "ratio": ("seconds_ratio", ".1f"), "peak MB": ("mb", ",.0f"),
         "then MB": ("larger_mb", ",.0f"), "ratio of MB": ("mb_ratio", ".1f"), f"above {MOST_RATIO}": ("mark", "")}


class Trial:
    """One size of one dimension, with a folder of its own."""

    def __init__(self, folder: pathlib.Path, size: int) -> None:
        self.folder, self.size = folder, size
        self.data, self.warehouse = folder / "data", folder / "warehouse"
        self.data.mkdir(parents=True)
        self.seconds = self.peak_mb = 0.0

    @contextlib.contextmanager
    def measured(self) -> Iterator[None]:
        peaks: list[float] = []
        with peak_memory(peaks):
            started = time.monotonic()
            yield
            self.seconds = time.monotonic() - started
        self.peak_mb, = peaks

    def job(self, steps: dict[str, str], mode: str = "overwrite") -> pathlib.Path:
        """A job with a query for each table. Its source `landing` has the CSV files of this trial."""
        parts = [f'[job]\nname = "growth"\nversion = 2\n[warehouse]\nroot = "{self.warehouse}"',
                 f'[[source]]\nname = "landing"\nformat = "csv"\npath = "{self.data}/"',
                 *(f'[[table]]\nname = "{name}"\nmode = "{mode}"\nsql = "{sql}"' for name, sql in steps.items())]
        file = self.folder / "job.toml"
        file.write_text("\n".join(parts) + "\n")
        return file

    def submit(self, job: pathlib.Path, workers: int = 2) -> None:
        """Measures the job on a new cluster."""
        with Cluster(self.folder / "cluster", workers=workers, memory=MEMORY) as cluster, self.measured():
            cluster.submit(job)

    def prepare(self, job: pathlib.Path) -> None:
        run([processes.BIN / "lake-submit", "--deploy-mode", "local", job], capture_output=True)

    def check(self, sql: str, *expected: int) -> None:
        """The one row of this query."""
        done = run([processes.BIN / "lake", "sql", "--warehouse", self.warehouse, "--output", "csv", sql], capture_output=True)
        expect(sql, done.stdout.splitlines()[-1], ",".join(map(str, expected)))


def growth(arguments: argparse.Namespace, scratch: pathlib.Path) -> dict[str, Any]:
    found: list[dict[str, Any]] = []
    for name in arguments.dimensions:
        measure, size = DIMENSIONS[name]
        small, large = trials = [Trial(scratch / f"{name}-{count}", count) for count in (size, size * TIMES)]
        for trial in trials:
            measure(trial)
            shutil.rmtree(trial.folder)
            print(f"{trial.size:,} {name}: {trial.seconds:.2f} s, {trial.peak_mb:,.0f} MB", file=sys.stderr, flush=True)
        # A very short trial may end before the first look at its memory.
        ratios = {"seconds": large.seconds / small.seconds, "mb": large.peak_mb / (small.peak_mb or float("nan"))}
        marks = [word for word, ratio in zip(("time", "memory"), ratios.values()) if ratio > MOST_RATIO]
        found.append({"name": name, "size": small.size, "larger_size": large.size, "seconds": small.seconds,
                      "larger_seconds": large.seconds, "mb": small.peak_mb, "larger_mb": large.peak_mb,
                      **{f"{key}_ratio": ratio for key, ratio in ratios.items()}, "mark": ", ".join(marks)})
    return {"what": f"{TIMES} times the size, with {MEMORY} of memory for each worker and gateway", "detail": found,
            "table": table(HEADS, found)}


def rows(trial: Trial) -> None:
    load_and_group(trial, trial.size, workers=2)


def workers(trial: Trial) -> None:
    """Each worker has as many rows, because all of them share the cores of this host."""
    load_and_group(trial, trial.size * 5 * BLOCK, workers=trial.size)


def load_and_group(trial: Trial, count: int, workers: int) -> None:
    """The groups grow with the rows."""
    write_orders(trial, count)
    groups = count // 10
    grouped = f"SELECT id % {groups} AS customer, sum(amount) AS amount FROM bronze.orders GROUP BY id % {groups}"
    trial.submit(trial.job({"bronze.orders": "SELECT * FROM landing", "gold.customers": grouped}), workers)
    trial.check("SELECT count(*), sum(amount) FROM gold.customers", groups, count // 100 * sum(range(100)))


def files(trial: Trial) -> None:
    for number in range(trial.size):
        (trial.data / f"{number}.csv").write_text("id,amount\n" + "".join(f"{number},{amount}\n" for amount in range(10)))
    trial.submit(trial.job({"bronze.orders": "SELECT * FROM landing"}))
    trial.check("SELECT count(*), sum(id) FROM bronze.orders", trial.size * 10, sum(range(trial.size)) * 10)


def columns(trial: Trial) -> None:
    """10,000 rows are loaded, and each column is computed anew."""
    names = [f"c{number}" for number in range(trial.size)]
    lines = "".join(",".join(str(row + column) for column in range(trial.size)) + "\n" for row in range(100))
    (trial.data / "wide.csv").write_text(",".join(names) + "\n" + lines * 100)
    computed = ", ".join(f"{name} + 1 AS {name}" for name in names)
    trial.submit(trial.job({"bronze.wide": "SELECT * FROM landing", "silver.wide": f"SELECT {computed} FROM bronze.wide"}))
    trial.check(f"SELECT count(*), min(c0), max({names[-1]}) FROM silver.wide", 10_000, 1, 99 + trial.size)


def tables(trial: Trial) -> None:
    """Each table is read by two others."""
    (trial.data / "few.csv").write_text("id,depth\n" + "".join(f"{number},1\n" for number in range(100)))
    steps = {f"silver.t{number}": f"SELECT id, depth + 1 AS depth FROM silver.t{number // 2}" for number in range(2, trial.size + 1)}
    trial.submit(trial.job({"silver.t1": "SELECT * FROM landing", **steps}))
    expect("tables", len(list(trial.warehouse.glob("silver/*/_delta_log"))), trial.size)
    trial.check(f"SELECT count(*), max(depth) FROM silver.t{trial.size}", 100, trial.size.bit_length())


def clients(trial: Trial) -> None:
    """All are connected at once, and each looks up as many rows."""
    write_orders(trial, BLOCK)
    trial.prepare(trial.job({"bronze.orders": "SELECT * FROM landing"}))
    options = ["--memory", MEMORY, "--result-cache", 0, "--max-connections", trial.size]
    with Gateway(trial.folder / "gateway", trial.warehouse, *options) as gateway, contextlib.ExitStack() as opened:
        def look_up(number: int, client: Client) -> None:
            for key in range(BLOCK + number, BLOCK + number + QUERIES_OF_A_CLIENT):
                expect(f"the amount of order {key}", client.value(f"SELECT amount FROM bronze.orders WHERE id = {key}"), key % 100)
        with trial.measured(), ThreadPoolExecutor(trial.size) as pool:
            connected = [opened.enter_context(contextlib.closing(Client(gateway.ports["postgres"]))) for _ in range(trial.size)]
            list(pool.map(look_up, range(trial.size), connected))


def commits(trial: Trial) -> None:
    """A job appends to a table and reads it. Each earlier commit has added a file, and there is no checkpoint."""
    (trial.data / "one.csv").write_text("id,amount\n1,2\n")
    steps = {"bronze.orders": "SELECT * FROM landing"}
    trial.prepare(trial.job(steps, "append"))
    folder = trial.warehouse / "bronze/orders"
    last = max((folder / "_delta_log").glob("[0-9]*.json"))
    add, = (action["add"] for action in map(json.loads, last.read_text().splitlines()) if "add" in action)
    for number in range(1, trial.size):
        os.link(folder / add["path"], folder / f"{number}.parquet")
        commit = last.with_name(f"{int(last.stem) + number:020}.json")
        commit.write_text(json.dumps({"add": {**add, "path": f"{number}.parquet"}}) + "\n")
    (trial.data / "one.csv").write_text("id,amount\n2,30\n")
    trial.submit(trial.job({**steps, "gold.total": "SELECT sum(amount) AS amount FROM bronze.orders"}, "append"))
    trial.check("SELECT amount FROM gold.total", 2 * trial.size + 30)


def runs(trial: Trial) -> None:
    """A master starts with so many ended runs in its history, and shows the pages that sum them up."""
    history = trial.folder / "history"
    # It writes two large ones besides.
    run([processes.BIN / "lake-bench", "records", "--folder", history, "--applications", trial.size - 2], capture_output=True)
    with contextlib.ExitStack() as started, trial.measured():
        cluster = started.enter_context(Cluster(trial.folder / "cluster", workers=0, master_options=["--history-dir", history]))

        def count(path: str) -> int:
            with urllib.request.urlopen(f"http://{cluster.http}{path}", timeout=60) as answer:
                answer.read()
                return int(answer.headers.get("x-total-count", 0))
        wait_for(f"{trial.size} runs in the history", lambda: count("/api/v1/applications?limit=1") == trial.size, 120)
        for path in ("/", "/history", "/jobs/orders", "/tables", "/lineage"):
            count(path)


# What grows, with the smaller size.
DIMENSIONS: dict[str, tuple[Callable[[Trial], None], int]] = {
    "rows": (rows, 2_000_000), "files": (files, 5_000), "columns": (columns, 200), "tables": (tables, 50),
    "clients": (clients, 20), "workers": (workers, 2), "commits": (commits, 1_000), "runs": (runs, 1_000)}


def write_orders(trial: Trial, count: int) -> None:
    """The amount of an order is the last two digits of its id."""
    block = "id,amount,note\n" + "".join(f"#{number:05},{number % 100},note {number % 977}\n" for number in range(BLOCK))
    for number in range(1, count // BLOCK + 1):
        (trial.data / f"{number}.csv").write_text(block.replace("#", str(number)))


class Client:
    """Speaks as much of PostgreSQL's protocol as a query with one number needs, so that no driver has to be installed."""

    def __init__(self, address: str) -> None:
        host, port = address.rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), timeout=120)
        self.answers = self.socket.makefile("rb")
        self.exchange(b"", struct.pack("!hh", 3, 0) + b"user\0bench\0database\0lake\0\0")

    def value(self, sql: str) -> int:
        row, = self.exchange(b"Q", sql.encode() + b"\0")
        # It follows the number of columns and its own length.
        return int(row[6:])

    def exchange(self, kind: bytes, body: bytes) -> list[bytes]:
        """Sends a message, and gives the rows that come before the gateway is ready again."""
        self.socket.sendall(kind + struct.pack("!i", len(body) + 4) + body)
        found: list[bytes] = []
        while True:
            answered, length = struct.unpack("!ci", self.answers.read(5))
            content = self.answers.read(length - 4)
            if answered == b"E":
                sys.exit(f"the gateway refuses {body!r}: {content!r}")
            if answered == b"Z":
                return found
            if answered == b"D":
                found.append(content)

    def close(self) -> None:
        self.answers.close()
        self.socket.close()
