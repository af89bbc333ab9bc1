"""Files of XML, Avro and bytes, damaged files, and the defaults of each release for CSV and JSON.

These tests pass on Spark 4.2, too, and those without XML or a data frame of strings on Spark 3.5.
"""
import datetime
import gzip
import random
from decimal import Decimal

import pyarrow.parquet
import pyspark
import pytest
from pyspark.errors import AnalysisException
from pyspark.sql import functions as F

IS_SPARK_3 = pyspark.__version__.startswith("3.")
STOCK = """<?xml version="1.0"?><!DOCTYPE stock>
<stock><!-- <item id="0"/> -->
  <item id="1"><name>Nut &amp; bolt</name><price unit="EUR">2.5</price><tag>a</tag><tag>b</tag><day>2026-01-05</day></item>
  <items/><item id="2"><name><![CDATA[</item>]]></name><price>3</price><tag>c</tag></item>
  <shelf><item id="3"/></shelf>
</stock>"""


def test_the_elements_of_xml_files_are_rows(spark, tmp_path):
    (tmp_path / "stock.xml").write_text(STOCK)
    reader = spark.read.format("xml").option("rowTag", "item")
    items = reader.load(str(tmp_path / "stock.xml"))
    assert items.schema.simpleString() == "struct<_id:bigint,day:date,name:string,price:struct<_VALUE:double,_unit:string>,tag:array<string>>"
    assert items.collect() == [(1, datetime.date(2026, 1, 5), "Nut & bolt", (2.5, "EUR"), ["a", "b"]),
                               (2, None, "</item>", (3.0, None), ["c"]), (3, None, None, None, None)]
    assert items.count() == 3
    assert reader.option("inferSchema", False).load(str(tmp_path / "stock.xml")).first()["_id"] == "1"
    assert reader.schema("_id int, other string").load(str(tmp_path / "stock.xml")).collect() == [(1, None), (2, None), (3, None)]


def test_xml_that_is_not_in_its_encoding_is_refused(spark, tmp_path):
    (tmp_path / "rows.xml").write_text("<all><row><name>Müller</name></row></all>", encoding="latin-1")
    reader = spark.read.format("xml").option("rowTag", "row").schema("name string")
    with pytest.raises(Exception, match="not in UTF-8"):
        reader.load(str(tmp_path / "rows.xml")).collect()
    assert reader.option("encoding", "ISO-8859-1").load(str(tmp_path / "rows.xml")).collect() == [("Müller",)]


def test_xml_that_is_longer_than_a_read_loses_no_row(spark, tmp_path):
    text = "<all>" + "".join(f"<row><id>{n}</id><text>{'ä&lt;' * (n % 200)}</text></row>" for n in range(30_000)) + "</all>"
    (tmp_path / "rows.xml").write_text(text)
    rows = spark.read.format("xml").option("rowTag", "row").load(str(tmp_path / "rows.xml"))
    assert rows.agg(F.count("*"), F.sum("id"), F.sum(F.length("text"))).first() == (30_000, 449_985_000, 5_970_000)


@pytest.mark.parametrize("compression", ["snappy", "deflate", "uncompressed"])
def test_avro_files_keep_each_type(spark, tmp_path, compression):
    row = (1, 2**40, 1.5, "ä", True, Decimal("-1.25"), datetime.date(1969, 12, 31), datetime.datetime(2026, 1, 5, 7, 8, 9, 123456),
           [1, None], {"k": "v"}, (1, "x"), "a")
    columns = ("i int, l bigint, f double, s string, b boolean, m decimal(20,2), d date, t timestamp, a array<int>, k map<string,string>, "
               "r struct<x:int,y:string>, p string")
    written = spark.createDataFrame([row, (None,) * 11 + ("b",)], columns)
    written.write.format("avro").option("compression", compression).partitionBy("p").save(str(tmp_path / "out"))
    read = spark.read.format("avro").load(str(tmp_path / "out"))
    assert read.dtypes == written.dtypes
    assert read.orderBy("p").collect() == written.collect()
    assert read.filter("p = 'a'").count() == 1


