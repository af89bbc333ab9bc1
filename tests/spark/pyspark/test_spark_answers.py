"""Queries whose meaning in Spark is not that of standard SQL or of DataFusion."""
import datetime
import decimal

import pytest
from pyspark.errors import AnalysisException, ArithmeticException, PySparkException, UnsupportedOperationException
from pyspark.sql import Window
from pyspark.sql import functions as F
from pyspark.sql.types import StructType

import delta_reader
from conftest import PROGRAMS

JOINED = "spark.sql.legacy.consecutiveStringLiterals.enabled"


def rows(spark, query):
    return [tuple(row) for row in spark.sql(query).collect()]


@pytest.mark.parametrize("ansi", ["true", "false"])
def test_structs_are_cast_and_compared_by_position(spark, ansi):
    spark.conf.set("spark.sql.ansi.enabled", ansi)
    frame = spark.sql("SELECT named_struct('a', int(id), 'b', 2) AS s FROM range(1, 2)")
    frame.createTempView("v")
    swapped = frame.select(F.col("s").cast("struct<b:int,a:string>"))
    assert swapped.first().s.asDict() == {"b": 1, "a": "2"}
    assert frame.to(swapped.schema).first().s.asDict() == {"b": 2, "a": "1"}
    assert rows(spark, "SELECT try_cast(array(s) AS array<struct<b:int,c:int>>), CAST(map(1, s) AS map<int,struct<b:int,a:int>>), "
                       "s = named_struct('b', 2, 'a', 1), s IN (struct(1, 2)) FROM v") == [([(1, 2)], {1: (1, 2)}, False, True)]
    other = "named_struct('b', 1, 'a', 2)"
    for condition in (f"s BETWEEN {other} AND {other}", f"s IN (SELECT {other})", f"nullif(s, {other}) IS NULL", f"equal_null(s, {other})"):
        assert rows(spark, f"SELECT 1 FROM v WHERE {condition}") == [(1,)], condition
    capital = "named_struct('a', 1, 'B', 2)"
    assert rows(spark, f"SELECT s FROM v INTERSECT SELECT {capital}") == [((1, 2),)]
    assert rows(spark, f"SELECT if(s.a = 1, s, {capital}), if(s.a = 0, s, {capital}) FROM v") == [((1, 2), (1, 2))]


def test_only_a_shared_gateway_unifies_structs_whose_fields_are_in_other_orders(spark, shared_spark):
    one, other = "named_struct('a', 1, 'b', 2)", "named_struct('b', 2, 'a', 1)"
    for query in (f"{one} INTERSECT SELECT {other}", f"{one} EXCEPT ALL SELECT {other}", f"array({one}, {other})",
                  f"if(id = 1, {one}, {other}) FROM range(1)", f"* FROM VALUES (1, {one}), (2, {other})",
                  f"array_contains(array({one}), {other})"):
        with pytest.raises(AnalysisException, match="different orders"):
            spark.sql(f"SELECT {query}")
    assert [item.asDict() for item in shared_spark.sql(f"SELECT array({one}, {other})").first()[0]] == [{"a": 1, "b": 2}] * 2
    with pytest.warns(UserWarning, match="by name"):
        shared_spark.conf.set("any.key", "1")


def test_what_depends_on_partitions_or_chance_is_refused_or_warned_of(spark, shared_spark):
    for words, step in [("spark_partition_id", lambda frame: frame.repartition(2).distinct().groupBy(F.spark_partition_id()).count()),
                        ("random value", lambda frame: frame.agg(F.sum(F.rand())))]:
        with pytest.raises(Exception, match=words):
            step(spark.range(4)).collect()
        assert len(step(shared_spark.range(4)).collect()) == 1
        with pytest.warns(UserWarning, match=words):
            shared_spark.conf.set("any.key", "1")


def test_statistics_of_a_shared_gateway_count_null_as_zero(shared_spark):
    frame = shared_spark.sql("SELECT * FROM VALUES (1, 1), (2, NULL), (3, 7) AS t(a, b)")
    found = [value for part in (frame, frame.limit(1)) for value in (part.corr("a", "b"), part.cov("a", "b"))]
    assert found == pytest.approx([0.7924058156930615, 3, float("nan"), 0], nan_ok=True)


