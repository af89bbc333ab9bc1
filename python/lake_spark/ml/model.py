"""What all fitted models have, and the columns that predictors read and add. Edge."""
from __future__ import annotations

from abc import ABC, abstractmethod
from typing import Any, ClassVar, NamedTuple

from lake_spark.ml import columns, engine
from lake_spark.ml.columns import NUMBER, VECTOR, Attribute
from lake_spark.ml.engine import F
from lake_spark.ml.layers import Step, append
from lake_spark.ml.params import Params, require

Record = dict[str, Any]
# Spark infers no more from the labels of a forest.
MAX_CLASSES = 100


class Fitted(ABC):
    """Stands for the model in the JVM: PySpark's model asks it for members by Spark's names. It holds no Params."""

    # The columns of the Parquet file in which Spark saves it.
    SCHEMA: ClassVar[Record]

    @classmethod
    @abstractmethod
    def fit(cls, params: Params, frame: Any) -> Fitted: ...

    @abstractmethod
    def transform(self, params: Params, frame: Any) -> Any: ...

    @classmethod
    def from_records(cls, records: list[Record], metadata: Record) -> Fitted:
        return cls(**{name: records[0][name] for name in cls.SCHEMA})

    def records(self) -> list[Record]:
        return [{name: getattr(self, name) for name in self.SCHEMA}]

    def dimensions(self) -> dict[str, int]:
        return {name: getattr(self, name) for name in ("numClasses", "numFeatures") if hasattr(self, name)}


class TrainingSet(NamedTuple):
    # With the columns weight, label and features.
    rows: Any
    features: list[Attribute]
    label: Attribute

    @classmethod
    def select(cls, params: Params, frame: Any) -> TrainingSet:
        features, label = columns.find(frame, params["featuresCol"], VECTOR), columns.find(frame, params["labelCol"], NUMBER)
        size = columns.vector_size(frame, features)
        require(size, "the vectors are empty: give VectorAssembler some inputCols")
        rows = frame.select(columns.weight(frame, params).alias("weight"), label.column.cast("double").alias("label"),
                            features.column.alias("features"))
        return cls(rows, columns.ungroup(features.attribute, size), label.attribute)

    def totals(self) -> tuple[int, float]:
        """The number of rows, and their weight."""
        count, labelled, weight = self.rows.agg(F.count("*"), F.count_if(columns.is_finite(F.col("label"))), F.sum("weight")).first()
        if labelled < count:
            raise columns.bad_rows("Labels MUST NOT be Null, NaN or Infinity: drop such rows")
        require(weight, columns.NO_ROWS)
        return count, weight

    def class_weights(self) -> list[float]:
        declared = columns.category_count(self.label)
        end = declared or MAX_CLASSES
        weights = dict(self.rows.groupBy("label").agg(F.sum("weight")).limit(end + 1).collect())
        require(sum(weights.values()), columns.NO_ROWS)
        for label in weights:
            if label not in range(end):
                raise columns.bad_rows(f"Labels MUST be integers in [0, {end}), but got {label}: use StringIndexer")
        return [weights.get(label, 0.0) for label in range(declared or int(max(weights)) + 1)]


def features_column(params: Params, frame: Any) -> Any:
    return columns.find(frame, params["featuresCol"], VECTOR).column


def add_prediction(params: Params, frame: Any, prediction: Any) -> Any:
    return append(frame, Step([params["featuresCol"]], {params["predictionCol"]: (prediction, {})})) if params["predictionCol"] else frame


def add_classes(params: Params, frame: Any, classes: int, raw: Any, to_probability: str, **fields: Any) -> Any:
    """Adds those of the raw prediction, the probability and the prediction that have a name. Each is computed from the last."""
    thresholds = params.get("thresholds", [1.0] * classes)
    require(len(thresholds) == classes and min(thresholds) >= 0 and thresholds.count(0) <= 1,
            f"thresholds needs {classes} positive numbers, of which one may be 0, and is {thresholds}")
    if name := params["rawPredictionCol"]:
        frame, raw = append(frame, Step([params["featuresCol"]], {name: (raw, {"num_attrs": classes})})), columns.quoted(name)
    probability = engine.vector(to_probability, raw, **fields)
    outputs: dict[str, tuple[Any, Attribute]] = {
        params["probabilityCol"]: (probability, {"num_attrs": classes}),
        params["predictionCol"]: (engine.number("argmax", probability, thresholds=thresholds), {"type": "nominal", "num_vals": classes})}
    outputs.pop("", None)
    return append(frame, Step([name or params["featuresCol"]], outputs)) if outputs else frame
