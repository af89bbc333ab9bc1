"""pyspark.ml. The expected numbers are Spark's: see ml_cases.py."""
import json
import os

import ml_cases
import pytest
from ml_cases import customers, preparation, prepared
from py4j.protocol import Py4JJavaError
from pyspark.errors import IllegalArgumentException
from pyspark.ml import Pipeline, PipelineModel, Transformer
from pyspark.ml.classification import GBTClassifier, LogisticRegression, RandomForestClassifier
from pyspark.ml.evaluation import BinaryClassificationEvaluator, RegressionEvaluator
from pyspark.ml.feature import OneHotEncoder, StandardScaler, StringIndexer, StringIndexerModel, VectorAssembler
from pyspark.ml.functions import vector_to_array
from pyspark.ml.linalg import Vectors, VectorUDT
from pyspark.ml.regression import LinearRegression
from pyspark.ml.stat import Correlation
from pyspark.ml.tuning import CrossValidator, CrossValidatorModel, ParamGridBuilder
from pyspark.mllib.evaluation import MulticlassMetrics
from pyspark.sql import functions as F


def near(value):
    if isinstance(value, dict):
        return {key: near(item) for key, item in value.items()}
    if isinstance(value, list):
        return [near(item) for item in value]
    return pytest.approx(value, rel=1e-6, abs=1e-9, nan_ok=True) if isinstance(value, float) else value


def test_stages_and_evaluators_give_the_numbers_of_spark(spark):
    rows, recorded = prepared(spark), json.loads(ml_cases.RECORDED.read_text())
    for name, case in ml_cases.CASES.items():
        assert case(rows) == near(recorded[name]), name


def test_a_churn_model_is_fitted_saved_and_scored_into_delta(spark, tmp_path):
    train, test = customers(spark).randomSplit([0.7, 0.3], seed=1)
    pipeline = Pipeline(stages=[*preparation(), StandardScaler(inputCol="features", outputCol="scaled"),
                                RandomForestClassifier(featuresCol="scaled", seed=3)])
    model = pipeline.fit(train)
    model.save("my models/churn")
    with pytest.raises(Py4JJavaError, match="already exists"):
        model.save("my models/churn")
    model.write().overwrite().save("my models/churn")
    with pytest.raises(ValueError, match="not MLWritable"):
        PipelineModel([type("Own", (Transformer,), {"_transform": None})()]).write().overwrite().save("my models/churn")
    assert os.listdir(tmp_path / "my models") == ["churn"]
    PipelineModel.load("my models/churn").transform(test).write.format("delta").save("scores")
    scores = spark.read.format("delta").load("scores").orderBy("id")
    assert scores.collect() == model.transform(test).orderBy("id").collect()
    assert BinaryClassificationEvaluator().evaluate(scores) > 0.8
    assert model.stages[-1].predictProbability(scores.first().scaled) == scores.first().probability


def test_a_forest_depends_on_its_seed_and_not_on_the_order_of_rows(spark):
    rows = prepared(spark)
    renamed = rows.orderBy("spent").select("label", F.col("features").alias("features"))
    one, same, other = (RandomForestClassifier(seed=seed).fit(frame).toDebugString.partition("\n")[2]
                        for seed, frame in ((1, rows), (1, renamed), (2, rows)))
    assert one == same != other


def test_vectors_are_vectors_wherever_they_go(spark, capsys):
    vectors = [Vectors.dense(1, 0.5), Vectors.sparse(2, {1: 1e-5}), None]
    rows = spark.createDataFrame(list(enumerate(vectors)), ["id", "v"])
    rows.write.parquet("plain")
    assert [row.v for row in spark.read.parquet("plain").orderBy("id").collect()] == rows.toPandas().v.tolist() == vectors
    spark.createDataFrame(rows.toPandas()).show()
    rows.printSchema()
    printed = capsys.readouterr().out
    assert "[1.0,0.5]|" in printed and "|(2,[1],[1.0E-5])|" in printed and "v: vector (nullable = true)" in printed
    second = F.udf(lambda vector: Vectors.dense(vector[1]), VectorUDT())
    assert [row[0] for row in rows.dropna().select(vector_to_array(second("v"))[0]).collect()] == [0.5, 1e-5]


def test_a_model_never_sees_rows_that_were_dropped_before_it(spark):
    customers(spark).write.format("delta").save("customers")
    rows = spark.read.format("delta").load("customers").dropna()
    model = Pipeline(stages=[VectorAssembler(inputCols=["region", "calls"], outputCol="features"), LinearRegression()]).fit(rows)
    assert model.transform(rows).where("prediction > -9").count() == 300


def test_a_pipeline_may_have_two_stages_for_each_of_many_columns(spark):
    stages = [StringIndexerModel.from_labels(["2", "1"], "id", "known", "skip")]
    encoder = OneHotEncoder(inputCol="id").fit(spark.range(2))
    for at in range(20):
        stages += [StringIndexerModel.from_labels(["1", "2"], "id", f"i{at}", "skip" if at % 2 else "error"),
                   encoder.copy().setInputCol(f"i{at}").setOutputCol(f"h{at}")]
    rows = PipelineModel(stages).transform(spark.range(4)).orderBy("id").collect()
    assert rows == [(1, 1, *[0, Vectors.dense(1)] * 20), (2, 0, *[1, Vectors.dense(0)] * 20)]


