"""The sections compaction, many_files and commits: tables with many files and many versions."""
import argparse
import json
import os
import pathlib
import re
import shutil
import statistics
import subprocess
import sys
import threading
import time
import urllib.parse
import urllib.request
from typing import Any

import processes
from processes import Gateway, run
from silver import JOBS, PYTHON, made_once

ROWS_OF_A_FILE = 1_000
COMMITS_A_SECOND = 10

Figures = dict[str, Any]


def compaction(arguments: argparse.Namespace, scratch: pathlib.Path) -> Figures:
    """Small files are merged, beside DataFusion that copies their rows. Then once more while a job writes the table."""
    count = arguments.rows // ROWS_OF_A_FILE
    table = made(arguments, "small", count)
    lake, plain = [], []
    for number in range(arguments.runs):
        copy = shutil.copytree(table, scratch / f"table-{number}", copy_function=os.link)
        started = time.monotonic()
        run([processes.BIN / "lake", "table", "optimize", copy], capture_output=True)
        lake.append(time.monotonic() - started)
        done = run([processes.BIN / "lake-bench", "write-parquet", "--from", f"{table}/", "--to", f"{scratch / 'plain'}/",
                    "--cores", os.cpu_count()], capture_output=True)
        plain.append(json.loads(done.stdout.strip().splitlines()[-1])["seconds"])
        shutil.rmtree(scratch / "plain")
    commits, failures = written_meanwhile(table, scratch)
    ours, theirs = statistics.median(lake), statistics.median(plain)
    return {"what": f"{count:,} files of {ROWS_OF_A_FILE:,} rows merged, beside a copy of the rows by DataFusion",
            "lake_s": ours, "datafusion_s": theirs, "ratio": ours / theirs,
            "commits_meanwhile": float(commits), "failures_meanwhile": float(failures),
            "runs": {"lake": lake, "datafusion": plain}}


def written_meanwhile(table: pathlib.Path, scratch: pathlib.Path) -> tuple[int, int]:
    """How many runs of a job have added rows while the files were merged, and how many have failed."""
    warehouse, codes, is_over = scratch / "warehouse", [], threading.Event()
    copy = shutil.copytree(table, warehouse / "bronze/small", copy_function=os.link)
    command = [processes.BIN / "lake-submit", "--deploy-mode", "local", "--param", f"rows={table / 'part-0.parquet'}",
               "--conf", f"warehouse.root={warehouse}", JOBS / "append.toml"]

    def write() -> None:
        while not is_over.is_set():
            codes.append(subprocess.run([str(part) for part in command], capture_output=True).returncode)
    writer = threading.Thread(target=write)
    writer.start()
    try:
        run([processes.BIN / "lake", "table", "optimize", copy], capture_output=True)
    finally:
        is_over.set()
        writer.join()
    return codes.count(0), len(codes) - codes.count(0)


def many_files(arguments: argparse.Namespace, scratch: pathlib.Path) -> Figures:
    """A table of a million files by default, and one of 100,000 commits. Only their logs are there. Then a VACUUM."""
    files, versions = arguments.rows // 10, arguments.rows // 100
    seconds, peaks = opened(made(arguments, "checkpoint", files), arguments.runs)
    log_seconds, log_peaks = opened(made(arguments, "commits", versions), arguments.runs)
    return {"what": f"a table of {files:,} files and one of {versions:,} commits are opened from their checkpoints, and their "
                    f"files are counted; VACUUM goes through {files:,} files and removes half of them",
            **vacuumed(made(arguments, "checkpoint", files), files, scratch),
            "lake_s": statistics.median(seconds), "lake_mb": max(peaks),
            "many_commits_s": statistics.median(log_seconds), "many_commits_mb": max(log_peaks),
            "runs": {"seconds": seconds, "mb": peaks, "many_commits_seconds": log_seconds, "many_commits_mb": log_peaks}}


def opened(table: pathlib.Path, runs: int) -> tuple[list[float], list[float]]:
    """The seconds and the most megabytes of each run."""
    found = [measured("show", table) for _ in range(runs)]
    return [seconds for seconds, _, _ in found], [peak for _, peak, _ in found]


