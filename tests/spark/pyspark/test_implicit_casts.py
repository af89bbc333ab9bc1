"""Appends to a named Delta table cast their values from Delta Lake for Spark 4.2 on. The answers are those of Spark 3.5 and 4.2."""
import pyspark
import pytest
from pyspark.errors import PySparkException
from pyspark.sql import functions as F

CASTS_BY_DEFAULT = not pyspark.__version__.startswith("3.")
SETTING = "spark.databricks.delta.dml.insert.dfByName.allowImplicitCasts"
WRITES = {"saveAsTable": lambda frame: frame.write.saveAsTable("t", "delta", "append"),
          "append": lambda frame: frame.writeTo("t").append(),
          "overwrite": lambda frame: frame.writeTo("t").overwrite(F.lit(True)),
          "overwritePartitions": lambda frame: frame.writeTo("t").overwritePartitions()}


@pytest.mark.parametrize("write", WRITES.values(), ids=WRITES)
def test_values_get_the_types_of_the_table(spark, write):
    spark.sql("CREATE TABLE t (a INT, s STRUCT<x: INT, y: INT>) USING delta")
    frame = spark.sql("SELECT named_struct('y', 1L, 'x', 2.5) AS s, 3.7D AS a")
    spark.conf.set(SETTING, "false")
    with pytest.raises(PySparkException, match="DELTA_FAILED_TO_MERGE_FIELDS"):
        write(frame)
    spark.conf.set(SETTING, "true")
    with pytest.raises(PySparkException, match="CAST_OVERFLOW"):
        write(spark.sql("SELECT 3000000000L AS a"))
    write(frame)
    assert spark.table("t").collect() == [(3, (2, 1))]


def test_only_a_write_without_casts_widens_small_integers(spark, tmp_path):
    spark.sql(f"CREATE TABLE t (a SMALLINT) USING delta LOCATION '{tmp_path}/t'")
    spark.sql("SELECT 1 AS a, 2 AS b").write.saveAsTable("t", "delta", "append", mergeSchema=True)
    assert spark.table("t").dtypes == [("a", "smallint" if CASTS_BY_DEFAULT else "int"), ("b", "int")]
    spark.sql("SELECT 1 AS a").write.save("t", "delta", "append", mergeSchema=True)
    assert spark.table("t").dtypes[0] == ("a", "int")


def test_an_overwrite_does_not_cast(spark):
    spark.sql("CREATE TABLE t (a INT) USING delta")
    with pytest.raises(PySparkException, match="DELTA_FAILED_TO_MERGE_FIELDS"):
        spark.sql("SELECT 3.7D AS a").write.saveAsTable("t", "delta", "overwrite")
