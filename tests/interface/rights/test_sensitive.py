"""A canary in a sensitive column passes through failing jobs and queries, and is found nowhere but in the tables."""
import itertools
import pathlib
import re
import sys
import urllib.error
import urllib.request

import doors
import psycopg
import pytest
from deltalake import DeltaTable
from pyspark.errors import PySparkException

CANARY = "CANARY-4711"
PEOPLE = f"id,ssn,city\n1,{CANARY},Rome\n2,{CANARY},Oslo\n"
LOAD = """
[[source]]
name = "raw"
format = "csv"
path = "people.csv"
[[table]]
name = "hr.people"
from = "raw"
mode = "overwrite"
sensitive = ["ssn"]
"""
# Its job says nothing about sensitive columns.
DERIVE = """
[[table]]
name = "hr.derived"
sql = "SELECT id, city, concat('x', ssn) AS tax FROM hr.people"
mode = "overwrite"
expect = [{ name = "small", check = "id < 2", action = "quarantine" }]
"""


def step(sql, more='mode = "overwrite"'):
    return f'[[table]]\nname = "hr.failing"\nsql = "{sql}"\n{more}\n'


FAILING = [
    ("sql-runtime", step("SELECT CAST(ssn AS int) AS n FROM hr.people")),
    ("sql-runtime", step("SELECT to_date(tax, 'yyyy') AS n FROM hr.derived")),
    ("sql-runtime", step("SELECT id FROM hr.people WHERE raise_error(ssn) IS NULL")),
    ("merge-ambiguous", step("SELECT ssn, city FROM hr.people", 'mode = "merge"\nkeys = ["ssn"]')),
    ("merge-null", step("SELECT ssn, nullif(id, 1) AS id FROM hr.people", 'mode = "merge"\nkeys = ["ssn", "id"]')),
    ("bad-record", LOAD.replace("hr.people", "hr.typed").replace(
        'path = "people.csv"', 'path = "people.csv"\nmode = "fail_fast"\n'
        'schema = [{ name = "id", type = "int" }, { name = "ssn", type = "int" }, { name = "city", type = "string" }]')),
    ("sql-runtime", """[[export]]\nname = "out"\nsql = "SELECT CAST(ssn AS int) AS n FROM hr.people"\npath = "out.csv"\nformat = "csv"\n"""),
]


def load(project, *options):
    project.write("people.csv", PEOPLE)
    for name, steps in (("load", LOAD), ("derive", DERIVE)):
        project.job(steps, name=name)
        done = project.lake("submit", *(options or ("--deploy-mode", "local")), "job.toml")
        assert done.returncode == 0 and CANARY not in done.stdout + done.stderr, done.stderr


def marks(project, table):
    return DeltaTable(project.path(table)).metadata().configuration.get("lake.sensitive")


def crawl(get, paths):
    """The pages that links lead to from these, by path."""
    pages, paths = {}, list(paths)
    while paths:
        if (path := paths.pop()) not in pages:
            try:
                pages[path] = get(path)
            except urllib.error.HTTPError as refusal:
                pages[path] = refusal.read().decode()
            paths += [link.replace("&amp;", "&") for link in re.findall(r'href="(/[^"#?]*)"', pages[path]) if "static" not in link]
    return pages


def files_with_canary(folder):
    files = (file for file in folder.rglob("*") if file.is_file() and "warehouse" not in file.parts)
    return [str(file) for file in files if CANARY.encode() in file.read_bytes()]


@pytest.mark.parametrize("where", ["local", "cluster"])
def test_failing_jobs_show_the_canary_nowhere(project, cluster, where):
    options = ("--deploy-mode", "local") if where == "local" else ("--master", cluster.url)
    load(project, *options)
    for code, steps in FAILING:
        project.job(steps, name="failing")
        done = project.lake("submit", *options, "job.toml")
        output = done.stdout + done.stderr
        assert done.returncode != 0 and f"/{code}" in output and "values are not shown" in output and CANARY not in output, output
    if where == "cluster":
        def get(path):
            with urllib.request.urlopen(f"http://{cluster.http}{path}") as page:
                return page.read().decode(errors="replace")
        pages = crawl(get, ["/", "/api/v1/applications"])
        assert any("values are not shown" in page for page in pages.values())
        assert any("Oslo" in page for page in pages.values()), "the rows that violate an expectation are among the pages"
        assert [path for path, page in pages.items() if CANARY in page] == []
        assert files_with_canary(cluster.folder) == []


