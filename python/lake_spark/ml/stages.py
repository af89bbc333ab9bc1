"""What PySpark's stages do here in place of their calls into the JVM. A model has its state in `_fitted`. Edge."""
from __future__ import annotations

import pickle
from typing import Any

from pyspark.ml.linalg import Vector, Vectors

from lake_spark.errors import unsupported, unsupported_attribute
from lake_spark.ml import feature, linear, metrics, support
from lake_spark.ml.forest import ForestModel
from lake_spark.ml.model import Fitted
from lake_spark.ml.params import read_params, spark_class
from lake_spark.ml.summary import summarize
from lake_spark.session import SparkSession

FITTED: dict[str, type[Fitted]] = {
    "StringIndexer": feature.StringIndexerModel, "OneHotEncoder": feature.OneHotEncoderModel, "StandardScaler": feature.StandardScalerModel,
    "LogisticRegression": linear.LogisticRegressionModel, "LinearRegression": linear.LinearRegressionModel,
    "RandomForestClassifier": ForestModel, "RandomForestRegressor": ForestModel}
TRANSFORMERS = {"VectorAssembler": feature.assemble, "IndexToString": feature.index_to_string, "Bucketizer": feature.bucketize}
PREDICTIONS = {"predict": "predictionCol", "predictRaw": "rawPredictionCol", "predictProbability": "probabilityCol"}


def served_name(kind: type) -> str:
    """The name of a stage's class in PySpark. Raises the refusal of one that is not served."""
    name = spark_class(kind).__name__
    if name in support.HONOURED or name in support.MODELS:
        return name
    refusal = support.class_refusal(spark_class(kind).__module__, name)
    raise unsupported(*refusal or (f"{kind.__name__}, which wraps a class of Java,", "write the stage in Python"))


def fit(estimator: Any, dataset: Any) -> Any:
    params, model = read_params(estimator), estimator._create_model(None)
    model._fitted = FITTED[served_name(type(estimator))].fit(params, dataset)
    if hasattr(type(model), "evaluate"):
        model._summary = summarize(model._fitted, params, dataset)
    return estimator._copyValues(model._resetUid(estimator.uid))


def transform(stage: Any, dataset: Any) -> Any:
    return (TRANSFORMERS.get(served_name(type(stage))) or stage._fitted.transform)(read_params(stage), dataset)


def evaluate(evaluator: Any, dataset: Any) -> float:
    return metrics.evaluate(served_name(type(evaluator)), read_params(evaluator), dataset)


def evaluate_model(model: Any, dataset: Any) -> Any:
    return summarize(model._fitted, read_params(model), dataset)


def training_summary(model: Any) -> Any:
    if not hasattr(model, "_summary"):
        raise RuntimeError(f"No training summary available for this {type(model).__name__}")
    return model._summary


def member(model: Any, name: str, *arguments: Any) -> Any:
    """Answers `_call_java`."""
    fitted = model._fitted
    if name in PREDICTIONS:
        params = {**read_params(model), "featuresCol": "features", **{column: column for column in PREDICTIONS.values()}}
        features = arguments[0] if isinstance(arguments[0], Vector) else Vectors.dense(arguments[0])
        rows = SparkSession._getActiveSessionOrCreate().createDataFrame([(features,)], ["features"])
        return fitted.transform(params, rows).first()[PREDICTIONS[name]]
    if name == "toString":
        return ", ".join([f"{type(model).__name__}: uid={model.uid}", *(f"{key}={size}" for key, size in fitted.dimensions().items())])
    if name == "toDebugString":
        return f"{model}\n{fitted.describe()}"
    if name not in dir(fitted):
        raise unsupported_attribute(f"{type(model).__name__}.{name}", "use transform(), or read the trees in toDebugString")
    # The program may change what it gets. `deepcopy` would turn a vector into an array.
    return pickle.loads(pickle.dumps(getattr(fitted, name)))


def from_labels(kind: Any, labels: list[str], inputCol: str, outputCol: str | None = None, handleInvalid: str | None = None) -> Any:
    return indexer(kind(), [labels], inputCol=inputCol, outputCol=outputCol, handleInvalid=handleInvalid)


def from_arrays_of_labels(kind: Any, arrayOfLabels: list[list[str]], inputCols: list[str], outputCols: list[str] | None = None,
                          handleInvalid: str | None = None) -> Any:
    return indexer(kind(), arrayOfLabels, inputCols=inputCols, outputCols=outputCols, handleInvalid=handleInvalid)


def indexer(model: Any, labels: list[list[str]], **params: Any) -> Any:
    model._fitted = feature.StringIndexerModel([list(column) for column in labels])
    return model._set(**{name: value for name, value in params.items() if value is not None})
