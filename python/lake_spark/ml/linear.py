"""Logistic and linear regression. The engine sums over the rows, and this process moves the coefficients. Edge."""
from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

import numpy
from pyspark.ml.linalg import DenseMatrix, DenseVector

from lake_spark.errors import unsupported
from lake_spark.ml import columns, engine
from lake_spark.ml.engine import Array, F
from lake_spark.ml.feature import reciprocal
from lake_spark.ml.model import Fitted, TrainingSet, add_classes, add_prediction, features_column
from lake_spark.ml.optimize import minimize
from lake_spark.ml.params import Params, require

# The normal equations have the square of this.
MAX_LINEAR_FEATURES = 4096
# Stands in the engine for the infinite intercept of a model that has seen one class.
MAX_MARGIN = 1e300


@dataclass
class LogisticRegressionModel(Fitted):
    SCHEMA = {"numClasses": "integer", "numFeatures": "integer", "interceptVector": "vector", "coefficientMatrix": "matrix",
              "isMultinomial": "boolean"}
    numClasses: int
    numFeatures: int
    interceptVector: Any
    coefficientMatrix: Any
    isMultinomial: bool
    objectiveHistory: list[float] = field(default_factory=list)

    @property
    def coefficients(self) -> Any:
        require(not self.isMultinomial, "Multinomial models contain a matrix of coefficients, use coefficientMatrix instead.")
        return DenseVector(self.coefficientMatrix.toArray()[0])

    @property
    def intercept(self) -> float:
        require(not self.isMultinomial, "Multinomial models contain a vector of intercepts, use interceptVector instead.")
        return float(self.interceptVector[0])

    @classmethod
    def fit(cls, params: Params, frame: Any) -> Fitted:
        training = TrainingSet.select(params, frame)
        training.rows.cache()
        try:
            weights = training.class_weights()
            weights += [0.0] * (2 - len(weights))
            require(len(weights) == 2 or params["family"] != "binomial", f"family binomial needs 2 classes, and there are {len(weights)}")
            margins = len(weights) if len(weights) > 2 or params["family"] == "multinomial" else 1
            matrix, intercepts, history = fit_logistic(params, training, numpy.array(weights), margins)
        finally:
            training.rows.unpersist()
        size = len(training.features)
        return cls(len(weights), size, DenseVector(intercepts), DenseMatrix(margins, size, matrix.ravel(), True), margins > 1, history)

    def transform(self, params: Params, frame: Any) -> Any:
        matrix, intercepts = self.coefficientMatrix.toArray(), self.interceptVector.toArray().clip(-MAX_MARGIN, MAX_MARGIN)
        if not self.isMultinomial:
            matrix, intercepts = numpy.vstack([-matrix, matrix]), numpy.hstack([-intercepts, intercepts])
            params = {"thresholds": [1 - params["threshold"], params["threshold"]], **params}
        raw = engine.vector("linear", features_column(params, frame), coefficients=matrix, intercepts=intercepts)
        return add_classes(params, frame, len(matrix), raw, "softmax", factor=1.0 if self.isMultinomial else 0.5)


def fit_logistic(params: Params, training: TrainingSet, weights: Array, margins: int) -> tuple[Array, Array, list[float]]:
    """A position is `[margins x (features + 1)]`, for standardized features. With one margin, that of class 0 is 0."""
    size, classes, has_intercept = len(training.features), len(weights), params["fitIntercept"]
    mean, deviation = finite_moments(training.rows, F.col("features"), size)
    if has_intercept and numpy.count_nonzero(weights) == 1:
        return numpy.zeros((margins, size)), numpy.where(weights, numpy.inf, 0 if margins > 1 else -numpy.inf)[-margins:], [0.0]
    factors, center = reciprocal(deviation), mean * has_intercept
    l1, l2 = (numpy.tile(numpy.append(penalty, 0), margins) for penalty in penalties(params, factors))

    def unscale(position: Array) -> tuple[Array, Array]:
        lines = numpy.vstack([numpy.zeros((classes - margins, size + 1)), position.reshape(margins, -1)])
        matrix = lines[:, :-1] * factors
        return matrix, lines[:, -1] - matrix @ center

    def objective(position: Array) -> tuple[float, Array]:
        matrix, intercepts = unscale(position)
        errors = engine.vector("log_loss", engine.vector("linear", "features", coefficients=matrix, intercepts=intercepts), "label")
        means = engine.products(training.rows, errors, F.col("features"), (classes + 1, size)) / weights.sum()
        by_feature, alone = means[-margins - 1:-1, :-1], means[-margins - 1:-1, -1:]
        gradient = numpy.hstack([(by_feature - alone * center) * factors, alone * has_intercept])
        return means[-1, -1] + l2 @ position**2 / 2, gradient.ravel() + l2 * position

    start = numpy.zeros((margins, size + 1))
    if has_intercept:
        start[:, -1] = numpy.log1p(weights) - numpy.log1p(weights).mean() if margins > 1 else numpy.log(weights[1] / weights[0])
    position, history = minimize(objective, start.ravel(), l1, params["maxIter"], params["tol"])
    matrix, intercepts = unscale(position)
    # The same number added to all margins changes no probability.
    return matrix[-margins:], intercepts - intercepts.mean() if margins > 1 else intercepts[1:], history