def test_without_a_mark_an_error_has_its_value(project):
    project.write("people.csv", PEOPLE)
    project.job(LOAD.replace('sensitive = ["ssn"]', "") + FAILING[0][1])
    assert CANARY in project.fails("sql-runtime")


def test_marks_follow_the_columns_that_are_computed_from_them(project):
    load(project)
    assert marks(project, "hr.derived") == "tax"
    project.job(step("SELECT tax AS t, city, count(*) AS n FROM hr.derived GROUP BY ROLLUP (tax, city)"))
    project.run()
    assert marks(project, "hr.failing") == "t"
    project.job(step("SELECT tax AS t, city, 1L AS n FROM hr.derived", 'mode = "overwrite"\nsensitive = []'))
    project.run()
    assert not marks(project, "hr.failing")


MERGE = "MERGE INTO {t} t USING hr.people s ON t.id = s.id "
WRITES = {
    "INSERT INTO {t} SELECT id, city, ssn FROM hr.people": "b",
    "INSERT INTO {t} (a, id) SELECT tax, id FROM hr.derived": "a",
    "INSERT INTO {t} SELECT id, city, city FROM hr.people WHERE ssn IS NOT NULL": None,
    "UPDATE {t} SET a = (SELECT max(ssn) FROM hr.people)": "a",
    MERGE + "WHEN MATCHED AND s.ssn <> t.b THEN UPDATE SET a = s.city, b = s.ssn": "b",
    MERGE + "WHEN MATCHED AND s.ssn <> t.b THEN UPDATE SET a = s.city": None,
    MERGE + "WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (s.id, lower(s.ssn), s.city)": "a",
}


def test_marks_follow_statements_and_writers_into_other_tables(project):
    load(project)
    with doors.start(project.folder) as gateway, doors.postgres(gateway, "root") as root:
        spark, names = doors.spark(gateway, "root"), (f"hr.t{number}" for number in itertools.count())

        def target():
            name = next(names)
            root.execute(f"CREATE TABLE {name} AS SELECT 1::bigint AS id, 'x' AS a, 'y' AS b")
            return name

        for (text, expected), ask in itertools.product(WRITES.items(), (root.execute, lambda text: spark.sql(text).collect())):
            ask(text.format(t=(name := target())))
            assert marks(project, name) == expected, text
        root.execute(f"BEGIN; INSERT INTO {(name := target())} SELECT id, ssn FROM hr.people; UPDATE {name} SET b = a; COMMIT")
        assert marks(project, name) == "a,b" and (2, CANARY, CANARY) in project.rows(name)
        spark.sql("CREATE TABLE hr.fed TBLPROPERTIES (delta.enableChangeDataFeed = true) AS SELECT ssn FROM hr.people").collect()
        spark.sql("CREATE TABLE hr.changes AS SELECT ssn AS a FROM table_changes('hr.fed', 0)").collect()
        assert marks(project, "hr.changes") == "a"
        frame = spark.table("hr.people").selectExpr("id", "city AS a", "upper(ssn) AS b")
        for name, mode in ((next(names), "error"), (target(), "append"), (target(), "overwrite")):
            frame.write.format("delta").saveAsTable(name, mode=mode)
            assert marks(project, name) == "b", mode
        spark.sql(f"ALTER TABLE {name} SET TBLPROPERTIES ('lake.sensitive' = '')").collect()
        frame.write.insertInto(name)
        assert not marks(project, name)
        spark.sql(f"ALTER TABLE {name} UNSET TBLPROPERTIES ('lake.sensitive')").collect()
        frame.write.insertInto(name)
        assert marks(project, name) == "b"


def test_the_new_columns_of_a_script_that_gets_a_sensitive_one_are_marked(project):
    load(project)
    project.write("s.py", "def transform(rows):\n    return rows.append_column('made', rows['ssn'])\n")
    project.environment["PATH"] = f"{pathlib.Path(sys.executable).parent}:{project.environment['PATH']}"
    project.job(step("SELECT city, ssn FROM hr.people", 'mode = "overwrite"\npython_file = "s.py"\ncolumns = { city = "string", made = "string" }'))
    project.run()
    assert marks(project, "hr.failing") == "made"


