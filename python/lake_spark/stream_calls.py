"""The gateway's own calls about streams, which Spark Connect lacks. Edge: they wait."""
from __future__ import annotations

import json
from typing import Any

import grpc
from pyspark.sql.connect import proto

TYPE_URL = "type.googleapis.com/lake.StreamCall"


def call(client: Any, name: str, **arguments: Any) -> Any:
    """The answer of the gateway. Each call may be repeated, so `cancelAllJobs()` ends none."""
    while True:
        request = client._execute_plan_request_with_metadata()
        extension = proto.Command().extension
        extension.type_url, extension.value = TYPE_URL, json.dumps({"call": name, **arguments}).encode()
        request.plan.command.extension.CopyFrom(extension)
        try:
            responses = list(client._stub.ExecutePlan(request, metadata=client._builder.metadata()))
            return json.loads(next(response.extension.value for response in responses if response.HasField("extension")))
        except grpc.RpcError as error:
            if "/query-cancelled)" not in (error.details() or ""):
                raise
