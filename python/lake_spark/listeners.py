"""`spark.streams`, whose listeners run in a thread of the program. Edge."""
from __future__ import annotations

import contextlib
import copy
import threading
import traceback
from typing import Any

import grpc
from pyspark.errors import PySparkException
from pyspark.sql.connect.streaming import query
from pyspark.sql.streaming import listener as events

from lake_spark import observed_metrics
from lake_spark.stream_calls import call

METHODS = {"QueryStartedEvent": "onQueryStarted", "QueryProgressEvent": "onQueryProgress", "QueryIdleEvent": "onQueryIdle",
           "QueryTerminatedEvent": "onQueryTerminated"}
# How long `spark.stop()` waits for listeners.
FLUSH_SECONDS = 10


class StreamingQueryManager(query.StreamingQueryManager):
    def __init__(self, session: Any) -> None:
        super().__init__(session)
        self._client = session._client
        self._listeners: list[Any] = []
        self._thread: threading.Thread | None = None

    def addListener(self, listener: Any) -> None:
        if hasattr(listener, "_set_spark_session"):
            listener._set_spark_session(self._session)
        self._listeners.append(listener)
        if self._thread is None:
            call(self._client, "listen")
            self._thread = threading.Thread(target=self._deliver, name="stream-listeners", daemon=True)
            self._thread.start()
            self._client.before_close.append(self._flush)

    def removeListener(self, listener: Any) -> None:
        with contextlib.suppress(ValueError):
            self._listeners.remove(listener)

    def _deliver(self) -> None:
        with contextlib.suppress(grpc.RpcError, PySparkException, ValueError):
            while (found := call(self._client, "events")) is not None:
                for item in found:
                    self._post(item["kind"], item["event"])

    def _post(self, kind: str, event: dict[str, Any]) -> None:
        for listener in list(self._listeners):
            try:
                fields = copy.deepcopy(event)
                metrics = observed_metrics.decode(fields.get("progress", {}))
                sent = getattr(events, kind).fromJson(fields)
                if metrics:
                    sent.progress.observedMetrics.update(metrics)
                getattr(listener, METHODS[kind])(sent)
            except Exception:
                traceback.print_exc()

    def _flush(self) -> None:
        """Listeners hear the end of the queries that the program has waited for."""
        if self._thread and self._thread is not threading.current_thread():
            with contextlib.suppress(grpc.RpcError, PySparkException):
                call(self._client, "end_events")
                self._thread.join(FLUSH_SECONDS)
