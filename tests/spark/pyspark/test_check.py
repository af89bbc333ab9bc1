"""`lake check`. A line with a comment must have one finding with those words, and no other line may have any."""
import json
import os

import pytest

PROGRAM = '''\
open("ran", "w").write("yes")
from pyspark.ml.clustering import KMeans, LDA
from pyspark.ml.regression import *
import pyspark.ml.classification as learners
from pyspark.mllib.evaluation import MulticlassMetrics
KMeans(k=3).setSeed(1).fit(df)  # pyspark.ml.clustering.KMeans
GBTRegressor()  # use RandomForestRegressor
learners.GBTClassificationModel.load("model")  # GBTClassificationModel
learners.RandomForestClassifier(numTrees=9, leafCol="", cacheNodeIds=True).fit(df, params=grid)
LinearRegression(loss=chosen).setMaxIter(3).setLoss("huber")  # loss='huber'
MulticlassMetrics(pairs)  # evaluators
ROOT = "hdfs://cluster"
spark.read.csv(f"{ROOT}/{day}", header=True)  # HDFS
reader = spark.read.option("skipRows", 2)  # set comment
reader.option("locale", chosen).csv("s3a://bucket/in")
df.write.format("hudi").save("out")  # 'hudi'
df.write.format(chosen).option("anything", 1).save(path)
df.write.bucketBy(4, "id").saveAsTable("t")
spark.read.jdbc("jdbc:sqlserver://host/db", "t")  # SQL Server
spark.readStream.format("kafka").option("subscribe", "t").load()
spark.readStream.format("kafka").option("kafka.auto.offset.reset", "earliest").load()  # startingOffsets
spark.readStream.format("socket").load()  # 'socket'
df.writeStream.foreachBatch(print).option("checkpointLocation", "c").start()
df.writeStream.option("checkpointLocation", "c").toTable("t")
spark.conf.set("spark.sql.legacy.sizeOfNull", False)  # array_size
spark.conf.set("spark.sql.legacy.negativeIndexInArrayInsert", True)
pairs = df.select(size("items")).rdd.map(tuple).cache()
pairs.saveAsTextFile("out")  # df.write.text()
pairs.toDF().sample(0.5)
spark.sparkContext.cancelJobGroup("a")  # interruptTag
spark._jvm.java.sql.DriverManager.getConnection(url)  # psycopg
spark._jvm.org.apache.log4j.LogManager.getLogger("a").info("b")
spark._jvm.org.apache.log4j.Level.toLevel("info")
dbutils.fs.mount("a", "b")  # s3a://
spark.udf.registerJavaFunction("f", "org.example.F")  # write it in Python
spark.readStream.option("startingVersion", 1).changes("t")  # stream(
self.spark.dataSource.register(Source)  # data source in Python
spark.read.json("in").select("a").zip(other)  # by a key
tf.data.Dataset.zip(config.dataSource, diff.changes(), current_path())
from pyspark.sql import functions as F
from pyspark.sql.functions import *
from pyspark.sql.functions import unix_nanos as nanos, expr
F.variant_set(F.col("v"), "$.a", expr("1"))  # variant_set
nanos("t")  # unix_nanos
current_path()  # no such SQL function
spark.tvf.sql_keywords()  # no such SQL function
from awsglue.context import GlueContext  # needs a JVM
import pydeequ.checks  # expectations
from .sedona import helper
builder.config("spark.jars.packages", "io.delta:delta-spark_2.12:3.2.0,com.amazon.deequ:deequ:2.0.7")  # deequ:2.0.7 is left out
builder.config("spark.jars", "/opt/mysql-connector-j-9.jar").config("spark.sql.extensions", "io.delta.sql.DeltaSparkSessionExtension")
builder.config("spark.extraListeners", "org.example.Lineage")  # org.example.Lineage
spark.sql("add jar /opt/a.jar")  # ADD JAR
spark.sql("CREATE TEMPORARY FUNCTION f AS 'org.example.F'")  # class of Java
spark.sql("CREATE FUNCTION f(a INT) RETURNS STRING RETURN (SELECT a AS `x`)")
df.write.format("binaryFile").save("out")  # write Parquet
sc = StandardScaler()
sc.fit(rows)
'''
EXPORT = "# Databricks notebook source\nx = 1\n# COMMAND ----------\n# MAGIC %scala  # Python or SQL\n"


@pytest.fixture
def check(run):
    return lambda *arguments: run(os.environ["LAKE_EXECUTABLE"], "check", *arguments)


@pytest.mark.parametrize("source", [PROGRAM, EXPORT, "x = 1\nx = = 2  # not checked\n"], ids=["program", "export", "broken"])
def test_findings_have_their_line_and_remedy_and_nothing_runs(check, tmp_path, source):
    (tmp_path / "json.py").write_text(source)
    result = check(".", "--output", "json")
    assert result.returncode == 2, result.stderr
    findings = json.loads(result.stdout)["findings"]
    expected = {number: line.partition("  # ")[2] for number, line in enumerate(source.splitlines(), 1) if "  # " in line}
    assert [finding["line"] for finding in findings] == list(expected)
    for finding in findings:
        assert expected[finding["line"]] in finding["message"]
    assert not (tmp_path / "ran").exists()


def test_notebooks_and_defaults_are_read(check, tmp_path):
    cells = [{"cell_type": "code", "source": [code]} for code in ("!ls\nrows = df.rdd", "%%time\nrows.cartesian(rows)")]
    (tmp_path / "a.ipynb").write_text(json.dumps({"cells": cells}))
    (tmp_path / "spark-defaults.conf").write_text("spark.driver.memory 2g\nspark.sql.legacy.anything true\n")
    places = [line.partition(": ")[0] for line in check(".").stdout.splitlines()[:-1]]
    assert places == ["a.ipynb:cell 2:2", "spark-defaults.conf:2"]


def test_only_a_project_that_was_read_passes(check, tmp_path):
    assert (check(".").returncode, check("job.py").returncode) == (3, 3)
    (tmp_path / "job.py").write_text("spark.read.json('in').write.format('delta').save('out')\n")
    assert check("job.py").returncode == 0


@pytest.mark.parametrize("call", ["spark.read.option('skipRows', 1).csv('in').collect()", "spark.range(1).rdd.cartesian(None)"])
def test_a_run_is_refused_in_the_same_words(check, spark, tmp_path, call):
    (tmp_path / "job.py").write_text(call)
    [finding] = json.loads(check("job.py", "--output", "json").stdout)["findings"]
    with pytest.raises(Exception, match="not supported") as refusal:
        eval(call, {"spark": spark})
    assert finding["message"] in str(refusal.value)


def test_what_a_run_that_publishes_together_cannot_take_back_is_a_warning(check, tmp_path):
    source = """import os, shutil
df.write.format("delta").mode("append").save("silver")
df.write.csv("out")  # allow_writes
df.writeStream.toTable("t")  # checkpoint
shutil.move("in/a.csv", "done")  # miss its input
dbutils.fs.mv("in", "done", True)  # allow_writes
open("watermark").read().replace("a", "b")
open("watermark", "w").write("1")  # watermark
"""
    (tmp_path / "job.py").write_text(source)
    assert json.loads(check("job.py", "--output", "json").stdout)["warnings"] == []
    result = check("job.py", "--publish", "together", "--output", "json")
    warnings = json.loads(result.stdout)["warnings"]
    assert result.returncode == 0 and [warning["line"] for warning in warnings] == [3, 4, 5, 6, 8]
    assert all(source.splitlines()[warning["line"] - 1].partition("  # ")[2] in warning["message"] for warning in warnings)
