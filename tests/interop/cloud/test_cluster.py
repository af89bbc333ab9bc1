"""Masters, workers and shared gateways over stores in S3, Azure and Google Cloud Storage."""
import subprocess

import pytest
from project import PROGRAMS
from pyspark.sql.connect.session import SparkSession

import processes

COPY = '[[source]]\nname = "s"\nformat = "csv"\npath = "{}"\n[[table]]\nname = "b.t"\nfrom = "s"\nmode = "append"'


@pytest.fixture
def lake(project, cloud):
    """`lake(token, …)` runs a command against a master that wants tokens and has the cloud's profiles. Its worker has no credentials."""
    folder = project.folder
    assert project.lake("master", "init", "secrets").returncode == 0
    master = processes.Daemon(
        [PROGRAMS / "lake-master", "-h", "127.0.0.1", "-p", 0, "--webui-port", 0, "--rest-port", 0, "--data-dir", folder / "master",
         "--secrets-file", folder / "secrets/master.json", "--profiles-file", project.write("profiles.toml", cloud.sections()),
         "--security", "required", "--history-dir", cloud.url("lake/history")], folder / "master.log", cloud.variables)
    daemons = [master]

    def command(token, *arguments):
        project.environment |= {"LAKE_MASTER": url, "LAKE_TOKEN": token or (folder / "secrets/admin.token").read_text().strip()}
        return project.lake("submit", *arguments)

    try:
        url = "lake://" + master.listening("grpc")["grpc"]
        processes.wait_for("the tokens", lambda: command(None, "token", "list").returncode == 0)
        daemons.append(processes.Daemon(
            [PROGRAMS / "lake-worker", "-h", "127.0.0.1", "-p", 0, "--flight-port", 0, "--webui-port", 0, "-c", 2, "-m", "1g", "-d",
             folder / "work", "--token-file", folder / "secrets/worker.token", url], folder / "worker.log"))
        daemons[-1].listening("grpc")
        yield command
    finally:
        for daemon in reversed(daemons):
            daemon.stop()


def test_a_token_needs_a_grant_for_each_bucket_and_the_cluster_keeps_the_secret(project, cloud, lake):
    for bucket in ("lake", "landing"):
        cloud.server.put(bucket, "in/a.csv", f"place\n{bucket}\n")
    token = lake(None, "token", "create", "--role", "submit", "--name", "ann").stdout.strip()
    assert lake(None, "token", "grant", "write", cloud.url("lake").replace("abfss", "az"), "--to", "ann").returncode == 0
    project.job(COPY.format(cloud.url("landing/in/")), root=cloud.url("lake/w"))
    assert f"may not read '{cloud.url('landing/in')}" in lake(token, "job.toml").stderr
    assert lake(None, "token", "grant", "read", cloud.url("landing/in"), "--to", "ann").returncode == 0
    done = lake(token, "job.toml")
    assert done.returncode == 0, done.stderr
    assert cloud.rows("lake/w/b/t", "place") == [("landing",)]
    processes.wait_for("the history file", lambda: cloud.server.keys("lake", "history/app-"))
    assert subprocess.run(["grep", "-rqsF", "-e", cloud.secret, project.folder]).returncode == 1
    assert not any(cloud.secret.encode() in cloud.server.get("lake", key) for key in cloud.server.keys("lake"))


def test_a_shared_gateway_serves_only_the_named_folders(project, cloud, monkeypatch):
    for name, value in cloud.variables.items():
        monkeypatch.setenv(name, value)
    for bucket in ("lake", "landing"):
        cloud.server.put(bucket, "in/a.csv", f"{bucket}\n")
    options = ["--allow-local", cloud.url("landing/in"), "--allow-write", cloud.url("landing/out")]
    with processes.Gateway(project.folder / "gateway", cloud.url("lake/w"), *options, programs=PROGRAMS) as gateway:
        spark = SparkSession.builder.remote(f"sc://{gateway.ports['connect']}").create()
        try:
            landed = spark.read.csv(cloud.url("landing/in"))
            landed.write.saveAsTable("named")
            landed.write.format("delta").save(cloud.url("landing/out/t"))
            spark.sql(f"CREATE TABLE placed USING delta LOCATION '{cloud.url('landing/out/t')}'")
            assert spark.table("placed").collect() == [("landing",)]
            with pytest.raises(Exception, match="--allow-local"):
                spark.read.csv(cloud.url("lake/in")).collect()
            with pytest.raises(Exception, match="--allow-write"):
                landed.write.format("delta").save(cloud.url("landing/in/t"))
        finally:
            spark.stop()
    assert cloud.rows("lake/w/named") == cloud.rows("landing/out/t") == [("landing",)]


def test_workers_write_with_the_credentials_of_a_program(project, cloud, lake):
    cloud.server.put("landing", "in/a.csv", "1\n")
    project.write("job.py", f"""
from pyspark.sql import SparkSession
spark = SparkSession.builder.config(map={cloud.spark_settings}).getOrCreate()
spark.read.csv("{cloud.url("landing/in")}").write.format("delta").save("{cloud.url("lake/t")}")""")
    done = lake(None, "--master", project.environment["LAKE_MASTER"], "--conf", "spark.lake.clusterAbove=0", "job.py")
    assert done.returncode == 0 and "the workers could not run it" not in done.stderr, done.stderr
    assert "query finished" in (project.folder / "master.log").read_text()
    assert cloud.rows("lake/t") == [("1",)]


def test_the_grants_of_a_warehouse_hold_under_each_name_of_its_store(project, cloud, lake):
    project.environment |= cloud.variables
    # A warehouse without any grant is open.
    made = project.lake("sql", "--warehouse", cloud.url("lake/w"), "CREATE TABLE hr.pay AS SELECT 1 AS id; GRANT SELECT ON hr.pay TO bob")
    assert made.returncode == 0, made.stderr
    token = lake(None, "token", "create", "--role", "submit", "--name", "ann").stdout.strip()
    joined = lake(None, "token", "join-grants", cloud.url("lake/w"), "--apply")
    assert joined.returncode == 0, joined.stderr
    others = ["abfs://lake@acme.blob.core.windows.net", "az://lake"] if cloud.form.startswith("abfss") else []
    for root in [cloud.url("lake"), *others]:
        profile = "" if root != "az://lake" else f'[storage."az://lake"]\naccount_name = "acme"\n{cloud.profile}\n'
        project.job(profile + COPY.format(f"{root}/w/hr/pay").replace("csv", "delta"), root=cloud.url("landing/w"))
        output = lake(token, "job.toml").stderr
        assert "/no-right" in output, output
    assert cloud.server.keys("landing", ".parquet") == []
