"""The calls of RDDs that programs with data frames still have. They are lazy, and run in the program's own process."""
from __future__ import annotations

import builtins
import collections
import copy
import functools
import heapq
import itertools
import pickle
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, Generic, NoReturn, TypeVar

from pyspark import cloudpickle
from pyspark.sql.connect import plan as plans
from pyspark.statcounter import StatCounter
from pyspark.util import fail_on_stopiteration

from lake_spark.errors import Substitute, unsupported

if TYPE_CHECKING:
    from lake_spark.context import SparkContext

T = TypeVar("T")
Function = Callable[..., Any]
Partitions = Iterable[Iterable[Any]]


class RDD(Substitute, Generic[T]):
    """`compute` gives `partition_count` partitions, anew for each action. Methods have the names and meanings of PySpark's."""

    _remedy = "make a data frame with toDF(), and use its calls"
    _alternatives = {
        **dict.fromkeys(("sample", "takeSample", "sampleByKey"), "use df.sample()"),
        **dict.fromkeys(("leftOuterJoin", "rightOuterJoin", "fullOuterJoin", "cogroup"), "use df.join()"),
        **dict.fromkeys(("aggregateByKey", "combineByKey", "foldByKey", "histogram"), "use df.groupBy().agg()"),
        "saveAsTextFile": "use df.write.text()", "saveAsPickleFile": "use df.write.parquet()", "cartesian": "use df.crossJoin()",
        "randomSplit": "use df.randomSplit()", "partitionBy": "use df.repartition()", "subtract": "use df.exceptAll()",
        "intersection": "use df.intersect()", "toDebugString": "use df.explain()", "checkpoint": "use df.localCheckpoint()",
    }

    def __init__(self, context: SparkContext, compute: Callable[[], Partitions], partition_count: int) -> None:
        self.context = self.ctx = context
        self.is_cached = False
        self._compute, self._partition_count = compute, partition_count
        self._cache: bytes | None = None

    @staticmethod
    def from_items(context: SparkContext, items: Iterable[Any], partition_count: int) -> RDD[Any]:
        # Pickled, so that a function that changes an item changes neither the program's list nor the next action.
        partitions = cloudpickle.dumps(split_evenly(list(items), partition_count))
        return RDD(context, lambda: pickle.loads(partitions), partition_count)

    def _partitions(self) -> Partitions:
        if not self.is_cached:
            return self._compute()
        self._cache = self._cache or cloudpickle.dumps([list(partition) for partition in self._compute()])
        return pickle.loads(self._cache)

    def _shuffle(self, rearrange: Function, partition_count: int | None) -> RDD[Any]:
        count = partition_count or max(self._partition_count, 1)
        return RDD(self.context, lambda: split_evenly(list(rearrange(self.toLocalIterator())), count), count)

    def getNumPartitions(self) -> int:
        return self._partition_count

    def persist(self, storageLevel: object = None) -> RDD[T]:
        self.is_cached = True
        return self

    cache = persist

    def unpersist(self, blocking: bool = False) -> RDD[T]:
        self.is_cached, self._cache = False, None
        return self

    def mapPartitionsWithIndex(self, f: Function, preservesPartitioning: bool = False) -> RDD[Any]:
        return RDD(self.context, lambda: (f(index, iter(items)) for index, items in enumerate(self._partitions())), self._partition_count)

    def mapPartitions(self, f: Function, preservesPartitioning: bool = False) -> RDD[Any]:
        return self.mapPartitionsWithIndex(lambda _, items: f(items))

    def map(self, f: Function, preservesPartitioning: bool = False) -> RDD[Any]:
        return self.mapPartitions(lambda items: map(fail_on_stopiteration(f), items))

    def flatMap(self, f: Function, preservesPartitioning: bool = False) -> RDD[Any]:
        return self.map(f).mapPartitions(itertools.chain.from_iterable)

    def filter(self, f: Function) -> RDD[T]:
        return self.mapPartitions(lambda items: filter(fail_on_stopiteration(f), items))

    def glom(self) -> RDD[list[T]]:
        return self.mapPartitions(lambda items: [list(items)])

    def union(self, other: RDD[Any]) -> RDD[Any]:
        count = self._partition_count + other._partition_count
        return RDD(self.context, lambda: (partition for side in (self, other) for partition in side._partitions()), count)

    __add__ = union

    def repartition(self, numPartitions: int) -> RDD[T]:
        return self._shuffle(list, numPartitions)

    def coalesce(self, numPartitions: int, shuffle: bool = False) -> RDD[T]:
        if shuffle:
            return self.repartition(numPartitions)
        count = min(numPartitions, max(self._partition_count, 1))
        return RDD(self.context, lambda: map(itertools.chain.from_iterable, split_evenly(self.glom().collect(), count)), count)

    def distinct(self, numPartitions: int | None = None) -> RDD[T]:
        return self._shuffle(dict.fromkeys, numPartitions)

    def sortBy(self, keyfunc: Function, ascending: bool = True, numPartitions: int | None = None) -> RDD[T]:
        return self._shuffle(lambda items: sorted(items, key=keyfunc, reverse=not ascending), numPartitions)

    def zipWithIndex(self) -> RDD[tuple[T, int]]:
        def compute() -> Partitions:
            numbers = itertools.count()
            return (list(zip(partition, numbers)) for partition in self._partitions())

        return RDD(self.context, compute, self._partition_count)

    def zipWithUniqueId(self) -> RDD[tuple[T, int]]:
        return self.mapPartitionsWithIndex(lambda index, items: zip(items, itertools.count(index, self._partition_count)))

    def keyBy(self, f: Function) -> RDD[Any]:
        return self.map(lambda item: (f(item), item))

    def keys(self) -> RDD[Any]:
        return self.map(lambda pair: pair[0])

    def values(self) -> RDD[Any]:
        return self.map(lambda pair: pair[1])

    def mapValues(self, f: Function) -> RDD[Any]:
        return self.map(lambda pair: (pair[0], f(pair[1])))

    def flatMapValues(self, f: Function) -> RDD[Any]:
        return self.flatMap(lambda pair: ((pair[0], value) for value in f(pair[1])))

    def groupByKey(self, numPartitions: int | None = None) -> RDD[Any]:
        return self._shuffle(lambda pairs: group_by_key(pairs).items(), numPartitions)

    def groupBy(self, f: Function, numPartitions: int | None = None) -> RDD[Any]:
        return self.keyBy(f).groupByKey(numPartitions)

    def reduceByKey(self, func: Function, numPartitions: int | None = None) -> RDD[Any]:
        def combine(pairs: Iterable[Any]) -> Iterable[Any]:
            totals: dict[Any, Any] = {}
            for key, value in pairs:
                totals[key] = func(totals[key], value) if key in totals else value
            return totals.items()

        return self._shuffle(combine, numPartitions)

    def sortByKey(self, ascending: bool = True, numPartitions: int | None = None, keyfunc: Function = lambda key: key) -> RDD[T]:
        return self.sortBy(lambda pair: keyfunc(pair[0]), ascending, numPartitions)

    def join(self, other: RDD[Any], numPartitions: int | None = None) -> RDD[Any]:
        def match(pairs: Iterable[Any]) -> Iterable[Any]:
            matches = group_by_key(other.toLocalIterator())
            return ((key, (left, right)) for key, left in pairs for right in matches.get(key, ()))

        return self._shuffle(match, numPartitions)

    def leftOuterJoin(self, other: RDD[Any], numPartitions: int | None = None) -> RDD[Any]:
        def match(pairs: Iterable[Any]) -> Iterable[Any]:
            matches = group_by_key(other.toLocalIterator())
            return ((key, (left, right)) for key, left in pairs for right in matches.get(key, [None]))

        return self._shuffle(match, numPartitions)

    def aggregateByKey(self, zeroValue: Any, seqFunc: Function, combFunc: Function, numPartitions: int | None = None) -> RDD[Any]:
        def fold(pairs: Iterable[Any]) -> Iterable[Any]:
            totals: dict[Any, Any] = {}
            for key, value in pairs:
                totals[key] = seqFunc(totals[key] if key in totals else copy.deepcopy(zeroValue), value)
            return totals.items()

        return self.mapPartitions(fold).reduceByKey(combFunc, numPartitions)

    def toLocalIterator(self, prefetchPartitions: bool = False) -> Iterator[Any]:
        for partition in self._partitions():
            yield from partition

    def collect(self) -> list[T]:
        return list(self.toLocalIterator())

    def collectAsMap(self) -> dict[Any, Any]:
        return dict(self.toLocalIterator())

    def toDF(self, schema: Any = None, sampleRatio: float | None = None) -> Any:
        return self.context._session().createDataFrame(self, schema)

    def take(self, num: int) -> list[T]:
        return list(itertools.islice(self.toLocalIterator(), num))

    def first(self) -> T:
        for item in self.take(1):
            return item
        raise ValueError("RDD is empty")

    def isEmpty(self) -> bool:
        return not self.take(1)

    def count(self) -> int:
        return sum(1 for _ in self.toLocalIterator())

    def countApprox(self, timeout: int, confidence: float = 0.95) -> int:
        return self.count()

    def countByValue(self) -> dict[T, int]:
        return collections.defaultdict(int, collections.Counter(self.toLocalIterator()))

    def countByKey(self) -> dict[Any, int]:
        return self.keys().countByValue()

    def foreach(self, f: Function) -> None:
        self.map(f).count()

    def foreachPartition(self, f: Function) -> None:
        for partition in self._partitions():
            # A generator does its work only when it is read.
            if isinstance(result := f(iter(partition)), Iterator):
                collections.deque(result, maxlen=0)

    def reduce(self, f: Function) -> Any:
        items = self.toLocalIterator()
        for first in items:
            return functools.reduce(f, items, first)
        raise ValueError("Can not reduce() empty RDD")

    def aggregate(self, zeroValue: Any, seqOp: Function, combOp: Function) -> Any:
        totals = [functools.reduce(seqOp, partition, copy.deepcopy(zeroValue)) for partition in self._partitions()]
        return functools.reduce(combOp, totals, zeroValue)

    def fold(self, zeroValue: Any, op: Function) -> Any:
        return self.aggregate(zeroValue, op, op)

    def sum(self) -> Any:
        return builtins.sum(self.toLocalIterator())

    def min(self, key: Function | None = None) -> Any:
        return builtins.min(self.toLocalIterator(), key=key)

    def max(self, key: Function | None = None) -> Any:
        return builtins.max(self.toLocalIterator(), key=key)

    def stats(self) -> StatCounter:
        return StatCounter(self.toLocalIterator())

    def mean(self) -> float:
        return self.stats().mean()

    def top(self, num: int, key: Function | None = None) -> list[T]:
        return heapq.nlargest(num, self.toLocalIterator(), key=key)

    def takeOrdered(self, num: int, key: Function | None = None) -> list[T]:
        return heapq.nsmallest(num, self.toLocalIterator(), key=key)

    def __reduce__(self) -> NoReturn:
        raise unsupported("an RDD inside a UDF", "collect() it first")


