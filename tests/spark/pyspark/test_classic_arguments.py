"""Arguments and rows that classic PySpark takes, and that its Connect client refuses or gives another meaning.

These tests pass on Spark 3.5 and 4.2, too, but for the order of renames on 3.5 and the count of requests.
"""
import enum
import json
from datetime import date, timedelta
from decimal import Decimal
from unittest import mock

import numpy
import pandas
import pyspark
import pytest
from pyspark.sql import Column, DataFrame, Row
from pyspark.sql import functions as F
from pyspark.sql.types import StructType

only_spark_3 = pytest.mark.skipif(not pyspark.__version__.startswith("3."), reason="classic PySpark 4 does not do this")


class Wing(str, enum.Enum):  # noqa: UP042, because a StrEnum prints its value
    EAST = "east"
    WEST = "west"


@pytest.fixture
def rooms(spark):
    return spark.createDataFrame([(1, "east", 1.5), (2, "west", None), (2, None, 2.5)], "floor int, wing string, size double")


def rows(frame):
    return sorted(map(tuple, frame.collect()), key=repr)


def test_a_member_of_an_enum_of_strings_is_its_value(rooms):
    assert rows(rooms.filter(F.col("wing") == Wing.EAST).select("floor", F.lit(Wing.WEST))) == [(1, "west")]
    assert rooms.filter(F.col("wing").isin(list(Wing))).count() == 2
    assert rows(rooms.replace("east", Wing.WEST).fillna({"wing": Wing.EAST}).select("wing")) == [("east",), ("west",), ("west",)]


def test_the_star_and_the_positions_of_a_data_frame_are_its_own_columns_in_a_join(spark, rooms):
    floors = spark.createDataFrame([(1, "ground")], "floor int, name string")
    joined = rooms.join(floors, rooms.floor == floors.floor)
    assert rows(joined.select(rooms["*"], floors.name)) == [(1, "east", 1.5, "ground")]
    assert rows(joined.select(floors["*"], rooms[0])) == [(1, "ground", 1)]


def test_an_empty_list_of_columns_is_not_all_columns(rooms):
    unchanged = [rooms.fillna(0, []), rooms.fillna({}), rooms.dropna(subset=[]), rooms.replace("east", "north", []), rooms.withColumns({})]
    assert [rows(frame) for frame in unchanged] == [rows(rooms)] * 5
    assert rows(rooms.dropna("all", subset=[])) == []
    assert rows(rooms.groupBy("floor").pivot("wing", []).count()) == [(1,), (2,)]


def test_columns_and_values_come_in_lists_and_tuples(rooms):
    assert rows(rooms.rollup(["floor"]).count()) == rows(rooms.cube(["floor"]).count()) == [(1, 1), (2, 2), (None, 3)]
    assert rows(rooms.repartition(2, ["floor"])) == rows(rooms.repartitionByRange(2, ["floor"])) == rows(rooms)
    assert rows(rooms.summary(["count"])) == [("count", "3", "2", "2")]
    assert rows(rooms.groupBy("floor").pivot("wing", ("east", None)).count()) == [(1, 1, None), (2, None, 1)]
    assert rooms.withColumn("day", F.lit(date(2026, 3, 1))).groupBy().pivot("day", [date(2026, 3, 1)]).count().first().asDict() == {"2026-03-01": 3}


def test_results_have_the_names_of_classic_spark(spark, rooms):
    name = "current_database()" if spark.version.startswith("3.") else "current_schema()"
    assert spark.sql("SELECT current_database(), current_schema()").columns == [name, name]
    assert [rooms.agg({"size": name}).columns[0] for name in ("mean", "std", "size")] == ["avg(size)", "stddev(size)", "count(size)"]
    assert rooms.alias("r").groupBy().max("r.size", "FLOOR").first() == (2.5, 2)
    assert rooms.select(F.col("size").cast("int").cast("string")).columns == ["size"]


def test_columns_are_renamed_in_the_order_of_the_dict(rooms):
    """As by Spark 4. Spark 3 goes by the hashes of the names."""
    assert rooms.withColumnsRenamed({"floor": "a", "a": "b", "b": "c", "c": "level"}).columns == ["level", "wing", "size"]


def test_operators_take_scalars_of_numpy_and_decimals_have_their_own_digits(rooms):
    floor = F.col("floor")
    computed = rooms.filter(floor == numpy.int64(1)).select(floor + numpy.int64(1), floor * Decimal("1.10"), F.lit(Decimal("1E+3")),
                                                           F.lit(timedelta(1)) == timedelta(1))
    assert [kind for _, kind in computed.dtypes] == ["int", "decimal(14,2)", "decimal(4,0)", "boolean"]
    assert rows(computed) == [(2, Decimal("1.10"), 1000, True)]


def test_statistics_are_floats_and_times_in_pandas_have_nanoseconds(rooms):
    assert {type(value) for value in [rooms.cov("floor", "size"), rooms.corr("floor", "size"), *rooms.approxQuantile("floor", [0.5], 0)]} == {float}
    assert rooms.select(F.timestamp_seconds(F.lit(1))).toPandas().iloc[:, 0].astype("int64")[0] == 10**9


