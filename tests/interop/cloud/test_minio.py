"""MinIO as companies run it: with Hadoop's folder markers, keys for one prefix, a certificate of its own, or an old release."""
import concurrent.futures
import json
import subprocess
from xml.etree import ElementTree

from servers.stores import Minio, install_old_minio
from store_server import BUCKETS
from test_programs import run, submit

import clouds


def signed_request(server, service, path, *options):
    login = ["--aws-sigv4", f"aws:amz:us-east-1:{service}", "--user", f"{server.access_key}:{server.secret_key}"]
    return subprocess.run(["curl", "--silent", "--fail", *login, *options, f"{server.url}/{path}"], check=True, capture_output=True).stdout


def test_folder_markers_are_no_files(project, minio):
    minio.server.put("landing", "t/y=2/m=3/a.json", '{"id": 1}')
    for folder in ("landing/t", "landing/t/y=2", "landing/t/y=2/m=3", "landing/t/y=4", "landing/empty", "lake/checkpoint/sources/1"):
        minio.server.filesystem().create_dir(folder)
    run(project, minio.form, minio.spark_settings, """
        assert spark.read.json(f"{landing}/t").collect() == [(1, 2, 3)]
        assert spark.read.schema("id int").json(f"{landing}/empty").collect() == []
        lines = spark.readStream.text(f"{landing}/t")
        for _ in range(2):
            writer = lines.union(spark.readStream.text(f"{landing}/t")).writeStream.option("checkpointLocation", f"{lake}/checkpoint")
            writer.format("delta").trigger(availableNow=True).start(f"{lake}/copy").awaitTermination()
        assert spark.read.format("delta").load(f"{lake}/copy").collect() == [('{"id": 1}', 2, 3)] * 2
    """)


def test_keys_for_one_prefix_write_files_there_and_are_denied_elsewhere(project, minio):
    policy = {"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Action": ["s3:GetObject", "s3:PutObject", "s3:DeleteObject"], "Resource": ["arn:aws:s3:::lake/team/*"]},
        {"Effect": "Allow", "Action": ["s3:ListBucket"], "Resource": ["arn:aws:s3:::lake"], "Condition": {"StringLike": {"s3:prefix": ["team/*"]}}}]}
    form = ["--data", "Action=AssumeRole&Version=2011-06-15", "--data-urlencode", f"Policy={json.dumps(policy)}"]
    keys = ElementTree.fromstring(signed_request(minio.server, "sts", "", *form))
    names = {"access.key": "AccessKeyId", "secret.key": "SecretAccessKey", "session.token": "SessionToken"}
    # Hadoop fills in variables.
    project.environment |= {element: keys.findtext(f".//{{*}}{element}") for element in names.values()}
    settings = minio.spark_settings | {f"spark.hadoop.fs.s3a.{name}": f"${{env.{element}}}" for name, element in names.items()}
    done = submit(project, minio.form, settings, """
        spark.range(2).write.parquet(f"{lake}/team/y/p")
        print("rows:", spark.read.parquet(f"{lake}/team/y/p").count())
        spark.range(2).write.parquet(f"{lake}/other/p")
    """)
    assert "rows: 2" in done.stdout and "denied/store-denied" in done.stderr and "s3:ListBucket" in done.stderr, done.stderr


def test_a_certificate_that_has_signed_itself_counts_when_it_is_in_the_bundle(project, tmp_path):
    class EncryptedMinio(Minio):
        def is_ready(self):
            return subprocess.run(["curl", "--silent", "--fail", "--insecure", f"{self.url}/minio/health/cluster"]).returncode == 0

    server = EncryptedMinio(tmp_path / "minio")
    server.url, certificates = f"https://{server.address}", tmp_path / "minio/certs"
    certificates.mkdir()
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=minio", "-addext", "subjectAltName=IP:127.0.0.1",
                    "-keyout", "private.key", "-out", "public.crt"], cwd=certificates, check=True, capture_output=True)
    with server:
        project.environment |= server.variables
        project.job('[[table]]\nname = "b.t"\nsql = "SELECT 1 AS id"\nmode = "append"', root="s3://lake/w")
        assert "AWS_CA_BUNDLE" in project.fails("storage")
        project.environment["AWS_CA_BUNDLE"] = str(certificates / "public.crt")
        project.run()
        assert project.lake("sql", "--warehouse", "s3://lake/w", "--output", "csv", "SELECT id FROM b.t").stdout.split() == ["id", "1"]


def test_a_store_without_conditions_is_written_once_it_is_declared_to_have_one_writer(project, tmp_path):
    def append(number):
        """The commits that this process has seen succeed."""
        project.write(f"job{number}.py", "\n".join([
            "from pyspark.sql import SparkSession", "spark = SparkSession.builder.getOrCreate()", f"for id in range({number}00, {number}15):",
            "    try:", "        spark.range(id, id + 1).write.format('delta').mode('append').save('s3a://lake/w/b/t')", "        print(id)",
            "    except Exception as error:", "        assert 'store-writer' in str(error), error"]))
        settings = cloud.spark_settings | {"spark.hadoop.fs.s3a.create.conditional.enabled": "false"}
        done = project.lake("submit", *(f"--conf={key}={value}" for key, value in settings.items()), f"job{number}.py")
        assert done.returncode == 0, done.stderr
        return [(int(word),) for word in done.stdout.split()]

    with Minio(tmp_path / "minio", BUCKETS, install_old_minio()) as server:
        cloud, step = clouds.s3(server, tmp_path), '[[table]]\nname = "b.t"\nsql = "SELECT 0L AS id"\nmode = "append"'
        project.job(cloud.sections() + step, root="s3://lake/w")
        assert "single_writer = true" in project.fails("store-unsafe")
        project.job(f'[storage."s3://lake"]\n{cloud.profile}\nsingle_writer = true\n{step}', root="s3://lake/w")
        project.run()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            committed = [row for rows in pool.map(append, [1, 2]) for row in rows]
        assert committed and cloud.rows("lake/w/b/t") == [(0,), *committed]
