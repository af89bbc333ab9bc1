"""Spark's shared variables: broadcasts and accumulators."""
from __future__ import annotations

import contextlib
import importlib
import operator
import os
import pickle
import threading
import uuid
import weakref
from types import SimpleNamespace
from typing import Any, Generic, TypeVar

from pyspark import cloudpickle
from pyspark.errors import PySparkRuntimeError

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
    """A value that this process reads, and to which functions in any process add."""

    def __init__(self, value: T, accum_param: Any, updates: AccumulatorUpdates) -> None:
        if accum_param is None and not isinstance(value, (int, float, complex)):
            raise TypeError(f"there is no default accumulator for {type(value).__name__}: pass an AccumulatorParam")
        self._value, self._param, self._updates, self._key = value, accum_param, updates, uuid.uuid4().hex
        self._combine = accum_param.addInPlace if accum_param else operator.add
        updates.accumulators[self._key] = self

    @property
    def value(self) -> T:
        self._updates.apply()
        return self._value

    @value.setter
    def value(self, value: T) -> None:
        self._updates.apply()
        self._value = value

    def add(self, term: T) -> None:
        with self._updates.lock:
            self._value = self._combine(self._value, term)

    def __iadd__(self, term: T) -> Accumulator[T]:
        self.add(term)
        return self

    def __str__(self) -> str:
        return str(self.value)

    def __reduce__(self) -> tuple[Any, ...]:
        zero = self._param.zero(self._value) if self._param else 0
        return operator.methodcaller("Accumulator", self._key, zero, self._combine), (TaskModule(),)


class TaskModule:
    """Unpickles as the module that each process for functions has."""

    def __reduce__(self) -> tuple[Any, ...]:
        return importlib.import_module, ("lake_task",)


class AccumulatorUpdates:
    """The file to which the gateway appends what functions have added, before their action ends."""

    def __init__(self, folder: str) -> None:
        self.accumulators: weakref.WeakValueDictionary[str, Accumulator[Any]] = weakref.WeakValueDictionary()
        self.lock = threading.RLock()
        self._path, self._offset = os.path.join(folder, "accumulators"), 0

    def apply(self) -> None:
        # The last update may be half written.
        with self.lock, contextlib.suppress(FileNotFoundError, EOFError, pickle.UnpicklingError), open(self._path, "rb") as file:
            file.seek(self._offset)
            while True:
                updates, self._offset = pickle.load(file), file.tell()
                for key, term in updates.items():
                    if accumulator := self.accumulators.get(key):
                        accumulator.add(term)
