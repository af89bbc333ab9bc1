"""Runs a file that Databricks has exported from a notebook, cell by cell."""
from __future__ import annotations

import os
import re
import shlex
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

from pyspark.sql import functions

from lake_spark.cells import CELL_SEPARATOR, LANGUAGE_REMEDY, MAGIC_COMMANDS, MAGIC_LINE
from lake_spark.dbutils import DBUtils, NotebookExit
from lake_spark.errors import unsupported
from lake_spark.py4j_names import publish
from lake_spark.session import SparkSession, SQLContext
from lake_spark.settings import launch_settings

SQL_TOKEN = re.compile(r"""'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"|`[^`]*`|--[^\n]*|/\*.*?\*/|(?<![\w:`]):\w+|.""", re.DOTALL)


def run_main(path: str, names: dict[str, Any], arguments: list[str]) -> None:
    """Prints the value of `dbutils.notebook.exit()`."""
    settings = {"spark.sql.sources.default": "delta", "spark.sql.session.timeZone": "UTC", **launch_settings()}
    notebook = Notebook(SparkSession.builder.config(map=settings).getOrCreate(), path, names, parse_widgets(arguments))
    publish("pyspark.dbutils", DBUtils=lambda spark=None: notebook.dbutils)
    if (result := notebook.run()) is not None:
        print(result)


class Notebook:
    """`names` are its globals, which the notebooks of `%run` share."""

    def __init__(self, spark: Any, path: str, names: dict[str, Any], widgets: dict[str, str]) -> None:
        self.spark, self.path, self.names, self.widgets = spark, path, names, widgets
        self.dbutils = DBUtils(spark, widgets, self.run_child)
        names.update(spark=spark, sc=spark.sparkContext, sqlContext=SQLContext(spark.sparkContext, spark), dbutils=self.dbutils,
                     display=display, displayHTML=print, sql=spark.sql, table=spark.table, udf=functions.udf,
                     getArgument=self.dbutils.widgets.getArgument)
        type(spark.range(0)).display = display

    def run(self) -> str | None:
        try:
            self.run_cells(self.path)
        except NotebookExit as end:
            return str(end)
        return None

    def run_child(self, name: str, widgets: dict[str, str]) -> str | None:
        return Notebook(self.spark, find_notebook(self.path, name), {"__name__": "__main__"}, widgets).run()

    def run_cells(self, path: str) -> None:
        with open(path, encoding="utf-8-sig") as file:
            cells = CELL_SEPARATOR.split(file.read())
        lines_before = 0
        for cell in cells:
            # Empty lines in front keep the line numbers of the file in tracebacks.
            self.run_cell(path, "\n" * lines_before + cell)
            lines_before += cell.count("\n")

    def run_cell(self, path: str, cell: str) -> None:
        if magic := re.match(r"\s*%([\w-]+)(.*)", "\n".join(MAGIC_LINE.findall(cell)), re.DOTALL):
            if magic[1] == "python":
                cell = re.sub(r"%python[ \t]*", "", MAGIC_LINE.sub(r"\1", cell), count=1)
            else:
                self.run_magic(path, magic[1], magic[2].strip())
        exec(compile(cell, path, "exec", dont_inherit=True), self.names)

    def run_magic(self, path: str, command: str, text: str) -> None:
        if command not in MAGIC_COMMANDS:
            raise unsupported(f"the %{command} cell of {path}", LANGUAGE_REMEDY)
        if command == "sql":
            self.run_sql(text)
        elif command == "run":
            name, *arguments = shlex.split(text)
            self.widgets.update(parse_widgets([argument.removeprefix("$") for argument in arguments]))
            self.run_cells(find_notebook(path, name))
        elif command == "sh":
            subprocess.run(["bash", "-c", text.removeprefix("-e")], check=text.startswith("-e"))
        elif command == "fs":
            verb, *arguments = shlex.split(text)
            options = {"recurse": True} if "-r" in arguments else {}
            display(getattr(self.dbutils.fs, verb)(*(argument for argument in arguments if argument != "-r"), **options))
        elif command == "pip":
            print(f"{path}: a %pip cell is skipped: install its packages into {sys.executable}", file=sys.stderr)

    def run_sql(self, text: str) -> None:
        text = re.sub(r"\$\{(\w+)\}|\$(\w+)", lambda found: self.widgets.get(found[1] or found[2], found[0]), text)
        result = None
        for tokens in split_statements(text):
            parameters = {name: value for name, value in self.widgets.items() if f":{name}" in tokens}
            result = self.names["_sqldf"] = self.spark.sql("".join(tokens), parameters or None)
        if result is not None and result.columns:
            display(result)


def display(value: Any, *_: Any, **__: Any) -> None:
    if hasattr(type(value), "printSchema"):
        value.show(truncate=False)
    else:
        print(*(value if isinstance(value, list) else [value]), sep="\n")


def split_statements(text: str) -> Iterator[list[str]]:
    """The tokens of each statement, without comments."""
    tokens: list[str] = []
    for token in [*SQL_TOKEN.findall(text), ";"]:
        if token != ";":
            tokens.append(" " if token.startswith(("--", "/*")) else token)
        elif "".join(tokens).strip():
            yield tokens
            tokens = []


def parse_widgets(arguments: list[str]) -> dict[str, str]:
    """From `--name value`, `--name=value` and `name=value`."""
    widgets, words = {}, iter(arguments)
    for word in words:
        name, equals, value = word.removeprefix("--").partition("=")
        if equals or word.startswith("--"):
            widgets[name] = value if equals else next(words, "")
    return widgets


def find_notebook(caller: str, name: str) -> str:
    path = os.path.normpath(os.path.join(os.path.dirname(caller), name))
    for candidate in (f"{path}.py", path):
        if os.path.isfile(candidate):
            return candidate
    raise FileNotFoundError(f"the notebook {path}.py does not exist: export it as a source file, and name it relative to {caller}")