def test_rows_have_lists_for_structs_or_no_columns(spark):
    assert rows(spark.createDataFrame([([1, "a"], ([2],))], "s struct<n: int, t: string>, a array<struct<n: int>>")) == [((1, "a"), [(2,)])]
    assert [spark.createDataFrame([(), ()], StructType()).count(), spark.createDataFrame([Row()]).count()] == [2, 1]
    assert spark.createDataFrame([], "int").dtypes == [("value", "int")]


@only_spark_3
def test_other_values_in_a_column_of_strings_have_the_text_of_java(spark):
    given = [1e10, float("-inf"), 0.5, [1, None, True], {"key": "v", "value": 1.5e-7}]
    texts = ["1.0E10", "-Infinity", "0.5", "[1, null, true]", "{value=1.5E-7, key=v}"]
    assert [row.s for row in spark.createDataFrame([(value,) for value in given], "s string").collect()] == texts
    assert [row.s for row in spark.createDataFrame(pandas.DataFrame({"s": ["a", numpy.nan]})).collect()] == ["a", "NaN"]


@only_spark_3
def test_columns_are_printed_as_by_spark_3(spark):
    floor = F.col("floor")
    case = F.when((floor != 1) & floor.isin(2, 3), None).otherwise(F.col("room")["size"].cast("long")).alias("n")
    assert str(case) == "Column<'CASE WHEN ((NOT (floor = 1)) AND (floor IN (2, 3))) THEN NULL ELSE CAST(room[size] AS BIGINT) END AS n'>"
    assert (floor + 1).isNull()._jc.toString() == "((floor + 1) IS NULL)"
    assert F.when(floor > 1, "up")._jc.expr().sql() == "CASE WHEN (floor > 1) THEN 'up' END"
    assert "lambdafunction" in str(F.transform("floors", lambda item: item + 1))


@only_spark_3
def test_columns_and_data_frames_have_subclasses(spark, rooms):
    class Height(Column):
        def above(self):
            return self + 1

    class Rooms(DataFrame):
        def __init__(self, frame):
            super().__init__(frame._jdf, frame.sparkSession)

    assert rows(Rooms(rooms).select(Height(F.col("floor")._jc).above())) == [(2,), (3,), (3,)]


def test_the_columns_of_a_data_frame_are_asked_for_once(spark, rooms):
    with mock.patch.object(spark.client, "schema", wraps=spark.client.schema) as schema:
        rooms.columns.clear()
        assert (rooms.columns, rooms.dtypes[0], schema.call_count) == (["floor", "wing", "size"], ("floor", "int"), 1)


def test_patches_by_the_classic_names_take_effect(spark):
    with mock.patch("pyspark.sql.streaming.DataStreamReader.load", return_value=1), mock.patch("pyspark.sql.Catalog.tableExists", return_value=2):
        assert (spark.readStream.format("rate").load(), spark.catalog.tableExists("rooms")) == (1, 2)


def test_the_setting_keeps_nulls_in_json_unless_the_call_says_otherwise(spark, rooms):
    spark.conf.set("spark.sql.jsonGenerator.ignoreNullFields", "false")
    room, empty = F.struct("wing"), rooms.filter("wing IS NULL")
    texts = empty.select(F.to_json(room), F.to_json(room, {"dateFormat": "d"}), F.to_json(room, {"ignoreNullFields": "true"})).first()
    assert [*texts, empty.selectExpr("to_json(struct(wing))").first()[0]] == ['{"wing":null}', '{"wing":null}', "{}", '{"wing":null}']
    assert json.loads(empty.toJSON().first()) == {"floor": 2, "wing": None, "size": 2.5}
    spark.conf.unset("spark.sql.jsonGenerator.ignoreNullFields")
    assert empty.select(F.to_json(room)).first()[0] == "{}"


def test_dropping_a_stored_view_that_does_not_exist_leaves_the_temporary_one(spark, rooms):
    rooms.createOrReplaceTempView("rooms")
    spark.sql("DROP VIEW IF EXISTS default.rooms")
    assert spark.table("rooms").count() == 3


def test_the_aggregates_of_a_dict_have_the_order_of_the_jvm(spark):
    names = "id n v amount price qty total_cost x1 x2 x3 x4 x5 x6 x7 zeta Älter".split()
    frame = spark.range(2).select(*[F.col("id").alias(name) for name in names])
    large = {"3": ["n price amount v id total_cost qty x1", "n x3 price x7 zeta x2 amount v x5 id total_cost qty x6 x1 Älter x4"],
             "4": ["n price amount v qty x1 id total_cost", "n x3 price x2 amount v qty Älter x4 x7 zeta x5 id total_cost x6 x1"]}
    for order in map(str.split, ["v id n", "amount v id n", "n price amount v id", *large[pyspark.__version__[0]]]):
        assert frame.agg(dict.fromkeys(names[:len(order)], "max")).columns == [f"max({name})" for name in order]
    assert frame.groupBy("id").agg({"*": "count", "qty": "sum", "n": "avg"}).columns == ["id", "sum(qty)", "count(1)", "avg(n)"]
