"""The calls of RDDs that programs with DataFrames still have. They are lazy. Those of a large DataFrame run on its workers."""
from __future__ import annotations

import builtins
import collections
import copy
import functools
import heapq
import itertools
import operator
import pickle
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, Generic, NoReturn, TypeVar

from pyspark import cloudpickle
from pyspark.sql.connect import plan as plans
from pyspark.statcounter import StatCounter
from pyspark.util import fail_on_stopiteration

from lake_spark.errors import Substitute, unsupported
from lake_spark.rdd_stage import Stage, partitions_on_workers, upload, warn_of_one_host
from lake_spark.rdd_tasks import group_by_key, join_sides
from lake_spark.task_context import as_tasks

if TYPE_CHECKING:
    from lake_spark.context import SparkContext

T = TypeVar("T")
Function = Callable[..., Any]
Partitions = Iterable[Iterable[Any]]
KEY = operator.itemgetter(0)


class RDD(Substitute, Generic[T]):
    """`compute` gives `partition_count` partitions, anew for each action, unless `plan` gives the same as work for workers.

    Methods have the names and meanings of PySpark's. Their functions travel, so they must not refer to `self`."""

    _remedy = "make a DataFrame with toDF(), and use its calls"
    _alternatives = {
        **dict.fromkeys(("sample", "takeSample", "sampleByKey"), "use df.sample()"),
        **dict.fromkeys(("leftOuterJoin", "rightOuterJoin", "fullOuterJoin", "cogroup"), "use df.join()"),
        **dict.fromkeys(("aggregateByKey", "combineByKey", "foldByKey", "histogram"), "use df.groupBy().agg()"),
        "saveAsTextFile": "use df.write.text()", "saveAsPickleFile": "use df.write.parquet()", "cartesian": "use df.crossJoin()",
        "randomSplit": "use df.randomSplit()", "partitionBy": "use df.repartition()", "subtract": "use df.exceptAll()",
        "intersection": "use df.intersect()", "toDebugString": "use df.explain()", "checkpoint": "use df.localCheckpoint()",
    }

    def __init__(self, context: SparkContext, compute: Callable[[], Partitions], partition_count: int,
                 plan: Callable[[], Stage | None] = lambda: None) -> None:
        self.context = self.ctx = context
        self.is_cached = False
        self._compute, self._partition_count = compute, partition_count
        self._cache: bytes | None = None
        self._plan = plan
        self._cached_stage: Stage | None = None

    @staticmethod
    def from_items(context: SparkContext, items: Iterable[Any], partition_count: int) -> RDD[Any]:
        # Pickled, so that a function that changes an item changes neither the program's list nor the next action.
        partitions = cloudpickle.dumps(split_evenly(list(items), partition_count))
        return RDD(context, lambda: pickle.loads(partitions), partition_count)

    def _stage(self) -> Stage | None:
        # Remembered, because the lineage of a loop doubles with each round.
        if "_planned" not in vars(self):
            self._planned = self._plan()
        if not self._planned or not self.is_cached:
            return self._planned
        # The engine would divide the only partition of a cache.
        if self._partition_count == 1:
            warn_of_one_host("a cached RDD of one partition is kept in the program")
        elif not self._cached_stage:
            self._cached_stage = Stage(self._planned.chunks().cache())
        return self._cached_stage

    def _stored(self) -> RDD[T]:
        """The same items, which workers compute once, for a call that reads them twice."""
        if not (stage := self._stage()):
            return self
        is_whole = self._partition_count == 1
        return RDD(self.context, self._partitions, self._partition_count, lambda: stage.checkpoint().merged() if is_whole else stage.checkpoint())

    def _numbered(self, numbering: Callable[[list[int]], Function]) -> Stage | None:
        """Pairs of items and numbers on workers. From the sizes of all partitions, `numbering` makes a function of index and position."""
        placed = self.mapPartitionsWithIndex(lambda index, items: ((index, *pair) for pair in enumerate(items)))
        if not placed._stage():
            return None
        sizes: dict[int, int] = collections.Counter()
        # The numbers of the only partition begin at 0, whatever its size.
        if self._partition_count > 1:
            placed = placed._stored()
            sizes = placed.countByKey()
        count = max([self._partition_count - 1, *sizes]) + 1
        number = numbering([sizes[index] for index in range(count)])

        def pair(entry: Any) -> tuple[Any, int]:
            index, position, item = entry
            if index >= count:
                raise RuntimeError("the DataFrame of a numbered RDD has more partitions by now: call its .rdd again")
            return item, number(index, position)

        return placed.map(pair)._stage()

    def _partials(self, f: Function) -> Iterable[Any]:
        """What `f` gives for the items of each task. In this process all items are one task."""
        return self.mapPartitions(f).toLocalIterator() if self._stage() else f(self.toLocalIterator())

    def _in_program(self, call: str) -> RDD[T]:
        """The same items for a call that workers do not run."""
        if self._stage():
            warn_of_one_host(f"{call}() of an RDD runs in the program: use a DataFrame")
        return RDD(self.context, self._partitions, self._partition_count)

    def _partitions(self) -> Partitions:
        if stage := self._stage():
            return stage.partitions(self._partition_count)
        if not self.is_cached:
            return self._compute()
        self._cache = self._cache or cloudpickle.dumps([list(partition) for partition in as_tasks(self._compute())])
        return pickle.loads(self._cache)

    def _shuffle(self, rearrange: Function, partition_count: int | None, key: Function | None = KEY) -> RDD[Any]:
        count = partition_count or max(self._partition_count, 1)
        return RDD(self.context, lambda: split_evenly(list(rearrange(self.toLocalIterator())), count), count,
                   lambda: stage.shuffle(key, count).then(lambda _, items: rearrange(items)) if (stage := self._stage()) else None)

    def getNumPartitions(self) -> int:
        return self._partition_count

    def persist(self, storageLevel: object = None) -> RDD[T]:
        self.is_cached = True
        return self

    cache = persist

    def unpersist(self, blocking: bool = False) -> RDD[T]:
        if self._cached_stage:
            self._cached_stage.frame.unpersist()
        self.is_cached, self._cache, self._cached_stage = False, None, None
        return self

    def mapPartitionsWithIndex(self, f: Function, preservesPartitioning: bool = False) -> RDD[Any]:
        return RDD(self.context, lambda: (f(index, iter(items)) for index, items in enumerate(self._partitions())), self._partition_count,
                   lambda: stage.then(f) if (stage := self._stage()) else None)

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
        def plan() -> Stage | None:
            stages = self._stage(), other._stage()
            if not any(stages):
                return None
            session = next(filter(None, stages)).frame.sparkSession
            left, right = (stage.chunks() if stage else upload(session, side.toLocalIterator()) for stage, side in zip(stages, (self, other)))
            return Stage(left.union(right))

        count = self._partition_count + other._partition_count
        return RDD(self.context, lambda: (partition for side in (self, other) for partition in side._partitions()), count, plan)

    __add__ = union

    def repartition(self, numPartitions: int) -> RDD[T]:
        return self._shuffle(list, numPartitions, key=None)

    def coalesce(self, numPartitions: int, shuffle: bool = False) -> RDD[T]:
        if shuffle:
            return self.repartition(numPartitions)
        count = min(numPartitions, max(self._partition_count, 1))
        return RDD(self.context, lambda: map(itertools.chain.from_iterable, split_evenly(self._in_program("coalesce").glom().collect(), count)), count)

    def distinct(self, numPartitions: int | None = None) -> RDD[T]:
        return self._shuffle(dict.fromkeys, numPartitions, key=lambda item: item)

    def sortBy(self, keyfunc: Function, ascending: bool = True, numPartitions: int | None = None) -> RDD[T]:
        return self._in_program("sortBy")._shuffle(lambda items: sorted(items, key=keyfunc, reverse=not ascending), numPartitions)

    def zipWithIndex(self) -> RDD[tuple[T, int]]:
        def compute() -> Partitions:
            numbers = itertools.count()
            return (list(zip(partition, numbers)) for partition in self._partitions())

        def numbering(sizes: list[int]) -> Function:
            offsets = [0, *itertools.accumulate(sizes)]
            return lambda index, position: offsets[index] + position

        return RDD(self.context, compute, self._partition_count, lambda: self._numbered(numbering))

    def zipWithUniqueId(self) -> RDD[tuple[T, int]]:
        def compute() -> Partitions:
            return (zip(items, itertools.count(index, self._partition_count)) for index, items in enumerate(self._partitions()))

        def numbering(sizes: list[int]) -> Function:
            return lambda index, position: index + position * len(sizes)

        return RDD(self.context, compute, self._partition_count, lambda: self._numbered(numbering))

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

        return (self.mapPartitions(combine) if self._stage() else self)._shuffle(combine, numPartitions)

    def sortByKey(self, ascending: bool = True, numPartitions: int | None = None, keyfunc: Function = lambda key: key) -> RDD[T]:
        return self.sortBy(lambda pair: keyfunc(pair[0]), ascending, numPartitions)

    def join(self, other: RDD[Any], numPartitions: int | None = None) -> RDD[Any]:
        return self._join(other, [], numPartitions)

    def leftOuterJoin(self, other: RDD[Any], numPartitions: int | None = None) -> RDD[Any]:
        return self._join(other, [None], numPartitions)

    def _join(self, other: RDD[Any], missing: list[None], partition_count: int | None) -> RDD[Any]:
        tagged = self.map(lambda pair: (pair[0], True, pair[1])) + other.map(lambda pair: (pair[0], False, pair[1]))
        return tagged._shuffle(functools.partial(join_sides, missing), partition_count or max(self._partition_count, 1))

    def aggregateByKey(self, zeroValue: Any, seqFunc: Function, combFunc: Function, numPartitions: int | None = None) -> RDD[Any]:
        def fold(pairs: Iterable[Any]) -> Iterable[Any]:
            totals: dict[Any, Any] = {}
            for key, value in pairs:
                totals[key] = seqFunc(totals[key] if key in totals else copy.deepcopy(zeroValue), value)
            return totals.items()

        return self.mapPartitions(fold).reduceByKey(combFunc, numPartitions)

    def toLocalIterator(self, prefetchPartitions: bool = False) -> Iterator[Any]:
        for partition in as_tasks(self._partitions()):
            yield from partition

    def collect(self) -> list[T]:
        return list(self.toLocalIterator())

    def collectAsMap(self) -> dict[Any, Any]:
        return dict(self.toLocalIterator())

    def toDF(self, schema: Any = None, sampleRatio: float | None = None) -> Any:
        return self.context._session().createDataFrame(self, schema)

    def take(self, num: int) -> list[T]:
        return list(itertools.islice(self._partials(lambda items: itertools.islice(items, num)), num))

    def first(self) -> T:
        for item in self.take(1):
            return item
        raise ValueError("RDD is empty")

    def isEmpty(self) -> bool:
        return not self.take(1)

    def count(self) -> int:
        return sum(self._partials(lambda items: [sum(1 for _ in items)]))

    def countApprox(self, timeout: int, confidence: float = 0.95) -> int:
        return self.count()

    def countByValue(self) -> dict[T, int]:
        return collections.defaultdict(int, sum(self._partials(lambda items: [collections.Counter(items)]), collections.Counter()))

    def countByKey(self) -> dict[Any, int]:
        return self.keys().countByValue()

    def foreach(self, f: Function) -> None:
        self.map(f).count()

    def foreachPartition(self, f: Function) -> None:
        def run(items: Iterator[Any]) -> Iterable[Any]:
            # A generator does its work only when it is read.
            if isinstance(result := f(items), Iterator):
                collections.deque(result, maxlen=0)
            return ()

        self.mapPartitions(run).collect()

    def reduce(self, f: Function) -> Any:
        items = iter(self._partials(lambda items: [functools.reduce(f, items, first) for first in itertools.islice(items, 1)]))
        for first in items:
            return functools.reduce(f, items, first)
        raise ValueError("Can not reduce() empty RDD")

    def aggregate(self, zeroValue: Any, seqOp: Function, combOp: Function) -> Any:
        totals = self.mapPartitions(lambda items: [functools.reduce(seqOp, items, copy.deepcopy(zeroValue))]).collect()
        return functools.reduce(combOp, totals, zeroValue)

    def fold(self, zeroValue: Any, op: Function) -> Any:
        return self.aggregate(zeroValue, op, op)

    def sum(self) -> Any:
        return builtins.sum(self._partials(lambda items: [builtins.sum(items)]))

    def min(self, key: Function | None = None) -> Any:
        return builtins.min(self.takeOrdered(1, key), key=key)

    def max(self, key: Function | None = None) -> Any:
        return builtins.max(self.top(1, key), key=key)

    def stats(self) -> StatCounter:
        return functools.reduce(StatCounter.mergeStats, self._partials(lambda items: [StatCounter(items)]))

    def mean(self) -> float:
        return self.stats().mean()

    def top(self, num: int, key: Function | None = None) -> list[Any]:
        return heapq.nlargest(num, self._partials(lambda items: heapq.nlargest(num, items, key=key)), key=key)

    def takeOrdered(self, num: int, key: Function | None = None) -> list[Any]:
        return heapq.nsmallest(num, self._partials(lambda items: heapq.nsmallest(num, items, key=key)), key=key)

    def __reduce__(self) -> NoReturn:
        raise unsupported("an RDD inside a UDF", "collect() it first")


class DataFrameRDD(RDD[Any]):
    """`df.rdd`. In this process the first partition has all rows, so those that a `repartition` brings together are together."""

    def __init__(self, frame: Any) -> None:
        tasks = partitions_on_workers(frame)
        count = tasks or requested_partitions(frame._plan)
        super().__init__(frame.sparkSession.sparkContext, lambda: [frame.toLocalIterator(), *[()] * (count - 1)], count,
                         lambda: Stage.from_rows(frame) if tasks else None)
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
