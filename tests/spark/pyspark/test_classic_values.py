"""Where PySpark's Connect client differs from the classic one, a program gets the classic behaviour.

These tests pass on Spark 3.5 and 4.2, too.
"""
import datetime
import json
import os
from decimal import Decimal
from unittest import mock

import pandas
import pyarrow
import pyspark
import pytest
from delta.tables import DeltaTable
from py4j.protocol import Py4JJavaError
from pyspark.sql import Row
from pyspark.sql import functions as F
from pyspark.sql.types import ArrayType, DecimalType, IntegerType, MapType, StringType, StructField, StructType
from pyspark.sql.udf import UserDefinedFunction

IS_SPARK_3 = pyspark.__version__.startswith("3.")


def test_decimals_from_python_are_rounded_half_up_also_within_other_values(spark):
    given, rounded = [Decimal("2.665"), Decimal("-0.125"), Decimal(2) / 3, None], [Decimal("2.67"), Decimal("-0.13"), Decimal("0.67"), None]
    rows = [(value, [value], {"k": value}, (value,)) for value in given]
    made = spark.createDataFrame(rows, "d decimal(9,2), a array<decimal(9,2)>, m map<string,decimal(9,2)>, s struct<d: decimal(9,2)>")
    assert made.collect() == [(value, [value], {"k": value}, (value,)) for value in rounded]
    assert spark.createDataFrame([(Decimal(2) / 3,)]).first()[0] == Decimal("0.666666666666666667")
    one = F.udf(lambda at: given[at], "decimal(9,2)", useArrow=False)
    many = F.udf(lambda at: [given[at]], "array<decimal(9,2)>", useArrow=False)
    assert spark.range(4).select(one("id"), many("id")).collect() == [(value, [value]) for value in rounded]


def test_counts_and_answers_of_the_catalog_have_the_types_of_python(spark):
    spark.range(3).createOrReplaceTempView("rooms")
    catalog = spark.catalog
    answers = [spark.table("rooms").count(), catalog.tableExists("rooms"), catalog.databaseExists("nowhere"), catalog.isCached("rooms"),
               catalog.listTables()[0].isTemporary, catalog._jcatalog.tableExists("halls"), catalog.dropTempView("rooms")]
    assert json.dumps(answers) == "[3, true, false, false, true, false, true]"


def test_without_arrow_pandas_gets_lists_and_rows(spark):
    frame = spark.sql("SELECT array(9007199254740993, NULL) AS a, named_struct('x', 1) AS s, map('k', array(1)) AS m, 1 AS n, "
                      "TIMESTAMP '2026-03-01 07:00' AS t, int(NULL) AS n")
    spark.conf.set("spark.sql.execution.arrow.pyspark.enabled", "false")
    found = frame.toPandas()
    assert repr(found.values[0, :3].tolist()) == repr([[9007199254740993, None], Row(x=1), {"k": [1]}])
    assert (list(found.columns), [str(kind) for kind in found.dtypes[3:]]) == (list("asmntn"), ["int32", "datetime64[ns]", "float64"])
    assert frame.limit(0).toPandas().shape == (0, 6)
    spark.conf.set("spark.sql.execution.arrow.pyspark.enabled", "true")
    assert type(frame.select("a").toPandas().a[0]).__name__ == "ndarray"


def test_a_schema_keeps_its_changes_and_is_printed_as_ddl(spark):
    frame = spark.createDataFrame([(1, "Ida")], "id int, name string")
    frame.schema["id"].nullable = False
    assert not spark.createDataFrame(frame.collect(), frame.schema).schema["id"].nullable
    frame.columns.remove("id")
    assert frame.select("id").schema["id"].nullable and frame.columns == ["id", "name"]
    frame.schema.add("more", "long")
    assert frame.union(frame).columns == ["id", "name"]
    inner = StructType([StructField("a b", DecimalType(9, 2), False), StructField("c", ArrayType(IntegerType()))])
    schema = StructType([StructField("1st", StringType(), False, {"comment": "it's"}), StructField("m", MapType(StringType(), inner))])
    expected = r"`1st` STRING NOT NULL COMMENT 'it\'s',m MAP<STRING, STRUCT<`a b`: DECIMAL(9,2) NOT NULL, c: ARRAY<INT>>>"
    if pyspark.__version__ >= "4":
        assert schema.toDDL() == expected
    plain = spark.createDataFrame([], "id int, `first name` string, s struct<a: array<date>>")
    assert plain._jdf.schema().toDDL() == "id INT,`first name` STRING,s STRUCT<a: ARRAY<DATE>>"


