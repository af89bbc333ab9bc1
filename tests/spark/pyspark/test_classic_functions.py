"""Functions in Python, user-defined types, observations and early errors. These tests pass on Spark 3.5 and 4.2, too."""
import datetime
import functools
import json
from decimal import Decimal

import pandas
import pyarrow.parquet
import pyspark
import pytest
from pyspark.errors import AnalysisException, PythonException
from pyspark.sql import Observation, Row
from pyspark.sql import functions as F
from pyspark.sql.types import ArrayType, DoubleType, MapType, StringType, StructType, UserDefinedType

IS_SPARK_4 = pyspark.__version__ >= "4"


class PointType(UserDefinedType):
    @classmethod
    def sqlType(cls):
        return ArrayType(DoubleType(), False)

    @classmethod
    def module(cls):
        return __name__

    def serialize(self, point):
        return [point.real, point.imag]

    def deserialize(self, numbers):
        return Point(*numbers)


class Point(complex):
    __UDT__ = PointType()


def rows(frame):
    return sorted(map(tuple, frame.collect()))


def test_pandas_functions_take_and_give_nested_values_as_in_spark(spark):
    spark.conf.set("spark.sql.session.timeZone", "Asia/Tokyo")
    frame = spark.sql("SELECT 1 AS k, map('a', map('b', 2)) AS m, array(TIMESTAMP '2026-03-01 07:00') AS t, named_struct('x', 5) AS s")
    inner = F.pandas_udf(lambda maps: maps.map(lambda entries: entries["a"]["b"]), "int")
    hour = F.pandas_udf(lambda lists: lists.map(lambda times: pandas.Timestamp(times[0]).hour), "int")
    at_nine = F.pandas_udf(lambda keys: keys.map(lambda _: [datetime.datetime(2026, 3, 1, 9)]), "array<timestamp>")
    category = F.pandas_udf(lambda keys: keys.astype(str).astype("category"), "string")
    assert rows(frame.select(inner("m"), hour("t"), F.hour(at_nine("k")[0]), category("k"))) == [(2, 7, 9, "1")]

    def first_x(structs: pandas.Series) -> int:
        return structs[0]["x"]

    def nothing(_: pandas.Series) -> float:
        return float("nan")

    assert rows(frame.agg(F.pandas_udf(first_x, "int")("s"), F.pandas_udf(nothing, "double")("k"))) == [(5, None)]
    scaled = functools.partial(lambda group, factor: group[["k"]] * factor, factor=3)
    assert rows(frame.groupBy("k").applyInPandas(scaled, "k int")) == [(3,)]


def test_pandas_functions_go_by_the_settings_for_batches_and_casts(spark):
    numbers = spark.range(0, 5, 1, 1)
    spark.conf.set("spark.sql.execution.arrow.maxRecordsPerBatch", 2)
    assert rows(numbers.select(F.pandas_udf(lambda ids: ids * 0 + len(ids), "long")("id"))) == [(1,), (2,), (2,), (2,), (2,)]
    assert rows(numbers.mapInPandas(lambda parts: (pandas.DataFrame({"n": [len(part)]}) for part in parts), "n long")) == [(1,), (2,), (2,)]
    halves = numbers.select(F.pandas_udf(lambda ids: ids / 2, "long")("id"))
    spark.conf.set("spark.sql.execution.pandas.convertToArrowArraySafely", False)
    assert rows(halves) == [(0,), (0,), (1,), (1,), (2,)]
    spark.conf.set("spark.sql.execution.pandas.convertToArrowArraySafely", True)
    with pytest.raises(PythonException):
        halves.select("*").collect()
    with pytest.raises(PythonException, match="Missing: n. Unexpected: id."):
        numbers.groupBy("id").applyInPandas(lambda group: group, "n long").collect()


def test_sql_calls_registered_aggregates_and_names_arguments(spark):
    def total(values: pandas.Series) -> int:
        return values.sum()

    aggregate = spark.udf.register("total", F.pandas_udf(total, "long"))
    assert rows(spark.sql("SELECT id % 2, total(id) FROM range(4) GROUP BY 1")) == [(0, 2), (1, 4)]
    assert rows(spark.sql("SELECT total(id) OVER (ORDER BY id) FROM range(3)")) == [(0,), (1,), (3,)]
    assert spark.range(4).agg(aggregate("id") + 1, F.expr("total(id)")).first().asDict() == {"(total(id) + 1)": 7, "total(id)": 6}
    if not IS_SPARK_4:
        spark.udf.register("double", lambda value: value * 2, "long")
        assert rows(spark.sql("SELECT double(3)")) == [(6,)]
    else:
        spark.udf.register("less", lambda a, b=1: a - b, "long")
        assert rows(spark.sql("SELECT less(b => id, a => 10), less(a => 5) FROM range(3, 4)")) == [(7, 4)]
        with pytest.raises(AnalysisException, match="DOUBLE_NAMED_ARGUMENT_REFERENCE"):
            spark.sql("SELECT less(a => 1, a => 2)")


