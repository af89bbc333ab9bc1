"""Readers that plan by themselves get the rows that deltalake gets."""
import datetime
import random
import shutil

import pyarrow
import pytest
from deltalake import DeltaTable, write_deltalake
from pyiceberg.catalog import load_catalog
from readers import (
    FIRST_SNAPSHOT_ID,
    assert_same_rows,
    by_deltalake,
    by_iceberg_readers,
    duck,
    metadata,
    of_arrow,
    ordered,
    static_table,
)

UNIFORM = "'delta.universalFormat.enabledFormats' = 'iceberg'"
ROWS = "SELECT id, CASE WHEN id % 5 > 0 THEN concat('p/ ', id % 3, '%ä') END AS p, timestamp_seconds(id * 40000 - 90000) AS ts FROM range"


@pytest.mark.parametrize("partitioning", ["", "PARTITIONED BY (p)", "PARTITIONED BY (p, days(ts), bucket(2, id))"])
def test_all_readers_agree_after_each_kind_of_commit(spark, tmp_path, partitioning):
    folder = tmp_path / "w/db/t"
    for statement in [
        f"CREATE TABLE db.t (id BIGINT, p STRING, ts TIMESTAMP) USING iceberg {partitioning}",
        f"INSERT INTO db.t {ROWS}(10)",
        f"INSERT INTO db.t {ROWS}(10, 14)",
        f"MERGE INTO db.t t USING ({ROWS}(12, 16)) s ON t.id = s.id WHEN MATCHED THEN UPDATE SET p = 'new' WHEN NOT MATCHED THEN INSERT *",
        "DELETE FROM db.t WHERE id IN (1, 11)",
        "ALTER TABLE db.t ADD COLUMN note STRING AFTER id",
        "INSERT INTO db.t VALUES (20, 'x', 'new', NULL), (21, 'y', 'new', NULL)",
        "OPTIMIZE db.t",
        "RESTORE TABLE db.t TO VERSION AS OF 2",
    ]:
        spark.sql(statement)
        assert_same_rows(folder, [name for name in spark.table("db.t").columns if name != "ts"])
    newest = DeltaTable(folder).version()
    assert [snapshot["snapshot-id"] - FIRST_SNAPSHOT_ID for snapshot in metadata(folder)["snapshots"]] == list(range(newest + 1))
    assert len(assert_same_rows(folder, ["id", "p"], version=4)) == 14
    assert (20, "x") in assert_same_rows(folder, ["id", "note"], version=6)
    # The table has no column mapping, so pyarrow and Polars still read it.
    assert DeltaTable(folder).to_pyarrow_table().num_rows == 14


def test_renamed_dropped_and_nested_columns_keep_their_ids(spark, tmp_path):
    folder = tmp_path / "w/db/t"
    spark.sql("CREATE TABLE db.t (id INT, a STRING, s STRUCT<x: INT, l: ARRAY<STRUCT<y: STRING>>>, m MAP<STRING, ARRAY<INT>>) USING iceberg "
              "PARTITIONED BY (bucket(2, id))")
    spark.sql("INSERT INTO db.t VALUES (1, 'old', named_struct('x', 1, 'l', array(named_struct('y', 'a'))), map('k', array(1, 2)))")
    for change in ["RENAME COLUMN id TO key", "RENAME COLUMN s.x TO z", "DROP COLUMN a", "ADD COLUMN a STRING"]:
        spark.sql(f"ALTER TABLE db.t {change}")
    spark.sql("INSERT INTO db.t VALUES (2, NULL, map('e', array()), 'new')")
    assert assert_same_rows(folder, ["key", "a"]) == [(1, None), (2, "new")]
    expected = [(1, {"z": 1, "l": [{"y": "a"}]}, [("k", [1, 2])]), (2, None, [("e", [])])]
    assert of_arrow(static_table(folder).scan().to_arrow(), ["key", "s", "m"]) == expected
    assert of_arrow(duck().sql(f"FROM iceberg_scan('{folder}')").to_arrow_table(), ["key", "s", "m"]) == expected
    assert ordered(spark.sql("SELECT key, s.z, s.l[0].y, m['k'][1] FROM db.t").collect()) == [(1, 1, "a", 2), (2, None, None, None)]