@dataclass
class LinearRegressionModel(Fitted):
    SCHEMA = {"intercept": "double", "coefficients": "vector", "scale": "double"}
    intercept: float
    coefficients: Any
    scale: float = 1.0
    objectiveHistory: list[float] = field(default_factory=list)

    @property
    def numFeatures(self) -> int:
        return len(self.coefficients)

    @classmethod
    def fit(cls, params: Params, frame: Any) -> Fitted:
        training = TrainingSet.select(params, frame)
        size = len(training.features)
        if size > MAX_LINEAR_FEATURES:
            raise unsupported(f"LinearRegression with {size} features", f"use at most {MAX_LINEAR_FEATURES}")
        _, total = training.totals()
        both = engine.vector("assemble", "features", "label", inputs=[["features", size], ["label", 1]], keep=False)
        mean, deviation = finite_moments(training.rows, both, size + 1)
        # Far from 0, as timestamps are, a variance would be lost in the rounding of squares. A shift makes sparse vectors dense.
        shift = mean * (abs(mean) > 1e3 * deviation).any(where=deviation > 0)
        if shift.any():
            both = engine.vector("scale", both, shift=shift, factors=numpy.ones(size + 1))
        means = engine.products(training.rows, both, both, (size + 1, size + 1)) / total
        covariance = means[:, :-1] - numpy.outer(means[:, -1], means[:, -1])
        if params["solver"] != "l-bfgs":
            deviation = numpy.sqrt(covariance.diagonal().clip(0)) * (deviation > 0)
        coefficients, history = least_squares(params, mean, deviation, covariance)
        intercept = float(mean[-1] - mean[:-1] @ coefficients) if params["fitIntercept"] else 0.0
        return cls(intercept, DenseVector(coefficients), objectiveHistory=history)

    def transform(self, params: Params, frame: Any) -> Any:
        return add_prediction(params, frame, engine.number("linear", features_column(params, frame),
                                                           coefficients=[self.coefficients.toArray()], intercepts=[self.intercept]))


def least_squares(params: Params, mean: Array, deviation: Array, covariance: Array) -> tuple[Array, list[float]]:
    """The label is the last of each argument. Spark standardizes it too, which changes what `regParam` means."""
    zeros = numpy.zeros(len(mean) - 1)
    if deviation[-1] == 0 and (params["fitIntercept"] or mean[-1] == 0):
        return zeros, [0.0]
    require(deviation[-1] or not params["regParam"], "The standard deviation of the label is zero: set regParam to 0")
    unit, factors = deviation[-1] or abs(mean[-1]), reciprocal(deviation[:-1])
    l1, l2 = (penalty / unit for penalty in penalties(params, factors))
    scales = numpy.append(factors, 1 / unit)
    gram = (covariance if params["fitIntercept"] else covariance + numpy.outer(mean, mean)) * numpy.outer(scales, scales)
    matrix, right = gram[:-1, :-1] + numpy.diag(l2), gram[-1, :-1]

    def objective(position: Array) -> tuple[float, Array]:
        product = matrix @ position
        return (gram[-1, -1] + position @ product) / 2 - position @ right, product - right

    if params["solver"] != "l-bfgs" and not l1.any() and numpy.linalg.eigvalsh(matrix)[0] > 1e-12:
        return numpy.linalg.solve(matrix, right) * factors * unit, [0.0]
    position, history = minimize(objective, zeros, l1, params["maxIter"], params["tol"])
    return position * factors * unit, history


def penalties(params: Params, factors: Array) -> tuple[Array, Array]:
    """L1 and L2, for each standardized coefficient."""
    scales = numpy.ones(len(factors)) if params["standardization"] else factors
    return params["regParam"] * params["elasticNetParam"] * scales, params["regParam"] * (1 - params["elasticNetParam"]) * scales**2


def finite_moments(rows: Any, vectors: Any, size: int) -> tuple[Array, Array]:
    mean, deviation = engine.moments(rows, F.col("weight"), vectors, size)
    if not numpy.isfinite([mean, deviation]).all():
        raise columns.bad_rows("Vector values MUST NOT be NaN or Infinity: drop such values, or fill them in")
    return mean, deviation