def test_a_union_pairs_fields_by_position_unless_it_goes_by_name(spark):
    first, second = "SELECT named_struct('a', id, 'b', 1L) AS s FROM range(1)", "SELECT named_struct('b', 2L, 'a', 3L) AS s"
    left, right = spark.sql(first), spark.sql(second)

    def pairs(frame):
        return sorted((row.s.a, row.s.b) for row in frame.collect())

    assert pairs(left.unionByName(right)) == pairs(spark.sql(f"{first} UNION ALL BY NAME {second}")) == [(0, 1), (3, 2)]
    assert pairs(left.union(right)) == pairs(spark.sql(f"{first} UNION {second}")) == [(0, 1), (2, 3)]
    assert pairs(spark.sql(f"{first} UNION ALL SELECT s FROM ({second}) AS t")) == [(0, 1), (2, 3)]
    assert pairs(left.unionByName(right).union(right).where("s.a > 0")) == [(2, 3), (3, 2)]


def test_a_decimal_sum_does_not_wrap_around(spark):
    spark.conf.set("spark.sql.ansi.enabled", True)
    # Four of them are a little more than 2 ** 128.
    spark.sql(f"CREATE TEMP VIEW v AS SELECT id, CAST(concat('9{'0' * 36}', id % 4) AS DECIMAL(38, 0)) AS x FROM range(2000)")
    queries = ["sum(x) FROM v WHERE id < 4", "sum(DISTINCT x), count(DISTINCT id) FROM v", "sum(x) FROM v WHERE id < 8 GROUP BY id DIV 4",
               "sum(x) FROM v GROUP BY id DIV 4", "sum(x) OVER (PARTITION BY id DIV 4) FROM v"]
    for query in queries:
        with pytest.raises(ArithmeticException):
            rows(spark, f"SELECT {query}")
    spark.conf.set("spark.sql.ansi.enabled", "false")
    assert {row[0] for query in queries for row in rows(spark, f"SELECT {query}")} == {None}
    small = "CAST(nullif(id, 0) AS DECIMAL(38, 2))"
    assert rows(spark, f"SELECT sum({small}) OVER (ORDER BY id ROWS 1 PRECEDING) FROM range(4)") == [(None,), (1,), (3,), (5,)]
    assert rows(spark, f"SELECT sum({small}) FILTER (WHERE id <> 3) FROM range(6) GROUP BY id % 3 ORDER BY 1") == [(None,), (5,), (7,)]
    assert rows(spark, f"SELECT sum(DISTINCT {small}), count(DISTINCT id) FROM range(4)") == [(6, 4)]


def test_computed_nulls_are_in_no_window_and_not_outside_a_subquery(spark):
    assert rows(spark, "SELECT id FROM range(3) WHERE nullif(id, id) NOT IN (SELECT id FROM range(2))") == []
    assert rows(spark, "SELECT id FROM range(4) WHERE NOT (if(id = 2, NULL, id) IN (SELECT id FROM range(2)))") == [(3,)]
    assert rows(spark, "SELECT k FROM VALUES (5), (NULL) t(k) WHERE if(true, NULL, k) NOT IN (SELECT id FROM range(2))") == []
    spark.conf.set("spark.sql.ansi.enabled", "false")
    times = spark.createDataFrame([("2020-01-01",), ("n/a",), (None,)], "t string")
    assert len(times.groupBy(F.window("t", "1 hour")).count().collect()) == times.select(F.window("t", "1 hour")).count() == 1


def test_a_temporary_view_is_in_no_schema(spark):
    spark.sql("CREATE TABLE v AS SELECT 1 AS n")
    spark.table("default.v").selectExpr("n + 1 AS n").createTempView("v")
    assert rows(spark, "SELECT a.n, v.n FROM v a, spark_catalog.default.V") == [(2, 1)]
    for text in ("CREATE DATABASE gold", "USE gold", "CREATE TABLE gold.v AS SELECT 3 AS n", "CREATE TABLE t AS SELECT 4 AS n",
                 "CREATE VIEW stored AS SELECT * FROM t", "CREATE TEMP VIEW own AS SELECT t.n + v.n AS n FROM t, v"):
        spark.sql(text)
    assert [spark.table(name).first().n for name in ("default.v", "v", "gold.v")] == [1, 2, 3]
    spark.sql("USE default")
    assert [spark.table(name).first().n for name in ("gold.stored", "own")] == [4, 6]
    with pytest.raises(AnalysisException, match="TABLE_OR_VIEW_NOT_FOUND"):
        spark.table("default.own")
    with pytest.raises(UnsupportedOperationException, match="temporary"):
        spark.sql("DROP VIEW default.own")
    assert spark.catalog.dropTempView("own")


