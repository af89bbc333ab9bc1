"""The transformers of `pyspark.ml.feature`. Edge."""
from __future__ import annotations

from dataclasses import dataclass
from typing import Any

import numpy
import pyspark
from pyspark.ml.linalg import DenseVector
from pyspark.sql.types import BooleanType, StringType

from lake_spark.ml import columns, engine
from lake_spark.ml.columns import NUMBER, VECTOR, Attribute
from lake_spark.ml.engine import Array, F
from lake_spark.ml.layers import Step, append
from lake_spark.ml.model import Fitted
from lake_spark.ml.params import Params, column_pairs, require

# In words of 4 bytes, what Spark adds for a sparse vector when it chooses the smaller form.
SPARSE_COST = 3 if pyspark.__version__.startswith("3.") else 4


def assemble(params: Params, frame: Any) -> Any:
    require("inputCols" in params, "VectorAssembler needs inputCols")
    values, sizes, present = [], [], []
    attributes: list[Attribute] = []
    for name in params["inputCols"]:
        found = columns.find(frame, name, NUMBER, BooleanType, VECTOR)
        if isinstance(found.kind, VECTOR):
            parts = columns.ungroup(found.attribute, columns.vector_size(frame, found))
            parts = [{**part, "name": f"{name}_{part.get('name', index)}"} for index, part in enumerate(parts)]
            values.append(found.column)
            present.append(found.column.isNotNull())
        else:
            parts = [{**(found.attribute if found.kind.typeName() == "double" else {}), "name": name}]
            values.append(found.column.cast("double"))
            present.append(found.column.isNotNull() & ~F.isnan(values[-1]))
        sizes.append([name, len(parts)])
        attributes += parts
    conditions = present if params["handleInvalid"] == "skip" else []
    assembled = engine.vector("assemble", *values, inputs=sizes, keep=params["handleInvalid"] != "error", sparse_cost=SPARSE_COST)
    return append(frame, Step(params["inputCols"], {params["outputCol"]: (assembled, columns.group(attributes))}, conditions))


def index_to_string(params: Params, frame: Any) -> Any:
    [(name, output)] = column_pairs(params)
    found = columns.find(frame, name, NUMBER)
    labels = params.get("labels") or found.attribute.get("vals", [])
    require(labels, f"column {name} has no labels: set labels to those of the StringIndexerModel")
    index = found.column.cast("double")
    index = columns.checked(index, index.isNull() | ((index > -1) & (index < len(labels))), "Unseen index: give IndexToString all labels")
    return append(frame, Step([name], {output: (F.element_at(F.array(*map(F.lit, labels)), index.cast("int") + 1), None)}))


def bucketize(params: Params, frame: Any) -> Any:
    pairs, outputs, conditions = column_pairs(params), {}, []
    all_splits = [params.get("splits", [])] if "inputCol" in params else params.get("splitsArray", [])
    require(len(all_splits) == len(pairs), "Bucketizer needs splits for inputCol, or splitsArray with a list for each of inputCols")
    for (name, output), splits in zip(pairs, all_splits):
        require(len(splits) >= 3 and all(low < high for low, high in zip(splits, splits[1:])), "splits needs three or more ascending numbers")
        value = columns.find(frame, name, NUMBER).column.cast("double")
        index = (F.size(F.filter(F.array(*map(F.lit, splits[:-1])), at_most(value))) - 1).cast("double")
        index = columns.checked(index, value.between(splits[0], splits[-1]), f"a value of {name} is out of the Bucketizer's bounds: widen splits")
        invalid = columns.checked(F.lit(len(splits) - 1.0), F.lit(params["handleInvalid"] == "keep"), f"{name} has NaN: set handleInvalid")
        labels = [f"{java_double(low)}, {java_double(high)}" for low, high in zip(splits, splits[1:])]
        outputs[output] = (F.when(F.isnan(value), invalid).when(value.isNotNull(), index), {"type": "nominal", "ord": True, "vals": labels, "name": output})
        if params["handleInvalid"] == "skip":
            conditions.append(value.isNotNull() & ~F.isnan(value))
    return append(frame, Step([name for name, _ in pairs], outputs, conditions))


def at_most(value: Any) -> Any:
    return lambda split: split <= value


def java_double(value: float) -> str:
    return repr(float(value)).replace("inf", "Infinity")


