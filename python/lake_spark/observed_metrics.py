"""The metrics of `observe` in the progress of a stream. The gateway sends them as literals, so listeners get values of their types."""
from __future__ import annotations

import base64
import datetime
import decimal
import json
import math
from typing import Any

from pyspark.errors import IllegalArgumentException
from pyspark.sql import Row
from pyspark.sql.connect import proto
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.expressions import LiteralExpression
from pyspark.sql.connect.streaming.query import StreamingQuery
from pyspark.sql.types import _create_row

ENCODED = "encodedMetrics"


def install() -> None:
    execute, observe = StreamingQuery._execute_streaming_query_cmd, DataFrame.observe

    def with_metrics(query: Any, command: Any) -> Any:
        result = execute(query, command)
        reports = result.recent_progress.recent_progress_json
        for index, report in enumerate(reports):
            if ENCODED in report:
                progress = json.loads(report)
                decode(progress)
                reports[index] = json.dumps(progress)
        return result

    def observe_batch_or_name(frame: Any, observation: Any, *exprs: Any) -> Any:
        if not isinstance(observation, str) and frame.isStreaming:
            raise IllegalArgumentException("Observation does not support streaming Datasets: give observe() a name, and read the progress")
        return observe(frame, observation, *exprs)

    setattr(StreamingQuery, "_execute_streaming_query_cmd", with_metrics)  # noqa: B010
    setattr(DataFrame, "observe", observe_batch_or_name)  # noqa: B010


def decode(progress: dict[str, Any]) -> dict[str, Row]:
    """Gives the rows by their names, and leaves them in the progress as Spark's JSON."""
    literals: Any = LiteralExpression
    rows = {}
    for metrics in progress.pop(ENCODED, ()):
        values = [literals._to_value(proto.Expression.Literal.FromString(bytes(value))) for value in metrics["values"]]
        rows[metrics["name"]] = _create_row(metrics["keys"], values)
    if rows:
        progress["observedMetrics"] = to_json(rows)
    return rows


def to_json(value: Any) -> Any:
    if isinstance(value, (Row, dict)):
        return {str(key): to_json(item) for key, item in (value.asDict() if isinstance(value, Row) else value).items()}
    if isinstance(value, list):
        return [to_json(item) for item in value]
    if isinstance(value, (bytes, bytearray)):
        return base64.b64encode(value).decode()
    if isinstance(value, decimal.Decimal):
        return int(value) if value.same_quantum(decimal.Decimal(1)) else float(value)
    if isinstance(value, float) and not math.isfinite(value):
        return json.dumps(value)
    if isinstance(value, datetime.datetime) and value.microsecond:
        return str(value).rstrip("0")
    return str(value) if isinstance(value, (datetime.date, datetime.timedelta)) else value
