"""PySpark programs that reach a store by the settings of Hadoop's connectors."""
import re
import textwrap

import pytest
from azure_server import CLIENT, TENANT
from bucket_server import S3Server
from clouds import HOST, on_own_servers

START = """
import sys
from delta.tables import DeltaTable
from pyspark.sql import SparkSession
spark = SparkSession.builder.master("local[2]").getOrCreate()
lake, landing = sys.argv[1:]
"""


def submit(project, form, settings, program):
    """The program has the URLs of the two buckets in `lake` and `landing`."""
    project.write("job.py", START + textwrap.dedent(program))
    options = [word for key, value in settings.items() for word in ("--conf", f"{key}={value}")]
    return project.lake("submit", *options, "job.py", form.format("lake"), form.format("landing"))


def run(project, form, settings, program):
    done = submit(project, form, settings, program)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout + done.stderr


def test_a_program_uses_files_tables_locations_and_a_stream(project, cloud):
    cloud.server.put("landing", "in/a.json", '{"id": 1, "city": "Bonn"}\n{"id": 2, "city": "Köln"}\n')
    settings = cloud.spark_settings | {"spark.sql.warehouse.dir": cloud.url("lake/w")}
    output = run(project, cloud.form.replace("abfss", "abfs"), settings, """
        orders = spark.read.json(f"{landing}/in").select("id", "city")
        for _ in range(2):
            orders.write.partitionBy("city").parquet(f"{landing}/out", mode="overwrite")
        assert sorted(spark.read.parquet(f"{landing}/out").collect()) == [(1, "Bonn"), (2, "Köln")]
        orders.write.saveAsTable("named")
        spark.sql(f"CREATE TABLE placed (id bigint, city string) USING delta LOCATION '{lake}/placed'")
        DeltaTable.forPath(spark, f"{lake}/placed").alias("t").merge(orders.alias("s"), "t.id = s.id").whenNotMatchedInsertAll().execute()
        assert spark.table("placed").count() == spark.sql(f"SELECT * FROM delta.`{lake}/placed`").count() == 2
        for _ in range(2):
            stream = spark.readStream.schema(orders.schema).json(f"{landing}/in").writeStream.format("delta").trigger(availableNow=True)
            stream.option("checkpointLocation", f"{lake}/checkpoint").start(f"{lake}/streamed").awaitTermination()
        print(spark.sql("SET").collect())
    """)
    assert cloud.secret not in output
    for path in ("w/named", "placed", "streamed"):
        assert cloud.rows(f"lake/{path}") == [(1, "Bonn"), (2, "Köln")]
    assert len(cloud.server.keys("landing", ".parquet")) == 2


@pytest.mark.parametrize("source", ["settings", "variables"])
def test_hadoops_file_system_sees_what_the_gateway_writes(project, cloud, source):
    project.environment |= cloud.variables if source == "variables" else {}
    run(project, cloud.form, cloud.spark_settings if source == "settings" else {}, """
        spark.range(3).coalesce(1).write.csv(f"{landing}/out")
        Path = spark._jvm.org.apache.hadoop.fs.Path
        files = Path(landing).getFileSystem(spark._jsc.hadoopConfiguration())
        part, = files.globStatus(Path(f"{landing}/out/part-*"))
        assert str(part.getPath()).startswith(f"{landing}/out/part-") and part.getLen() == 6
        assert files.rename(part.getPath(), Path(f"{landing}/numbers.csv"))
        assert spark.sparkContext.textFile(f"{landing}/numbers.csv").collect() == ["0", "1", "2"]
        assert spark.read.csv(f"{landing}/numbers.csv").count() == 3
        assert not files.exists(part.getPath())
    """)
    assert cloud.server.get("landing", "numbers.csv") == b"0\n1\n2\n"


@on_own_servers
def test_a_program_without_credentials_is_refused_before_any_request(project, cloud):
    project.environment |= {"AZURE_STORAGE_ENDPOINT": cloud.server.url, "GOOGLE_BASE_URL": cloud.server.url}
    output = run(project, cloud.form, {}, """
        for call in (spark.read.csv, lambda url: spark.sparkContext.textFile(url).collect()):
            try:
                call(f"{landing}/a.csv").collect()
            except Exception as error:
                print(error)
    """)
    assert "there are no credentials" in output and "FileSystem has no key" in output
    assert cloud.server.requests == []


