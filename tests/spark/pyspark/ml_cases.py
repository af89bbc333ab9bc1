"""Uses of pyspark.ml whose results are compared with Spark's.

Run by a Python with classic PySpark and a JVM, this file records Spark's results in ml_cases.json.
"""
import json
import pathlib
import random

from pyspark.ml import Pipeline
from pyspark.ml.classification import LogisticRegression, RandomForestClassifier
from pyspark.ml.evaluation import BinaryClassificationEvaluator, MulticlassClassificationEvaluator, RegressionEvaluator
from pyspark.ml.feature import IndexToString, OneHotEncoder, StandardScaler, StringIndexer, VectorAssembler
from pyspark.ml.functions import array_to_vector, vector_to_array
from pyspark.ml.linalg import SparseVector, Vector
from pyspark.ml.regression import LinearRegression, RandomForestRegressor
from pyspark.sql import SparkSession
from pyspark.sql import functions as F

RECORDED = pathlib.Path(__file__).with_suffix(".json")
# Without chance, each tree of a forest is the one that Spark grows.
FIXED = {"numTrees": 2, "bootstrap": False, "featureSubsetStrategy": "all", "minInstancesPerNode": 12, "maxDepth": 4}
CLASS_METRICS = ("f1 accuracy weightedPrecision weightedRecall weightedTruePositiveRate weightedFalsePositiveRate weightedFMeasure "
                 "truePositiveRateByLabel falsePositiveRateByLabel precisionByLabel recallByLabel fMeasureByLabel logLoss hammingLoss")


def customers(spark, count=400):
    draw, rows = random.Random(7).random, []
    for number in range(count):
        age, calls, plan = round(18 + 60 * draw(), 1), int(9 * draw() ** 2), int(5 * draw() ** 1.5)
        risk = calls / 3 - age / 30 + plan % 2 + 3 * draw() - 1
        rows.append((number, age, calls, ["basic", "it's ${x}", "Plus", "über", "max"][plan], None if number % 4 == 1 else number % 3,
                     int(risk > 0.5), (risk > 0) + (risk > 1), 20 * risk + 50, 0.5 + number % 3, draw() < 0.3, 0.1))
    return spark.createDataFrame(rows, "id int, age double, calls int, plan string, region int, label int, tier int, spent double, "
                                       "weight double, paper boolean, fee double").coalesce(1)


def preparation():
    return [StringIndexer(inputCol="plan", outputCol="index"), OneHotEncoder(inputCol="index", outputCol="hot"),
            VectorAssembler(inputCols=["age", "calls", "hot", "paper"], outputCol="features"),
            VectorAssembler(inputCols=["age", "calls", "index", "fee"], outputCol="indexed")]


def prepared(spark):
    rows = customers(spark)
    return Pipeline(stages=preparation()).fit(rows).transform(rows).cache()


def plain(value):
    if isinstance(value, SparseVector):
        return ["sparse", value.size, value.indices.tolist(), value.values.tolist()]
    if isinstance(value, Vector) or hasattr(value, "numRows"):
        return value.toArray().tolist()
    if hasattr(value, "collect"):
        return plain(value.limit(4).collect())
    return [plain(item) for item in value] if isinstance(value, (list, tuple)) else value


def stage(kind, members="", summary="", **params):
    """The columns that a stage adds, and members of its model."""
    def run(rows):
        model = Pipeline(stages=[kind()._set(**params)]).fit(rows).stages[0]
        result = model.transform(rows)
        added = result.schema.fields[len(rows.columns):]
        return {"columns": [[field.name, field.dataType.simpleString(), field.metadata] for field in added],
                "rows": plain(result.orderBy("id").select([field.name for field in added])),
                **{name: plain(getattr(model, name)) for name in members.split()},
                **{name: plain(getattr(model.summary, name)) for name in summary.split()}}
    return run


def logistic(**params):
    return stage(LogisticRegression, "coefficientMatrix interceptVector numClasses numFeatures", **params)


def linear(**params):
    return stage(LinearRegression, "coefficients intercept", labelCol="spent", **params)


def forest(kind=RandomForestClassifier, **params):
    return stage(kind, "featureImportances totalNumNodes getNumTrees treeWeights", **{**FIXED, "featuresCol": "indexed", **params})


def metrics(kind, names, **params):
    def run(rows):
        share = F.col("age") / 200
        scored = rows.withColumns({"prediction": (F.col("calls") % 4).cast("double"),
                                   "rawPrediction": array_to_vector(F.array(share, F.round(F.col("calls") - F.col("age") / 9, 1))),
                                   "probability": array_to_vector(F.array(share, share, 1 - 2 * share))})
        evaluators = {name: kind(metricName=name, **params) for name in names.split()}
        return {name: [evaluator.evaluate(scored), evaluator.isLargerBetter()] for name, evaluator in evaluators.items()}
    return run


