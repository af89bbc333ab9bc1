"""What `model.summary` and `model.evaluate()` give. A metric is computed when it is first asked for. Edge."""
from __future__ import annotations

from functools import cached_property
from typing import Any

from lake_spark.errors import Substitute
from lake_spark.ml import columns, metrics
from lake_spark.ml.engine import F
from lake_spark.ml.params import Params

REGRESSION_METRICS = {"rootMeanSquaredError": "rmse", "meanSquaredError": "mse", "meanAbsoluteError": "mae", "explainedVariance": "var",
                      "r2": "r2", "numInstances": "count"}


def summarize(fitted: Any, params: Params, frame: Any) -> Summary:
    if not hasattr(fitted, "numClasses"):
        return LinearRegressionSummary(fitted, params, frame)
    return (ClassificationSummary if fitted.numClasses > 2 else BinaryClassificationSummary)(fitted, params, frame)


class Summary(Substitute):
    _remedy = "compute it from summary.predictions"

    def __init__(self, fitted: Any, params: Params, frame: Any) -> None:
        self._fitted, self._frame = fitted, frame
        self._params = {**params, **{name: params.get(name) or f"summary_{name}" for name in ("predictionCol", "probabilityCol")}}
        vars(self).update({name: value for name, value in self._params.items() if name.endswith("Col")})
        self.objectiveHistory = getattr(fitted, "objectiveHistory", [0.0])
        self.totalIterations = len(self.objectiveHistory) - 1

    @cached_property
    def predictions(self) -> Any:
        return self._fitted.transform(self._params, self._frame)


class LinearRegressionSummary(Summary):
    _alternatives = dict.fromkeys(("pValues", "tValues", "coefficientStandardErrors"), "use statsmodels on df.toPandas()")

    def __getattr__(self, name: str) -> Any:
        return self._metrics[REGRESSION_METRICS[name]] if name in REGRESSION_METRICS else super().__getattr__(name)

    @cached_property
    def _metrics(self) -> dict[str, float]:
        return metrics.regression({**self._params, "throughOrigin": not self._params["fitIntercept"]}, self.predictions)

    @property
    def degreesOfFreedom(self) -> int:
        return self.numInstances - self._fitted.numFeatures - self._params["fitIntercept"]

    @property
    def r2adj(self) -> float:
        return 1 - metrics.divide((1 - self.r2) * (self.numInstances - self._params["fitIntercept"]), self.degreesOfFreedom)

    @property
    def residuals(self) -> Any:
        return self.predictions.select((columns.quoted(self.labelCol) - columns.quoted(self.predictionCol)).alias("residuals"))


class ClassificationSummary(Summary):
    def __getattr__(self, name: str) -> Any:
        if name in metrics.BY_LABEL:
            return [self._confusion.rate(metrics.BY_LABEL[name], label) for label in self.labels]
        if name in metrics.WEIGHTED:
            return self._confusion.weighted(metrics.WEIGHTED[name])
        return getattr(self._confusion, name) if name in ("labels", "accuracy") else super().__getattr__(name)

    @cached_property
    def _confusion(self) -> metrics.Confusion:
        return metrics.Confusion(self._params, self.predictions)

    def fMeasureByLabel(self, beta: float = 1.0) -> list[float]:
        return [self._confusion.rate("fMeasure", label, beta) for label in self.labels]

    def weightedFMeasure(self, beta: float = 1.0) -> float:
        return self._confusion.weighted("fMeasure", beta)


class BinaryClassificationSummary(ClassificationSummary):
    @cached_property
    def _curve(self) -> Any:
        return metrics.curve({**self._params, "rawPredictionCol": self.probabilityCol, "numBins": 1000}, self.predictions)

    @cached_property
    def areaUnderROC(self) -> float:
        return metrics.area(self._curve, "areaUnderROC")

    @property
    def roc(self) -> Any:
        return self._table([(0.0, 0.0), *((point.FPR, point.recall) for point in self._points), (1.0, 1.0)], "FPR", "TPR")

    @property
    def pr(self) -> Any:
        points = [(point.recall, point.precision) for point in self._points]
        return self._table([(0.0, precision) for _, precision in points[:1]] + points, "recall", "precision")

    @property
    def precisionByThreshold(self) -> Any:
        return self._table([(point.threshold, point.precision) for point in self._points], "threshold", "precision")

    @property
    def recallByThreshold(self) -> Any:
        return self._table([(point.threshold, point.recall) for point in self._points], "threshold", "recall")

    @property
    def fMeasureByThreshold(self) -> Any:
        points = [(threshold, 2 * precision * recall / (precision + recall or 1)) for threshold, _, recall, precision in self._points]
        return self._table(points, "threshold", "F-Measure")

    @cached_property
    def _points(self) -> list[Any]:
        """Fewer than twice the number of bins."""
        return self._curve.orderBy(F.desc("threshold")).collect()

    def _table(self, points: list[tuple[float, float]], x: str, y: str) -> Any:
        return self._frame.sparkSession.createDataFrame(points, f"`{x}` double, `{y}` double")
