"""Large work of a program runs on its workers, and gives the rows that plain Python computes, also when a worker is killed."""
import collections
import concurrent.futures
import configparser
import functools
import gc
import glob
import gzip
import os
import pathlib
import random
import sqlite3
import statistics
import subprocess
import sys
import tempfile
import urllib.request
import uuid

import pandas as pd
import processes
import pyarrow as pa
import pyarrow.dataset as ds
import pyarrow.parquet as pq
import pytest
from conftest import PROGRAMS
from pyspark import SparkFiles, TaskContext
from pyspark.sql import SparkSession
from pyspark.sql import functions as F

ROWS = [(number, number % 7, f"s{number}") for number in range(6000)]
TOTALS = {key: sum(row[0] for row in ROWS if row[1] == key) for key in range(7)}
ONE_HOST = "runs on one host"
pytestmark = pytest.mark.filterwarnings(f"error:large work {ONE_HOST}")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    folder = tmp_path_factory.mktemp("cluster")
    point = processes.Point(folder / "points", "task-before-close", "kill", times=20, is_armed=False)
    options = ["--allow-local", folder.parent, "--python", sys.executable]
    with processes.Cluster(folder, memory="1g", worker_options=options, environment=point.environment, programs=PROGRAMS,
                           shares_work_dir=False) as started:
        started.point = point
        yield started


@pytest.fixture
def settings():
    return {}


@pytest.fixture
def spark(cluster, tmp_path, monkeypatch, settings):
    """A program for which each scan is large. A test fails by a warning about one host that it has not read."""
    monkeypatch.chdir(tmp_path)
    defaults = {"spark.master": cluster.url, "spark.lake.clusterAbove": "0", "spark.lake.sendKeysInClear": "true"}
    monkeypatch.setenv("OF_PROGRAM", "here")
    with open("gateway.log", "w") as log, monkeypatch.context() as patch:
        patch.setattr(subprocess, "Popen", functools.partial(subprocess.Popen, stderr=log))
        session = SparkSession.builder.config(map={**defaults, **settings}).getOrCreate()
    with session, open("gateway.log") as session.log:
        session.conf.set("spark.lake.engine.size_factor", 10_000)
        yield session
        assert ONE_HOST not in session.log.read()
    assert not list(tmp_path.rglob("_temporary*"))


@pytest.fixture
def orders(spark, tmp_path):
    (tmp_path / "orders").mkdir()
    for part in range(4):
        pq.write_table(pa.table(list(zip(*ROWS[part * 1500:][:1500])), names=["id", "k", "s"]), tmp_path / f"orders/{part}.parquet")
        os.utime(tmp_path / f"orders/{part}.parquet", (1e9 + part, 1e9 + part))
    spark.sql(f"CONVERT TO DELTA parquet.`{tmp_path}/orders`")
    return spark.read.load("orders", "delta")


@pytest.fixture
def lose_worker(cluster):
    """After a call, the next worker that has written a task's output is killed before it reports that."""
    before = [worker for worker in cluster.workers if worker.process.poll() is None]
    yield cluster.point.arm
    cluster.point.disarm()
    lost = [worker for worker in before if worker.process.poll() is not None]
    for _ in lost:
        cluster.start_worker().listening("grpc")
    cluster.wait_for_workers(2)
    assert len(lost) == 1


def rows(frame):
    return sorted(map(tuple, frame.collect()))


def assert_only_single_tasks(spark):
    log = spark.log.read()
    assert log.count(ONE_HOST) == log.count("because one task")


def pids(cluster):
    return {worker.process.pid for worker in cluster.workers if worker.process.poll() is None}


def kill_worker_once(folder, victims):
    def kill():
        try:
            (folder / "killed").mkdir()
        except FileExistsError:
            return
        assert os.getppid() in victims
        os.kill(os.getppid(), 9)
        os._exit(1)

    return kill


def test_a_view_and_a_step_keep_their_time_zone(spark, orders, tmp_path):
    columns = ["hour(timestamp_seconds(id)) AS h", "string(timestamp_seconds(id)) AS s"]
    spark.conf.set("spark.sql.session.timeZone", "Asia/Tokyo")
    spark.sql(f"CREATE VIEW tokyo AS SELECT {', '.join(columns)} FROM delta.`{tmp_path}/orders`")
    step = orders.selectExpr(*columns)
    spark.conf.set("spark.sql.session.timeZone", "UTC")
    for frame in (spark.table("tokyo"), step):
        found = frame.groupBy("h").agg(F.min("s"), F.hour(F.min(F.timestamp_seconds("h"))))
        assert sorted(found.collect()) == [(9, "1970-01-01 09:00:00", 0), (10, "1970-01-01 10:00:00", 0)]


