"""Answers of lake-submit: each query is an export, because an export keeps the order of its rows.

Each has a job of its own. The steps of one job run at once, and their times would include each other's."""
import dataclasses
import json
import pathlib
import re
import subprocess
from typing import Any

# Of Lake, and of DuckDB.
THREADS = 2
HEAD = """[job]
name = "tpcds"
version = 2
[warehouse]
root = "warehouse"
"""
SOURCE = """[[source]]
name = "{name}"
format = "parquet"
path = {path}
"""
EXPORT = """[[export]]
name = "{name}"
sql_file = "{name}.sql"
path = "{name}.parquet"
"""
STEP = re.compile(r"\b(q\d\d)\.sql\b|\bexport\.(q\d\d)\b")


@dataclasses.dataclass
class Answer:
    # Of its step.
    seconds: float
    # The message, when the query was refused.
    refusal: str | None


def find(program: pathlib.Path, work: pathlib.Path, tables: dict[str, pathlib.Path], name: str, text: str) -> Answer:
    """Answers a query into a Parquet file of its name in `work`."""
    (work / f"{name}.sql").write_text(text)
    sources = "".join(SOURCE.format(name=table, path=json.dumps(str(path))) for table, path in tables.items())
    (work / "job.toml").write_text(HEAD + sources + EXPORT.format(name=name))
    outcome = submit(program, work)
    refusal = failures(outcome).get(name)
    if refusal is None and not outcome["steps"]:
        raise SystemExit(f"lake-submit did not answer {name}: {outcome['failure']}")
    return Answer(sum(step["elapsed_ms"] for step in outcome["steps"]) / 1000, refusal)


def submit(program: pathlib.Path, work: pathlib.Path) -> Any:
    command: list[str | pathlib.Path] = [program, "--deploy-mode=local", f"--total-executor-cores={THREADS}",
                                         "--output", "json", "job.toml"]
    done = subprocess.run(command, cwd=work, capture_output=True, text=True)
    try:
        return json.loads(done.stdout)
    except ValueError:
        raise SystemExit(f"lake-submit ended with {done.returncode} and printed no outcome:\n{done.stderr[-2000:]}") from None


def failures(outcome: Any) -> dict[str, str]:
    """Messages by the names of the queries that they are about."""
    found = {step["table"].removeprefix("export."): step["failure"]["message"]
             for step in outcome["failed_steps"] if step["failure"]}
    for error in (outcome["failure"] or {}).get("errors", []):
        if step := STEP.search(error["message"]):
            found.setdefault(step[1] or step[2], error["message"])
    return found
