"""Runs a program as `__main__`, with the arguments, module path, tracebacks and exit code that plain Python gives it."""
from __future__ import annotations

import atexit
import builtins
import gc
import importlib.machinery
import os
import runpy
import sys
from types import ModuleType, TracebackType

from lake_spark import activate, failure, gateway, packages, run, settings

USAGE = "usage: python -m lake_spark (PROGRAM.py | NOTEBOOK.ipynb | SCRIPT.sql | -m MODULE) [ARGUMENT...]"
NOTEBOOK_HEADER = b"# Databricks notebook source"
PACKAGE = os.path.dirname(os.path.abspath(__file__))


def main() -> None:
    arguments = sys.argv[1:]
    if arguments[:1] in (["-h"], ["--help"]):
        print(USAGE)
        return
    if arguments in ([], ["-m"]):
        print(USAGE, file=sys.stderr)
        sys.exit(2)
    # Saves one pass over all objects of pandas and PySpark. Python still collects garbage after it has removed the modules.
    atexit.register(gc.disable)
    try:
        packages.enter_environment(arguments)
        activate()
        activate_in_children()
        for path in reversed(packages.fetch_modules()):
            settings.add_to_module_path(path)
        if arguments[0] == "-m":
            sys.argv[:] = arguments[1:]
            runpy.run_module(arguments[1], run_name="__main__", alter_sys=True)
        else:
            sys.argv[:] = arguments
            run_file(os.path.abspath(arguments[0]))
    except BaseException as error:
        gateway.Gateway.program_exit_code, gateway.Gateway.program_error = gateway.exit_code_for(error), error
        failure.write_for_driver(error)
        hide_own_frames()
        raise
    gateway.Gateway.program_exit_code = 0


def run_file(path: str) -> None:
    try:
        with open(path, "rb") as file:
            source = file.read()
    except OSError as error:
        print(f"cannot open the program {path}: {error.strerror}", file=sys.stderr)
        sys.exit(2)
    if not (sys.flags.isolated or getattr(sys.flags, "safe_path", False)):
        sys.path[0] = os.path.dirname(os.path.realpath(path))
    # Unlike runpy's, this module stays `__main__` for threads and exit handlers that run after its last line.
    module = sys.modules["__main__"] = ModuleType("__main__")
    loader = importlib.machinery.SourceFileLoader("__main__", path)
    vars(module).update(__file__=path, __cached__=None, __loader__=loader, __builtins__=builtins)
    if os.path.basename(path) == "dbt_project.yml":
        from lake_spark import dbt
        dbt.run_project(path, sys.argv[1:])
    elif path.endswith((".ipynb", ".sql")) or source.removeprefix(b"\xef\xbb\xbf").startswith(NOTEBOOK_HEADER):
        importlib.import_module("pyspark")
        from lake_spark import notebook
        # A job.toml cannot tell an export of Databricks from a program by its name.
        parameters = run.run_file().get("label", {}).get("params", {})
        notebook.run_main(path, vars(module), sys.argv[1:] or [f"{name}={value}" for name, value in parameters.items()])
    else:
        exec(compile(source, path, "exec", dont_inherit=True), vars(module))


def activate_in_children() -> None:
    os.environ["LAKE_SPARK"] = "1"
    startup, inherited = os.path.join(PACKAGE, "startup"), os.environ.get("PYTHONPATH", "").split(os.pathsep)
    os.environ["PYTHONPATH"] = os.pathsep.join(dict.fromkeys(filter(None, [startup, *inherited])))


def hide_own_frames() -> None:
    """Makes the traceback of the exception that ends Python begin in the program."""
    report = sys.excepthook

    def report_trimmed(kind: type[BaseException], error: BaseException, frames: TracebackType | None) -> None:
        while frames and (frames.tb_frame.f_code.co_filename.startswith(PACKAGE + os.sep) or frames.tb_frame.f_globals is vars(runpy)):
            frames = frames.tb_next
        report(kind, error.with_traceback(frames), frames)

    sys.excepthook = report_trimmed
