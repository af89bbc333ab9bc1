"""Names, subqueries, statistics and partitions of data frames, with the answers of Spark."""
import datetime
import functools
import sys
from decimal import Decimal

import pytest
from pyspark.errors import AnalysisException, PySparkException
from pyspark.sql import Window
from pyspark.sql import functions as F


def rows(frame):
    return sorted(map(tuple, frame.collect()), key=repr)


def test_columns_are_found_by_their_data_frames_and_aliases(spark):
    people = spark.createDataFrame([(1, None, "ann"), (2, 1, "bo")], "id int, boss int, `first name` string")
    pay = spark.createDataFrame([(2, 20), (3, 30)], "id int, amount int")
    assert rows(people.alias("a").join(pay.alias("b"), "id", "full").select("b.*")) == [(2, 20), (3, 30), (None, None)]
    assert rows(people.select("first name").filter(F.col("id") == 1)) == [("ann",)]
    assert rows(people.filter(F.expr("id = 1 OR id = 2") & F.col("boss").isNotNull()).select("id")) == [(2,)]
    joined = people.alias("p").join(pay, people.id + 1 == pay.id).withColumn("key", F.expr("uuid()"))
    for _ in range(2):
        assert rows(joined.select(pay.id, people.id, "p.first name")) == [(2, 1, "ann"), (3, 2, "bo")]
        with pytest.raises(AnalysisException) as failure:
            joined.select("id").collect()
        assert (failure.value.getErrorClass(), failure.value.getSqlState()) == ("AMBIGUOUS_REFERENCE", "42704")
        joined.cache()
    kept = people.join(pay, "id", "left").withColumn("key", F.expr("uuid()")).cache()
    assert rows(kept.filter(pay.id.isNull()).select("id")) == [(1,)]
    shifted = pay.withColumns({"id": pay.id + 1, "key": F.expr("uuid()")}).cache()
    assert rows(shifted.limit(9).filter(pay.id > 2).select("id")) == [(4,)] and rows(shifted.filter(pay.amount > 0)) == rows(shifted)
    with pytest.raises(AnalysisException):
        people.join(pay, people.id + 1 == pay.id, "left_semi").select(pay.id).collect()
    assert pay.withColumnsRenamed({"id": "a", "a": "b"}).columns == ["b", "amount"]
    assert spark.createDataFrame([(1, 2)], ["a", "a"]).toDF("b", " c").select(" c").first()[0] == 2
    unnamed = pay.select(F.sqrt(pay.id + 5), F.when(pay.id == 5, "x"), F.expr("amount*2"), F.udf(str)("id"), F.rand(7))
    assert unnamed.columns == ["SQRT((id + 5))", "CASE WHEN (id = 5) THEN x END", "(amount * 2)", "str(id)", "rand(7)"]


def test_an_error_names_the_line_of_the_program(shared_spark):
    with pytest.raises(AnalysisException, match=r"test_data_frames.py:\d+.*no column 'idd'.*did you mean 'id'") as failure:
        shared_spark.range(1).select(F.col("idd") + 1).collect()
    assert failure.value.getCondition() == "UNRESOLVED_COLUMN.WITH_SUGGESTION"


def test_an_error_names_the_line_of_its_step(spark):
    frame = spark.range(1)
    for step in (lambda: frame.join(frame, "idd"), lambda: frame.filter("idd > 0"), lambda: frame["idd"]):
        with pytest.raises(AnalysisException, match=rf"test_data_frames.py:{step.__code__.co_firstlineno}\b.*no column 'idd'"):
            step().distinct().collect()


def test_columns_of_other_data_frames(spark):
    people, teams = spark.createDataFrame([(1, "ann")], "id int, name string"), spark.sql("SELECT 1 AS id, 'hr' AS name")
    people.createTempView("people")
    assert people.drop(teams.name).columns == teams.drop(people["name"]).columns == ["id", "name"]
    for related in (people.filter("id > 0"), spark.table("people"), people.localCheckpoint()):
        assert people.drop(related.name).columns == related.drop(people.name).columns == ["id"]
    for wrong in (people.filter(people.id == teams.id), people.join(teams, people.name == teams.name, "left_anti").select(teams["*"])):
        with pytest.raises(AnalysisException, match="CANNOT_RESOLVE_DATAFRAME_COLUMN"):
            wrong.collect()


def test_a_table_after_a_comma_is_related(spark):
    spark.sql("SELECT 1 AS x").write.saveAsTable("before_comma")
    spark.sql("SELECT 2 AS y").write.saveAsTable("after_comma")
    assert spark.sql("SELECT * FROM before_comma, after_comma").drop(spark.table("after_comma").y).columns == ["x"]


