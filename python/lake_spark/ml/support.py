"""Which classes and Params of `pyspark.ml` are served. A run and `lake check` both ask here. Pure."""
from __future__ import annotations

COLUMNS = "inputCol inputCols outputCol outputCols"
PREDICTOR = "featuresCol labelCol predictionCol weightCol"
CLASSIFIER = f"{PREDICTOR} rawPredictionCol probabilityCol thresholds"
FOREST = ("numTrees maxDepth maxBins minInstancesPerNode minWeightFractionPerNode minInfoGain impurity featureSubsetStrategy "
          "subsamplingRate bootstrap seed pruneTree")
LINEAR = "regParam elasticNetParam maxIter tol fitIntercept standardization"
EVALUATOR = "metricName labelCol weightCol"
# The Params that each class honours.
HONOURED = {
    "VectorAssembler": f"{COLUMNS} handleInvalid",
    "StringIndexer": f"{COLUMNS} handleInvalid stringOrderType",
    "Bucketizer": f"{COLUMNS} splits splitsArray handleInvalid",
    "IndexToString": f"{COLUMNS} labels",
    "OneHotEncoder": f"{COLUMNS} handleInvalid dropLast",
    "StandardScaler": f"{COLUMNS} withMean withStd",
    "RandomForestClassifier": f"{CLASSIFIER} {FOREST}",
    "RandomForestRegressor": f"{PREDICTOR} {FOREST}",
    "LogisticRegression": f"{CLASSIFIER} {LINEAR} threshold family",
    "LinearRegression": f"{PREDICTOR} {LINEAR} solver",
    "BinaryClassificationEvaluator": f"{EVALUATOR} rawPredictionCol numBins",
    "MulticlassClassificationEvaluator": f"{EVALUATOR} predictionCol probabilityCol metricLabel beta eps",
    "RegressionEvaluator": f"{EVALUATOR} predictionCol throughOrigin",
}
# The estimator of each model.
MODELS = {"RandomForestClassificationModel": "RandomForestClassifier", "RandomForestRegressionModel": "RandomForestRegressor",
          **{f"{name}Model": name for name in "StringIndexer OneHotEncoder StandardScaler LogisticRegression LinearRegression".split()}}
# `epsilon` belongs to a loss that is refused.
WITHOUT_EFFECT = "aggregationDepth maxBlockSizeInMB maxMemoryInMB cacheNodeIds checkpointInterval intermediateStorageLevel epsilon".split()
ONLY_VALUES = {"loss": "squaredError", "leafCol": ""}
# Modules whose other classes are refused. The rest of pyspark.ml is plain Python.
REMEDIES = {
    "classification": "use RandomForestClassifier or LogisticRegression",
    "regression": "use RandomForestRegressor or LinearRegression",
    "clustering": 'train a [[model]] of kind "kmeans" in a job',
    "feature": "compute the column with pyspark.sql.functions, and pass it to VectorAssembler",
    "evaluation": "compute the metric with df.agg()",
    "stat": "use df.stat or df.agg(), with vector_to_array()",
    **dict.fromkeys(("fpm", "recommendation", "image"), "use a library of Python on df.toPandas()"),
}
# Programs derive classes of their own from these.
BASE_CLASSES = ("Evaluator", "Classifier", "ClassificationModel", "ProbabilisticClassifier", "ProbabilisticClassificationModel",
                "Regressor", "RegressionModel")
# `lake check` has no PySpark to ask what `import *` brings. These are the usual ones among the refused classes.
STAR_IMPORTS = {
    "classification": "DecisionTreeClassifier GBTClassifier LinearSVC NaiveBayes MultilayerPerceptronClassifier OneVsRest FMClassifier",
    "regression": "DecisionTreeRegressor GBTRegressor GeneralizedLinearRegression IsotonicRegression AFTSurvivalRegression FMRegressor",
    "clustering": "KMeans BisectingKMeans GaussianMixture LDA",
    "feature": "Binarizer ChiSqSelector CountVectorizer HashingTF IDF Imputer MaxAbsScaler MinMaxScaler NGram Normalizer PCA "
               "QuantileDiscretizer RFormula RegexTokenizer RobustScaler SQLTransformer StopWordsRemover Tokenizer VectorIndexer Word2Vec",
    "evaluation": "ClusteringEvaluator RankingEvaluator", "stat": "ChiSquareTest Correlation Summarizer",
    "fpm": "FPGrowth PrefixSpan", "recommendation": "ALS",
}
MLLIB_REMEDY = "use pyspark.ml, and its evaluators or groupBy(label, prediction).count() for metrics"


def class_refusal(module: str, name: str) -> tuple[str, str] | None:
    """What is refused, and the remedy."""
    if module.startswith("pyspark.mllib."):
        return None if module == "pyspark.mllib.linalg" else (f"{module}.{name}", MLLIB_REMEDY)
    remedy = REMEDIES.get(module.removeprefix("pyspark.ml."))
    if remedy is None or name in HONOURED or name in MODELS or name in BASE_CLASSES:
        return None
    return f"{module}.{name}", remedy


def exported(module: str) -> list[str]:
    return [*HONOURED, *STAR_IMPORTS[module].split()] if module in STAR_IMPORTS else []


def param_refusal(owner: str, name: str, value: object) -> tuple[str, str] | None:
    """The same for a Param that is set. `value` is None where it is not known."""
    if name in HONOURED[MODELS.get(owner, owner)].split() or name in WITHOUT_EFFECT:
        return None
    if name not in ONLY_VALUES:
        return f"{name} of {owner}", "leave it unset"
    return None if value in (None, ONLY_VALUES[name]) else (f"{name}={value!r} of {owner}", "leave it unset")
