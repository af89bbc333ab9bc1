"""Each step of a DataFrame keeps the time zone and the ANSI mode that it was made with. The answers are those of Spark 3.5 and 4.2."""
import datetime
import zoneinfo

import pandas
import pytest
from pyspark.errors import PySparkException
from pyspark.sql import functions as F

ZONE, ANSI = "spark.sql.session.timeZone", "spark.sql.ansi.enabled"
# 03:00 in Tokyo.
SECONDS = 1767549600


def in_tokyo(spark):
    spark.conf.set(ZONE, "Asia/Tokyo")
    return spark.createDataFrame([("2026-01-05 03:00:00",)], "s string").withColumn("t", F.to_timestamp("s"))


def test_steps_in_three_zones(spark):
    first = in_tokyo(spark).withColumn("tokyo", F.hour("t"))
    query = spark.sql("SELECT unix_seconds(TIMESTAMP '2026-01-05 03:00:00'), hour(timestamp_seconds(0))")
    hour = F.hour("t")
    spark.sql("SET TIME ZONE 'UTC'")
    second = first.withColumn("utc", hour).withColumn("text", F.col("t").cast("string"))
    second.createOrReplaceTempView("second")
    spark.conf.set(ZONE, "America/New_York")
    assert second.select("tokyo", "utc", "text", hour, F.unix_timestamp("t")).collect() == [(3, 18, "2026-01-04 18:00:00", 13, SECONDS)]
    assert spark.sql("SELECT tokyo, utc, hour(t) FROM second").collect() == [(3, 18, 13)]
    assert query.collect() == [(SECONDS, 9)]
    assert second.cache().where("hour(t) = 13 AND utc = 18").count() == 1


def test_a_zone_that_comes_back_and_both_sides_of_a_join(spark):
    left = in_tokyo(spark).select("t", F.hour("t").alias("a"))
    spark.conf.set(ZONE, "UTC")
    right = left.groupBy("t", F.hour("t").alias("b")).agg(F.max(F.date_format("t", "dd")).alias("day"))
    spark.conf.set(ZONE, "Asia/Tokyo")
    joined = left.join(right, "t").select("a", "b", "day", F.hour("t"))
    assert joined.collect() == [(3, 18, "04", 3)]
    joined.toDF("a", "b", "day", "c").write.format("delta").save("hours")
    assert spark.read.load("hours", "delta").collect() == [(3, 18, "04", 3)]


def test_filters_pivots_and_the_current_date_keep_their_zone(spark):
    rows = in_tokyo(spark).where("t >= '2026-01-05' AND to_date(t) = '2026-01-05'").withColumn("day", F.to_date("t").cast("string"))
    spark.conf.set(ZONE, "Pacific/Kiritimati")
    today = spark.range(1).select(F.current_date(), F.current_timestamp().cast("long"), F.expr("current_timezone()"))
    spark.conf.set(ZONE, "Etc/GMT+12")
    assert [row.asDict() for row in rows.groupBy().pivot("day").count().collect()] == [{"2026-01-05": 1}]
    [(date, seconds, zone)] = today.collect()
    assert date == datetime.datetime.fromtimestamp(seconds, zoneinfo.ZoneInfo("Pacific/Kiritimati")).date()
    assert zone == "Etc/GMT+12"


def test_steps_that_ask_for_values_or_call_functions(spark):
    rows = in_tokyo(spark)
    rows = rows.union(rows.select("s", F.col("t") + F.expr("INTERVAL 10 HOURS")))
    counts, pivoted = rows.crosstab("s", "t"), rows.groupBy().pivot("t").count()
    days = rows.groupBy(F.to_date("t")).applyInPandas(lambda group: pandas.DataFrame({"n": [len(group)]}), "n long")
    windows = rows.groupBy(F.window("s", "2 hours", "1 hour")).count().select(F.col("window.start").cast("long"))
    spark.conf.set(ZONE, "UTC")
    assert counts.collect() == [("2026-01-05 03:00:00", 1, 1)]
    assert pivoted.collect() == [(1, 1)]
    assert days.collect() == [(2,)]
    assert sorted(windows.collect()) == [(SECONDS - 3600,), (SECONDS,)]


def test_a_later_sort_finds_the_keys_and_columns_of_earlier_steps(spark):
    rows = in_tokyo(spark)
    groups, cached = rows.groupBy(F.substring("s", 1, 4)).count(), rows.select(F.hour("t")).cache()
    spark.conf.set(ZONE, "UTC")
    assert groups.orderBy(F.substring("s", 1, 4)).collect() == [("2026", 1)]
    assert cached.orderBy("s").collect() == cached.collect() == [(3,)]


def test_steps_keep_their_ansi_mode(spark):
    rows = spark.createDataFrame([("x", 2**31 - 1, 2**63 - 1), ("1", 1, 1)], "s string, i int, n long")
    spark.conf.set(ANSI, False)
    lenient = rows.where("i > 1").select(F.col("s").cast("int"), F.col("i") + 1, F.expr("1 / 0"))
    query = spark.sql("SELECT '1' + 1 AS n")
    spark.conf.set(ANSI, True)
    assert lenient.collect() == [(None, -2**31, None)]
    assert (query.dtypes, query.collect()) == ([("n", "double")], [(2.0,)])
    checked = [rows.select(F.col("s").cast("int")), rows.agg(F.sum("n"))]
    spark.conf.set(ANSI, False)
    for frame, error in zip(checked, ["CAST_INVALID_INPUT", "ARITHMETIC_OVERFLOW"]):
        with pytest.raises(PySparkException, match=error):
            frame.select("*").collect()


def test_a_stream_finds_its_state_when_the_mode_changes_before_its_start(spark):
    spark.conf.set(ANSI, True)
    for total, is_ansi in [(3, True), (6, False)]:
        spark.range(3).write.save("numbers", "delta", "append")
        writer = spark.readStream.load("numbers", "delta").agg(F.sum("id").alias("n")).writeStream.trigger(availableNow=True)
        spark.conf.set(ANSI, is_ansi)
        writer.start("total", "delta", "complete", checkpointLocation="state").awaitTermination()
        assert spark.read.load("total", "delta").collect() == [(total,)]


@pytest.mark.parametrize("kind, text", [
    ("csv", "2026-01-05 03:00:00"), ("json", '{"t": "2026-01-05 03:00:00"}'), ("xml", "<r><row><t>2026-01-05 03:00:00</t></row></r>")])
def test_files_are_parsed_in_the_zone_of_the_action_and_folders_in_that_of_the_read(spark, tmp_path, kind, text):
    folder = tmp_path / "rows" / "p=2026-01-05 03%3A00%3A00"
    folder.mkdir(parents=True)
    (folder / "part").write_text(text)
    spark.conf.set(ZONE, "Asia/Tokyo")
    tag = {"rowTag": "row"} if kind == "xml" else {}
    reads = [spark.read.load(str(folder.parent), kind, "t timestamp, p timestamp", **tag, **own) for own in ({}, {"timezone": "Asia/Tokyo"})]
    spark.conf.set(ZONE, "UTC")
    assert [rows.select(F.hour("t"), F.hour("p")).first() for rows in reads] == [(3, 18), (18, 18)]
