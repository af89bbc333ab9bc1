"""The metrics of evaluators and summaries, as aggregates of DataFrames. Edge."""
from __future__ import annotations

import collections
import math
from typing import Any

import numpy

from lake_spark.ml import columns, engine
from lake_spark.ml.columns import NUMBER, VECTOR
from lake_spark.ml.engine import F
from lake_spark.ml.params import Params, require

RATES = ("truePositiveRate", "falsePositiveRate", "precision", "recall", "fMeasure")
BY_LABEL = {f"{rate}ByLabel": rate for rate in RATES}
WEIGHTED = {"f1": "fMeasure", **{f"weighted{rate[0].upper()}{rate[1:]}": rate for rate in RATES}}
METRICS = {"BinaryClassificationEvaluator": ("areaUnderROC", "areaUnderPR"), "RegressionEvaluator": ("rmse", "mse", "r2", "mae", "var"),
           "MulticlassClassificationEvaluator": ("accuracy", "logLoss", "hammingLoss", *WEIGHTED, *BY_LABEL)}
SMALLER_IS_BETTER = ("rmse", "mse", "mae", "logLoss", "hammingLoss", "weightedFalsePositiveRate", "falsePositiveRateByLabel")


def evaluate(evaluator: str, params: Params, frame: Any) -> float:
    name = params["metricName"]
    require(name in METRICS[evaluator], f"metricName given invalid value {name}: expected one of {', '.join(METRICS[evaluator])}")
    if evaluator == "BinaryClassificationEvaluator":
        return area(curve(params, frame), name)
    if evaluator == "RegressionEvaluator":
        return regression(params, frame)[name]
    if name == "logLoss":
        return log_loss(params, frame)
    confusion = Confusion(params, frame)
    if name in BY_LABEL:
        require(params["metricLabel"] in confusion.labels, f"no row has the metricLabel {params['metricLabel']}: choose another")
        return confusion.rate(BY_LABEL[name], params["metricLabel"], params["beta"])
    if name in WEIGHTED:
        return confusion.weighted(WEIGHTED[name], 1.0 if name == "f1" else params["beta"])
    return confusion.accuracy if name == "accuracy" else 1 - confusion.accuracy


class Confusion:
    def __init__(self, params: Params, frame: Any) -> None:
        self.actual: dict[float, float] = collections.defaultdict(float)
        self.correct, self.mistaken = self.actual.copy(), self.actual.copy()
        for label, predicted, weight in predictions(params, frame).groupBy("label", "score").agg(F.sum("weight")).collect():
            self.actual[label] += weight
            (self.correct if label == predicted else self.mistaken)[predicted] += weight
        self.labels, self.total = sorted(self.actual), sum(self.actual.values())
        self.accuracy = divide(sum(self.correct.values()), self.total)

    def rate(self, name: str, label: float, beta: float = 1.0) -> float:
        correct, mistaken, actual = self.correct[label], self.mistaken[label], self.actual[label]
        if name == "falsePositiveRate":
            return divide(mistaken, self.total - actual)
        whole = {"precision": correct + mistaken, "fMeasure": (beta**2 * actual + correct + mistaken) / (1 + beta**2)}.get(name, actual)
        return correct / whole if correct else 0.0

    def weighted(self, name: str, beta: float = 1.0) -> float:
        return math.fsum(self.rate(name, label, beta) * divide(self.actual[label], self.total) for label in self.labels)


