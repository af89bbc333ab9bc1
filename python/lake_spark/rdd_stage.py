"""An RDD on the workers: a DataFrame, and the function that makes the items of each partition, which `mapInArrow` runs."""
from __future__ import annotations

import contextlib
import dataclasses
import functools
import itertools
import os
import pickle
import re
import warnings
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import pyspark
from pyspark import cloudpickle
from pyspark.errors import PySparkException
from pyspark.sql.types import StructType

from lake_spark import rdd_tasks, settings
from lake_spark.frames import call_site
from lake_spark.rdd_tasks import CHUNKS, by_bucket, by_partition, partition_id, read_chunks, read_rows, set_zone, write_chunks, write_rows

Function = Callable[..., Any]
PLACEMENT = re.compile(r"== Placement ==\n(workers, partitions=(?P<count>\d+).*|one host, because (?P<reason>.*))\s*\Z")
# The engine hashes the numbers of buckets again, so it takes several for each partition to fill all alike.
BUCKETS_PER_PARTITION = 32

cloudpickle.register_pickle_by_value(rdd_tasks)


@dataclasses.dataclass(frozen=True)
class Stage:
    frame: Any
    # From the batches of a partition to its items.
    function: Function = read_chunks

    @staticmethod
    def from_rows(frame: Any) -> Stage:
        return Stage(with_unique_names(frame), functools.partial(read_rows, frame.schema))

    def then(self, f: Function) -> Stage | None:
        """With a further function of a partition's index and items. None if it cannot travel."""
        try:
            cloudpickle.dumps(f)
        except Exception as error:
            warn_of_one_host(f"a function of an RDD cannot be pickled ({error})")
            return None
        before = self.function
        return Stage(self.frame, lambda batches: f(partition_id(), iter(before(batches))))

    def chunks(self) -> Any:
        return self._map(functools.partial(write_chunks, by_partition), CHUNKS)

    def checkpoint(self) -> Stage:
        # A column without a type keeps the rows out of a Delta table, whose scan would mix the partitions.
        return Stage(self.chunks().selectExpr("*", "NULL").localCheckpoint().select("number", "items"))

    def merged(self) -> Stage:
        """A checkpoint in one partition, which the engine would divide."""
        return Stage(self.frame.selectExpr("*", "monotonically_increasing_id() AS position").orderBy("position"))

    def shuffle(self, key: Function | None, count: int) -> Stage:
        """Items with equal keys come into one of so many partitions."""
        divide = functools.partial(by_bucket, key, count * BUCKETS_PER_PARTITION)
        return Stage(self._map(functools.partial(write_chunks, divide), CHUNKS).repartition(count, "number"))

    def to_frame(self, schema: StructType) -> Any:
        return self._map(functools.partial(write_rows, schema), schema)

    def partitions(self, count: int) -> Iterator[Iterable[Any]]:
        """Exactly so many, although the cluster may have other cores by now."""
        reached = given = 0

        def position(chunk: Any) -> int:
            nonlocal reached
            reached = max(reached, min(chunk[0], count - 1))
            return reached

        for index, chunks in itertools.groupby(self.chunks().toLocalIterator(), position):
            yield from [()] * (index - given)
            yield itertools.chain.from_iterable(pickle.loads(chunk[1]) for chunk in chunks)
            given = index + 1
        yield from [()] * (count - given)

    def _map(self, write: Function, schema: Any) -> Any:
        send_new_variables(self.frame.sparkSession)
        function, zone = self.function, os.environ.get("TZ") or settings.host_time_zone()

        def rdd(batches: Iterator[Any]) -> Any:
            # The timestamps of rows are in the zone of the program's process.
            set_zone(zone)
            return write(iter(function(batches)))

        return self.frame.mapInArrow(rdd, schema)


def partitions_on_workers(frame: Any) -> int | None:
    """None for a DataFrame that is small, or that workers cannot compute. What is wrong with it is for its actions to report."""
    with contextlib.suppress(PySparkException):
        if frame.sparkSession.sparkContext._has_cluster:
            found = PLACEMENT.search(with_unique_names(frame).mapInArrow(lambda batches: batches, CHUNKS)._explain_string())
            if found and found["count"]:
                return int(found["count"])
            if found:
                warn_of_one_host(found["reason"])
    return None


def with_unique_names(frame: Any) -> Any:
    """A function takes no two columns of one name, as a join may have them."""
    names = frame.columns
    return frame if len(set(map(str.lower, names))) == len(names) else frame.toDF(*(f"_{number}" for number in range(len(names))))


def cluster_above_bytes(chosen: dict[str, str]) -> float:
    """For work that the gateway never sees. The gateway refuses a value that is no size."""
    size = re.match(r"(\d+\.?\d*) *([kmgt]?)", chosen.get("spark.lake.clusterAbove", "64m").strip().lower())
    return float(size[1]) * 1024 ** " kmgt".index(size[2]) if size else float("inf")


def send_new_variables(session: Any) -> None:
    """The functions of a small RDD see what the program has set since its gateway started, as by `load_dotenv()`."""
    known = session.sparkContext._variables
    if new := dict(os.environ.items() - known.items()):
        session.client.set_all({f"spark.executorEnv.{name}": value for name, value in new.items()})
        known.update(new)


def upload(session: Any, items: Iterator[Any]) -> Any:
    return session.createDataFrame([(0, batch.column(1)[0].as_py()) for batch in write_chunks(by_partition, items)], CHUNKS)


def warn_of_one_host(reason: str) -> None:
    warnings.warn(f"large work runs on one host, because {reason}", stacklevel=1)
    context: Any = pyspark.SparkContext._active_spark_context
    if context and (report := (call_site(), reason)) not in context._reported:
        context._reported.add(report)
        # The page is no reason to fail.
        with contextlib.suppress(PySparkException):
            client = next((client for client in context._clients if not client.is_closed), None) or context._connect()
            client.report_one_host(reason)