def test_a_service_principal_and_the_signature_of_one_container_are_set_while_the_program_runs(project, azure):
    server = azure.server
    settings = {
        f"fs.azure.account.auth.type.{HOST}": "OAuth",
        f"fs.azure.account.oauth.provider.type.{HOST}": "org.apache.hadoop.fs.azurebfs.oauth2.ClientCredsTokenProvider",
        f"fs.azure.account.oauth2.client.id.{HOST}": CLIENT,
        f"fs.azure.account.oauth2.client.secret.{HOST}": server.client_secret,
        f"fs.azure.account.oauth2.client.endpoint.{HOST}": f"{server.url}/{TENANT}/oauth2/token",
        f"fs.azure.account.auth.type.landing.{HOST}": "SAS",
        f"fs.azure.sas.fixed.token.landing.{HOST}": server.sas_token("landing"),
    }
    run(project, azure.form, {"spark.hadoop.fs.azure.abfs.endpoint": server.url}, f"""
        for key, value in {settings}.items():
            spark.conf.set(key, value)
        spark.range(2).write.csv(f"{{landing}}/out")
        numbers = spark.sparkContext.textFile(f"{{landing}}/out").map(lambda line: (int(line),))
        spark.createDataFrame(numbers).write.format("delta").save(f"{{lake}}/t")
    """)
    assert all(("sig" in request.query) == request.path.startswith("/acme/landing") for request in server.requests)
    assert azure.rows("lake/t") == [(0,), (1,)]


def test_hadoops_file_system_shows_no_signature_in_its_errors(project, azure):
    azure.server.put("landing", "a.txt", "a")
    project.environment |= {"AZURE_STORAGE_ENDPOINT": azure.server.url, "AZURE_STORAGE_SAS_TOKEN": azure.server.sas_token("landing", "l")}
    output = run(project, azure.form, {}, """
        path = spark._jvm.org.apache.hadoop.fs.Path(f"{landing}/a.txt")
        files = path.getFileSystem(spark._jsc.hadoopConfiguration())
        for call in (files.open, lambda path: files.create(path).close()):
            try:
                call(path)
            except Exception as error:
                print(error)
    """)
    assert output.count("AuthorizationPermissionMismatch]") == 2 and not re.search(r"sig=\w", output), output


@pytest.mark.parametrize(("name", "key", "value"), [
    ("azure", "fs.azure.account.auth.type", "Custom"),
    ("azure", "fs.azure.encryption.encoded.client-provided-key", "hunter2"),
    ("google", "fs.gs.auth.impersonation.service.account", "other@project.test"),
    ("google", "fs.gs.encryption.key", "hunter2"),
])
def test_a_setting_that_cannot_be_honoured_is_refused_when_the_store_is_used(project, request, name, key, value):
    cloud = request.getfixturevalue(name)
    settings = cloud.spark_settings | {f"spark.hadoop.{key}": value}
    done = submit(project, cloud.form, settings, 'spark.range(1).write.format("delta").save(f"{lake}/t")')
    assert f"{key} is not supported" in done.stderr and "hunter2" not in done.stderr, done.stderr
    assert cloud.server.requests == []


def test_s3_gets_the_encryption_and_the_checksum_that_a_program_sets(project):
    with S3Server() as server:
        settings = {"endpoint": server.url, "bucket.lake.server-side-encryption-algorithm": "SSE-KMS", "encryption.key": server.kms_key,
                    "create.checksum.algorithm": "SHA256", "connection.timeout": "200s", "connection.establish.timeout": "5000"}
        done = submit(project, "s3a://{}", {f"spark.hadoop.fs.s3a.{key}": value for key, value in settings.items()}, """
            spark.range(3).write.format("delta").save(f"{lake}/t")
            print("rows:", spark.read.format("delta").load(f"{lake}/t").count())
            path = spark._jvm.org.apache.hadoop.fs.Path(f"{lake}/plain")
            files = path.getFileSystem(spark._jsc.hadoopConfiguration())
            print("file:", files.createNewFile(path) and files.isFile(path))
        """)
    assert "rows: 3" in done.stdout and "file: True" in done.stdout, done.stderr


def test_a_path_that_is_one_object_is_replaced_or_refused(project, cloud):
    cloud.server.put("landing", "one.json", '{"id": 7}\n')
    run(project, cloud.form, cloud.spark_settings, """
        import pytest
        path = f"{landing}/one.json"
        for mode in ("error", "append"):
            with pytest.raises(Exception, match="files-exist"):
                spark.range(2).write.json(path, mode)
        spark.range(2).write.json(path, "overwrite")
        assert sorted(spark.read.json(path).collect()) == [(0,), (1,)]
    """)


def test_a_percent_sign_in_a_path_is_itself(project, cloud):
    cloud.server.put("landing", "a b/one.txt", "space")
    run(project, cloud.form, cloud.spark_settings, """
        assert spark.read.text(f"{landing}/a%20b/*").collect() == [("space",)]
        spark.sql("SELECT 1 id, '10:00' at UNION ALL SELECT 2, '11:00'").write.parquet(f"{lake}/days", partitionBy="at")
        spark.sql("SELECT 3 id").write.parquet(f"{lake}/days/at=10%3A00", "overwrite")
        assert spark.read.parquet(f"{lake}/days/at=11%3A00").collect() == [(2,)]
        assert sorted(spark.read.parquet(f"{lake}/days").collect()) == [(2, "11:00"), (3, "10:00")]
        for name in ("c d", "c%20d"):
            spark.createDataFrame([(name,)]).write.mode("overwrite").text(f"{lake}/{name}")
        assert [spark.read.text(f"{lake}/{name}").collect() for name in ("c d", "c%20d")] == [[("c d",)], [("c%20d",)]]
    """)
