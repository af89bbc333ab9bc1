"""The life of an instance of a `udtf` class, with Spark's errors for its mistakes. `worker.py` loads this text as a module."""
from __future__ import annotations

import contextlib
import importlib
import inspect
import itertools
import json
import pickle
import sys
from collections.abc import Callable, Iterable, Iterator
from typing import Any

spark_error: Any = vars(sys.modules["lake_conversions"])["spark_error"]
udtf: Any = importlib.import_module("pyspark.sql.udtf")
SKIP_REST: Any = getattr(udtf, "SkipRestOfInputTableException", ())
# The values of a call, by position and by name.
Arguments = tuple[list[Any], dict[str, Any]]


def run(handler: Any, analysis: str | None, calls: Iterable[Arguments]) -> Iterator[tuple[int, str, Any]]:
    """What one instance gives for a partition, with the number of the call and the name of the method."""
    instance, index = construct(handler, analysis), 0
    try:
        with contextlib.suppress(SKIP_REST):
            for index, (values, named) in enumerate(calls):
                if index == 0:
                    check_signature(handler, instance.eval, values, named)
                yield from zip(itertools.repeat(index), itertools.repeat("eval"), rows_of("eval", instance.eval, values, named))
        if hasattr(instance, "terminate"):
            yield from zip(itertools.repeat(index), itertools.repeat("terminate"), rows_of("terminate", instance.terminate, [], {}))
    finally:
        if hasattr(instance, "cleanup"):
            instance.cleanup()


def construct(handler: Any, analysis: str | None) -> Any:
    parameters = inspect.signature(handler).parameters.values()
    if analysis is not None and parameters:
        return invoke("__init__", handler, [pickle.loads(bytes.fromhex(analysis))], {})
    if any(own.default is own.empty and own.kind is own.POSITIONAL_OR_KEYWORD for own in parameters):
        raise spark_error("UDTF_CONSTRUCTOR_INVALID_NO_ANALYZE_METHOD", "__init__() takes arguments, which only analyze() can give",
                          name=handler.__name__)
    return invoke("__init__", handler, [], {})


def check_signature(handler: Any, method: Callable[..., Any], values: list[Any], named: dict[str, Any]) -> None:
    try:
        inspect.signature(method).bind(*values, **named)
    except TypeError as error:
        conditions = "UDTF_EVAL_METHOD_ARGUMENTS_DO_NOT_MATCH_SIGNATURE" if method.__name__ == "eval" else ""
        raise spark_error(conditions, f"the arguments do not fit {method.__name__}(): {error}", name=handler.__name__, reason=error) from None


def invoke(name: str, method: Callable[..., Any], values: list[Any], named: dict[str, Any]) -> Any:
    try:
        return method(*values, **named)
    except SKIP_REST:
        raise
    except Exception as error:
        raise spark_error("UDTF_EXEC_ERROR", f"{name}() has failed: {error}", method_name=name, error=error) from error


def rows_of(name: str, method: Callable[..., Any], values: list[Any], named: dict[str, Any]) -> Iterable[Any]:
    rows = invoke(name, method, values, named)
    if rows is None or isinstance(rows, Iterable):
        return () if rows is None else rows
    kind = type(rows).__name__
    raise spark_error("UDTF_RETURN_NOT_ITERABLE", f"{name}() gave {kind}, expected rows", type=kind, func=name)


def checked_row(row: Any, names: list[str], method: str) -> Any:
    """The values of a row count by position, also those of a `Row`."""
    if row is None:
        return (None,) * len(names)
    fallback = f"{method}() gave {row!r:.100}, expected a tuple of {len(names)} values" if not fits(row, names) else ""
    if fallback and hasattr(row, "__len__") and len(row) != len(names):
        raise spark_error("UDTF_RETURN_SCHEMA_MISMATCH", fallback, expected=len(names), actual=len(row), func=method)
    if fallback and not hasattr(row, "__dict__"):
        raise spark_error("UDTF_INVALID_OUTPUT_ROW_TYPE", fallback, type=type(row).__name__, func=method)
    return tuple(row) if isinstance(row, (tuple, list)) else tuple(map((row if isinstance(row, dict) else vars(row)).get, names))


def fits(row: Any, names: list[str]) -> bool:
    return isinstance(row, (tuple, list, dict)) and len(row) == len(names)


def analyze(handler: Any, arguments: Arguments, has_table: bool) -> str:
    """What `analyze` says, as JSON for the gateway."""
    check_signature(handler, handler.analyze, *arguments)
    result = handler.analyze(*arguments[0], **arguments[1])
    if not isinstance(result, udtf.AnalyzeResult):
        raise TypeError(f"analyze() gave a {type(result).__name__}, expected an AnalyzeResult")
    lists = {name: list(map(vars, getattr(result, name))) for name in ("partitionBy", "orderBy", "select")}
    divides = bool(result.withSinglePartition or result.partitionBy or result.orderBy)
    if (divides or result.select) and not has_table:
        raise ValueError("analyze() divides a table or selects from it, but no argument is a table")
    analysis = importlib.import_module("pyspark.cloudpickle").dumps(result).hex()
    return json.dumps({"schema": result.schema.jsonValue(), "divides": divides, "pickled": analysis, **lists})
