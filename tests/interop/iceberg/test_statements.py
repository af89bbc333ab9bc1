"""The statements and calls of Spark's Iceberg projects give the rows that Iceberg's manual describes."""
import datetime
import subprocess

import pytest
from conftest import PROGRAMS, processes
from pyspark.sql import functions as F
from readers import assert_same_rows, ordered, static_table

CATALOG = "org.apache.iceberg.spark.SparkCatalog"


def rows(spark, statement):
    return ordered(spark.sql(statement).collect())


def events(spark, first, last):
    return spark.range(first, last).select("id", F.expr("timestamp'2026-03-01' + make_interval(0, 0, 0, 0, id * 12)").alias("ts"))


def ids(frame):
    return sorted(row.id for row in frame.collect())


def test_the_verbs_of_write_to(spark, tmp_path):
    events(spark, 0, 4).writeTo("spark_catalog.db.t").using("iceberg").partitionedBy(F.partitioning.days("ts")).tableProperty("a", "b").create()
    with pytest.raises(Exception, match="already exists"):
        events(spark, 0, 1).writeTo("db.t").using("iceberg").create()
    events(spark, 4, 6).withColumn("id", F.col("id").cast("int")).writeTo("db.t").append()
    events(spark, 3, 4).withColumn("id", F.lit(30)).writeTo("db.t").overwritePartitions()
    assert ids(spark.table("db.t")) == [0, 1, 4, 5, 30]
    events(spark, 0, 1).writeTo("db.t").overwrite(F.col("id") < 2)
    assert assert_same_rows(tmp_path / "w/db/t", ["id"]) == ordered([[0], [4], [5], [30]])
    days = [(datetime.date(2026, 3, day), count) for day, count in [(1, 1), (2, 1), (3, 2)]]
    assert rows(spark, "SELECT partition.ts_day, record_count FROM db.t.partitions") == days
    assert "USING iceberg\nPARTITIONED BY (days(ts))" in spark.sql("SHOW CREATE TABLE db.t").first()[0]
    assert ("Provider", "iceberg", "") in rows(spark, "DESCRIBE EXTENDED db.t")
    spark.range(7, 9).writeTo("db.t").using("iceberg").partitionedBy(F.partitioning.bucket(4, "id")).replace()
    assert [str(field.transform) for field in static_table(tmp_path / "w/db/t").spec().fields] == ["bucket[4]"]
    spark.range(2).writeTo("db.t").createOrReplace()
    assert assert_same_rows(tmp_path / "w/db/t", ["id"]) == [(0,), (1,)] and not static_table(tmp_path / "w/db/t").spec().fields
    spark.range(3).write.format("iceberg").saveAsTable("db.u")
    spark.range(3, 4).write.format("iceberg").mode("append").save("db.u")
    assert ids(spark.read.format("iceberg").load("db.u")) == ids(spark.read.format("iceberg").load(f"{tmp_path}/w/db/u")) == [0, 1, 2, 3]


def test_partition_fields_change_without_a_rewrite(spark, tmp_path):
    events(spark, 0, 4).writeTo("db.t").using("iceberg").create()
    spark.sql("ALTER TABLE db.t ADD PARTITION FIELD days(ts)")
    events(spark, 4, 6).writeTo("db.t").append()
    with pytest.raises(Exception, match="not split by its partition fields"):
        events(spark, 0, 1).writeTo("db.t").overwritePartitions()
    spark.sql("ALTER TABLE db.t REPLACE PARTITION FIELD ts_day WITH truncate(4, id)")
    events(spark, 6, 10).writeTo("db.t").append()
    assert rows(spark, "SELECT DISTINCT spec_id, partition.id_trunc FROM db.t.files") == [(0, None), (1, None), (2, 4), (2, 8)]
    assert len(assert_same_rows(tmp_path / "w/db/t", ["id"])) == 10


