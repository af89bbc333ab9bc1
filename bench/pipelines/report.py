"""From the results of workloads to means and tables. Nothing is measured here."""
import statistics
from typing import Any

from pipelines.engines import EARLIER, SHAPES
from pipelines.results import BEST, Result
from pipelines.workloads import PEERS

# The worst time is that of a workload for which the peer takes longer. Below it, a few milliseconds decide the ratio.
SHORT_SECONDS = 0.2

# A shape of Lake, and what it is compared with.
Pair = tuple[str, str]


def report(results: list[Result], engines: list[str]) -> dict[str, Any]:
    """The figures of the section. It has failed when any answer differs, or when Lake has not finished a workload."""
    shapes, peers = [engine for engine in engines if engine in SHAPES], [engine for engine in engines if engine in PEERS]
    main = [(shape, BEST) for shape in shapes if peers] + [(shape, EARLIER + shape) for shape in shapes if EARLIER + shape in engines]
    means, summary = summarize(results, main + [(shape, peer) for peer in peers for shape in shapes])
    differences = [f"{result.workload.name}, {engine}: {how}" for result in results for engine, how in result.differences.items()]
    unfinished = [(engine, f"{result.workload.name}, {engine}: {why}") for result in results for engine, why in result.unfinished.items()]
    parts = [times(results, engines), files_and_requests(results), ratios(results, main), by_kind(results, main), summary,
             listed("Not finished, and in no mean:", [line for _, line in unfinished]),
             listed("Other answers than DuckDB's, and in no mean:", differences)]
    figures = {**means, "table": "\n\n".join(filter(None, parts)), "workloads": [as_json(result) for result in results]}
    if failures := differences + [line for engine, line in unfinished if engine in SHAPES]:
        figures["failure"] = "\n".join(failures)
    return figures


def progress(result: Result) -> str:
    seconds = [f"{engine} {result.median(engine):.2f} s" for engine in result.runs]
    notes = [*(f"{engine} not finished" for engine in result.unfinished), *(f"{engine} differs" for engine in result.differences)]
    return f"{result.workload.name:18} {', '.join(seconds + notes)}"


def summarize(results: list[Result], pairs: list[Pair]) -> tuple[dict[str, float], str]:
    """Geometric means and worst workloads: as figures, and as a table."""
    figures: dict[str, float] = {}
    rows = []
    for shape, peer in pairs:
        if not (compared := [result for result in results if result.has(shape, peer)]):
            continue
        row = [f"{shape} ÷ {peer}", f"{len(compared)} of {len(results)}"]
        long = [result for result in compared if result.median(peer) > SHORT_SECONDS]
        for label, figure, candidates in [("time", "seconds", long), ("memory", "peak_mb", compared)]:
            name = f"{shape}_{peer}_{label}"
            figures[name] = mean(compared, shape, peer, figure)
            row += [f"{figures[name]:.2f}", ""]
            if candidates:
                figures[f"{name}_worst"], worst = max((result.ratio(shape, peer, figure), result.workload.name) for result in candidates)
                row[-1] = f"{figures[f'{name}_worst']:.2f} ({worst})"
        rows.append(row)
    head = ["ratio", "workloads", "time, geometric mean", f"worst over {SHORT_SECONDS} s", "peak memory, geometric mean", "worst"]
    return figures, table(head, rows)


def times(results: list[Result], engines: list[str]) -> str:
    def cell(result: Result, engine: str) -> str:
        if engine in result.runs:
            seconds = [run.seconds for run in result.runs[engine]]
            spread = f" ({min(seconds):.2f} to {max(seconds):.2f})" if len(seconds) > 1 else ""
            return f"{result.median(engine):.2f} s{spread}, {result.median(engine, 'peak_mb'):.0f} MB"
        return "not finished" if engine in result.unfinished else ""
    return table(["workload", *engines], [[result.workload.name, *(cell(result, engine) for engine in engines)] for result in results])


def ratios(results: list[Result], pairs: list[Pair]) -> str:
    def row(result: Result) -> list[str]:
        limit = result.limit
        limits = [f"{limit.read_mb:.0f}; {limit.written_mb:.0f}", f"{limit.bytes_s:.3f} s", f"{limit.parquet_s:.2f} s"] if limit else [""] * 3
        return [result.workload.name, f"{result.best_peer}, {result.median(BEST):.2f} s" if result.has(BEST) else "",
                *(f"{result.ratio(*pair):.2f}" if result.has(*pair) else "" for pair in pairs),
                f"{result.ratio('local', 'duckdb', 'peak_mb'):.2f}" if result.has("local", "duckdb") else "", *limits]
    head = ["workload", "best peer", *map(" ÷ ".join, pairs), "memory, local ÷ duckdb", "MB read; written", "limit: bytes", "limit: Parquet"]
    return table(head, list(map(row, results)))


def by_kind(results: list[Result], pairs: list[Pair]) -> str:
    def cell(kind: str, shape: str, peer: str) -> str:
        compared = [result for result in results if result.workload.kind == kind and result.has(shape, peer)]
        return f"{mean(compared, shape, peer):.2f}" if compared else ""
    kinds = dict.fromkeys(result.workload.kind for result in results if pairs)
    return table(["kind", *map(" ÷ ".join, pairs)], [[kind, *(cell(kind, *pair) for pair in pairs)] for kind in kinds])


def files_and_requests(results: list[Result]) -> str:
    """Of the first run."""
    def requests(by_method: dict[str, int]) -> str:
        parts = ", ".join(f"{count:,} {method}" for method, count in sorted(by_method.items()))
        return parts and f"{sum(by_method.values()):,}: {parts}"
    rows = [[result.workload.name, engine, f"{first.files:,}", requests(first.requests), str(first.requests_at_once or "")]
            for result in results if result.workload.partition_by or result.workload.kind == "s3"
            for engine, (first, *_) in result.runs.items()]
    return table(["workload", "engine", "files written", "requests", "most at once"], rows)


def mean(results: list[Result], shape: str, peer: str, figure: str = "seconds") -> float:
    return statistics.geometric_mean(result.ratio(shape, peer, figure) for result in results)


def as_json(result: Result) -> dict[str, object]:
    return {"name": result.workload.name, "kind": result.workload.kind, "best_peer": result.best_peer,
            "limit": result.limit and result.limit._asdict(), "unfinished": result.unfinished, "differences": result.differences,
            "runs": {engine: [run._asdict() for run in runs] for engine, runs in result.runs.items()}}


def table(head: list[str], rows: list[list[str]]) -> str:
    """In Markdown; nothing without rows."""
    widths = [max(map(len, column)) for column in zip(head, *rows)]
    lines = [head, ["-" * width for width in widths], *rows] if rows else []
    return "\n".join("| " + " | ".join(cell.ljust(width) for cell, width in zip(line, widths)) + " |" for line in lines)


def listed(title: str, lines: list[str]) -> str:
    return "\n- ".join([title, *lines]) if lines else ""