def test_each_binary_file_is_a_row(spark, tmp_path):
    (tmp_path / "in").mkdir()
    (tmp_path / "in/a b.gz").write_bytes(b"\x1f\x8b\x00")
    (tmp_path / "in/empty").write_bytes(b"")
    files = spark.read.format("binaryFile").load(str(tmp_path / "in"))
    assert files.columns == ["path", "modificationTime", "length", "content"]
    assert files.drop("modificationTime").collect() == [(f"file:{tmp_path}/in/a b.gz", 3, b"\x1f\x8b\x00")]


def test_damaged_files_are_passed_over_only_on_request(spark, tmp_path):
    spark.range(3).coalesce(1).write.parquet(str(tmp_path / "parquet"))
    (tmp_path / "parquet/z.parquet").write_text("still uploading")
    (tmp_path / "csv").mkdir()
    (tmp_path / "csv/a.csv.gz").write_bytes(gzip.compress(b"1\n"))
    (tmp_path / "csv/b.csv.gz").write_bytes(gzip.compress(b"2\n")[:12])
    for format_name, count in [("parquet", 3), ("csv", 1)]:
        assert len(spark.read.load(str(tmp_path / format_name), format_name, "id bigint", ignoreCorruptFiles=True).collect()) == count
        with pytest.raises(Exception, match=r"z\.parquet|b\.csv\.gz"):
            spark.read.load(str(tmp_path / format_name), format_name, "id bigint").collect()


def test_a_damaged_page_is_blamed_on_its_file(spark, tmp_path):
    path, generator = tmp_path / "pages.parquet", random.Random(1)
    amounts = pyarrow.array([Decimal(n % 11) if n % 5 else None for n in range(500)], pyarrow.decimal128(38, 2))
    pyarrow.parquet.write_table(pyarrow.table({"amount": amounts}), path, compression="none", write_statistics=False)
    whole, chunk = path.read_bytes(), pyarrow.parquet.read_metadata(path).row_group(0).column(0)
    errors = []
    for number in range(12):
        at, damaged = generator.randrange(chunk.data_page_offset + 22, 4 + chunk.total_compressed_size), tmp_path / f"{number}.parquet"
        damaged.write_bytes(whole[:at] + b"\xff" + whole[at + 1:])
        try:
            spark.read.parquet(str(damaged)).collect()
        except Exception as error:
            errors.append((damaged.name, str(error)))
    assert errors and all(name in message for name, message in errors), errors


def test_corrupt_files_are_ignored_by_inference_and_limits_are_not(spark, tmp_path):
    spark.range(2).write.format("avro").save(str(tmp_path / "avro"))
    (tmp_path / "avro/a.avro").write_bytes(b"no Avro")
    assert sorted(spark.read.load(str(tmp_path / "avro"), "avro", ignoreCorruptFiles=True).collect()) == [(0,), (1,)]
    # A whole frame of zstd with a window of 1 GiB.
    (tmp_path / "wide.csv.zst").write_bytes(bytes.fromhex("28b52ffd00a0110000") + b"1\n")
    with pytest.raises(Exception, match="--long=27"):
        spark.read.load(str(tmp_path / "wide.csv.zst"), "csv", "id int", ignoreCorruptFiles=True).collect()


def test_a_declared_schema_cuts_no_number_of_avro(spark, tmp_path):
    row = "1.75d AS d, array(1.75d) AS items, named_struct('x', 1.75d) AS part, 1.75 AS price, 5L AS at"
    spark.sql(f"SELECT {row}").write.format("avro").save(str(tmp_path / "avro"))
    for schema in ("d int", "items array<int>", "part struct<x: int>", "price int"):
        with pytest.raises(Exception, match=r"part-.*\.avro|Cannot convert Avro"):
            spark.read.load(str(tmp_path / "avro"), "avro", schema).collect()
    read = spark.read.load(str(tmp_path / "avro"), "avro", "price decimal(9, 1), at timestamp")
    assert read.selectExpr("price", "unix_micros(at)").collect() == [(Decimal("1.8"), 5000)]


