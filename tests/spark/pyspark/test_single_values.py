"""A relation has one value in a query, and a row has one id in all queries."""
import pyarrow
import pytest
from deltalake import write_deltalake
from pyspark.sql import functions as F

ROWS = 4_000


@pytest.fixture
def table(spark):
    """Several tasks read it, in many batches."""
    for start in range(0, ROWS, 500):
        ids = range(start, start + 500)
        write_deltalake("t", pyarrow.table({"id": ids, "k": [n * 7919 % 100 for n in ids], "v": [n / 7 for n in ids]}), mode="append")
    spark.conf.set("spark.lake.engine.size_factor", 10_000)
    spark.conf.set("spark.lake.engine.batch_rows", 50)
    return spark.read.load("t", "delta")


def test_a_frame_or_view_that_is_used_twice_has_the_same_rows(spark, table):
    drawn = F.udf(lambda _: __import__("uuid").uuid4().hex)
    for frame in [table.filter("k < 50").limit(700), table.dropDuplicates(["k"]), table.groupBy("k").sum("v"),
                  table.filter("k = 1").withColumn("u", drawn("id"))]:
        assert frame.exceptAll(frame.filter("k < 9").union(frame.filter("k >= 9"))).count() == 0
        frame.createOrReplaceTempView("once")
        spark.sql("CREATE OR REPLACE TEMP VIEW again AS SELECT * FROM once")
        assert spark.sql("TABLE once EXCEPT ALL TABLE again").count() == 0


def test_shared_rows_keep_their_order_their_dropped_columns_and_their_files(table):
    top = table.orderBy(F.desc("id")).limit(300).select("k")
    assert top.agg(F.first("k")).union(top.agg(F.last("k"))).collect() == [(3999 * 7919 % 100,), (3700 * 7919 % 100,)]
    assert top.filter(table.id == 3999).union(top).count() == 301
    assert top.filter(F.input_file_name().endswith(".parquet")).union(top).count() == 600


def test_a_row_has_the_same_id_in_each_action(table):
    def ids(frame):
        frame = frame.withColumn("n", F.monotonically_increasing_id())
        narrow = dict(frame.select("id", "n").collect())
        assert narrow == {row.id: row.n for row in frame.collect()}
        return sorted(narrow, key=narrow.get)

    assert ids(table.withColumn("file", F.input_file_name())) == list(range(ROWS))
    assert ids(table.orderBy("k")) == sorted(range(ROWS), key=lambda n: n * 7919 % 100)
    assert ids(table.filter("id >= 90").union(table.filter("id < 90"))) == [*range(90, ROWS), *range(90)]
    assert len(ids(table.distinct())) == len(ids(table.join(table.select("id"), "id"))) == ROWS


def test_a_function_gets_only_the_rows_of_the_uses_that_read_its_result(table):
    frame = table.withColumn("q", F.udf(lambda k: 100 // k, "long")("k"))
    parts = frame.filter("k <> 0").select("q").union(frame.filter("k = 0").select(F.lit(1)))
    assert parts.agg(F.sum("q")).first()[0] == 40 * (1 + sum(100 // k for k in range(1, 100)))
