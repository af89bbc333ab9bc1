"""Runs queries under a limit and judges them; scripts/test memory runs it.

    python main.py OPTIONS      those of scripts/test memory as JSON"""
import argparse
import collections
import contextlib
import dataclasses
import itertools
import json
import math
import re
import signal
import sys
import time
from concurrent import futures

import oracle
import parts
import pyarrow
from limit import Limit
from needs import run_main
from query import MB, Query
from target import CANCEL_SECONDS, Refusal, Target

# How many times the size of its rows a query may take, and what any query may take on top of that.
MAX_GROWTH = {"memory": (10, 128 * MB), "work files": (10, 16 * MB), "shuffle": (4, 4 * MB), "answer": (4, MB)}
SMALL_QUERIES, QUICK_SMALL_QUERIES = 100, 10
SMALL_PAUSE_SECONDS = 0.02
MAX_P99_RATIO = 5
WATCH_SECONDS = 0.25
OUT_OF_MEMORY = re.compile(r"resource/memory|SQLSTATE 53200")
BEYOND_LIMITS = re.compile(r"SQLSTATE (42|54|0A)")


@dataclasses.dataclass
class Measurement:
    table: pyarrow.Table | None = None
    refusal: str | None = None
    faults: list[str] = dataclasses.field(default_factory=list)
    seconds: float = 0
    peak_bytes: int = 0
    shuffle_bytes: int = 0
    small_seconds: list[float] = dataclasses.field(default_factory=list)


def main() -> None:
    options = argparse.Namespace(**json.loads(sys.argv[1]))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("ended by SIGTERM"))
    with contextlib.closing(Limit(0)) as probe:
        if not probe.group:
            print("no control group can be made here: the peak of the resident memory is judged instead")
    chosen = [parts.load(name) for name in options.parts]
    known = {query.name for part in chosen for query in part.queries if any(map(query.runs_on, options.targets))}
    if unknown := [name for name in options.only if name not in known]:
        sys.exit(f"these parts and targets have no query {', '.join(unknown)}")
    failures = []
    for memory_mb, part, kind in itertools.product(options.memory, chosen, options.targets):
        queries = [query for query in part.queries if query.runs_on(kind) and query.name in (options.only or known)]
        if queries:
            failures += run_part(dataclasses.replace(part, queries=queries), kind, memory_mb, options)
    if failures:
        sys.exit("\n".join(["failed:", *failures]))


def run_part(part: parts.Part, kind: str, memory_mb: int, options: argparse.Namespace) -> list[str]:
    """Prints a line for each query and a summary. Returns the commands that repeat what has failed."""
    title = f"{part.name} {kind} {memory_mb} MB"
    outcomes: dict[str, list[str]] = collections.defaultdict(list)
    latencies: dict[str, list[float]] = {}
    peak_bytes = 0
    target = Target(kind, memory_mb, part.folder / "warehouse")
    try:
        idle = [target.ask_small() for _ in range(QUICK_SMALL_QUERIES if options.quick else SMALL_QUERIES)]
        for query in part.queries:
            found = measure(target, query, part.row_bytes(query), options)
            outcome, reason = judge(part, query, found, memory_mb, options.timeout)
            print(f"{title} {query.name:>19} {found.seconds:6.1f} s, peak {found.peak_bytes // MB:4} MB, shuffle "
                  f"{found.shuffle_bytes // MB:4} MB, {len(found.small_seconds):4} small with p99 {p99_ms(found.small_seconds):5.0f} ms: "
                  f"{outcome} {' '.join(reason.split())[:500]}".rstrip(), flush=True)
            if options.verbose:
                print(query.sql[:20_000], *(target.log_tails() if outcome == "FAILED" else []), sep="\n", flush=True)
            outcomes[outcome].append(query.name)
            latencies[query.name] = found.small_seconds
            peak_bytes = max(peak_bytes, found.peak_bytes)
            if found.faults and query is not part.queries[-1]:
                target.close()
                target = Target(kind, memory_mb, part.folder / "warehouse")
    finally:
        target.close()
    beside = latencies["the whole part"] = list(itertools.chain(*latencies.values()))
    ratio = p99_ms(beside) / p99_ms(idle)
    print(f"== {title}: {', '.join(f'{len(names)} {outcome}' for outcome, names in outcomes.items())}; peak {peak_bytes // MB} of "
          f"{target.limits[0].allowed_bytes // MB} MB; {len(beside)} small queries with p99 {p99_ms(beside):.0f} ms, {ratio:.1f} times "
          f"the idle {p99_ms(idle):.0f} ms", flush=True)
    command = f"scripts/test memory {'--quick' if options.quick else f'--parts {part.name}'} --targets {kind} --memory {memory_mb}"
    failures = [f"{command} --only {','.join(outcomes['FAILED'])}"] if outcomes["FAILED"] else []
    slow = [name for name, seconds in latencies.items()
            if len(seconds) >= SMALL_QUERIES and p99_ms(seconds) >= MAX_P99_RATIO * p99_ms(idle)]
    if slow and kind == "gateway" and not options.any_latency:
        failures.append(f"{command}    # small queries are slow beside {', '.join(slow)}")
    return failures