@pytest.mark.parametrize("where", ["gateway", "cluster"])
def test_failing_queries_show_the_canary_nowhere(project, cluster, where):
    load(project)
    (project.folder / "people.csv").unlink()
    with doors.start(project.folder, *(["--master", cluster.url, "--cluster-above=0"] if where == "cluster" else [])) as gateway:
        root, spark = doors.postgres(gateway, "root"), doors.spark(gateway, "root")
        root.execute("CREATE VIEW hr.renamed AS SELECT city, lower(city) || ssn AS other FROM hr.people")
        root.execute("CREATE TABLE hr.copy AS SELECT city, other AS third FROM hr.renamed")
        assert marks(project, "hr.copy") == "third"
        assert root.execute("SELECT ssn FROM hr.people WHERE id = 1").fetchall() == [(CANARY,)], "rights decide about rows"
        for text in ["SELECT CAST(ssn AS int) FROM hr.people", "SELECT CAST(other AS date) FROM hr.renamed",
                     "SELECT CAST(third AS int) FROM hr.copy", "SELECT CAST(tax AS int) FROM hr.derived_quarantine",
                     "UPDATE hr.people SET id = CAST(ssn AS int)",
                     "CREATE TABLE hr.never AS SELECT CAST(tax AS int) AS n FROM hr.derived"]:
            for ask in (root.execute, lambda text: spark.sql(text).collect()):
                with pytest.raises((psycopg.DataError, PySparkException), match="values are not shown") as failed:
                    ask(text)
                assert CANARY not in str(failed.value), text
        with pytest.raises(psycopg.DataError, match="typo"):
            root.execute("SELECT CAST(x AS int) FROM (VALUES ('typo')) AS t(x)")
        root.execute("CREATE TEMP TABLE scratch AS SELECT ssn AS s FROM hr.people")
        with pytest.raises(psycopg.DataError, match="values are not shown"):
            root.execute("SELECT CAST(s AS int) FROM scratch")
        pages = crawl(doors.browser(gateway, "root"), ["/tables", "/queries"])
        assert "Oslo" in pages["/tables/hr/renamed"]
        assert [path for path, page in pages.items() if CANARY in page] == []
    assert files_with_canary(project.folder) + files_with_canary(cluster.folder) == []


def test_notes_on_types_and_other_columns_of_the_same_step_keep_the_canary(project):
    project.write("people.csv", "id,ssn\n" + "1,7\n" * 40 + f"2,{CANARY}\n")
    project.job(LOAD.replace('from = "raw"', 'sql = "SELECT id, ssn, lower(ssn) AS x FROM raw"'))
    output = project.run()
    assert "column 'ssn'" in output and CANARY not in output, output
    assert marks(project, "hr.people") == "ssn,x"


def test_a_statement_marks_columns(tmp_path):
    with doors.start(tmp_path) as gateway, doors.postgres(gateway, "root") as root:
        def error(table):
            with pytest.raises(psycopg.Error) as caught:
                root.execute(f"SELECT ssn::int FROM {table}")
            return str(caught.value)

        root.execute(f"CREATE TABLE people AS SELECT '{CANARY}' AS ssn, 'Rome' AS city")
        root.execute("CREATE TABLE marked TBLPROPERTIES ('lake.sensitive' = 'ssn') AS SELECT * FROM people")
        with pytest.raises(psycopg.Error, match="names 'snn'"):
            root.execute("ALTER TABLE people SET TBLPROPERTIES ('lake.sensitive' = 'snn')")
        assert CANARY in error("people")
        root.execute("ALTER TABLE people SET TBLPROPERTIES ('lake.sensitive' = 'city, SSN')")
        root.execute("CREATE TABLE derived TBLPROPERTIES ('lake.sensitive' = 'city') AS SELECT * FROM marked")
        assert [table for table in ("people", "marked", "derived") if CANARY in error(table)] == []
        root.execute("CREATE VIEW listed AS SELECT * FROM people")
        with pytest.raises(psycopg.Error, match="mark the columns of the tables"):
            root.execute("ALTER VIEW listed SET TBLPROPERTIES ('lake.sensitive' = 'ssn')")
