"""What holds for work on workers: the rights of its user, the memory and the end of its Python, and whole overwrites in S3."""
import concurrent.futures
import contextlib
import ctypes
import os
import pathlib
import signal
import subprocess
import sys
import textwrap

import processes
import pyarrow.compute as pc
import pyarrow.parquet as pq
import pytest
import test_workers
from conftest import ENVIRONMENT, PROGRAMS
from pyspark.sql import functions as F
from test_workers import ONE_HOST, ROWS, pids, rows

spark, orders, settings = test_workers.spark, test_workers.orders, test_workers.settings
pytestmark = test_workers.pytestmark
WORKER_MIB = 512
STAFF = [(1, "ann", "S1"), (2, "bob", "S2"), (3, "ann", "S3"), (4, "bob", "S4")]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """One worker with two cores, so that all functions meet in its memory and its processes."""
    folder = tmp_path_factory.mktemp("cluster")
    options = ["--allow-local", folder.parent, "--python", sys.executable]
    with processes.Cluster(folder, workers=1, cores=2, memory=f"{WORKER_MIB}m", worker_options=options, programs=PROGRAMS) as started:
        yield started


@pytest.fixture(scope="module")
def users(cluster, tmp_path_factory):
    """Sessions of root, ann and bob on a shared gateway. Of hr.staff, ann and bob see their own rows, and only bob sees `ssn`."""
    from pyspark.sql.connect.session import SparkSession

    folder = tmp_path_factory.mktemp("gateway")
    with (folder / "users").open("w") as file:
        for words in (["root", "--admin"], ["ann"], ["bob"]):
            processes.run([PROGRAMS / "lake", "gateway", "user", *words], input="right\n", stdout=file)
    options = ["--users", folder / "users", "--master", cluster.url, "--cluster-above", 0]
    with processes.Gateway(folder, tmp_path_factory.mktemp("warehouse"), *options, programs=PROGRAMS) as gateway:
        # PySpark 3 sends a `token` only with TLS.
        addresses = [f"sc://{gateway.ports['connect']}/;authorization=Bearer%20{name}:right" for name in ("root", "ann", "bob")]
        sessions = [SparkSession(address) for address in addresses]
        setup = f"""
            CREATE SCHEMA hr; CREATE SCHEMA own; GRANT ALL ON SCHEMA own TO ann, bob; GRANT payroll TO bob;
            CREATE TABLE hr.staff (id int, owner text, ssn text); INSERT INTO hr.staff VALUES {', '.join(map(str, STAFF))};
            CREATE TABLE hr.listed AS TABLE hr.staff; GRANT ALL ON hr.staff TO ann, bob; GRANT SELECT (id) ON hr.listed TO ann;
            CREATE POLICY mine ON hr.staff USING (owner = current_user); ALTER TABLE hr.staff ENABLE ROW LEVEL SECURITY;
            ALTER TABLE hr.staff ALTER COLUMN ssn SET MASK (CASE WHEN is_member('payroll') THEN ssn ELSE '*' END)"""
        processes.run(["psql", "-Xq", "-v", "ON_ERROR_STOP=1", f"postgresql://root:right@{gateway.ports['postgres']}/lake"], input=setup)
        yield sessions
        for session in sessions:
            session.stop()
    assert ONE_HOST not in (folder / "gateway.log").read_text()


