"""Cached data frames, random values and sorted rows are the same at each read."""
import uuid

import pyarrow as pa
from pyspark.sql import Window
from pyspark.sql import functions as F


def rows(frame):
    return sorted(map(tuple, frame.collect()))


def test_cached_rows_stay_until_their_table_is_written(shared_spark):
    spark = shared_spark
    spark.range(3).write.saveAsTable("t")
    keyed = spark.table("t").withColumn("key", F.expr("uuid()"))
    keyed.createTempView("before")
    keyed.cache().createTempView("after")
    first = rows(keyed)
    keyed.write.saveAsTable("other")
    same = [keyed.withColumn("n", F.lit(1)).drop("n"), *map(spark.table, ("before", "after", "other"))]
    assert [rows(frame) for frame in same] == [first] * 4
    assert keyed.join(keyed.select("key"), "key").count() == 3
    spark.sql("INSERT INTO t VALUES (3)")
    second = rows(spark.table("after"))
    assert len(second) == 4 and rows(keyed) == second
    keyed.unpersist()
    assert rows(keyed) != second and rows(spark.table("after")) != rows(spark.table("after"))


def test_cached_files_may_go_and_are_read_again_after_a_write(spark, tmp_path):
    spark.range(2).write.parquet("in")
    frame = spark.read.parquet("in").cache()
    doubled = frame.select((F.col("id") * 2).alias("n")).cache()
    assert doubled.count() == 2
    spark.range(2, 3).write.mode("append").parquet("in")
    assert doubled.count() == 3
    (tmp_path / "in").rename(tmp_path / "done")
    assert rows(frame.withColumn("id", frame.id * 2)) == rows(doubled) == [(0,), (2,), (4,)]
    assert doubled.orderBy(F.desc("id")).first().n == 4


def test_cache_table_keeps_more_rows_than_stay_in_memory(spark):
    def digest():
        return spark.sql("SELECT count(*), min(key), max(at) FROM v").first()

    spark.sql("CACHE TABLE v AS SELECT id, uuid() AS key, now() AS at FROM range(40000)")
    first = digest()
    assert spark.catalog.isCached("v") and first == digest() and first[0] == 40000
    spark.catalog.refreshTable("v")
    assert first != digest() == digest()
    spark.sql("UNCACHE TABLE v")
    assert not spark.catalog.isCached("v") and digest() != digest()
    spark.table("v").cache()
    assert digest() == digest()
    spark.sql("CREATE OR REPLACE TEMP VIEW v AS SELECT 1 AS key, 2 AS at")
    assert tuple(digest()) == (1, 1, 2)


def test_random_values_belong_to_their_rows(spark):
    shuffled = spark.range(100).union(spark.range(100, 200)).distinct().withColumn("at", F.current_timestamp())
    for value in (F.rand(), F.randn(7), F.upper(F.expr("uuid()"))):
        for frame in (shuffled.withColumn("r", value).drop("at"), shuffled.select("id", value.alias("r"))):
            found = rows(frame)
            assert len({r for _, r in found}) == 200 and rows(frame.filter("id >= 150")) == found[150:]
    for frame in (shuffled.sample(0.5), shuffled.filter(F.rand() < 0.5), shuffled.orderBy(F.rand()).limit(50)):
        assert rows(frame.select("id")) == rows(frame.select("id")) != []
    one, other = (rows(part.select("id")) for part in shuffled.randomSplit([0.5, 0.5]))
    assert sorted(one + other) == [(n,) for n in range(200)]
    exploded = spark.range(1).withColumn("n", F.explode(F.array(F.lit(1), F.lit(2)))).withColumn("r", F.rand())
    assert len({row.r for row in exploded.collect()}) == 2
    assert [row.id for row in shuffled.orderBy(F.desc("id")).withColumn("r", F.rand()).take(2)] == [199, 198]


def test_a_sort_holds_for_the_steps_that_depend_on_order(spark):
    frame = spark.range(6).select((F.col("id") % 2).alias("k"), F.col("id").alias("v"), (-F.col("id")).alias("key"))
    for ordered in (frame.orderBy(F.desc("v")), frame.orderBy(F.col("key") + 1).drop("key"), frame.orderBy("key").cache()):
        assert rows(ordered.dropDuplicates(["k"]).select("v")) == [(4,), (5,)]
        odd = F.when(F.col("k") == 1, F.col("v"))
        assert rows(ordered.groupBy("k").agg(F.first("v"), F.last("v"), F.collect_list(odd))) == [(0, 4, 0, []), (1, 5, 1, [5, 3, 1])]
        numbered = ordered.withColumn("n", F.row_number().over(Window.orderBy(F.monotonically_increasing_id())))
        assert rows(numbered.select("n", "v")) == [(n + 1, 5 - n) for n in range(6)]
    assert spark.sql("SELECT array_agg(string(id) ORDER BY id DESC) FROM range(3)").first()[0] == ["2", "1", "0"]
    for made in (frame, spark.createDataFrame([(1,)], "a int")):
        assert made.select(F.input_file_name()).first()[0] == ""


