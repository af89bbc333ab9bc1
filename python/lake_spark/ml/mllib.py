"""Lets programs import from `pyspark.mllib`, as many do without using it, and refuses its classes by name. Edge."""
from __future__ import annotations

import functools
from typing import Any, NoReturn

from lake_spark.errors import unsupported, unsupported_attribute
from lake_spark.ml.support import MLLIB_REMEDY
from lake_spark.py4j_names import publish

# pyspark-client cannot import PySpark's own.
MODULES = ("classification", "clustering", "evaluation", "feature", "fpm", "random", "recommendation", "regression", "stat", "tree", "util")


def install() -> None:
    for module in (f"pyspark.mllib.{name}" for name in MODULES):
        publish(module, __getattr__=functools.partial(refused_class, module))


class RefusedClass(type):
    def __call__(cls, *_: Any, **__: Any) -> NoReturn:
        raise unsupported(cls.__name__, MLLIB_REMEDY)

    def __getattr__(cls, name: str) -> NoReturn:
        raise unsupported_attribute(cls.__name__, MLLIB_REMEDY)


def refused_class(module: str, name: str) -> type:
    if not name[0].isupper():
        raise AttributeError(name)
    return RefusedClass(f"{module}.{name}", (), {})
