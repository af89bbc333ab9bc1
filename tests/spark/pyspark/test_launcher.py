"""The command line of spark-submit, and the life of a private gateway."""
import json
import os
import pathlib
import signal
import subprocess
import sys

import pytest
from conftest import ENVIRONMENT, PROGRAMS
from processes import descendants, wait_for


@pytest.fixture
def launched(submit, tmp_path):
    """What spark-submit gives to its Python: arguments, settings, and the folder of the package."""
    python = tmp_path / "python"
    python.write_text('#!/bin/sh\nprintf "%s\\n" "$LAKE_SPARK_CONF" "$PYTHONPATH" "$@"\n')
    python.chmod(0o755)
    (tmp_path / "job.py").touch()

    def launch(*arguments, **variables):
        done = submit(*arguments, env={"PYSPARK_DRIVER_PYTHON": str(python), **variables})
        assert done.returncode == 0, done.stderr
        settings, path, *words = done.stdout.splitlines()
        return {"settings": json.loads(settings), "package": pathlib.Path(path.split(":")[0]), "words": words, "notes": done.stderr}

    return launch


def start_gateway(folder, **settings):
    gateway = subprocess.Popen([PROGRAMS / "lake", "gateway", "private"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                               cwd=folder, env={**ENVIRONMENT, "TMPDIR": str(folder)})
    print(json.dumps({"settings": settings, "python": sys.executable}), file=gateway.stdin, flush=True)
    return gateway, json.loads(gateway.stdout.readline())


def is_running(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
    except OSError:
        return False


def test_all_behind_the_file_is_the_programs(launched):
    found = launched("--master=local[3]", "job.py", "--master", "x", "--help", "two words")
    assert found["words"] == ["-m", "lake_spark", "job.py", "--master", "x", "--help", "two words"]
    assert found["settings"]["spark.master"] == "local[3]"


def test_options_win_over_conf_and_that_over_files(launched, tmp_path):
    (tmp_path / "spark-defaults.conf").write_text("spark.a default\nspark.b default\nspark.app.name default\n")
    (tmp_path / "own.conf").write_text("spark.b=own\n")

    def values(*options):
        settings = launched(*options, "job.py", SPARK_CONF_DIR=str(tmp_path))["settings"]
        return [settings.get(key) for key in ("spark.a", "spark.b", "spark.app.name")]

    assert values("--name", "option", "-c", "spark.app.name=conf", "--conf", "spark.b=conf") == ["default", "conf", "option"]
    assert values("--properties-file", "own.conf") == [None, "own", "job.py"]
    assert values("--properties-file", "own.conf", "--load-spark-defaults") == ["default", "own", "default"]


def test_only_libraries_that_lake_lacks_are_named(launched):
    notes = launched("--packages", "io.delta:delta-spark_2.13:4.0.0,org.example:geo:1", "--jars", "/x/postgresql-42.jar", "job.py")["notes"]
    assert notes.count("\n") == 1 and "org.example:geo:1" in notes


def test_the_package_is_unpacked_without_a_home_and_mended(launched, tmp_path):
    homeless = {"HOME": str(tmp_path / "job.py"), "XDG_CACHE_HOME": "", "TMPDIR": str(tmp_path)}
    package = launched("job.py", **homeless)["package"]
    assert package.parent.parent == tmp_path and package.parent.stat().st_mode & 0o077 == 0
    main = package / "lake_spark/__main__.py"
    text = main.read_text()
    main.write_text("")
    assert launched("job.py", **homeless)["package"] == package and main.read_text() == text
    package.parent.chmod(0o777)
    with pytest.raises(AssertionError, match="other users"):
        launched("job.py", **homeless)


def test_a_cache_below_a_folder_that_others_can_change_is_not_used(launched, tmp_path):
    (tmp_path / "open/cache").mkdir(parents=True)
    (tmp_path / "link").symlink_to("open/cache")

    def is_used():
        return launched("job.py", XDG_CACHE_HOME=str(tmp_path / "link"), TMPDIR=str(tmp_path))["package"].parent.name == "spark"

    for mode, expected in (0o777, False), (0o1777, True), (0o755, True):
        (tmp_path / "open").chmod(mode)
        assert is_used() == expected, oct(mode)
    if os.getuid() == 0:
        os.chown(tmp_path / "open", 4242, -1)
        assert not is_used()


def test_a_killed_program_leaves_neither_its_files_nor_the_rows_of_an_rdd(submit, tmp_path):
    (temporary := tmp_path / "tmp").mkdir()
    done = submit("""
        import os
        from pyspark import SparkFiles
        from pyspark.sql import SparkSession
        spark = SparkSession.builder.getOrCreate()
        print(SparkFiles.getRootDirectory())
        type(spark.range(1)).localCheckpoint = lambda _: os.kill(os.getpid(), 9)
        spark.read.json(spark.sparkContext.parallelize(['{"a": 1}']))
    """, env={"TMPDIR": str(temporary)})
    assert done.returncode == -9 and done.stdout.startswith(str(temporary)), done.stderr
    wait_for("an empty folder", lambda: not list(temporary.iterdir()), 20)


@pytest.mark.parametrize(("line", "code", "message"), [
    ("--master spark://127.0.0.1:1 --deploy-mode cluster --py-files . job.py", 2, "ZIP file"),
    ("--master spark://127.0.0.1:1 --deploy-mode cluster --files job.py#a/b job.py", 2, "without a folder"),
    ("--no-wait job.py", 2, "--deploy-mode cluster"),
    ("--dry-run job.py", 2, "--dry-run"),
    ("--archives env.zip job.py", 3, "env.zip"),
    ("--conf hunter2 job.py", 2, "KEY=VALUE"),
    ("s3a://jobs/job.py", 2, "copy them"),
    ("other.py", 3, "other.py"),
    ("--py-files gone.zip job.py", 3, "gone.zip"),
    ("--conf spark.pyspark.python=./none job.py", 3, "PYSPARK_PYTHON"),
])
def test_a_submission_that_cannot_run_says_why(submit, tmp_path, line, code, message):
    (tmp_path / "job.py").touch()
    done = submit(*line.split())
    assert done.returncode == code and message in done.stderr and "hunter2" not in done.stderr


def test_a_gateway_wants_its_token_outlives_ctrl_c_and_leaves_nothing(tmp_path):
    import grpc
    from pyspark.sql.connect.proto import base_pb2, base_pb2_grpc

    gateway, answer = start_gateway(tmp_path, **{"spark.master": "local[3]"})
    with gateway, grpc.insecure_channel(f"127.0.0.1:{answer['port']}", [("grpc.enable_http_proxy", 0)]) as channel:
        assert answer["cores"] == 3
        gateway.send_signal(signal.SIGINT)
        config, request = base_pb2_grpc.SparkConnectServiceStub(channel).Config, base_pb2.ConfigRequest(session_id="1")
        for metadata in ([], [("authorization", "Bearer wrong")]):
            with pytest.raises(grpc.RpcError, match="only the program"):
                config(request, metadata=metadata)
        assert config(request, metadata=[("authorization", f"Bearer {answer['token']}")]).session_id == "1"
    assert gateway.returncode == 0 and not list(tmp_path.iterdir())


@pytest.mark.parametrize("setting", [{"spark.master": "yarn"}, {"spark.sql.warehouse.dir": "hdfs://x/y"}, {"spark.lake.memory": "lots"}])
def test_a_gateway_answers_with_the_setting_that_is_wrong(tmp_path, setting):
    gateway, answer = start_gateway(tmp_path, **setting)
    gateway.communicate()
    assert next(iter(setting.values())) in answer["error"] and not list(tmp_path.iterdir())


def test_only_the_folder_of_a_killed_gateway_is_removed_by_the_next(tmp_path):
    with start_gateway(tmp_path)[0]:
        living = list(tmp_path.iterdir())
        with start_gateway(tmp_path)[0] as killed:
            killed.kill()
        for folder in tmp_path.iterdir():
            os.utime(folder, (0, 0))
        start_gateway(tmp_path)[0].communicate()
        assert list(tmp_path.iterdir()) == living


BUSY_PROGRAM = """
import os, sys, time
from pyspark.sql import SparkSession, functions as F
spark = SparkSession.builder.getOrCreate()
sys.path.append(os.path.abspath("library"))
import greeting
os.chdir("elsewhere")
spark.range(1).localCheckpoint().select(F.udf(greeting.greet)("id").alias("a")).write.format("delta").save("table")
"""
BUSY_MODULE = """
import os, time
def greet(_):
    print(os.environ["OF_CALLER"], os.environ["OF_SETTING"], os.path.basename(os.getcwd()))
    time.sleep(600)
"""


def test_functions_have_the_programs_surroundings_and_a_kill_leaves_nothing(tmp_path):
    for folder in ("library", "elsewhere", "temporary"):
        (tmp_path / folder).mkdir()
    (tmp_path / "job.py").write_text(BUSY_PROGRAM)
    (tmp_path / "library/greeting.py").write_text(BUSY_MODULE)
    command = [PROGRAMS / "lake", "submit", "--local-dir", "temporary", "--conf", "spark.executorEnv.OF_SETTING=two", "job.py"]
    with subprocess.Popen(command, cwd=tmp_path, env={**ENVIRONMENT, "OF_CALLER": "one"}, stderr=subprocess.PIPE, text=True,
                          start_new_session=True) as program:
        line = next((line for line in program.stderr if line.startswith("one")), None)
        children, folders = list(descendants(program.pid)), list((tmp_path / "temporary").iterdir())
        os.killpg(program.pid, signal.SIGKILL)
    assert line == "one two elsewhere\n" and len(children) >= 2 and folders
    wait_for("the end of gateway and function", lambda: not any(map(is_running, children)))
    assert not list((tmp_path / "temporary").iterdir())
    assert not list(tmp_path.rglob("_delta_log/*")) and not list(tmp_path.rglob("spark-warehouse"))