def test_steps_lose_no_name_and_no_value(spark):
    frame = spark.sql("SELECT * FROM VALUES (1, 5), (1, NULL) AS v(k, n)")
    assert frame.select(F.udf(lambda a, b: a)("k", b=F.col("n") + 1), F.col("k").alias("b").cast("string")).columns == [
        "<lambda>(k, b => (n + 1))", "b"]
    assert rows(frame.na.fill({"n": "7"})) == [(1, 5), (1, 7)] and rows(frame.fillna("7", ["n"])) == rows(frame)
    assert frame.transpose().columns == ["key", "1", "1"] and set(frame.transpose().first()) == {"n", 5, None}
    with pytest.raises(AnalysisException, match="COLUMN_ALREADY_EXISTS"):
        frame.withColumns({"x": F.lit(1), "X": F.lit(2)}).collect()
    with pytest.raises(AnalysisException, match="REPLACE_NESTED_COLUMN"):
        frame.selectExpr("struct(n) AS s").replace(5, 1, "s.n").collect()
    for text in ("SELECT 1 AS a, 2 AS a, a + 1", "SELECT id AS a, -id AS a FROM range(2) ORDER BY a"):
        with pytest.raises(AnalysisException, match="'a' is ambiguous"):
            spark.sql(text).collect()
    assert spark.range(1, 100_001).approxQuantile("id", [0.25, 0.5, 0.75], 0) == [25_000, 50_000, 75_000]
    odd = frame.selectExpr("NULL AS v", "INTERVAL 1 DAY AS d", "k", "n AS k")
    kept = odd.localCheckpoint()
    assert kept.dtypes == [("v", "void"), ("d", "interval day"), ("k", "int"), ("k", "int")] and rows(kept) == rows(odd)
    names = spark.createDataFrame([("a",), ("A",)], "s string collate utf8_lcase")
    assert names.dtypes == [("s", "string collate UTF8_LCASE")] and names.to(names.schema).distinct().count() == 1
    for dropping in (F.from_json(F.lit("{}"), names.schema), F.udf(str, "string collate utf8_lcase")("k")):
        with pytest.raises(PySparkException, match="a collation in"):
            frame.select(dropping).collect()


def test_names_and_texts_that_spark_refuses_are_understood(spark):
    frame = spark.createDataFrame([(1, 2)] * 2, ["No. of items", "k"]).alias("f").withColumn("z", F.lit(3))
    assert rows(frame.select("No. of items", "f.z")) == [(1, 3)] * 2
    assert rows(frame.selectExpr("DISTINCT k, z")) == [(2, 3)]
    assert rows(spark.range(2).filter("t.id > 0").select("t.id", "t.*")) == [(1, 1)]
    assert spark.sql("SELECT 7%:x", {"x": F.expr("2 + 2 -- four")}).first()[0] == 3


def test_values_and_parameters_arrive_whole(spark):
    values = [Decimal("-1.25"), 1e-7, "it's \\", datetime.date(2026, 1, 31), datetime.datetime(2026, 1, 31, 1, 2, 3, 4),
              datetime.timedelta(days=2, microseconds=1), 1 << 40, [1, 2]]
    assert list(spark.range(1).select(*map(F.lit, values)).first()) == values
    assert list(spark.sql("SELECT " + ", ".join("?" * 7), values[:7]).first()) == values[:7]


def test_data_frames_are_subqueries(spark):
    outer, inner = spark.range(3).toDF("a"), spark.range(1, 4).toDF("b")
    below = inner.where(F.col("b") <= F.col("a").outer())
    assert rows(outer.select("a", below.select(F.count("*")).scalar(), below.exists())) == [(0, 0, False), (1, 1, True), (2, 2, True)]
    assert rows(outer.where(~F.col("a").isin(inner))) == [(0,)]
    assert rows(outer.lateralJoin(below.orderBy(F.desc("b")).limit(1), how="left")) == [(0, None), (1, 1), (2, 2)]
    assert rows(outer.nearestByJoin(inner, F.abs(outer.a * 2 - inner.b), 1, "exact", "distance")) == [(0, 1), (1, 2), (2, 3)]
    assert rows(spark.sql("SELECT a FROM {x} JOIN {y} ON a = b", x=outer, y=inner)) == [(1,), (2,)]