def test_writes_on_workers_read_through_the_policies_and_masks_of_their_user(users, cluster):
    root, ann, bob = users
    merge = "MERGE INTO own.copy t USING hr.staff s ON t.id = s.id WHEN MATCHED THEN UPDATE SET * WHEN NOT MATCHED THEN INSERT *"
    for user, statement, expected in (
        (ann, "CREATE TABLE own.copy AS SELECT id, ssn FROM hr.staff", {1: "*", 3: "*"}),
        (bob, "INSERT INTO own.copy SELECT id, ssn FROM hr.staff", {1: "*", 2: "S2", 3: "*", 4: "S4"}),
        (ann, "UPDATE own.copy SET ssn = current_user() || (SELECT max(ssn) FROM hr.staff) WHERE id IN (SELECT id FROM hr.staff)",
         {1: "ann*", 2: "S2", 3: "ann*", 4: "S4"}),
        (ann, "DELETE FROM own.copy WHERE id IN (SELECT id FROM hr.staff WHERE id > 1 OR ssn = 'S1')", {1: "ann*", 2: "S2", 4: "S4"}),
        (ann, merge, {1: "*", 2: "S2", 3: "*", 4: "S4"}),
        (ann, "INSERT OVERWRITE own.copy SELECT id, ssn FROM hr.staff", {1: "*", 3: "*"}),
    ):
        with on_workers(cluster):
            user.sql(statement).collect()
        assert rows(root.table("own.copy")) == list(expected.items()), statement


def test_writes_without_a_grant_start_no_task(users, cluster):
    root, ann, _ = users
    with on_workers(cluster):
        ann.sql("CREATE TABLE own.ids AS SELECT id, '' AS ssn FROM hr.listed").collect()
    changes = ["INSERT INTO {} SELECT id, 'ann', ssn FROM own.ids", "UPDATE {} SET id = 9", "DELETE FROM {} WHERE id = 1",
               "MERGE INTO {} t USING own.ids s ON t.id = s.id WHEN MATCHED THEN DELETE"]
    before = ended_tasks(cluster)
    for statement in (
        *(change.format(table) for change in changes for table in ("hr.staff", "hr.listed")),
        "CREATE TABLE hr.more AS SELECT * FROM own.ids", "CREATE TABLE own.more AS SELECT * FROM hr.listed",
        "INSERT INTO own.ids SELECT id, ssn FROM hr.listed", "UPDATE own.ids SET ssn = (SELECT max(ssn) FROM hr.listed)",
        "DELETE FROM own.ids WHERE id IN (SELECT id FROM hr.listed WHERE ssn = 'S1')",
        "MERGE INTO own.ids t USING hr.listed s ON t.id = s.id WHEN MATCHED THEN UPDATE SET ssn = s.ssn",
    ):
        with pytest.raises(Exception, match="permission denied"):
            ann.sql(statement).collect()
        assert ended_tasks(cluster) == before, statement
    assert rows(root.table("hr.staff")) == rows(root.table("hr.listed")) == STAFF


def test_arrow_functions_and_table_functions_run_on_workers(spark, orders, cluster):
    class Twice:
        def eval(self, number):
            yield from [(number, os.getppid())] * 2

    (worker,) = pids(cluster)
    expected = [(row[0], worker) for row in ROWS]
    assert rows(orders.select("id", F.udf(lambda _: os.getppid(), "int", useArrow=True)("id"))) == expected
    orders.createTempView("orders")
    for uses_arrow in (False, True):
        spark.udtf.register("twice", F.udtf(Twice, returnType="n long, worker int", useArrow=uses_arrow))
        assert rows(spark.sql("SELECT n, worker FROM orders, LATERAL twice(id)")) == sorted(expected * 2)


@pytest.mark.skipif(not hasattr(F, "arrow_udtf"), reason="needs PySpark 4.1")
def test_functions_of_arrow_arrays_and_of_partitioned_tables_run_on_workers(spark, orders, cluster):
    @F.udtf(returnType="k long, total long, worker int")
    class Total:
        total = 0

        def eval(self, row):
            self.key, self.total = row.k, self.total + row.id

        def terminate(self):
            yield self.key, self.total, os.getppid()

    @F.arrow_udtf(returnType="id long")
    class Shifted:
        def eval(self, batch):
            yield batch.from_pydict({"id": pc.add(batch["id"], os.getppid())})

    (worker,) = pids(cluster)
    shift = F.arrow_udf(lambda numbers: pc.add(numbers, os.getppid()), "long")
    assert rows(orders.select(shift("id"))) == rows(Shifted(orders.asTable())) == [(row[0] + worker,) for row in ROWS]
    test_workers.assert_only_single_tasks(spark)
    assert rows(Total(orders.asTable().partitionBy("k"))) == [(*pair, worker) for pair in test_workers.TOTALS.items()]


