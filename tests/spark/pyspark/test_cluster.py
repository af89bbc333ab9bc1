"""A program with a master and with S3: its application, what workers run, and what they cannot."""
import http.client
import http.server
import json
import subprocess
import threading
import urllib.request

import processes
import pytest
from conftest import PROGRAMS

SECRET = "secret-of-the-program"


@pytest.fixture(scope="module")
def folders(tmp_path_factory):
    """Workers may use `shared` and `apart`. Where a test may mount, they have a disk of their own at `apart`."""
    return {name: tmp_path_factory.mktemp(name) for name in ("shared", "apart")}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory, folders):
    mount = ["unshare", "-rm", "sh", "-c", 'mount -t tmpfs none "$0" && exec "$@"', folders["apart"]]
    can_mount = subprocess.run([*mount, "true"], capture_output=True).returncode == 0
    options = ["--allow-local", ",".join(map(str, folders.values()))]
    with processes.Cluster(tmp_path_factory.mktemp("cluster"), workers=1, cores=2, memory="1g", worker_options=options,
                           wrap=lambda _, command: [*mount, *command] if can_mount else command, programs=PROGRAMS) as started:
        started.has_own_disk = can_mount
        yield started


@pytest.fixture
def connect(cluster, tmp_path, monkeypatch):
    """Starts a program on the cluster, for which every scan is large."""
    from pyspark.sql import SparkSession

    monkeypatch.chdir(tmp_path)
    sessions = []

    def start(**settings):
        builder = SparkSession.builder.master(cluster.url.replace("lake:", "spark:")).appName("orders")
        sessions.append(builder.config(map={"spark.lake.clusterAbove": "0", **settings}).getOrCreate())
        return sessions[-1]

    yield start
    for session in sessions:
        session.stop()


@pytest.fixture
def s3(tmp_path):
    """The address of a store with the bucket `lake`."""
    (tmp_path / "s3/lake").mkdir(parents=True)
    server = processes.Daemon([PROGRAMS / "s3-server", "--access-key", "key", "--secret-key", SECRET, tmp_path / "s3"], tmp_path / "s3.log")
    yield server.listening("s3")["s3"]
    server.stop()


def read_orders(spark, folder):
    folder.mkdir()
    for part in range(2):
        (folder / f"{part}.csv").write_text("".join(f"{number},a {number % 2}%\n" for number in range(part * 50, part * 50 + 50)))
    return spark.read.csv(str(folder), schema="id int, shop string")


def totals(spark, table):
    return tuple(spark.read.format("delta").load(str(table)).selectExpr("count(*)", "sum(id)").first())


def queries(cluster, spark):
    """How many queries the workers have finished."""
    jobs = cluster.get(f"/api/v1/applications/{spark.sparkContext.applicationId}/jobs")
    return sum(job["status"] == "SUCCEEDED" for job in jobs)


def test_scans_of_files_writes_and_merges_run_on_workers(connect, cluster, folders, capfd, monkeypatch, tmp_path):
    monkeypatch.setenv("LAKE_OPENLINEAGE_FILE", str(tmp_path / "lineage"))
    spark, source, table = connect(), folders["shared"] / "in", folders["shared"] / "orders"
    orders = read_orders(spark, source)
    merge = f"""MERGE INTO delta.`{table}` t USING (SELECT CAST(id AS INT) AS id, 'new' AS shop FROM range(99, 101)) s ON t.id = s.id
                WHEN MATCHED THEN UPDATE SET * WHEN NOT MATCHED THEN INSERT *"""
    for statement in (orders.groupBy("shop").count().collect, lambda: orders.write.format("delta").partitionBy("shop").save(str(table)),
                      lambda: spark.sql(merge), lambda: orders.write.parquet(str(folders["shared"] / "plain"))):
        before = queries(cluster, spark)
        statement()
        processes.wait_for("a query on the workers", lambda before=before: queries(cluster, spark) > before, 10)
    assert totals(spark, table) == (101, 5050)
    # Without a column of the series in the plan.
    before = queries(cluster, spark)
    assert orders.crossJoin(spark.range(7)).count() == 700
    processes.wait_for("a query on the workers", lambda: queries(cluster, spark) > before, 10)
    application = spark.sparkContext.applicationId
    assert spark.sparkContext.uiWebUrl == f"http://{cluster.http}/applications/{application}"
    spark.stop()
    assert cluster.ended(application)["state"] == "FINISHED" and "WARN" not in capfd.readouterr().err
    start, end = map(json.loads, (tmp_path / "lineage").read_text().splitlines())
    assert (start["eventType"], end["eventType"], end["job"]["name"]) == ("START", "COMPLETE", "orders")
    assert {found["name"] for found in end["inputs"]} == {str(source), str(table)}
    assert {found["name"] for found in end["outputs"]} == {str(table), str(folders["shared"] / "plain")}
    edges = [(edge["from"], edge["to"]) for edge in cluster.get("/api/v1/lineage")["edges"] if edge["app_id"] == application]
    assert sorted(edges) == sorted((source.as_uri(), output.as_uri()) for output in (table, folders["shared"] / "plain"))