def test_columns_are_printed_and_index_other_columns(spark):
    assert str(F.expr("trim(name)").cast("int")) == "Column<'CAST(trim(name) AS INT)'>"
    assert [column._jc.toString() for column in (F.col("name"), F.col("name").alias("guest"))] == ["name", "name AS guest"]
    frame = spark.sql("SELECT 'no' AS code, 1 AS at")
    upper = UserDefinedFunction(str.upper, "string")
    assert frame.select(F.create_map(F.lit("no"), F.lit(7))[F.col("code")], F.array(F.lit(5), F.lit(6))[frame.at], upper("code")).first() == (7, 6, "NO")


def test_a_session_outlives_a_replaced_environment_and_many_steps(spark):
    frame = spark.range(1)
    with mock.patch.dict(os.environ, clear=True):
        for _ in range(150):
            frame = frame.withColumn("id", F.col("id") + F.lit(1))
        assert frame.first()[0] == 150


def test_results_of_plain_functions_are_converted_as_by_the_jvm(spark):
    def result(value, kind):
        return spark.range(1).select(F.udf(lambda _: value, kind, useArrow=False)("id")).first()[0]

    assert [result(1.5, "int"), result(1, "double"), result(300, "tinyint"), result("7", "int")] == [None, None, 44, None]
    assert [result([1, "a", True], "string"), result(1e7, "string"), result([1, "a"], "array<int>")] == ["[1, a, true]", "1.0E7", [1, None]]


def test_plain_functions_have_times_in_the_zone_of_the_host(spark):
    spark.conf.set("spark.sql.session.timeZone", "Asia/Tokyo")
    assert spark.sql("SELECT timestamp'2026-01-05 09:00:00' AS t").select(F.udf(str, useArrow=False)("t")).first()[0] == "2026-01-05 00:00:00"


def test_pandas_columns_that_arrow_refuses_are_converted_row_by_row(spark):
    spark.conf.set("spark.sql.execution.arrow.pyspark.enabled", "true")
    assert spark.createDataFrame(pandas.DataFrame({"code": [17, 18]}), "code string").collect() == [("17",), ("18",)]
    assert spark.createDataFrame([[1, 2]], "ARRAY<INT>").first().value == [1, 2]


def test_values_of_pandas_lose_digits_only_before_spark_4_1(spark):
    spark.conf.set("spark.sql.execution.arrow.pyspark.enabled", "true")
    is_safe = [int(number) for number in spark.version.split(".")[:2]] >= [4, 1]
    times = spark.createDataFrame(pandas.DataFrame({"at": pandas.to_datetime([-1500, 1500], unit="ns", utc=True)}))
    assert times.selectExpr("unix_micros(at)").collect() == [(-2 if is_safe else -1,), (1,)]
    if is_safe:
        with pytest.raises((TypeError, ValueError)):
            spark.createDataFrame(pandas.DataFrame({"n": [1.5, 300.0]}), "n tinyint").collect()


@pytest.mark.parametrize("format_name", ["csv", "json"])
def test_an_offset_keeps_its_seconds_in_files(spark, tmp_path, format_name):
    """Spark 3.5 reads them, but loses them when it writes."""
    spark.conf.set("spark.sql.session.timeZone", "Asia/Kolkata")
    path, text = str(tmp_path / "out"), "1900-01-01T00:00:00.000+05:21:10"
    spark.sql("SELECT TIMESTAMP '1900-01-01' AS at").write.save(path, format_name)
    assert text in spark.read.text(path).first().value
    assert spark.read.load(path, format_name, "at timestamp").selectExpr("unix_seconds(at)").collect() == [(-2209008070,)]
    casts = spark.sql(f"SELECT unix_seconds(timestamp('{text}')), string(CAST('{text}' AS timestamp_ntz))")
    assert casts.collect() == [(-2209008070, "1900-01-01 00:00:00")]


