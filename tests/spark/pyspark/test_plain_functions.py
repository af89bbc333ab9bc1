"""The values that a plain function in Python gets and gives, with and without the converters of Spark's client."""
import datetime
import decimal
import random
import re
import uuid
from typing import Any

import pytest
from pyspark.errors import AnalysisException, PySparkException
from pyspark.sql import Row, SparkSession
from pyspark.sql import functions as F
from pyspark.sql.types import StructType

VALUES: dict[str, Any] = {
    "boolean": True, "tinyint": -7, "int": 5, "bigint": 2**62 + 1, "float": 1.5, "double": 0.1, "string": "é",
    "date": datetime.date(2026, 3, 1), "decimal(9,2)": decimal.Decimal("1.20"), "timestamp_ntz": datetime.datetime(2026, 3, 1, 12),
    "array<int>": [1, None],
}


@pytest.mark.parametrize("kind", VALUES)
def test_a_value_and_null_arrive_and_return_as_they_are(spark: SparkSession, kind: str) -> None:
    frame = spark.createDataFrame([(0, VALUES[kind]), (1, None)], f"id int, value {kind}")
    same, shown = F.udf(lambda value: value, kind), F.udf(lambda number, value: repr((number, value)))
    found = frame.select("id", same("value"), shown("id", "value"), shown(value=F.col("value"), number=F.col("id")))
    assert sorted(map(tuple, found.collect())) == [(at, value, *[repr((at, value))] * 2) for at, value in enumerate([VALUES[kind], None])]


def test_other_values_become_strings_but_not_numbers(spark: SparkSession) -> None:
    mixed = F.udf(lambda number: ["a", True, 7, None][number])
    assert [row[1] for row in sorted(spark.range(4).select("id", mixed("id")).collect())] == ["a", "true", "7", None]
    with pytest.raises(PySparkException, match="Could not convert 'a'"):
        spark.range(1).select(F.udf(lambda _: "a", "long")("id")).collect()


# The steps between two functions, and whether Spark then passes the object.
STEPS = {
    "nothing": (lambda frame: frame, True),
    "filter": (lambda frame: frame.where("a IS NOT NULL"), True),
    "limit": (lambda frame: frame.limit(1), True),
    "alias": (lambda frame: frame.alias("other"), True),
    "renames": (lambda frame: frame.withColumnRenamed("a", "z").withColumn("k", F.lit(1)).withColumnRenamed("z", "a"), True),
    "repartition": (lambda frame: frame.repartition(2), False),
    "coalesce": (lambda frame: frame.coalesce(1), False),
    "sample": (lambda frame: frame.sample(0.999999, 1), False),
    "distinct": (lambda frame: frame.distinct(), False),
    "join": (lambda frame: frame.join(frame.sparkSession.range(5), "id"), False),
    "explode": (lambda frame: frame.withColumn("n", F.explode(F.array(F.lit(1)))), False),
    "expression": (lambda frame: frame.withColumn("a", F.concat("a", F.lit(""))), False),
}


@pytest.mark.parametrize("use_arrow", [False, True])
def test_a_function_gets_the_object_that_another_returns(spark: SparkSession, use_arrow: bool) -> None:
    def udf(function, kind="string"):
        return F.udf(function, kind, useArrow=use_arrow)

    twice, shown, rows = udf(lambda value: value * 2), udf(lambda value: repr(value)), spark.range(2, 3)
    calls = {
        "16": twice(twice(twice("id"))), "4": shown(twice("id").alias("named")), "('4', 2)": udf(lambda *both: repr(both))(twice("id"), "id"),
        "2": udf(lambda words: len(words))(udf(lambda _: "a b".split())("id")), "0.1": shown(udf(lambda _: 0.1, "float")("id")),
        "{'a': 1}": shown(udf(lambda _: {"a": 1}, "struct<a:int>")("id")), "None": shown(udf(lambda _: None)("id")),
        "'4'": F.udf(lambda value: repr(value), useArrow=not use_arrow)(twice("id")), "'a'": shown(udf(lambda _: "a")("id")),
    }
    assert list(rows.select(*calls.values()).first()) == list(calls)
    doubled = rows.withColumn("a", twice("id"))
    found = {name: step(doubled).withColumn("b", shown("a")).select("a", "b").collect() for name, (step, _) in STEPS.items()}
    assert found == {name: [("4", "4" if is_object else "'4'")] for name, (_, is_object) in STEPS.items()}
    assert doubled.where(shown("a") == "4").select("*", twice("a"), shown("a")).collect() == [(2, "4", "8", "4")]
    assert doubled.withColumn("a", twice("a")).withColumn("a", twice("a")).collect() == [(2, "16")]
    assert doubled.select(F.explode(F.array(shown("a")))).collect() == [("'4'",)]
    assert doubled.select("a").repartition(2).orderBy("id").collect() == [("4",)]
    both = doubled.select(shown("a")).union(doubled.select(twice("a"))).union(doubled.select("a"))
    assert sorted(row[0] for row in both.union(both.select(twice(both[0]))).collect()) == ["16", "4", "4", "44", "8", "8"]
    assert sorted(rows.selectExpr("'x' AS a").union(doubled.select("a")).select("a", shown("a")).collect()) == [("4", "4"), ("x", "'x'")]
    assert rows.withColumn("a", udf(lambda value: value * 2).asNondeterministic()("id")).select(shown("a")).collect() == [("'4'",)]


