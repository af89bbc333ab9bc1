"""Runs a notebook of Databricks or Jupyter, or a file of SQL, cell by cell."""
from __future__ import annotations

import os
import re
import shlex
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

from pyspark.sql import functions

from lake_spark import ipython
from lake_spark.cells import LANGUAGE_REMEDY, MAGIC_COMMANDS, Cell, Document, read_document
from lake_spark.dbutils import DBUtils, NotebookExit
from lake_spark.errors import unsupported
from lake_spark.py4j_names import publish
from lake_spark.session import SparkSession, SQLContext
from lake_spark.settings import launch_settings

SQL_TOKEN = re.compile(r"""'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"|`[^`]*`|--[^\n]*|/\*.*?\*/|(?<![\w:`]):\w+|.""", re.DOTALL)
CREATE_WIDGET = re.compile(r"""\s*CREATE\s+WIDGET\s+\w+\s+`?(\w+)`?\s+DEFAULT\s+(["'])(.*?)\2""", re.IGNORECASE)
CELL_COMMANDS = (*MAGIC_COMMANDS, "ipython", "script", "bash")
# A name that a notebook of Jupyter takes from its kernel, unless it assigns it.
SESSION_NAME = re.compile(r"(?<![\w.'\"])(spark|sc|sqlContext|dbutils)\.\w")


def run_main(path: str, names: dict[str, Any], arguments: list[str]) -> None:
    """Prints the value of `dbutils.notebook.exit()`."""
    document = read_document(path)
    notebook = Notebook(path, names, parse_widgets(arguments))
    if document.is_jupyter:
        # Unlike one of Databricks it has no exit, so each cell will run.
        for cell in document.cells:
            check_command(cell)
            if cell.command == "ipython":
                ipython.compile_cell(cell)
    else:
        SparkSession.builder.config(map={"spark.sql.sources.default": "delta", "spark.sql.session.timeZone": "UTC",
                                         **launch_settings()}).getOrCreate()
    if not document.is_jupyter or expects_session(document):
        notebook.provide_session()
        publish("pyspark.dbutils", DBUtils=lambda spark=None: notebook.dbutils)
    if (result := notebook.run()) is not None:
        print(result)


def expects_session(document: Document) -> bool:
    """A session that exists already would keep a notebook from giving its own the settings that count only at the start."""
    code = "\n".join(cell.text for cell in document.cells if cell.command == "ipython")
    used = set(SESSION_NAME.findall(code))
    return bool(used) and not re.search(rf"\b({'|'.join(used)})\s*(:[^=\n]+)?=(?!=)|\b(as|import)\s+({'|'.join(used)})\b", code)


def check_command(cell: Cell) -> None:
    if cell.command not in CELL_COMMANDS:
        raise unsupported(f"the %{cell.command} cell of {cell.file}", LANGUAGE_REMEDY)


