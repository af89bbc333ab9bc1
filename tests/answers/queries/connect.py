"""A session of Spark Connect that sends SQL and gets Arrow. PySpark's own client takes longer than most queries."""
import uuid
from typing import Any

import grpc
import pyarrow
from pyspark.sql.connect import proto

CHANNEL_OPTIONS = [("grpc.max_receive_message_length", -1), ("grpc.enable_http_proxy", 0), ("grpc.max_metadata_size", 1 << 20)]


class Session:
    def __init__(self, address: str, timeout_seconds: float) -> None:
        self.service = proto.SparkConnectServiceStub(grpc.insecure_channel(address, CHANNEL_OPTIONS))
        self.head: dict[str, Any] = {"session_id": str(uuid.uuid4()), "user_context": {"user_id": "lake"}, "client_type": "spark/4.1.0"}
        self.timeout_seconds = timeout_seconds
        self.settings: dict[str, str] = {}

    def configure(self, switches: dict[str, str]) -> None:
        """Replaces the switches of the engine."""
        settings = {f"spark.lake.engine.{name}": value for name, value in switches.items()}
        if gone := [key for key in self.settings if key not in settings]:
            self.change_settings({"unset": {"keys": gone}})
        if changed := [{"key": key, "value": value} for key, value in settings.items() if self.settings.get(key) != value]:
            self.change_settings({"set": {"pairs": changed}})
        self.settings = settings

    def query(self, sql: str) -> pyarrow.Table:
        answers = self.execute({"root": {"sql": {"query": sql}}})
        batches = [answer.arrow_batch.data for answer in answers if answer.HasField("arrow_batch")]
        return pyarrow.concat_tables(pyarrow.ipc.open_stream(batch).read_all() for batch in batches)

    def command(self, sql: str) -> None:
        self.execute({"command": {"sql_command": {"sql": sql}}})

    def change_settings(self, operation: Any) -> None:
        self.service.Config(proto.ConfigRequest(**self.head, operation=operation))

    def execute(self, plan: Any) -> list[proto.ExecutePlanResponse]:
        return list(self.service.ExecutePlan(proto.ExecutePlanRequest(**self.head, plan=plan), timeout=self.timeout_seconds))