@pytest.mark.parametrize("settings", [{"spark.executorEnv.UNIT": "kg"}])
def test_functions_have_the_files_and_variables_of_their_program(spark, orders, cluster, tmp_path):
    context = spark.sparkContext
    (tmp_path / "shipped_rates.py").write_text("RATE = 3\n")
    (tmp_path / "shop.txt").write_text("north")
    context.addPyFile("shipped_rates.py")
    context.addFile("shop.txt")
    for name in ("shipped_rates.py", "shop.txt"):
        (tmp_path / name).unlink()
    names, seen = context.broadcast({1: "one"}), context.accumulator(0)

    @F.udf("worker int, process int, task int, text string")
    def describe(number):
        import shipped_rates
        seen.add(number)
        text = f"{shipped_rates.RATE} {os.environ['UNIT']} {open(SparkFiles.get('shop.txt')).read()} {names.value[1]}"
        return os.getppid(), os.getpid(), TaskContext.get().partitionId(), text

    found = {row[0] for _ in range(2) for row in orders.select(describe("id")).collect()}
    assert {row.text for row in found} == {"3 kg north one"} and seen.value == 2 * sum(TOTALS.values())
    assert {row.worker for row in found} == pids(cluster) and len({row.process for row in found}) == 2
    assert {row.task for row in found} >= {0, 1}
    with pytest.raises(Exception, match=r"(?s)test_workers.py.*ZeroDivisionError"):
        orders.select(F.udf(lambda number: 1 / number)("id")).collect()
    with pytest.raises(Exception, match="BadGzipFile"):
        orders.select(F.udf(lambda _: gzip.decompress(b"plain"))("id")).collect()
    assert orders.rdd.map(lambda _: open).first() is open


def test_functions_of_groups_get_whole_groups(orders, cluster):
    def total(key, group):
        return pd.DataFrame([(key[0], group.id.sum(), os.getppid())])

    found = rows(orders.groupBy("k").applyInPandas(total, "k long, total long, worker int"))
    assert [row[:2] for row in found] == list(TOTALS.items()) and {row[2] for row in found} == pids(cluster)
    pairs = orders.where("k < 2").groupBy("k").cogroup(orders.where("id IN (1, 2, 8)").select("k").groupBy("k"))
    sizes = pairs.applyInPandas(lambda key, left, right: pd.DataFrame([(key[0], len(left), *right.shape)]), "k long, l int, r int, c int")
    assert rows(sizes) == [(0, 858, 0, 1), (1, 857, 2, 1), (2, 0, 1, 1)]

    def keys(parts):
        yield pd.DataFrame({"k": pd.concat(parts).k.unique()}, dtype="int64")

    orders.repartition("k").createTempView("by_key")
    for frame in (orders.repartition(9, "k"), orders.coalesce(1), orders.repartition(3, F.col("k") + 1), orders.repartition("k").cache(),
                  orders.repartition("k").join(F.broadcast(orders.select("id")), "id"), orders.sparkSession.table("by_key"),
                  orders.coalesce(1).localCheckpoint()):
        assert rows(frame.mapInPandas(keys, "k long")) == [(key,) for key in range(7)]
    assert_only_single_tasks(orders.sparkSession)


@pytest.mark.parametrize("key", [lambda: F.col("k"), lambda: F.col("k") * 2], ids=["column", "expression"])
def test_each_task_sorts_the_rows_of_its_keys(orders, tmp_path, key):
    frame = orders.repartition(40, key()).sortWithinPartitions(F.desc("id"))
    frame.write.parquet("out")
    files = [[tuple(row.values()) for row in pq.read_table(file).to_pylist()] for file in (tmp_path / "out").glob("*.parquet")]
    for parts in (files, frame.rdd.map(tuple).glom().collect()):
        assert sorted(row for part in parts for row in part) == ROWS and all(part == sorted(part, reverse=True) for part in parts)
        assert sum(len({row[1] for row in part}) for part in parts) == 7 and sum(map(bool, parts)) > 1


