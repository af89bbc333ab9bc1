"""Settings are honoured, change no result, or stop the first statement that they would change."""
import datetime

import pyarrow
import pyarrow.parquet
import pytest
from pyspark import errors
from pyspark.sql import functions as F


def value(spark, expression):
    return spark.sql(f"SELECT {expression}").first()[0]


def test_a_setting_stops_only_the_statements_that_it_would_change(spark, tmp_path):
    for name, year in (("old", 1200), ("new", 2020)):
        pyarrow.parquet.write_table(pyarrow.table({"day": [datetime.date(year, 1, 5)]}), tmp_path / f"{name}.parquet")
    for key in ("spark.executor.memory", "spark.sql.adaptive.coalescePartitions.minPartitionSize", "my.own"):
        spark.conf.set(key, "1g")
    for key, setting, statement in [
        ("spark.sql.legacy.sizeOfNull", "false", lambda: value(spark, "size(array(1))")),
        ("spark.sql.caseSensitive", "true", lambda: spark.range(1).withColumn("ID", F.lit(1)).collect()),
        ("spark.sql.catalog.ice", "a.Catalog", lambda: spark.range(1).write.saveAsTable("ice.default.t")),
        ("spark.databricks.delta.unheardOf", "1", lambda: spark.range(1).write.format("delta").save("t")),
        ("spark.sql.parquet.datetimeRebaseModeInRead", "LEGACY", lambda: spark.read.parquet("old.parquet").collect()),
    ]:
        spark.conf.set(key, setting)
        assert spark.read.parquet("new.parquet").withColumnRenamed("day", "Day").count() == 1
        with pytest.raises(errors.UnsupportedOperationException, match=key):
            statement()
        spark.conf.unset(key)
    spark.conf.set("spark.sql.legacy.unheardOf", "true")
    with pytest.raises(errors.UnsupportedOperationException, match="unheardOf"):
        value(spark, "1")
    spark.sql("RESET")
    assert value(spark, "1") == 1
    assert (spark.conf.get("spark.app.name"), spark.conf.get("my.own", None)) == ("test", None)
    assert (spark.conf.get("spark.sql.shuffle.partitions"), spark.conf.get("spark.sql.shuffle.partitions", "8")) == ("200", "8")


def test_a_shared_gateway_warns_and_keeps_secrets(shared_spark, shared_warehouse):
    with pytest.warns(UserWarning, match="sizeOfNull"):
        shared_spark.conf.set("spark.sql.legacy.sizeOfNull", "false")
    with pytest.raises(errors.UnsupportedOperationException, match="sizeOfNull"):
        value(shared_spark, "size(array(1))")
    assert value(shared_spark, "'${env:PATH} ${unset}'") == "${env:PATH} ${unset}"
    shared_spark.conf.set("my.password", "hunter2")
    assert shared_spark.conf.get("my.password") == "hunter2"
    assert "redacted" in dict(shared_spark.sql("SET").collect())["my.password"]
    with pytest.raises(errors.UnsupportedOperationException, match="secret"):
        value(shared_spark, "'${my.password}'")
    stored = b"".join(file.read_bytes() for file in shared_warehouse.rglob("*") if file.is_file())
    assert b"sizeOfNull" in stored and b"hunter2" not in stored


def test_variables_have_the_value_that_they_had_at_the_call(spark):
    spark.sql("SET day = '2026-01-05'")
    spark.sql("SET hivevar:n=3")
    frame = spark.sql("SELECT ${day} AS a, ${n} + ${hivevar:n} AS b, '${unset}' AS c, :p AS d", {"p": "${n}"})
    spark.sql("RESET day")
    assert tuple(frame.first()) == ("2026-01-05", 6, "", "${n}")
    assert tuple(spark.sql("SET day").first()) == ("day", "<undefined>")
    assert value(spark, "'${env:LAKE_UNSET} ${a b ${n} ${}a}b${hivevar:unset}'") == "${env:LAKE_UNSET} ${a b 3 b"
    with pytest.raises(errors.UnsupportedOperationException, match="property of Java"):
        value(spark, "'${system:user.name}'")
    spark.conf.set("loop", "${loop}")
    with pytest.raises(errors.UnsupportedOperationException, match="expands"):
        value(spark, "'${loop}'")


