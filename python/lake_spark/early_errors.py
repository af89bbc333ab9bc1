"""Classic Spark finds the mistake in a transformation at its call, and Connect at the next action. Edge: reads the stack and sources.

To ask the gateway at each step would be slow, so it is asked where the program waits for the error: within a `try` that handles it,
or within `pytest.raises` and its like."""
from __future__ import annotations

import ast
import functools
import linecache
import re
import sys
import sysconfig
from collections.abc import Callable
from types import FrameType
from typing import Any

import pyspark
from pyspark.errors import AnalysisException, ParseException, PySparkException
from pyspark.sql.connect import functions
from pyspark.sql.connect.column import Column
from pyspark.sql.connect.dataframe import DataFrame, DataFrameNaFunctions
from pyspark.sql.connect.group import GroupedData

from lake_spark.reader import defines_pipeline

TRANSFORMATIONS = ("agg dropDuplicates drop_duplicates dropna exceptAll fillna filter intersect intersectAll join melt orderBy repartition "
                   "replace select selectExpr sort sortWithinPartitions subtract to toDF union unionAll unionByName unpivot where "
                   "withColumn withColumns").split()
# Each check resolves all steps before it, so a long chain would take quadratic time.
MAX_STEPS = 50
ANALYSIS_ERRORS = re.compile(r"\b(AnalysisException|ParseException|PySparkException)\b")
ANY_ERROR = re.compile(r"\b(Base)?Exception\b")
EXPECTATION = re.compile(r"\b(raises|assertRaises\w*|suppress)\(")
LIBRARIES = tuple(map(sysconfig.get_path, ("stdlib", "purelib", "platlib")))
# A subquery that names columns around it cannot be resolved alone, and nothing in its plan says so.
has_outer_columns = False


def install(session_class: type) -> None:
    for owner, names in ((DataFrame, TRANSFORMATIONS), (GroupedData, ["agg"]), (DataFrameNaFunctions, ["drop", "fill", "replace"])):
        for name in names:
            setattr(owner, name, checking(getattr(owner, name), session_class))
    if outer := vars(Column).get("outer"):
        setattr(Column, "outer", lambda column: note_outer(outer(column)))  # noqa: B010
    if pyspark.__version__.startswith("3."):
        vars(functions)["expr"] = parsing(functions.expr, session_class)


def parsing(expr: Callable[[str], Any], session_class: Any) -> Callable[[str], Any]:
    """Spark 3 parses the text of `F.expr` at the call, by which programs check the rules in their settings."""
    @functools.wraps(expr)
    def call(str: str) -> Any:
        column, session = expr(str), session_class.getActiveSession()
        if isinstance(session, session_class) and awaits_error(sys._getframe(1)):
            try:
                _ = session.range(0).select(column).schema
            except PySparkException as error:
                if isinstance(error, ParseException) and not f"{error}".startswith("[UNSUPPORTED_FEATURE]"):
                    raise
        return column

    return call


def note_outer(column: Column) -> Column:
    global has_outer_columns
    has_outer_columns = True
    return column


def checking(transform: Callable[..., Any], session_class: type) -> Callable[..., Any]:
    @functools.wraps(transform)
    def call(*arguments: Any, **options: Any) -> Any:
        frame, caller = transform(*arguments, **options), sys._getframe(1)
        is_own_call = caller.f_globals.get("__name__", "").startswith(("pyspark.sql.", "lake_spark."))
        if not (is_own_call or has_outer_columns) and isinstance(frame._session, session_class) and awaits_error(caller):
            check(frame)
        return frame

    return call


def check(frame: Any) -> None:
    step = frame._plan
    for _ in range(MAX_STEPS):
        step = step and (step._child or getattr(step, "left", None))
    if step or defines_pipeline(frame._session._client):
        return
    try:
        _ = frame.schema
    except PySparkException as error:
        # A handler that is meant for Spark's errors must not swallow what only Lake refuses.
        if isinstance(error, AnalysisException) and not str(error).startswith(("[UNSUPPORTED_FEATURE]", "[UNRESOLVED_ROUTINE]")):
            raise


def awaits_error(caller: FrameType | None) -> bool:
    while caller:
        code, line = caller.f_code, caller.f_lineno or 0
        if code.co_name.startswith("assertRaises") or any(first <= line <= last for first, last in guarded_blocks(code.co_filename)):
            return True
        caller = caller.f_back
    return False


@functools.cache
def guarded_blocks(file: str) -> list[tuple[int, int]]:
    """The first and last lines of the blocks that wait for an error."""
    source, is_library = "".join(linecache.getlines(file)), file.startswith(LIBRARIES)
    if is_library and not ANALYSIS_ERRORS.search(source):
        return []
    try:
        nodes = list(ast.walk(ast.parse(source)))
    except (SyntaxError, ValueError, RecursionError):
        return []
    blocks = [node.body for node in nodes if isinstance(node, ast.Try) and any(handles(own, is_library) for own in node.handlers)]
    blocks += [node.body for node in nodes if isinstance(node, ast.With) and any(EXPECTATION.search(ast.unparse(own)) for own in node.items)]
    return [(block[0].lineno, block[-1].end_lineno or 0) for block in blocks]


def handles(handler: ast.ExceptHandler, is_library: bool) -> bool:
    """A handler of all errors that ends with `raise` only reports them, which it does at the action, too."""
    caught = ast.unparse(handler.type) if handler.type else "Exception"
    goes_on = not (isinstance(handler.body[-1], ast.Raise) and handler.body[-1].exc is None)
    return bool(ANALYSIS_ERRORS.search(caught) or (ANY_ERROR.search(caught) and goes_on and not is_library))
