"""Calls that the gateway refuses by what they send, and not by a rule with their name. They are made, to have its verdict."""
import re
from collections.abc import Callable
from typing import Any

import grpc
from pyspark.errors import PySparkException

STATE = {"statefulProcessor": None, "outputStructType": "id long", "outputMode": "Append", "timeMode": "None"}
TRIALS: dict[tuple[str, str], Callable[[Any], object]] = {
    ("SparkSession", "copyFromLocalToFs"): lambda spark: spark.copyFromLocalToFs(__file__, "/nowhere/copy.py"),
    ("GroupedData", "transformWithState"): lambda spark: spark.range(1).groupBy("id").transformWithState(**STATE).columns,
    ("GroupedData", "transformWithStateInPandas"): lambda spark: spark.range(1).groupBy("id").transformWithStateInPandas(**STATE).columns,
    ("UDFRegistration", "registerJavaFunction"): lambda spark: spark.udf.registerJavaFunction("f", "org.example.F"),
    ("UDFRegistration", "registerJavaUDAF"): lambda spark: spark.udf.registerJavaUDAF("f", "org.example.F"),
    ("DataStreamReader", "changes"): lambda spark: spark.readStream.changes("t").columns,
}


def refused_calls(spark: Any) -> list[dict[str, str]]:
    """In the form of `refused_calls` in `lake-gateway reference`."""
    refused = []
    for (kind, name), call in TRIALS.items():
        try:
            call(spark)
        except (PySparkException, grpc.RpcError) as error:
            refusal = re.search(r"\[UNSUPPORTED_FEATURE\] (.*?) \(invalid-job/", str(error))
            if not refusal:
                raise
            refused.append({"class": kind, "name": name, "message": refusal[1]})
    return refused
