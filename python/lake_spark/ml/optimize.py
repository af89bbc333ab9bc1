"""L-BFGS (Nocedal and Wright 2006, chapters 3 and 7), and OWL-QN for an L1 penalty (Andrew and Gao 2007). Pure.

Many programs stop at `maxIter=10`, long before the minimum. So step sizes and tolerances are those that Spark uses.
"""
from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any, NamedTuple

import numpy
from numpy.linalg import norm

Array = Any
# The value and the gradient at a position.
Objective = Callable[[Array], tuple[float, Array]]
MAX_CORRECTIONS, MAX_TRIALS, STALLED_ITERATIONS = 10, 10, 20
# Wolfe's conditions.
DECREASE, CURVATURE = 1e-4, 0.9


class Point(NamedTuple):
    position: Array
    # Both with the L1 penalty.
    value: float
    gradient: Array
    smooth_gradient: Array
    # Along the line that is searched.
    step: float = 0.0
    slope: float = 0.0


class Line:
    def __init__(self, objective: Objective, l1: Array, origin: Point, direction: Array) -> None:
        self.objective, self.l1 = objective, l1
        self.direction = direction * (direction * origin.gradient < 0) if l1.any() else direction
        self.origin = origin._replace(step=0.0, slope=origin.gradient @ self.direction)

    def at(self, step: float) -> Point:
        start = self.origin.position
        position = start + step * self.direction
        if self.l1.any():
            orthant = numpy.where(start == 0, -self.origin.gradient, start)
            position = numpy.where(position * orthant > 0, position, 0.0)
        point = evaluate(self.objective, self.l1, position)
        return point._replace(step=step, slope=point.gradient @ self.direction)

    def decreases(self, point: Point) -> bool:
        return point.value <= self.origin.value + DECREASE * point.step * self.origin.slope

    def is_flat(self, point: Point) -> bool:
        return abs(point.slope) <= CURVATURE * abs(self.origin.slope)

    def search(self, iteration: int) -> Point | None:
        if not self.origin.slope < 0:
            return None
        if self.l1.any():
            return self.backtrack(1.0, 0.5) if iteration else self.backtrack(0.5 / float(norm(self.origin.smooth_gradient)), 0.1)
        return self.bracket(1.0 if iteration else 1 / float(norm(self.direction)))

    def backtrack(self, step: float, shrink: float) -> Point | None:
        # Spark judges the first trial by the origin's value without its penalty, not by the trial's own.
        assumed = self.origin.value - self.l1 @ abs(self.origin.position)
        for trial in range(2 * MAX_TRIALS):
            point = self.at(step)
            decreases = self.decreases(point if trial else point._replace(value=assumed))
            if decreases and self.is_flat(point):
                return point
            step *= 2.1 if decreases and point.slope < 0 else shrink
        return point if self.decreases(point) else None

    def bracket(self, step: float) -> Point | None:
        best, bound = self.origin, None
        for _ in range(2 * MAX_TRIALS):
            point = self.at(step)
            if not self.decreases(point) or point.value >= best.value:
                bound = point
            elif self.is_flat(point):
                return point
            else:
                has_passed = point.slope * (bound.step - best.step if bound else 1) >= 0
                best, bound = point, best if has_passed else bound
            step = cubic_minimum(*sorted([best, bound], key=lambda end: end.step)) if bound else 1.5 * step
            if not math.isfinite(step):
                break
        return None


def minimize(objective: Objective, start: Array, l1: Array, max_iterations: int, tolerance: float) -> tuple[Array, list[float]]:
    """The last position, and the value at each. `l1` has the penalty of each coordinate."""
    point = evaluate(objective, l1, start)
    history = [point.value]
    corrections: list[tuple[Array, Array]] = []
    while len(history) <= max_iterations and not has_converged(point, history, tolerance):
        found = Line(objective, l1, point, descent(point.gradient, corrections)).search(len(history) - 1)
        if found:
            moved, turned = found.position - point.position, found.smooth_gradient - point.smooth_gradient
            corrections = [*corrections, (moved, turned)][-MAX_CORRECTIONS:] if moved @ turned > 0 else []
            point = found
            history.append(point.value)
        elif corrections:
            corrections = []
        else:
            break
    return point.position, history


def has_converged(point: Point, history: list[float], tolerance: float) -> bool:
    has_stalled = len(history) > STALLED_ITERATIONS and max(history[-STALLED_ITERATIONS:]) - point.value <= tolerance * abs(history[0])
    return has_stalled or float(norm(point.gradient)) <= max(tolerance * abs(point.value), 1e-8)


def evaluate(objective: Objective, l1: Array, position: Array) -> Point:
    value, smooth = objective(position)
    gradient = smooth + numpy.where(position == 0, numpy.clip(-smooth, -l1, l1), l1 * numpy.sign(position))
    return Point(position, float(value + l1 @ abs(position)), gradient, smooth)


def descent(gradient: Array, corrections: list[tuple[Array, Array]]) -> Array:
    direction, factors = -gradient, []
    for moved, turned in reversed(corrections):
        factors.append(moved @ direction / (moved @ turned))
        direction -= factors[-1] * turned
    for moved, turned in corrections[-1:]:
        direction *= moved @ turned / (turned @ turned)
    for moved, turned in corrections:
        direction += (factors.pop() - turned @ direction / (moved @ turned)) * moved
    return direction


def cubic_minimum(left: Point, right: Point) -> float:
    """Not within a tenth of either end. NaN when rounding has left no cubic."""
    width = numpy.float64(right.step - left.step)
    with numpy.errstate(all="ignore"):
        bend = left.slope + right.slope - 3 * (right.value - left.value) / width
        root = numpy.sqrt(bend**2 - left.slope * right.slope)
        return float(right.step - width * numpy.clip((right.slope + root - bend) / (right.slope - left.slope + 2 * root), 0.1, 0.9))
