"""What a run says about a job that is probably not meant so."""
import pyarrow
from deltalake import write_deltalake

JOB = """
[params]
day = { type = "date", default = "2026-01-01" }
[[source]]
name = "s"
format = "csv"
path = "in/"
incremental = true
[[table]]
name = "bronze.t"
from = "s"
mode = "append"
[[table]]
name = "silver.t"
mode = "merge"
keys = ["id"]
sql = '''SELECT id, %s AS v, '${day}' AS day FROM stream(bronze.t)'''
"""


def test_a_changed_query_is_named_once_and_another_day_is_no_change(project):
    warned = []
    for number, value in enumerate(["lower(x)", "lower( x )", "upper(x)", "upper(x)"], start=1):
        project.job(JOB % value)
        project.write(f"in/{number}.csv", f"id,x\n{number},Ab\n")
        warned.append("the query has changed" in project.run("--param", f"day=2026-01-0{number}"))
    assert warned == [False, False, True, False]


def test_a_column_in_double_quotes_and_a_retired_switch_are_named(project):
    project.job("engine = { cheap_conditions = false }" + JOB % 'concat("X", "y")')
    project.write("in/1.csv", "id,x\n1,\x1b[2J\n")
    output = project.run()
    assert '"X" is a string, not the column' in output and '"y"' not in output
    assert "job.engine.cheap_conditions has no effect" in output
    assert "\\u{1b}[2J" in project.run("--show", "bronze.t")


def test_a_refused_source_is_not_hidden_by_the_next_step(project):
    project.job(JOB % "x")
    project.write("in/1.csv", "id,x\n1,Müller\n".encode("cp1252"))
    result = project.submit()
    assert result.returncode != 0 and "UTF-8" in result.stderr and "does not exist" not in result.stderr


def test_a_key_below_an_expectation_is_sent_above_it(project):
    project.job(JOB % "x" + '[[table.expect]]\nname = "e"\ncheck = "id > 0"\naction = "warn"\naudit = true\n')
    assert "must stand above" in project.fails("unknown-key")


def test_a_location_registers_the_table_that_is_there(project):
    write_deltalake(project.folder / "elsewhere", pyarrow.table({"id": [7]}))
    (project.folder / "warehouse").mkdir()
    statements = f"CREATE TABLE t (id bigint) LOCATION '{project.folder}/elsewhere'; SELECT id FROM t"
    result = project.lake("sql", "--warehouse", "warehouse", "--output", "csv", statements)
    assert result.stdout.split()[-2:] == ["id", "7"], result.stderr
