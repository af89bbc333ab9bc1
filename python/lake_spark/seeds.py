"""Marks the seeds that PySpark draws where a program has chosen none. On a cluster such values then need no sort of all rows."""
from __future__ import annotations

import itertools
import random
import secrets
import sys
from types import SimpleNamespace

from lake_spark.context import SparkContext

# The gateway looks for this upper half.
MARK = 0x7A1E5EED
MODULES = ("pyspark.sql.connect.functions.builtin", "pyspark.sql.connect.dataframe", "pyspark.sql.dataframe")
marked_seeds = itertools.count(MARK << 32 | secrets.randbits(31))


def install() -> None:
    for module in filter(None, map(sys.modules.get, MODULES)):
        for name in [name for name, value in vars(module).items() if value is random]:
            setattr(module, name, SimpleNamespace(**{**vars(random), "randint": draw}))


def draw(low: int, high: int) -> int:
    context = SparkContext._active_spark_context
    return next(marked_seeds) if context and context._has_cluster and high == sys.maxsize else random.randint(low, high)