def test_a_nested_name_that_avro_lacks_is_refused(spark, tmp_path):
    with pytest.raises(Exception, match="a b"):
        spark.sql("SELECT array(named_struct('a b', 1)) AS items").write.format("avro").save(str(tmp_path / "avro"))


def test_a_date_that_only_the_old_parser_reads_stops_spark_3(spark, tmp_path):
    spark.conf.set("spark.sql.ansi.enabled", "false")
    (tmp_path / "days.csv").write_text("3/7/2026\n")
    queries = [lambda: spark.read.csv(str(tmp_path / "days.csv"), "day date", dateFormat="MM/dd/yyyy"),
               lambda: spark.read.text(str(tmp_path / "days.csv")).select(F.to_date("value", "MM/dd/yyyy"))]
    if not IS_SPARK_3:
        assert [query().first()[0] for query in queries] == [None, None]
        spark.conf.set("spark.sql.legacy.timeParserPolicy", "EXCEPTION")
    for query in queries:
        with pytest.raises(Exception, match="PARSE_DATETIME_BY_NEW_PARSER"):
            query().collect()
    assert spark.sql("SELECT to_date('soon', 'MM/dd/yyyy'), to_date('03/07/2026', 'MM/dd/yyyy')").first() == (None, datetime.date(2026, 3, 7))


def test_strings_of_json_files_and_wide_decimals_follow_the_release(spark, tmp_path):
    (tmp_path / "a.json").write_text('{"a": [ 1e2 ]}\n')
    assert spark.read.json(str(tmp_path / "a.json"), "a string").first().a == ("[100.0]" if IS_SPARK_3 else "[ 1e2 ]")
    united = spark.sql("SELECT CAST(1.25 AS decimal(10,2)) AS v UNION ALL SELECT CAST(7 AS decimal(38,0))")
    assert min(row.v for row in united.collect()) == Decimal("1.25" if IS_SPARK_3 else "1")


def test_the_name_of_a_file_is_known_behind_a_temporary_view(spark, tmp_path):
    (tmp_path / "a.csv").write_text("1\n")
    spark.read.csv(str(tmp_path / "a.csv")).createOrReplaceTempView("landed")
    spark.sql("CREATE TEMP VIEW filtered AS SELECT _c0 AS id FROM landed WHERE _c0 = '1'")
    assert spark.sql("SELECT id, input_file_name() FROM filtered").collect() == [("1", f"file://{tmp_path}/a.csv")]


def test_the_format_noop_computes_the_rows(spark):
    spark.range(3).write.format("noop").mode("overwrite").save()
    with pytest.raises(Exception, match="it was computed"):
        spark.range(3).select(F.raise_error(F.concat(F.lit("it was computed "), "id"))).write.format("noop").mode("overwrite").save()


def test_json_and_csv_are_read_from_a_data_frame_of_strings(spark):
    def texts(*values):
        return spark.createDataFrame([(value,) for value in values], "text string")

    events = spark.read.json(texts('{"n": 1}', None, "", '[{"n": 2},\n{"n": 3}]'))
    assert (events.columns, events.collect()) == (["_corrupt_record", "n"], [(None, 1), (None, None), (None, 2), (None, 3)])
    assert spark.read.json(texts('{"n": 1}', None), "n int").collect() == [(1,), (None,)]
    assert spark.read.csv(texts("n,item", "1,tea", "n,item"), header=True, inferSchema=True).collect() == [(1, "tea")]
    assert spark.read.csv(texts("1,tea", None)).collect() == [("1", "tea")]
    with pytest.raises(AnalysisException, match="column.*[sS]tring"):
        spark.read.json(spark.range(1))


