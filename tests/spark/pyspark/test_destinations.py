"""A program writes nothing where its user has asked for a trial, or for another place."""
import pytest

WRITER = """
    from pyspark.sql import SparkSession
    SparkSession.builder.getOrCreate().range(1).write.parquet("written")
"""


def site(tmp_path, name, value):
    (tmp_path / "core-site.xml").write_text(f"<configuration><property><name>{name}</name><value>{value}</value></property></configuration>")


@pytest.mark.parametrize(("arguments", "variables", "message"), [
    ([], {"LAKE_DRY_RUN": "true"}, "no dry run"), (["--branch", "x"], {}, "before the file"), (["--branch=x"], {}, "before the file")])
def test_a_trial_that_would_write_production_is_refused(submit, tmp_path, arguments, variables, message):
    done = submit(WRITER, *arguments, env=variables)
    assert done.returncode == 2 and message in done.stderr, done.stderr
    assert not (tmp_path / "written").exists()


def test_a_program_keeps_an_option_branch_of_its_own(submit):
    assert submit("import sys\nprint(sys.argv.index('--branch'))", "--branch", "x", env={"LAKE_DRY_RUN": "false"}).stdout == "1\n"
    assert submit("--", "import sys\nprint(sys.argv[2])", "--branch", "x").stdout == "x\n"


def test_the_deploy_mode_of_jobs_is_not_ignored_silently(submit):
    done = submit("--master", "spark://127.0.0.1:1", "print('here')\n", env={"LAKE_DEPLOY_MODE": "cluster"})
    assert done.stdout == "here\n" and "pass --deploy-mode" in done.stderr, done.stderr


def test_a_default_file_system_in_core_site_is_refused(submit, tmp_path):
    site(tmp_path, "fs.defaultFS", "s3a://gold")
    done = submit(WRITER, env={"HADOOP_CONF_DIR": str(tmp_path)})
    assert done.returncode != 0 and "fs.defaultFS" in done.stderr, done.stderr
    assert not (tmp_path / "written").exists()


def test_a_warehouse_without_a_scheme_is_in_the_default_file_system(submit, tmp_path):
    site(tmp_path, "fs.defaultFS", "s3a://gold/")
    program = "from lake_spark.settings import application_settings\nprint(application_settings({})['spark.sql.warehouse.dir'])"
    variables = {"HADOOP_CONF_DIR": str(tmp_path)}
    assert submit("--conf", "spark.sql.warehouse.dir=/tables", program, env=variables).stdout == "s3a://gold/tables\n"
    assert "not in fs.defaultFS" in submit("--conf", "spark.sql.warehouse.dir=tables", program, env=variables).stderr


def test_the_endpoint_of_core_site_counts_unless_a_setting_names_another(submit, tmp_path):
    site(tmp_path, "fs.s3a.endpoint", "http://${env.STORE}:${env.STORE_PORT:-1}")
    program = "from pyspark.sql import SparkSession\nprint(SparkSession.builder.getOrCreate().conf.get('spark.hadoop.fs.s3a.endpoint'))"
    variables = {"SPARK_CONF_DIR": str(tmp_path), "STORE": "127.0.0.1"}
    assert submit(program, env=variables).stdout == "http://127.0.0.1:1\n"
    assert submit("--conf", "spark.hadoop.fs.s3a.endpoint=http://127.0.0.1:2", program, env=variables).stdout == "http://127.0.0.1:2\n"
