"""ORC files, and the settings of Parquet. PyArrow is the other reader and writer; the values are those of Spark 4.2."""
import datetime
import json
import pathlib
from decimal import Decimal

import pyarrow
import pytest
from pyarrow import orc, parquet
from pyspark.errors import PySparkException
from pyspark.sql import functions as F

NOON = datetime.datetime(2026, 3, 1, 12, 0, 0, 123456)


def only_file(folder):
    (file,) = pathlib.Path(folder).glob("part-*")
    return file


def test_orc_files_are_read_with_nested_types_and_partitions(spark):
    columns = {"id": [1, None], "price": [Decimal("2.50"), None], "at": [NOON, None], "tags": [["a", None], None], "s": [{"x": NOON}, None],
               "m": pyarrow.array([[("k", 1)], None], pyarrow.map_(pyarrow.string(), pyarrow.int32()))}
    for day, table in enumerate([columns, {"ID": [7], "later": [True]}]):
        pathlib.Path(f"in/day={day}").mkdir(parents=True)
        orc.write_table(pyarrow.table(table), f"in/day={day}/a.orc", compression="zstd")
    frame = spark.read.orc("in")
    assert frame.schema.simpleString() == "struct<id:bigint,price:decimal(3,2),at:timestamp,tags:array<string>,s:struct<x:timestamp>,m:map<string,int>,day:int>"
    assert frame.orderBy("id").collect() == [(None,) * 6 + (0,), (1, Decimal("2.50"), NOON, ["a", None], (NOON,), {"k": 1}, 0), (7, *(None,) * 5, 1)]
    assert frame.count() == 3 and frame.where("day = 1").select("id").collect() == [(7,)]
    assert spark.read.orc("in", mergeSchema=True).where("later").count() == 1


def test_each_stripe_of_a_large_orc_file_is_read_once(spark):
    orc.write_table(pyarrow.table({"_col0": range(400_000), "_col1": [n * 0.7 for n in range(400_000)]}), "a.orc", stripe_size=1 << 16)
    assert orc.ORCFile("a.orc").nstripes > 4 and pathlib.Path("a.orc").stat().st_size > 2 << 20
    # Hive named columns by their positions.
    assert spark.read.schema("n bigint, x double").orc("a.orc").agg(F.count("n"), F.sum("n")).first() == (400_000, 399_999 * 200_000)


def test_a_damaged_orc_file_is_named_or_skipped(spark):
    spark.range(3).coalesce(1).write.orc("out")
    pathlib.Path("out/cut.orc").write_bytes(only_file("out").read_bytes()[:-9])
    with pytest.raises(PySparkException, match="cut.orc"):
        spark.read.orc("out").collect()
    assert spark.read.option("ignoreCorruptFiles", True).orc("out").count() == 3


@pytest.mark.parametrize("codec", ["none", "snappy", "zlib", "zstd", "lz4"])
def test_all_types_are_written_as_orc(spark, codec):
    landing = datetime.datetime(1969, 7, 20, 20, 17, 40, 500000)
    rows = [(n % 100, -99999999 if n == 50 else n % 11, 0.5, "é" * (n % 3), bytearray(b"\0"), n % 3 == 0, datetime.date(1 + n, 1, 1),
             landing if n % 2 else NOON, Decimal(n - 150) / 4, [[n, None], None], {"k": (n,)}) if n % 7 else (None,) * 11 for n in range(300)]
    types = "tinyint bigint float string binary boolean date timestamp decimal(38,2) array<array<int>> map<string,struct<x:int>>".split()
    frame = spark.createDataFrame(rows, ", ".join(f"c{number} {kind}" for number, kind in enumerate(types)))
    frame.withColumn("ntz", F.col("c7").cast("timestamp_ntz")).coalesce(1).write.orc("out", compression=codec)
    found = [tuple(row.values()) for row in orc.read_table(only_file("out")).to_pylist()]
    assert [row[:10] for row in found] == [row[:10] for row in rows] and found[1][10] == [("k", {"x": 1})]
    assert spark.read.orc("out").collect() == [(*row, row[7]) for row in rows]


def test_what_orc_cannot_hold_is_refused(spark):
    spark.range(0).write.orc("out")
    for value, why in [("INTERVAL 1 DAY", "interval"), ("timestamp'1969-12-31 23:59:59.5'", "last second of 1969")]:
        with pytest.raises(PySparkException, match=why):
            spark.sql(f"SELECT {value} AS v").write.mode("overwrite").orc("out")
    assert spark.read.orc("out").columns == ["id"]


@pytest.mark.parametrize("kind, physical, fraction", [("INT96", "INT96", "123456"), ("TIMESTAMP_MILLIS", "INT64", "123")])
def test_timestamps_are_written_as_the_setting_says(spark, kind, physical, fraction):
    spark.conf.set("spark.sql.parquet.outputTimestampType", kind)
    spark.sql("SELECT t, array(t, NULL) AS l, timestamp_ntz'2026-03-01' AS n FROM VALUES (timestamp'1969-07-20 20:17:40.123456') v(t)").write.parquet("out")
    file = parquet.ParquetFile(only_file("out"))
    assert [(column.path, column.physical_type) for column in file.schema] == [("t", physical), ("l.list.element", physical), ("n", "INT64")]
    expected = f"1969-07-20 20:17:40.{fraction}"
    assert str(file.read()["t"][0].as_py()).startswith(expected)
    assert spark.read.parquet("out").where("t < '1970-01-01'").selectExpr("string(t)", "string(l)", "typeof(n)").first() == (
        expected, f"[{expected}, null]", "timestamp_ntz")