def test_ids_follow_row_numbers_over_a_constant(spark):
    letters = spark.createDataFrame([("c",), ("a",), ("b",)], "s string")
    for window in (Window.orderBy(F.lit(1)), Window.partitionBy(F.lit("x")).orderBy(F.lit("A"))):
        numbered = letters.withColumn("n", F.row_number().over(window)).withColumn("id", F.monotonically_increasing_id())
        assert rows(numbered) == [("a", 2, 1), ("b", 3, 2), ("c", 1, 0)]


def test_two_collects_of_a_small_join_or_aggregation_have_one_order(spark):
    for name, key in (("a", "id"), ("b", "id * 7 % 20000")):
        spark.sql(f"SELECT {key} AS k, string({key}) AS {name} FROM range(20000)").repartition(4).write.saveAsTable(name)
    joined = spark.table("a").join(spark.table("b"), "k")
    joined.createTempView("v")
    united, tied = joined.union(joined).join(spark.range(9).toDF("k"), "k", "left"), joined.orderBy(F.col("k") % 7)
    for frame in (joined, spark.table("v"), joined.groupBy("a").agg(F.max("b").alias("b")), united, tied):
        assert frame.select("a").toArrow()[0].equals(frame.select("b", "a").toArrow()[0])
    # Only the second selection needs this join.
    totals = spark.range(50).groupBy((49 - F.col("id")).alias("k")).count()
    outer = spark.range(100).join(totals, F.col("id") == F.col("k"), "left")
    outer.createTempView("w")
    for frame in (outer, spark.table("w")):
        assert frame.select("id").collect() == frame.select(F.coalesce("k", "id")).collect()


def test_seeds_give_sparks_values_in_each_partition_of_a_range(spark):
    def values(frame):
        return [row[0] for row in frame.collect()]

    frame, percent = spark.range(3, 23, 2, 3), (F.rand(5) * 100).cast("int")
    assert values(frame.sample(0.5, 11)) == [3, 5, 7, 9, 15, 19]
    assert values(frame.select((-frame.id).alias("k")).select(percent)) == [2, 9, 77, 7, 73, 48, 28, 45, 76, 66]
    assert values(frame.where("id % 3 > 0").select(percent)) == [2, 9, 7, 73, 28, 45]
    ids = frame.select(F.monotonically_increasing_id() + 1)
    assert ids.columns == ["(monotonically_increasing_id() + 1)"] and values(ids)[2:7] == [3, 2**33 + 1, 2**33 + 2, 2**33 + 3, 2**34 + 1]
    assert rows(spark.range(0, 3000, 1, 1).sample(True, 2.0, -5).agg(F.count("id"), F.sum("id"))) == [(5922, 8796949)]


def test_a_subquery_sees_the_rows_that_a_map_function_has_given(shared_spark):
    def keys(batches):
        for batch in batches:
            yield pa.record_batch({"key": [uuid.uuid4().hex for _ in range(batch.num_rows)]})

    shared_spark.range(5).mapInArrow(keys, "key string").createTempView("keyed")
    both = "SELECT key = copy FROM keyed, LATERAL (SELECT key AS copy UNION ALL SELECT '')"
    assert rows(shared_spark.sql(both)) == [(False,)] * 5 + [(True,)] * 5


def test_a_small_cross_join_has_the_order_of_its_left_side(spark):
    days, shops = spark.createDataFrame([(n,) for n in range(40)], "day int"), spark.createDataFrame([(7,), (8,)], "shop int")
    assert days.crossJoin(shops).collect() == [(day, shop) for day in range(40) for shop in (7, 8)]


def test_a_nondeterministic_function_is_called_once_for_a_cte_and_for_coalesce(spark):
    spark.udf.register("new_key", F.udf(lambda _: uuid.uuid4().hex).asNondeterministic())
    twice = "WITH keyed AS (SELECT new_key(id) AS k FROM range(50)) SELECT count(*) FROM keyed JOIN keyed AS other USING (k)"
    assert rows(spark.sql(twice)) == [(50,)]
    sometimes = F.udf(lambda _: uuid.uuid4().int % 2 or None, "int").asNondeterministic()
    assert rows(spark.range(100).select(F.coalesce(sometimes("id"), F.lit(1)))) == [(1,)] * 100
