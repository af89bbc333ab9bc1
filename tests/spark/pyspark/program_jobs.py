"""A project with a job.toml that names a program."""
import json
import pathlib
import subprocess
import textwrap
from collections.abc import Callable
from typing import Any

import delta_reader
from conftest import PROGRAMS

SESSION = """
import os, sys
from pyspark.sql import SparkSession, functions as F
spark = SparkSession.builder.getOrCreate()
def append(frame, name):
    spark.sql(f"CREATE SCHEMA IF NOT EXISTS {name.partition('.')[0]}")
    frame.write.format("delta").mode("append").saveAsTable(name)
"""
# Three layers with plain appends. It fails in silver on an amount that is no number.
LAYERS = """
day = sys.argv[1]
append(spark.read.csv(f"{LANDING}/{day}.csv", schema="id int, amount string").withColumn("day", F.lit(day)), "bronze.orders")
fresh = spark.table("bronze.orders").where(F.col("day") == day)
append(fresh.selectExpr("id", "CAST(amount AS int) AS amount", "day"), "silver.orders")
append(spark.table("silver.orders").where(F.col("day") == day).groupBy("day").agg(F.sum("amount").alias("total")), "gold.days")
"""
TABLES = ["bronze.orders", "silver.orders", "gold.days"]
TOGETHER = 'publish = "together"'
Done = subprocess.CompletedProcess[str]


class Project:
    def __init__(self, folder: pathlib.Path, run: Callable[..., Done]) -> None:
        self.folder, self.run, self.warehouse = folder, run, folder / "warehouse"
        self.name = "".join(filter(str.isalnum, folder.name))

    def job(self, code: str, job: str = TOGETHER, program: str = "", more: str = "", file: str = "job", name: str = "") -> pathlib.Path:
        (self.folder / f"{file}.py").write_text(f"LANDING = {str(self.folder)!r}{SESSION}{textwrap.dedent(code)}")
        path = self.folder / f"{file}.toml"
        path.write_text(f'[job]\nname = "{name or self.name}"\n{job}\n[warehouse]\nroot = "warehouse"\n{more}\n'
                        f'[program]\nmain = "{file}.py"\n{program}\n')
        return path

    def layers(self, job: str = TOGETHER, program: str = "", more: str = "", code: str = "") -> pathlib.Path:
        parameters = '[params]\nday = { type = "date", default = "2026-03-01" }\n'
        self.land("2026-03-01", "1,10\n2,20\n")
        return self.job(LAYERS + textwrap.dedent(code), f"ansi = true\n{job}", f'args = ["${{day}}"]\n{program}', parameters + more)

    def land(self, day: str, rows: str) -> None:
        (self.folder / f"{day}.csv").write_text(rows)

    def lake(self, *arguments: object, env: dict[str, str] | None = None) -> Done:
        return self.run(PROGRAMS / "lake", *arguments, env=env)

    def answer(self, *arguments: object, exit_code: int = 0, env: dict[str, str] | None = None) -> Any:
        done = self.lake(*arguments, "--output", "json", env=env)
        assert done.returncode == exit_code, done.stdout + done.stderr
        return json.loads(done.stdout)

    def submit(self, *options: object, exit_code: int = 0, env: dict[str, str] | None = None) -> Any:
        mode = [] if "--master" in options else ["--deploy-mode", "local"]
        return self.answer("submit", *mode, *options, "job.toml", exit_code=exit_code, env=env)

    def runs(self, table: str) -> list[str]:
        """Those of this job in the history of a table, the newest first."""
        return [commit["run"] for commit in self.answer("table", "history", table)["commits"] if commit["job"] == self.name]

    def path(self, table: str) -> pathlib.Path:
        return self.warehouse.joinpath(*table.split("."))

    def rows(self, table: str) -> list[tuple[Any, ...]]:
        """As another program reads it; none when there is no table."""
        return delta_reader.rows(self.path(table)) if any(self.path(table).glob("_delta_log/*.json")) else []

    def counts(self) -> list[int]:
        return [len(self.rows(table)) for table in TABLES]
