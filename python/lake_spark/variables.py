"""Spark's shared variables: broadcasts and accumulators."""
from __future__ import annotations

import operator
import pickle
import threading
from types import SimpleNamespace
from typing import Any, Generic, NoReturn, TypeVar

from pyspark import cloudpickle
from pyspark.errors import PySparkRuntimeError

from lake_spark.errors import unsupported

T = TypeVar("T")


class Broadcast(Generic[T]):
    """A copy of a value, which travels with each function that uses it."""

    def __init__(self, value: T) -> None:
        self._values: list[T] = [pickle.loads(cloudpickle.dumps(value))]

    @property
    def value(self) -> T:
        if not self._values:
            raise PySparkRuntimeError("the broadcast variable was destroyed: call destroy() after its last use")
        return self._values[0]

    def unpersist(self, blocking: bool = False) -> None:
        """No executor keeps a copy, so there is nothing to free."""

    def destroy(self, blocking: bool = False) -> None:
        self._values.clear()

    def __reduce__(self) -> tuple[Any, ...]:
        # The Python of a worker need not have this package.
        return SimpleNamespace, (), {"value": self.value}


class Accumulator(Generic[T]):
    """Counts in functions of RDDs and in `foreach`, which run in this process. In a UDF its updates would be lost."""

    def __init__(self, value: T, accum_param: Any) -> None:
        if accum_param is None and not isinstance(value, (int, float, complex)):
            raise TypeError(f"there is no default accumulator for {type(value).__name__}: pass an AccumulatorParam")
        self.value: T = value
        self._combine = accum_param.addInPlace if accum_param else operator.add
        self._lock = threading.Lock()

    def add(self, term: T) -> None:
        with self._lock:
            self.value = self._combine(self.value, term)

    def __iadd__(self, term: T) -> Accumulator[T]:
        self.add(term)
        return self

    def __str__(self) -> str:
        return str(self.value)

    def __reduce__(self) -> NoReturn:
        raise unsupported("an accumulator inside a UDF", "count with df.observe() or df.agg(), or use it in df.foreach()")