def test_a_key_of_repartition_may_be_random_or_left_out(spark, orders, tmp_path, lose_worker):
    lose_worker()
    orders.repartition(40, F.rand()).write.parquet("salted")
    assert len(list((tmp_path / "salted").glob("*.parquet"))) == 40 and rows(spark.read.parquet("salted")) == ROWS
    assert ONE_HOST not in spark.log.read()
    assert orders.select("id").repartition(40, F.col("k") % 4).rdd.map(lambda row: row.id).sum() == sum(TOTALS.values())
    assert_only_single_tasks(spark)


def test_a_function_outlives_its_worker_and_counts_once(spark, orders, cluster, tmp_path, lose_worker):
    kill, seen = kill_worker_once(tmp_path, pids(cluster)), spark.sparkContext.accumulator(0)

    @F.pandas_udf("long")
    def same(numbers):
        seen.add(len(numbers))
        kill()
        return numbers

    assert dict(rows(orders.select("k", same("id").alias("n")).groupBy("k").sum("n"))) == TOTALS and seen.value == len(ROWS)


def test_a_function_whose_module_workers_lack_runs_here_above_their_stages(spark, orders, cluster, tmp_path, monkeypatch):
    (tmp_path / "only_here.py").write_text("def negate(number):\n    return -number\n")
    monkeypatch.syspath_prepend(tmp_path)
    import only_here
    totals = orders.groupBy("k").agg(F.sum("id").alias("n")).select("k", F.udf(only_here.negate, "long")("n"))
    for frame in (totals, totals.join(orders.select("k").distinct(), "k")):
        assert dict(rows(frame)) == {key: -total for key, total in TOTALS.items()}
    warnings = spark.log.read()
    assert warnings.count(ONE_HOST) == 1 and "only_here" in warnings and "--py-files" in warnings
    assert "SUCCEEDED" in [job["status"] for job in cluster.get(f"/api/v1/applications/{spark.sparkContext.applicationId}/jobs")]


@pytest.mark.parametrize("settings", [{"spark.executorEnv.TOKEN": "here", "spark.lake.sendKeysInClear": "false"}])
@pytest.mark.parametrize("name", ["OF_PROGRAM", "TOKEN", "notes.txt", "orders"])
def test_a_function_that_needs_the_variables_or_the_folder_of_its_program_runs_there(spark, orders, tmp_path, name):
    def use(_):
        if name == "notes.txt":
            pathlib.Path(name).touch()
            return "here"
        if name == "orders":
            return "here" if os.path.exists(name) else "missing"
        return os.getenv(name, "default")

    assert rows(orders.where("id = 1").select(F.udf(use)("id"))) == [("here",)]
    assert name in spark.log.read() and (tmp_path / "notes.txt").exists() == (name == "notes.txt")


@pytest.mark.parametrize("call", ["open", "glob", "configparser", "sqlite3"])
def test_a_function_misses_no_file_of_its_program(spark, orders, tmp_path, call):
    def finds(_):
        calls = {"open": open, "glob": lambda _: glob.glob("*.ini"), "configparser": configparser.ConfigParser().read,
                 "sqlite3": lambda name: sqlite3.connect(f"file:{name}?mode=ro", uri=True)}
        try:
            return bool(calls[call]("rates.ini"))
        except FileNotFoundError:
            return False

    (tmp_path / "rates.ini").write_text("[rates]")
    assert rows(orders.where("id = 1").select(F.udf(finds, "boolean")("id"))) == [(True,)]
    assert ONE_HOST in spark.log.read()


def test_rdds_have_real_partitions_and_shuffles(spark, orders, cluster, tmp_path, lose_worker, monkeypatch):
    monkeypatch.setenv("LATE", "set")
    assert orders.rdd.map(lambda _: os.getenv("LATE")).first() == "set"
    sizes = orders.repartition(4).rdd.mapPartitionsWithIndex(lambda index, part: [(index, len(list(part)), os.getppid())]).collect()
    assert [size[0] for size in sizes] == [0, 1, 2, 3] and min(size[1] for size in sizes) > 1000 and {size[2] for size in sizes} == pids(cluster)
    pairs, kill = orders.rdd.map(lambda row: (f"k{row.k}", row.id)), kill_worker_once(tmp_path, pids(cluster))
    totals = pairs.reduceByKey(lambda one, other: one + other, 3)
    expected = [(f"k{key}", total) for key, total in TOTALS.items()]
    assert rows(totals.toDF(["k", "total"])) == expected
    assert totals.join(spark.sparkContext.parallelize([("k1", "x"), ("k9", "y")])).collect() == [("k1", (TOTALS[1], "x"))]
    numbers = pairs.values().cache()
    assert (numbers.count(), numbers.max(), numbers.top(2), numbers.reduce(min)) == (6000, 5999, [5999, 5998], 0)
    assert sorted(totals.map(lambda pair: kill() or pair).collect()) == expected
    seen = spark.sparkContext.accumulator(0)
    orders.foreachPartition(lambda part: seen.add(len(list(part))))
    assert seen.value == len(ROWS)