def test_large_floating_point_numbers_have_the_digits_of_java_17(spark):
    numbers = spark.createDataFrame([(123456789.0, 1234567890123456789.0)], "f float, d double")
    found = numbers.selectExpr("concat_ws('|', f, d, 2e23D)", "to_json(struct(f))", "string(CAST(d AS decimal(20,0)))", "format_number(d, 0)")
    assert found.collect() == [("1.23456792E8|1.23456789012345677E18|1.9999999999999998E23", '{"f":1.23456792E8}', "1234567890123456770",
                                "1,234,567,890,123,456,770")]


@pytest.mark.parametrize("ansi", [False, True])
def test_null_is_not_outside_an_empty_list_without_ansi_mode(spark, ansi):
    spark.conf.set("spark.sql.ansi.enabled", ansi)
    outside = spark.createDataFrame([(None,), (1,)], "n int").where(~F.col("n").isin([]))
    if not (ansi and spark.version.startswith("3.")):
        assert outside.count() == (2 if ansi else 1)


def test_a_view_that_sql_makes_of_a_stream_is_a_stream(spark, tmp_path):
    spark.range(4).write.parquet(str(tmp_path / "in"))
    spark.readStream.schema("id BIGINT").parquet(str(tmp_path / "in")).createOrReplaceTempView("arrivals")
    spark.sql("CREATE OR REPLACE TEMP VIEW even AS SELECT id FROM arrivals WHERE id % 2 = 0")
    spark.sql("CREATE TEMP VIEW one AS SELECT 1")
    assert (spark.table("even").isStreaming, spark.table("one").isStreaming) == (True, False)
    spark.table("even").writeStream.format("memory").queryName("seen").trigger(availableNow=True).start().awaitTermination()
    assert sorted(spark.table("seen").collect()) == [(0,), (2,)]


def test_global_views_are_listed_and_cached_frames_are_found(spark):
    numbers = spark.range(3).cache()
    numbers.createOrReplaceGlobalTempView("shared")
    assert numbers.count() == 3
    assert spark.sql("SHOW TABLES IN global_temp").collect() == [("global_temp", "shared", True)]
    assert spark.sql("SHOW TABLES").collect() == []
    assert len(spark.sparkContext._jsc.getPersistentRDDs()) > 0
    for cached in spark.sparkContext._jsc.getPersistentRDDs().values():
        cached.unpersist()
    assert len(spark.sparkContext._jsc.getPersistentRDDs()) == 0


def test_bucketizer_puts_numbers_into_bands(spark):
    from pyspark.ml.feature import Bucketizer
    beds = spark.createDataFrame([(0.0,), (10.0,), (50.0,), (float("nan"),), (None,)], "beds double")
    bands = Bucketizer(splits=[0, 10, 50], inputCol="beds", outputCol="band", handleInvalid="keep")
    assert [row.band for row in bands.transform(beds).collect()] == [0.0, 1.0, 1.0, 2.0, None]
    assert bands.transform(beds).schema["band"].metadata["ml_attr"]["vals"] == ["0.0, 10.0", "10.0, 50.0"]
    assert bands.setHandleInvalid("skip").transform(beds).count() == 3
    with pytest.raises(Exception, match="bounds|FAILED_EXECUTE_UDF"):
        bands.transform(spark.createDataFrame([(51.0,)], "beds double")).collect()


def test_fields_of_one_name_keep_their_values(spark):
    frame = spark.sql("SELECT named_struct('x', 1, 'y', 2, 'x', 'a') AS s, array(named_struct('y', 3, 'y', 4)) AS a")
    assert frame.collect() == [((1, 2, "a"), [(3, 4)])]