def test_the_legacy_parser_and_the_time_zone_hold_in_views_too(spark, tmp_path):
    assert value(spark, "try_to_date('1/5/2020', 'MM/dd/yyyy')") is None
    spark.conf.set("spark.sql.legacy.timeParserPolicy", "LEGACY")
    spark.conf.set("spark.sql.ansi.enabled", "false")
    cases = [("1/5/2020 8:26", "MM/dd/yyyy", "2020-01-05 00:00:00"), ("5 January 99", "dd MMM yy", "1999-01-05 00:00:00"),
             ("202001058", "yyyyMMddHH", "2020-01-05 08:00:00"), ("1.5", "s.S", "1970-01-01 00:00:01.005"), ("2/30", "M/d", None)]
    spark.createDataFrame(cases, "a string, b string, c string").selectExpr("string(to_timestamp(a, b)) AS t").createTempView("v")
    assert [row.t for row in spark.table("v").collect()] == [case[2] for case in cases]
    assert value(spark, "to_date('1/5/2020', 'MM/dd/yyyy')") == datetime.date(2020, 1, 5)
    assert value(spark, "unix_timestamp('1970-1-1 0:0:7')") == 7
    (tmp_path / "days.csv").write_text("1/5/2020\n")
    assert spark.read.csv("days.csv", schema="d date", dateFormat="MM/dd/yyyy").first().d == datetime.date(2020, 1, 5)
    for call in ("from_csv('1/5/2020'", """from_json('{"d": "1/5/2020"}'"""):
        query = f"{call}, 'd date', map('dateFormat', 'MM/dd/yyyy')).d"
        spark.conf.set("spark.sql.legacy.timeParserPolicy", "EXCEPTION")
        with pytest.raises(errors.SparkUpgradeException):
            value(spark, query)
        spark.conf.set("spark.sql.legacy.timeParserPolicy", "LEGACY")
        assert value(spark, query) == datetime.date(2020, 1, 5)
    spark.sql("SET TIME ZONE 'Asia/Tokyo'")
    assert spark.conf.get("spark.sql.session.timeZone") == "Asia/Tokyo"
    spark.range(1).select(F.hour(F.timestamp_seconds("id")).alias("h")).createTempView("hours")
    assert spark.table("hours").first().h == 9


def test_an_offset_of_another_form_than_the_pattern_is_null_but_no_error(spark, tmp_path):
    spark.conf.set("spark.sql.legacy.timeParserPolicy", "CORRECTED")
    spark.conf.set("spark.sql.ansi.enabled", "false")
    seconds = "unix_timestamp('1970 -03:30', 'yyyy {}')".format
    record = "unix_seconds(from_csv('1970 -03:30', 't timestamp', map('timestampFormat', 'yyyy Z', 'mode', '{}')).t)".format
    assert [value(spark, query) for query in (seconds("XXX"), seconds("Z"), record("PERMISSIVE"))] == [12600, None, None]
    (tmp_path / "times.csv").write_text("1970 -0330\n1970 -03:30\n")
    assert [row.t is None for row in spark.read.csv("times.csv", schema="t timestamp", timestampFormat="yyyy Z").collect()] == [False, True]
    spark.conf.set("spark.sql.legacy.timeParserPolicy", "LEGACY")
    assert value(spark, seconds("X")) == 10800
    # Spark raises errors for these, and 0.2.0 has read them.
    spark.conf.set("spark.sql.legacy.timeParserPolicy", "EXCEPTION")
    assert value(spark, seconds("X")) == value(spark, record("FAILFAST")) == 12600
    spark.conf.set("spark.sql.ansi.enabled", "true")
    assert value(spark, seconds("Z")) == 12600


