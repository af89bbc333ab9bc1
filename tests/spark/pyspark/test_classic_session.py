"""Sessions, contexts and errors behave as those of classic PySpark."""
import concurrent.futures
import os

import pandas
import pytest
from py4j.protocol import Py4JJavaError
from pyspark import SparkConf, SparkContext, SparkFiles
from pyspark.errors import AnalysisException, PySparkRuntimeError
from pyspark.errors.exceptions import captured
from pyspark.sql import Column, DataFrame, SparkSession, SQLContext
from pyspark.sql import functions as F

from lake_spark import settings


def test_every_way_to_a_session_gives_the_same_one(spark):
    context = spark.sparkContext
    assert SparkSession.builder.master("local[7]").enableHiveSupport().config("shop.day", 3).getOrCreate() is spark
    assert (spark.conf.get("shop.day"), spark.conf.get("spark.master"), context.defaultParallelism) == ("3", "local[2]", 2)
    assert SparkSession(context) is SparkSession.getActiveSession() is SQLContext(context).sparkSession is spark
    assert SparkContext.getOrCreate() is context
    with concurrent.futures.ThreadPoolExecutor() as threads:
        assert threads.submit(SparkSession.builder.getOrCreate).result() is spark
    with pytest.raises(ValueError, match="getOrCreate"):
        SparkContext()
    frame = SQLContext(context).sql("SELECT 1 AS n")
    assert isinstance(spark, SparkSession) and isinstance(frame, DataFrame) and isinstance(frame.n, Column)
    assert spark.sql("SELECT n, {word} FROM {frame}", frame=frame, word="it's").collect() == [(1, "it's")]


def test_a_new_session_has_its_own_views_and_stops_with_the_context(spark):
    spark.range(2).createTempView("pairs")
    spark.range(3).write.format("delta").saveAsTable("triples")
    other = spark.newSession()
    assert other.table("triples").count() == 3 and not other._jsparkSession.catalog().tableExists("pairs")
    process = spark.sparkContext._private_gateway.process
    spark.stop()
    assert process.poll() == 0 and SparkSession.getActiveSession() is None
    with pytest.raises(PySparkRuntimeError, match="was stopped"):
        other.range(1).count()
    with SparkSession(SparkContext(conf=SparkConf().setAppName("again").setMaster("local[1]"))) as again:
        spark.stop()
        assert (again.conf.get("spark.app.name"), again.table("triples").count()) == ("again", 3)


def test_a_gateway_that_was_ended_is_reported_at_once(spark):
    process = spark.sparkContext._private_gateway.process
    process.terminate()
    process.wait()
    with pytest.raises(PySparkRuntimeError, match="has ended"):
        spark.range(1).count()


def test_a_forked_child_neither_uses_nor_stops_the_session(spark):
    if (child := os.fork()) == 0:
        try:
            spark.stop()
            spark.range(1).count()
        except PySparkRuntimeError as error:
            os._exit("forked" not in str(error))
        finally:
            os._exit(2)
    assert os.waitpid(child, 0)[1] == 0
    assert spark.range(2).count() == 2


def test_errors_come_at_the_call_and_in_the_classic_class(spark):
    for call in (lambda: spark.read.parquet("absent"), lambda: spark.read.format("delta").load("absent"),
                 lambda: spark.table("absent"), lambda: spark.sql("SELECT * FROM absent"), lambda: spark.range(1)["absent"]):
        with pytest.raises(AnalysisException):
            call()
    assert not hasattr(spark.range(1), "absent")
    with pytest.raises(TypeError):
        spark.createDataFrame([(2.7,)], "n int")
    with open("broken.json", "w") as file:
        file.write("{oops\n")
    with pytest.raises(Py4JJavaError) as caught:
        spark.read.json("broken.json", "n int", mode="FAILFAST").collect()
    assert caught.value.java_exception.getMessage() == str(caught.value)


def test_nan_of_pandas_becomes_null_only_with_arrow(spark):
    readings = pandas.DataFrame({"value": [float("nan")], "at": pandas.to_datetime(["2026-03-01 12:00"])})
    for arrow, expected in ((False, "nan"), (True, "None")):
        spark.conf.set("spark.sql.execution.arrow.pyspark.enabled", arrow)
        assert [str(value) for value in spark.createDataFrame(readings).first()] == [expected, "2026-03-01 12:00:00"]


