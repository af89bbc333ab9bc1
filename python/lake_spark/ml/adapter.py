"""Puts this package behind the classes of `pyspark.ml`, which was just imported. Edge."""
from __future__ import annotations

import functools
import importlib
import inspect
import os
from collections.abc import Callable
from types import ModuleType
from typing import Any

import pyspark
from pyspark.ml import classification, evaluation, feature, linalg, pipeline, regression, tuning, util, wrapper
from pyspark.ml.param import Params
from pyspark.sql.connect.session import SparkSession as ConnectSession

from lake_spark.errors import unsupported
from lake_spark.ml import attributes, engine, metrics, persistence, stages, support
from lake_spark.py4j_names import publish
from lake_spark.session import SparkSession

COMPOSITES = {pipeline: ("Pipeline", "PipelineModel"),
              tuning: ("CrossValidator", "CrossValidatorModel", "TrainValidationSplit", "TrainValidationSplitModel")}


def install() -> None:
    attributes.install()
    serve_stages()
    serve_persistence()
    for name in support.REMEDIES:
        refuse_classes(importlib.import_module(f"pyspark.ml.{name}"))
    functions = importlib.import_module("pyspark.ml.functions")
    for name in ("vector_to_array", "array_to_vector"):
        setattr(functions, name, by_session(getattr(engine, name), getattr(functions, name)))
    # The name that Spark prints in a schema, which newer clients print themselves.
    override(linalg.VectorUDT, typeName=classmethod(lambda _: "vector"))
    if pyspark.__version__.startswith("3."):
        override(wrapper.JavaWrapper, _new_java_obj=staticmethod(lambda *_: None))
        publish("pyspark.ml.tuning", UserDefinedFunction=engine.F.udf)


def serve_stages() -> None:
    # The destructor reads it, also of an object that was refused.
    wrapper.JavaWrapper._java_obj = None
    override(wrapper.JavaWrapper, _call_java=stages.member)
    override(wrapper.JavaParams, clear=Params.clear, copy=Params.copy)
    override(wrapper.JavaEstimator, _fit=stages.fit)
    override(wrapper.JavaTransformer, _transform=stages.transform)
    override(evaluation.JavaEvaluator, _evaluate=stages.evaluate,
             isLargerBetter=lambda evaluator: evaluator.getMetricName() not in metrics.SMALLER_IS_BETTER)
    override(feature.StringIndexerModel, from_labels=classmethod(stages.from_labels),
             from_arrays_of_labels=classmethod(stages.from_arrays_of_labels))
    for model in (classification.LogisticRegressionModel, classification.RandomForestClassificationModel, regression.LinearRegressionModel):
        override(model, evaluate=stages.evaluate_model, summary=property(stages.training_summary),
                 hasSummary=property(lambda model: hasattr(model, "_summary")))
    # PySpark evaluates a `cached_property` when it lists the Params.
    for forest in (classification.RandomForestClassificationModel, regression.RandomForestRegressionModel):
        override(forest, trees=property(lambda model: stages.member(model, "trees")))


def serve_persistence() -> None:
    override(util.MLWriter, save=persistence.save)
    override(util.DefaultParamsWriter, saveMetadata=staticmethod(persistence.save_metadata))
    override(util.DefaultParamsReader, loadMetadata=staticmethod(persistence.load_metadata))
    override(util.JavaMLReadable, read=classmethod(method(persistence.StageReader)))
    for writable in (util.JavaMLWritable, util.GeneralJavaMLWritable):
        override(writable, write=method(persistence.StageWriter))
    for module, names in COMPOSITES.items():
        for name in names:
            writer, reader = getattr(module, f"{name}Writer"), persistence.composite_reader(getattr(module, f"{name}Reader"))
            override(getattr(module, name), write=method(writer), read=classmethod(method(reader)))


def refuse_classes(module: ModuleType) -> None:
    """Those that are not served are refused when they are made, before a pipeline has done any work."""
    for name, kind in inspect.getmembers(module, inspect.isclass):
        refusal = support.class_refusal(module.__name__, name)
        if refusal and kind.__module__ == module.__name__ and not name.startswith(("_", "Java")):
            factories = [key for key, member in vars(kind).items() if isinstance(member, (staticmethod, classmethod))]
            override(kind, **dict.fromkeys(["__init__", *factories], staticmethod(functools.partial(refuse, refusal))))


def refuse(refusal: tuple[str, str], *_: Any, **__: Any) -> None:
    raise unsupported(*refusal)


def override(owner: type, **members: Any) -> None:
    for name, member in members.items():
        setattr(owner, name, Override(member, inspect.getattr_static(owner, name)))


class Override:
    """A member that stays PySpark's in a session of another server."""

    def __init__(self, ours: Any, original: Any) -> None:
        self.ours, self.original = ours, original

    def __get__(self, instance: Any, owner: Any = None) -> Any:
        return (self.original if uses_other_server() else self.ours).__get__(instance, owner)


def by_session(ours: Callable[..., Any], original: Callable[..., Any]) -> Callable[..., Any]:
    return functools.wraps(original)(lambda *arguments, **named: (original if uses_other_server() else ours)(*arguments, **named))


def uses_other_server() -> bool:
    session = ConnectSession.getActiveSession() or ConnectSession._default_session
    return not isinstance(session, SparkSession) if session else os.environ.get("SPARK_REMOTE", "").startswith("sc:")


def method(kind: Callable[[Any], Any]) -> Callable[[Any], Any]:
    return lambda owner: kind(owner)