def test_the_types_of_an_rdd_are_those_of_all_its_items(spark, orders):
    calls = spark.sparkContext.accumulator(0)
    mixed = orders.rdd.map(lambda row: calls.add(1) or (row.id, "late" if row.id == 5999 else 1)).toDF(["id", "v"])
    assert mixed.dtypes == [("id", "bigint"), ("v", "string")] and rows(mixed.groupBy("v").count()) == [("1", 5999), ("late", 1)]
    assert calls.value == len(ROWS)
    sparse = orders.rdd.map(lambda row: {"id": row.id, **({"tags": [0.5]} if row.id == 5999 else {})}).toDF()
    assert rows(sparse.where("id > 5997")) == [(5998, None), (5999, [0.5])]
    with pytest.raises(Exception, match="2.7"):
        orders.rdd.map(lambda _: (2.7,)).toDF("n long").collect()


def test_workers_number_the_items_of_an_rdd(orders):
    numbers = orders.rdd.map(lambda row: row.id)
    indexed = numbers.zipWithIndex()
    assert indexed.values().collect() == sorted(indexed.keys().collect()) == list(range(6000))
    assert numbers.repartition(9).zipWithIndex().values().collect() == list(range(6000))
    assert len(set(numbers.zipWithUniqueId().values().collect())) == 6000
    assert orders.orderBy(F.desc("id")).rdd.zipWithIndex().map(lambda pair: pair[0].id + pair[1]).countByValue() == {5999: 6000}
    orders.write.save("orders", "delta", "append")
    assert indexed.values().collect() == list(range(indexed.count()))
    assert_only_single_tasks(orders.sparkSession)


def test_the_lines_of_one_file_have_their_numbers(spark, tmp_path):
    # The size is odd, so the last piece is the largest.
    (tmp_path / "lines.txt").write_text("".join(f"{number:0200}\n" for number in range(60_001)))
    lines = spark.read.text("lines.txt").rdd
    assert lines.getNumPartitions() > 1
    assert lines.zipWithIndex().map(lambda pair: int(pair[0].value) - pair[1]).countByValue() == {0: 60_001}


def test_an_rdd_with_two_columns_of_one_name_runs_on_workers(orders, cluster):
    joined = orders.alias("a").join(orders.alias("b"), F.col("a.id") == F.col("b.id") + 1)
    found = joined.rdd.map(lambda row: (row[0] - row[3], tuple(row.__fields__), os.getppid())).distinct().collect()
    assert {item[:2] for item in found} == {(1, ("id", "k", "s") * 2)} and {item[2] for item in found} <= pids(cluster)


def test_a_global_view_keeps_the_items_of_an_rdd(spark, orders):
    calls = spark.sparkContext.accumulator(0)
    orders.orderBy("id").rdd.map(lambda row: calls.add(1) or (row.id,)).toDF(["n"]).createOrReplaceGlobalTempView("numbers")
    gc.collect()
    assert [row.n for row in spark.table("global_temp.numbers").collect()] == list(range(6000)) and calls.value == 6000
    orders.coalesce(1).rdd.map(lambda row: (row.id, row.s * 2000)).toDF().write.parquet("one")
    assert [pq.read_metadata(file).num_rows for file in pathlib.Path("one").glob("*.parquet")] == [6000]
    assert_only_single_tasks(spark)


def test_large_files_of_an_rdd_are_reported(spark, tmp_path):
    for name in ("lines.txt", "odd [1].gz"):
        (tmp_path / name).write_text("a\nb\n")
    with pytest.warns(UserWarning, match=ONE_HOST):
        assert spark.sparkContext.binaryFiles("odd*").values().collect() == [b"a\nb\n"]
        assert spark.sparkContext.textFile("lines.txt").collect() == ["a", "b"]

    def page():
        with urllib.request.urlopen(spark.sparkContext.uiWebUrl) as answer:
            return answer.read().decode()

    processes.wait_for("the reason on the run's page", lambda: "ran on one host: the program itself reads the files of an RDD" in page())