def test_legacy_patterns_write_weeks(spark):
    spark.conf.set("spark.sql.legacy.timeParserPolicy", "LEGACY")
    expected = {"2024-12-30": "2025 25 01 5 1 5", "2022-12-31": "2022 22 53 5 6 5", "2023-01-01": "2023 23 01 1 7 1", "2024-06-09": "2024 24 24 3 7 2"}
    assert {day: value(spark, f"date_format(date'{day}', 'YYYY YY ww W u F')") for day in expected} == expected
    assert value(spark, "date_format(to_timestamp('1/5/2020 8 PM', 'M/d/y h aa'), 'EEEEE MMMMM HH ZZZZ')") == "Sunday January 20 +0000"
    for pattern in ("YYYY-MM", "yyyy[-ww]"):
        with pytest.raises(errors.AnalysisException, match="not parse one"):
            value(spark, f"try_to_date('2024-11', '{pattern}')")


def test_errors_have_the_class_and_condition_of_spark(spark):
    spark.conf.set("spark.sql.ansi.enabled", True)
    for statement, error, condition in [
        ("SELECT CAST('x' AS INT)", errors.NumberFormatException, "CAST_INVALID_INPUT"),
        ("SELECT CAST('x' AS DATE)", errors.DateTimeException, "CAST_INVALID_INPUT"),
        ("SELECT to_date('x', 'yyyy')", errors.DateTimeException, "CANNOT_PARSE_TIMESTAMP"),
        ("SELECT CAST(3000000000 AS INT)", errors.ArithmeticException, "CAST_OVERFLOW"),
        ("SELECT 2147483647 + 1", errors.ArithmeticException, "ARITHMETIC_OVERFLOW"),
        ("SELECT array(1)[3]", errors.ArrayIndexOutOfBoundsException, "INVALID_ARRAY_INDEX"),
        ("SELECT map(1, 1, 1, 2)", errors.SparkRuntimeException, "DUPLICATED_MAP_KEY"),
        ("SELECT unheard_of(1)", errors.AnalysisException, "UNRESOLVED_ROUTINE"),
        ("SELECT 1 UNION SELECT 1, 2", errors.AnalysisException, "NUM_COLUMNS_MISMATCH"),
        ("SELECT id FROM range(1) a, range(1) b", errors.AnalysisException, "AMBIGUOUS_REFERENCE"),
        ("SELECT CAST(1 AS unheard_of)", errors.ParseException, "UNSUPPORTED_DATATYPE"),
        ("USE unheard_of", errors.AnalysisException, "SCHEMA_NOT_FOUND"),
        ("SET spark.sql.ansi.enabled = maybe", errors.IllegalArgumentException, "INVALID_CONF_VALUE"),
    ]:
        with pytest.raises(error, match=condition):
            spark.sql(statement).collect()


def test_a_client_of_spark_3_has_ansi_mode_off(shared_spark, monkeypatch):
    monkeypatch.setattr("pyspark.sql.connect.client.core.__version__", "3.5.1")
    assert value(shared_spark, "1 / 0") is None and shared_spark.conf.get("spark.sql.ansi.enabled") == "false"
    shared_spark.conf.set("spark.sql.ansi.enabled", "true")
    with pytest.raises(errors.ArithmeticException):
        value(shared_spark, "1 / 0")


def test_a_checkpoint_of_spark_is_refused(shared_spark, tmp_path):
    shared_spark.range(3).write.saveAsTable("source")
    (tmp_path / "old/offsets").mkdir(parents=True)
    (tmp_path / "old/offsets/0").write_text("v1\n")
    writer = shared_spark.readStream.table("source").writeStream.trigger(availableNow=True)
    with pytest.raises(errors.UnsupportedOperationException, match="Spark has written"):
        writer.option("checkpointLocation", str(tmp_path / "old")).toTable("copy")
    writer.option("checkpointLocation", str(tmp_path / "new")).toTable("copy")
    assert shared_spark.table("copy").count() == 3


