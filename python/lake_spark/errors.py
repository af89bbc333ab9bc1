"""Refusals that name an alternative, and failures in the classes that programs for classic Spark catch."""
from __future__ import annotations

import functools
import sys
from typing import Any, ClassVar

import pyspark
from py4j.protocol import Py4JJavaError
from pyspark.errors import AnalysisException, PySparkNotImplementedError

# Classic PySpark has no class of its own for these, and raises Py4JJavaError.
UNCLASSIFIED = ("SparkConnectGrpcException", "SparkException", "UnknownException")
# By their conditions, the classes of Java for which that also holds, though Connect has a class.
INVARIANT_VIOLATION = "org.apache.spark.sql.delta.schema.DeltaInvariantViolationException"
JAVA_CLASSES = {"DELTA_NOT_NULL_CONSTRAINT_VIOLATED": INVARIANT_VIOLATION, "DELTA_VIOLATE_CONSTRAINT_WITH_VALUES": INVARIANT_VIOLATION,
                **({"USER_RAISED_EXCEPTION": "org.apache.spark.SparkException"} if pyspark.__version__.startswith("3.") else {})}


class UnsupportedError(PySparkNotImplementedError):
    """A call that Lake does not serve."""


class UnsupportedAttributeError(UnsupportedError, AttributeError):
    """The same for an attribute, so that `hasattr` works."""


def unsupported(what: str, instead: str) -> UnsupportedError:
    return UnsupportedError(f"{what} is not supported by Lake: {instead}")


def unsupported_attribute(what: str, instead: str) -> UnsupportedAttributeError:
    return UnsupportedAttributeError(str(unsupported(what, instead)))


class Substitute:
    """Stands for a class of Spark or Java, and refuses the attributes that it lacks."""

    # Remedies by the name of the attribute, and the remedy for all others.
    _alternatives: ClassVar[dict[str, str]] = {}
    _remedy: ClassVar[str] = "there is no JVM, so use DataFrames or Python's own libraries"

    def __getattr__(self, name: str) -> Any:
        raise unsupported_attribute(f"{type(self).__name__}.{name}", self._alternatives.get(name, self._remedy))


class JavaClass(Substitute):
    def __init__(self, name: str) -> None:
        self._name = name

    def getName(self) -> str:
        return self._name

    def getSimpleName(self) -> str:
        return self._name.rpartition(".")[2]


class Throwable(Substitute):
    """The `java_exception` of an error."""

    def __init__(self, java_class: str, message: str) -> None:
        self._class, self._message = java_class, message

    def getClass(self) -> JavaClass:
        return JavaClass(self._class)

    def getMessage(self) -> str:
        return self._message

    def getCause(self) -> None:
        return None

    def toString(self) -> str:
        return f"{self._class}: {self._message}"

    __str__ = toString


class JavaError(Py4JJavaError):  # type: ignore[misc]
    """What a call into the JVM would have raised."""

    def __init__(self, java_class: str, message: str) -> None:
        Exception.__init__(self, java_class, message)
        self.errmsg, self.java_exception = message, Throwable(java_class, message)

    def __str__(self) -> str:
        return str(self.java_exception)


def add_classic_class(error: Exception, java_classes: list[str], condition: str) -> None:
    """Makes an error of the Connect client also what classic PySpark raises for these classes of Java, most specific first."""
    kind, message = type(error), str(error)
    vars(error).setdefault("desc", message)
    conflicts = [name.rpartition(".")[2] for name in java_classes if name.startswith("io.delta.exceptions.")]
    classic = getattr(sys.modules.get("delta.exceptions"), conflicts[0], None) if conflicts else None
    if classic is None and (kind.__name__ in UNCLASSIFIED or condition in JAVA_CLASSES):
        classic, java_class = Py4JJavaError, JAVA_CLASSES.get(condition) or [*java_classes, "org.apache.spark.SparkException"][0]
        vars(error).update(errmsg=message, java_exception=Throwable(java_class, message))
    if classic is not None and not isinstance(error, classic):
        members = {"__module__": kind.__module__, "__str__": lambda _: message, "__reduce__": lambda _: (kind, (message,))}
        error.__class__ = type([*conflicts, kind.__name__][0], (kind, classic), members)


def add_condition(error: Exception, metadata: dict[str, str]) -> None:
    """The Connect client of Spark 3 drops the condition and the SQLSTATE, which classic PySpark has."""
    if hasattr(error, "getCondition") or not {"errorClass", "sqlState"} <= metadata.keys():
        return
    condition = metadata["errorClass"]
    # Its `__str__` puts the condition before the message.
    message = str(error).removeprefix(f"[{condition}] ")
    if message != str(error):
        vars(error)["message"] = message
    vars(error).update(getErrorClass=functools.partial(str, condition), getSqlState=functools.partial(str, metadata["sqlState"]))


def restate_missing_table(error: Exception, condition: str, state: str, words: str) -> None:
    """The gateway has one condition for a missing table, and Delta Lake one for each call. Programs look for it or for its `words`, and
    then create the table. The message keeps the gateway's own."""
    cause = str(error)
    if not cause.startswith("[TABLE_OR_VIEW_NOT_FOUND]"):
        return
    kind, message = type(error), f"[{condition}] {words}: {cause}"
    answers = {"getErrorClass": condition, "getCondition": condition, "getSqlState": state, "getMessage": message}
    vars(error).update({name: functools.partial(str, answer) for name, answer in answers.items()}, desc=message)
    error.__class__ = type(kind.__name__, (kind,), {"__module__": kind.__module__, "__str__": lambda _: message,
                                                    "__reduce__": lambda _: (AnalysisException, (message,))})
