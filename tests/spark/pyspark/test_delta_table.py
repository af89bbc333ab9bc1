"""The calls of DeltaTable and their twins in SQL. `deltalake` is the second reader of what they commit."""
import datetime
import pathlib
import shutil
from typing import Any

import deltalake
import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from delta.tables import DeltaTable
from pyspark.errors import AnalysisException, IllegalArgumentException

RETENTION_CHECK = "spark.databricks.delta.retentionDurationCheck.enabled"


def rows(frame: Any) -> list[tuple[Any, ...]]:
    return sorted(map(tuple, frame.collect()), key=repr)


def stock(spark: Any, path: pathlib.Path, *shops: str) -> Any:
    """A table with one version and one file for each shop. Items count from 0."""
    for item, shop in enumerate(shops):
        spark.sql(f"SELECT {item} AS item, '{shop}' AS shop").write.format("delta").partitionBy("shop").mode("append").save(str(path))
    return DeltaTable.forPath(spark, str(path))


def test_optimize_reports_the_files_of_the_chosen_partitions(spark: Any, tmp_path: pathlib.Path) -> None:
    table = stock(spark, tmp_path / "t", "a", "a", "b", "b", "c")
    sizes = [file.stat().st_size for file in tmp_path.glob("t/shop=a/*.parquet")]
    metrics = table.optimize().where("shop <> 'b'").executeCompaction().first().metrics
    assert (metrics.numFilesAdded, metrics.totalConsideredFiles, metrics.totalFilesSkipped, metrics.zOrderStats) == (1, 3, 1, None)
    assert (metrics.filesRemoved.totalSize, metrics.filesRemoved.max) == (sum(sizes), max(sizes))
    metrics = spark.sql("OPTIMIZE 't' ZORDER BY (item)").first().metrics
    assert (metrics.numFilesRemoved, metrics.numFilesAdded, metrics.partitionsOptimized) == (4, 3, 3)
    [commit] = table.history(1).collect()
    assert (commit.version, commit.readVersion, commit.operationParameters["zOrderBy"]) == (6, 5, '["item"]')
    assert commit.operationMetrics["numAddedFiles"] == "3"
    assert table.optimize().executeCompaction().first().metrics.numFilesAdded == 0
    with pytest.raises(AnalysisException, match="non-partition column 'item'"):
        table.optimize().where("item = 1").executeCompaction()
    assert rows(table.toDF()) == list(enumerate("aabbc"))


def test_vacuum_after_a_restore_needs_the_retention_check_off(spark: Any, tmp_path: pathlib.Path) -> None:
    table = stock(spark, tmp_path / "t", "a", "b")
    restored = table.restoreToTimestamp(str(table.history().collect()[1].timestamp)).first()
    assert (restored.num_removed_files, restored.num_of_files_after_restore) == (1, 1)
    for name in ("stray.txt", "_hidden.txt", "uncommitted.parquet"):
        (tmp_path / "t" / name).write_text("x")
    with pytest.raises(IllegalArgumentException, match="retentionDurationCheck"):
        table.vacuum(0.5)
    spark.conf.set(RETENTION_CHECK, "false")
    doomed = [*tmp_path.glob("t/shop=b/*.parquet"), tmp_path / "t/stray.txt"]
    assert rows(spark.sql("VACUUM 't' RETAIN 0 HOURS DRY RUN")) == [(f"file://{path}",) for path in doomed]
    table.vacuum(0)
    assert [path.exists() for path in doomed] == [False, False]
    assert (tmp_path / "t/_hidden.txt").exists() and (tmp_path / "t/uncommitted.parquet").exists()
    assert [commit.operation for commit in spark.sql("DESCRIBE HISTORY 't' LIMIT 3").collect()] == ["VACUUM END", "VACUUM START", "RESTORE"]
    assert rows(table.toDF()) == [(0, "a")]