def test_paths_that_workers_may_not_open_are_used_by_the_program(connect, tmp_path, capfd):
    spark = connect()
    read_orders(spark, tmp_path / "in").write.format("delta").save("orders")
    assert totals(spark, "orders") == (100, 4950)
    assert capfd.readouterr().err.count("the workers could not run it") == 1


def test_files_on_a_workers_own_disk_are_never_committed(connect, cluster, folders, capfd):
    if not cluster.has_own_disk:
        pytest.skip("this user cannot make a mount namespace")
    spark, table = connect(), folders["apart"] / "orders"
    read_orders(spark, folders["shared"] / "more").write.format("delta").save(str(table))
    assert totals(spark, table) == (100, 4950)
    assert "that this host does not have" in capfd.readouterr().err


@pytest.mark.parametrize("sends_keys", [False, True])
def test_keys_go_to_workers_in_clear_only_on_request_and_into_no_file(connect, cluster, s3, capfd, sends_keys):
    spark = connect(**{"spark.lake.sendKeysInClear": sends_keys, "spark.sql.warehouse.dir": "s3a://lake/warehouse",
                       "spark.hadoop.fs.s3a.endpoint": s3, "fs.s3a.connection.ssl.enabled": "false",
                       "spark.hadoop.fs.s3a.access.key": "other", "spark.hadoop.fs.s3a.secret.key": "wrong"})
    spark.conf.set("fs.s3a.bucket.lake.access.key", "key")
    spark.sparkContext._jsc.hadoopConfiguration().set("fs.s3a.bucket.lake.secret.key", SECRET)
    spark.range(100).write.format("delta").saveAsTable("numbers")
    spark.table("numbers").write.format("delta").save("s3a://lake/copy")
    assert totals(spark, "s3a://lake/copy") == (100, 4950)
    assert (queries(cluster, spark) > 0) == sends_keys
    spark.conf.set("fs.s3a.encryption.algorithm", "SSE-C")
    with pytest.raises(Exception, match=r"fs\.s3a\.encryption\.algorithm"):
        spark.range(1).write.format("delta").mode("append").save("s3a://lake/copy")
    spark.stop()
    log = capfd.readouterr().err
    assert ("sendKeysInClear" in log) != sends_keys and SECRET not in log
    assert subprocess.run(["grep", "-rqs", SECRET, cluster.folder, "s3"]).returncode != 0


@pytest.fixture
def recorded_s3(s3):
    """The address of a proxy before the store, and the session token of each data file that is put through it."""
    tokens = []

    class Proxy(http.server.BaseHTTPRequestHandler):
        def forward(self):
            if self.command == "PUT" and ".parquet" in self.path:
                tokens.append(self.headers["x-amz-security-token"])
            store = http.client.HTTPConnection(s3)
            store.request(self.command, self.path, self.rfile.read(int(self.headers["content-length"] or 0)), dict(self.headers))
            answer = store.getresponse()
            self.send_response_only(answer.status)
            for name, value in answer.getheaders():
                if name.lower() != "transfer-encoding":
                    self.send_header(name, value)
            self.end_headers()
            self.wfile.write(answer.read())

        do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = forward

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy) as server:
        threading.Thread(target=server.serve_forever, args=[0.02], daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}", tokens
        server.shutdown()


@pytest.mark.parametrize(("sends_keys", "token"), [(True, "of-program"), (False, "of-worker")])
def test_workers_send_the_session_token_of_the_keys_that_they_use(connect, recorded_s3, tmp_path, capfd, sends_keys, token):
    endpoint, tokens = recorded_s3
    keys = {"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": SECRET, "AWS_SESSION_TOKEN": "of-worker"}
    with processes.Cluster(tmp_path / "cluster", workers=1, memory="1g", environment=keys, programs=PROGRAMS) as cluster:
        spark = connect(**{"spark.master": cluster.url, "spark.lake.sendKeysInClear": sends_keys, "fs.s3a.endpoint": endpoint,
                           "fs.s3a.access.key": "key", "fs.s3a.secret.key": SECRET, "fs.s3a.session.token": "of-program"})
        read_orders(spark, tmp_path / "in").write.format("delta").save("s3a://lake/orders")
        spark.stop()
    assert set(tokens) == {token} and "WARN" not in capfd.readouterr().err


def test_cluster_mode_needs_a_worker_with_python(cluster, submit):
    done = submit("--master", cluster.url, "--deploy-mode", "cluster", "print(1)\n")
    assert done.returncode == 2 and "--python" in done.stderr