def test_a_relative_path_belongs_to_the_folder_of_its_call(spark, tmp_path):
    spark.range(2).write.parquet("rows")
    outer = spark.read.parquet("rows")
    os.mkdir("inner")
    os.chdir("inner")
    spark.range(5).write.parquet("rows")
    assert (outer.count(), spark.read.parquet(str(tmp_path / "inner/rows")).count()) == (2, 5)


def test_a_udf_has_broadcasts_added_files_and_accumulators(spark, tmp_path):
    context = spark.sparkContext
    (tmp_path / "unit.txt").write_text("kg")
    context.addFile("unit.txt")
    weights = context.broadcast({0: 12})
    label = F.udf(lambda key: f"{weights.value[key]} {open(SparkFiles.get('unit.txt')).read()}")
    assert spark.range(1).select(label("id")).first()[0] == "12 kg"
    total = context.accumulator(0)
    spark.range(4).foreach(lambda row: total.add(row.id))
    assert total.value == 6
    spark.range(5).select(F.udf(lambda key: total.add(key))("id")).collect()
    assert total.value == 16


def test_settings_come_from_the_host_the_file_the_variable_and_the_program(tmp_path, monkeypatch):
    (tmp_path / "spark-defaults.conf").write_text("# spark.z 1\nspark.a  file\nspark.b=file\nspark.c : file\n")
    monkeypatch.setenv("SPARK_CONF_DIR", str(tmp_path))
    monkeypatch.setenv("PYSPARK_SUBMIT_ARGS", "--conf spark.b=x=y --conf=spark.c=variable pyspark-shell")
    monkeypatch.setenv("TZ", "Asia/Tokyo")
    found = settings.application_settings({"spark.c": "program"})
    assert [found.get(f"spark.{key}") for key in ("a", "b", "c", "z", "sql.session.timeZone")] == ["file", "x=y", "program", None, "Asia/Tokyo"]


def test_statistics_count_null_as_zero(spark):
    frame = spark.createDataFrame([(1, 2), (2, 4), (3, None)], "a int, b int")
    assert (frame.stat.cov("a", "b"), frame.stat.corr("a", "b")) == pytest.approx((-1, -0.5))


def test_a_delta_table_is_not_read_as_parquet(spark):
    spark.sql("SELECT 1 AS id, 2 AS k").write.format("delta").partitionBy("k").save("lake/t")
    for path in ("lake/t", "lake/t/k=2", "lake/*/*/*.parquet"):
        with pytest.raises(Exception, match="Delta table"):
            spark.read.parquet(path)
    with pytest.raises(Exception, match="Delta table"):
        spark.sql("SELECT * FROM parquet.`lake/t`")
    assert spark.read.parquet(*spark.read.format("delta").load("lake/t").inputFiles()).count() == 1


def test_an_error_is_caught_by_the_class_that_classic_tracebacks_name(spark):
    with pytest.raises(captured.AnalysisException):
        spark.table("missing")


def test_the_status_tracker_has_the_jobs_of_a_group(spark):
    spark.sparkContext.setJobGroup("load", "")
    spark.range(1).collect()
    tracker = spark.sparkContext.statusTracker()
    assert [tracker.getJobInfo(job).status for job in tracker.getJobIdsForGroup("load")] == ["SUCCEEDED"]
    assert tracker.getActiveJobsIds() == tracker.getJobIdsForGroup("other") == []


def test_a_user_defined_type_is_not_written_into_a_table(spark, tmp_path):
    from test_classic_functions import Point

    writer = spark.createDataFrame([(Point(1, 2),)]).write
    for write in (lambda: writer.saveAsTable("points"), lambda: writer.save("points", "delta")):
        with pytest.raises(NotImplementedError, match="user-defined type"):
            write()
    spark.createDataFrame([(Point(1, 2),)]).selectExpr("array(_1) AS points").createTempView("points")
    for kind in ("parquet", "json"):
        with pytest.raises(captured.AnalysisException, match="user-defined type"):
            spark.sql(f"CREATE TABLE t USING {kind} LOCATION '{tmp_path / kind}' AS SELECT * FROM points")
        assert not (tmp_path / kind).exists()
