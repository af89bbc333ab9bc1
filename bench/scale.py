"""The section scale: what a task costs the scheduler in large queries on many workers, which do no work."""
import json
import subprocess
from typing import Any

import processes
from processes import run

# Heads of columns, each with the key of its figure and a format.
MACHINE = {"workers": ("workers", ","), "tasks": ("tasks", ","), "seconds": ("seconds", ".2f"),
           "microseconds a task": ("us_per_task", ".1f"), "events a task": ("events_per_task", ".2f"),
           "actions a task": ("actions_per_task", ".2f"), "slowest event, ms": ("slowest_event_ms", ".1f")}
SHUFFLES = {"workers": ("workers", ","), "map tasks, and reduce tasks": ("maps", ","), "seconds": ("seconds", ".2f"),
            "microseconds a task": ("us_per_task", ",.0f"), "messages a task": ("messages_per_task", ".2f"),
            "plan of a reduce task, bytes": ("reduce_plan_bytes", ","), "peak memory, MiB": ("peak_mb", ",.0f")}


def scale() -> dict[str, Any]:
    figures = json.loads(run([processes.BIN / "lake-bench", "scale"], stdout=subprocess.PIPE).stdout)
    return {"what": "the stage machine alone, then one shuffle through the whole scheduler", "detail": figures,
            "table": f"{table(MACHINE, figures['machine'])}\n\n{table(SHUFFLES, figures['shuffles'])}"}


def table(columns: dict[str, tuple[str, str]], rows: list[dict[str, float]]) -> str:
    """In Markdown."""
    lines = [f"| {' | '.join(format(row[key], form) for key, form in columns.values())} |" for row in rows]
    return "\n".join([f"| {' | '.join(columns)} |", "|---" * len(columns) + "|", *lines])