def test_statistics_and_reshaping(spark):
    frame = spark.createDataFrame([("1", 8, 1.0), ("3", 10, float("nan")), ("3", None, None)], "k string, n int, x double")
    assert frame.approxQuantile("x", [0.0, 1.0], 0) == [1.0, 1.0] and frame.limit(0).approxQuantile("x", [0.5], 0) == []
    assert frame.dropna().count() == frame.dropDuplicates([]).count() == 1
    assert rows(frame.limit(2).select("k", "n").summary("mean", "count_distinct")) == [("count_distinct", "2", "2"), ("mean", "2.0", "9.0")]
    table = frame.crosstab("k", "n")
    assert (table.columns, rows(table)) == (["k_n", "10", "8", "null"], [("1", 0, 1, 0), ("3", 1, 0, 1)])
    pivot = frame.groupBy("k").pivot("n").count()
    assert (pivot.columns, rows(pivot)) == (["k", "null", "8", "10"], [("1", None, 1, None), ("3", 1, None, 1)])
    assert rows(frame.limit(1).unpivot("k", None, "what", "value")) == [("1", "n", 8.0), ("1", "x", 1.0)]
    assert rows(frame.limit(1).transpose()) == [("n", 8.0), ("x", 1.0)]

    @F.pandas_udf("long", F.PandasUDFType.GROUPED_AGG)
    def size(values):
        return len(values)

    assert rows(frame.select("k", size("n").over(Window.partitionBy("k")))) == [("1", 1), ("3", 2), ("3", 2)]


def test_partitions_decide_ids_and_files(spark, tmp_path):
    def ids(frame):
        return [row.p for row in frame.withColumn("p", F.spark_partition_id()).orderBy("id").collect()]

    frame = spark.range(0, 8, 1, 3)
    assert ids(frame) == [0, 0, 1, 1, 1, 2, 2, 2] and ids(frame.coalesce(1)) == [0] * 8
    assert ids(frame.repartition(3, "id")) == [row[0] for row in frame.select(F.pmod(F.hash("id"), F.lit(3))).collect()]
    assert ids(frame.repartitionByRange(2, F.desc("id"))) == [1] * 4 + [0] * 4
    for number, (divided, count) in enumerate([(frame.repartition(2), 2), (frame.hint("repartition", 2, "id"), 2), (frame.coalesce(1), 1)]):
        divided.sortWithinPartitions(F.desc("id")).write.csv(str(tmp_path / str(number)))
        files = [file.read_text().split() for file in (tmp_path / str(number)).glob("part-*")]
        assert len(files) == count and all(file == sorted(file, reverse=True) for file in files)
        assert sorted(value for file in files for value in file) == list("01234567")
    spark.range(200).withColumn("k", F.col("id") % 50).repartition(3, "k").write.saveAsTable("keyed")
    places = spark.table("keyed").select("k", F.input_file_name()).distinct().collect()
    assert len(places) == 50 and len({file for _, file in places}) == 3


def test_a_data_frame_has_any_number_of_steps(spark, request):
    # The client builds its message by recursion.
    request.addfinalizer(functools.partial(sys.setrecursionlimit, sys.getrecursionlimit()))
    sys.setrecursionlimit(20_000)
    frame = spark.range(3).withColumn("n", F.col("id"))
    for _ in range(150):
        frame = frame.withColumn("n", F.col("n") + 1).filter("id > 0")
    assert rows(frame) == [(1, 151), (2, 152)]
    assert functools.reduce(lambda one, other: one.union(other), [spark.range(2)] * 60).count() == 120


def test_a_data_frame_is_merged_into_a_table(spark):
    spark.sql("CREATE TABLE t AS SELECT * FROM VALUES (1, 10), (2, 20), (4, 40), (10, 100) AS v(id, b)")
    changes = spark.createDataFrame([(1, 0), (2, 2), (3, 3)], "id int, b int").alias("n")
    (changes.mergeInto("t", F.expr("t.id = n.id"))
     .whenMatched(F.expr("n.b = 0")).delete()
     .whenMatched().update({"t.b": F.expr("n.b + t.b")})
     .whenNotMatched().insertAll()
     .whenNotMatchedBySource(F.expr("id > 9")).delete()
     .merge())
    assert rows(spark.table("t")) == [(2, 22), (3, 3), (4, 40)]


def test_a_sample_with_replacement_repeats_rows(spark):
    ids = [row.id for row in spark.range(4000).sample(True, 0.5, 7).collect()]
    # By Poisson's distribution there are 2,000 rows, of which 1,574 differ.
    assert 1800 < len(ids) < 2200 and 1430 < len(set(ids)) < 1720
    assert spark.range(100).sample(True, 0.0, 7).count() == 0


def test_an_unsupported_step_is_refused_by_its_name(spark):
    groups = spark.range(1).groupBy("id")
    with pytest.raises(PySparkException, match=r"applyInPandasWithState\(\) is not supported"):
        groups.applyInPandasWithState(lambda key, rows, state: rows, "id long", "n long", "append", "NoTimeout").collect()