def test_types_are_inferred_from_the_sample_that_spark_draws(spark, tmp_path):
    lines = [f'{{"k{number:02}": 1}}' for number in range(12)]
    (tmp_path / "keys.json").write_text("\n".join(lines))
    reader = spark.read.option("samplingRatio", 0.5)
    assert reader.json(str(tmp_path / "keys.json")).columns == ["k02", "k03", "k06", "k07", "k08", "k11"]
    assert reader.json(spark.sparkContext.parallelize(lines, 1)).columns == ["k02", "k03", "k06", "k07", "k08", "k11"]
    assert len(spark.read.json(str(tmp_path / "keys.json"), samplingRatio=0.995).columns) == 12

    rows = ["a,b,c,d,e,f,g,h", *(",".join("ä" if row == column else "1" for column in range(8)) for row in range(8))]
    (tmp_path / "rows.csv").write_text("\n".join(rows), encoding="latin-1")
    frame = spark.read.csv(str(tmp_path / "rows.csv"), header=True, inferSchema=True, samplingRatio=0.5, encoding="ISO-8859-1")
    assert ([name for name, kind in frame.dtypes if kind == "string"], frame.count()) == (["b", "c", "f", "g", "h"], 8)


def test_a_sample_that_is_not_drawn_gives_a_warning(spark, tmp_path):
    """Only on Lake."""
    (tmp_path / "stock.xml").write_text(STOCK)
    spark.read.load(str(tmp_path / "stock.xml"), format="xml", rowTag="item", samplingRatio=0.5)
    # The gateway's warnings come with its next answer about settings.
    with pytest.warns(UserWarning, match="samplingRatio=0.5"):
        spark.conf.set("my.key", "1")
    with pytest.warns(UserWarning, match="samplingRatio=0.25"):
        assert spark.read.json(spark.sparkContext.parallelize(['{"a": 1}', '{"b": 1}'], 2), samplingRatio=0.25).columns == ["a", "b"]


@pytest.mark.parametrize("kind", ["parquet", "orc", "avro"])
def test_nested_fields_are_found_in_another_case(spark, tmp_path, kind):
    for number, name in enumerate(["amount", "Amount"], 1):
        inner = f"named_struct('{name}', {number}0, 'k', {number})"
        frame = spark.sql(f"SELECT {inner} AS s, array({inner}) AS l, map('a', {inner}) AS m, named_struct('{name}', {number}) AS alone")
        frame.write.format(kind).mode("append").save(str(tmp_path / "rows"))
    inner = "struct<amount: int, k: int>"
    declared = spark.read.schema(f"s {inner}, l array<{inner}>, m map<string, {inner}>, alone struct<AMOUNT: int>")
    for reader in (spark.read, declared):
        frame = reader.format(kind).load(str(tmp_path / "rows"))
        sums = frame.selectExpr("sum(s.amount)", "sum(l[0].amount)", "sum(m['a'].amount)", "sum(alone.amount)")
        assert (sums.first(), frame.filter("s.amount = 10").count(), frame.filter("s.amount = 20").count()) == ((30, 30, 30, 3), 1, 1)


@pytest.mark.parametrize("kind", ["parquet", "avro"])
def test_structs_may_gain_and_lose_all_their_fields(spark, tmp_path, kind):
    for day, fields in enumerate(["'p', 1", "'q', 2", "'q', 4, 'p', 3"]):
        inner = f"named_struct({fields})"
        frame = spark.sql(f"SELECT {day} AS day, {inner} AS s, array({inner}) AS l, map('a', {inner}) AS m")
        frame.write.format(kind).mode("append").save(str(tmp_path / "rows"))

    def values(reader, field):
        frame = reader.format(kind).load(str(tmp_path / "rows"))
        return [(row.s[field], row.l[0][field], row.m["a"][field]) for row in frame.orderBy("day").collect()]

    declared = spark.read.schema("day int, s struct<p: int>, l array<struct<p: int>>, m map<string, struct<p: int>>")
    assert values(declared, "p") == [(1, 1, 1), (None, None, None), (3, 3, 3)]
    if kind == "parquet":
        assert values(spark.read.option("mergeSchema", True), "q") == [(None, None, None), (2, 2, 2), (4, 4, 4)]
