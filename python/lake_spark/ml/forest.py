"""Random forests. The engine grows and asks the trees. Here they are lists of nodes, as Spark saves them. Edge."""
from __future__ import annotations

import functools
import json
import math
import re
import struct
import warnings
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import numpy
from pyspark.ml.linalg import SparseVector

from lake_spark.errors import unsupported
from lake_spark.ml import columns, engine
from lake_spark.ml.engine import F
from lake_spark.ml.model import Fitted, Record, TrainingSet, add_classes, add_prediction, features_column
from lake_spark.ml.params import Params, require

MAX_BINS, MAX_CLASSES = 65_535, 255
WITHOUT_ATTRIBUTES = ("the vectors have no metadata, so the forest takes all features as numbers: if some are categories, apply "
                      "StringIndexer and VectorAssembler after reading Parquet files, which drop it")
LOST_CATEGORIES = ("column {} has lost the metadata of its StringIndexer, so the forest takes its categories as numbers: apply the "
                   "indexer after reading the files")
NODE = {"id": "integer", "prediction": "double", "impurity": "double", "impurityStats": ["double"], "rawCount": "long", "gain": "double",
        "leftChild": "integer", "rightChild": "integer",
        "split": {"featureIndex": "integer", "leftCategoriesOrThreshold": ["double"], "numCategories": "integer"}}


@dataclass
class ForestModel(Fitted):
    SCHEMA = {"treeID": "integer", "nodeData": NODE}
    nodes: list[list[Record]]
    numFeatures: int
    # 0 for a regression.
    numClasses: int

    @classmethod
    def fit(cls, params: Params, frame: Any) -> Fitted:
        training = TrainingSet.select(params, frame)
        size, (count, weight) = len(training.features), training.totals()
        classes = 0 if params["impurity"] == "variance" else len(training.class_weights())
        bins = min(params["maxBins"], count)
        if bins > MAX_BINS or classes > MAX_CLASSES:
            raise unsupported(f"a forest with {bins} bins and {classes} classes", f"use at most {MAX_BINS} and {MAX_CLASSES}")
        if not columns.find(frame, params["featuresCol"], columns.VECTOR).attribute:
            warnings.warn(WITHOUT_ATTRIBUTES, stacklevel=4)
        for feature in training.features:
            if feature.get("name") in columns.indexed_names and feature["type"] == "numeric":
                warnings.warn(LOST_CATEGORIES.format(feature["name"]), stacklevel=4)
        counts = enumerate(map(columns.category_count, training.features))
        categories = {index: values for index, values in counts if values and values > 1}
        for index, values in categories.items():
            require(values <= bins, f"categorical feature {index} has {values} values: a forest needs as many rows and maxBins (= {bins})")
        tree = {"impurity": params["impurity"], "classes": classes, "max_depth": params["maxDepth"], "min_gain": params["minInfoGain"],
                "features_per_node": features_per_node(params, size), "min_rows": params["minInstancesPerNode"],
                "min_weight": params["minWeightFractionPerNode"] * weight, "prune": params.get("pruneTree", True)}
        grown = engine.aggregate(training.rows, "forest", F.col("weight"), F.col("label"), F.col("features"), features=size, tree=tree,
                                 categories=list(categories.items()), trees=params["numTrees"], max_bins=max(bins, 2),
                                 subsampling_rate=params["subsamplingRate"], bootstrap=params["bootstrap"],
                                 seed=params.get("seed", 0) % 2**64)
        return cls([[saved_node(at, node, categories) for at, node in enumerate(nodes)] for nodes in json.loads(grown)], size, classes)

    def transform(self, params: Params, frame: Any) -> Any:
        features = features_column(params, frame)
        if self.numClasses:
            return add_classes(params, frame, self.numClasses, F.call_function("lake_ml_vector", self.spec, features), "normalize")
        return add_prediction(params, frame, F.call_function("lake_ml_number", self.spec, features) / float(self.getNumTrees))

    @functools.cached_property
    def spec(self) -> Any:
        trees = [[self.scoring_node(node) for node in nodes] for nodes in self.nodes]
        return engine.encode({"forest": {"features": self.numFeatures, "trees": trees}})

    def scoring_node(self, node: Record) -> Record:
        split, children = node["split"], [node["leftChild"], node["rightChild"]]
        if node["leftChild"] < 0:
            total = self.weight(node) or 1.0
            return {"leaf": [weight / total for weight in node["impurityStats"]] if self.numClasses else [node["prediction"]]}
        if split["numCategories"] >= 0:
            return {"categories": [split["featureIndex"], split["leftCategoriesOrThreshold"], *children]}
        bits, = struct.unpack("Q", struct.pack("d", *split["leftCategoriesOrThreshold"]))
        return {"threshold": [split["featureIndex"], bits, *children]}

    def weight(self, node: Record) -> float:
        return sum(node["impurityStats"][:self.numClasses or 1])

    @property
    def featureImportances(self) -> Any:
        total = numpy.zeros(self.numFeatures)
        for nodes in self.nodes:
            gains = numpy.zeros(self.numFeatures)
            for node in nodes:
                if node["leftChild"] >= 0:
                    gains[node["split"]["featureIndex"]] += node["gain"] * self.weight(node)
            total += gains / (gains.sum() or 1)
        return SparseVector(self.numFeatures, total.nonzero()[0].tolist(), total[total != 0] / total.sum())

    @property
    def getNumTrees(self) -> int:
        return len(self.nodes)

    @property
    def totalNumNodes(self) -> int:
        return sum(map(len, self.nodes))

    @property
    def treeWeights(self) -> list[float]:
        return [1.0] * len(self.nodes)

    javaTreeWeights = treeWeights

    def describe(self) -> str:
        return "".join(f"  Tree {at} (weight 1.0):\n" + "".join(describe(nodes, 0, "    ")) for at, nodes in enumerate(self.nodes))

    def dimensions(self) -> dict[str, int]:
        sizes = {"numTrees": self.getNumTrees, "numClasses": self.numClasses, "numFeatures": self.numFeatures}
        return {name: size for name, size in sizes.items() if size}

    def records(self) -> list[Record]:
        return [{"treeID": tree, "nodeData": node} for tree, nodes in enumerate(self.nodes) for node in nodes]

    @classmethod
    def from_records(cls, records: list[Record], metadata: Record) -> Fitted:
        trees: list[list[Record]] = [[] for _ in range(metadata["numTrees"])]
        for record in sorted(records, key=lambda record: record["nodeData"]["id"]):
            trees[record["treeID"]].append(record["nodeData"])
        is_whole = all(len(nodes) == 1 + 2 * sum(node["leftChild"] >= 0 for node in nodes) for nodes in trees)
        require(is_whole, "the saved forest lacks nodes: copy all of its files, or fit it again")
        return cls(trees, metadata["numFeatures"], metadata.get("numClasses", 0))


