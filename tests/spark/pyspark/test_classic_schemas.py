"""Schemas say NOT NULL where Spark's do, because the tests of pipelines compare them.

These tests pass on Spark 3.5 and 4.2, too. tests/answers/twins has the single functions.
"""
import datetime

import pytest
from pyspark.sql import Window
from pyspark.sql import functions as F


def required(frame):
    return [field.name for field in frame.schema if not field.nullable]


@pytest.fixture
def orders(spark):
    return spark.createDataFrame([(1, 5, "x")], "id INT NOT NULL COMMENT 'key', units INT, note STRING")


def test_a_schema_in_ddl_keeps_not_null_and_comments(spark, orders):
    assert (required(orders), orders.schema["id"].metadata) == (["id"], {"comment": "key"})
    nested = spark.createDataFrame([((1,),)], "s STRUCT<a: INT NOT NULL>")
    assert not nested.schema["s"].dataType["a"].nullable
    with pytest.raises(ValueError, match="None"):
        spark.createDataFrame([(None,)], "id INT NOT NULL").collect()


def test_steps_keep_or_lose_not_null(spark, orders):
    other = spark.range(2).select(F.col("id").alias("key"))
    assert required(orders.fillna("none").filter("units > 0").distinct().orderBy("id").limit(1)) == ["id", "note"]
    assert [required(orders.union(rows)) for rows in (orders, orders.select("units", "id", "note"))] == [["id"], []]
    joined = {how: required(orders.join(other, orders.id == other.key, how)) for how in ("inner", "left", "right", "full", "anti")}
    assert joined == {"inner": ["id", "key"], "left": ["id"], "right": ["key"], "full": [], "anti": ["id"]}
    totals = [F.count("units").alias("n"), F.sum("id").alias("sum"), F.collect_list("units").alias("all")]
    assert required(orders.groupBy("id").agg(*totals)) == ["id", "n", "all"]
    assert required(orders.select(F.row_number().over(Window.orderBy("id")).alias("n"), F.lag("id").over(Window.orderBy("id")))) == ["n"]
    orders.select((F.col("id") + 1).alias("next"), (F.col("id") / 2).alias("half")).createOrReplaceTempView("computed")
    assert required(spark.table("computed")) == ["next"]


def test_parts_that_hold_null_say_so(spark):
    maps = spark.sql("SELECT map(1, CAST(NULL AS int)), map(1, 2, 3, 4)").schema
    assert [field.dataType.valueContainsNull for field in maps] == [True, False]
    one, other = spark.sql("SELECT named_struct('a', 1, 'b', 2) AS s"), spark.sql("SELECT named_struct('a', 1, 'c', 3) AS s")
    both = one.unionByName(other, allowMissingColumns=True)
    assert [field.nullable for field in both.schema["s"].dataType][1:] == [True, True]


def test_a_table_takes_null_in_a_column_that_its_first_rows_had_as_not_null(spark, orders, tmp_path):
    orders.select(F.coalesce("units", F.lit(0)).alias("units")).write.format("delta").save(str(tmp_path / "t"))
    spark.createDataFrame([(None,)], "units INT").write.format("delta").mode("append").save(str(tmp_path / "t"))
    assert spark.read.format("delta").load(str(tmp_path / "t")).filter("units IS NULL").count() == 1


def test_to_converts_among_numbers_and_among_times_and_makes_strings(spark):
    given = spark.sql("SELECT 2.5D AS a, DATE '2024-01-01' AS b, true AS c, NULL AS d, array(1) AS e")
    wanted = spark.createDataFrame([], "a int, b timestamp, c string, d date, e array<bigint>").schema
    assert given.to(wanted).collect() == [(2, datetime.datetime(2024, 1, 1), "true", None, [1])]


def test_an_empty_text_is_a_schema_without_columns(spark):
    nothing = spark.createDataFrame([], "")
    assert (nothing.columns, nothing.count()) == ([], 0)


def test_generators_of_several_columns_keep_not_null(spark):
    frame = spark.createDataFrame([("a,b", 1, None)], "s string NOT NULL, k int NOT NULL, n int")

    def nullable(result):
        return [field.nullable for field in result.schema]

    assert nullable(frame.select(F.posexplode(F.split("s", ",")))) == [False, False]
    assert nullable(frame.select(F.posexplode(F.array("k", "n")))) == [False, True]
    assert nullable(frame.select(F.posexplode_outer(F.split("s", ",")))) == [True, True]
    assert nullable(frame.unpivot("s", ["k"], "name", "value")) == [False, False, False]
    assert nullable(frame.unpivot("s", ["k", "n"], "name", "value")) == [False, False, True]