VALUES = {
    "BOOLEAN": ["false", "true"], "SMALLINT": ["-3", "7"], "BIGINT": ["-9007199254740993", "9007199254740993"],
    "DECIMAL(9,2)": ["-0.05", "1234567.89"], "DECIMAL(30,4)": ["-12345678901234567890.0001", "12345678901234567890.0001"],
    "DATE": ["1969-12-31", "2026-03-01"], "TIMESTAMP": ["1969-12-31 23:59:59.999999", "2026-03-01 12:00:00.123456"],
    "TIMESTAMP_NTZ": ["1969-12-31 23:59:59.999999", "2026-03-01 12:00:00.123456"], "STRING": ["a" * 80 + "b", "äöü😀x"],
    # pyiceberg reads the doubles of partitions as floats.
    "DOUBLE": ["-0.375", "1048576.5"],
}
TRANSFORMS = {"BOOLEAN": ["identity(v)"], "DOUBLE": [], "DATE": ["bucket(7, v)", "years(v)", "months(v)", "days(v)"],
              "TIMESTAMP": ["identity(v)", "bucket(7, v)", "months(v)", "hours(v)"], "TIMESTAMP_NTZ": ["years(v)", "days(v)"]}


@pytest.mark.parametrize("data_type", VALUES)
def test_filters_find_their_rows_by_bounds_and_by_partitions(spark, tmp_path, data_type):
    """pyiceberg applies its own transform to the literal, and skips the files whose partition or bounds differ."""
    from pyiceberg.expressions import EqualTo, IsNull

    transforms = TRANSFORMS.get(data_type, ["bucket(7, v)", "truncate(3, v)"])
    for number, field in enumerate(["", "v", *transforms]):
        spark.sql(f"CREATE TABLE db.t{number} (id INT, v {data_type}) USING iceberg " + (field and f"PARTITIONED BY ({field})"))
        for row, value in enumerate([*(f"'{value}'" for value in VALUES[data_type]), "NULL"]):
            spark.sql(f"INSERT INTO db.t{number} VALUES ({row}, CAST({value} AS {data_type}))")
        table = static_table(tmp_path / f"w/db/t{number}")
        for row, value in by_deltalake(tmp_path / f"w/db/t{number}", ["id", "v"]):
            scan = table.scan(row_filter=IsNull("v") if value is None else EqualTo("v", value))
            assert of_arrow(scan.to_arrow(), ["id", "v"]) == [(row, value)], field
            has_no_bounds = data_type == "DECIMAL(30,4)" and (not field or "bucket" in field)
            assert len(list(scan.plan_files())) == 1 or has_no_bounds, field


def test_a_table_that_gets_the_property_later_and_other_writers(spark, gateway, tmp_path):
    folder = tmp_path / "w/db/t"
    spark.sql(f"CREATE TABLE db.t USING delta PARTITIONED BY (p) AS SELECT id, p FROM ({ROWS}(6))")
    spark.sql(f"ALTER TABLE db.t SET TBLPROPERTIES ({UNIFORM})")
    write_deltalake(folder, pyarrow.table({"id": [7], "p": ["z"], "more": ["m"]}), mode="append", schema_mode="merge")
    expected = by_deltalake(folder, ["id", "p", "more"])
    for mode in ("server", "client"):
        catalog = load_catalog("lake", type="rest", uri=f"http://{gateway.ports['http']}", **{"scan-planning-mode": mode})
        table = catalog.load_table("db.t")
        assert of_arrow(table.scan().to_arrow(), ["id", "p", "more"]) == expected
        assert table.scan(snapshot_id=FIRST_SNAPSHOT_ID + 1).to_arrow().num_rows == 6
    duck().execute(f"ATTACH OR REPLACE '' AS lake (TYPE iceberg, ENDPOINT 'http://{gateway.ports['http']}', AUTHORIZATION_TYPE 'none')")
    assert of_arrow(duck().sql("FROM lake.db.t").to_arrow_table(), ["id", "p", "more"]) == expected
    with pytest.raises(Exception, match="without a field id"):
        spark.sql("INSERT INTO db.t VALUES (8, 'z', 'n')")
    spark.sql(f"ALTER TABLE db.t SET TBLPROPERTIES ({UNIFORM})")
    spark.sql("INSERT INTO db.t VALUES (8, 'z', 'n')")
    spark.sql("INSERT OVERWRITE db.t SELECT * FROM db.t")
    assert len(assert_same_rows(folder, ["id", "p", "more"])) == 8
    spark.sql("ALTER TABLE db.t UNSET TBLPROPERTIES ('delta.universalFormat.enabledFormats')")
    assert not list(folder.glob("metadata/*"))


