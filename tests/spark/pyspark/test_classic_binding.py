"""A data frame keeps the views and the variables of UDFs that it was made with."""
import uuid

import pyspark
import pytest
from delta.tables import DeltaTable
from pyspark.errors import AnalysisException
from pyspark.sql import functions as F


def values(*frames):
    return [row[0] for frame in frames for row in frame.collect()]


def test_a_loop_may_use_one_name_for_its_views(spark):
    frames = []
    for day in range(3):
        spark.createDataFrame([(day,)], "id int").createOrReplaceTempView("Staged")
        frames += [spark.sql("WITH a AS (SELECT staged.id FROM staged) SELECT id + :n AS id FROM a;", {"n": 10}), spark.table("staged")]
    both = spark.sql("SELECT s.id FROM staged s, {other} o", other=frames[1])
    assert spark.catalog.dropTempView("staged") and not spark.catalog.tableExists("staged")
    assert values(*frames, both) == [10, 0, 11, 1, 12, 2, 2]
    assert values(frames[0].join(frames[2], frames[0].id < frames[2].id).select(frames[2].id)) == [11]
    frames[0].union(frames[2]).write.format("delta").saveAsTable("days")
    assert sorted(values(spark.table("days"))) == [10, 11]


def test_a_view_may_be_made_from_the_one_that_it_replaces(spark):
    spark.range(1).createTempView("v")
    for _ in range(6):
        spark.sql("SELECT id + 1 AS id FROM v").createOrReplaceTempView("v")
    with pytest.raises(AnalysisException):
        spark.range(1).createTempView("v")
    assert values(spark.table("v")) == [6]


def test_only_views_in_sql_follow_the_views_that_they_read(spark):
    spark.range(3).createTempView("v")
    spark.table("v").where("id > 1").createTempView("of_frame")
    spark.sql("-- the largest\nCREATE TEMP VIEW of_text AS SELECT max(id) AS id FROM v;")
    earlier, ordered = spark.table("of_text"), spark.sql("SELECT id FROM v ORDER BY id DESC")
    spark.sql("CREATE OR REPLACE TEMP VIEW v AS SELECT 7L AS id")
    later = spark.table("of_text")
    spark.sql("DROP VIEW IF EXISTS of_text")
    assert values(spark.table("of_frame"), earlier, later) == [2, 2, 7]
    assert values(ordered) == [2, 1, 0]


def test_cached_rows_and_names_of_with_outlive_a_view(spark):
    spark.range(1).createTempView("v")
    cached = spark.sql("SELECT uuid() AS key FROM v").cache()
    derived = cached.select(F.concat(cached.key, F.expr("uuid()"))).cache()
    frames = [cached, derived, cached.select(cached.key), spark.sql("WITH v AS (SELECT 4 AS n) SELECT * FROM v")]
    before = values(*frames)
    cached.createOrReplaceTempView("v")
    assert values(*frames, spark.table("v")) == [*before, before[0]]
    cached.unpersist()


def test_udfs_of_a_loop_keep_their_variables(spark):
    frames = []
    for rate in (2, 3):
        frames.append(spark.range(1, 2).select(F.udf(lambda n: n * rate, "long")("id")))  # noqa: B023
        frames.append(spark.range(1, 2).mapInPandas(lambda parts: (part * rate for part in parts), "id long"))  # noqa: B023
    assert values(*frames) == [2, 2, 3, 3]


@pytest.mark.skipif(pyspark.__version__.startswith("3."), reason="PySpark 3 always has its JAR files")
def test_frames_are_compared_without_jar_files(spark):
    from pyspark.testing import assertDataFrameEqual

    assertDataFrameEqual(spark.range(2), spark.range(2))
    with pytest.raises(AssertionError):
        assertDataFrameEqual(spark.range(2), spark.range(3))


def test_frames_keep_their_schema(spark):
    for number, name in enumerate("ab"):
        spark.sql(f"CREATE DATABASE {name}")
        spark.sql(f"CREATE TABLE {name}.t AS SELECT {number} AS n")
    spark.sql("USE a")
    frames = [spark.table("t"), spark.sql("SELECT t.n FROM t"), spark.sql("SELECT t.n + o.n FROM t, b.t o")]
    frames[0].createTempView("v")
    spark.sql("USE b")
    later = spark.sql("SELECT t.n + v.n FROM t, v")
    assert values(*frames, later) == [0, 0, 1, 1]
    spark.catalog.setCurrentDatabase("a")
    assert values(later) == [1]


def test_a_replaced_global_view_is_refused(spark):
    spark.range(1).createGlobalTempView("g")
    old = spark.table("global_temp.g")
    spark.range(2).createOrReplaceGlobalTempView("g")
    assert values(spark.table("global_temp.g")) == [0, 1]
    with pytest.raises(Exception, match="was replaced"):
        old.collect()


def test_frames_keep_their_lists(spark):
    frame, names = spark.createDataFrame([(1, None), (1, 2)], "id int, a int"), ["id"]
    made = [frame.dropDuplicates(names), frame.dropna(subset=names), frame.join(frame, names)]
    names[0] = "a"
    assert [each.count() for each in made] == [1, 2, 4]


