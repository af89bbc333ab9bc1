"""Saves and loads stages in Spark's format. PySpark's own writers and readers in Python go through pipelines and validators. Edge."""
from __future__ import annotations

import json
import os
from typing import Any

from pyspark.ml import util

from lake_spark.errors import unsupported
from lake_spark.ml import storage, support
from lake_spark.ml.forest import ForestModel
from lake_spark.ml.model import Record
from lake_spark.ml.params import read_params, require, spark_class
from lake_spark.ml.stages import FITTED, served_name

TREES = {"treeID": "integer", "metadata": "string", "weights": "double"}
FOREST_ONLY = ("numTrees", "bootstrap", "subsamplingRate", "featureSubsetStrategy")


class StageWriter(util.MLWriter):
    def __init__(self, instance: Any) -> None:
        super().__init__()
        self.instance = instance

    def format(self, source: str) -> StageWriter:
        if source != "internal":
            raise unsupported(f"saving a model as {source}", "leave out format()")
        return self

    def saveImpl(self, path: str) -> None:
        read_params(self.instance)
        fitted = getattr(self.instance, "_fitted", None)
        metadata = {**describe(self.instance, self.sc), "class": java_class(type(self.instance))}
        if isinstance(fitted, ForestModel):
            tree = {**metadata, "class": metadata["class"].replace("RandomForest", "DecisionTree")}
            for key in ("paramMap", "defaultParamMap"):
                tree[key] = {name: value for name, value in tree[key].items() if name not in FOREST_ONLY}
            trees = [{"treeID": at, "metadata": json.dumps(tree), "weights": 1.0} for at in range(fitted.getNumTrees)]
            storage.write_records(f"{path}/treesMetadata", TREES, trees)
            metadata.update(fitted.dimensions())
        if fitted:
            storage.write_records(f"{path}/data", fitted.SCHEMA, fitted.records())
        storage.write_metadata(path, metadata)


class StageReader(util.MLReader[Any]):
    def __init__(self, kind: type) -> None:
        super().__init__()
        self.kind = kind

    def load(self, path: str) -> Any:
        stage, metadata = self.kind(), storage.read_metadata(path)
        check_class(metadata, java_class(self.kind))
        if int(metadata["sparkVersion"].partition(".")[0]) < 3:
            raise unsupported(f"a model of Spark {metadata['sparkVersion']}", "fit it again")
        stage._resetUid(metadata["uid"])
        # Another release of Spark has defaults for other Params.
        stage._setDefault(**{name: value for name, value in metadata["defaultParamMap"].items() if stage.hasParam(name)})
        stage._set(**metadata["paramMap"])
        if estimator := support.MODELS.get(served_name(self.kind)):
            kind = FITTED[estimator]
            stage._fitted = kind.from_records(storage.read_records(f"{path}/data", kind.SCHEMA), metadata)
        return stage


def composite_reader(reader: Any) -> Any:
    """PySpark's reader of a pipeline or a validator would also take an estimator for its model."""
    class CheckedReader(reader):  # type: ignore[misc]
        def load(self, path: str) -> Any:
            check_class(storage.read_metadata(path), spark_class(self.cls).__name__)
            return super().load(path)

    return CheckedReader


def save(writer: Any, path: str) -> None:
    with storage.draft(os.fspath(path), writer.shouldOverwrite) as folder:
        writer.saveImpl(folder)


def save_metadata(instance: Any, path: str, sc: Any, extraMetadata: Record | None = None, paramMap: Record | None = None) -> None:
    storage.write_metadata(path, describe(instance, sc, extraMetadata, paramMap))


def load_metadata(path: str, sc: Any, expectedClassName: str = "") -> Record:
    """What the JVM has written is given as if Python had, or PySpark's readers would turn to the JVM."""
    metadata = storage.read_metadata(path)
    check_class(metadata, expectedClassName or metadata["class"])
    params = metadata["paramMap"]
    if "stageUids" in params:
        params["language"] = "Python"
    if metadata["class"].startswith("org.apache.spark."):
        metadata["class"] = metadata["class"].replace("org.apache.spark", "pyspark")
        for entry in (entry for grid in params.get("estimatorParamMaps", []) for entry in grid):
            entry["isJson"] = str(entry.get("isJson", True)).lower() == "true"
            entry["value"] = json.loads(entry["value"]) if isinstance(entry["value"], str) else entry["value"]
    return metadata


def describe(instance: Any, sc: Any, extra: Record | None = None, params: Record | None = None) -> Record:
    return json.loads(util.DefaultParamsWriter._get_metadata_to_save(instance, sc, extra, params))


def check_class(metadata: Record, expected: str) -> None:
    found = metadata["class"]
    require(found.rpartition(".")[2] == expected.rpartition(".")[2], f"Expected class name {expected} but found class name {found}")


def java_class(kind: type) -> str:
    return f"{spark_class(kind).__module__.replace('pyspark', 'org.apache.spark')}.{served_name(kind)}"