def test_ranges_are_collected_in_their_order(spark):
    assert spark.createDataFrame([(5,), (1,), (9,)], "v int").repartitionByRange(3, F.desc("v")).take(2) == [(9,), (5,)]


def test_small_calls_answer_as_in_classic_spark(spark):
    from pyspark.errors import IllegalArgumentException
    from pyspark.sql.types import VarcharType, _parse_datatype_string

    assert spark.conf.get("spark.sql.sources.partitionOverwriteMode", None) is None
    assert [spark.conf.isModifiable(key) for key in ("spark.sql.shuffle.partitions", "spark.sql.warehouse.dir", "my.key")] == [True, False, False]
    assert _parse_datatype_string("a varchar(2)")["a"].dataType == VarcharType(2)
    assert spark.createDataFrame(spark.sparkContext.parallelize([[1, 2]]), "array<int>").collect() == [([1, 2],)]
    assert spark.range(2)._jdf.showString(1, 20, False).endswith("top 1 row" if pyspark.__version__ >= "4" else "top 1 row\n")
    with pytest.raises(IllegalArgumentException):
        spark.range(1).sample(2.0).count()
    if pyspark.__version__ >= "4":
        transposed = spark.createDataFrame([("z",), ("y",)], "a string").transpose()
        assert (transposed.columns, transposed.collect()) == (["key", "y", "z"], [])


def test_an_error_has_its_condition(spark, tmp_path):
    with pytest.raises(pyspark.errors.AnalysisException) as failure:
        spark.read.parquet(str(tmp_path / "missing"))
    assert (failure.value.getErrorClass(), failure.value.getSqlState()) == ("PATH_NOT_FOUND", "42K03")
    assert str(failure.value).count("PATH_NOT_FOUND") == 1


def test_a_missing_delta_table_has_the_condition_of_the_call(spark, tmp_path):
    path = str(tmp_path / "missing")
    for call, condition, words in ((lambda: spark.read.format("delta").load(path), "PATH_NOT_FOUND", "Path does not exist"),
                                   (lambda: spark.read.format("delta").load(str(tmp_path)), "DELTA_TABLE_NOT_FOUND", "doesn't exist"),
                                   (lambda: DeltaTable.forPath(spark, path), "DELTA_MISSING_DELTA_TABLE", "is not a Delta table"),
                                   (lambda: DeltaTable.forName(spark, "missing"), "DELTA_MISSING_DELTA_TABLE", "is not a Delta table"),
                                   (lambda: spark.table("missing"), "TABLE_OR_VIEW_NOT_FOUND", "missing")):
        with pytest.raises(pyspark.errors.AnalysisException, match=rf"^\[{condition}\].*{words}") as failure:
            call()
        assert failure.value.getErrorClass() == condition


def test_a_violated_constraint_is_an_error_of_java(spark, tmp_path):
    spark.sql(f"CREATE TABLE delta.`{tmp_path}/t` (id INT NOT NULL) USING delta")
    with pytest.raises(Py4JJavaError) as failure:
        spark.sql("SELECT CAST(NULL AS INT) AS id").write.format("delta").mode("append").save(f"{tmp_path}/t")
    assert "DeltaInvariantViolationException" in str(failure.value.java_exception)
    with pytest.raises(Py4JJavaError if IS_SPARK_3 else pyspark.errors.SparkRuntimeException, match="no such order"):
        spark.range(1).select(F.raise_error("no such order")).collect()


def test_an_expression_is_parsed_where_spark_does(spark):
    def is_valid(rule):
        try:
            F.expr(rule)
        except pyspark.errors.ParseException:
            return False
        return True

    assert [is_valid("absent > 0"), is_valid("a b c")] == [True, not IS_SPARK_3]