def test_the_properties_of_databricks_give_its_protocol(spark, tmp_path):
    spark.sql(f"CREATE TABLE db.t (id INT, l ARRAY<INT>) TBLPROPERTIES ({UNIFORM}, 'delta.enableIcebergCompatV2' = 'true', "
              "'delta.checkpointInterval' = '2')")
    for number in range(3):
        spark.sql(f"INSERT INTO db.t VALUES ({number}, array(1))")
    assert "icebergCompatV2" in DeltaTable(tmp_path / "w/db/t").protocol().writer_features
    assert len(assert_same_rows(tmp_path / "w/db/t", ["id", "l"])) == 3
    assert list(tmp_path.glob("w/db/t/_delta_log/*.checkpoint.parquet"))


def test_replaced_cloned_and_copied_tables_get_metadata_of_their_own(spark, tmp_path):
    spark.sql(f"CREATE TABLE db.t USING iceberg PARTITIONED BY (days(ts), p) AS {ROWS}(5)")
    spark.sql("CREATE OR REPLACE TABLE db.t USING iceberg PARTITIONED BY (id) AS SELECT 'seven' AS id, 7 AS p")
    assert assert_same_rows(tmp_path / "w/db/t", ["id", "p"]) == [("seven", 7)]
    spark.sql("CREATE TABLE db.deep DEEP CLONE db.t")
    shutil.copytree(tmp_path / "w/db/t", tmp_path / "copy")
    spark.sql("DROP TABLE db.t")
    spark.sql(f"INSERT INTO delta.`{tmp_path}/copy` VALUES ('eight', 8)")
    assert len(assert_same_rows(tmp_path / "w/db/deep", ["id", "p"])) == 1
    assert len(assert_same_rows(tmp_path / "copy", ["id", "p"])) == 2


def test_vacuum_spares_the_metadata_and_restore_gives_no_id_twice(spark, tmp_path):
    folder = tmp_path / "w/db/t"
    spark.sql("CREATE TABLE db.t USING iceberg TBLPROPERTIES ('write.parquet.compression-codec' = 'zstd') AS SELECT 1 AS id")
    for statement in ["ALTER TABLE db.t ADD COLUMN b INT", "INSERT INTO db.t VALUES (2, 5)", "RESTORE db.t VERSION AS OF 0",
                      "ALTER TABLE db.t ADD COLUMN c INT", "SET spark.databricks.delta.retentionDurationCheck.enabled = false",
                      "VACUUM db.t RETAIN 0 HOURS"]:
        spark.sql(statement)
    assert assert_same_rows(folder, ["id", "c"]) == [(1, None)] and static_table(folder).schema().find_field("c").field_id == 3
    assert [path.suffixes for path in folder.glob("*.parquet")] == [[".zstd", ".parquet"]]


def test_what_readers_would_misread_is_refused(spark):
    spark.sql("CREATE TABLE db.hidden (id BIGINT) USING delta TBLPROPERTIES ('delta.enableDeletionVectors' = 'true')")
    spark.sql("CREATE TABLE db.t (id INT, p STRING, ts TIMESTAMP) USING iceberg PARTITIONED BY (p, days(ts))")
    for statement, message in [
        (f"ALTER TABLE db.hidden SET TBLPROPERTIES ({UNIFORM})", "enableDeletionVectors"),
        ("INSERT INTO db.t VALUES (1, '', NULL)", "empty string"),
        ("ALTER TABLE db.t DROP COLUMN ts", "DROP PARTITION FIELD"),
        ("ALTER TABLE db.t ADD PARTITION FIELD hours(id)", "takes no INT"),
        ("CREATE TABLE db.u (ts TIMESTAMP) USING delta PARTITIONED BY (days(ts))", "USING iceberg"),
        ("CREATE TABLE db.u (id INT) USING iceberg PARTITIONED BY (bucket(0, id))", "no partition transform"),
        ("CREATE TABLE db.u (id INT) USING iceberg TBLPROPERTIES ('format-version' = '3')", "takes 1 or 2"),
        ("CREATE TABLE db.u (id INT) USING iceberg TBLPROPERTIES ('write.format.default' = 'orc')", "takes parquet"),
    ]:
        with pytest.raises(Exception, match=f"(?i){message}"):
            spark.sql(statement)


JOB = """
[job]
name = "days"
version = 2
publish = "{publish}"
[warehouse]
root = "w"
[[table]]
name = "db.t"
mode = "append"
sql = "SELECT {number} AS id, 'x' AS p"
partition_by = ["p"]
properties = {{ "delta.universalFormat.enabledFormats" = "iceberg" }}
[[table]]
name = "db.total"
mode = "overwrite"
sql = "SELECT count(*) AS n FROM db.t"
properties = {{ "delta.universalFormat.enabledFormats" = "iceberg" }}
"""