def test_a_view_that_is_replaced_loses_its_partitions(spark, orders):
    orders.coalesce(1).createTempView("v")
    orders.createTempView("all_orders")
    assert spark.table("v").rdd.getNumPartitions() == 1
    spark.sql("CREATE OR REPLACE TEMPORARY VIEW v AS SELECT * FROM all_orders")
    assert spark.table("v").rdd.getNumPartitions() > 1


def test_a_large_range_is_reported(spark):
    assert spark.range(10**9).limit(1).collect() == [(0,)] and ONE_HOST not in spark.log.read()
    total = spark.range(9_000_000).agg(F.max("id"))
    assert "one host, because workers do not read range()" in total._explain_string()
    assert rows(total) == [(8_999_999,)] and "range()" in spark.log.read()


def test_a_cache_keeps_its_rows_and_their_order_without_its_worker(spark, orders, tmp_path, lose_worker):
    cached = orders.withColumn("at", F.current_timestamp()).withColumn("m", F.create_map("s", "id")).cache()
    lose_worker()
    first = cached.collect()
    assert sorted(row[:3] for row in first) == ROWS and list(tmp_path.rglob("*.arrows"))
    for file in (tmp_path / "orders").glob("*.parquet"):
        file.unlink()
    assert rows(cached.select("id", "at")) == sorted((row.id, row.at) for row in first)
    drawn = cached.select("id", F.rand(7).alias("r"))
    assert rows(drawn) == rows(drawn) and rows(drawn.select("r")) == rows(spark.range(0, 6000, 1, 1).select(F.rand(7)))
    assert_only_single_tasks(spark)


@pytest.mark.parametrize("width", [400, 8000])
def test_local_rows_join_a_query_on_workers(spark, orders, cluster, width):
    local = spark.range(6000).select("id", F.rpad(F.col("id").cast("string"), width, "x").alias("wide"), F.current_timestamp()).cache()
    joined = orders.join(local, "id").agg(F.sum(F.length("wide")), F.udf(lambda _: os.getppid(), "int")(F.max("k"))).first()
    assert joined[0] == 6000 * width and joined[1] in pids(cluster)


@pytest.mark.parametrize("kind", ["parquet", "csv", "json"])
def test_tasks_write_files_and_infer_their_schema(spark, orders, tmp_path, lose_worker, kind):
    options = {"header": True} if kind == "csv" else {}
    lose_worker()
    orders.repartition(40).write.save("out", kind, **options)
    assert len(os.listdir(tmp_path / "out")) == 41
    assert sorted(tuple(row.values()) for row in ds.dataset(tmp_path / "out", format=kind).to_table().to_pylist()) == ROWS
    assert rows(spark.read.load("out", kind, **options, inferSchema=bool(options) or None)) == ROWS


def test_writes_of_tasks_keep_modes_partitions_and_order(spark, orders, tmp_path):
    failing = orders.withColumn("s", F.when(F.col("id") == 5999, F.raise_error("no")).otherwise(F.col("s")))
    with pytest.raises(Exception, match="no"):
        failing.write.parquet("out")
    orders.orderBy(F.desc("id")).write.partitionBy("k").parquet("out")
    assert pq.read_table(tmp_path / "out/k=3")["id"].to_pylist() == list(range(3, 6000, 7))[::-1]
    assert_only_single_tasks(spark)
    with pytest.raises(Exception, match="no"):
        failing.write.parquet("out", "overwrite")
    orders.where("id IN (1, 5993)").write.option("partitionOverwriteMode", "dynamic").parquet("out", "overwrite", "k")
    assert dict(rows(spark.read.parquet("out").groupBy("k").sum("id"))) == {**TOTALS, 1: 5994}
    for name, frame, count in (("one", orders.coalesce(1), 6000), ("none", orders.where("length(s) > 9"), 0)):
        frame.write.parquet(name)
        assert [pq.read_table(file).shape for file in (tmp_path / name).glob("*.parquet")] == [(count, 3)]
    assert_only_single_tasks(spark)


