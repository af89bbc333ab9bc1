"""The cells of notebooks: the source files that Databricks exports, `.ipynb` and plain SQL. Nothing here imports PySpark."""
from __future__ import annotations

import json
import linecache
import re
from collections.abc import Iterator
from typing import NamedTuple

CELL_SEPARATOR = re.compile(r"^(?:#|--) COMMAND -{10}[ \t]*$", re.MULTILINE)
MAGIC_LINE = re.compile(r"^# MAGIC ?(.*)$", re.MULTILINE)
SQL_MAGIC_LINE = re.compile(r"^-- MAGIC ?(.*)$", re.MULTILINE)
MAGIC_COMMANDS = ("python", "sql", "run", "sh", "fs", "pip", "md", "md-sandbox", "skip", "restart_python")
LANGUAGE_REMEDY = "write it in Python or SQL"
SQL_HEADER = "-- Databricks notebook source"
DATABRICKS_METADATA = "application/vnd.databricks.v1+notebook"
# The cell magics of IPython, by the commands that do the same.
IPYTHON_CELLS = {"pyspark": "python", "time": "python", "sparksql": "sql", "bash": "bash", "sh": "bash", "markdown": "md", "html": "md"}


class Cell(NamedTuple):
    # As tracebacks name it.
    file: str
    # One of MAGIC_COMMANDS; `ipython` is Python with line magics, and `script` is SQL of which each result is shown.
    command: str
    # Empty lines in front keep the line numbers of the file.
    text: str
    # It is tagged `parameters`, as for papermill.
    has_defaults: bool = False


class Document(NamedTuple):
    cells: list[Cell]
    # Its parameters are variables, and it may build its own session.
    is_jupyter: bool = False


def read_document(path: str) -> Document:
    with open(path, encoding="utf-8-sig") as file:
        text = file.read()
    if path.endswith(".ipynb"):
        try:
            return read_ipynb(path, text)
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            raise ValueError(f"{path} is no notebook of format 4 ({type(error).__name__}: {error}): save it again in Jupyter") from None
    if not path.endswith(".sql"):
        return Document(list(exported_cells(path, text, "python")))
    return Document(list(exported_cells(path, text, "sql")) if text.startswith(SQL_HEADER) else [Cell(path, "script", text)])


def exported_cells(path: str, text: str, language: str) -> Iterator[Cell]:
    magic_line, lines_before = MAGIC_LINE if language == "python" else SQL_MAGIC_LINE, 0
    for part in CELL_SEPARATOR.split(text):
        code = "\n" * lines_before + part
        lines_before += part.count("\n")
        magic_text = "\n".join(found[1] if (found := magic_line.match(line)) else "" for line in code.split("\n"))
        magic = re.match(r"(\s*)%([\w-]+)[ \t]*(.*)", magic_text, re.DOTALL)
        if magic and magic[2] == language == "python":
            code = re.sub(r"%python[ \t]*", "", MAGIC_LINE.sub(r"\1", code), count=1)
        elif magic:
            yield Cell(path, magic[2], "\n" * magic[1].count("\n") + magic[3])
        yield Cell(path, language, code)


def read_ipynb(path: str, text: str) -> Document:
    notebook = json.loads(text)
    metadata = notebook.get("metadata", {})
    databricks = metadata.get(DATABRICKS_METADATA)
    language = ((databricks or metadata.get("kernelspec", {})).get("language") or "python").lower()
    cells = []
    for number, cell in enumerate(notebook["cells"], 1):
        if cell["cell_type"] != "code":
            continue
        file, source = f"{path}[cell {number}]", "".join(cell["source"])
        linecache.cache[file] = (len(source), None, source.splitlines(keepends=True), file)
        magic = re.match(r"(\s*)(%%?)([\w-]+)[ \t]*(.*)", source, re.DOTALL)
        command = "python" if language.startswith("python") else language
        if magic and (magic[2] == "%%" or databricks is not None and magic[3] in (*MAGIC_COMMANDS, "scala", "r")):
            command = IPYTHON_CELLS.get(magic[3], magic[3]) if magic[2] == "%%" else magic[3]
            source = "\n" * magic[1].count("\n") + magic[4]
        has_defaults = "parameters" in cell.get("metadata", {}).get("tags", [])
        cells.append(Cell(file, "ipython" if command == "python" else command, source, has_defaults))
    return Document(cells, is_jupyter=databricks is None)