class Notebook:
    """`names` are its globals, which the notebooks of `%run` share."""

    def __init__(self, path: str, names: dict[str, Any], widgets: dict[str, str]) -> None:
        self.path, self.names, self.widgets = path, names, widgets
        self.dbutils: Any = None
        names.update(display=display)

    @property
    def spark(self) -> Any:
        return SparkSession.builder.getOrCreate()

    def provide_session(self) -> None:
        spark = self.spark
        self.dbutils = DBUtils(spark, self.widgets, self.run_child)
        self.names.update(spark=spark, sc=spark.sparkContext, sqlContext=SQLContext(spark.sparkContext, spark), dbutils=self.dbutils,
                          displayHTML=print, sql=spark.sql, table=spark.table, udf=functions.udf,
                          getArgument=self.dbutils.widgets.getArgument)
        type(spark.range(0)).display = display

    def run(self) -> str | None:
        document = read_document(self.path)
        if document.is_jupyter and not any(cell.has_defaults for cell in document.cells):
            ipython.assign_parameters(self.names, self.widgets)
        try:
            for cell in document.cells:
                self.run_cell(self.path, cell)
                if cell.has_defaults:
                    ipython.assign_parameters(self.names, self.widgets)
        except NotebookExit as end:
            return str(end)
        return None

    def run_child(self, name: str, widgets: dict[str, str]) -> str | None:
        child = Notebook(find_notebook(self.path, name), {"__name__": "__main__"}, widgets)
        child.provide_session()
        return child.run()

    def run_cell(self, path: str, cell: Cell) -> None:
        check_command(cell)
        if cell.command == "python":
            exec(compile(cell.text, cell.file, "exec", dont_inherit=True), self.names)
        elif cell.command == "ipython":
            self.names[ipython.RUNNER] = lambda command, text: self.run_magic(path, command, text)
            exec(ipython.compile_cell(cell), self.names)
        elif cell.command in ("sql", "script"):
            self.run_sql(cell)
        else:
            self.run_magic(path, cell.command, cell.text.strip())

    def run_magic(self, path: str, command: str, text: str) -> None:
        if command == "sql":
            self.run_sql(Cell(path, "sql", text))
        elif command == "run":
            name, *arguments = shlex.split(text)
            self.widgets.update(parse_widgets([argument.removeprefix("$") for argument in arguments]))
            other = find_notebook(path, name)
            for cell in read_document(other).cells:
                self.run_cell(other, cell)
        elif command == "sh":
            subprocess.run(["bash", "-c", text.removeprefix("-e")], check=text.startswith("-e"))
        elif command in ("bash", "shell"):
            # As in IPython, only a whole cell fails with its command.
            subprocess.run(["bash", "-c", text if command == "bash" else ipython.expand(text, self.names)], check=command == "bash")
        elif command == "env":
            name, *values = re.split(r"\s*=\s*|\s+", ipython.expand(text, self.names), maxsplit=1)
            os.environ.update((name, value) for value in values)
        elif command == "cd":
            os.chdir(os.path.expanduser(ipython.expand(text, self.names).strip("\"'") or "~"))
        elif command == "fs":
            verb, *arguments = shlex.split(text)
            options = {"recurse": True} if "-r" in arguments else {}
            display(getattr(self.dbutils.fs, verb)(*(argument for argument in arguments if argument != "-r"), **options))
        elif command == "pip":
            print(f"{path}: a %pip cell is skipped: install its packages into {sys.executable}", file=sys.stderr)

    def run_sql(self, cell: Cell) -> None:
        variable = r"\$\{(\w+)\}" if cell.command == "script" else r"\$\{(\w+)\}|\$(\w+)"
        statements = list(split_statements(cell.text))
        for number, (line, tokens) in enumerate(statements, 1):
            text = re.sub(variable, lambda found: self.widgets.get(found[found.lastindex or 1], found[0]), "".join(tokens))
            if widget := CREATE_WIDGET.match(text):
                self.widgets.setdefault(widget[1], widget[3])
                continue
            parameters = {name: value for name, value in self.widgets.items() if f":{name}" in tokens}
            is_shown = cell.command == "script" or number == len(statements)
            # Called from the statement's line, which tracebacks and the page of the run then name.
            call = compile("\n" * (line - 1) + "run(*arguments)", cell.file, "exec")
            exec(call, {"run": self.run_statement, "arguments": (text, parameters, is_shown)})

    def run_statement(self, text: str, parameters: dict[str, str], is_shown: bool) -> None:
        result = self.names["_sqldf"] = self.spark.sql(text, parameters or None)
        if is_shown and result.columns:
            display(result)


def display(value: Any, *_: Any, **__: Any) -> None:
    if hasattr(type(value), "printSchema"):
        value.show(truncate=False)
    else:
        print(*(value if isinstance(value, list) else [value]), sep="\n")


def split_statements(text: str) -> Iterator[tuple[int, list[str]]]:
    """The first line and the tokens of each statement, without comments."""
    tokens: list[str] = []
    line = first_line = 1
    for token in [*SQL_TOKEN.findall(text), ";"]:
        is_comment = token.startswith(("--", "/*"))
        if token == ";" and tokens:
            yield first_line, tokens
            tokens = []
        elif tokens or not (is_comment or token.isspace() or token == ";"):
            first_line = first_line if tokens else line
            tokens.append(" " if is_comment else token)
        line += token.count("\n")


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
    for candidate in (f"{path}.py", f"{path}.sql", f"{path}.ipynb", path):
        if os.path.isfile(candidate):
            return candidate
    raise FileNotFoundError(f"the notebook {path}.py does not exist: export it as a source file, and name it relative to {caller}")