def vacuumed(log: pathlib.Path, files: int, scratch: pathlib.Path) -> Figures:
    """The folder has so many empty files: every second one that the log names, and old ones that it does not name."""
    table = shutil.copytree(log, scratch / "vacuum/table")
    old = time.time() - 30 * 86_400
    for number in range(files):
        name = f"orphan-{number:08}.parquet" if number % 2 else f"part-{number:08}-c000.snappy.parquet"
        file = os.open(table / name, os.O_CREAT | os.O_WRONLY, 0o644)
        os.utime(file, (old, old))
        os.close(file)
    figures = {}
    for name, flags in (("vacuum_dry_run", ["--dry-run"]), ("vacuum", [])):
        figures[f"{name}_s"], figures[f"{name}_mb"], answer = measured("vacuum", table, "--output", "json", *flags)
        if json.loads(answer)["files"] != files // 2:
            sys.exit(f"lake table vacuum {table}: expected {files // 2} files, found {answer}")
    return figures


def measured(verb: str, table: pathlib.Path, *flags: str) -> tuple[float, float, str]:
    """The seconds, the most megabytes and the answer of one `lake table`."""
    started = time.monotonic()
    with subprocess.Popen([processes.BIN / "lake", "table", verb, table, *flags], stdout=subprocess.PIPE, text=True) as command:
        answer = command.stdout.read() if command.stdout else ""
        _, status, usage = os.wait4(command.pid, 0)
        command.returncode = os.waitstatus_to_exitcode(status)
    if command.returncode:
        sys.exit(f"lake table {verb} {table}: exit code {command.returncode}")
    return time.monotonic() - started, usage.ru_maxrss / 1024, answer


def commits(arguments: argparse.Namespace, scratch: pathlib.Path) -> Figures:
    """Ten statements a second, each of which is a commit; ten minutes by default."""
    count = max(arguments.rows * 600 // 10_000_000, 10) * COMMITS_A_SECOND
    (scratch / "warehouse").mkdir()
    with Gateway(scratch, scratch / "warehouse") as gateway:
        address = f"http://{gateway.listening('http')['http']}/"
        page = urllib.request.urlopen(address, timeout=30).read().decode()
        [token] = set(re.findall(r'name="csrf" value="([^"]+)"', page))
        ask(address, token, "CREATE TABLE bronze.ticks (n BIGINT)")
        seconds, began = [], time.monotonic()
        for number in range(count):
            time.sleep(max(0, began + number / COMMITS_A_SECOND - time.monotonic()))
            started = time.monotonic()
            ask(address, token, f"INSERT INTO bronze.ticks VALUES ({number})")
            seconds.append(time.monotonic() - started)
    first, last = (statistics.quantiles(some, n=100)[98] for some in (seconds[:count // 10], seconds[-count // 10:]))
    return {"what": f"{count:,} commits to one table, {COMMITS_A_SECOND} a second: the first tenth and the last",
            "first_p99_ms": first * 1000, "last_p99_ms": last * 1000, "growth": last / first, "runs": seconds}


SECTIONS = {"compaction": compaction, "many_files": many_files, "commits": commits}


def made(arguments: argparse.Namespace, what: str, count: int) -> pathlib.Path:
    def make(folder: pathlib.Path) -> None:
        run([PYTHON, JOBS / "delta_tables.py", what, folder, count, ROWS_OF_A_FILE])
    return made_once(arguments.data / f"{what}-{count}", make)


def ask(address: str, token: str, statement: str) -> None:
    """Sends the statement as the form of the gateway's page does."""
    form = urllib.parse.urlencode({"csrf": token, "sql": statement}).encode()
    request = urllib.request.Request(address, form, {"Origin": address.rstrip("/")})
    answer = urllib.request.urlopen(request, timeout=60).read().decode()
    if 'class="failure"' in answer:
        sys.exit(f"{statement}: {answer}")
