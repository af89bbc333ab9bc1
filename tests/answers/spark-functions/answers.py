"""Answers of lake-submit to many queries: in one process they are tried, in another those that it can answer become tables.

A test has an error of its own, so that one query that is refused does not keep the others from their answers."""
import concurrent.futures
import json
import os
import pathlib
import re
import subprocess
import tempfile
from collections.abc import Iterable
from typing import Any

import pyarrow.parquet
from expressions import name
from frames import Query
from printed import Table

# Steps of a job. Each of its tests plans the steps before its own.
STEPS = 25
HEAD = """[job]
name = "functions"
version = 2
time_zone = "{zone}"
[warehouse]
root = "warehouse"
"""
STEP = """[[table]]
name = "{table}"
mode = "overwrite"
sql = {sql}
[[test]]
name = "{table}"
table = "{table}"
expect = []
"""
PLACE = re.compile(r"^job\.toml:\d+(:\d+)?: (table\.sql: )?")
TYPE = re.compile(r"column '([^']+)' has type [\w ]+, which a Delta table cannot hold")


class Refused(Exception):
    """The query has no answer; the message is the one of lake-submit."""


class Answers:
    def __init__(self, program: pathlib.Path) -> None:
        self.program = program
        self.known: dict[Query, Table | Refused] = {}

    def find(self, queries: Iterable[Query]) -> None:
        """Has answers to all of these afterwards."""
        zones: dict[str, list[Query]] = {}
        for query in queries:
            zones.setdefault(query.time_zone, []).append(query)
        jobs = [{query: query.text for query in some[first:first + STEPS]}
                for some in zones.values() for first in range(0, len(some), STEPS)]
        with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as threads:
            list(threads.map(self.answer, jobs))

    def answer(self, texts: dict[Query, str]) -> None:
        while texts:
            texts = self.run(next(iter(texts)).time_zone, texts)

    def run(self, zone: str, texts: dict[Query, str]) -> dict[Query, str]:
        """Answers or refuses queries. Gives those back that have to be written in another way."""
        again = {}
        with tempfile.TemporaryDirectory(prefix="lake-spark-functions-") as folder:
            work = pathlib.Path(folder)
            tables = {f"q{number}": query for number, query in enumerate(texts)}
            report = self.submit(work, zone, {table: texts[query] for table, query in tables.items()}, "--test")
            if "failure" in report:
                # One query that does not parse refuses the job.
                for error in report["failure"]["errors"]:
                    _, line, _ = error["message"].split(":", 2)
                    number = (int(line) - 1 - HEAD.count("\n")) // STEP.count("\n")
                    query = tables.pop(f"q{number}")
                    self.known[query] = Refused(PLACE.sub("", error["message"]))
                return {query: texts[query] for query in tables.values()}
            for test in report["tests"]:
                if test["result"] == "error":
                    query = tables.pop(test["name"])
                    message = test["error"]["message"]
                    if text := with_text(query, texts[query], message):
                        again[query] = text
                    else:
                        self.known[query] = Refused(PLACE.sub("", message))
            self.submit(work, zone, {table: texts[query] for table, query in tables.items()}, "--deploy-mode=local")
            for table, query in tables.items():
                files = list((work / "warehouse" / table).glob("*.parquet"))
                if files:
                    rows = pyarrow.concat_tables(pyarrow.parquet.ParquetFile(file).read() for file in files)
                    self.known[query] = Table(rows.column_names, rows)
                else:
                    self.known[query] = Refused("the test of this query had an answer, and its table has none")
        return again

    def submit(self, work: pathlib.Path, zone: str, texts: dict[str, str], *options: str) -> Any:
        steps = [STEP.format(table=table, sql=json.dumps(text, ensure_ascii=False).replace("${", "$${"))
                 for table, text in texts.items()]
        (work / "job.toml").write_text(HEAD.format(zone=zone) + "".join(steps))
        command: list[str | pathlib.Path] = [self.program, *options, "--output", "json", "job.toml"]
        done = subprocess.run(command, cwd=work, capture_output=True, text=True)
        return json.loads(done.stdout)


def with_text(query: Query, text: str, message: str) -> str | None:
    """The query with a text for a column whose type no table has, such as an interval."""
    column = TYPE.search(message)
    if not column or not query.columns or column[1] not in query.columns:
        return None
    items = ", ".join(f"CAST({name(other)} AS STRING) AS {name(other)}" if other == column[1] else name(other)
                      for other in query.columns)
    return f"SELECT {items} FROM ({text})"