def test_tasks_read_and_write_a_database(spark, orders, cluster, lose_worker):
    with tempfile.TemporaryDirectory() as folder, processes.Postgres(pathlib.Path(folder) / "server") as server:
        url, account = f"jdbc:postgresql://127.0.0.1:{server.port}/postgres", {"user": "lake", "password": uuid.uuid4().hex}
        lose_worker()
        orders.write.jdbc(url, "orders", properties=account)
        assert server.sql("ANALYZE orders; SELECT count(*), count(DISTINCT id) FROM orders") == "6000|6000"
        assert rows(spark.read.jdbc(url, "orders", "id", 0, 6000, 3, properties=account)) == ROWS
        assert ONE_HOST not in spark.log.read()
        server.sql("CREATE USER clerk; GRANT INSERT ON orders TO clerk")
        orders.write.jdbc(url, "orders", "append", {"user": "clerk"})
        assert "no staging table" in spark.log.read() and server.sql("SELECT count(*) FROM orders") == "12000"
        assert server.sql("SELECT tablename FROM pg_tables WHERE schemaname = 'public'") == "orders"
    assert subprocess.run(["grep", "-rqs", account["password"], cluster.folder]).returncode != 0


@pytest.mark.parametrize("settings", [{}, {"spark.lake.clusterAbove": "1g"}], ids=["workers", "program"])
def test_a_table_of_a_database_is_replaced_by_rows_that_were_read_from_it(spark):
    with tempfile.TemporaryDirectory() as folder, processes.Postgres(pathlib.Path(folder) / "server") as server:
        url, account = f"jdbc:postgresql://127.0.0.1:{server.port}/postgres", {"user": "lake"}
        server.sql("CREATE TABLE t AS SELECT generate_series(0, 99) AS id; ANALYZE t")
        spark.read.jdbc(url, "t", properties=account).createTempView("v")
        steps = [("true", lambda frame: frame), ("false", lambda frame: frame), ("true", lambda frame: frame.cache()),
                 ("true", lambda frame: frame.mapInPandas(lambda batches: batches, frame.schema))]
        for first, (truncates, step) in enumerate(steps, 1):
            kept = step(spark.read.jdbc(url, "t", "id", 0, 100, 2, properties=account).where(f"id >= {first}"))
            with concurrent.futures.ThreadPoolExecutor() as threads:
                try:
                    threads.submit(kept.write.option("truncate", truncates).jdbc, url, "t", "overwrite", account).result(60)
                finally:
                    spark.interruptAll()
            assert server.sql("ANALYZE t; SELECT min(id), count(*) FROM t") == f"{first}|{100 - first}"
            assert spark.table("v").count() == 100 - first


@pytest.mark.parametrize("settings", [{}, {"spark.lake.clusterAbove": "1g"}], ids=["workers", "program"])
def test_a_function_passes_its_objects_on_workers_and_runs_once(spark, orders):
    seen = spark.sparkContext.accumulator(0)
    digits, count = F.udf(lambda number: seen.add(1) or list(str(number))), F.udf(lambda items: len(items), "int")
    listed = orders.withColumn("digits", digits("id"))
    found = listed.where("k = 0").select("id", count("digits")).union(listed.where("k <> 0").select("id", count("digits")))
    assert rows(found) == [(row[0], len(str(row[0]))) for row in ROWS] and seen.value == len(ROWS)


@pytest.mark.parametrize("settings", [{}, {"spark.lake.clusterAbove": "1g"}], ids=["workers", "program"])
def test_a_merge_calls_the_functions_of_its_source_once(spark, orders):
    from delta.tables import DeltaTable

    seen = spark.sparkContext.accumulator(0)

    def count_batches(batches):
        for batch in batches:
            seen.add(len(batch))
            yield batch

    spark.sql(f"ALTER TABLE delta.`{os.path.abspath('orders')}` SET TBLPROPERTIES ('lake.sensitive' = 's')")
    orders = spark.read.load("orders", "delta")
    is_kept = F.udf(lambda number: seen.add(1) or number < 4000, "boolean")
    for source, count in ((orders.mapInPandas(count_batches, orders.schema), 6000), (orders.where(is_kept("id")), 4000)):
        spark.createDataFrame([(1, 0, "old")], orders.schema).write.save(f"target-{count}", "delta")
        target, before = DeltaTable.forPath(spark, f"target-{count}"), seen.value
        target.alias("t").merge(source.alias("s"), F.col("t.id") == source.id).whenMatchedUpdateAll().whenNotMatchedInsertAll().execute()
        assert seen.value - before == 6000 and rows(target.toDF()) == ROWS[:count]
        assert target.history(1).first().operationMetrics["numSourceRows"] == str(count)
    assert target.detail().first().properties["lake.sensitive"] == "s"