def test_a_shared_gateway_finds_a_temporary_view_in_its_first_schema_too(shared_spark):
    for text in ("CREATE TEMP VIEW v AS SELECT 1 AS n", "CREATE DATABASE gold", "USE gold"):
        shared_spark.sql(text)
    assert rows(shared_spark, "SELECT a.n, b.n FROM default.v a, v b") == [(1, 1)]


def test_a_view_keeps_its_zone_and_has_the_parser_of_its_reader(spark):
    spark.sql("SET TIME ZONE 'Asia/Tokyo'")
    for view in ("VIEW stored", "TEMP VIEW own"):
        spark.sql(f"CREATE {view} AS SELECT hour(timestamp_seconds(0)) AS h, try_to_date('2020-1-2 x', 'yyyy-MM-dd') AS d")
    spark.sql("SET TIME ZONE 'Europe/Berlin'")
    for policy, day in [("CORRECTED", None), ("LEGACY", datetime.date(2020, 1, 2))]:
        spark.conf.set("spark.sql.legacy.timeParserPolicy", policy)
        assert rows(spark, "SELECT * FROM stored UNION ALL SELECT * FROM own") == [(9, day)] * 2


def test_doubled_quotes_join_strings_before_spark_4_1(spark, monkeypatch, run, tmp_path):
    assert rows(spark, "SELECT 'o''neil'") == [("o'neil",)]
    monkeypatch.setattr("pyspark.sql.connect.client.core.__version__", "4.0.1")
    assert tuple(spark.range(1).select(F.expr("'o''neil'"), F.lit("a''b"), F.expr(r"'a\''")).first()) == ("oneil", "a''b", "a'")
    spark.conf.set(JOINED, "false")
    assert rows(spark, "SELECT 'o''neil'") == [("o'neil",)]
    (tmp_path / "job.toml").write_text("""
        job = { name = "quotes", version = 2, ansi = false }
        warehouse = { root = "lake" }
        [[table]]
        name = "t"
        mode = "overwrite"
        sql = "SELECT 'o''neil' AS name"
        expect = [{ name = "same", check = "name = 'on''eil'", action = "fail" }]
    """)
    assert run(PROGRAMS / "lake", "submit", "--deploy-mode", "local", "job.toml").returncode == 0
    assert delta_reader.rows("lake/t") == [("oneil",)]


def test_seeds_hold_in_windows_and_groups(spark):
    running = spark.range(2).select(F.sum(F.rand(1)).over(Window.orderBy(F.rand(2))))
    assert sorted(row[0] for row in running.collect()) == [0.5993846534021868, 1.235763414927662]
    spark.range(200).write.saveAsTable("t")
    table = spark.table("t")
    numbered = table.withColumn("n", F.row_number().over(Window.partitionBy(table.id % 2).orderBy(F.rand())))
    for frame in (numbered, table.selectExpr("*", "rank() OVER (ORDER BY rand()) AS n"), table.groupBy(F.floor(F.rand() * 9)).sum("id")):
        assert len(frame.columns) == 2 and sorted(frame.collect()) == sorted(frame.collect())
    with pytest.raises(UnsupportedOperationException, match="withColumn"):
        table.agg(F.sum(F.rand())).collect()


def test_sql_reads_files(spark, tmp_path):
    (tmp_path / "a.csv").write_text("id\tname\n1\tx\n")
    spark.range(3).write.parquet("out/p")
    spark.range(2).write.json("out/j")
    assert rows(spark, "SELECT count(_c0) FROM csv.`a.csv`") == [(2,)]
    spark.sql("CREATE TABLE t AS SELECT p.id FROM parquet.`out/p` p JOIN json.`out/j` j ON p.id = j.id").collect()
    spark.sql("CREATE TEMP VIEW p AS SELECT * FROM parquet.`out/p`")
    spark.sql(r"CREATE OR REPLACE TEMPORARY VIEW c (n INT, s STRING) USING csv OPTIONS (path 'a.csv', header = true, sep '\t')")
    assert (spark.table("t").count(), spark.table("p").count(), rows(spark, "SELECT n, s FROM c")) == (2, 3, [(1, "x")])
    for text, words in [("CREATE VIEW s AS SELECT * FROM csv.`a.csv`", "TEMPORARY"), ("SELECT * FROM csv.`b.csv`", "does not exist")]:
        with pytest.raises(PySparkException, match=words):
            spark.sql(text)