def test_columns_that_are_collected_apart_have_the_same_order(spark, tmp_path):
    (tmp_path / "in.csv").write_text("".join(f"{number},{'x' * 30}\n" for number in range(80_000)))
    rows = spark.read.csv("in.csv", "id int, text string")
    for frame in (rows, rows.randomSplit([0.8, 0.2])[0]):
        scored = VectorAssembler(inputCols=["id"], outputCol="v").transform(frame)
        ids = frame.select("id").toPandas().id
        for _ in range(2):
            assert (scored.select(vector_to_array("v")[0].alias("id")).toPandas().id == ids).all()


def test_a_validator_chooses_and_is_saved(spark):
    rows, line = prepared(spark), LinearRegression(labelCol="spent")
    grid = ParamGridBuilder().addGrid(line.regParam, [500.0, 0.1]).build()
    CrossValidator(estimator=line, estimatorParamMaps=grid, evaluator=RegressionEvaluator(labelCol="spent"), numFolds=2, seed=1,
                   parallelism=2).fit(rows).save("best")
    assert CrossValidatorModel.load("best").bestModel.getRegParam() == 0.1


def test_what_cannot_be_honoured_is_refused(spark):
    rows = prepared(spark)
    holes = VectorAssembler(inputCols=["region"], outputCol="x", handleInvalid="keep").transform(rows)
    for kind, words, call in [
        (NotImplementedError, "GBTClassifier is not supported", GBTClassifier),
        (NotImplementedError, "Correlation", lambda: Correlation.corr(rows, "features")),
        (NotImplementedError, "MulticlassMetrics", lambda: MulticlassMetrics(rows.rdd)),
        (NotImplementedError, "loss='huber'", lambda: LinearRegression(loss="huber").fit(rows)),
        (NotImplementedError, "lowerBounds", lambda: LogisticRegression(lowerBoundsOnIntercepts=Vectors.dense(0)).fit(rows)),
        (IllegalArgumentException, "maxDepth", lambda: RandomForestClassifier(maxDepth=31).fit(rows)),
        (IllegalArgumentException, "maxBins", lambda: RandomForestClassifier(maxBins=4, featuresCol="indexed").fit(rows)),
        (IllegalArgumentException, "string of column plan", lambda: VectorAssembler(inputCols=["plan"]).transform(rows)),
        (IllegalArgumentException, "nothing does not exist", lambda: StringIndexer(inputCol="nothing").fit(rows)),
        (IllegalArgumentException, "already exists", lambda: VectorAssembler(inputCols=["age"], outputCol="id").transform(rows)),
        (IllegalArgumentException, "no rows", lambda: LogisticRegression().fit(rows.limit(0))),
        (Py4JJavaError, "must be indices", lambda: OneHotEncoder(inputCol="age").fit(rows)),
        (Py4JJavaError, "Labels MUST", lambda: LogisticRegression(labelCol="weight").fit(rows)),
        (Py4JJavaError, "Labels MUST", lambda: LinearRegression(labelCol="region").fit(rows)),
        (Py4JJavaError, "NaN", lambda: LinearRegression(featuresCol="x").fit(holes)),
        (Py4JJavaError, "NaN", lambda: RandomForestClassifier(featuresCol="x").fit(holes)),
        (Py4JJavaError, "NULL in 'region'", lambda: VectorAssembler(inputCols=["region"]).transform(rows).collect()),
        (Py4JJavaError, "unseen label", lambda: StringIndexerModel.from_labels(["max"], "plan").transform(rows).collect()),
        (Py4JJavaError, "expected 7", lambda: LinearRegression().fit(rows).predict(Vectors.dense(1))),
        (Exception, "MUST NOT be Null", lambda: LinearRegression(weightCol="region").fit(rows)),
        (Exception, "is NULL", lambda: RegressionEvaluator(predictionCol="region").evaluate(rows)),
    ]:
        with pytest.raises(kind, match=words):
            call()


def test_an_index_keeps_its_categories_or_a_forest_warns(spark):
    rows = spark.sql("SELECT string(id % 3) AS shade, double(id % 2) AS label FROM range(12)")
    indexed = StringIndexer(inputCol="shade", outputCol="shade_index").fit(rows).transform(rows)
    indexed.createTempView("indexed")
    for frame in (spark.sql("SELECT shade_index AS x FROM indexed"), indexed.selectExpr("label + 1", "shade_index AS x"),
                  indexed.toDF("a", "b", "x"), indexed.localCheckpoint()):
        assert frame.schema[-1].metadata["ml_attr"]["vals"] == ["0", "1", "2"]
    indexed.write.parquet("indexed")
    assert spark.read.parquet("indexed").schema[-1].metadata["ml_attr"]["vals"] == ["0", "1", "2"]
    indexed.write.json("lines")
    vectors = VectorAssembler(inputCols=["shade_index"], outputCol="features").transform(spark.read.json("lines"))
    with pytest.warns(UserWarning, match="shade_index has lost"):
        RandomForestClassifier(numTrees=1).fit(vectors)