def test_the_values_of_a_dict_have_one_type(spark):
    rows = [{"m": {"id": 1, "price": 2.5, "name": "pen", "is_new": True}}, {"m": {"id": 2}}]
    if IS_SPARK_3:
        assert spark.createDataFrame(rows).first().m == {"id": 1, "price": None, "name": None, "is_new": None}
        assert spark.createDataFrame([{"m": {"a": [1], "b": [2.5]}}]).first().m == {"a": [1], "b": [None]}
    else:
        with pytest.raises(TypeError):
            spark.createDataFrame(rows)


def test_pandas_functions_get_microseconds_in_spark_3(spark):
    frame = spark.sql(f"SELECT TIMESTAMP '{9999 if IS_SPARK_3 else 2026}-12-31 00:00:00' AS valid_to")
    unit = F.pandas_udf(lambda times: times.map(lambda _: str(times.dtype)), "string")
    assert frame.select(unit("valid_to")).first()[0] == ("datetime64[us]" if IS_SPARK_3 else "datetime64[ns]")
    assert frame.mapInPandas(lambda parts: parts, frame.schema).first()[0].date() > datetime.date(2026, 12, 29)


def test_the_lines_of_a_text_file_keep_their_bytes(spark, tmp_path):
    (tmp_path / "day=1").mkdir()
    (tmp_path / "day=1/names.txt").write_bytes(b"M\xfcller\nM\xf6ller\n\nplain\n")
    lines = spark.read.text(str(tmp_path)).select("day", F.col("value").alias("line")).where("line <> ''")
    names = lines.select(F.decode("line", "ISO-8859-1").alias("name"), "day")
    assert sorted(names.collect()) == [("Möller", 1), ("Müller", 1), ("plain", 1)]
    assert sorted(row.name for row in names.union(names).collect()) == ["Möller", "Möller", "Müller", "Müller", "plain", "plain"]
    assert lines.where("decode(CAST(line AS BINARY), 'iso-8859-1') = 'Möller'").collect() == [(1, "M\ufffdller")]
    assert lines.groupBy(F.decode("line", "ISO-8859-1")).count().count() == 3
    changed = lines.where("line = 'plain'").withColumn("line", F.upper("line"))
    assert changed.select(F.decode("line", "ISO-8859-1")).first()[0] == "PLAIN"
    whole = spark.read.text(str(tmp_path), wholetext=True).select(F.decode("value", "ISO-8859-1"), F.input_file_name()).first()
    assert whole[0].startswith("Müller\nMöller") and whole[1].endswith("names.txt")


def test_the_old_names_of_arrow_settings_hold_for_the_new_ones(spark):
    for value in ("true", "false"):
        for name in ("enabled", "fallback.enabled"):
            spark.conf.set(f"spark.sql.execution.arrow.{name}", value)
            assert spark.conf.get(f"spark.sql.execution.arrow.pyspark.{name}") == value


def test_years_and_months_are_a_number_of_months_in_spark_3_and_on_request(spark, monkeypatch):
    terms = spark.sql("SELECT INTERVAL '2-3' YEAR TO MONTH AS term, array(INTERVAL 0 MONTH, NULL), named_struct('late', INTERVAL -1 YEAR)")
    if not pyspark.__version__.startswith("3."):
        with pytest.raises(NotImplementedError):
            terms.collect()
        monkeypatch.setenv("PYSPARK_YM_INTERVAL_LEGACY", "1")
    assert terms.collect() == [(27, [0, None], Row(late=-12))]


def test_rows_are_collected_as_batches_of_arrow(spark):
    prices = spark.createDataFrame([(1, "tea"), (2, None)], "id int, item string").orderBy("id")
    for batches in (prices._collect_as_arrow(), prices._collect_as_arrow(split_batches=True)):
        assert pyarrow.Table.from_batches(batches).to_pydict() == {"id": [1, 2], "item": ["tea", None]}
    assert prices.limit(0)._collect_as_arrow() == []


def test_a_function_may_give_a_struct_without_fields(spark):
    mark = F.udf(lambda number: () if number else None, StructType(), useArrow=False)
    assert spark.range(2).select(mark("id").alias("mark")).collect() == [(None,), (Row(),)]