def test_intervals_and_times_reach_a_program_with_their_fields(spark):
    frame = spark.sql("SELECT DATE '2024-03-01' - DATE '2024-02-01', CAST('10:30:00.129' AS TIME(2)), INTERVAL 1 YEAR")
    assert [kind for _, kind in frame.dtypes] == ["interval day", "time(2)", "interval year"]
    assert tuple(frame.toDF("a", "b", "c").drop("c").first()) == (datetime.timedelta(29), datetime.time(10, 30, 0, 120000))
    spans = spark.createDataFrame([(datetime.timedelta(hours=3),)], ["span"])
    assert spans.select(F.col("span") / 2 + datetime.timedelta(1)).first()[0] == datetime.timedelta(1, minutes=90)


def test_a_variant_reaches_a_program_as_one(spark):
    text = '{"b": [1, 2.5, null, "ä", {"b": true}], "a": 1e300}'
    value, items = spark.sql(f"SELECT v, array(v:b[0], v:c) FROM (SELECT parse_json('{text}') AS v)").first()
    assert value.toPython() == {"a": 1e300, "b": [1, decimal.Decimal("2.5"), None, "ä", {"b": True}]}
    assert (items[0].toJson(), items[1]) == ("1", None)


def test_an_expression_that_is_nested_too_deeply_is_refused(spark):
    with pytest.raises(PySparkException, match="levels"):
        spark.sql("SELECT array(1)" + "[0]" * 9000).collect()
    assert rows(spark, "SELECT 1") == [(1,)]


def test_to_lets_no_null_into_a_not_null_column(spark):
    schema = StructType().add("id", "long", nullable=False)
    spark.range(2).createTempView("v")
    assert sorted(spark.table("v").to(schema).collect()) == [(0,), (1,)]
    with pytest.raises(PySparkException, match="NOT NULL column 'id'"):
        spark.sql("SELECT nullif(id, 1) AS id FROM v").to(schema).collect()


def test_filled_columns_and_summaries_are_those_of_classic_spark(spark):
    frame = spark.sql("SELECT int(NULL) AS n, double(NULL) AS x, 1 AS k, uuid() AS id")
    assert [field.nullable for field in frame.fillna(0).schema] == [True, False, False, False]
    assert [field.nullable for field in frame.fillna({"n": 0}).schema] == [False, True, False, False]
    assert frame.fillna(0).first()[:3] == (0, 0.0, 1)
    prices = spark.sql("SELECT * FROM VALUES (1.50), (2.00), (0.00)")
    assert [row[1] for row in prices.summary("min", "25%", "50%").collect()] == ["0.00", "0.0", "1.5"]


def test_an_option_of_a_framework_is_ignored_by_delta_unless_it_resembles_one_of_its_own(spark):
    spark.range(2).write.option("my_note", "x").save("t", "delta")
    with pytest.raises(PySparkException, match="spelling"):
        spark.range(1).write.option("replace_where", "id = 0").save("t", "delta", "overwrite")
    assert spark.read.option("my_note", "x").load("t", "delta").count() == 2


def test_csv_has_no_zone_without_seconds_and_has_digits_of_other_scripts(spark, tmp_path):
    (tmp_path / "a.csv").write_text("2026-03-01T08:05Z,１２\n")
    assert spark.read.csv("a.csv", "t timestamp, n int").collect() == [(None, 12)]
    assert spark.read.csv("a.csv", inferSchema=True).collect() == [("2026-03-01T08:05Z", 12)]


def test_an_integer_is_rounded_to_a_float_before_its_remainder(spark):
    spark.conf.set("spark.sql.ansi.enabled", "false")
    assert rows(spark, "SELECT i % 0.1F, pmod(i, 0.1F) FROM VALUES (2147483647) AS t(i)") == [(2 ** -21, 2 ** -21)]
