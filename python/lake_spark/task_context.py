"""`TaskContext` for the functions of an RDD that run in the program. Each thread has its own, and the program itself has none."""
from __future__ import annotations

import itertools
import threading
from collections.abc import Iterable, Iterator
from typing import TypeVar

from pyspark import TaskContext

T = TypeVar("T")
current = threading.local()
attempts = itertools.count()


def install() -> None:
    """With `LAKE_SPARK=1` this also runs in the processes of UDFs, whose context the engine sets."""
    setattr(TaskContext, "get", classmethod(lambda cls: getattr(current, "context", None) or cls._taskContext))  # noqa: B010


def as_tasks(partitions: Iterable[Iterable[T]]) -> Iterator[Iterator[T]]:
    """The same partitions, each computed in a context of its own."""
    remaining = iter(partitions)
    for index in itertools.count():
        context = object.__new__(TaskContext)
        vars(context).update(_stageId=0, _partitionId=index, _taskAttemptId=next(attempts), _attemptNumber=0, _cpus=1,
                             _localProperties={}, _resources={})
        partition = next(in_context(context, remaining), None)
        if partition is None:
            return
        yield in_context(context, iter(partition))


def in_context(context: TaskContext, items: Iterator[T]) -> Iterator[T]:
    """The program's own code runs between two items, and `take` must compute no more of them than it needs."""
    while True:
        outer, current.context = getattr(current, "context", None), context
        try:
            item = next(items)
        except StopIteration:
            return
        finally:
            current.context = outer
        yield item