def test_a_function_over_a_large_file_that_cannot_be_divided_is_reported(spark):
    with gzip.open("lines.txt.gz", "wb", compresslevel=0) as file:
        file.write((b"x" * 2**20 + b"\n") * 65)
    assert "but one task calls a Python function" in spark.read.text("lines.txt.gz").select(F.udf(len)("value"))._explain_string()


def test_workers_optimize(spark, orders, tmp_path, lose_worker):
    lose_worker()
    assert spark.sql(f"OPTIMIZE delta.`{tmp_path}/orders` ZORDER BY (k, id)").first().metrics.numFilesRemoved == 4
    assert rows(orders) == ROWS
    assert_only_single_tasks(spark)


def test_row_ids_and_random_values_are_the_same_in_each_action(spark, orders, lose_worker):
    drawn = orders.where("k > 0").withColumn("n", F.monotonically_increasing_id()).withColumn("r", F.rand()).withColumn("u", F.expr("uuid()"))
    parts = [rows(part) for part in orders.randomSplit([0.25, 0.75])]
    assert sorted(parts[0] + parts[1]) == ROWS and 1300 < len(parts[0]) < 1700
    assert 0.9 < statistics.stdev(row[0] for row in orders.select(F.randn()).collect()) < 1.1
    assert "SortExec" not in drawn._explain_string()
    # Before the loss, after which one core may be all that is left.
    drawn.write.save("spread", "delta")
    assert len(spark.read.load("spread", "delta").inputFiles()) > 1
    lose_worker()
    drawn.write.save("drawn", "delta")
    found = rows(spark.read.load("drawn", "delta"))
    assert found == rows(drawn) and rows(drawn.where("n = 4000")) == [found[4000]]
    assert [row[3] for row in found] == list(range(len(found))) and 0.47 < statistics.mean(row[4] for row in found) < 0.53
    assert collections.Counter(uuid.UUID(value).version for value in {row[5] for row in found}) == {4: len(found)}


@pytest.mark.parametrize("shuffle", [lambda frame: frame.groupBy(F.upper("s").alias("s")).agg(F.collect_list("k")),
                                     lambda frame: frame.join(frame.select("id"), "id"),
                                     lambda frame: frame.where("id < 3000").union(frame.where("id < 3000"))], ids=["groups", "join", "union"])
def test_all_tasks_draw_random_values_after_a_shuffle(spark, orders, lose_worker, shuffle):
    shuffled = shuffle(orders).withColumn("at", F.current_timestamp()).withColumn("bad", F.expr("cast(s AS int)"))
    drawn = shuffled.select("s", F.expr("uuid()").alias("u"), F.randn().alias("n")).withColumn("r", F.rand())
    plan = drawn._explain_string()
    assert "SortPreservingMergeExec" not in plan and plan.count("SortExec") == 1
    lose_worker()
    drawn.write.save("drawn", "delta")
    found = rows(spark.read.load("drawn", "delta"))
    assert found == rows(drawn) and rows(drawn.select("u")) == sorted({row[1:2] for row in found}) and len(found) == 6000
    parts = [rows(part.select("s")) for part in shuffled.randomSplit([0.25, 0.75])]
    assert sorted(parts[0] + parts[1]) == [row[:1] for row in found] and 1300 < len(parts[0]) < 1700


def test_a_split_has_the_same_rows_beside_the_rows_of_a_function(orders):
    part = orders.randomSplit([0.5, 0.5])[0]
    nothing = orders.where("id < 0").mapInArrow(lambda batches: batches, orders.schema)
    assert rows(nothing.union(part)) == rows(part)


def test_the_seed_of_python_fixes_a_split(spark, orders):
    def split():
        random.seed(7)
        return rows(orders.randomSplit([0.5, 0.5])[0])

    try:
        assert split() == split()
    finally:
        random.seed()
    assert_only_single_tasks(spark)


def test_a_step_in_one_task_is_reported(spark, orders):
    ranked = orders.selectExpr("sum(id) OVER (ORDER BY id) AS total")
    assert all("but one task gets all rows" in frame._explain_string() for frame in (ranked, orders.select("id").union(ranked)))
    assert rows(ranked) == rows(ranked) and spark.log.read().count("one task gets all rows") == 1
    orders.orderBy("s").write.parquet("sorted")
    assert "one task writes sorted rows" in spark.log.read()
    orders.repartition(40).sortWithinPartitions("s").drop("s").write.parquet("dropped")
    assert "one task merges sorted rows" in spark.log.read()
    orders.repartitionByRange(40, "k").write.parquet("ranges")
    assert "repartitionByRange" in spark.log.read()


