"""Delta tables by path, and names for them: LOCATION of tables and of databases."""

import os
import shutil
from pathlib import Path
from typing import Any

import pytest
from pyspark.errors import AnalysisException, PySparkException
from pyspark.sql import SparkSession


def rows(frame: Any) -> list[tuple[Any, ...]]:
    return sorted(tuple(row) for row in frame.collect())


def save(spark: SparkSession, path: object, query: str = "SELECT 1 AS n") -> None:
    spark.sql(query).write.format("delta").mode("append").save(str(path))


def load(spark: SparkSession, path: object) -> list[tuple[Any, ...]]:
    return rows(spark.read.format("delta").load(str(path)))


def warehouse(spark: SparkSession) -> Path:
    return Path(spark.catalog.getDatabase("default").locationUri.removeprefix("file://"))


def lake(run: Any, *arguments: object) -> None:
    done = run(os.environ["LAKE_EXECUTABLE"], *arguments)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("folder", ["t", "My Lake/Größe 100%/day=1"])
def test_the_folder_is_the_table(spark: SparkSession, tmp_path: Path, monkeypatch: Any, folder: str) -> None:
    monkeypatch.chdir(tmp_path)
    save(spark, folder)
    assert (tmp_path / folder / "_delta_log").is_dir()
    for spelling in (f"./{folder}/", f"file:{tmp_path}/{folder}", (tmp_path / folder).as_uri()):
        assert rows(spark.sql(f"SELECT * FROM delta.`{spelling}`")) == [(1,)]
    shutil.rmtree(folder)
    with pytest.raises(AnalysisException, match="not a Delta table"):
        load(spark, folder)
    save(spark, folder, "SELECT 'x' AS other")
    assert load(spark, folder) == [("x",)]


def test_an_external_table_outlives_its_names(spark: SparkSession, tmp_path: Path) -> None:
    tmp_path /= "table"
    spark.sql("CREATE NAMESPACE ext")
    spark.sql(f"CREATE TABLE ext.a USING delta LOCATION '{tmp_path}' AS SELECT 1 AS n")
    spark.sql("ALTER TABLE ext.a RENAME TO ext.b")
    spark.sql("INSERT INTO ext.b VALUES (2)")
    assert [(table.name, table.tableType) for table in spark.catalog.listTables("ext", "a|b")] == [("b", "EXTERNAL")]
    spark.sql("DROP TABLE ext.b")
    assert rows(spark.catalog.createTable("ext.c", str(tmp_path), "delta")) == [(1,), (2,)]
    spark.sql(f"CREATE OR REPLACE TABLE ext.d OPTIONS (path '{tmp_path}') AS SELECT 3 AS m")
    spark.sql("REFRESH TABLE ext.c")
    assert spark.table("ext.c").columns == ["m"]
    spark.sql("DROP NAMESPACE ext CASCADE")
    assert not spark.catalog.tableExists("ext.c")
    assert load(spark, tmp_path) == [(3,)]


def test_a_definition_must_fit_its_location(spark: SparkSession, tmp_path: Path) -> None:
    table = tmp_path / "t"
    save(spark, table, "SELECT 1 AS n, 2 AS m")
    for clauses, words in [
        (f"(n STRING, m INT) LOCATION '{table}'", "columns"),
        (f"(n INT, m INT) PARTITIONED BY (m) LOCATION '{table}'", "partition"),
        (f"LOCATION '{table}' TBLPROPERTIES (delta.appendOnly = true)", "properties"),
        (f"LOCATION '{table}' AS SELECT 1 AS n", "not empty"),
        (f"(n INT) LOCATION '{tmp_path}'", "not empty"),
        (f"LOCATION '{tmp_path}/none'", "no Delta table"),
        (f"USING parquet LOCATION '{table}'", "USING delta"),
        ("(n INT) LOCATION 'dbfs:/mnt/t'", "s3://bucket/path"),
    ]:
        with pytest.raises(AnalysisException, match=words):
            spark.sql(f"CREATE TABLE fitting {clauses}")
    spark.sql(f"CREATE TABLE fitting (n INT, m INT) LOCATION '{table}'")
    with pytest.raises(AnalysisException, match="does not match"):
        spark.range(1).write.format("delta").mode("append").option("path", f"{table}2").saveAsTable("fitting")
    assert rows(spark.table("fitting")) == [(1, 2)]
    assert not Path(f"{table}2").exists()
    shutil.rmtree(table)
    spark.sql("DROP TABLE fitting")


def test_a_database_has_its_tables_in_its_location(spark: SparkSession, tmp_path: Path) -> None:
    tmp_path /= "far"
    spark.sql(f"CREATE DATABASE far COMMENT 'away' LOCATION '{tmp_path}' WITH DBPROPERTIES (team = 'a')")
    found = spark.catalog.getDatabase("far")
    assert (found.description, found.locationUri) == ("away", tmp_path.as_uri())
    assert ("Properties", "((team,a))") in rows(spark.sql("DESCRIBE DATABASE EXTENDED far"))
    spark.range(1).write.format("delta").saveAsTable("far.managed")
    assert load(spark, tmp_path / "managed") == [(0,)]
    save(spark, tmp_path / "by_path")
    with pytest.raises(AnalysisException, match="not empty"):
        spark.sql("CREATE TABLE far.by_path AS SELECT 5 AS n")
    spark.sql("DROP DATABASE far CASCADE")
    assert [path.name for path in tmp_path.iterdir()] == ["by_path"]