def features_per_node(params: Params, size: int) -> int:
    strategy = params["featureSubsetStrategy"]
    if strategy == "auto":
        strategy = "all" if params["numTrees"] == 1 else "onethird" if params["impurity"] == "variance" else "sqrt"
    named = {"all": size, "sqrt": math.sqrt(size), "log2": max(1, math.log2(size)), "onethird": size / 3}
    if strategy in named:
        return math.ceil(named[strategy])
    if re.fullmatch(r"[1-9]\d*", strategy):
        return min(int(strategy), size)
    require(re.fullmatch(r"\d*\.\d+", strategy) and 0 < float(strategy) <= 1,
            f"featureSubsetStrategy given invalid value {strategy}: expected auto, {', '.join(named)}, a count or a share")
    return math.ceil(float(strategy) * size)


def saved_node(at: int, node: Record, categories: dict[int, int]) -> Record:
    feature, condition, gain, right = node["split"] or (-1, [], -1.0, -1)
    return {"id": at, "prediction": node["prediction"], "impurity": node["impurity"], "impurityStats": node["statistics"][:-1],
            "rawCount": int(node["statistics"][-1]), "gain": gain, "leftChild": at + 1 if node["split"] else -1, "rightChild": right,
            "split": {"featureIndex": feature, "leftCategoriesOrThreshold": condition, "numCategories": categories.get(feature, -1)}}


def describe(nodes: list[Record], at: int, indent: str) -> Iterator[str]:
    node, split = nodes[at], nodes[at]["split"]
    if node["leftChild"] < 0:
        yield f"{indent}Predict: {node['prediction']}\n"
        return
    values = ",".join(map(str, split["leftCategoriesOrThreshold"]))
    conditions = (f"<= {values}", f"> {values}") if split["numCategories"] < 0 else (f"in {{{values}}}", f"not in {{{values}}}")
    for word, condition, child in zip(("If", "Else"), conditions, ("leftChild", "rightChild")):
        yield f"{indent}{word} (feature {split['featureIndex']} {condition})\n"
        yield from describe(nodes, node[child], indent + " ")