def test_convert_takes_the_columns_of_all_files_and_folders(spark: Any, tmp_path: pathlib.Path) -> None:
    moment = datetime.datetime(2026, 1, 2, 3, 4, 5)
    for folder, columns in (("shop=a%2Fb c/month=01", {"item": [1]}), ("shop=__HIVE_DEFAULT_PARTITION__/month=2", {"at": [moment], "item": [2]})):
        (tmp_path / "old files" / folder).mkdir(parents=True)
        pq.write_table(pa.table(columns), tmp_path / "old files" / folder / "0.parquet", use_deprecated_int96_timestamps=True)
    for partitions, words in ((None, "not the partition columns"), ("shop int, month int", "no value of type")):
        with pytest.raises(AnalysisException, match=words):
            DeltaTable.convertToDelta(spark, "parquet.`old files`", partitions)
    for _ in range(2):
        table = DeltaTable.convertToDelta(spark, "parquet.`old files`", "shop string, month int")
    assert rows(table.toDF()) == [(None, 1, "a/b c", 1), (moment, 2, None, 2)]
    assert rows(table.history().select("version", "operation")) == [(0, "CONVERT")]
    assert set(deltalake.DeltaTable(tmp_path / "old files").to_pyarrow_table(columns=["shop"])["shop"].to_pylist()) == {"a/b c", None}


def test_convert_takes_names_that_differ_by_case_for_one_column(spark: Any, tmp_path: pathlib.Path) -> None:
    (tmp_path / "old").mkdir()
    for number, (amount, town) in enumerate([("amount", "town"), ("Amount", "Town")]):
        columns = {amount: [number], "who": [{town: "Graz"}], "all": [[{town: "Linz"}]]}
        pq.write_table(pa.table(columns), tmp_path / "old" / f"{number}.parquet")
    frame = DeltaTable.convertToDelta(spark, "parquet.`old`").toDF()
    assert rows(frame.selectExpr("amount", "who.town", "all[0].town")) == [(0, "Graz", "Linz"), (1, "Graz", "Linz")]


def test_clones_have_the_rows_of_their_version_and_leave_the_source_alone(spark: Any, tmp_path: pathlib.Path) -> None:
    path = tmp_path / "the source"
    source = (DeltaTable.create(spark).location(str(path)).addColumn("item", "long").addColumn("shop", "string").partitionedBy("shop")
              .property("delta.enableDeletionVectors", "true").execute())
    spark.sql(f"INSERT INTO delta.`{path}` SELECT id, '50% off' FROM range(1000)")
    source.delete("item = 7")
    assert list(path.glob("deletion_vector_*"))
    shallow, deep = source.clone("shallow", isShallow=True), source.clone(str(tmp_path / "deep"), properties={"team": "it's"})
    assert shallow.toDF().where("item < 10").count() == 9
    with pytest.raises(AnalysisException, match="already"):
        source.clone("shallow", isShallow=True)
    for _ in range(2):
        source.cloneAtVersion(1, "shallow", isShallow=True, replace=True)
    assert shallow.toDF().where("item < 10").count() == 10
    shallow.delete()
    spark.conf.set(RETENTION_CHECK, "false")
    shallow.vacuum(0)
    spark.sql("DROP TABLE shallow")
    expected = [(item, "50% off") for item in (0, 1, 2, 3, 4, 5, 6, 8, 9)]
    assert rows(source.toDF().where("item < 10")) == expected
    shutil.rmtree(path)
    assert rows(deep.toDF().where("item < 10")) == expected
    assert deltalake.DeltaTable(tmp_path / "deep").metadata().configuration["team"] == "it's"


def test_manifests_follow_the_partitions(spark: Any, tmp_path: pathlib.Path) -> None:
    table = stock(spark, tmp_path / "t", "a:1", "b")
    table.generate("symlink_format_manifest")
    table.delete("shop = 'b'")
    table.generate("symlink_format_manifest")
    [manifest] = tmp_path.glob("t/_symlink_format_manifest/*/manifest")
    [file] = tmp_path.glob("t/shop=a*/*.parquet")
    assert (manifest.parent.name, manifest.read_text()) == ("shop=a%3A1", f"file://{file}\n")
    with pytest.raises(AnalysisException, match="symlink_format_manifest"):
        table.generate("other")


def test_the_protocol_is_the_lowest_one_with_the_features(spark: Any, tmp_path: pathlib.Path) -> None:
    table = stock(spark, tmp_path / "t", "a")
    for call, arguments, expected in (
        (table.upgradeTableProtocol, (1, 3), (1, 3)),
        (table.upgradeTableProtocol, (1, 2), (1, 3)),
        (table.dropFeatureSupport, ("checkConstraints",), (1, 2)),
        (table.addFeatureSupport, ("rowTracking",), (1, 7)),
        (table.addFeatureSupport, ("deletionvectors",), (3, 7)),
    ):
        call(*arguments)
        assert deltalake.DeltaTable(tmp_path / "t").protocol()[:2] == expected
    with pytest.raises(AnalysisException, match="cannot be dropped"):
        table.dropFeatureSupport("deletionVectors")
    assert rows(stock(spark, tmp_path / "t", "b").toDF()) == [(0, "a"), (0, "b")]


