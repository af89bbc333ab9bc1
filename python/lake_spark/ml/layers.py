"""Appends the columns of a stage to a DataFrame. Edge.

The usual pipeline has an indexer and an encoder for each of many columns, which is deeper than a query may be. So a long run of
stages is rebuilt in layers, where each stage comes right after those whose columns it reads.
"""
from __future__ import annotations

import collections
import json
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from pyspark.sql.connect import plan

from lake_spark.ml.columns import Attribute, fields, quoted
from lake_spark.ml.params import require

# Shorter runs stay as they are written, so that the program can cache the frames between them and name their columns.
MAX_STACKED = 6


class Step(NamedTuple):
    inputs: Sequence[str]
    outputs: Mapping[str, tuple[Any, Attribute | None]]
    # Over the inputs: which rows stay.
    conditions: Sequence[Any] = ()


def append(frame: Any, step: Step) -> Any:
    names = {name.lower() for name in fields(frame)}
    for name in step.outputs:
        require(name.lower() not in names, f"Output column {name} already exists: drop it, or choose another name")
    base, earlier = vars(frame).get("_ml_steps", (frame, []))
    steps = [*earlier, step]
    if len(steps) > MAX_STACKED and len(fields(base)) == len(base.columns):
        result = layered(base, steps).select(*map(quoted, [*fields(frame), *step.outputs]))
    else:
        result = apply(frame, step)
    result._ml_steps = (base, steps)
    return result


def layered(frame: Any, steps: list[Step]) -> Any:
    outputs: dict[int, dict[str, Any]] = collections.defaultdict(dict)
    conditions: dict[int, list[Any]] = collections.defaultdict(list)
    first_use: dict[str, int] = {}
    for step in steps:
        layer = max([0, *(first_use.get(name.lower().strip("`"), 0) for name in step.inputs)])
        if step.conditions:
            conditions[layer] += step.conditions
        # A stage must not get the rows that an earlier one has skipped.
        layer = max([layer, *conditions])
        outputs[layer].update(step.outputs)
        first_use.update({name.lower(): layer + 1 for name in step.outputs})
    for layer in sorted(outputs):
        frame = apply(frame, Step([], outputs[layer], conditions[layer]))
    return frame


def apply(frame: Any, step: Step) -> Any:
    """`withColumns()` takes no metadata."""
    rows = frame.where(all_of(step.conditions)) if step.conditions else frame
    metadata = ["" if attribute is None else json.dumps({"ml_attr": attribute}) for _, attribute in step.outputs.values()]
    added = plan.WithColumns(rows._plan, list(step.outputs), [column for column, _ in step.outputs.values()], metadata)
    return getattr(type(frame), "withPlan", type(frame))(added, frame.sparkSession)


def all_of(conditions: Sequence[Any]) -> Any:
    """As a balanced tree, because the depth of an expression is limited too."""
    middle = len(conditions) // 2
    return all_of(conditions[:middle]) & all_of(conditions[middle:]) if middle else conditions[0]
