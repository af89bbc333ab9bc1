"""RDDs of data frames, lists and files."""
import gzip
import operator

import pytest


def test_the_rows_of_a_data_frame_go_through_an_rdd_and_back(spark):
    stock = spark.createDataFrame([("nut", 2), ("bolt", 5), ("nut", 4)], "part string, n int")
    assert (stock.rdd.count(), stock.rdd.isEmpty(), stock.where("n > 9").rdd.isEmpty()) == (3, False, True)
    assert [frame.rdd.getNumPartitions() for frame in (stock.repartition(4, "part").select("n"), stock.repartition(4).coalesce(9))] == [4, 4]
    assert stock.rdd.reduceByKey(operator.add).sortByKey().toDF(["part", "n"]).collect() == [("bolt", 5), ("nut", 6)]
    assert stock.orderBy("n").rdd.values().zipWithIndex().collect() == [(2, 0), (4, 1), (5, 2)]
    assert stock.orderBy("n").toJSON().first() == '{"part":"nut","n":2}'
    assert spark.createDataFrame(spark.sparkContext.emptyRDD(), stock.schema).collect() == []
    with pytest.raises(NotImplementedError, match=r"df\.write\.text"):
        stock.rdd.saveAsTextFile("out")


def test_the_session_answers_while_rows_are_left_unread(spark):
    rows = spark.range(3_000_000).rdd.map(lambda row: row.id).toLocalIterator()
    next(rows)
    assert spark.range(2).count() == 2
    del rows
    assert spark.range(3).count() == 3


def test_functions_run_at_each_action_unless_cached_and_change_no_input(spark):
    context = spark.sparkContext
    calls = context.accumulator(0)
    popped = context.parallelize([[1], [2], [3]], 2).map(lambda items: calls.add(1) or items.pop())
    assert calls.value == 0
    assert (popped.glom().collect(), popped.sum(), calls.value) == ([[1], [2, 3]], 6, 6)
    assert (popped.cache().max(), popped.fold(1, operator.add), calls.value) == (3, 9, 9)
    with pytest.raises(Exception, match="StopIteration"):
        popped.map(lambda _: next(iter([]))).collect()


def test_strings_are_read_as_json_and_csv(spark, tmp_path):
    context = spark.sparkContext
    assert sorted(spark.read.option("multiLine", True).json(context.parallelize(['{\n"n": 1}', {"n": 2}])).collect()) == [(1,), (2,)]
    assert spark.read.json(context.emptyRDD()).count() == 0
    (tmp_path / "a.csv").write_text("n\r\n1\r\n")
    (tmp_path / "b.csv.gz").write_bytes(gzip.compress(b"n\n2"))
    assert sorted(spark.read.csv(context.textFile("*.{csv,gz}"), header=True).collect()) == [("1",), ("2",)]


def test_pairs_are_aggregated_and_joined(spark):
    pairs = spark.sparkContext.parallelize([("a", 1), ("b", 2), ("a", 3), ("a", 4)], 2)
    totals = pairs.aggregateByKey(10, operator.add, operator.add)
    assert totals.leftOuterJoin(spark.sparkContext.parallelize([("b", 0)])).collectAsMap() == {"a": (28, None), "b": (12, 0)}


def test_functions_of_an_rdd_know_their_partition(spark, tmp_path):
    from pyspark import TaskContext

    numbers = spark.sparkContext.parallelize(range(6), 3).map(lambda _: TaskContext.get().partitionId())
    assert numbers.collect() == numbers.cache().collect() == [0, 0, 1, 1, 2, 2]
    assert [TaskContext.get() for _ in numbers.toLocalIterator()] == [None] * 6
    assert spark.sparkContext.parallelize(["1", "2", "x"], 1).map(int).take(2) == [1, 2]
    spark.range(6).repartition(3).foreachPartition(lambda rows: (tmp_path / f"part-{TaskContext.get().partitionId()}").touch())
    assert sorted(path.name for path in tmp_path.glob("part-*")) == ["part-0", "part-1", "part-2"]


def test_a_udf_keeps_its_context_where_lake_spark_is_active(spark):
    from pyspark.sql.functions import udf

    @udf("boolean")
    def has_context(_):
        import lake_spark

        lake_spark.activate()
        from pyspark import TaskContext

        return TaskContext.get() is not None

    assert spark.range(1).select(has_context("id")).first()[0]
