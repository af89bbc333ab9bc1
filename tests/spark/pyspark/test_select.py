"""What the names in filters, sorts and aggregations of data frames mean. The answers are Spark's."""
import pytest
from pyspark.errors import AnalysisException
from pyspark.sql import functions as F


def sales(spark):
    return spark.createDataFrame([(1, "a", 30), (2, "a", 20), (3, "b", 10)], "id int, shop string, amount int")


def rows(frame):
    return [tuple(row) for row in frame.collect()]


def test_filters_and_sorts_find_columns_that_were_left_out(spark):
    frame = sales(spark)
    assert rows(frame.drop("shop").select("id").filter("shop = 'a'").sort("amount")) == [(2,), (1,)]
    assert rows(frame.withColumn("id", -frame.id).filter(frame.id > 2).select("id")) == [(-3,)]
    assert rows(frame.withColumn("id", -frame.id).select("amount").sort("id")) == [(10,), (20,), (30,)]
    assert rows(frame.select(F.explode(F.array("id", "amount"))).filter("shop = 'b'").sort(1)) == [(3,), (10,)]
    assert rows(frame.select("shop").distinct().filter("id > 0").sort("shop")) == [("a",), ("b",)]
    assert rows(frame.sort("id").select("shop").limit(2).filter("amount < 30")) == [("a",)]


def test_an_alias_or_a_group_hides_what_was_left_out(spark):
    for frame in (sales(spark).select("id").alias("s"), sales(spark).groupBy("id").count()):
        with pytest.raises(AnalysisException, match="UNRESOLVED_COLUMN"):
            frame.filter("amount > 0").collect()


def test_filters_and_sorts_aggregate_the_groups_before_them(spark):
    frame = sales(spark)
    assert rows(frame.groupBy("shop").count().filter(F.sum("amount") > 10)) == [("a", 2)]
    assert rows(frame.groupBy("shop").count().sort(F.min("amount"))) == [("b", 1), ("a", 2)]
    assert rows(frame.groupBy(frame.id % 2).count().sort(frame.id % 2)) == [(0, 1), (1, 2)]
    assert rows(frame.rollup("shop").count().sort(F.grouping_id(), "shop")) == [("a", 2), ("b", 1), (None, 3)]


def test_keys_are_columns_of_the_result(spark):
    frame = sales(spark)
    grouped = frame.groupBy(frame.id + 1, F.lit("x"), F.upper("shop").alias("s")).agg(F.sum(frame.amount + 1))
    assert grouped.columns == ["(id + 1)", "x", "s", "sum((amount + 1))"]
    assert rows(frame.cube(F.upper("shop").alias("shop")).count().sort("shop")) == [(None, 3), ("A", 2), ("B", 1)]
    pivoted = frame.groupBy((frame.id % 2).alias("odd")).pivot("shop").agg(F.sum("amount") + 1)
    assert rows(pivoted.sort("odd")) == [(0, 21, None), (1, 31, 11)]