@dataclass
class StringIndexerModel(Fitted):
    SCHEMA = {"labelsArray": [["string"]]}
    labelsArray: list[list[str]]

    @property
    def labels(self) -> list[str]:
        require(len(self.labelsArray) == 1, "this model has several columns: use labelsArray")
        return self.labelsArray[0]

    @classmethod
    def fit(cls, params: Params, frame: Any) -> Fitted:
        order, all_labels = params["stringOrderType"], []
        for name, _ in column_pairs(params):
            found = columns.find(frame, name, StringType, NUMBER)
            counts = dict(frame.select(found.column.cast("string").alias("label")).groupBy("label").count().collect())
            missing = {None, "NaN"} if isinstance(found.kind, NUMBER) else {None}
            labels = sorted(counts.keys() - missing, reverse=order == "alphabetDesc")
            if order.startswith("frequency"):
                labels.sort(key=counts.__getitem__, reverse=order == "frequencyDesc")
            all_labels.append(labels)
        return cls(all_labels)

    def transform(self, params: Params, frame: Any) -> Any:
        invalid, outputs, known = params["handleInvalid"], {}, []
        names = {name.lower() for name in columns.fields(frame)}
        for (name, output), labels in zip(model_pairs(params, len(self.labelsArray)), self.labelsArray):
            # Rows to predict for have no label.
            if not names & {name.lower(), name.lower().strip("`"), name.lower().partition(".")[0]}:
                continue
            strings = columns.find(frame, name, StringType, NUMBER).column.cast("string")
            index = engine.number("index", strings, column=name, labels={label: at for at, label in enumerate(labels)},
                                  unseen=None if invalid == "error" else len(labels))
            outputs[output] = (index, {"type": "nominal", "name": output, "vals": labels + ["__unknown"] * (invalid == "keep")})
            columns.indexed_names.add(output)
            known.append(index < len(labels))
        if not outputs:
            return frame
        return append(frame, Step([name for name, _ in column_pairs(params)], outputs, known if invalid == "skip" else []))


@dataclass
class OneHotEncoderModel(Fitted):
    SCHEMA = {"categorySizes": ["integer"]}
    categorySizes: list[int]

    @classmethod
    def fit(cls, params: Params, frame: Any) -> Fitted:
        inputs = {output: (name, columns.find(frame, name, NUMBER)) for name, output in column_pairs(params)}
        return cls([columns.category_count(found.attribute) or count_categories(frame, name, found.column)
                    for name, found in inputs.values()])

    def transform(self, params: Params, frame: Any) -> Any:
        keep, outputs = params["handleInvalid"] == "keep", {}
        for (name, output), count in zip(model_pairs(params, len(self.categorySizes)), self.categorySizes):
            found, size = columns.find(frame, name, NUMBER), count + keep - params["dropLast"]
            declared = columns.category_count(found.attribute)
            require(declared in (None, count), f"column {name} has {declared} categories, expected {count}: use the same indexer")
            require(size, f"The input column {name} should have at least two distinct values: leave it out")
            names = [*found.attribute.get("vals", range(count)), "invalidValues"][:size]
            outputs[output] = (engine.vector("one_hot", found.column, categories=count, size=size, keep=keep),
                               columns.group([{"type": "binary", "name": str(category)} for category in names]))
        return append(frame, Step([name for name, _ in column_pairs(params)], outputs)) if outputs else frame


@dataclass
class StandardScalerModel(Fitted):
    SCHEMA = {"std": "vector", "mean": "vector"}
    std: Any
    mean: Any

    @classmethod
    def fit(cls, params: Params, frame: Any) -> Fitted:
        found = columns.find(frame, column_pairs(params)[0][0], VECTOR)
        mean, std = engine.moments(frame, F.lit(1.0), found.column, columns.vector_size(frame, found))
        return cls(DenseVector(std), DenseVector(mean))

    def transform(self, params: Params, frame: Any) -> Any:
        [(name, output)] = column_pairs(params)
        factors = reciprocal(self.std.toArray()) if params["withStd"] else numpy.ones(len(self.std))
        shift = self.mean.toArray() if params["withMean"] else None
        scaled = engine.vector("scale", columns.find(frame, name, VECTOR).column, shift=shift, factors=factors)
        return append(frame, Step([name], {output: (scaled, {"num_attrs": len(factors)})}))


def reciprocal(deviations: Array) -> Array:
    """0 for a constant feature."""
    return numpy.divide(1, deviations, out=numpy.zeros(len(deviations)), where=deviations != 0)


def count_categories(frame: Any, name: str, column: Any) -> int:
    is_index = (column >= 0) & (column < 2**31) & (column % 1 == 0)
    count, indices, greatest = frame.agg(F.count("*"), F.count_if(is_index), F.max(column)).first()
    require(count, columns.NO_ROWS)
    if indices < count:
        raise columns.bad_rows(f"Values from column {name} must be indices: use StringIndexer first")
    return int(greatest) + 1


def model_pairs(params: Params, fitted: int) -> list[tuple[str, str]]:
    pairs = column_pairs(params)
    require(len(pairs) == fitted, f"the model was fitted on {fitted} columns, and is given {len(pairs)}")
    return pairs