def test_chains_hold_in_long_and_repeated_data_frames(spark: SparkSession) -> None:
    twice, shown, rows = F.udf(lambda value: value * 2), F.udf(lambda value: repr(value)), spark.range(2, 3)
    nested = rows.withColumn("a", twice(twice("id"))).select(shown("a"))
    assert nested.union(nested).collect() == [("8",)] * 2
    for first in (rows.select(twice(twice("id")).alias("a")), rows.select(twice("id").alias("a")).withColumn("a", twice("a"))):
        mixed = first.union(rows.selectExpr("'x' AS a"))
        for _ in range(2):
            mixed = mixed.select(twice("a").alias("a")).union(mixed.select(twice("a").alias("a")))
        assert sorted(mixed.select(shown("a")).collect()) == [("'xxxx'",)] * 4 + [("32",)] * 4
    long = rows.withColumn("a", twice("id")).withColumn("b", shown("a"))
    for number in range(10):
        long = long.withColumn(f"k{number}", F.lit(number))
    assert long.withColumn("n", F.explode(F.array(F.lit(1)))).select("b").collect() == [("4",)]
    match = F.udf(lambda text: re.search("a", text))
    assert rows.select(F.udf(lambda found: found is not None, "boolean")(match(F.lit("a")))).collect() == [(True,)]


def test_a_loop_may_apply_one_function_to_its_own_result(spark: SparkSession) -> None:
    increment, rows = F.udf(lambda value: value + 1, "long"), spark.range(1)
    for _ in range(70):
        rows = rows.withColumn("id", increment("id"))
    assert rows.collect() == [(70,)]


@pytest.mark.parametrize("source", ["parquet", "delta", "local"])
def test_a_function_in_a_filter_gets_only_the_rows_that_other_conditions_keep(spark: SparkSession, source: str) -> None:
    rows = spark.createDataFrame([(1, "10"), (2, "x"), (3, None), (4, "7")], "id int, s string").coalesce(1)
    if source != "local":
        rows.write.save("rows", source)
        rows = spark.read.load("rows", source)
    is_number, upper = F.udf(lambda text: text.isdigit(), "boolean"), F.udf(lambda text: text.upper())
    for found in (rows.dropna().where(is_number("s")), rows.where(is_number("s") & F.col("s").isNotNull()),
                  rows.where("s IS NOT NULL").withColumn("u", upper("s")).where("u <> 'X'")):
        assert sorted(row.id for row in found.collect()) == [1, 4]


def test_a_filter_tests_the_random_value_that_its_row_shows(spark: SparkSession) -> None:
    draw = F.udf(lambda: random.random(), "double").asNondeterministic()
    rows = spark.range(200).where("id > 0").withColumn("r", draw()).where("r < 0.5").collect()
    assert max(row.r for row in rows) < 0.5


def test_a_function_runs_once_for_all_that_take_its_objects(spark: SparkSession) -> None:
    class Key:
        def __init__(self, text):
            self.text = text

        def __str__(self):
            return self.text

    new_key = F.udf(lambda number: Key(str(uuid.uuid4())) if number % 2 else str(uuid.uuid4()))
    text = F.udf(lambda key: key if isinstance(key, str) else key.text)
    keys = spark.range(100).withColumn("key", new_key("id")).where(F.length(text("key")) > 1).withColumn("first", text("key"))
    rows = keys.select("key", "first", text("key")).collect()
    assert len(rows) == 100 and {len(set(row)) for row in rows} == {1}


def test_a_function_in_java_is_refused_with_the_class_that_spark_raises(spark: SparkSession) -> None:
    with pytest.raises(AnalysisException, match="write it in Python"):
        spark.udf.registerJavaFunction("f", "org.example.Missing")


def test_a_pandas_function_may_return_a_struct_without_fields(spark: SparkSession) -> None:
    empty = F.pandas_udf(lambda numbers: numbers.to_frame().iloc[:, :0], StructType())
    assert spark.range(2).select("id", empty("id")).collect() == [(0, Row()), (1, Row())]
