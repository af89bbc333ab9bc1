"""Batch reads of the change data feed, and the other options for reading a Delta table."""
import datetime
import pathlib
from typing import Any

import pytest
from pyspark.errors import AnalysisException, IllegalArgumentException, UnsupportedOperationException

CHANGES = [(2, "insert", 2, "free"), (3, "update_postimage", 1, "taken"), (3, "update_preimage", 1, "free"), (4, "delete", 2, "free")]


def changes(frame: Any) -> list[tuple[Any, ...]]:
    return sorted((row._commit_version, row._change_type, row.room, row.state) for row in frame.collect())


def feed(spark: Any, **options: object) -> Any:
    return spark.read.format("delta").options(readChangeFeed=True, **options).table("rooms")


def test_a_range_has_the_changes_of_its_versions(spark: Any) -> None:
    for text in ("CREATE TABLE rooms USING delta PARTITIONED BY (state) LOCATION 'rooms' AS SELECT 1 AS room, 'free' AS state",
                 "ALTER TABLE rooms SET TBLPROPERTIES (delta.enableChangeDataFeed = true)", "INSERT INTO rooms VALUES (2, 'free')",
                 "UPDATE rooms SET state = 'taken' WHERE room = 1", "DELETE FROM rooms WHERE room = 2", "OPTIMIZE rooms ZORDER BY (room)"):
        spark.sql(text)
    times = {commit.version: commit.timestamp for commit in spark.sql("DESCRIBE HISTORY rooms").collect()}
    path = spark.sql("DESCRIBE DETAIL rooms").first().location
    whole = feed(spark, startingVersion=1)
    assert whole.columns == ["room", "state", "_change_type", "_commit_version", "_commit_timestamp"]
    assert changes(whole) == CHANGES
    assert all(row._commit_timestamp == times[row._commit_version] for row in whole.collect())
    assert changes(feed(spark, startingTimestamp=times[3], endingTimestamp=times[3])) == CHANGES[1:3]
    assert changes(feed(spark, startingTimestamp=times[3] + datetime.timedelta(milliseconds=1), endingVersion=99)) == CHANGES[3:]
    assert feed(spark, startingVersion=5).count() == 0
    assert changes(spark.sql("SELECT * FROM table_changes('default.rooms', 2, 2)")) == CHANGES[:1]
    spark.sql(f"CREATE TEMP VIEW gone AS SELECT c.* FROM table_changes_by_path('{path}', '{times[4]}') c")
    assert changes(spark.table("gone")) == CHANGES[3:]
    assert spark.read.format("delta").options(path=path, versionAsOf=2, mergeSchema=True, header=True).load().count() == 2
    for options, error, words in (
        ({"startingVersion": 0}, AnalysisException, "not recorded for version 0"),
        ({"startingVersion": 6}, IllegalArgumentException, "newest version is 5"),
        ({"startingVersion": 3, "endingVersion": 2}, IllegalArgumentException, "start earlier"),
        ({"startingVersion": 1, "endingTimestamp": "2999-01-01"}, AnalysisException, "after the last commit"),
        ({}, AnalysisException, "no start"),
        ({"startingVersion": 1, "startingTimestamp": "2026-01-01"}, AnalysisException, "both"),
        ({"startingVersion": 1, "endVersion": 2}, UnsupportedOperationException, "endVersion"),
    ):
        with pytest.raises(error, match=words):
            feed(spark, **options).collect()
    assert changes(feed(spark, startingVersion=1, endingTimestamp=times[5])) == CHANGES
    spark.conf.set("spark.databricks.delta.changeDataFeed.timestampOutOfRange.enabled", "true")
    assert changes(feed(spark, startingVersion=1, endingTimestamp="2999-01-01")) == CHANGES
    assert changes(feed(spark, startingTimestamp="2999-01-01")) == []


def test_a_new_deletion_vector_changes_only_its_own_rows(spark: Any, tmp_path: pathlib.Path) -> None:
    spark.sql("CREATE TABLE rooms USING delta TBLPROPERTIES (delta.enableChangeDataFeed = true, delta.enableDeletionVectors = true) "
              "AS SELECT id AS room, 'free' AS state FROM range(1000)")
    for text in ("DELETE FROM rooms WHERE room = 3", "DELETE FROM rooms WHERE room = 5", "RESTORE rooms VERSION AS OF 1"):
        spark.sql(text)
    # Spark writes no change files for such a DELETE.
    [entry] = tmp_path.glob("spark-warehouse/**/rooms/_delta_log/*2.json")
    assert "deletionVector" in entry.read_text()
    entry.write_text("".join(line for line in entry.read_text().splitlines(keepends=True) if not line.startswith('{"cdc"')))
    assert changes(feed(spark, startingVersion=1)) == [(1, "delete", 3, "free"), (2, "delete", 5, "free"), (3, "insert", 5, "free")]
    assert feed(spark, startingVersion=0).count() == 1003
