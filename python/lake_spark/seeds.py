"""Marks the seeds that PySpark draws where a program has chosen none. On a cluster such values then need no sort of all rows."""
from __future__ import annotations

import itertools
import random
import secrets
import sys
from types import SimpleNamespace
from typing import Any

from lake_spark.context import SparkContext

# The gateway looks for this upper half.
MARK = 0x7A1E5EED
MODULES = ("pyspark.sql.connect.functions.builtin", "pyspark.sql.connect.dataframe", "pyspark.sql.dataframe")
marked_seeds = itertools.count(MARK << 32 | secrets.randbits(31))
set_seed = random.seed
is_seeded = False


def install() -> None:
    # Under this name a pickled function refers to the original.
    seed.__module__ = "random"
    vars(random)["seed"] = seed
    for module in filter(None, map(sys.modules.get, MODULES)):
        for name in [name for name, value in vars(module).items() if value is random]:
            setattr(module, name, SimpleNamespace(**{**vars(random), "randint": draw}))


def seed(a: Any = None, version: int = 2) -> None:
    """By `random.seed(7)` a program chooses the seeds that PySpark draws."""
    global is_seeded
    is_seeded = a is not None
    set_seed(a, version)


def draw(low: int, high: int) -> int:
    context = SparkContext._active_spark_context
    is_free = context and context._has_cluster and high == sys.maxsize and not is_seeded
    return next(marked_seeds) if is_free else random.randint(low, high)
