"""Mistakes in job.toml and in the rows that it reads."""
import subprocess

import pytest
from project import PROGRAMS, TIMEOUT_SECONDS, Project

BRONZE = """
[[source]]
name = "s"
format = "csv"
path = "in/"
incremental = true
[[table]]
name = "bronze.t"
from = "s"
mode = "append"
"""
ROWS = "shop,id,amount,day\nnorth,1,5,2026-01-01\nsouth,2,n/a,soon\n"


def silver(sql: str, mode: str = 'mode = "overwrite"') -> str:
    return f'{BRONZE}[[table]]\nname = "silver.t"\nsql = "{sql}"\n{mode}\n'


def endpoint(path: str, sql: str, keys: str = "") -> str:
    return f'[[endpoint]]\npath = "{path}"\nsql = "{sql}"\n{keys}\n'


def test_a_file_in_another_encoding_is_the_failure_and_not_the_missing_table_behind_it(project: Project) -> None:
    project.job(silver("SELECT * FROM stream(bronze.t)", 'mode = "merge"\nkeys = ["id"]'))
    project.write("in/1.csv", "id,x\n1,Müller\n".encode("cp1252"))
    result = project.submit()
    assert result.returncode != 0 and "UTF-8" in result.stderr and "does not exist" not in result.stderr


@pytest.mark.parametrize("options", [(), ("--dry-run",)])
def test_endpoints_that_cannot_answer_are_named_and_the_job_still_runs(project: Project, options: tuple[str, ...]) -> None:
    params = 'params = { id = { type = "int" }, since = { type = "date" } }'
    project.job(BRONZE + endpoint("column", "SELECT amuont FROM bronze.t") + endpoint("table", "SELECT * FROM bronze.u")
                + endpoint("right", "SELECT shop, current_user FROM bronze.t WHERE id = :id AND day > :since", params))
    project.write("in/1.csv", ROWS)
    # The second run finds nothing to do.
    for _ in range(2):
        column, table = [line for line in project.run(*options).splitlines() if "warning: endpoint" in line]
        assert "endpoint column (job.toml:" in column and "no column 'amuont'" in column
        assert "endpoint table (job.toml:" in table and "table bronze.u does not exist" in table


@pytest.mark.parametrize("version", [1, 2])
def test_an_endpoint_may_call_a_function_that_only_a_gateway_has(project: Project, version: int) -> None:
    project.job(BRONZE + endpoint("function", "SELECT of_gateway(id) AS n FROM bronze.t")
                + endpoint("column", "SELECT upper(shpo) AS s, count(*) AS n FROM bronze.t GROUP BY 1")
                + endpoint("words", "SELECT `invalid function` FROM bronze.t"))
    project.write("job.toml", (project.folder / "job.toml").read_text().replace("version = 2", f"version = {version}"))
    project.write("in/1.csv", ROWS)
    output = project.run()
    assert "endpoint column" in output and "endpoint words" in output and "endpoint function" not in output, output


def test_an_endpoint_may_read_a_view(project: Project) -> None:
    project.job(BRONZE)
    project.write("in/1.csv", ROWS)
    project.run()
    assert project.lake("sql", "--warehouse", "warehouse", "CREATE VIEW bronze.v AS SELECT id FROM bronze.t").returncode == 0
    project.job(BRONZE + endpoint("view", "SELECT id FROM bronze.v") + endpoint("wrong", "SELECT nothing FROM bronze.t"))
    output = project.run()
    assert "endpoint wrong" in output and "endpoint view" not in output


def test_an_undeclared_parameter_of_an_endpoint_points_to_its_params(project: Project) -> None:
    project.job(BRONZE + endpoint("a", "SELECT * FROM bronze.t WHERE id = :id"))
    problem, _, remedy = project.fails("unknown-param").partition("next:")
    assert "'params' of the endpoint" in problem and "`params` of its endpoint" in remedy


@pytest.mark.parametrize("steps, place", [
    (silver("SELECT shop, CAST(amount AS int) AS b FROM bronze.t"),
     "column 'amount' of bronze.t, for example in the row with shop = 'south'"),
    (silver("SELECT id, CAST(day AS date) AS day FROM stream(bronze.t)", 'mode = "merge"\nkeys = ["id"]'),
     "column 'day' of bronze.t, for example in the row with id = '2'"),
    (silver("SELECT sum(CAST(upper(b.amount) AS decimal(9,2))) AS n FROM range(3) a JOIN bronze.t b USING (id)"),
     "column 'amount' of bronze.t: "),
    (BRONZE.replace('from = "s"', 'sql = "SELECT shop, CAST(amount AS double) AS n FROM s"'),
     "column 'amount' of s, for example in the row with shop = 'south'"),
    (BRONZE + '[[export]]\nname = "e"\nsql = "SELECT shop, CAST(amount AS int) AS n FROM bronze.t"\npath = "out.csv"\n',
     "column 'amount' of bronze.t, for example in the row with shop = 'south'"),
], ids=["table", "merge", "join", "source", "export"])
def test_a_failed_cast_names_its_column_and_row(project: Project, steps: str, place: str) -> None:
    project.job(steps)
    project.write("in/1.csv", ROWS)
    problem, _, remedy = project.fails("sql-runtime").partition("next:")
    assert place in problem and "correct the row" in remedy


