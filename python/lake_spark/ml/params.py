"""The Params of a stage as a dictionary, after the checks that Spark makes in the JVM. Pure."""
from __future__ import annotations

import math
from typing import Any

from pyspark.errors import IllegalArgumentException

from lake_spark.errors import unsupported
from lake_spark.ml import support

Params = dict[str, Any]

POSITIVE = math.ulp(0)
RANGES = {"numTrees": (1, 2**31), "maxDepth": (0, 30), "maxBins": (2, math.inf), "minInstancesPerNode": (1, math.inf),
          "minWeightFractionPerNode": (0, math.nextafter(0.5, 0)), "subsamplingRate": (POSITIVE, 1), "elasticNetParam": (0, 1),
          "threshold": (0, 1), "beta": (POSITIVE, math.inf), "eps": (POSITIVE, 0.5),
          **dict.fromkeys(("minInfoGain", "regParam", "maxIter", "tol", "numBins", "metricLabel"), (0, math.inf))}
CHOICES = {"handleInvalid": "error skip keep", "OneHotEncoder.handleInvalid": "error keep", "solver": "auto normal l-bfgs",
           "stringOrderType": "frequencyDesc frequencyAsc alphabetDesc alphabetAsc", "family": "auto binomial multinomial",
           "impurity": "gini entropy", "RandomForestRegressor.impurity": "variance"}
ANY_CASE = ("family", "impurity", "featureSubsetStrategy")


def spark_class(kind: type) -> type:
    """The class of PySpark that a program's own derives from."""
    return next(base for base in kind.__mro__ if base.__module__.startswith("pyspark.ml"))


def read_params(stage: Any) -> Params:
    kind, params = spark_class(type(stage)), {}
    estimator = support.MODELS.get(kind.__name__, kind.__name__)
    for param, value in stage.extractParamMap().items():
        name = param.name
        if value is None or not hasattr(kind, name):
            continue
        if stage.isSet(param) and (refusal := support.param_refusal(kind.__name__, name, value)):
            raise unsupported(*refusal)
        params[name] = value.lower() if name in ANY_CASE else value
        invalid = f"{stage.uid} parameter {name} given invalid value {value}"
        if name in RANGES:
            require(RANGES[name][0] <= value <= RANGES[name][1], f"{invalid}: see explainParam('{name}')")
        elif choices := CHOICES.get(f"{estimator}.{name}", CHOICES.get(name)):
            require(params[name] in choices.split(), f"{invalid}: expected one of {', '.join(choices.split())}")
    if estimator == "LogisticRegression":
        stage._checkThresholdConsistency()
    return params


def column_pairs(params: Params) -> list[tuple[str, str]]:
    """Each input column with its output column."""
    require(("inputCol" in params) != ("inputCols" in params), "set either inputCol or inputCols")
    if "inputCol" in params:
        require("outputCols" not in params, "inputCol goes with outputCol, not with outputCols")
        return [(params["inputCol"], params["outputCol"])]
    require(len(params["inputCols"]) == len(set(params.get("outputCols", []))), "outputCols needs another name for each of inputCols")
    return list(zip(params["inputCols"], params["outputCols"]))


def require(condition: object, message: str) -> None:
    if not condition:
        raise IllegalArgumentException(message)
