"""Arguments that classic PySpark takes, and that its Connect client refuses or gives another meaning."""
from __future__ import annotations

import datetime
import functools
import re
from collections.abc import Callable
from typing import Any

import numpy
import pyspark
from pyspark._globals import _NoValue
from pyspark.errors import PySparkTypeError
from pyspark.sql.connect import functions
from pyspark.sql.connect.column import Column
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.expressions import CastExpression, ColumnAlias, ColumnReference
from pyspark.sql.connect.group import GroupedData
from pyspark.sql.types import NumericType

from lake_spark.map_order import scala_order

OPERATORS = ("add", "sub", "mul", "truediv", "mod", "pow", "radd", "rsub", "rmul", "rtruediv", "rmod", "rpow", "eq", "ne", "lt", "le", "gt", "ge")
LAST_NAME = re.compile(r"(?:`[^`]*`)+|[^.]+")
# Names in `agg({"column": "name"})` that are no functions, or that name the result otherwise.
AGGREGATES = {"average": "avg", "mean": "avg", "size": "count", "std": "stddev"}


def install() -> None:
    adapters: list[tuple[type, tuple[str, ...], Callable[..., Any]]] = [
        (DataFrame, ("cube", "rollup", "summary"), with_list),
        (DataFrame, ("repartition", "repartitionByRange"), with_list_after_count),
        (DataFrame, ("select",), with_named_casts),
        (DataFrame, ("withColumnsRenamed",), rename),
        (DataFrame, ("withColumns",), with_columns),
        (DataFrame, ("dropna",), dropna),
        (DataFrame, ("fillna",), fillna),
        (DataFrame, ("replace",), replace),
        (DataFrame, ("agg",), aggregate),
        (GroupedData, ("agg",), aggregate),
        (GroupedData, ("_numeric_agg",), aggregate_numbers),
        (GroupedData, ("pivot",), pivot),
        (Column, (*(f"__{name}__" for name in OPERATORS), "eqNullSafe"), operate),
    ]
    for owner, names, adapter in adapters:
        for name in names:
            setattr(owner, name, adapted(getattr(owner, name), adapter))


def adapted(original: Callable[..., Any], adapter: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(original)
    def method(owner: Any, *arguments: Any, **options: Any) -> Any:
        return adapter(owner, original, *arguments, **options)

    return method


def unpacked(items: tuple[Any, ...]) -> tuple[Any, ...]:
    return tuple(items[0]) if len(items) == 1 and isinstance(items[0], list) else items


def is_empty(items: Any) -> bool:
    """Connect takes an empty list of columns for all columns, or refuses it."""
    return isinstance(items, (list, tuple, dict)) and not items


def with_list(frame: Any, original: Callable[..., Any], *items: Any) -> Any:
    return original(frame, *unpacked(items))


def with_list_after_count(frame: Any, original: Callable[..., Any], numPartitions: Any, *columns: Any) -> Any:
    return original(frame, numPartitions, *unpacked(columns))


def with_named_casts(frame: Any, original: Callable[..., Any], *columns: Any) -> Any:
    return original(frame, *map(named_cast, unpacked(columns)))


def named_cast(column: Any) -> Any:
    """A column keeps its name through any number of casts. In SQL it does so through one."""
    inner, casts = column._expr if isinstance(column, Column) else None, 0
    while isinstance(inner, CastExpression):
        inner, casts = inner._expr, casts + 1
    if casts > 1 and isinstance(inner, ColumnAlias):
        return column.alias(*inner._alias)
    if casts > 1 and isinstance(inner, ColumnReference):
        return column.alias(LAST_NAME.findall(inner._unparsed_identifier)[-1].strip("`").replace("``", "`"))
    return column


def rename(frame: Any, original: Callable[..., Any], colsMap: Any) -> Any:
    """A new name may be renamed in turn, but the message of PySpark 3 has the pairs in no order."""
    renamed = original(frame, colsMap)
    new_names = {new.lower() for old, new in colsMap.items() if new.lower() != old.lower()}
    if any(old.lower() in new_names for old in colsMap):
        return functools.reduce(lambda before, old: original(before, {old: colsMap[old]}), colsMap, frame)
    return renamed


def with_columns(frame: Any, original: Callable[..., Any], colsMap: Any) -> Any:
    return frame.select("*") if is_empty(colsMap) else original(frame, colsMap)


def dropna(frame: Any, original: Callable[..., Any], how: str = "any", thresh: int | None = None, subset: Any = None) -> Any:
    if not is_empty(subset):
        return original(frame, how, thresh, subset)
    needed = int(how == "all") if thresh is None else thresh
    return frame.filter(functions.lit(needed <= 0))


def fillna(frame: Any, original: Callable[..., Any], value: Any, subset: Any = None) -> Any:
    """The values of a dict are cast to their columns. Connect sends a single one as `fillna(value, [name])`, which is not."""
    if is_empty(value if isinstance(value, dict) else subset):
        return frame.select("*")
    filled = original(frame, value, subset)
    if isinstance(value, dict) and len(value) == 1:
        filled._plan.cols, filled._plan.values = filled._plan.cols * 2, filled._plan.values * 2
    return filled


def replace(frame: Any, original: Callable[..., Any], to_replace: Any, value: Any = _NoValue, subset: Any = None) -> Any:
    return frame.select("*") if is_empty(to_replace) or is_empty(subset) else original(frame, to_replace, value, subset)


def aggregate(owner: Any, original: Callable[..., Any], *expressions: Any) -> Any:
    if is_empty(vars(owner).get("_pivot_values")):
        return groups(owner)
    if len(expressions) == 1 and isinstance(expressions[0], dict):
        names = {column: expressions[0][column].lower() for column in scala_order(expressions[0], pyspark.__version__.startswith("3."))}
        return original(owner, {column: AGGREGATES.get(name, name) for column, name in names.items()})
    return original(owner, *expressions)


def aggregate_numbers(grouped: Any, original: Callable[..., Any], function: str, names: list[str]) -> Any:
    """Connect looks for the very names, not for those in another case or with qualifiers."""
    if is_empty(grouped._pivot_values):
        return groups(grouped)
    try:
        return original(grouped, function, names)
    except PySparkTypeError:
        if not all(isinstance(field.dataType, NumericType) for field in grouped._df.select(*names).schema):
            raise
    return grouped.agg(*(getattr(functions, function)(name) for name in names))


def pivot(grouped: Any, original: Callable[..., Any], pivot_col: str, values: Any = None) -> Any:
    """Connect takes only a list, and neither None, dates nor decimals in it."""
    pivoted = original(grouped, pivot_col)
    pivoted._pivot_values = None if values is None else [functions.lit(value) for value in values]
    return pivoted


def groups(pivoted: Any) -> Any:
    """A pivot without values has no more than these. Connect would look for the values."""
    return pivoted._df.select(*pivoted._grouping_cols).distinct()


def operate(column: Any, original: Callable[..., Any], other: Any) -> Any:
    value = other.item() if isinstance(other, numpy.generic) else other
    return original(column, functions.lit(value) if isinstance(value, (bytes, bytearray, datetime.timedelta)) else value)