def test_namesakes_run_at_once_and_end_by_exit_code_or_kill(connect, cluster, submit):
    spark = connect()
    done = submit("--master", cluster.url, "--name", "orders", """
        import sys
        from pyspark.sql import SparkSession
        print(SparkSession.builder.getOrCreate().sparkContext.applicationId)
        sys.exit(3)
    """)
    assert done.returncode == 3, done.stderr
    status = cluster.ended(done.stdout.strip())
    assert status["state"] == "FAILED" and "exit code 3" in json.dumps(status)
    with urllib.request.urlopen(f"http://{cluster.http}/applications/{done.stdout.strip()}") as answer:
        page = answer.read().decode()
    assert "exit code 3" in page and 'id="queries"' in page and 'id="steps"' not in page
    cluster.cancel(spark.sparkContext.applicationId)
    assert cluster.ended(spark.sparkContext.applicationId)["state"] == "KILLED"
    with pytest.raises(Exception, match="killed on request"):
        spark.range(1).collect()


def test_workers_follow_the_layout_that_a_writer_asks_for(cluster, connect, folders):
    spark, table = connect(), folders["shared"] / "layout"
    orders = read_orders(spark, folders["shared"] / "layout_in")
    orders.repartition(3).write.save(str(table), "delta", maxRecordsPerFile=10, compression="gzip")
    assert queries(cluster, spark) == 1 and len(list(table.glob("*.gz.parquet"))) >= 10
    assert totals(spark, table) == (100, 4950)


def test_partitions_that_a_program_sets_decide_about_tasks(connect, tmp_path):
    def files(rows, name):
        rows.write.save(str(tmp_path / name), "delta")
        assert totals(spark, tmp_path / name) == (40_000, sum(range(40_000)))
        return len(list((tmp_path / name).glob("*.parquet")))

    with processes.Cluster(tmp_path / "two", memory="1g", worker_options=["--allow-local", tmp_path], programs=PROGRAMS) as two:
        spark = connect(**{"spark.master": two.url.replace("lake:", "spark:")})
        # Many columns and some noise make a table large enough for stages.
        padding = [f"s{number}" for number in range(40)]
        columns = ["id", "sha2(string(id), 512) AS noise", *[f"'' AS {name}" for name in padding]]
        spark.range(40_000).selectExpr(*columns).repartition(2).write.save(str(tmp_path / "wide"), "delta")
        rows = spark.read.load(str(tmp_path / "wide"), "delta").selectExpr("id", f"concat({', '.join(padding)}) AS s")
        assert files(rows.repartition(9), "nine") == 9
        spark.conf.set("spark.sql.shuffle.partitions", 100)
        assert files(rows.distinct(), "coalesced") == 2
        spark.conf.set("spark.sql.shuffle.partitions", 5)
        spark.conf.set("spark.sql.adaptive.enabled", False)
        assert files(rows.distinct(), "five") == 5
        spark.range(40_000).selectExpr(*columns, "sha2(string(-id), 512) AS more").repartition(4).write.save(str(tmp_path / "four"), "delta")
        rows = spark.read.load(str(tmp_path / "four"), "delta").selectExpr("id", f"concat({', '.join(padding)}) AS s")
        assert files(rows, "cores") == 2
        spark.conf.set("spark.sql.files.maxPartitionBytes", "1m")
        assert files(rows, "small") == 4
        spark.stop()


def test_models_are_fitted_and_asked_on_workers(connect, cluster, folders):
    from pyspark.ml import Pipeline
    from pyspark.ml.classification import RandomForestClassifier
    from pyspark.ml.feature import StandardScaler, StringIndexer, VectorAssembler

    spark = connect()
    orders = read_orders(spark, folders["shared"] / "examples").selectExpr("*", "id % 2 AS odd")
    stages = [StringIndexer(inputCol="shop", outputCol="label"), VectorAssembler(inputCols=["odd"], outputCol="raw"),
              StandardScaler(inputCol="raw", outputCol="features"), RandomForestClassifier(numTrees=2, seed=1)]
    assert Pipeline(stages=stages).fit(orders).transform(orders).where("prediction = label").count() == 100
    assert queries(cluster, spark) >= 6


def test_without_python_on_workers_only_the_function_runs_here_and_says_so(connect, cluster, folders, capfd):
    from pyspark.sql import functions as F

    spark = connect()
    shops = read_orders(spark, folders["shared"] / "shops").groupBy("shop").count().select(F.udf(str.upper)("shop"), "count")
    assert sorted(map(tuple, shops.collect())) == [("A 0%", 50), ("A 1%", 50)] and queries(cluster, spark) == 1
    assert "no --python" in shops._explain_string() and capfd.readouterr().err.count("no --python") == 1
    address = spark.sparkContext.uiWebUrl
    spark.stop()
    with urllib.request.urlopen(address) as page:
        assert "no --python" in page.read().decode()
