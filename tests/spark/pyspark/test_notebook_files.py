"""`lake submit` of .ipynb and .sql files."""
import json

import delta_reader
import pytest
from program_jobs import Project

DATABRICKS = {"application/vnd.databricks.v1+notebook": {"language": "python"}}


def ipynb(path, *sources, metadata=None):
    """A source that begins with `# parameters` gets that tag."""
    cells = [{"cell_type": "code", "source": source.splitlines(keepends=True),
              "metadata": {"tags": ["parameters"] if source.startswith("# parameters") else []}} for source in sources]
    path.write_text(json.dumps({"nbformat": 4, "metadata": metadata or {}, "cells": [{"cell_type": "markdown", "source": "# A"}, *cells]}))
    return path


def test_a_notebook_of_jupyter_has_its_own_session_typed_parameters_and_magics(submit, tmp_path):
    done = submit(ipynb(
        tmp_path / "daily.ipynb",
        "# parameters\ncount = 1\nlabel = 'x'\nis_full = True",
        "%matplotlib inline\nfrom pyspark.sql import SparkSession\n"
        "spark = SparkSession.builder.config('spark.sql.warehouse.dir', 'own').getOrCreate()",
        "text = '''\n%s\n!kept'''\nif count:\n    !echo {label} $count > out.txt\n%time spark.range(count).createTempView('numbers')",
        "%%sql\nCREATE TABLE t USING delta AS SELECT id, :label AS label FROM numbers",
        "assert (text, is_full) == ('\\n%s\\n!kept', False)",
    ), "--count", 2, "label=007", "--is_full=false")
    assert done.returncode == 0, done.stderr
    assert delta_reader.rows(tmp_path / "own/t") == [(0, "007"), (1, "007")] and (tmp_path / "out.txt").read_text() == "007 2\n"


@pytest.mark.parametrize(("source", "argument", "message"), [
    ("%%scala\nval a = 1", "n=1", "the %scala cell of"),
    ("x = 1\n%store x", "n=1", "[cell 4]:2 is not supported"),
    ("x = 1", "n=many", "the parameter n is 'many'"),
])
def test_what_a_notebook_cannot_have_is_refused_before_it_writes(submit, tmp_path, source, argument, message):
    done = submit(ipynb(tmp_path / "a.ipynb", "# parameters\nn = 0", "open('out', 'w')", source), argument)
    assert done.returncode == 1 and message in done.stderr and not (tmp_path / "out").exists(), done.stderr


def test_a_notebook_of_databricks_has_widgets_and_runs_others(submit, tmp_path):
    (tmp_path / "setup.sql").write_text("""-- Databricks notebook source
CREATE WIDGET TEXT size DEFAULT '2';
CREATE TABLE t AS SELECT id FROM range(${size})

-- COMMAND ----------

-- MAGIC %python
-- MAGIC offset = 5
""")
    done = submit(ipynb(tmp_path / "a.ipynb", "%run ./setup", "%sql\nINSERT INTO t VALUES (:first)",
                        "dbutils.notebook.exit(spark.table('t').count() + offset)", "%scala\nval a = 1", metadata=DATABRICKS), "first=7")
    assert (done.returncode, done.stdout.split()[-1:]) == (0, ["8"]), done.stderr
    assert delta_reader.rows(tmp_path / "spark-warehouse/t") == [(0,), (1,), (7,)]


def test_a_job_gives_its_parameters_to_a_file_of_sql_and_names_the_failed_line(run, tmp_path):
    project = Project(tmp_path, run)
    (tmp_path / "daily.sql").write_text("""-- One; two
CREATE TABLE IF NOT EXISTS t (name string);
INSERT INTO t VALUES (:name);

SELECT assert_true(count(*) < 2, 'too many') FROM t;
SELECT 1""")
    (tmp_path / "job.toml").write_text('[job]\nname = "a"\npublish = "together"\n[params]\nname = { type = "string", default = "it\'s; ok" }\n'
                                       '[warehouse]\nroot = "warehouse"\n[program]\nmain = "daily.sql"')
    project.submit()
    message = project.submit(exit_code=2)["failure"]["message"]
    assert " at daily.sql:5: " in message and "too many" in message
    assert project.rows("t") == [("it's; ok",)]


def test_dbfs_and_mount_points_lead_to_one_place_in_each_call(submit, tmp_path):
    done = submit("--conf", f"spark.lake.mounts=/mnt/raw=landing, /Volumes/a/b=file://{tmp_path}/volume", ipynb(tmp_path / "a.ipynb", """
import pytest
from delta.tables import DeltaTable
dbutils.fs.put("dbfs:/mnt/raw/in/a.csv", "1\\n2\\n")
assert [file.name for file in dbutils.fs.ls("/mnt/raw/in")] == ["a.csv"] and sc.textFile("/mnt/raw/in").count() == 2
assert str(spark._jvm.org.apache.hadoop.fs.Path("dbfs:/", "mnt//raw/in")).endswith("/landing/in")
spark.read.csv("/mnt/raw/in", "n int").write.save("dbfs:/FileStore/t")
DeltaTable.forPath(spark, "dbfs:/FileStore/t").delete("n = 1")
spark.sql("CREATE TABLE copy LOCATION '/Volumes/a/b/copy' AS SELECT * FROM delta.`dbfs:/FileStore/t`")
spark.table("copy").write.json("dbfs:/Volumes/a/b/out")
for call in (lambda: spark.range(1).write.save("dbfs:/mnt/other"), lambda: spark.read.csv("dbfs:/mnt/other").count(),
             lambda: dbutils.fs.ls("dbfs:/Volumes/other"), lambda: spark.conf.set("spark.lake.mounts", "/mnt/other=other")):
    with pytest.raises(Exception, match="spark.lake.mounts"):
        call()
""", metadata=DATABRICKS))
    assert done.returncode == 0, done.stderr
    assert delta_reader.rows(tmp_path / "dbfs/FileStore/t") == delta_reader.rows(tmp_path / "volume/copy") == [(2,)]
    assert (tmp_path / "landing/in/a.csv").exists() and list(tmp_path.glob("volume/out/*.json"))


def test_a_job_gives_its_parameters_to_an_export_of_databricks(run, tmp_path):
    project = Project(tmp_path, run)
    project.job("", more='[params]\nsize = { type = "int" }')
    (tmp_path / "job.py").write_text("# Databricks notebook source\ndbutils.widgets.text('size', '1')\n"
                                     "spark.range(int(dbutils.widgets.get('size'))).write.saveAsTable('t')")
    project.submit("--param", "size=2")
    assert project.rows("t") == [(0,), (1,)]
