"""Hadoop's file system, its configuration and log4j, through `_jvm`."""
import gzip
import json
import random

import pyspark
import pytest
from py4j.java_gateway import java_import
from py4j.protocol import Py4JJavaError
from pyspark.errors import IllegalArgumentException
from pyspark.sql.types import StructType


def test_files_are_listed_moved_and_removed(spark, tmp_path):
    java_import(spark._jvm, "org.apache.hadoop.fs.*")
    Path, configuration = spark._jvm.Path, spark._jsc.hadoopConfiguration()
    system = spark._jvm.FileSystem.get(spark._jvm.java.net.URI.create("file:///"), configuration)
    for name in ("in/a b.txt", "in/.a b.txt.crc", "in/deep/c.log"):
        stream = system.create(Path(name))
        stream.write(bytearray(b"abc"))
        stream.close()
    assert [str(entry.getPath()) for entry in system.listStatus(Path("in"))] == [f"file:{tmp_path}/in/a b.txt", f"file:{tmp_path}/in/deep"]
    assert [entry.getPath().getName() for entry in system.globStatus(Path("in/{*.txt,*/?.log}"))] == ["a b.txt", "c.log"]
    assert (system.globStatus(Path("absent")), system.globStatus(Path("absent/*"))) == (None, [])
    assert system.getContentSummary(Path("in")).getLength() == 6
    assert system.rename(Path("in/a b.txt"), Path("in/deep")) and system.rename(Path("in/deep"), Path("done/day"))
    assert system.open(Path("done/day", "a b.txt")).readAllBytes() == b"abc"
    with pytest.raises(Py4JJavaError, match="not empty"):
        system.delete(Path("done"), False)
    with pytest.raises(Py4JJavaError, match="to itself"):
        spark._jvm.FileUtil.copy(system, Path("done/day/c.log"), system, Path("done/day"), True, configuration)
    with pytest.raises(Py4JJavaError, match="FileNotFoundException"):
        system.listStatus(Path("absent"))
    with pytest.raises(IllegalArgumentException, match="Wrong FS"):
        system.delete(Path(f"s3a://bucket{tmp_path}/done"), True)
    assert system.delete(Path("done"), True) and not system.delete(Path("done"), True)


def test_the_configuration_reaches_every_session_and_the_bucket(spark):
    configuration = spark.sparkContext._jsc.hadoopConfiguration()
    for key, value in {"endpoint": "http://127.0.0.1:1", "access.key": "all", "bucket.own.access.key": "own", "secret.key": "s"}.items():
        configuration.set(f"fs.s3a.{key}", value)
    for session in (spark, spark.newSession()):
        assert session.conf.get("spark.hadoop.fs.s3a.endpoint") == "http://127.0.0.1:1"
    spark.conf.set("fs.s3a.secret.key", "later")
    assert [configuration.get(f"fs.s3a.{key}") for key in ("bucket.own.access.key", "secret.key")] == ["own", "later"]


def test_loggers_follow_the_level_and_other_classes_are_refused(spark, capsys):
    logger = spark._jvm.org.apache.log4j.LogManager.getLogger("shop.orders")
    spark.sparkContext.setLogLevel("warn")
    logger.info("quiet")
    logger.warn("loud")
    assert capsys.readouterr().err.split(" ", 2)[2] == "WARN shop.orders: loud\n"
    assert "|  0|" in spark.range(1)._jdf.showString(5, 20, False)
    with pytest.raises(NotImplementedError, match="psycopg"):
        spark._jvm.java.sql.DriverManager.getConnection("jdbc:postgresql:shop")
    with pytest.raises(TypeError, match="no JVM"):
        spark._jvm.com.amazon.deequ.VerificationSuite()
    with pytest.raises(NotImplementedError, match="hdfs"):
        spark._jvm.org.apache.hadoop.fs.Path("hdfs:///in").getFileSystem(spark._jsc.hadoopConfiguration())


def test_files_and_empty_folders_of_a_bucket(spark, minio):
    configuration, Path = spark._jsc.hadoopConfiguration(), spark._jvm.org.apache.hadoop.fs.Path
    keys = {"access.key": "wrong", "secret.key": "wrong", "bucket.lake.access.key": minio.access_key, "bucket.lake.secret.key": minio.secret_key}
    for key, value in {"endpoint": minio.url, **keys}.items():
        configuration.set(f"fs.s3a.{key}", value)
    root = "s3a://lake/hadoop é"
    files = Path(root).getFileSystem(configuration)

    def names(folder):
        return [(entry.getPath().getName(), entry.isDirectory()) for entry in files.listStatus(Path(f"{root}/{folder}"))]

    assert not files.exists(Path(root)) and files.mkdirs(Path(f"{root}/empty/inner")) and names("empty") == [("inner", True)]
    content = gzip.compress(b"a\nb\n") + gzip.compress(random.Random(1).randbytes(10 << 20).hex().encode(), 1)
    stream = files.create(Path(f"{root}/in/a 50%#.gz"))
    stream.write(content)
    stream.close()
    assert minio.get("lake", "hadoop é/in/a 50%#.gz") == files.open(Path(f"{root}/in/a 50%#.gz")).readAllBytes() == content
    assert spark.sparkContext.textFile(f"{root}/in").map(len).collect() == [1, 1, 20 << 20]
    assert files.rename(Path(f"{root}/in/a 50%#.gz"), Path(f"{root}/empty/inner")) and names("in") == []
    assert files.getContentSummary(Path(f"{root}/empty")).getDirectoryCount() == 2
    assert files.delete(Path(f"{root}/empty"), True) and names("") == [("in", True)]
    assert files.delete(Path(root), True) and not files.exists(Path(root))
    with pytest.raises(Exception, match="FileNotFoundException"):
        files.open(Path(f"{root}/gone"))
    configuration.set("fs.s3a.bucket.lake.secret.key", "hunter2")
    with pytest.raises(Exception, match="IOException") as refusal:
        Path(root).getFileSystem(configuration).exists(Path(root))
    assert "hunter2" not in str(refusal.value)


def test_a_schema_goes_through_java_to_ddl_and_back(spark):
    java = spark._jvm.org.apache.spark.sql.types
    schema = StructType().add("order id", "long", False, {"comment": "clé"}).add("box", StructType().add("width", "double", False))
    within = "" if pyspark.__version__.startswith("3.") else " NOT NULL"
    for kind in (java.DataType.fromJson(schema.json()), spark._jsparkSession.parseDataType(schema.json())):
        assert kind.toDDL() == f"`order id` BIGINT NOT NULL COMMENT 'clé',box STRUCT<width: DOUBLE{within}>"
        assert kind.catalogString() == "struct<order id:bigint,box:struct<width:double>>"
        assert kind.treeString().startswith("root\n |-- order id: long (nullable = false)\n")
    parsed = java.StructType.fromDDL("`order id` BIGINT NOT NULL COMMENT 'clé', box STRUCT<width: DOUBLE NOT NULL>")
    assert StructType.fromJson(json.loads(parsed.json())) == schema
    expected = '{"type":"struct","fields":[{"name":"id","type":"long","nullable":false,"metadata":{}}]}'
    assert spark.range(1)._jdf.schema().json() == expected
