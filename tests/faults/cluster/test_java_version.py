"""Floats get the digits of the Java that LAKE_JAVA_VERSION names. The values are those of Spark 4.2 on Java 17 and 25."""
import pytest
from project import Project

JOB = """
[job]
name = "j"
version = 2
[warehouse]
root = "warehouse"
[[table]]
name = "t"
mode = "overwrite"
sql = "SELECT cast(cast(id AS float) AS string) AS text FROM range(123456792, 123456793)"
"""


@pytest.mark.parametrize(("version", "text"), [("", "1.23456792E8"), ("17", "1.23456792E8"), ("25", "1.2345679E8")])
def test_a_float_has_the_digits_of_that_java(project: Project, version: str, text: str) -> None:
    project.environment["LAKE_JAVA_VERSION"] = version
    project.write("job.toml", JOB)
    project.run()
    assert project.rows("t") == [(text,)]


def test_a_value_that_is_no_version_is_refused(project: Project) -> None:
    project.environment["LAKE_JAVA_VERSION"] = "temurin"
    project.write("job.toml", JOB)
    assert "such as 17 or 25" in project.fails("setting")


def test_workers_refuse_a_query_with_other_digits(project: Project, start_cluster) -> None:
    cluster = start_cluster(workers=1, environment={"LAKE_JAVA_VERSION": "25"})
    project.write("job.toml", JOB.replace("123456792, 123456793)", "123456792, 133456792) ORDER BY id LIMIT 1"))
    submit = ["submit", "--master", cluster.url, "--deploy-mode", "client", "job.toml"]
    refused = project.lake(*submit)
    assert refused.returncode != 0 and "give LAKE_JAVA_VERSION the same value" in refused.stderr, refused.stderr
    project.environment["LAKE_JAVA_VERSION"] = "21"
    assert project.lake(*submit).returncode == 0
    assert project.rows("t") == [("1.2345679E8",)]