def measure(target: Target, query: Query, row_bytes: int, options: argparse.Namespace) -> Measurement:
    """Runs the query beside the small ones. Ends the daemons if it takes too long or fills the disk."""
    found = Measurement()
    shuffle_before, disk_before = target.shuffle_bytes(), target.disk_bytes()
    memory_before = max(limit.reset_peak() for limit in target.limits)
    started = time.monotonic()
    pool = futures.ThreadPoolExecutor()
    large = pool.submit(target.ask, query)
    small = pool.submit(ask_small_until, target, large, found.small_seconds)
    pool.shutdown(wait=False)
    while not found.faults and not target.death() and futures.wait([large, small], WATCH_SECONDS).not_done:
        found.faults += excess("work files", target.disk_bytes() - disk_before, row_bytes)
        if time.monotonic() - started > options.timeout:
            found.faults.append(f"no answer {'to a small query ' if large.done() else ''}after {options.timeout:g} s")
    found.seconds, found.peak_bytes = time.monotonic() - started, max(limit.peak_bytes for limit in target.limits)
    if death := target.death():
        found.faults.append(death)
    if found.faults:
        target.kill()
        futures.wait([small])
        return found
    try:
        found.table = large.result()
    except Refusal as refusal:
        found.refusal = str(refusal)
    if error := small.exception():
        found.faults.append(f"a small query failed: {error}")
    if query.client == "cancel" and not options.any_latency and found.seconds > 2 * (CANCEL_SECONDS + 1):
        found.faults.append("a timeout came more than a second late")
    if query.client == "cancel" and not target.becomes_idle(30 if options.any_latency else 2):
        found.faults.append("the work goes on after the timeout")
    found.shuffle_bytes = max(after - before for before, after in zip(shuffle_before, target.shuffle_bytes()))
    found.faults += excess("memory", found.peak_bytes - memory_before, row_bytes) + excess("shuffle", found.shuffle_bytes, row_bytes)
    return found


def ask_small_until(target: Target, large: futures.Future[pyarrow.Table | None], seconds: list[float]) -> None:
    seconds.append(target.ask_small())
    while futures.wait([large], SMALL_PAUSE_SECONDS).not_done:
        seconds.append(target.ask_small())


def judge(part: parts.Part, query: Query, found: Measurement, memory_mb: int, seconds: float) -> tuple[str, str]:
    """The outcome and its reason."""
    if found.faults:
        return "FAILED", "; ".join(found.faults)
    if found.refusal is not None:
        if query.is_beyond_limits and BEYOND_LIMITS.match(found.refusal):
            return "beyond limits", found.refusal
        if not OUT_OF_MEMORY.search(found.refusal) or query.client == "cancel":
            return "FAILED", found.refusal
        if oracle.answers_within(part.folder, query, memory_mb, seconds):
            return "FAILED", f"DuckDB answers it: {found.refusal}"
        return "refused by both", ""
    if found.table is None:
        return "cancelled", ""
    expected = oracle.expected_table(part.folder, query)
    if reason := oracle.difference(query, expected, found.table):
        return "FAILED", f"other rows: {reason}"
    if faults := excess("answer", found.table.get_total_buffer_size(), expected.slice(0, query.limit).nbytes):
        return "FAILED", faults[0]
    return "equal", ""


def excess(what: str, used_bytes: int, row_bytes: int) -> list[str]:
    times, allowance = MAX_GROWTH[what]
    return [f"{used_bytes // MB} MB of {what} for {row_bytes / MB:.1f} MB of rows"] if used_bytes > times * row_bytes + allowance else []


def p99_ms(seconds: list[float]) -> float:
    return 1000 * sorted(seconds)[math.ceil(0.99 * len(seconds)) - 1] if seconds else math.nan


if __name__ == "__main__":
    run_main(main)