def test_snapshots_time_travel_and_procedures(spark, tmp_path):
    spark.sql("CREATE TABLE db.t (id BIGINT) USING iceberg PARTITIONED BY (truncate(10, id))")
    for values in ["(1), (11)", "(2)", "(3)"]:
        spark.sql(f"INSERT INTO db.t VALUES {values}")
    spark.sql("DELETE FROM db.t WHERE id = 11")
    snapshots = spark.sql("SELECT * FROM spark_catalog.db.t.snapshots ORDER BY committed_at").collect()
    assert [(row.operation, row.summary["total-records"]) for row in snapshots] == [("append", "2"), ("append", "3"), ("append", "4"), ("delete", "3")]
    first, second, _, last = (row.snapshot_id for row in snapshots)
    assert rows(spark, "SELECT history.snapshot_id, parent_id FROM db.t.history WHERE is_current_ancestor")[:2] == [(first, None), (second, first)]
    assert spark.table("db.t.files").count() == spark.read.format("iceberg").load(f"{tmp_path}/w/db/t#files").count() == 3
    assert ids(spark.sql(f"SELECT * FROM db.t VERSION AS OF {first}")) == ids(spark.read.option("snapshot-id", first).table("db.t")) == [1, 11]
    assert ids(spark.sql(f"SELECT * FROM db.t TIMESTAMP AS OF '{snapshots[1].committed_at}'")) == [1, 2, 11]
    assert ids(spark.read.format("iceberg").option("as-of-timestamp", round(snapshots[1].committed_at.timestamp() * 1000)).load("db.t")) == [1, 2, 11]
    assert ids(spark.read.format("iceberg").option("start-snapshot-id", first).option("end-snapshot-id", last).load("db.t")) == [2, 3]

    previous, current = spark.sql(f"CALL spark_catalog.system.rollback_to_snapshot('db.t', {second})").first()
    assert previous == last and ids(spark.sql(f"SELECT * FROM db.t VERSION AS OF {current}")) == ids(spark.table("db.t")) == [1, 2, 11]
    assert spark.sql("CALL spark_catalog.system.rewrite_data_files(table => 'db.t', options => map('min-input-files', '2'))").first()[:2] == (2, 1)
    assert spark.sql("CALL spark_catalog.system.rewrite_data_files(table => 'db.t', where => 'id > 0')").first()[:2] == (0, 0)
    assert spark.sql("CALL spark_catalog.system.expire_snapshots('db.t')").first().deleted_manifest_lists_count == 0
    spark.sql("INSERT INTO db.t VALUES (4)")
    expired = spark.sql("CALL spark_catalog.system.expire_snapshots(table => 'db.t', older_than => now(), retain_last => 1)").first()
    assert expired.deleted_data_files_count == 3 and spark.table("db.t.snapshots").count() == 1
    with pytest.raises(Exception, match="has no snapshot"):
        spark.sql(f"SELECT * FROM db.t VERSION AS OF {first}").collect()
    with pytest.raises(Exception, match="VACUUM"):
        spark.sql("CALL spark_catalog.system.remove_orphan_files('db.t')")
    assert len(assert_same_rows(tmp_path / "w/db/t", ["id"])) == 4


def test_a_table_may_be_called_like_a_metadata_table(spark):
    spark.sql("CREATE TABLE db.history USING iceberg AS SELECT 5 AS id")
    assert ids(spark.table("spark_catalog.db.history")) == ids(spark.sql("SELECT * FROM other.db.history")) == [5]
    assert spark.table("db.history.history").count() == 1