def test_sql_passes_tables_to_table_functions(spark):
    @F.udtf(returnType="ids string")
    class Joined:
        def __init__(self):
            self.ids = []

        def eval(self, row):
            self.ids.append(str(row["id"]))

        def terminate(self):
            if self.ids:
                yield ("".join(self.ids),)

    spark.conf.set("spark.sql.shuffle.partitions", 1)
    spark.udtf.register("joined", Joined)
    assert rows(spark.sql("SELECT * FROM joined(TABLE(SELECT * FROM range(0, 3, 1, 1)))")) == [("012",)]
    if IS_SPARK_4:
        query = "WITH t AS (SELECT * FROM range(4)) SELECT * FROM joined(TABLE(t) {})"
        assert rows(spark.sql(query.format("PARTITION BY id % 2 ORDER BY id DESC"))) == [("20",), ("31",)]
        assert rows(spark.sql(query.format("WITH SINGLE PARTITION ORDER BY (id % 2, id)"))) == [("0213",)]


def test_values_of_a_user_defined_type_pass_through_queries_and_functions(spark):
    schema = StructType().add("p", PointType()).add("a", ArrayType(PointType())).add("m", MapType(StringType(), PointType()))
    given = [(Point(1, 2), [Point(3, 4), None], {"k": Point(5, 6)}), (None, None, None)]
    frame = spark.createDataFrame(given, schema)
    assert frame.schema == schema and frame.filter("true").collect() == given
    assert frame.agg(F.collect_list("p")).first()[0] == [1 + 2j]
    doubled = F.udf(lambda point: point and Point(point * 2), PointType(), useArrow=False)
    assert frame.select(doubled("p")).collect() == [(2 + 4j,), (None,)]
    assert frame.select(F.col("p").cast("string"), F.to_json(F.struct("p"))).first() == ("[1.0, 2.0]", '{"p":[1.0,2.0]}')


def test_an_observation_has_values_of_their_types(spark):
    observation = Observation()
    frame = spark.sql("SELECT 1.50 AS price, DATE '2026-03-01' AS day, 7 AS n")
    frame.observe(observation, F.sum("price").alias("price"), F.max("day").alias("day"), F.count("*").alias("n")).collect()
    assert observation.get["price"] == Decimal("1.50") and observation.get["n"] == 1
    if IS_SPARK_4:
        assert observation.get["day"] == datetime.date(2026, 3, 1)
        nested = Observation()
        frame.observe(nested, F.collect_list("n").alias("all"), F.max(F.struct("n")).alias("top")).collect()
        assert nested.get == {"all": [7], "top": Row(n=7)}


def test_a_program_that_waits_for_a_mistake_gets_it_at_the_transformation(spark):
    frame = spark.range(1).selectExpr("named_struct('a', id) AS s")

    def has(name):
        try:
            frame.select(name)
        except AnalysisException:
            return False
        return True

    assert [has("s.a"), has("s.b"), has("t")] == [True, False, False]
    with pytest.raises(AnalysisException):
        frame.withColumn("b", F.col("nothing"))
    with pytest.raises(AnalysisException):
        frame.union(spark.range(1).select("id", "id"))


def test_a_date_is_null_where_a_function_declares_a_number(spark):
    as_number = [F.udf(lambda _: datetime.date(2026, 3, 29), kind, useArrow=False)("id") for kind in ("int", "double")]
    assert spark.range(1).select(as_number).collect() == [(None, None)]


def test_user_defined_types_come_back_from_files(spark, tmp_path):
    inner = StructType().add("p", PointType()).add("n", "integer")
    schema = StructType().add("id", "integer").add("a.b", PointType(), metadata={"unit": "m"}).add("list", ArrayType(PointType()))
    schema = schema.add("map", MapType(StringType(), PointType())).add("inner", inner)
    given = [(1, Point(1, 2), [Point(3, 4), None], {"k": Point(5, 6)}, (Point(7, 8), 9)), (2, None, None, None, None)]
    frame = spark.createDataFrame(given, schema)
    frame.write.parquet(str(tmp_path / "parquet"))
    stored = spark.read.parquet(str(tmp_path / "parquet"))
    assert rows(stored) == given
    assert (stored.schema["a.b"].dataType, stored.schema["a.b"].metadata) == (PointType(), {"unit": "m"})
    assert rows(stored.filter("id = 1").select(F.udf(abs, "double")(F.col("list")[0]))) == [(5.0,)]
    footer = pyarrow.parquet.read_metadata(next((tmp_path / "parquet").glob("*.parquet"))).metadata
    assert json.loads(footer[b"org.apache.spark.sql.parquet.row.metadata"])["fields"][1]["type"]["pyClass"].endswith(".PointType")

    frame.write.json(str(tmp_path / "json"))
    assert spark.read.json(str(tmp_path / "json")).filter("id = 1").first()["a.b"] == [1.0, 2.0]
    assert rows(spark.read.schema(schema).json(str(tmp_path / "json"))) == given
