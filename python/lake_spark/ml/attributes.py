"""Keeps the attributes of MLlib's columns through the calls after which the gateway knows no metadata. Edge."""
from __future__ import annotations

import functools
import re
from collections.abc import Callable
from typing import Any

from pyspark.sql.connect.dataframe import DataFrame

from lake_spark.ml import columns
from lake_spark.session import SparkSession

# A column by its name, perhaps with a new one.
REFERENCE = re.compile(r"\s*(`[^`]+`|\w+)(?:\s+(?:AS\s+)?(`[^`]+`|\w+))?\s*", re.IGNORECASE)
# From the columns before a call, those after it and its arguments: the earlier name of each column that it has passed on.
Origins = Callable[[list[str], list[str], tuple[Any, ...]], dict[str, str]]


def install() -> None:
    for name in ("toDF", "checkpoint", "localCheckpoint"):
        keep_attributes(name, lambda before, after, _: dict(zip(after, before)))
    keep_attributes("selectExpr", selected)


def selected(before: list[str], _: list[str], arguments: tuple[Any, ...]) -> dict[str, str]:
    origins: dict[str, str] = {}
    for text in (text for argument in arguments for text in ([argument] if isinstance(argument, str) else argument)):
        if text.strip() == "*":
            origins.update(zip(before, before))
        elif match := REFERENCE.fullmatch(text):
            origins[(match[2] or match[1]).strip("`")] = match[1].strip("`")
    return origins


def keep_attributes(method: str, find_origins: Origins) -> None:
    original = getattr(DataFrame, method)

    @functools.wraps(original)
    def call(frame: Any, *arguments: Any, **options: Any) -> Any:
        result = original(frame, *arguments, **options)
        if not columns.indexed_names or not isinstance(frame._session, SparkSession):
            return result
        metadata = {name.lower(): field.metadata for name, field in columns.fields(frame).items() if "ml_attr" in field.metadata}
        if not metadata:
            return result
        for name, origin in find_origins(frame.columns, result.columns, arguments).items():
            if origin.lower() in metadata:
                result = result.withMetadata(name, metadata[origin.lower()])
        return result

    setattr(DataFrame, method, call)