def test_a_hadoop_catalogue_keeps_its_tables_in_its_folder(start, tmp_path):
    settings = {"spark.sql.catalog.local": CATALOG, "spark.sql.catalog.local.type": "hadoop", "spark.sql.catalog.local.warehouse": "ice berg"}
    spark = start(settings)
    spark.sql("CREATE NAMESPACE IF NOT EXISTS local.db")
    spark.sql("CREATE NAMESPACE db")
    spark.sql("CREATE TABLE db.t USING delta AS SELECT 100 AS id, 'delta' AS name")
    spark.sql("CREATE TABLE local.db.t (id BIGINT, name STRING) PARTITIONED BY (name)")
    spark.sql("INSERT INTO local.db.t VALUES (1, 'a'), (2, 'b')")
    spark.sql("MERGE INTO local.db.t USING db.t s ON t.id = s.id WHEN NOT MATCHED THEN INSERT *")
    spark.sql("UPDATE local.db.t SET name = 'c' WHERE t.id = 2")
    spark.sql("ALTER TABLE local.db.t ADD COLUMN more INT")
    spark.range(2).writeTo("local.db.u").createOrReplace()
    spark.range(2, 3).write.mode("append").saveAsTable("local.db.u")
    assert assert_same_rows(tmp_path / "ice berg/db/t", ["id", "name"]) == ordered([(1, "a"), (2, "c"), (100, "delta")])
    assert len(assert_same_rows(tmp_path / "ice berg/db/u", ["id"])) == 3 and ids(spark.table("db.t")) == [100]

    spark = start({**settings, "spark.sql.warehouse.dir": "elsewhere"})
    assert rows(spark, "SHOW NAMESPACES IN local") == [("db",)]
    assert rows(spark, "SHOW TABLES IN local.db") == [("db", "t", False), ("db", "u", False)]
    assert rows(spark, "SELECT t.name, local.db.u.id FROM local.db.t, local.db.u WHERE t.id = u.id") == [("a", 1), ("c", 2)]
    assert spark.table("local.db.u").select("u.id").count() == 3 and spark.table("local.db.u.snapshots").count() == 2
    assert spark.sql("DESCRIBE TABLE local.db.t").first()[:2] == ("id", "bigint")
    assert spark.sql("CALL local.system.rewrite_data_files('db.u')").first().added_data_files_count == 1
    spark.sql("CREATE TABLE u USING iceberg AS SELECT 1 AS id")
    with pytest.raises(Exception, match="there is no table local.u"):
        spark.sql("CALL local.system.expire_snapshots('u')")
    with pytest.raises(Exception, match="branch or tag"):
        spark.range(1).write.mode("append").saveAsTable("local.db.u.branch_audit")
    assert spark.sql("SELECT extract(year FROM local.day) FROM (SELECT date'2026-03-01' AS day) local").first()[0] == 2026
    spark.sql("DROP TABLE local.db.t PURGE")
    assert [spark.catalog.tableExists(f"local.db.{name}") for name in "tu"] == [False, True]
    with pytest.raises(Exception, match="CASCADE"):
        spark.sql("DROP NAMESPACE local.db")
    spark.sql("DROP NAMESPACE local.db CASCADE")
    assert not [path for path in (tmp_path / "ice berg").rglob("*") if path.is_file()]


def test_the_default_catalogue_is_the_warehouse(start, tmp_path):
    spark = start({"spark.sql.catalog.main": CATALOG, "spark.sql.catalog.main.type": "hadoop", "spark.sql.catalog.main.warehouse": "main",
                   "spark.sql.defaultCatalog": "main"})
    spark.sql("CREATE NAMESPACE main.db")
    spark.sql("USE main.db")
    spark.sql("CREATE TABLE t AS SELECT 1 AS id")
    spark.range(2).write.saveAsTable("main.db.u")
    assert assert_same_rows(tmp_path / "main/db/t", ["id"]) == [(1,)] and len(assert_same_rows(tmp_path / "main/db/u", ["id"])) == 2
    assert spark.table("main.db.t.snapshots").count() == 1
    with pytest.raises(Exception, match="RENAME TO in a Hadoop catalog"):
        spark.sql("ALTER TABLE t RENAME TO other")


@pytest.mark.parametrize("name, options", [("other", {"type": "glue"}), ("other", {"type": "hive", "uri": "thrift://127.0.0.1:1"}),
                                           ("spark_catalog", {"type": "rest"}), ("spark_catalog", {"type": "hadoop", "warehouse": "ice"})])