@pytest.mark.parametrize(("crash", "cause"), [(lambda _: os._exit(3), "exit code 3"), (lambda _: ctypes.string_at(0), r"(?s)SIGSEGV.* in parse")],
                         ids=["exit", "segfault"])
def test_a_crash_fails_the_query_with_its_cause(orders, cluster, crash, cause):
    def parse(number):
        return crash(number)

    with pytest.raises(Exception, match="Python process of the function parse") as failure:
        call_once(orders, parse)
    assert pids(cluster) and rows(orders) == ROWS
    failure.match(cause)


def test_a_function_that_asks_for_more_than_its_worker_has_fails_and_names_the_limit(orders, cluster):
    with pytest.raises(Exception, match="MemoryError") as failure:
        call_once(orders, lambda _: len(b"x" * (2 * WORKER_MIB << 20)))
    assert pids(cluster) and rows(orders) == ROWS
    failure.match("--memory")


def test_functions_that_together_exceed_the_memory_of_their_worker_do_not_both_go_on(spark, orders, cluster, tmp_path):
    def hold(_):
        (tmp_path / f"running-{os.getpid()}").touch()
        sys.model = b"x" * (WORKER_MIB * 3 // 4 << 20)
        signal.pause()

    def has_one_ended():
        return not all(is_running(file.name.removeprefix("running-")) for file in tmp_path.glob("running-*"))

    with in_background(spark, orders.select(F.udf(hold)("id")).collect):
        processes.wait_for("two functions", lambda: len(list(tmp_path.glob("running-*"))) >= 2)
        processes.wait_for("the end of one of them", has_one_ended)
    assert rows(orders) == ROWS


def test_an_interrupt_ends_the_process_of_a_function_and_its_children(spark, orders, cluster, tmp_path):
    def hang(_):
        child = subprocess.Popen(["sleep", "600"])
        (tmp_path / f"running-{os.getpid()}-{child.pid}").touch()
        child.wait()

    with in_background(spark, lambda: call_once(orders, hang)) as query:
        running = wait_for_function(cluster, tmp_path)
        assert len(spark.interruptAll()) == 1 and "cancel" in str(query.exception(30)).lower()
    processes.wait_for("the end of the function", lambda: not any(map(is_running, running)))
    assert call_once(orders, lambda _: os.getppid()) in pids(cluster) and len(list(tmp_path.glob("running-*"))) == 1


def test_a_program_gets_no_process_of_another_and_its_own_ends_when_it_is_killed(orders, cluster, tmp_path):
    program = f"""
        import os, pathlib, signal, lake_spark
        lake_spark.activate()
        from pyspark.sql import SparkSession, functions as F

        def hang(_):
            pathlib.Path("{tmp_path}", f"running-{{os.getpid()}}").touch()
            signal.pause()

        spark = SparkSession.builder.master("{cluster.url}").config("spark.lake.clusterAbove", "0").getOrCreate()
        spark.read.load("orders", "delta").where("id = 1").select(F.udf(hang)("id")).collect()
    """
    idle = call_once(orders, lambda _: os.getpid())
    assert call_once(orders, lambda _: os.getpid()) == idle
    earlier = set(processes.descendants(*pids(cluster)))
    with subprocess.Popen([sys.executable, "-c", textwrap.dedent(program)], env=ENVIRONMENT) as other:
        try:
            (running,) = wait_for_function(cluster, tmp_path)
        finally:
            other.kill()
    assert idle in earlier and running not in earlier
    processes.wait_for("the end of the function", lambda: not is_running(running))


@pytest.mark.parametrize("folder", ["", "out"], ids=["root", "folder"])
def test_tasks_overwrite_parquet_in_s3_and_a_failure_leaves_the_old_rows(spark, orders, cluster, minio, folder):
    def stored():
        return {key: minio.get("lake", key) for key in minio.keys("lake")}

    for name, value in minio.spark_settings.items():
        spark.conf.set(name.removeprefix("spark.hadoop."), value)
    target = f"s3a://lake/{folder}"
    with on_workers(cluster):
        orders.repartition(3).write.parquet(target)
    before = stored()
    assert sum(key.endswith(".parquet") for key in before) == 3
    # With more tasks than cores, some have stored their files before the last one fails.
    spark.conf.set("spark.sql.files.maxPartitionBytes", "1k")
    failing = orders.withColumn("s", F.when(F.col("id") == 5999, F.raise_error("bad row")).otherwise("new"))
    with on_workers(cluster), pytest.raises(Exception, match="bad row"):
        failing.write.parquet(target, "overwrite")
    assert stored() == before and rows(spark.read.parquet(target)) == ROWS
    with on_workers(cluster):
        orders.where("id >= 1000").write.parquet(target, "overwrite", "k")
    found = pq.read_table(f"lake/{folder}", filesystem=minio.filesystem()).to_pydict()
    assert sorted(zip(found["id"], found["k"], found["s"])) == ROWS[1000:]
    assert not minio.keys("lake", "_temporary")


def test_a_query_that_workers_lack_memory_for_does_not_run_on_one_host(spark, orders, cluster):
    large = orders.where("id = 1").select(F.length(F.repeat("s", WORKER_MIB << 20)).alias("n"))
    for action in (large.collect, lambda: large.write.save("table", "delta"), lambda: large.write.parquet("files")):
        with on_workers(cluster), pytest.raises(Exception, match=r"task \d+ of stage.*--memory.*resource/memory"):
            action()
    assert ONE_HOST not in spark.log.read() and rows(orders) == ROWS


def test_an_idle_process_counts_against_its_worker_and_gives_way_to_a_query(orders, cluster):
    def load(_):
        sys.model = b"x" * (WORKER_MIB * 3 // 4 << 20)
        return os.getpid()

    def is_counted():
        return cluster.workers[0].metric("lake_worker_memory_used_bytes") > WORKER_MIB * 3 // 4 << 20

    assert rows(list_size(orders, 15_000)) == [(len(ROWS),)]
    idle = call_once(orders, load)
    processes.wait_for("a measurement of the process", lambda: is_counted() or not is_running(idle))
    assert rows(list_size(orders, 15_100)) == [(len(ROWS),)]


def list_size(orders, width):
    """A query that has `width` bytes of each row in memory at once."""
    return orders.agg(F.size(F.collect_list(F.repeat(F.rpad("s", 100, "x"), width // 100))).alias("n"))


def call_once(orders, function):
    return orders.where("id = 1").select(F.udf(function, "long")("id")).collect()[0][0]


def ended_tasks(cluster):
    return cluster.workers[0].metric("lake_worker_tasks_total")


@contextlib.contextmanager
def on_workers(cluster):
    before = ended_tasks(cluster)
    yield
    assert ended_tasks(cluster) > before


@contextlib.contextmanager
def in_background(spark, action):
    with concurrent.futures.ThreadPoolExecutor() as threads:
        try:
            yield threads.submit(action)
        finally:
            spark.interruptAll()


def wait_for_function(cluster, folder):
    """The processes on the worker that a function has named in a file `running-PID-…`."""
    file = processes.wait_for("the start of the function", lambda: next(folder.glob("running-*"), None))
    running = set(map(int, file.name.split("-")[1:]))
    assert running <= set(processes.descendants(*pids(cluster)))
    return running


def is_running(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except OSError:
        return False


def test_workers_decode_the_bytes_of_a_text_file(spark, cluster, tmp_path):
    (tmp_path / "names.txt").write_bytes(b"M\xfcller\nplain\n")
    names = spark.read.text(str(tmp_path / "names.txt")).select(F.decode("value", "ISO-8859-1"), F.udf(os.getppid, "int")())
    (worker,) = pids(cluster)
    assert rows(names) == [("Müller", worker), ("plain", worker)]