def curve(params: Params, frame: Any) -> Any:
    """A row for each threshold, with FPR, recall and precision. Scores are binned as Spark does it within one partition."""
    found = columns.find(frame, params["rawPredictionCol"], VECTOR, NUMBER)
    rows = scored(params, frame, engine.values(found.column)[1] if isinstance(found.kind, VECTOR) else found.column)
    counts = rows.groupBy("score").agg(F.expr("sum(if(label > 0.5, weight, 0))").alias("hits"),
                                       F.expr("sum(if(label > 0.5, 0, weight))").alias("misses"))
    if bins := params["numBins"]:
        number = F.expr(f"(row_number() OVER (ORDER BY score DESC) - 1) DIV greatest(count(*) OVER () DIV {bins:d}, 1)")
        counts = counts.withColumn("bin", number).groupBy("bin").agg(
            F.min("score").alias("score"), F.sum("hits").alias("hits"), F.sum("misses").alias("misses"))
    hits, misses = "sum(hits) OVER (ORDER BY score DESC)", "sum(misses) OVER (ORDER BY score DESC)"
    return counts.selectExpr("score AS threshold", f"coalesce(try_divide({misses}, sum(misses) OVER ()), 0) AS FPR",
                             f"coalesce(try_divide({hits}, sum(hits) OVER ()), 0) AS recall",
                             f"coalesce(try_divide({hits}, {hits} + {misses}), 1) AS `precision`")


def area(points: Any, name: str) -> float:
    """By trapezoids. The ROC curve goes from (0, 0) to (1, 1), and the other one begins level."""
    is_roc, order = name == "areaUnderROC", "OVER (ORDER BY threshold DESC)"
    x, y, start = ("FPR", "recall", "0") if is_roc else ("recall", "`precision`", "`precision`")
    trapezoid = F.expr(f"({x} - coalesce(lag({x}) {order}, 0)) * ({y} + coalesce(lag({y}) {order}, {start})) / 2")
    sums = points.withColumn("area", trapezoid).agg(F.sum("area"), F.max(x), F.max(y)).first()
    total, end_x, end_y = (value or 0.0 for value in sums)
    return total + (1 - end_x) * (1 + end_y) / 2 if is_roc else total


def regression(params: Params, frame: Any) -> dict[str, float]:
    rows, label, score, weight = predictions(params, frame), F.col("label"), F.col("score"), F.col("weight")
    count, total, squares, labels = rows.agg(F.count("*"), F.sum(weight), F.sum(weight * weight), F.sum(weight * label)).first()
    require(total, columns.NO_ROWS)
    mean = labels / total
    terms = [(label - score)**2, F.abs(label - score), (score - mean)**2, (label if params["throughOrigin"] else label - mean)**2]
    sums = rows.agg(*(F.sum(weight * term).alias(f"sum{at}") for at, term in enumerate(terms))).first()
    mse, mae, explained, spread = (value / total for value in sums)
    if not params["throughOrigin"] and spread:
        # Spark multiplies the unbiased variance by the total weight less 1. Without weights that changes nothing.
        spread *= divide(total - 1, total - squares / total)
    return {"mse": mse, "rmse": math.sqrt(mse), "mae": mae, "var": explained, "r2": 1 - divide(mse, spread), "count": count}


def log_loss(params: Params, frame: Any) -> float:
    label = columns.find(frame, params["labelCol"], NUMBER).column.cast("int")
    rows = scored(params, frame, F.get(engine.values(columns.find(frame, params["probabilityCol"], VECTOR).column), label))
    clipped = F.greatest(F.lit(params["eps"]), F.least(F.lit(1 - params["eps"]), F.col("score")))
    loss, total = rows.agg(F.sum(-F.log(clipped) * F.col("weight")), F.sum("weight")).first()
    return loss / total if total else math.nan


def predictions(params: Params, frame: Any) -> Any:
    return scored(params, frame, columns.find(frame, params["predictionCol"], NUMBER).column)


def scored(params: Params, frame: Any, score: Any) -> Any:
    """Score, label and weight. NULL is an error, because sums would pass over it."""
    both = {"score": score, "label": columns.find(frame, params["labelCol"], NUMBER).column}
    known = [columns.checked(value.cast("double"), value.isNotNull(), "a label or a prediction is NULL: drop such rows").alias(name)
             for name, value in both.items()]
    return frame.select(*known, columns.weight(frame, params).alias("weight"))


def divide(part: float, whole: float) -> float:
    """As in Java, where a division by 0 gives infinity or NaN."""
    with numpy.errstate(all="ignore"):
        return float(numpy.divide(part, whole))
