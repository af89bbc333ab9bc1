"""`TaskContext` for the functions of an RDD that run in the program. Each thread has its own, and the program itself has none."""
from __future__ import annotations

import contextlib
import itertools
import threading
from collections.abc import Iterable, Iterator
from typing import Any

from pyspark import TaskContext

# So many items are computed at once. In between, the program's own code may run.
CHUNK_ITEMS = 100
current = threading.local()
attempts = itertools.count()


def install() -> None:
    setattr(TaskContext, "get", classmethod(lambda cls: getattr(current, "context", None)))  # noqa: B010


def as_tasks(partitions: Iterable[Iterable[Any]]) -> Iterator[Iterator[Any]]:
    """The same partitions, each computed in a context of its own."""
    remaining = iter(partitions)
    for index in itertools.count():
        context = object.__new__(TaskContext)
        vars(context).update(_stageId=0, _partitionId=index, _taskAttemptId=next(attempts), _attemptNumber=0, _cpus=1,
                             _localProperties={}, _resources={})
        with entered(context):
            partition = next(remaining, None)
        if partition is None:
            return
        yield in_context(context, iter(partition))


def in_context(context: TaskContext, items: Iterator[Any]) -> Iterator[Any]:
    while True:
        with entered(context):
            chunk = list(itertools.islice(items, CHUNK_ITEMS))
        yield from chunk
        if len(chunk) < CHUNK_ITEMS:
            return


@contextlib.contextmanager
def entered(context: TaskContext) -> Iterator[None]:
    outer, current.context = getattr(current, "context", None), context
    try:
        yield
    finally:
        current.context = outer
