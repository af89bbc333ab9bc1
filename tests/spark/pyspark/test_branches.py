"""PySpark programs on a branch, and the proof of a move from another engine."""
import datetime
import json
import time

import pyarrow
import pytest
from conftest import PROGRAMS
from deltalake import DeltaTable, write_deltalake

START = """
from pyspark.sql import SparkSession, functions as F
spark = SparkSession.builder.config("spark.lake.branch", "other").getOrCreate()
"""
DAILY = START + """
import sys
from delta.tables import DeltaTable
orders = spark.read.format("delta").load("orders")
totals = orders.groupBy("shop").agg((F.sum("amount") * int(sys.argv[1])).alias("amount"))
DeltaTable.forPath(spark, "totals").alias("t").merge(totals.alias("s"), "t.shop = s.shop") \\
    .whenMatchedUpdate(set={"amount": "t.amount + s.amount"}).whenNotMatchedInsertAll().execute()
orders.withColumn("loaded", F.rand()).write.format("delta").mode("append").save("archive")
"""


def rows(path):
    return sorted(tuple(row.values()) for row in DeltaTable(path).to_pyarrow_table().to_pylist())


def files(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def test_a_program_writes_beside_production_with_the_versions_that_it_would_have_there(submit, run, tmp_path):
    assert submit(START.replace('.config("spark.lake.branch", "other")', "") + """
spark.range(2).write.format("delta").saveAsTable("kept")
spark.range(3).write.format("delta").saveAsTable("replaced")
""").returncode == 0
    before = files(tmp_path / "spark-warehouse")
    done = submit("--branch", "dev", START + """
spark.sql("INSERT INTO kept VALUES (7)")
spark.sql("DROP TABLE replaced")
spark.range(10, 11).write.format("delta").saveAsTable("replaced")
spark.range(4).write.format("delta").save("new")
spark.range(1).write.format("delta").mode("overwrite").save("new")
print(spark.table("kept").localCheckpoint().count(), spark.table("replaced").first()[0],
      spark.read.format("delta").option("versionAsOf", 0).load("new").count())
""")
    assert done.stdout.split() == ["3", "10", "4"], done.stderr
    assert before.items() <= files(tmp_path / "spark-warehouse").items()
    assert rows(tmp_path / "spark-warehouse/kept") == [(0,), (1,)] and not (tmp_path / "new/_delta_log").exists()

    published = run(PROGRAMS / "lake", "branch", "publish", "dev", "--warehouse", "spark-warehouse")
    assert published.returncode == 0, published.stderr
    assert (rows(tmp_path / "spark-warehouse/kept"), rows(tmp_path / "new")) == ([(0,), (1,), (7,)], [(0,)])
    assert run(PROGRAMS / "lake", "sql", "--warehouse", "spark-warehouse", "--output", "csv", "TABLE replaced").stdout == "id\n10\n"


def test_what_production_would_notice_is_refused(submit, tmp_path):
    write_deltalake(tmp_path / "data/t", pyarrow.table({"id": [1]}))
    (tmp_path / "data/plain").mkdir()
    (tmp_path / "data/plain/a.csv").write_text("1\n")
    before = files(tmp_path / "data")
    done = submit("--branch", "dev", "# Databricks notebook source" + START.replace("other", "dev") + """
import os
t = os.path.abspath("data/t")
for call in (
    lambda: spark.range(1).write.mode("overwrite").csv("data/plain"),
    lambda: spark.range(1).write.format("parquet").saveAsTable("files"),
    lambda: spark.sql(f"VACUUM delta.`{t}`"),
    lambda: spark.sql(f"GENERATE symlink_format_manifest FOR TABLE delta.`{t}`"),
    lambda: spark.readStream.format("delta").load(t).writeStream.format("delta").option("checkpointLocation", "data/c").start("data/u"),
    lambda: dbutils.fs.rm(t, True),
    lambda: dbutils.fs.mkdirs(t + "2"),
    lambda: (spark.conf.set("spark.lake.branch", "other"), spark.sql(f"DELETE FROM delta.`{t}`")),
):
    try:
        call()
        print("done")
    except Exception as error:
        print("refused" if "branch" in str(error) else error)
""")
    assert done.stdout.split() == ["refused"] * 8, done.stdout + done.stderr
    assert files(tmp_path / "data") == before


def test_a_session_that_only_sets_the_branch_writes_nothing(shared_spark):
    shared_spark.conf.set("spark.lake.branch", "dev")
    with pytest.raises(Exception, match="lake-branch=NAME"):
        shared_spark.range(1).write.saveAsTable("t")


def test_a_run_of_another_engine_is_proved_or_its_difference_is_shown(run, tmp_path):
    orders = pyarrow.table({"shop": [1, 1, 2], "amount": [10, 20, 5]})
    write_deltalake(tmp_path / "orders", orders)
    write_deltalake(tmp_path / "totals", pyarrow.table({"shop": [1], "amount": [100]}))
    time.sleep(0.02)
    began = datetime.datetime.now(datetime.UTC).isoformat(timespec="milliseconds")
    time.sleep(0.02)
    write_deltalake(tmp_path / "totals", pyarrow.table({"shop": [1, 2], "amount": [130, 5]}), mode="overwrite")
    write_deltalake(tmp_path / "archive", orders.append_column("loaded", [[2.0] * 3]))
    write_deltalake(tmp_path / "orders", orders, mode="append")
    (tmp_path / "daily.py").write_text(DAILY)
    prove = [PROGRAMS / "lake", "branch", "prove", "--as-of", began, "--ignore", "loaded", "--keys", "./totals=shop", "--output", "json"]

    same = run(*prove, "--", "daily.py", 1)
    assert same.returncode == 0 and [table["state"] for table in json.loads(same.stdout)["tables"]] == ["same"] * 2, same.stderr
    other = run(*prove, "--", "daily.py", 2)
    assert other.returncode == 8 and json.loads(other.stdout)["tables"][1]["diff"]["changed"] == 2, other.stderr
    assert run(*prove, "--", "daily.py", "no number").returncode == 1
    assert rows(tmp_path / "totals") == [(1, 130), (2, 5)]

    lake_branch = [PROGRAMS / "lake", "branch", "--warehouse", "spark-warehouse"]
    [left] = json.loads(run(*lake_branch, "list", "--output", "json").stdout)["branches"]
    assert "branch-conflict" in run(*lake_branch, "publish", left["name"]).stderr


def test_a_table_that_a_proof_leaves_out_and_misspelt_names_are_pointed_out(run, tmp_path):
    sql = [PROGRAMS / "lake", "sql", "--warehouse", tmp_path]
    assert run(*sql, "CREATE TABLE a.t (id long); CREATE TABLE a.n (id long); CREATE TABLE a.old (id long)").returncode == 0
    time.sleep(0.02)
    began = datetime.datetime.now(datetime.UTC).isoformat(timespec="milliseconds")
    time.sleep(0.02)
    assert run(*sql, "INSERT INTO a.t VALUES (1); INSERT INTO a.n VALUES (1)").returncode == 0
    (tmp_path / "trial.sql").write_text("INSERT INTO a.t VALUES (1)")
    done = run(PROGRAMS / "lake", "branch", "prove", "--warehouse", tmp_path, "--as-of", began, "--ignore", "nosuch", "--", "trial.sql")
    assert done.returncode == 0 and "also changed a.n since" in done.stderr and "the column 'nosuch'" in done.stderr, done.stderr
    assert ["is new" in run(*sql, "--branch", "fxi", "SELECT * FROM a.t").stderr for _ in range(2)] == [True, False]
