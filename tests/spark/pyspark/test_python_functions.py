"""Table functions in Python, and the names of the columns of other functions."""
import datetime

import pyarrow as pa
import pytest
from pyspark.errors import PySparkException
from pyspark.sql import Row
from pyspark.sql import functions as F
from pyspark.sql.types import IntegerType, StructType
from pyspark.sql.udtf import AnalyzeResult, OrderingColumn, PartitioningColumn, SelectedColumn, SkipRestOfInputTableException


def rows(frame):
    return sorted(map(tuple, frame.collect()))


def test_table_functions_take_constants_and_lateral_columns(spark):
    @F.udtf(returnType="word string, place int")
    class Words:
        def eval(self, text, start=0):
            for place, word in enumerate(text.split(), start):
                yield word, place

    assert rows(Words(F.lit("a b"), start=F.lit(5))) == [("a", 5), ("b", 6)]
    lines = spark.createDataFrame([(1, "a b"), (2, "")], "id int, line string")
    assert rows(lines.lateralJoin(Words(F.col("line").outer())).select("id", "word")) == [(1, "a"), (1, "b")]
    spark.udtf.register("Words", Words)
    lines.createTempView("lines")
    assert rows(spark.sql("SELECT id, w.place FROM lines, LATERAL words(line, start => id) w")) == [(1, 1), (1, 2)]
    with pytest.raises(PySparkException, match="has no attribute 'split'"):
        spark.sql("SELECT * FROM words(1)").collect()


def test_a_lateral_function_terminates_once_for_each_fixed_partition(spark):
    @F.udtf(returnType="n int")
    class Count:
        n = 0

        def eval(self, _):
            self.n += 1

        def terminate(self):
            yield (self.n,)

    spark.udtf.register("count_rows", Count)
    assert rows(spark.sql("SELECT * FROM range(0, 10, 1, 2), LATERAL count_rows(id)")) == [(4, 5), (9, 5)]
    counts = Count(F.col("id").outer())
    assert rows(spark.range(0, 10, 1, 2).lateralJoin(counts)) == [(4, 5), (9, 5)]
    spark.range(20).repartition(3).write.parquet("numbers")
    assert rows(spark.read.parquet("numbers").coalesce(1).lateralJoin(counts).select("n")) == [(20,)]
    with pytest.raises(PySparkException, match="pass the rows with asTable"):
        spark.sql("SELECT * FROM range(0, 30000, 1, 1), LATERAL count_rows(id)").collect()
    assert rows(spark.sql("SELECT * FROM count_rows(TABLE(SELECT id FROM range(30000)))")) == [(30000,)]


def test_a_table_function_without_columns_gives_its_rows(spark):
    @F.udtf(returnType=StructType())
    class Empty:
        def eval(self):
            yield from [(), ()]

    assert Empty().collect() == [Row(), Row()]


def test_each_partition_of_a_table_has_an_instance(spark):
    class FirstTwo:
        def __init__(self):
            self.seen = []

        def eval(self, row):
            self.seen.append(row["n"])
            if len(self.seen) == 2:
                raise SkipRestOfInputTableException

        def terminate(self):
            yield tuple(self.seen)

    class Analyzed(FirstTwo):
        @staticmethod
        def analyze(table):
            schema = StructType().add("a", table.dataType["n"].dataType).add("b", "long")
            return AnalyzeResult(schema, partitionBy=[PartitioningColumn("n % 2")], orderBy=[OrderingColumn("n")],
                                 select=[SelectedColumn("n * 10", "n")])

    @F.arrow_udtf(returnType="n long")
    class Same:
        def eval(self, batch):
            yield pa.table({"n": batch.column("n")})

    frame = spark.range(6).selectExpr("id AS n", "id % 2 AS k")
    assert rows(F.udtf(FirstTwo, returnType="a long, b long")(frame.asTable().partitionBy("k").orderBy(F.desc("n")))) == [(4, 2), (5, 3)]
    assert rows(F.udtf(Analyzed)(frame.asTable())) == [(0, 20), (10, 30)]
    assert rows(Same(frame.asTable())) == rows(frame.select("n"))


def test_table_functions_convert_by_arrow_unless_they_say_otherwise(spark):
    class Seven:
        def eval(self):
            yield (7,)

    assert [F.udtf(Seven, returnType="n double", useArrow=choice)().first().n for choice in (None, False)] == [7.0, None]


def test_a_data_frame_keeps_what_analyze_has_said(spark, tmp_path):
    header = tmp_path / "header"

    class Named:
        @staticmethod
        def analyze():
            return AnalyzeResult(StructType().add(header.read_text(), IntegerType()))

        def eval(self):
            yield (1,)

    named = spark.udtf.register("named", F.udtf(Named))
    frames = []
    for name in "ab":
        header.write_text(name)
        frames += [named(), spark.sql("SELECT * FROM named()")]
        assert [frame.columns for frame in frames[-2:]] == [[name], [name]]
    assert [frame.select("*").first().asDict() for frame in frames] == [{"a": 1}, {"a": 1}, {"b": 1}, {"b": 1}]
    with pytest.raises(PySparkException, match="UNRESOLVED_COLUMN"):
        spark.sql("SELECT c FROM named()")
    header.write_text("c")
    assert spark.sql("SELECT c FROM named()").first().c == 1


def test_columns_have_the_capitals_and_keywords_of_their_calls(spark):
    minus = spark.udf.register("myMinus", lambda a, b: a - b, "long")
    frame = spark.range(3, 4).select(F.expr("MYMINUS(id, 1)"), minus(b="id", a=F.lit(1)))
    assert frame.first().asDict() == {"myMinus(id, 1)": 2, "myMinus(b => id, a => 1)": -2}


def test_a_function_that_is_named_like_a_cast_is_called_by_its_handle_and_never_taken_for_the_cast(spark):
    double = spark.udf.register("double", lambda value: value * 2, "long")
    assert rows(spark.range(3, 4).select(double("id"), F.col("id").cast("double"))) == [(6, 3.0)]
    with pytest.raises(PySparkException, match="register it under another"):
        spark.sql("SELECT double(3)").collect()


def test_arguments_are_the_values_that_a_client_collects(spark):
    frame = spark.sql("SELECT TIMESTAMP_NTZ '2026-03-01 12:30:00' AS at, X'00ff' AS bytes, array(1, NULL) AS items, "
                      "map('k', named_struct('n', 1)) AS entries, CAST(NULL AS STRUCT<n: INT>) AS missing, 7 AS n")
    expected = (datetime.datetime(2026, 3, 1, 12, 30), b"\x00\xff", [1, None], {"k": Row(n=1)}, None, 7)
    assert rows(frame.select(F.udf(lambda *values: repr(values))(*frame.columns))) == [(repr(expected),)]


def test_a_function_in_the_argument_of_repeat_is_called_once_for_a_row(spark, tmp_path):
    calls = str(tmp_path / "calls")

    def noted(number):
        with open(calls, "a") as file:
            file.write(str(number))
        return "ab"

    rows = spark.range(0, 4, 1, 1).select(F.repeat(F.udf(noted)("id"), 2)).collect()
    assert [row[0] for row in rows] == ["abab"] * 4
    assert (tmp_path / "calls").read_text() == "0123"
