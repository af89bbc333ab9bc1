"""Long data frames, hints for joins, and steps that depend on the columns of their input."""
import json
import pytest
from pyspark.errors import AnalysisException, PySparkException
from pyspark.sql import functions as F


def rows(frame):
    return sorted(map(tuple, frame.collect()), key=repr)


def test_merged_steps_compute_what_each_would(spark):
    frame, expected = spark.range(1, 4).withColumn("n", F.col("id")), [1, 2, 3]
    # As one expression this would have 3^40 nodes.
    for _ in range(40):
        frame = frame.withColumn("n", F.when(F.col("n") % 2 == 0, F.col("n") + 3).otherwise(F.col("n") + 1))
        expected = [n + (1 if n % 2 else 3) for n in expected]
    assert rows(frame.filter(f"n > {expected[0]} AND id < 3")) == [(2, expected[1])]

    frame = spark.sql("SELECT id, rand() AS r FROM range(3)").filter("id <> 1")
    for number in range(10):
        frame = frame.withColumn(f"r{number}", F.col("r") + 0).withColumn("q", F.expr("2 DIV (id - 1)")).filter("q <> 0")
    assert rows(frame.select("q", F.col("r0") == F.col("r9"))) == [(-2, True), (2, True)]

    frame = spark.range(1).withColumn("w", F.window(F.timestamp_seconds("id"), "10 minutes", "5 minutes")).drop("w")
    for _ in range(10):
        frame = frame.withColumn("id", F.col("id") + 1)
    assert rows(frame) == [(10,), (10,)]

    ctes = ", ".join(f"t{n + 1} AS (SELECT * FROM t{n} LIMIT 1)" for n in range(501))
    with pytest.raises(AnalysisException, match="more than 500 operators"):
        spark.sql(f"WITH t0 AS (SELECT 1), {ctes} SELECT * FROM t501").collect()


def test_steps_over_a_wide_data_frame_compute_what_each_would(spark):
    wide = spark.range(2).select([(F.col("id") + n).alias(f"c{n}") for n in range(220)])
    frame = wide.withColumn("r", F.rand()).withColumn("C1", F.col("c1") * 10).withColumn("c2", F.col("c2") * 10)
    frame = frame.withColumnsRenamed({"c3": "x", "c4": "c3"}).withColumn("sum", F.col("c1") + F.col("x"))
    frame = frame.withColumn("s", F.col("r")).filter("c4 = 5")
    [row] = frame.collect()
    assert frame.columns == ["c0", "C1", "c2", "x", "c3", *wide.columns[5:], "r", "sum", "s"]
    assert tuple(row) == (1, 20, 30, *range(4, 221), row.r, 24, row.r)
    assert wide.withColumn("c0", F.lit(0)).withColumns({name: F.lit(0) for name in wide.columns}).distinct().count() == 1

    both = wide.alias("a").crossJoin(spark.range(7, 8).toDF("c219").alias("b")).filter("c0 = 0")
    names = [name.upper() for name in wide.columns[:30]]
    assert rows(both.select(*names, "a.c219", "b.c219")) == [(*range(30), 219, 7)]
    with pytest.raises(AnalysisException, match="AMBIGUOUS_REFERENCE"):
        both.select(*names, "c219").collect()


def test_a_long_union_matches_columns_by_position(spark):
    sides = " UNION ALL ".join(f"SELECT id AS {'ab'[n % 2]}, {n} AS {'ba'[n % 2]} FROM range(2)" for n in range(101))
    assert rows(spark.sql(f"SELECT sum(a), sum(b) FROM ({sides}) WHERE a = 1")) == [(101, 5050)]


def test_a_long_sum_adds_from_the_left(spark):
    spark.conf.set("spark.sql.ansi.enabled", True)
    terms = " + ".join(["n"] * 20)
    assert rows(spark.sql(f"SELECT {terms} + 1 FROM VALUES 2, NULL AS t(n) GROUP BY {terms}")) == [(41,), (None,)]
    assert rows(spark.sql(f"SELECT {terms} + -20 + 2147483647 FROM VALUES 1, NULL AS t(n)")) == [(2147483647,), (None,)]
    with pytest.raises(PySparkException, match="(?i)overflow"):
        spark.sql(f"SELECT {terms} + 2147483647 + -20 FROM VALUES 1 AS t(n)").collect()


def test_hints_decide_how_the_sides_of_a_join_meet(spark, capsys):
    def join_of(frame):
        frame.explain()
        [line] = [line for line in capsys.readouterr().out.splitlines() if "HashJoinExec" in line]
        return line

    few = spark.createDataFrame([(2,), (1,)], "k int")
    more = spark.createDataFrame([(n,) for n in range(50)], "j int")
    assert "CollectLeft, join_type=Inner, on=[(k" in join_of(few.join(more, few.k == more.j))
    assert "CollectLeft, join_type=Inner, on=[(j" in join_of(few.join(F.broadcast(more), few.k == more.j))
    assert "Partitioned" in join_of(few.hint("shuffle_hash").join(more, few.k == more.j))
    assert rows(few.join(F.broadcast(more), few.k == more.j).drop(more.j)) == [(1,), (2,)]


def test_steps_find_their_columns(spark):
    a, b = spark.sql("SELECT * FROM VALUES (1, 2), (3, NULL) AS t(k, x)"), spark.sql("SELECT 1 AS k, 5 AS y")
    assert a.select().distinct().count() == 1
    totals = a.groupBy("k").count()
    assert a.join(a, a.k == a.k).count() == a.filter("k > 0").filter("k < 9").join(totals, a.k == totals.k).count() == 2
    with pytest.raises(AnalysisException):
        a.join(b, "k", "left").alias("z").filter(b.k.isNull()).collect()
    assert a.join(b, "k").drop(b.k).columns == ["k", "x", "y"]
    assert rows(a.join(b, "k", "left").withColumn("z", F.lit(1)).select(b.k)) == [(1,), (None,)]
    assert rows(a.fillna({"x": "7", "k": 0})) == [(1, 2), (3, 7)]
    one, other = spark.sql("SELECT named_struct('a', 1, 'b', 2) AS s"), spark.sql("SELECT named_struct('c', 3, 'A', 4) AS s")
    assert rows(one.unionByName(other, allowMissingColumns=True).select("s.*")) == [(1, 2, None), (4, None, 3)]


def test_explain_format_json_gives_json(spark):
    [row] = spark.sql("EXPLAIN FORMAT JSON SELECT id FROM range(3)").collect()
    assert json.loads(row[-1])[0]["Plan"]["Node Type"]


@pytest.mark.parametrize(("steps", "has_joins"), [(12, False), (300, False), (30, True)])
def test_a_filter_does_not_take_in_all_replacements_of_its_column(spark, steps, has_joins):
    frame = spark.range(0, 1000, 250).toDF("c")
    for step in range(steps):
        frame = frame.withColumn("c", F.when(F.col("c") == step, step + 1).otherwise(F.col("c")))
        frame = frame.join(spark.range(1), F.col("c") >= F.col("id")).drop("id") if has_joins else frame
    assert rows(frame.filter("c > 400")) == [(500,), (750,)]