CASES = {
    "vectors": lambda rows: plain(rows.orderBy("id").select(F.col("features").cast("string"), F.col("indexed").cast("string"),
                                                            vector_to_array("features"), vector_to_array("indexed", "float32")[0])),
    "assemble": stage(VectorAssembler, inputCols=["index", "features", "hot"], outputCol="x"),
    **{f"assemble {way}": stage(VectorAssembler, inputCols=["region", "hot", "paper"], outputCol="x", handleInvalid=way)
       for way in ("skip", "keep")},
    **{f"index {order}": stage(StringIndexer, "labelsArray", inputCols=["plan", "region", "weight"], outputCols=["x", "y", "z"],
                               stringOrderType=order, handleInvalid=way)
       for order, way in (("frequencyDesc", "keep"), ("frequencyAsc", "skip"), ("alphabetDesc", "keep"), ("alphabetAsc", "skip"))},
    "labels": stage(IndexToString, inputCol="index", outputCol="x"),
    **{f"encode {way} {drops}": stage(OneHotEncoder, "categorySizes", inputCols=["index", "tier"], outputCols=["x", "y"],
                                      handleInvalid=way, dropLast=drops) for way in ("keep", "error") for drops in (True, False)},
    "scale": stage(StandardScaler, "mean std", inputCol="features", outputCol="x"),
    "scale and center": stage(StandardScaler, "mean std", inputCol="indexed", outputCol="x", withMean=True),
    "center": stage(StandardScaler, inputCol="features", outputCol="x", withMean=True, withStd=False),
    "logistic": logistic(summary="areaUnderROC accuracy roc pr fMeasureByThreshold precisionByLabel labels weightedRecall"),
    "logistic stopped": logistic(maxIter=3, threshold=0.2, featuresCol="indexed", summary="objectiveHistory totalIterations"),
    "logistic ridge": logistic(maxIter=5, regParam=0.1, standardization=False, fitIntercept=False, weightCol="weight"),
    "logistic elastic": logistic(maxIter=5, regParam=0.05, elasticNetParam=0.8, rawPredictionCol=""),
    "logistic classes": logistic(maxIter=5, labelCol="tier", thresholds=[0.6, 0.1, 0.3]),
    "linear": linear(summary="r2 r2adj rootMeanSquaredError explainedVariance numInstances degreesOfFreedom residuals totalIterations"),
    "linear singular": linear(featuresCol="indexed"),
    "linear ridge": linear(regParam=2.0, weightCol="weight", standardization=False, fitIntercept=False, summary="r2"),
    "linear elastic": linear(maxIter=4, regParam=0.9, elasticNetParam=0.8, summary="objectiveHistory"),
    "linear l-bfgs": linear(maxIter=4, regParam=2.0, solver="l-bfgs", weightCol="weight", summary="objectiveHistory"),
    "forest": forest(summary="accuracy areaUnderROC"),
    "forest entropy": forest(impurity="entropy", maxBins=8, minInfoGain=0.03, featuresCol="features", thresholds=[0.8, 0.2]),
    "forest classes": forest(labelCol="tier", weightCol="weight", minWeightFractionPerNode=0.06),
    "forest ordered classes": forest(labelCol="tier", maxBins=6),
    "forest regression": forest(RandomForestRegressor, labelCol="spent"),
    "areas": metrics(BinaryClassificationEvaluator, "areaUnderROC areaUnderPR"),
    "areas in bins": metrics(BinaryClassificationEvaluator, "areaUnderROC areaUnderPR", numBins=7, weightCol="weight"),
    "areas of one class": metrics(BinaryClassificationEvaluator, "areaUnderROC areaUnderPR", labelCol="age", rawPredictionCol="prediction"),
    "areas of the other": metrics(BinaryClassificationEvaluator, "areaUnderROC areaUnderPR", labelCol="fee", numBins=0),
    "classes": metrics(MulticlassClassificationEvaluator, CLASS_METRICS, labelCol="tier", weightCol="weight", metricLabel=1.0, beta=2.0),
    "errors": metrics(RegressionEvaluator, "rmse mse r2 mae var", labelCol="spent", weightCol="weight"),
    "errors through the origin": metrics(RegressionEvaluator, "r2", labelCol="tier", throughOrigin=True),
}

if __name__ == "__main__":
    table = prepared(SparkSession.builder.master("local[1]").config("spark.ui.enabled", "false").getOrCreate())
    lines = [f"{json.dumps(name)}: {json.dumps(case(table))}" for name, case in CASES.items()]
    RECORDED.write_text("{\n" + ",\n".join(lines) + "\n}\n")