def test_no_table_of_another_kind_of_catalogue_is_written_elsewhere(start, tmp_path, name, options):
    spark = start({f"spark.sql.catalog.{name}": CATALOG, **{f"spark.sql.catalog.{name}.{key}": value for key, value in options.items()}})
    statements = [f"CREATE TABLE {name}.db.t USING iceberg AS SELECT 1 AS id"]
    if name == "other":
        statements += ["USE other.db", "CREATE NAMESPACE other.db", "CREATE TABLE other.t AS SELECT 1 AS id"]
    for write in [*(lambda statement=statement: spark.sql(statement) for statement in statements),
                  lambda: spark.range(1).writeTo(f"{name}.db.t").using("iceberg").create()]:
        with pytest.raises(Exception, match=f"spark.sql.catalog.{name}"):
            write()
    assert not list(tmp_path.rglob("*.parquet"))


def test_a_stream_writes_and_reads_a_table(spark, tmp_path):
    spark.range(3).writeTo("db.source").using("iceberg").create()
    for count in (3, 5):
        stream = spark.readStream.format("iceberg").load("db.source").writeStream.format("iceberg").trigger(availableNow=True)
        stream.option("checkpointLocation", f"{tmp_path}/checkpoint").option("fanout-enabled", "true").toTable("db.t").awaitTermination()
        assert len(assert_same_rows(tmp_path / "w/db/t", ["id"])) == count
        spark.range(3, 5).writeTo("db.source").append()


def test_a_rollback_changes_only_rows_and_appends_none(spark):
    spark.sql("CREATE TABLE db.t USING iceberg AS SELECT 1 AS id")
    spark.sql("DELETE FROM db.t")
    first, deleted = (row.snapshot_id for row in spark.sql("SELECT * FROM db.t.snapshots ORDER BY committed_at").collect())
    spark.sql(f"CALL system.rollback_to_snapshot('db.t', {first})")
    assert ids(spark.table("db.t")) == [1] and ids(spark.read.option("start-snapshot-id", deleted).table("db.t")) == []
    spark.sql("ALTER TABLE db.t ADD CONSTRAINT positive CHECK (id > 0)")
    with pytest.raises(Exception, match="past a change of"):
        spark.sql(f"CALL system.rollback_to_snapshot('db.t', {first})")


def test_a_temporary_view_follows_snapshots_and_rights(lake, tmp_path):
    from pyspark.sql.connect.session import SparkSession

    (tmp_path / "w").mkdir()
    lines = [subprocess.run([PROGRAMS / "lake", "gateway", "user", *user], input="right\n", text=True, capture_output=True).stdout
             for user in (["root", "--admin"], ["ann"])]
    (tmp_path / "users").write_text("".join(lines))
    with processes.Gateway(tmp_path, tmp_path / "w", "--users", tmp_path / "users", programs=PROGRAMS) as gateway:
        port = gateway.ports["connect"].rpartition(":")[2]
        root, ann = (SparkSession.builder.remote(f"sc://localhost:{port}/;token={name}:right").create() for name in ("root", "ann"))
        root.sql("CREATE TABLE db.t USING iceberg AS SELECT 1 AS id, 'hidden' AS note")
        root.sql("GRANT SELECT ON db.t TO ann")
        ann.sql("CREATE TEMPORARY VIEW files AS SELECT * FROM db.t.files")
        ann.read.option("snapshot-id", 10**12).table("db.t").createOrReplaceTempView("first")
        root.sql("INSERT INTO db.t VALUES (2, 'more')")
        assert (ann.table("files").count(), ann.table("first").count()) == (2, 1)
        for change in ["ALTER TABLE db.t ALTER COLUMN note SET MASK ('*')", "REVOKE SELECT ON db.t FROM ann"]:
            root.sql(change)
            for name in ("files", "first", "db.t.snapshots"):
                with pytest.raises(Exception, match="denied"):
                    ann.table(name).collect()
        root.stop()
        ann.stop()
