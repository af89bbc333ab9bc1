"""`df.writeStream` as classic Spark has it: `foreachBatch`, `foreach` and `console` run in a thread of the program. Edge."""
from __future__ import annotations

import functools
import sys
import threading
import traceback
from collections.abc import Callable
from typing import Any

import grpc
from pyspark.errors import IllegalArgumentException, PySparkException, PySparkTypeError
from pyspark.sql.connect import plan as plans
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.session import SparkSession as ConnectSession
from pyspark.sql.connect.streaming import readwriter
from pyspark.sql.connect.streaming.query import StreamingQuery

from lake_spark.batch_session import BatchSession
from lake_spark.stream_calls import call

BatchFunction = Callable[[Any, int], Any]
FUNCTION_FORMATS = ("foreachBatch", "foreach")
RULE = "-" * 43
# Has the `run_id` of the query whose function this thread runs.
CURRENT = threading.local()
# By the id of its query. A checkpoint is dropped with the last plan that reads it.
PLANS: dict[str, Any] = {}


class Batch(plans.LogicalPlan):
    """The rows of one batch, which the gateway keeps until the function has returned."""

    def __init__(self, relation_id: str) -> None:
        super().__init__(None)
        self._relation_id = relation_id

    def plan(self, session: Any) -> Any:
        relation = self._create_proto_relation()
        relation.cached_remote_relation.relation_id = self._relation_id
        return relation


class DataStreamWriter(readwriter.DataStreamWriter):
    _function: BatchFunction | None = None

    def foreachBatch(self, func: BatchFunction) -> DataStreamWriter:
        self._function = func
        self.format("foreachBatch")
        return self

    def table(self, *arguments: Any, **options: Any) -> Any:
        """The name that Databricks has for it."""
        return self.toTable(*arguments, **options)

    def foreach(self, f: Any) -> DataStreamWriter:
        if not callable(f) and not callable(getattr(f, "process", None)):
            raise PySparkTypeError("foreach() takes a function of a row, or an object with the method process()")
        self._function = functools.partial(process_rows, f)
        self.format("foreach")
        return self

    def _start_internal(self, *arguments: Any, **options: Any) -> Any:
        chosen = options.get("format") or self._write_proto.format
        function = self._function if chosen in FUNCTION_FORMATS else None
        if chosen.lower() == "console":
            function = console({key.lower(): str(value) for key, value in {**self._write_proto.options, **options}.items()})
        elif function is None and chosen.lower() in map(str.lower, FUNCTION_FORMATS):
            raise IllegalArgumentException(f"the format '{chosen}' has no function: call {chosen}() with one")
        query = super()._start_internal(*arguments, **options)
        PLANS[query.id] = self._write_stream
        if function:
            # A daemon, because a query ends with its program.
            threading.Thread(target=run_batches, args=(self._session, query.runId, function), name=f"stream-{query.runId}", daemon=True).start()
        return query


def run_batches(session: Any, run_id: str, function: BatchFunction) -> None:
    session = BatchSession.of_query(session)
    CURRENT.run_id, ConnectSession._active_session.session = run_id, session
    done, failure = None, None
    try:
        while batch := call(session._client, "next_batch", run_id=run_id, done=done, error=failure):
            done, failure = batch["batch"], None
            try:
                function(data_frame(Batch(batch["relation"]), session), done)
            except BaseException as error:
                if session._client.is_closed:
                    return
                # A message of the gateway has no room for the traceback.
                traceback.print_exc()
                failure = "".join(traceback.format_exception_only(type(error), error)).strip().encode(errors="replace").decode()
    except (grpc.RpcError, PySparkException, ValueError):
        """The session has ended, and with it the query."""


def data_frame(plan: Any, session: Any) -> Any:
    legacy_constructor = getattr(DataFrame, "withPlan", None)
    return legacy_constructor(plan, session) if legacy_constructor else DataFrame(plan, session)


def process_rows(writer: Any, batch: Any, number: int) -> None:
    """All rows are one partition."""
    process = writer if callable(writer) else writer.process
    start, close = (None if callable(writer) else getattr(writer, name, None) for name in ("open", "close"))
    failure = None
    try:
        if start is None or start(0, number):
            for row in batch.toLocalIterator():
                process(row)
    except Exception as error:
        failure = error
        raise
    finally:
        if close:
            close(failure)


def console(options: dict[str, str]) -> BatchFunction:
    rows, truncate = options.get("numrows", "20"), options.get("truncate", "true").lower()
    if not rows.isdecimal() or truncate not in ("true", "false"):
        raise IllegalArgumentException("the options of console are wrong: numRows is a number, and truncate true or false")

    def show(batch: Any, number: int) -> None:
        # One write, so that the batches of several queries do not mix.
        sys.stdout.write(f"{RULE}\nBatch: {number}\n{RULE}\n{batch._show_string(int(rows), truncate == 'true')}\n")
        sys.stdout.flush()

    return show


def install() -> None:
    """`stop()` waits for the batch, so a query's own function must not."""
    wait_for_stop = StreamingQuery.stop

    def stop(query: Any) -> None:
        if getattr(CURRENT, "run_id", None) == query.runId:
            call(query._session._client, "request_stop", run_id=query.runId)
        else:
            wait_for_stop(query)

    StreamingQuery.stop = stop  # type: ignore[method-assign, assignment]