def test_a_shared_gateway_keeps_its_answers_and_its_limits(shared_spark: Any, tmp_path: pathlib.Path) -> None:
    shared_spark.sql("CREATE TABLE t AS SELECT 1 AS item")
    shared_spark.sql("INSERT INTO t VALUES (2)")
    shared_spark.sql("VACUUM t RETAIN 0 HOURS")
    assert shared_spark.sql("OPTIMIZE t WHERE item > 0").first().metrics.numFilesRemoved == 2
    assert shared_spark.sql("VACUUM t DRY RUN").first()[0].startswith("would remove 0 files")
    history = shared_spark.sql("DESCRIBE HISTORY t")
    assert history.columns[:7] == ["version", "timestamp", "operation", "job", "operationMetrics", "userMetadata", "engineInfo"]
    assert (dict(history.dtypes)["job"], history.first().operationMetrics["numFiles"], history.count()) == ("string", "1", 3)
    assert shared_spark.sql("CREATE TABLE u SHALLOW CLONE t VERSION AS OF 0").first().source_num_of_files == 1
    assert rows(shared_spark.table("u")) == [(1,)]
    assert DeltaTable.replace(shared_spark).tableName("missing").addColumn("item", "int").execute().toDF().columns == ["item"]
    for text in (f"CREATE TABLE delta.`{tmp_path}/u` DEEP CLONE t", f"CONVERT TO DELTA parquet.`{tmp_path}`",
                 f"SELECT * FROM table_changes_by_path('{tmp_path}', 0)"):
        with pytest.raises(Exception, match="folders of the warehouse"):
            shared_spark.sql(text)


def test_updates_and_merges_compute_generated_columns(spark: Any) -> None:
    table = (DeltaTable.create(spark).tableName("t").addColumn("id", "int").addColumn("at", "timestamp").addColumn("box", "struct<n: int>")
             .addColumn("year", "int", generatedAlwaysAs="year(at) + coalesce(box.n, 0)").partitionedBy("year").execute())

    def merge(key: int, day: str) -> Any:
        source = spark.sql(f"SELECT {key} AS id, timestamp '{day}' AS at, named_struct('n', 1) AS box")
        return table.alias("t").merge(source.alias("s"), "t.id = s.id")

    merge(1, "2001-05-01").whenNotMatchedInsertAll().execute()
    merge(2, "2010-05-01").whenNotMatchedInsert(values={"id": "s.id", "at": "s.at"}).execute()
    assert rows(table.toDF().select("id", "year")) == [(1, 2002), (2, 2010)]
    table.update("id = 1", {"at": "'2020-01-01'", "box.n": "5"})
    merge(2, "2030-05-01").whenMatchedUpdateAll().whenNotMatchedInsertAll().execute()
    assert rows(table.toDF().select("id", "year")) == [(1, 2025), (2, 2031)]
    with pytest.raises(Exception, match="generated column year"):
        table.update(set={"year": "0"})


def test_rows_know_their_data_files(spark: Any, tmp_path: pathlib.Path) -> None:
    stock(spark, tmp_path / "t", "a", "b")
    spark.sql("CREATE TABLE u SHALLOW CLONE delta.`./t` LOCATION 'elsewhere'")
    assert DeltaTable.isDeltaTable(spark, "elsewhere")
    [file] = tmp_path.glob("t/shop=b/*.parquet")
    frame = spark.table("u").where(f"_metadata.file_name = '{file.name}'").where("shop = 'b'")
    assert rows(frame.select("item", "_metadata.file_path", "_metadata.file_size")) == [(1, f"file:{file}", file.stat().st_size)]
    assert abs(frame.select("_metadata").first()[0].file_modification_time.timestamp() - file.stat().st_mtime) < 60
    assert rows(spark.sql("SELECT input_file_name() FROM u WHERE item = 1")) == [(f"file://{file}",)]
    assert rows(frame.selectExpr("input_file_name()")) == [(f"file://{file}",)]
    assert spark.table("u").groupBy("_metadata.file_path").count().count() == 2