class DataFrameRDD(RDD[Any]):
    """`df.rdd`. The first partition has all rows, so rows that a `repartition` by key brings together are together."""

    def __init__(self, frame: Any) -> None:
        count = requested_partitions(frame._plan)
        super().__init__(frame.sparkSession.sparkContext, lambda: [frame.toLocalIterator(), *[()] * (count - 1)], count)
        self._frame = frame

    def count(self) -> int:
        return super().count() if self.is_cached else self._frame.count()

    def take(self, num: int) -> list[Any]:
        return super().take(num) if self.is_cached else self._frame.take(num)


def requested_partitions(plan: Any) -> int:
    """The number that the program has asked for, or 1. The engine divides its work by bytes, whatever it is."""
    while isinstance(plan, (plans.Project, plans.Filter, plans.WithColumns, plans.WithColumnsRenamed, plans.Drop,
                            plans.SubqueryAlias, plans.ToDF)) or (isinstance(plan, plans.Sort) and not plan.is_global):
        plan = plan._child
    count = getattr(plan, "_num_partitions", None) or getattr(plan, "num_partitions", None) or 1
    is_coalesce = isinstance(plan, plans.Repartition) and not plan._shuffle
    return min(count, requested_partitions(plan._child)) if is_coalesce else count


def split_evenly(items: Sequence[Any], count: int) -> list[Sequence[Any]]:
    if count < 1:
        raise ValueError(f"the number of partitions must be positive, and is {count}")
    return [items[index * len(items) // count:(index + 1) * len(items) // count] for index in range(count)]


def group_by_key(pairs: Iterable[Any]) -> dict[Any, list[Any]]:
    groups: dict[Any, list[Any]] = {}
    for key, value in pairs:
        groups.setdefault(key, []).append(value)
    return groups