def test_a_failed_cast_shows_no_value_of_a_table_with_sensitive_columns(project: Project) -> None:
    project.job(silver("SELECT shop, CAST(amount AS int) AS n FROM bronze.t").replace('"append"', '"append"\nsensitive = ["shop"]'))
    project.write("in/1.csv", ROWS)
    assert "south" not in project.fails("sql-runtime")


def test_a_full_warehouse_is_named(project: Project) -> None:
    project.job('[[table]]\nname = "a.b"\nmode = "append"\nsql = "SELECT md5(string(id)) AS h FROM range(20000)"\n')
    (project.folder / "warehouse").mkdir()
    small_disk = ["unshare", "--map-root-user", "--mount", "sh", "-c", 'mount -t tmpfs -o size=64k tmpfs warehouse && exec "$@"', "sh"]
    result = subprocess.run([*small_disk, PROGRAMS / "lake", "submit", "--deploy-mode", "local", "job.toml"], cwd=project.folder,
                            env=project.environment, text=True, capture_output=True, timeout=TIMEOUT_SECONDS)
    problem, _, remedy = result.stderr.partition("next:")
    assert "resource/disk-full" in problem and "disk of the warehouse" in remedy, result.stderr


def test_a_key_of_the_table_below_an_expectation_is_sent_above_it(project: Project) -> None:
    project.job(BRONZE + '[[table.expect]]\nname = "e"\ncheck = "id > 0"\naction = "warn"\naudit = true\n')
    assert "must stand above [[table.expect]]" in project.fails("unknown-key")


@pytest.mark.parametrize("version", [1, 2])
def test_a_column_that_group_by_lacks_is_named_without_a_wildcard(project: Project, version: int) -> None:
    project.job(silver("SELECT shop, id, count(*) AS n FROM bronze.t GROUP BY id"))
    project.write("job.toml", (project.folder / "job.toml").read_text().replace("version = 2", f"version = {version}"))
    project.write("in/1.csv", ROWS)
    output = project.fails("sql-plan")
    assert "shop" in output and "GROUP BY" in output and "wildcard" not in output


def test_json_that_is_too_deep_is_refused_with_its_depth(project: Project) -> None:
    project.job(BRONZE.replace('"csv"', '"json"'))
    project.write("in/1.json", '{"a":' * 100_000 + "1" + "}" * 100_000)
    assert "nested 100000 deep" in project.fails("source-schema")


def test_shown_rows_do_not_steer_the_terminal(project: Project) -> None:
    project.job(BRONZE)
    project.write("in/1.csv", "id,x\n1,\x1b[2J\n")
    output = project.run("--show", "bronze.t")
    assert "\\u{1b}[2J" in output and "\x1b" not in output


@pytest.mark.parametrize("choice, written", [("", "=1+1"), ("escape_formulas = true", "'=1+1")])
def test_a_formula_in_an_export_is_escaped_or_named(project: Project, choice: str, written: str) -> None:
    project.job(f'[[export]]\nname = "e"\nsql = "SELECT \'=1+1\' AS v"\npath = "out.csv"\ncsv = {{ {choice} }}\n')
    assert ("escape_formulas = true" in project.run()) == (not choice)
    assert (project.folder / "out.csv").read_text().split() == ["v", written]


@pytest.mark.parametrize("named, others, rows", [
    ("data/tickets/", [], 8), ("data/tickets/*.csv", [], 8), ("data/tickets", ["staff.csv"], 8), ("data/tickets/day-1.csv", [], 4)])
def test_init_keeps_the_folder_of_one_file_and_sums_no_key(project: Project, named: str, others: list[str], rows: int) -> None:
    header = "ticket_no,queue,minutes\n"
    project.write("data/tickets/day-1.csv", header + "17,a,5\n17,a,7\n31,b,2\n45,b,9\n")
    for name in others:
        project.write(f"data/tickets/{name}", "name,room\nAnn,a\n")
    assert project.lake("init", "--from", named).returncode == 0
    job = (project.folder / "job.toml").read_text()
    assert "sum(minutes)" in job and "sum(ticket_no)" not in job
    project.write("data/tickets/day-2.csv", header + "52,a,1\n53,a,3\n54,b,4\n55,b,8\n")
    project.run()
    assert len(project.rows("bronze.day")) == rows
