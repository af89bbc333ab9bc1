"""`python -m lake_spark`, the switch LAKE_SPARK, and notebooks."""
import sys
import venv

import pytest
from conftest import ROOT

LAUNCH = (sys.executable, "-m", "lake_spark")


@pytest.mark.parametrize("ending", ["", "sys.exit(7)", "sys.exit('no input')", "(lambda: 1 / 0)()", "raise KeyboardInterrupt", "def"])
def test_a_program_begins_and_ends_as_in_plain_python(run, tmp_path, ending):
    (tmp_path / "jobs").mkdir()
    (tmp_path / "jobs/job.py").write_text(f"import sys, __main__\nprint(sys.argv, sys.path[0], __name__, __main__.__file__)\n{ending}\n")
    plain, launched = (run(*command, "jobs/job.py", "-m", "a b") for command in ([sys.executable], LAUNCH))
    assert (launched.returncode, launched.stdout, launched.stderr) == (plain.returncode, plain.stdout, plain.stderr)


def test_the_wheel_changes_nothing_without_the_switch_and_names_what_to_install(run, tmp_path):
    venv.create(tmp_path / "venv", symlinks=True)
    packages, = tmp_path.glob("venv/lib/*/site-packages")
    for name in ("lake_spark", "lake_spark.pth"):
        (packages / name).symlink_to(ROOT / "python" / name)

    def python(source, switch):
        return run(tmp_path / "venv/bin/python", "-c", source, env={"PYTHONPATH": "", "LAKE_SPARK": switch})

    assert [python("import sys; print('lake_spark' in sys.modules)", switch).stdout for switch in ("", "1")] == ["False\n", "True\n"]
    assert "-m pip install 'pyspark[connect]" in python("import pyspark", "1").stderr
    for version, remedy in (("3.3.2", "'pyspark[connect]==3.5.*'"), ("3.5.10", "'pyspark[connect]==3.5.10'")):
        (packages / "pyspark.py").write_text(f"__version__ = '{version}'")
        assert f"-m pip install {remedy}" in python("import pyspark", "1").stderr


def test_a_child_process_runs_on_lake_in_the_zone_of_the_host(submit):
    result = submit("""
        import subprocess, sys
        child = "from pyspark.sql import *; print(SparkSession.builder.getOrCreate().sql('SELECT hour(timestamp_seconds(0))').first()[0])"
        subprocess.run([sys.executable, "-c", child], check=True)
        """, env={"TZ": "Asia/Tokyo", "PYTHONPATH": ""})
    assert (result.stdout, result.stderr) == ("9\n", "")


def test_an_exported_notebook_has_its_globals_and_cells(run, tmp_path):
    def export(name, *cells):
        (tmp_path / name).write_text("# Databricks notebook source\n" + "\n\n# COMMAND ----------\n\n".join(cells) + "\n")

    export("setup.py", "dbutils.widgets.text('size', '1'); dbutils.widgets.text('unit', 'kg'); folder = 'out'")
    export("child.py", "dbutils.notebook.exit(dbutils.widgets.get('word') * 2)", "1 / 0")
    export("main.py", "# MAGIC %md # Title", "# MAGIC %run ./setup",
           "# DBTITLE 1,Rows\n# MAGIC %sql\n# MAGIC CREATE TEMP VIEW v AS SELECT ${size} AS n; -- it's; done\n"
           "# MAGIC SELECT concat(n, ';', :unit) AS label FROM v;",
           "dbutils.fs.put('note', _sqldf.first().label); dbutils.fs.mv('note', folder + '/')",
           "print(dbutils.fs.head(dbutils.fs.ls(folder)[0].path), dbutils.notebook.run('child', 0, {'word': 'ab'}))",
           "# MAGIC %python\n# MAGIC dbutils.secrets.get('shop', 'db-key')")
    result = run(*LAUNCH, "main.py", "--size", "30")
    assert "|30;kg|" in result.stdout and result.stdout.endswith("30;kg abab\n"), result.stderr
    last_line = len((tmp_path / "main.py").read_text().splitlines())
    assert result.returncode == 1 and f'main.py", line {last_line},' in result.stderr and "SHOP_DB_KEY" in result.stderr
