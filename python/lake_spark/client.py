"""PySpark's Connect client, as it talks to a private gateway."""
from __future__ import annotations

import contextlib
import json
import os
import sys
import urllib.parse
import warnings
from collections.abc import Callable, Iterator
from typing import Any, NoReturn

import grpc
from google.rpc.error_details_pb2 import ErrorInfo
from grpc_status import rpc_status
from pyspark.errors import PySparkRuntimeError
from pyspark.sql.connect import proto
from pyspark.sql.connect.client import SparkConnectClient
from pyspark.sql.connect.plan import LogicalPlan

from lake_spark import intervals, user_types, wire
from lake_spark.errors import add_classic_class, add_condition
from lake_spark.failure import mark_transient
from lake_spark.frames import site_tag
from lake_spark.gateway import Gateway
from lake_spark.settings import is_for_store
from lake_spark.status import StatusTracker

CHANNEL_OPTIONS = [("grpc.enable_http_proxy", 0)]


class Client(SparkConnectClient):
    """A connection on loopback breaks only when the gateway has ended, so calls are neither repeated nor reattached."""

    def __init__(self, gateway: Gateway, context_settings: dict[str, str], tracker: StatusTracker) -> None:
        # The parameter `token` would turn TLS on. One that PySpark does not know becomes a header.
        url = f"sc://127.0.0.1:{gateway.port}/;authorization={urllib.parse.quote(f'Bearer {gateway.token}', safe='')}"
        super().__init__(url, channel_options=CHANNEL_OPTIONS, retry_policy={"max_retries": 0}, use_reattachable_execute=False)
        if hasattr(self, "set_retry_policies"):
            self.set_retry_policies([])
        # By this number the gateway knows which steps were made before a change of the time zone or the ANSI mode.
        headers = self._builder.metadata
        vars(self._builder)["metadata"] = lambda: [*headers(), ("lake-next-plan-id", str(LogicalPlan._nextPlanId))]
        self._gateway, self._context_settings, self._tracker = gateway, context_settings, tracker
        self._process_id = os.getpid()
        # What the program has set, without the defaults of the gateway.
        self.chosen: dict[str, str | None] = {}
        self.before_close: list[Callable[[], None]] = []

    def close(self) -> None:
        while self.before_close:
            self.before_close.pop()()
        super().close()

    def set_all(self, settings: dict[str, str]) -> None:
        """Sets them as a builder does: the gateway refuses a setting at the first statement that it would change."""
        operation = proto.ConfigRequest.Operation()
        # Field 2 is `silent`, which PySpark 3 lacks.
        operation.set.MergeFromString(wire.encode({1: wire.map_entries(settings), 2: True}))
        for warning in self.config(operation).warnings:
            warnings.warn(warning, stacklevel=2)

    def config(self, operation: Any) -> Any:
        """The gateway has one set of settings for stores. The context follows it, so files are listed where they are read."""
        result = super().config(operation)
        for key, value in [*((pair.key, pair.value) for pair in operation.set.pairs), *((key, None) for key in operation.unset.keys)]:
            self.chosen[key] = value
            name = key.removeprefix("spark.hadoop.")
            if is_for_store(name):
                self._context_settings.pop(name, None)
                self._context_settings.pop(f"spark.hadoop.{name}", None)
                if value is not None:
                    self._context_settings[f"spark.hadoop.{name}"] = value
        return result

    def report_one_host(self, reason: str) -> None:
        """Shows the reason on the run's page, at the program's current line, for work that the gateway never sees."""
        request = self._execute_plan_request_with_metadata()
        request.tags.append(f"lake.local={reason}".encode(errors="replace").decode())
        request.plan.root.range.step = 1
        self._execute_and_fetch(request, {})

    def _execute_plan_request_with_metadata(self, *arguments: Any, **options: Any) -> Any:
        self._send_folders()
        request = super()._execute_plan_request_with_metadata(*arguments, **options)
        request.tags.append(site_tag())
        return request

    def _execute_and_fetch_as_iterator(self, *arguments: Any, **options: Any) -> Iterator[Any]:
        responses = self._tracker._track(super()._execute_and_fetch_as_iterator(*arguments, **options))
        return intervals.received(user_types.received(responses))

    def _analyze(self, method: str, **options: Any) -> Any:
        result = super()._analyze(method, **options)
        if user_types.classes:
            result.schema = user_types.unmarked(result.schema)
        return result

    def _analyze_plan_request_with_metadata(self) -> Any:
        self._send_folders()
        return super()._analyze_plan_request_with_metadata()

    def _config_request_with_metadata(self) -> Any:
        self._check_usable()
        return super()._config_request_with_metadata()

    def _check_usable(self) -> None:
        if self._process_id != os.getpid():
            raise PySparkRuntimeError("a session cannot be used in a forked process: use threads, or the start method 'spawn'")
        if self.is_closed:
            raise PySparkRuntimeError("the session was stopped: get another one with SparkSession.builder.getOrCreate()")

    def _send_folders(self) -> None:
        """The protocol has no working directory, and functions are pickled by the names of their modules."""
        self._check_usable()
        try:
            module_path = os.pathsep.join(os.path.abspath(entry) for entry in sys.path)
            folders = {"spark.lake.workingDirectory": os.getcwd(), "spark.lake.pythonPath": module_path}
            # All sessions share the gateway's one working directory, which may have been removed and made again.
            state = (self._session_id, os.stat(".").st_ino, folders)
        except FileNotFoundError:
            # The working directory was removed, and absolute paths still work.
            return
        if self._gateway.sent_folders != state:
            self.set_all(folders)
            self._gateway.sent_folders = state

    def _handle_rpc_error(self, rpc_error: Any) -> NoReturn:
        if rpc_error.code() == grpc.StatusCode.UNAVAILABLE and self._gateway.ends_within(0.5):
            lost = PySparkRuntimeError(f"the gateway of this program has ended with status {self._gateway.process.returncode}: "
                                       "see its messages on stderr, call spark.stop(), and start another session")
            mark_transient(lost)
            raise lost from None
        try:
            super()._handle_rpc_error(rpc_error)
        except Exception as error:
            metadata = error_metadata(rpc_error)
            add_classic_class(error, json.loads(metadata.get("classes", "[]")), metadata.get("errorClass", ""))
            add_condition(error, metadata)
            if metadata.get("lakeErrorClass") == "unavailable":
                mark_transient(error)
            raise

    def _cleanup_ml_cache(self) -> None:
        """Saves a call at exit: the gateway ends with the program."""


def error_metadata(rpc_error: Any) -> dict[str, str]:
    with contextlib.suppress(ValueError):
        status, details = rpc_status.from_call(rpc_error), ErrorInfo()
        if status and any(packed.Unpack(details) for packed in status.details):
            return dict(details.metadata)
    return {}