def test_the_legacy_format_has_decimals_as_bytes_and_lists_with_an_array(spark):
    spark.conf.set("spark.sql.parquet.writeLegacyFormat", True)
    frame = spark.sql("SELECT -1.5 AS d, array(1, 2) AS l, array(array(12345678901.25), NULL) AS n, array(struct(1 AS x)) AS s, array(map('a', 1)) AS m")
    frame.write.parquet("out")
    file = parquet.ParquetFile(only_file("out"))
    assert [(column.path, column.length) for column in file.schema][:4] == [("d", 1), ("l.array", 0), ("n.bag.array.array", 6), ("s.array.x", 0)]
    assert file.read().to_pylist() == [{"d": Decimal("-1.5"), "l": [1, 2], "n": [[Decimal("12345678901.25")], None], "s": [{"x": 1}], "m": [[("a", 1)]]}]
    assert spark.read.parquet("out").collect() == frame.collect()


def test_the_metadata_of_columns_is_in_the_footer_where_spark_has_it(spark):
    spark.range(2).withMetadata("id", {"comment": "key"}).withColumn("p", F.lit(1)).coalesce(1).write.parquet("out", partitionBy="p")
    stored = json.loads(parquet.read_metadata(only_file("out/p=1")).metadata[b"org.apache.spark.sql.parquet.row.metadata"])
    assert stored["fields"] == [{"name": "id", "type": "long", "nullable": True, "metadata": {"comment": "key"}}]
    frame = spark.read.parquet("out")
    assert frame.schema["id"].metadata == {"comment": "key"}
    assert frame.union(spark.sql("SELECT 1L, 1")).join(frame.select("id"), "id").groupBy("id").count().orderBy("id").collect() == [(0, 1), (1, 2)]


def test_times_without_a_zone_are_instants_when_ntz_is_not_inferred(spark):
    parquet.write_table(pyarrow.table({"t": [NOON], "l": [[NOON]]}), "a.parquet")
    spark.conf.set("spark.sql.session.timeZone", "Asia/Tokyo")
    spark.conf.set("spark.sql.parquet.inferTimestampNTZ.enabled", False)
    assert spark.read.parquet("a.parquet").selectExpr("typeof(t)", "hour(t)", "hour(l[0])").first() == ("timestamp", 21, 21)


def test_variants_come_back_from_parquet_unless_they_are_shredded(spark):
    spark.sql("""SELECT 1 AS id, parse_json('{"a": 1}') AS v, array(parse_json('true'), NULL) AS l""").write.parquet("out")
    assert parquet.read_table(only_file("out"))["l"].to_pylist() == [[{"value": b"\x04", "metadata": b"\x01\x00\x00"}, None]]
    frame = spark.read.parquet("out")
    assert frame.schema.simpleString() == "struct<id:int,v:variant,l:array<variant>>"
    assert frame.where("v IS NOT NULL").selectExpr("v:a::int", "to_json(l)").collect() == [(1, "[true,null]")]
    # As release 0.2.0 wrote them.
    parquet.write_table(pyarrow.table({"v": [{"json": '{"a":2}', "variant": None}]}), "out/z.parquet")
    assert spark.read.parquet("out").selectExpr("sum(v:a::int)").first() == (3,)
    parquet.write_table(pyarrow.table({"v": [{"metadata": b"\x01\x00\x00", "value": b"\x00", "typed_value": 7}]}), "out/shredded.parquet")
    with pytest.raises(PySparkException, match="shredded"):
        spark.read.parquet("out").collect()


def test_an_insert_has_the_settings_of_its_own_time(spark):
    spark.sql(f"CREATE TABLE plain (t timestamp) USING parquet LOCATION '{pathlib.Path('out').resolve()}'")
    spark.conf.set("spark.sql.parquet.outputTimestampType", "INT96")
    spark.sql("INSERT INTO plain VALUES (timestamp'2026-03-01')")
    assert parquet.ParquetFile(only_file("out")).schema[0].physical_type == "INT96"


def test_orc_takes_no_timestamp_that_it_would_move(spark):
    spark.conf.set("spark.lake.jvmTimeZone", "America/Chicago")
    with pytest.raises(PySparkException, match="show twice"):
        spark.sql("SELECT timestamp'2026-11-01 07:30:00Z' AS t").write.orc("out")


@pytest.mark.parametrize("names, kind, values", [(["1.0E7", "2"], "decimal(10,0)", [2, 10_000_000]), (["1.0E7", "2.5"], "string", ["1.0E7", "2.5"])])
def test_a_folder_with_an_exponent_has_a_decimal(spark, names, kind, values):
    for name in names:
        spark.range(1).write.parquet(f"in/p={name}")
    frame = spark.read.parquet("in").select("p").orderBy("p")
    assert frame.dtypes == [("p", kind)] and [row.p for row in frame.collect()] == values


def test_avro_names_its_calendar_and_follows_that_of_others(spark):
    spark.sql("SELECT date'1500-01-10' AS d, array(timestamp'1500-01-10') AS t").write.format("avro").save("out")
    stored = only_file("out").read_bytes()
    assert b"org.apache.spark.version" in stored
    # The same day is 1500-01-01 in the Julian calendar.
    pathlib.Path("old.avro").write_bytes(stored[:4] + b"\x02\x3eorg.apache.spark.legacyDateTime\x00" + stored[4:])
    days = [spark.read.format("avro").load(path).selectExpr("string(d)", "string(date(t[0]))").first() for path in ("out", "old.avro")]
    assert days == [("1500-01-10",) * 2, ("1500-01-01",) * 2]


def test_merged_schemas_have_one_field_for_two_spellings(spark):
    """Spark refuses these files."""
    for name in ("amount", "Amount"):
        spark.sql(f"SELECT named_struct('{name}', 1) AS s").write.mode("append").parquet("rows")
    assert spark.read.parquet("rows", mergeSchema=True).select("s.*").collect() == [(1,), (1,)]
