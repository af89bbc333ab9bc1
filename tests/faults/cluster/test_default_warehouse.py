"""The warehouse that a deployment gives its clients is a default, and a run says where it writes."""
import pytest
from project import Project

JOB = """
[job]
name = "j"
version = 2
[params]
place = { type = "string", default = "relative" }
[[table]]
name = "t"
mode = "overwrite"
sql = "SELECT 1 AS n"
"""


@pytest.mark.parametrize(("root", "options", "expected"), [
    (None, [], "default"),
    ("${place}", [], "default"),
    ("HERE/own", [], "own"),
    ("${place}", ["--param", "place=file://HERE/own"], "own"),
    ("relative", ["--conf", "job.timeout=1h"], "default"),
    ("relative", ["--conf", "warehouse.root=own"], "own"),
])
def test_only_a_missing_or_relative_root_is_replaced(project: Project, root: str | None, options: list[str], expected: str) -> None:
    here = str(project.folder)
    project.environment["LAKE_DEFAULT_WAREHOUSE"] = f"{here}/default"
    project.write("job.toml", JOB + (f'[warehouse]\nroot = "{root}"'.replace("HERE", here) if root else ""))
    output = project.run(*[option.replace("HERE", here) for option in options])
    assert list(project.folder.glob("*/t/_delta_log")) == [project.folder / expected / "t/_delta_log"]
    assert f"writes to file://{here}/{expected}\n" in output
    assert ("LAKE_DEFAULT_WAREHOUSE" in output) == (expected == "default")
    if root is None:
        assert "42" in project.lake("sql", "SELECT n + 41 FROM t").stdout


def test_keys_that_the_environment_sets_are_named(project: Project) -> None:
    project.write("job.toml", JOB + '[warehouse]\nroot = "own"')
    project.environment |= {"LAKE_CONF": "warehouse.root=warehouse\njob.timeout=1h", "LAKE_PARAM": "place=hidden"}
    output = project.run()
    assert project.rows("t") == [(1,)] and "hidden" not in output
    assert all(f"sets {key}\n" in output for key in ["warehouse.root", "job.timeout", "params.place"])
    assert "LAKE_CONF" not in project.run("--dry-run", "--conf", "job.timeout=2h")