@pytest.mark.parametrize("publish", ["each", "together"])
def test_tables_of_jobs(lake, tmp_path, publish):
    for number in range(2):
        (tmp_path / "job.toml").write_text(JOB.format(publish=publish, number=number))
        done = lake("submit", "--deploy-mode", "local", "job.toml")
        assert done.returncode == 0, done.stderr
        assert len(assert_same_rows(tmp_path / "w/db/t", ["id", "p"])) == number + 1
        assert assert_same_rows(tmp_path / "w/db/total", ["n"]) == [(number + 1,)]


@pytest.mark.fault_points
def test_100_kills_around_commits(lake, tmp_path):
    folder, choose = tmp_path / "w/db/t", random.Random(52).choice
    (tmp_path / "w").mkdir()

    def sql(statement, **variables):
        return lake("sql", "--warehouse", "w", statement, **variables)

    assert sql("CREATE TABLE db.t USING iceberg PARTITIONED BY (bucket(2, id)) AS SELECT -1 AS id, 0 AS n").returncode == 0
    points = ["commit-before-put", "iceberg-before-metadata", "iceberg-after-manifests", "iceberg-before-hint"]
    for number in range(100):
        statement = choose([f"INSERT INTO db.t VALUES ({number}, 0)"] * 2 + [f"UPDATE db.t SET n = {number + 1} WHERE id = -1"])
        (fired := tmp_path / f"fired-{number}").mkdir()
        killed = sql(statement, LAKE_FAULT_POINTS=f"{choose(points)}=kill", LAKE_FAULT_DIR=str(fired))
        assert killed.returncode == -9 and list(fired.iterdir()), killed.stderr
        if number % 10 == 9:
            # What readers find until then is an older version, and whole.
            behind = int(metadata(folder)["properties"]["delta-version"])
            found = by_iceberg_readers(folder, ["id", "n"])
            assert found["pyiceberg"] == found["DuckDB"] == by_deltalake(folder, ["id", "n"], behind)
            assert sql(f"INSERT INTO db.t VALUES ({1000 + number}, 0)").returncode == 0
            assert_same_rows(folder, ["id", "n"])
    assert_same_rows(folder, ["id", "n"], version=DeltaTable(folder).version() - 15)


def test_writers_at_once_leave_the_newest_version(lake, tmp_path):
    from concurrent.futures import ThreadPoolExecutor

    (tmp_path / "w").mkdir()
    assert lake("sql", "--warehouse", "w", "CREATE TABLE db.t (id INT, day DATE) USING iceberg").returncode == 0
    day = datetime.date(2026, 3, 1)
    scripts = ["; ".join(f"INSERT INTO db.t VALUES ({writer * 10 + row}, DATE '{day}')" for row in range(8)) for writer in range(4)]
    with ThreadPoolExecutor(4) as pool:
        assert [done.stderr for done in pool.map(lambda script: lake("sql", "--warehouse", "w", script), scripts) if done.returncode] == []
    assert len(assert_same_rows(tmp_path / "w/db/t", ["id"])) == 32


def test_the_log_has_no_key_at_which_spark_refuses_commits(spark, tmp_path):
    spark.sql("CREATE TABLE db.t (id INT) USING iceberg")
    spark.sql("ALTER TABLE db.t ADD COLUMN note STRING")
    assert [key for key in DeltaTable(tmp_path / "w/db/t").metadata().configuration if key.startswith("delta.universal")] == []
    assert dict(spark.sql("SHOW TBLPROPERTIES db.t").collect())["delta.universalFormat.enabledFormats"] == "iceberg"


def test_metadata_is_written_anew_when_another_program_has_removed_a_manifest(spark, tmp_path):
    spark.sql("CREATE TABLE db.t USING iceberg AS SELECT 1 AS id")
    for manifest in tmp_path.glob("w/db/t/metadata/*-m0.avro"):
        manifest.unlink()
    spark.sql("INSERT INTO db.t VALUES (2)")
    assert assert_same_rows(tmp_path / "w/db/t", ["id"]) == [(1,), (2,)]


def test_partition_fields_of_all_specs_and_columns_have_distinct_names(spark, tmp_path):
    spark.sql("CREATE TABLE db.t (id INT, ts TIMESTAMP) USING iceberg PARTITIONED BY (bucket(4, id), days(ts))")
    for change in ["REPLACE PARTITION FIELD bucket(4, id) WITH bucket(8, id)", "DROP PARTITION FIELD days(ts)", "ADD COLUMN ts_day INT"]:
        spark.sql(f"ALTER TABLE db.t {change}")
    names = {field["field-id"]: field["name"] for spec in metadata(tmp_path / "w/db/t")["partition-specs"] for field in spec["fields"]}
    assert len({*names.values(), "ts_day"}) == 4, names
