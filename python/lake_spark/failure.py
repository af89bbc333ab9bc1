"""The exception that ends a program, as its run shows it (`ProgramException` in proto/src/pyspark.rs). Nothing here imports PySpark."""
from __future__ import annotations

import contextlib
import json
import os
import re
import sysconfig
import traceback
from collections.abc import Iterator

from lake_spark.run import RUN_FILE_VARIABLE
from lake_spark.settings import launch_settings

MAY_HAVE_SECRET = re.compile(
    r"secret|passw|\bpass\b|pwd|token|credential|bearer|authoriz|crypt|jaas|\bsas\b|sig(nature)?=|(access|account|api|private).?key|://\S*@"
    r"|(?=[a-z]*\d)[a-z\d]{20}", re.IGNORECASE)
MAX_DETAIL_CHARACTERS = 300
MIN_SECRET_CHARACTERS = 4
# The attribute of an exception that says that a store, a worker or the gateway was lost.
TRANSIENT = "_lake_is_transient"
PACKAGE = os.path.dirname(os.path.abspath(__file__)) + os.sep
# For a caller whose library keeps only the message of an exception.
last_transient: BaseException | None = None


def mark_transient(error: BaseException) -> None:
    global last_transient
    setattr(last_transient := error, TRANSIENT, True)


def describe(error: BaseException | None) -> dict[str, object] | None:
    """After `except …: sys.exit(1)` it is the exception that was caught. `None` for an end without one."""
    chain = list(causes(error))
    if isinstance(error, SystemExit) and error.code in (None, 0):
        return None
    shown = next((cause for cause in chain if isinstance(cause, Exception)), None)
    if shown is None:
        return None
    site = own_line(shown)
    return {"headline": printable(type(shown).__name__ + (f" at {site}" if site else "")), "detail": printable(detail(shown)),
            "is_transient": any(getattr(cause, TRANSIENT, False) is True for cause in chain)}


def write_for_driver(error: BaseException) -> None:
    path, exception = os.environ.get(RUN_FILE_VARIABLE), describe(error)
    if path and exception:
        # The program's own exception matters more than a full disk.
        with contextlib.suppress(OSError), open(os.path.join(os.path.dirname(path), "exception.json"), "w", encoding="utf-8") as file:
            json.dump(exception, file)


def causes(error: BaseException | None) -> Iterator[BaseException]:
    seen = set()
    while error is not None and id(error) not in seen:
        seen.add(id(error))
        yield error
        error = error.__cause__ or error.__context__


def own_line(error: BaseException) -> str | None:
    """The innermost line that is in no library."""
    if isinstance(error, SyntaxError) and error.filename:
        return f"{os.path.basename(error.filename)}:{error.lineno}"
    libraries = (PACKAGE, sysconfig.get_path("stdlib") + os.sep, "<")
    for frame, line in reversed(list(traceback.walk_tb(error.__traceback__))):
        file, module = frame.f_code.co_filename, str(frame.f_globals.get("__name__"))
        is_library = file.startswith(libraries) or re.search(r"/(site|dist)-packages/", file) or module.startswith("pyspark.")
        if module == "__main__" and not file.startswith((PACKAGE, "<")) or not is_library:
            return f"{os.path.basename(file)}:{line}"
    return None


def detail(error: BaseException) -> str:
    """All who may see runs see this line, so one that may have a secret is left out."""
    try:
        lines = [line for line in map(str.strip, str(error).splitlines()) if line not in ("", "(invalid-job/python-exception)")]
    except Exception:
        return ""
    # The message of a function that has failed in a task is a traceback.
    has_traceback = any("Traceback (most recent call last)" in line or "[PYTHON_EXCEPTION]" in line for line in lines)
    line = lines[-1 if has_traceback else 0] if lines else ""
    values = [*os.environ.items(), *launch_settings().items()]
    secrets = (value for name, value in values if name not in ("PWD", "OLDPWD") and MAY_HAVE_SECRET.search(name))
    if MAY_HAVE_SECRET.search(line) or any(len(secret) >= MIN_SECRET_CHARACTERS and secret in line for secret in secrets):
        return ""
    return line if len(line) <= MAX_DETAIL_CHARACTERS else line[:MAX_DETAIL_CHARACTERS] + "…"


def printable(text: str) -> str:
    return "".join(character if character.isprintable() else " " for character in text)