@pytest.mark.parametrize("kind", ["delta", "parquet"])
def test_a_strict_assignment_takes_only_types_that_fit(spark, tmp_path, kind):
    """The verdicts are those of Spark 4.2, which for Parquet has another condition, and also refuses the untyped NULL."""
    spark.sql(f"CREATE TABLE t (i INT, l BIGINT, s STRING, d DATE, m DECIMAL(5,2), f FLOAT, ts TIMESTAMP, a ARRAY<INT>) USING {kind} LOCATION '{tmp_path}/t'")
    spark.conf.set("spark.sql.storeAssignmentPolicy", "STRICT")
    refused = [("i", "1.7"), ("i", "1L"), ("i", "'1'"), ("d", "timestamp'2020-01-01'"), ("m", "1"), ("m", "1.234"), ("f", "1.5D"),
               ("f", "1.5"), ("a", "array(1L)")]
    for column, given in refused:
        with pytest.raises(errors.AnalysisException, match=f"CANNOT_UP_CAST_DATATYPE.*'{column}'"):
            spark.sql(f"INSERT INTO t ({column}) SELECT {given}")
    spark.sql("INSERT INTO t SELECT NULL, 1, 1, date'2020-01-01', 1.2, 1L, date'2020-01-01', array(1S)")
    assert spark.table("t").count() == 1


def test_a_strict_assignment_holds_for_each_clause(spark):
    spark.sql("CREATE TABLE t USING delta AS SELECT 1 AS i, 'a' AS s")
    spark.conf.set("spark.sql.storeAssignmentPolicy", "STRICT")
    merge = "MERGE INTO t USING (SELECT 2 AS n) ON i = n WHEN MATCHED THEN UPDATE SET i = n WHEN NOT MATCHED THEN INSERT (i) VALUES ({})"
    for statement in ("UPDATE t SET i = 1.7", merge.format("n / 2")):
        with pytest.raises(errors.AnalysisException, match="CANNOT_UP_CAST_DATATYPE"):
            spark.sql(statement)
    spark.sql(merge.format("n"))
    spark.sql("UPDATE t SET s = i WHERE i = 2")
    assert spark.table("t").orderBy("i").collect() == [(1, "a"), (2, "2")]


def test_avro_files_have_the_codec_of_the_session(spark, tmp_path):
    spark.conf.set("spark.sql.avro.compression.codec", "deflate")
    spark.range(1).write.save("session", "avro")
    spark.range(1).write.save("option", "avro", compression="bzip2")
    for folder, codec in (("session", b"deflate"), ("option", b"bzip2")):
        assert codec in next((tmp_path / folder).glob("part-*")).read_bytes()


def test_what_has_no_effect_gets_a_warning(shared_spark):
    with pytest.warns(UserWarning, match="crossJoin.enabled has no effect"):
        shared_spark.conf.set("spark.sql.crossJoin.enabled", "false")
    shared_spark.range(1).write.option("my_note", "x").saveAsTable("noted", "delta")
    with pytest.warns(UserWarning, match="my_note .* is unknown") as caught:
        shared_spark.conf.set("spark.sql.crossJoin.enabled", "true")
    assert len(caught) == 1


def test_a_strict_assignment_takes_defaults_and_holds_for_appends(spark):
    spark.sql("CREATE TABLE t (id INT, price DOUBLE DEFAULT 1.5, m DECIMAL(5,2) DEFAULT 0) USING delta "
              "TBLPROPERTIES ('delta.feature.allowColumnDefaults' = 'supported')")
    spark.sql("SELECT 1F AS f").write.saveAsTable("floats")
    spark.conf.set("spark.sql.storeAssignmentPolicy", "STRICT")
    spark.sql("MERGE INTO t USING (SELECT 1 AS n) ON id = n WHEN NOT MATCHED THEN INSERT (id) VALUES (n)")
    spark.sql("UPDATE t SET price = DEFAULT")
    assert spark.table("t").collect() == [(1, 1.5, 0)]
    with pytest.raises(errors.AnalysisException, match="CANNOT_UP_CAST_DATATYPE"):
        spark.sql("SELECT 0.1234567890123D AS f").write.saveAsTable("floats", mode="append")
