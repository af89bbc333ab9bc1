"""Programs that run on a worker: what travels, how they end, and when they start again."""
import json
import os
import pathlib
import signal
import subprocess
import sys
import urllib.request
import zipfile

import delta_reader
import processes
import pytest
from conftest import PROGRAMS
from processes import wait_for

SECRET = "secret-of-the-program"
WAIT = ("--conf", "spark.standalone.submit.waitAppCompletion=true", "--output", "json")
# Notes each launch, and waits for a signal.
WAITING = """
    import os, signal, sys
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(print("cleaned up")))
    with open(sys.argv[1], "a") as file:
        print(os.getpid(), os.getppid(), file=file)
    signal.pause()
"""
SAVING = """
    from pyspark.sql import SparkSession
    SparkSession.builder.getOrCreate().range(3).write.format("delta").saveAsTable("events")
"""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Only the last worker has a Python."""
    options = ["--allow-local", "*", "--allow-secret", "ALLOWED"]
    with processes.Cluster(tmp_path_factory.mktemp("cluster"), workers=2, memory="2g", worker_options=options, programs=PROGRAMS,
                           environment={"ALLOWED": "yes", "CLOSED": "no"},
                           wrap=lambda number, command: [*command, "--python", sys.executable] if number else command) as started:
        yield started


@pytest.fixture
def send(cluster, submit):
    return lambda *arguments: submit("--master", cluster.url, "--deploy-mode", "cluster", *arguments)


@pytest.fixture
def logs(cluster, submit):
    return lambda driver, stream="stderr": submit("--master", cluster.url, "--logs", driver, f"--log-stream={stream}").stdout


def launch(file, number):
    """The process ids of the program and of its driver."""
    lines = wait_for(f"launch {number}", lambda: file.exists() and file.read_text().splitlines()[number - 1:])
    return tuple(map(int, lines[0].split()))


def is_gone(pid):
    try:
        return ") Z " in pathlib.Path(f"/proc/{pid}/stat").read_text()
    except OSError:
        return True


def test_files_arguments_and_settings_travel_and_no_daemon_keeps_them(cluster, send, logs, tmp_path):
    (tmp_path / "single.py").write_text("FACTOR = 2")
    (tmp_path / "rows.csv").write_text("1\n2\n")
    with zipfile.ZipFile(tmp_path / "more.zip", "w") as archive:
        archive.writestr("packed/__init__.py", "import single\ndef scale(n): return n * single.FACTOR")
    done = send(*WAIT, "--py-files", "single.py,more.zip", "--files", "rows.csv#in.csv", "--conf", f"spark.shop.password={SECRET}", f"""
        import os, sys, packed
        from pyspark import SparkFiles
        from pyspark.sql import SparkSession, functions as F
        spark = SparkSession.builder.getOrCreate()
        assert sys.argv[1:] == ["--name", "a b", "", spark.conf.get("spark.shop.password")] and sys.argv[4] == "{SECRET}"
        assert "{tmp_path}" not in __file__ + packed.__file__ and open(SparkFiles.get("in.csv")).read().split() == ["1", "2"]
        assert (os.environ["ALLOWED"], os.environ.get("CLOSED")) == ("yes", None)
        rows = spark.read.csv("in.csv", schema="n int").select(F.udf(packed.scale, "int")("n").alias("n"))
        rows.write.format("delta").save("{tmp_path}/first")
        spark.stop()
        spark = SparkSession.builder.config("spark.lake.clusterAbove", "0").getOrCreate()
        spark.read.format("delta").load("{tmp_path}/first").write.format("delta").save("{tmp_path}/second")
        print(spark.sparkContext.applicationId, spark.sparkContext.uiWebUrl)
    """, "--name", "a b", "", SECRET)
    outcome = json.loads(done.stdout)
    assert (done.returncode, "WARN" in logs(outcome["driver_id"])) == (0, False), done.stderr + logs(outcome["driver_id"])
    assert delta_reader.rows(tmp_path / "second") == [(2,), (4,)]
    application, url = logs(outcome["driver_id"], "stdout").split()
    assert application == outcome["app_id"]
    wait_for("a query on the workers", lambda: cluster.get(f"/api/v1/applications/{application}/jobs"), 10)
    with urllib.request.urlopen(url) as answer:
        page = answer.read().decode()
    assert f"{tmp_path}/second" in page and SECRET not in page
    assert subprocess.run(["grep", "-rls", SECRET, cluster.folder], capture_output=True).stdout == b""


def test_a_repeated_submission_starts_the_program_once(cluster, submit, tmp_path):
    program, variables = f"\nprint('run', file=open('{tmp_path}/runs', 'a'))\n", {"LAKE_SUBMISSION_ID": "01993e6b-0000-7000-8000-000000000001"}
    runs = [submit("--master", cluster.url, "--deploy-mode", "cluster", *WAIT, program, env=variables) for _ in range(2)]
    assert [done.returncode for done in runs] == [0, 0], runs
    assert (tmp_path / "runs").read_text() == "run\n"


def test_named_tables_are_refused_in_the_temporary_folder_of_a_worker(send, logs, tmp_path):
    done = send(*WAIT, f"""
        import os, pytest
        from pyspark.sql import SparkSession
        spark = SparkSession.builder.getOrCreate()
        rows = spark.range(3).localCheckpoint()
        rows.write.saveAsTable("located", "delta", path="{tmp_path}/located")
        spark.sql("CREATE SCHEMA outside LOCATION '{tmp_path}/outside'")
        for form in ("delta", "parquet"):
            rows.write.saveAsTable(f"outside.{{form}}", form)
        stream = spark.readStream.table("located").writeStream.trigger(availableNow=True)
        for write in (
            *(lambda form=form: rows.write.saveAsTable("t", form) for form in (None, "delta", "parquet", "csv")),
            *(lambda form=form: rows.write.saveAsTable("t", form, path=os.path.abspath("out")) for form in ("delta", "parquet")),
            rows.writeTo("t").createOrReplace,
            lambda: spark.sql("CREATE TABLE t (n int)"),
            lambda: spark.sql("CREATE TABLE t USING csv AS SELECT 1 AS n"),
            lambda: spark.sql("CREATE TABLE t DEEP CLONE located"),
            lambda: stream.toTable("t", checkpointLocation="{tmp_path}/checkpoint").awaitTermination(),
        ):
            with pytest.raises(Exception, match="would be lost.*spark.sql.warehouse.dir"):
                write()
        assert not spark.catalog.tableExists("t") and not os.path.exists("spark-warehouse/t")
    """)
    assert done.returncode == 0, logs(json.loads(done.stdout)["driver_id"])
    assert delta_reader.rows(tmp_path / "located") == delta_reader.rows(tmp_path / "outside/delta") == [(0,), (1,), (2,)]


@pytest.mark.parametrize(("options", "has_folder", "expected"), [
    (["--deploy-mode", "cluster", *WAIT], False, "default"),
    (["--deploy-mode", "cluster", *WAIT, "--conf", "spark.sql.warehouse.dir=HERE/own"], False, "own"),
    ([], False, "default"),
    ([], True, "spark-warehouse"),
])
def test_named_tables_are_in_the_default_warehouse_unless_the_program_has_one(cluster, submit, tmp_path, options, has_folder, expected):
    if has_folder:
        (tmp_path / "spark-warehouse").mkdir()
    done = submit("--master", cluster.url, *(option.replace("HERE", str(tmp_path)) for option in options), SAVING,
                  env={"LAKE_DEFAULT_WAREHOUSE": "default"})
    assert done.returncode == 0, done.stderr
    assert list(tmp_path.glob("*/events")) == [tmp_path / expected / "events"]
    assert delta_reader.rows(tmp_path / expected / "events") == [(0,), (1,), (2,)]


def test_a_program_with_another_s3_server_does_not_need_the_default_warehouse(submit, tmp_path):
    done = submit("--conf", "spark.hadoop.fs.s3a.endpoint=http://127.0.0.1:2", SAVING,
                  env={"LAKE_DEFAULT_WAREHOUSE": "s3://lakehouse", "AWS_ENDPOINT": "http://127.0.0.1:1"})
    assert done.returncode == 0 and "is not used" in done.stderr, done.stderr
    assert delta_reader.rows(tmp_path / "spark-warehouse/events") == [(0,), (1,), (2,)]


def test_a_failure_has_its_exit_code_and_log_and_is_not_repeated(send, logs):
    done = send(*WAIT, "--supervise", "open('result', 'w').close()\nraise ValueError('no such shop')\n")
    outcome = json.loads(done.stdout)
    assert (done.returncode, outcome["state"], outcome["attempt"]) == (2, "FAILED", 1) and "exit code 1" in done.stderr
    assert "ValueError: no such shop" in logs(outcome["driver_id"]) and "use absolute paths" in logs(outcome["driver_id"])


def test_namesakes_run_at_once_and_a_kill_lets_them_clean_up(cluster, send, logs, tmp_path):
    drivers = [send(WAITING, tmp_path / "launches").stdout.strip() for _ in range(2)]
    launch(tmp_path / "launches", 2)
    for driver in drivers:
        assert cluster.status(driver)["state"] == "RUNNING"
        cluster.cancel(driver)
        assert (cluster.ended(driver)["state"], logs(driver, "stdout")) == ("KILLED", "cleaned up\n")


def test_an_unsupervised_program_ends_with_its_driver_and_runs_once(cluster, send, tmp_path):
    driver = send(WAITING, tmp_path / "launches").stdout.strip()
    program, parent = launch(tmp_path / "launches", 1)
    os.kill(parent, signal.SIGKILL)
    status = cluster.ended(driver)
    assert (status["state"], status["attempt"], status["failure"]["code"]) == ("FAILED", 1, "driver-lost")
    wait_for("the program's end", lambda: is_gone(program), 10)
    assert not list(cluster.folder.glob(f"work/*/{driver}/program-*"))


def test_a_supervised_program_outlives_master_and_worker_and_a_queued_one_fails(cluster, send, logs, tmp_path):
    driver = send("--supervise", "--driver-memory", "2g", WAITING, tmp_path / "launches").stdout.strip()
    program, parent = launch(tmp_path / "launches", 1)
    queued = send("print(1)\n").stdout.strip()
    assert "--python" in cluster.status(queued)["waits_for"]
    cluster.masters[0].kill()
    cluster.start_master(0)
    wait_for("the new leader to have the program", lambda: "program restored" in logs(driver))
    cluster.workers[-1].kill()
    os.kill(parent, signal.SIGKILL)
    wait_for("the program's end", lambda: is_gone(program), 10)
    cluster.start_worker()
    launch(tmp_path / "launches", 2)
    cluster.cancel(driver)
    assert (cluster.ended(driver)["attempt"], cluster.ended(queued)["failure"]["code"]) == (2, "program-lost")


def test_a_token_that_grants_limit_is_refused(submit, run, tmp_path):
    command = [PROGRAMS / "lake-master", "-h", "127.0.0.1", "-p", 0, "--webui-port", 0, "--security", "required"]
    master = processes.Daemon([*command, "--data-dir", tmp_path / "master"], tmp_path / "master.log")
    try:
        url = "lake://" + master.listening("grpc")["grpc"]
        tokens = [PROGRAMS / "lake-submit", "token"]
        (tmp_path / "shop.token").write_text(run(*tokens, "create", "--role", "submit", "--name", "shop", env={"LAKE_MASTER": url}).stdout)
        words = ["--master", url, "--token-file", "shop.token", "--deploy-mode", "cluster", "print(1)\n"]
        assert submit(*words).returncode == 0
        assert run(*tokens, "grant", "write", "s3://lake/shop", "--to", "shop", env={"LAKE_MASTER": url}).returncode == 0
        done = submit(*words)
        assert done.returncode == 9 and "program-grants" in done.stderr
    finally:
        master.stop()
