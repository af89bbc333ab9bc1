"""spark.sql.ansi.enabled in sessions, views, writes and jobs. The expressions are in tests/sql/spark/ansi_off."""
import pathlib
from typing import Any

import pytest
from pyspark.errors import PySparkException
from pyspark.sql import functions as F

ANSI = "spark.sql.ansi.enabled"


def rows(frame: Any) -> list[tuple[Any, ...]]:
    return [tuple(row) for row in frame.collect()]


def test_the_mode_follows_the_setting_and_leaves_the_time_zone(shared_spark: Any) -> None:
    spark = shared_spark
    spark.sql("CREATE TABLE raw AS SELECT '3.7' AS seats")
    query = "SELECT CAST(seats AS INT), current_timezone() FROM raw"
    spark.conf.set(ANSI, False)
    spark.conf.set("spark.sql.session.timeZone", "Asia/Tokyo")
    assert rows(spark.sql(query)) == [(3, "Asia/Tokyo")]
    spark.conf.unset(ANSI)
    with pytest.raises(PySparkException, match=r"3\.7"):
        rows(spark.sql(query))
    spark.sql(f"SET {ANSI}=FALSE")
    with pytest.raises(PySparkException, match="true"):
        spark.conf.set(ANSI, "maybe")
    assert rows(spark.sql(query)) == [(3, "Asia/Tokyo")]


def test_views_keep_the_mode_that_they_were_made_in(shared_spark: Any) -> None:
    spark = shared_spark
    spark.sql("CREATE TABLE raw AS SELECT 'n/a' AS seats")
    query = "SELECT CAST(seats AS INT) AS seats FROM raw"
    spark.sql(f"CREATE VIEW checked AS {query}")
    spark.conf.set(ANSI, False)
    spark.sql(f"CREATE VIEW lenient AS {query}")
    spark.table("raw").select(F.col("seats").cast("int")).createTempView("frame")
    with pytest.raises(PySparkException, match="n/a"):
        rows(spark.table("checked"))
    spark.conf.set(ANSI, True)
    assert rows(spark.table("lenient")) == rows(spark.table("frame")) == [(None,)]


def test_data_frames_coerce_strings_as_spark_3_does(spark: Any) -> None:
    spark.conf.set(ANSI, False)
    frame = spark.createDataFrame([("3.7", "08:30:00")], "price string, opens string")
    found = frame.select(frame.price > 3, frame.price + 1, -frame.price, F.coalesce("price", F.lit(0)), F.hour("opens"))
    assert rows(found) == [(False, 4.7, -3.7, "3.7", 8)]
    with pytest.raises(PySparkException, match="without a date"):
        rows(frame.select(frame.opens.cast("timestamp")))


def test_a_table_refuses_what_its_column_cannot_store(spark: Any) -> None:
    spark.conf.set(ANSI, False)
    spark.sql("CREATE TABLE seats (n INT, hall INT) USING DELTA PARTITIONED BY (hall)")
    spark.sql("INSERT INTO seats VALUES (CAST('n/a' AS INT), 1), (CAST(4294967298 AS INT), 2)")
    for statement in [
        "INSERT INTO seats VALUES (4294967298, 1)",
        "INSERT INTO seats PARTITION (hall = '4294967298') VALUES (1)",
        "UPDATE seats SET n = 4294967298",
        "MERGE INTO seats USING (SELECT 4294967298 AS m) s ON hall = 1 WHEN MATCHED THEN UPDATE SET n = m",
    ]:
        with pytest.raises(PySparkException, match="4294967298"):
            spark.sql(statement)
    assert rows(spark.table("seats").orderBy("hall")) == [(None, 1), (2, 2)]


def test_the_clauses_of_a_merge_do_not_coerce_each_other(spark: Any) -> None:
    spark.conf.set(ANSI, False)
    spark.sql("CREATE TABLE counts USING DELTA AS SELECT 1 AS id, 0 AS n")
    spark.sql("""MERGE INTO counts t USING (SELECT * FROM VALUES (1), (2) AS v(id)) s ON t.id = s.id
                 WHEN MATCHED THEN UPDATE SET n = 16777217 WHEN NOT MATCHED THEN INSERT (id, n) VALUES (s.id, float(2))""")
    assert rows(spark.table("counts").orderBy("id")) == [(1, 16777217), (2, 2)]


def test_a_job_runs_its_step_again_when_the_mode_changes(submit: Any, tmp_path: pathlib.Path) -> None:
    (tmp_path / "in.csv").write_text("seats\nmany\n")
    steps = """
        [warehouse]
        root = "warehouse"
        [[source]]
        name = "raw"
        format = "csv"
        path = "in.csv"
        [[table]]
        name = "silver.seats"
        mode = "overwrite"
        sql = "SELECT CAST(seats AS INT) AS n, seats FROM raw"
        [[table.expect]]
        name = "no_number"
        check = "(seats > 1) IS NULL AND n IS NULL"
        action = "fail"
    """

    def run_job(ansi: str) -> Any:
        (tmp_path / "job.toml").write_text(f'[job]\nname = "seats"\nversion = 2\nansi = {ansi}\n{steps}')
        return submit("--deploy-mode", "local", "job.toml")

    lenient, checked = run_job("false"), run_job("true")
    assert lenient.returncode == 0, lenient.stderr
    assert checked.returncode != 0
    assert "'many'" in checked.stderr


def test_the_filter_of_a_view_guards_a_cast_in_a_condition_on_it(spark):
    spark.conf.set("spark.sql.ansi.enabled", "true")
    spark.createDataFrame([("10",), ("x",), ("7",)], "s string").coalesce(1).write.saveAsTable("texts", "delta")
    spark.table("texts").where("s RLIKE '^[0-9]+$'").selectExpr("s", "int(s) AS n").createTempView("numbers")
    for condition in ("n > 8", "int(s) > 8", "n > 8 AND n < 20", "n > 8 OR n < 0", "n BETWEEN 8 AND 20"):
        assert spark.sql(f"SELECT s FROM numbers WHERE {condition}").collect() == [("10",)], condition
