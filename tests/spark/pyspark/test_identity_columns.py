"""Identity columns give no value twice. both_engines of the outside suites has Spark and Lake take turns on such a table."""
import json
from concurrent.futures import ThreadPoolExecutor

import pytest
from pyspark.errors import AnalysisException, PySparkException


def keys(spark):
    return [row.key for row in spark.table("t").orderBy("name").collect()]


def create(spark, identity, properties=""):
    spark.sql(f"CREATE TABLE t (key BIGINT GENERATED {identity}, name STRING) USING delta {properties}")


def append(spark, *names):
    spark.createDataFrame([(name,) for name in names], "name string").write.format("delta").mode("append").saveAsTable("t")


@pytest.mark.parametrize("properties", ["", "TBLPROPERTIES ('delta.columnMapping.mode' = 'name', 'delta.enableDeletionVectors' = 'true')"])
def test_each_kind_of_write_goes_on_after_the_last_value(spark, tmp_path, properties):
    create(spark, "ALWAYS AS IDENTITY (START WITH 100 INCREMENT BY -10)", properties)
    append(spark, "a", "b")
    spark.sql("INSERT INTO t (name) VALUES ('c')")
    spark.sql("DELETE FROM t WHERE name = 'c'")
    spark.sql("OPTIMIZE t")
    spark.sql("MERGE INTO t USING (SELECT 'd' AS name) s ON t.name = s.name WHEN NOT MATCHED THEN INSERT *")
    spark.sql("UPDATE t SET name = 'e' WHERE name = 'd'")
    assert keys(spark) == [100, 90, 70]
    spark.sql("RESTORE t TO VERSION AS OF 1")
    spark.sql("INSERT OVERWRITE t (name) VALUES ('f')")
    assert keys(spark) == [60]
    actions = [json.loads(line) for entry in sorted(tmp_path.glob("spark-warehouse/t/_delta_log/*.json")) for line in entry.open()]
    stored = json.loads([action for action in actions if "metaData" in action][-1]["metaData"]["schemaString"])["fields"][0]["metadata"]
    assert [stored[f"delta.identity.{name}"] for name in ("start", "step", "highWaterMark", "allowExplicitInsert")] == [100, -10, 60, False]


def test_only_by_default_takes_values(spark):
    create(spark, "ALWAYS AS IDENTITY")
    for statement in ["INSERT INTO t VALUES (7, 'a')", "UPDATE t SET key = 7", "UPDATE t SET key = DEFAULT",
                      "MERGE INTO t USING (SELECT 7 AS key, 'a' AS name) s ON false WHEN NOT MATCHED THEN INSERT *"]:
        with pytest.raises(AnalysisException, match="identity column 'key' gets its values from the table"):
            spark.sql(statement)
    spark.sql("DROP TABLE t")
    create(spark, "BY DEFAULT AS IDENTITY")
    spark.sql("INSERT INTO t VALUES (7, 'a')")
    with pytest.raises(AnalysisException, match="DEFAULT"):
        spark.sql("INSERT INTO t VALUES (DEFAULT, 'b')")
    append(spark, "b")
    assert keys(spark) == [7, 8]
    spark.sql("MERGE INTO t USING (SELECT 'c' AS name) s ON false WHEN NOT MATCHED THEN INSERT (key, name) VALUES (DEFAULT, s.name)")
    for statement in ["UPDATE t SET key = 1", "MERGE INTO t USING (SELECT 1 AS key, 'a' AS name) s ON t.name = s.name WHEN MATCHED THEN UPDATE SET *"]:
        with pytest.raises(AnalysisException, match="DELTA_IDENTITY_COLUMNS_UPDATE_NOT_SUPPORTED"):
            spark.sql(statement)
    assert keys(spark) == [7, 8, 9]


def test_writers_at_the_same_time_share_no_value(spark):
    create(spark, "ALWAYS AS IDENTITY")

    def write(number):
        try:
            append(spark, f"a{number}", f"b{number}")
        except PySparkException as error:
            assert "DELTA_METADATA_CHANGED" in str(error)
            return 0
        return 2

    with ThreadPoolExecutor(6) as pool:
        written = sum(pool.map(write, range(12)))
    assert sorted(keys(spark)) == list(range(1, written + 1)) and written > 0


def test_a_stream_fills_the_column_and_another_reads_past_the_moving_mark(spark, tmp_path):
    create(spark, "ALWAYS AS IDENTITY")
    for name in "ab":
        spark.createDataFrame([(name,)], "name string").write.format("delta").mode("append").saveAsTable("source")
        for source, sink in [("source", "t"), ("t", "copy")]:
            writer = spark.readStream.table(source).writeStream.format("delta").option("checkpointLocation", str(tmp_path / sink))
            writer.trigger(availableNow=True).toTable(sink).awaitTermination()
    assert spark.table("copy").orderBy("key").collect() == [(1, "a"), (2, "b")]


@pytest.mark.parametrize(("definition", "problem"), [
    ("(key INT GENERATED ALWAYS AS IDENTITY, v INT) USING delta", "has to be a BIGINT"),
    ("(key BIGINT GENERATED ALWAYS AS IDENTITY (INCREMENT BY 0), v INT) USING delta", "another step"),
    ("(key BIGINT GENERATED ALWAYS AS IDENTITY, v INT) USING delta PARTITIONED BY (key)", "partition column"),
])
def test_invalid_declarations_are_refused(spark, definition, problem):
    with pytest.raises(AnalysisException, match=problem):
        spark.sql(f"CREATE TABLE t {definition}")
    assert not spark.catalog.tableExists("t")


def test_the_last_value_stops_a_write(spark):
    create(spark, "ALWAYS AS IDENTITY (START WITH 9223372036854775807)")
    with pytest.raises(PySparkException, match="CAST_OVERFLOW"):
        append(spark, "a", "b")
    assert keys(spark) == []


def test_the_mark_moves_without_statistics_and_without_data_change(spark, tmp_path):
    create(spark, "BY DEFAULT AS IDENTITY", "TBLPROPERTIES ('delta.dataSkippingStatsColumns' = 'name')")
    append(spark, "a")
    rows = spark.createDataFrame([(5, "b")], "key bigint, name string").write.format("delta")
    rows.mode("overwrite").option("dataChange", "false").save(str(tmp_path / "spark-warehouse/t"))
    append(spark, "c")
    assert keys(spark) == [5, 6]


def test_overwrite_schema_with_the_same_columns_keeps_the_identity(spark, tmp_path):
    create(spark, "BY DEFAULT AS IDENTITY")
    rows = spark.createDataFrame([(5, "a")], "key bigint, name string").write.format("delta")
    rows.mode("overwrite").option("overwriteSchema", "true").save(str(tmp_path / "spark-warehouse/t"))
    append(spark, "b")
    assert keys(spark) == [5, 6]
