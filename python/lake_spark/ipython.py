"""What Jupyter adds to the Python of a cell: line magics, shell commands and parameters."""
from __future__ import annotations

import ast
import re
import textwrap
from types import CodeType
from typing import Any

from lake_spark.cells import Cell
from lake_spark.errors import unsupported

# The global through which a cell runs a command: `RUNNER(command, text)`.
RUNNER = "__lake_magic__"
MAGIC = re.compile(r"([ \t]*)(?:!(?!=)|%([\w-]+))[ \t]*(.*)")
# They change only how a notebook looks or reloads.
WITHOUT_EFFECT = ("matplotlib", "load_ext", "reload_ext", "autoreload", "config", "xmode")
LINE_COMMANDS = ("sql", "run", "pip", "env", "cd")


def compile_cell(cell: Cell) -> CodeType:
    """Only a line at which the parser stops is taken for a magic, so text within strings stays as it is."""
    lines = cell.text.split("\n")
    if next((line for line in lines if line.strip()), "")[:1].isspace():
        lines = textwrap.dedent(cell.text).split("\n")
    while True:
        try:
            return compile("\n".join(lines), cell.file, "exec", dont_inherit=True)
        except SyntaxError as error:
            at = (error.lineno or 1) - 1
            if not (magic := at < len(lines) and MAGIC.fullmatch(lines[at])):
                raise
            lines[at] = magic[1] + translate(magic[2], magic[3], f"{cell.file}:{at + 1}")


def translate(magic: str | None, text: str, site: str) -> str:
    if magic is None:
        package_command = re.match(r"(?:python3? -m )?pip3? (install .*)", text)
        return f"{RUNNER}('pip', '')" if package_command else f"{RUNNER}('shell', {text!r})"
    if magic in WITHOUT_EFFECT:
        return "pass"
    if magic == "time":
        return text
    if magic in LINE_COMMANDS:
        return f"{RUNNER}({magic!r}, {text!r})"
    raise unsupported(f"%{magic} at {site}", "write it in Python")


def expand(command: str, names: dict[str, Any]) -> str:
    """Puts variables in the place of `{name}` and `$name`, as text of the shell, as IPython does."""
    def value(found: re.Match[str]) -> str:
        name = found[1] or found[2]
        return str(names[name]) if name in names else found[0]

    return re.sub(r"(?<!\$)\{(\w+)\}|\$(\w+)", value, command)


def assign_parameters(names: dict[str, Any], parameters: dict[str, str]) -> None:
    """Each value gets the type of the variable's default; without a default it is text."""
    for name, text in parameters.items():
        default = names.get(name)
        if not isinstance(default, (bool, int, float, list, tuple, dict)):
            names[name] = text
            continue
        try:
            value = ast.literal_eval(text.capitalize() if isinstance(default, bool) else text)
        except (ValueError, SyntaxError):
            value = None
        value = float(value) if isinstance(default, float) and type(value) is int else value
        if type(value) is not type(default):
            raise ValueError(f"the parameter {name} is {text!r}, and its default {default!r} is of the type {type(default).__name__}")
        names[name] = value