def test_only_a_table_that_was_made_by_name_loses_its_folder(spark: SparkSession) -> None:
    root = warehouse(spark)
    for n in (1, 2):
        spark.sql(f"CREATE TABLE again AS SELECT {n} AS n")
        assert load(spark, root / "again") == [(n,)]
        spark.sql("DROP TABLE again")
        assert not (root / "again").exists()
        save(spark, root / "inside")
        spark.sql("DROP TABLE IF EXISTS inside")
        spark.sql(f"CREATE TABLE inside USING delta LOCATION '{root}/inside'")
        assert spark.table("inside").count() == n


def test_a_shared_gateway_keeps_its_limits(shared_spark: SparkSession, run: Any, tmp_path: Path) -> None:
    from delta.connect.tables import DeltaTable

    root = warehouse(shared_spark)
    for location in (tmp_path, root, f"{root}/.lake/catalog", f"{root}/../beside", "relative"):
        for kind in ("TABLE limited (n INT)", "DATABASE limited"):
            with pytest.raises(PySparkException, match="local-denied|sql-unsupported"):
                shared_spark.sql(f"CREATE {kind} LOCATION '{location}'")
    assert not list(tmp_path.iterdir())
    lake(run, "sql", "--warehouse", root, f"CREATE TABLE limited LOCATION '{tmp_path}' AS SELECT 1 AS n")
    with pytest.raises(PySparkException, match="local-denied"):
        shared_spark.table("limited").collect()
    shared_spark.sql("DROP TABLE limited")
    assert (tmp_path / "_delta_log").is_dir()
    shutil.copytree(tmp_path, root / "copied")
    for path, expected in [(root / "copied", True), (tmp_path, True), (tmp_path / "none", False)]:
        assert DeltaTable.isDeltaTable(shared_spark, str(path)) == expected
    shared_spark.sql(f"CREATE TABLE own_folder (n INT) USING delta LOCATION '{root}/own_folder'")
    save(shared_spark, root / "own_folder")
    assert rows(shared_spark.table("own_folder")) == [(1,)]


def test_a_location_does_not_pass_by_grants(shared_spark: SparkSession, run: Any) -> None:
    root = warehouse(shared_spark)
    setup = "CREATE TABLE hr.pay AS SELECT 1 AS n; CREATE SCHEMA mine; GRANT CREATE ON SCHEMA mine TO PUBLIC"
    lake(run, "sql", "--warehouse", root, setup)
    with pytest.raises(PySparkException, match="no-right"):
        shared_spark.sql(f"CREATE TABLE mine.pay LOCATION '{root}/hr/pay'")
    with pytest.raises(PySparkException, match="no-right"):
        shared_spark.range(1).write.saveAsTable("mine.pay", "delta", "append", path=f"{root}/hr/pay")
    shared_spark.sql(f"CREATE TABLE mine.own LOCATION '{root}/mine/own' AS SELECT 2 AS n")
    assert rows(shared_spark.table("mine.own")) == [(2,)]


def test_a_job_reads_and_writes_a_table_at_its_location(spark: SparkSession, run: Any, tmp_path: Path) -> None:
    for name in ("source", "target"):
        spark.sql(f"CREATE TABLE jobs.{name} LOCATION '{tmp_path}/{name}' AS SELECT 1 AS n")
    job = tmp_path / "job.toml"
    job.write_text(
        f'[job]\nversion = 2\nname = "j"\n[warehouse]\nroot = "{warehouse(spark)}"\n'
        '[[table]]\nname = "jobs.target"\nmode = "append"\nsql = "SELECT n + 1 AS n FROM jobs.source"\n'
    )
    lake(run, "submit", "--deploy-mode", "local", job)
    assert load(spark, tmp_path / "target") == [(1,), (2,)]


def test_drop_table_takes_the_temporary_view_before_the_table(spark: SparkSession) -> None:
    spark.sql("CREATE TABLE hidden AS SELECT 7 AS n")
    spark.range(1).createTempView("hidden")
    spark.sql("DROP TABLE IF EXISTS Hidden")
    assert rows(spark.table("hidden")) == [(7,)]
    spark.sql("DROP TABLE hidden")
    assert not spark.catalog.tableExists("hidden")


def test_a_table_is_not_made_among_files_that_would_go_with_it(spark: SparkSession) -> None:
    folder = str(warehouse(spark) / "raw")
    spark.range(1).write.parquet(folder)
    with pytest.raises(AnalysisException, match="not empty"):
        spark.range(2).write.saveAsTable("raw")
    spark.sql("DROP TABLE IF EXISTS raw")
    assert rows(spark.read.parquet(folder)) == [(0,)]


def test_an_overwrite_removes_a_link_and_not_the_files_behind_it(spark: SparkSession, tmp_path: Path) -> None:
    spark.range(1).write.json("archive")
    (tmp_path / "out").mkdir()
    (tmp_path / "out/old").symlink_to(tmp_path / "archive")
    spark.range(2).write.mode("overwrite").json("out")
    assert not (tmp_path / "out/old").is_symlink()
    assert rows(spark.read.json("archive")) == [(0,)]