def test_a_view_may_have_a_name_in_backticks(spark):
    spark.range(1).createOrReplaceTempView("`load-1`")
    spark.range(1, 2).createOrReplaceGlobalTempView("`load-1`")
    assert values(spark.sql("SELECT * FROM `load-1`"), spark.table("`load-1`"), spark.table("global_temp.`load-1`")) == [0, 0, 1]
    assert spark.catalog.dropTempView("load-1") and spark.catalog.dropGlobalTempView("load-1")
    assert not spark.catalog.tableExists("`load-1`")


def test_calls_of_the_catalog_take_a_schema_with_and_without_backticks(spark):
    spark.sql("CREATE SCHEMA `a-b`")
    spark.sql("CREATE TABLE `a-b`.t (a INT) USING delta")
    for name in ("a-b", "`a-b`"):
        assert spark.catalog.databaseExists(name)
        assert [table.name for table in spark.catalog.listTables(name) if not table.isTemporary] == ["t"]


@pytest.mark.parametrize("by_name", [False, True])
def test_a_read_keeps_the_columns_that_its_table_had(spark, tmp_path, by_name):
    spark.sql(f"CREATE TABLE t USING delta LOCATION '{tmp_path}/t' AS SELECT 1 AS id, 'a' AS v")
    old = spark.table("t") if by_name else spark.read.load(f"{tmp_path}/t", "delta")
    spark.sql("ALTER TABLE t ADD COLUMNS (x STRING AFTER id)")
    spark.sql("INSERT INTO t VALUES (2, 'new', 'b')")
    assert sorted(old.collect()) == [(1, "a"), (2, "b")]
    assert values(old.where(old.id == 2).select(F.to_json(F.struct("*")))) == ['{"id":2,"v":"b"}']
    spark.range(1).write.saveAsTable("t", "delta", "overwrite", overwriteSchema=True)
    with pytest.raises(AnalysisException, match="DELTA_SCHEMA_CHANGE_SINCE_ANALYSIS"):
        old.collect()


def test_a_step_keeps_the_function_that_had_the_name(spark):
    rows, queries = spark.range(1), []
    for number in (1, 2, 3):
        spark.udf.register("shifted", lambda value, number=number: value + number, "long")
        rows = rows.withColumn(f"text{number}", F.expr("SHIFTED(id)")).withColumn(f"call{number}", F.call_udf("shifted", "id"))
        queries.append(spark.sql("SELECT shifted(10)"))
    assert rows.collect() == [(0, 1, 1, 2, 2, 3, 3)]
    assert [query.first().asDict() for query in queries] == [{"shifted(10)": total} for total in (11, 12, 13)]
    assert [query.collect() for query in queries] == [[(11,)], [(12,)], [(13,)]]


def test_a_query_keeps_its_function_when_its_view_is_replaced(spark):
    rows = spark.range(1)
    for number in (1, 2):
        spark.udf.register("shifted", lambda value, number=number: value + number, "long")
        rows.createOrReplaceTempView("v")
        rows = spark.sql("SELECT shifted(id) AS id FROM v")
    assert values(rows) == [3]


def test_the_clauses_of_a_merge_call_a_later_function_than_its_source(spark):
    spark.range(1).withColumn("n", F.col("id")).write.save("numbers", "delta")
    spark.udf.register("shifted", lambda value: value + 1, "long")
    source = spark.range(1).selectExpr("id", "shifted(id) AS n").alias("s")
    spark.udf.register("shifted", lambda value: value + 10, "long")
    DeltaTable.forPath(spark, "numbers").alias("t").merge(source, "t.id = s.id").whenMatchedUpdate(set={"n": "shifted(s.n)"}).execute()
    assert spark.read.load("numbers", "delta").collect() == [(0, 11)]


def test_caches_and_views_of_data_frames_keep_their_function(spark):
    spark.udf.register("shifted", lambda value: value + 1, "long")
    cached, filled = (spark.range(number, number + 1).selectExpr("shifted(id)").cache() for number in (0, 100))
    assert values(filled) == [101]
    spark.range(1).selectExpr("shifted(id) AS id").createTempView("of_frame")
    spark.sql("SELECT shifted(0)").createTempView("of_query")
    spark.sql("CREATE TEMP VIEW of_text AS SELECT shifted(0)")
    spark.udf.register("shifted", lambda value: value + 10, "long")
    assert values(cached, filled, *map(spark.table, ["of_frame", "of_query", "of_text"])) == [1, 101, 1, 1, 10]
    assert cached.columns == ["shifted(id)"] and spark.table("of_query").columns == ["shifted(0)"]
    spark.catalog.clearCache()


def test_a_view_with_a_registered_function_reads_a_later_cache(spark):
    spark.udf.register("new_key", F.udf(lambda: str(uuid.uuid4())).asNondeterministic())
    keys = spark.range(1).selectExpr("new_key() AS key")
    keys.createTempView("keys")
    assert values(keys.cache()) == values(spark.table("keys"))
    keys.unpersist()


def test_a_query_keeps_the_table_function_that_had_the_name(spark):
    queries = []
    for number in (1, 2):
        class Constant:
            def eval(self, value=number):
                yield (value,)

        spark.udtf.register("constant", F.udtf(Constant, returnType="n int"))
        queries.append(spark.sql("SELECT * FROM constant()"))
    assert values(*queries) == [1, 2]
