"""Intervals of years and months, for which Python has no type. Spark 3 gives their months, and Spark 4 does so on request."""
from __future__ import annotations

import functools
import os
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import pyarrow
import pyspark
from pyspark.errors import PySparkTypeError
from pyspark.sql.types import LongType, StructType, YearMonthIntervalType

from lake_spark import nested
from lake_spark.errors import unsupported


def received(responses: Iterable[Any]) -> Iterator[Any]:
    """The schema and the batches of an answer, with numbers of months where the program expects these."""
    row = None
    for response in responses:
        if isinstance(response, StructType) and gives_months() and nested.has_type(response, is_year_month):
            row, response = response, with_months(response)
        elif row and isinstance(response, pyarrow.RecordBatch):
            columns = [nested.replace(column, field.dataType, is_year_month, months) for column, field in zip(response.columns, row)]
            response = pyarrow.RecordBatch.from_arrays(columns, response.schema.names)
        yield response


def gives_months() -> bool:
    return pyspark.__version__.startswith("3.") or os.environ.get("PYSPARK_YM_INTERVAL_LEGACY") == "1"


def is_year_month(kind: Any) -> bool:
    return isinstance(kind, YearMonthIntervalType)


def with_months(kind: Any) -> Any:
    return LongType() if is_year_month(kind) else nested.with_parts(kind, with_months)


def months(values: Any, _: Any) -> Any:
    return pyarrow.array([value and value.months for value in values.to_pylist()], pyarrow.int64())


def refusing(collect: Callable[[Any], Any]) -> Callable[[Any], Any]:
    """Connect names a type of Arrow that the program has never seen, and in another class than classic PySpark."""
    @functools.wraps(collect)
    def call(frame: Any) -> Any:
        try:
            return collect(frame)
        except PySparkTypeError as error:
            if str(pyarrow.month_day_nano_interval()) not in str(error):
                raise
        raise unsupported("collecting an interval with months", "cast it to a string, or take its parts with extract()")

    return call
