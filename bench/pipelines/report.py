"""From the runs of workloads to ratios and tables. Nothing is measured here."""
import dataclasses
import statistics
from typing import Any

from pipelines.engines import EARLIER, SHAPES, Measured
from pipelines.workloads import Workload

# These kinds have goals of their own, and are in no mean with the others.
APART = ["python", "s3"]


@dataclasses.dataclass
class Result:
    """Of one workload. All keys are engines."""
    workload: Workload
    # Only of engines that have finished all their runs.
    runs: dict[str, list[Measured]] = dataclasses.field(default_factory=dict)
    unfinished: dict[str, str] = dataclasses.field(default_factory=dict)
    differences: dict[str, str] = dataclasses.field(default_factory=dict)

    def median(self, engine: str, figure: str = "seconds") -> float:
        return statistics.median(getattr(run, figure) for run in self.runs[engine])

    def ratio(self, shape: str, peer: str, figure: str = "seconds") -> float:
        return self.median(shape, figure) / self.median(peer, figure)

    def has(self, *engines: str) -> bool:
        """Whether they all have a time, with the right answer."""
        return all(engine in self.runs and engine not in self.differences for engine in engines)


def report(results: list[Result], engines: list[str]) -> dict[str, Any]:
    """The figures of the section. It has failed when any answer differs, or when Lake has not finished a workload."""
    pairs = [(shape, peer) for peer in engines if peer not in SHAPES for shape in engines
             if shape in SHAPES and (peer == EARLIER + shape or not peer.startswith(EARLIER))]
    means, summary = summarize(results, pairs)
    differences = [f"{result.workload.name}, {engine}: {how}" for result in results for engine, how in result.differences.items()]
    unfinished = [(engine, f"{result.workload.name}, {engine}: {why}") for result in results for engine, why in result.unfinished.items()]
    parts = [times(results, engines, pairs), files_and_requests(results), by_kind(results, pairs), summary,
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


def summarize(results: list[Result], pairs: list[tuple[str, str]]) -> tuple[dict[str, float], str]:
    """Geometric means and worst workloads: as figures, and as a table."""
    figures: dict[str, float] = {}
    rows = []
    for group in ["sql", *APART]:
        members = [result for result in results if (result.workload.kind if result.workload.kind in APART else "sql") == group]
        for shape, peer in pairs:
            if not (compared := [result for result in members if result.has(shape, peer)]):
                continue
            worst = max(compared, key=lambda result: result.ratio(shape, peer))
            time, memory = mean(compared, shape, peer), mean(compared, shape, peer, "peak_mb")
            name = f"{group}_{shape}_{peer}"
            figures |= {f"{name}_ratio": time, f"{name}_worst": worst.ratio(shape, peer), f"{name}_memory": memory}
            rows.append([group, f"{shape} ÷ {peer}", f"{len(compared)} of {len(members)}", f"{time:.2f}",
                         f"{worst.ratio(shape, peer):.2f} ({worst.workload.name})", f"{memory:.2f}"])
    return figures, table(["work", "ratio", "workloads", "time, geometric mean", "worst", "peak memory, geometric mean"], rows)


def times(results: list[Result], engines: list[str], pairs: list[tuple[str, str]]) -> str:
    def cell(result: Result, engine: str) -> str:
        if engine in result.runs:
            seconds = [run.seconds for run in result.runs[engine]]
            spread = f" ({min(seconds):.2f} to {max(seconds):.2f})" if len(seconds) > 1 else ""
            return f"{result.median(engine):.2f} s{spread}, {result.median(engine, 'peak_mb'):.0f} MB"
        return "not finished" if engine in result.unfinished else ""
    rows = [[result.workload.name, *(cell(result, engine) for engine in engines),
             *(f"{result.ratio(*pair):.2f}" if result.has(*pair) else "" for pair in pairs)] for result in results]
    return table(["workload", *engines, *map(" ÷ ".join, pairs)], rows)


def by_kind(results: list[Result], pairs: list[tuple[str, str]]) -> str:
    def cell(kind: str, shape: str, peer: str) -> str:
        compared = [result for result in results if result.workload.kind == kind and result.has(shape, peer)]
        return f"{mean(compared, shape, peer):.2f}" if compared else ""
    kinds = dict.fromkeys(result.workload.kind for result in results if pairs)
    return table(["kind", *map(" ÷ ".join, pairs)], [[kind, *(cell(kind, *pair) for pair in pairs)] for kind in kinds])


def files_and_requests(results: list[Result]) -> str:
    """Of the first run."""
    rows = [[result.workload.name, engine, f"{first.files:,}",
             ", ".join(f"{count:,} {method}" for method, count in sorted(first.requests.items())), str(first.requests_at_once or "")]
            for result in results if result.workload.kind in ("writes", "s3") for engine, (first, *_) in result.runs.items()]
    return table(["workload", "engine", "files written", "requests", "most at once"], rows)


def mean(results: list[Result], shape: str, peer: str, figure: str = "seconds") -> float:
    return statistics.geometric_mean(result.ratio(shape, peer, figure) for result in results)


def as_json(result: Result) -> dict[str, object]:
    return {"name": result.workload.name, "kind": result.workload.kind, "unfinished": result.unfinished, "differences": result.differences,
            "runs": {engine: [run._asdict() for run in runs] for engine, runs in result.runs.items()}}


def table(head: list[str], rows: list[list[str]]) -> str:
    """In Markdown; nothing without rows."""
    widths = [max(map(len, column)) for column in zip(head, *rows)]
    lines = [head, ["-" * width for width in widths], *rows] if rows else []
    return "\n".join("| " + " | ".join(cell.ljust(width) for cell, width in zip(line, widths)) + " |" for line in lines)


def listed(title: str, lines: list[str]) -> str:
    return "\n- ".join([title, *lines]) if lines else ""
