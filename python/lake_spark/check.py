"""Reads the files of a project for `lake check`, and prints facts about them as JSON. Nothing here imports PySpark."""
from __future__ import annotations

import ast
import json
import os
import re
import sys
import textwrap
import tokenize
import warnings
from collections.abc import Iterator
from typing import Any

from lake_spark.cells import CELL_SEPARATOR, LANGUAGE_REMEDY, MAGIC_COMMANDS, MAGIC_LINE
from lake_spark.check_calls import Scanner
from lake_spark.check_members import Members
from lake_spark.settings import read_properties

SKIPPED_FOLDERS = ("site-packages", "node_modules")
ENVIRONMENT_MARKS = ("pyvenv.cfg", "conda-meta")
IPYTHON_LINE = re.compile(r"^([ \t]*)(?:(?:\w+ *= *)?(?:%+[a-z]|!(?!=))(?:.*\\\n)*.*|pip .*|[\w.]+\?+|\?.*)$", re.MULTILINE)
OTHER_LANGUAGES = ("scala", "r")
PYTHON_CELLS = ("python", "pyspark", "time", "timeit", "capture")


def main(paths: list[str]) -> None:
    # The parser warns of the project's escapes.
    warnings.simplefilter("ignore")
    members = Members()
    files = sorted({os.path.normpath(file) for path in paths for file in find_files(path)})
    facts = [{"file": file, **fact} for file in files for fact in read_file(file, members)]
    sys.stdout.buffer.write(json.dumps({"files": len(files), "facts": facts}, ensure_ascii=False).encode(errors="replace"))


def find_files(path: str) -> Iterator[str]:
    """Also gives what cannot be listed, so that reading it says why."""
    try:
        entries = list(os.scandir(path))
    except OSError:
        yield path
        return
    for entry in entries:
        if entry.name.startswith(".") or entry.name in SKIPPED_FOLDERS:
            continue
        if entry.is_dir(follow_symlinks=False):
            if not any(os.path.exists(os.path.join(entry.path, mark)) for mark in ENVIRONMENT_MARKS):
                yield from find_files(entry.path)
        elif entry.name.endswith((".py", ".ipynb", "spark-defaults.conf")):
            yield entry.path


def read_file(path: str, members: Members) -> list[dict[str, Any]]:
    scanner = Scanner(members)
    try:
        with tokenize.open(path) as file:
            text = file.read()
        if path.endswith(".ipynb"):
            read_jupyter(text, scanner)
        elif path.endswith((".conf", ".properties")):
            lines = {re.split(r"[\s=:]", line.strip())[0]: number for number, line in enumerate(text.split("\n"), 1)}
            for key, value in read_properties(path).items():
                scanner.setting(lines.get(key, 1), key, value)
        elif text.startswith("# Databricks notebook source"):
            read_databricks(text, scanner)
        else:
            read_python(text, scanner)
    except (OSError, ValueError, SyntaxError, KeyError, TypeError, AttributeError, RecursionError) as error:
        scanner.add(1, "unread", message=f"this file was not checked ({type(error).__name__}: {error}): repair it, or leave it out")
    return scanner.facts


def read_python(text: str, scanner: Scanner) -> None:
    try:
        scanner.visit(ast.parse(text))
    except SyntaxError as error:
        remedy = "correct it, or set PYSPARK_PYTHON to the project's Python"
        scanner.add(error.lineno or 1, "unread", message=f"this code was not checked ({error.msg}): {remedy}")


def read_databricks(text: str, scanner: Scanner) -> None:
    lines_before = 0
    for cell in CELL_SEPARATOR.split(text):
        code = "\n" * lines_before + cell
        lines_before += cell.count("\n")
        if magic := re.match(r"\s*%([\w-]+)(.*)", "\n".join(MAGIC_LINE.findall(cell)), re.DOTALL):
            line = code.partition(f"%{magic[1]}")[0].count("\n") + 1
            if magic[1] == "python":
                code = re.sub(r"%python[ \t]*", "", MAGIC_LINE.sub(r"\1", code), count=1)
            elif magic[1] == "sql":
                scanner.statement(line, magic[2])
            elif magic[1] not in MAGIC_COMMANDS:
                scanner.refuse(line, f"the %{magic[1]} cell", LANGUAGE_REMEDY)
        read_python(code, scanner)


def read_jupyter(text: str, scanner: Scanner) -> None:
    notebook = dict(json.loads(text))
    language = notebook.get("metadata", {}).get("kernelspec", {}).get("language", "")
    if language.lower() in OTHER_LANGUAGES:
        scanner.refuse(1, f"a notebook in {language}", LANGUAGE_REMEDY)
        return
    for number, cell in enumerate(notebook["cells"], 1):
        if cell["cell_type"] != "code":
            continue
        scanner.cell, code = number, textwrap.dedent("".join(cell["source"]))
        magic = re.match(r"\s*(?:%%|%(?=(?:sql|md|sh|fs|scala|r)\b))(\w+)", code)
        if not magic or magic[1] in PYTHON_CELLS:
            read_python(IPYTHON_LINE.sub(lambda line: line[1] + "pass" + "\n" * line[0].count("\n"), code), scanner)
        elif magic[1] == "sql":
            scanner.statement(1, code)
        elif magic[1] in OTHER_LANGUAGES:
            scanner.refuse(1, f"the %{magic[1]} cell", LANGUAGE_REMEDY)
