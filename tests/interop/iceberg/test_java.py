"""Iceberg's library for Java, which Spark and Trino use, reads our metadata."""
import pathlib
import subprocess

from servers.install import from_maven
from servers.server import JAVA

ARTIFACTS = [*(f"org.apache.iceberg:iceberg-{name}:1.12.0" for name in ("core", "data", "parquet", "orc")),
             *(f"org.apache.hadoop:hadoop-client-{name}:3.5.0" for name in ("api", "runtime"))]


def test_java_reads_a_table_whose_columns_and_partitioning_have_changed(spark, tmp_path):
    for statement in [
        "CREATE TABLE db.t (id BIGINT, q STRING, ts TIMESTAMP) USING iceberg PARTITIONED BY (bucket(4, id), days(ts))",
        "INSERT INTO db.t VALUES (1, 'a b', TIMESTAMP '1969-12-31 23:59:59'), (2, NULL, NULL)",
        "ALTER TABLE db.t REPLACE PARTITION FIELD bucket(4, id) WITH bucket(8, id)",
        "ALTER TABLE db.t DROP PARTITION FIELD days(ts)",
        "ALTER TABLE db.t RENAME COLUMN q TO p",
        "ALTER TABLE db.t ADD COLUMN ts_day INT",
        "INSERT INTO db.t VALUES (3, 'c', NULL, 1), (4, 'd', NULL, 1)",
        "DELETE FROM db.t WHERE id = 4",
    ]:
        spark.sql(statement)
    command = [*JAVA, "-cp", from_maven("iceberg", *ARTIFACTS) / "*", pathlib.Path(__file__).with_name("Rows.java"), tmp_path / "w/db/t"]
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    fields, *rows = done.stdout.splitlines()
    assert len(set(fields.split(","))) == 3
    assert sorted(rows) == ["1,a b,1969-12-31T23:59:59Z", "2,null,null", "3,c,null"]