def test_a_stream_with_state_merges_its_batches_on_workers(spark, orders, lose_worker):
    def merge(batch, _):
        batch.createOrReplaceTempView("batch")
        batch.sparkSession.sql("MERGE INTO firsts t USING batch b ON t.id = b.id WHEN NOT MATCHED THEN INSERT *")

    spark.sql("CREATE TABLE firsts (id long, k long, s string) USING delta")
    lose_worker()
    firsts = spark.readStream.option("maxFilesPerTrigger", 2).load("orders", "delta").dropDuplicates(["k"])
    firsts.writeStream.foreachBatch(merge).trigger(availableNow=True).start(checkpointLocation="checkpoint").awaitTermination()
    found = rows(spark.table("firsts"))
    assert sorted(row[1] for row in found) == list(range(7)) and set(found) <= set(ROWS[:3000])


def test_tasks_write_the_files_of_a_stream(spark, orders, lose_worker):
    lose_worker()
    writer = spark.readStream.option("maxFilesPerTrigger", 2).load("orders", "delta").writeStream.trigger(availableNow=True)
    writer.start("out", "parquet", partitionBy="k", checkpointLocation="checkpoint").awaitTermination()
    assert rows(spark.read.parquet("out").select("id", "k", "s")) == ROWS


def test_functions_run_only_on_workers_with_python(spark, orders, cluster, monkeypatch):
    with_python = pids(cluster)
    monkeypatch.setattr(cluster, "worker_options", cluster.worker_options[:2])
    plain = cluster.start_worker()
    try:
        cluster.wait_for_workers(3)
        assert set(orders.repartition(9).rdd.map(lambda _: os.getppid()).collect()) == with_python
    finally:
        plain.stop()


def test_a_token_that_grants_limit_runs_no_function_on_workers(submit, run, tmp_path):
    program = """
        import os
        from pyspark.sql import SparkSession, functions as F
        print(SparkSession.builder.getOrCreate().read.text("job.py").select(F.udf(lambda _: os.getppid())("value")).first()[0])
    """
    with processes.Cluster(tmp_path / "secure", workers=0, memory="1g", master_options=["--security", "required"],
                           worker_options=["--allow-local", tmp_path, "--python", sys.executable, "--token-file", tmp_path / "worker"],
                           programs=PROGRAMS) as secure:
        tokens = functools.partial(run, PROGRAMS / "lake-submit", "token", env={"LAKE_MASTER": secure.url})
        (tmp_path / "worker").write_text(tokens("create", "--role", "worker").stdout)
        secure.start_worker()
        secure.wait_for_workers(1)
        (tmp_path / "shop.token").write_text(tokens("create", "--role", "submit", "--name", "shop").stdout)
        words = ["--master", secure.url, "--token-file", "shop.token", "--conf", "spark.lake.clusterAbove=0", program]
        assert int(submit(*words).stdout) in pids(secure)
        assert tokens("grant", "write", "s3://lake/shop", "--to", "shop").returncode == 0
        done = submit(*words)
        assert int(done.stdout) not in pids(secure) and "may run no program" in done.stderr


def test_workers_run_the_writes_of_a_shared_gateway(cluster, tmp_path, shared_warehouse, lose_worker):
    from pyspark.sql.connect.session import SparkSession as ConnectSession

    with processes.Gateway(tmp_path, shared_warehouse, "--master", cluster.url, "--cluster-above", 0, programs=PROGRAMS) as gateway:
        session = ConnectSession.builder.remote(f"sc://{gateway.ports['connect']}").create()
        session.sql("CREATE TABLE a AS SELECT id, id AS n FROM range(10)")
        lose_worker()
        for statement in ("CREATE TABLE b AS SELECT * FROM a WHERE id < 3", "INSERT INTO b SELECT * FROM a WHERE id = 9",
                          "UPDATE b SET n = -1 WHERE id = 1", "DELETE FROM b WHERE id = 2",
                          "MERGE INTO b USING a ON a.id = b.id WHEN NOT MATCHED AND a.id = 5 THEN INSERT *"):
            session.sql(statement)
        assert rows(session.table("b")) == [(0, 0), (1, -1), (5, 5), (9, 9)]
        session.stop()
    assert ONE_HOST not in (tmp_path / "gateway.log").read_text()
