"""Calls of the engine's functions for MLlib, which engine/execution/models/src/mllib describes. Edge."""
from __future__ import annotations

import json
import zlib
from typing import Any

import numpy
from pyspark.sql.connect import functions

from lake_spark.ml.params import require

# Its signatures differ between the releases of PySpark.
F: Any = functions
Array = Any


def vector(transform: str, *inputs: Any, **fields: Any) -> Any:
    return call("lake_ml_vector", {transform: fields}, inputs)


def number(transform: str, *inputs: Any, **fields: Any) -> Any:
    return call("lake_ml_number", {transform: fields}, inputs)


def values(column: Any) -> Any:
    """A vector as an array."""
    return call("lake_ml_array", {"dense": {}}, [column])


def aggregate(rows: Any, statistic: str, weight: Any, label: Any, vectors: Any, **fields: Any) -> bytes:
    inputs = rows.select(weight.alias("weight"), label.alias("label"), vectors.alias("features"))
    return bytes(inputs.agg(call("lake_ml_aggregate", {statistic: fields}, ["weight", "label", "features"]).alias("sums")).collect()[0][0])


def products(rows: Any, left: Any, right: Any, shape: tuple[int, int]) -> Array:
    """The sum of outer products, by the column `weight`. It has a last column with the sum of `left` alone."""
    sums = aggregate(rows, "products", F.col("weight"), left, right, labels=shape[0], features=shape[1])
    return numpy.frombuffer(sums, "<f8").reshape(shape[0], -1)


def moments(rows: Any, weight: Any, vectors: Any, size: int) -> tuple[Array, Array]:
    """The mean and the sample standard deviation of each value of the vectors."""
    extended = vector("assemble", vectors, weight, inputs=[["features", size], ["weight", 1]], keep=False)
    sums = aggregate(rows, "moments", weight, weight, extended, features=size + 1)
    weights, means, squares = numpy.frombuffer(sums, "<f8").reshape(-1, 3).T
    require(weights[-1], "the DataFrame has no rows: check its filters")
    # The engine has left out the zeros. The weighted mean of the weights is what Bessel's correction subtracts.
    shares, degrees = weights / weights[-1], weights[-1] - means[-1]
    variances = (squares + means**2 * weights * (1 - shares)) / degrees if degrees > 0 else 0 * squares
    return (means * shares)[:-1], numpy.sqrt(variances)[:-1]


def call(function: str, spec: dict[str, Any], inputs: Any) -> Any:
    return F.call_function(function, encode(spec), *inputs)


def encode(spec: dict[str, Any]) -> Any:
    text = json.dumps(spec, separators=(",", ":"), default=finite_numbers)
    return F.lit(zlib.compress(text.encode()))


def finite_numbers(array: Array) -> Any:
    require(numpy.isfinite(array).all(), "the model was fitted on NaN or infinity: drop such values, or fill them in")
    return array.tolist()


def vector_to_array(col: Any, dtype: str = "float64") -> Any:
    require(dtype in ("float64", "float32"), f"Unsupported dtype: {dtype}. Valid values: float64, float32.")
    return values(col) if dtype == "float64" else values(col).cast("array<float>")


def array_to_vector(col: Any) -> Any:
    return vector("dense", col)
