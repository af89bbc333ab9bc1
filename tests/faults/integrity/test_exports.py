"""An exported value arrives as it is, or the run says so."""
import csv
from datetime import datetime

import openpyxl
import pyarrow
import pyarrow.parquet
import pytest

TEXTS = ["", None, 'a "b", c', "a\r\nb", "-1.5", "=1+1", "a;@b"]


def export(name, sql, keys):
    return f'[[export]]\nname = "{name}"\nsql = "{sql}"\n{keys}\n'


@pytest.mark.parametrize("choice", ["", "escape_formulas = false", "escape_formulas = true"])
def test_postgres_reads_the_texts_of_a_csv_file_and_formulas_are_as_the_job_chooses(project, database, choice):
    pyarrow.parquet.write_table(pyarrow.table({"n": range(-7, 0), "v": TEXTS}), project.folder / "in.parquet")
    project.job('[[source]]\nname = "s"\nformat = "parquet"\npath = "in.parquet"\n'
                + export("e", "SELECT * FROM s", f'path = "out.csv"\ncsv = {{ {choice} }}'))
    assert ("column 'v' has text that a spreadsheet" in project.run()) == (not choice)
    database.execute("CREATE TABLE t (n int, v text)")
    with database.cursor().copy("COPY t FROM STDIN (FORMAT csv, HEADER)") as copy:
        copy.write((project.folder / "out.csv").read_bytes())
    expected = [*TEXTS[:5], "'=1+1", "a;'@b"] if "true" in choice else TEXTS
    assert [v for [v] in database.execute("SELECT v FROM t ORDER BY n")] == expected


def test_what_a_format_lacks_is_text_or_named(project):
    ends = "SELECT timestamp '9999-12-31 23:59:59.999999' AS a, timestamp '9999-12-31 00:00:00' AS b, double('1e-320') AS c"
    project.job(export("a", "SELECT string(NULL) AS `=v`", 'path = "a.csv"\ncsv = { escape_formulas = true }')
                + export("b", "SELECT array(double('NaN')) AS ratios", 'path = "b.json"') + export("c", ends, 'path = "c.xlsx"'))
    output = project.run()
    assert "NULL in the only column" in output and "column 'ratios' has NaN" in output
    assert list(csv.reader((project.folder / "a.csv").read_text().splitlines())) == [["'=v"], [""]]
    [_, row] = openpyxl.load_workbook(project.folder / "c.xlsx").active.values
    assert row == ("9999-12-31T23:59:59.999999Z", datetime(9999, 12, 31), "1e-320")


def into_postgres(project, database, columns):
    """`columns` are pairs of a type of PostgreSQL and a value in Spark's SQL."""
    definitions = ", ".join(f"c{at} {kind}" for at, (kind, _) in enumerate(columns))
    database.execute(f"DROP TABLE IF EXISTS t; CREATE TABLE t ({definitions})")
    values = ", ".join(f"{value} AS c{at}" for at, (_, value) in enumerate(columns))
    project.job('[connection.d]\nkind = "postgres"\nurl = { env = "DATABASE_URL" }\n'
                + export("e", f"SELECT {values}", 'connection = "d"\ntable = "t"\nmode = "append"'))


def test_postgres_gets_no_value_that_it_would_store_as_another(project, database):
    for column in [("float8", 2**53 + 1), ("float8[]", f"array({2**63 - 1})"), ("bit(2)", "'101'"), ("varbit(2)[]", "array('101')"),
                   ('"char"', "'ab'"), ("date", "date_add(date '0001-01-01', -2000000)")]:
        into_postgres(project, database, [column])
        project.fails("export-value")
        assert database.execute("TABLE t").fetchall() == []


def test_columns_of_postgres_that_round_a_value_are_named(project, database):
    time = "timestamp '2026-12-31 23:59:59.7'"
    rounded = [("timestamptz(0)", time), ("timestamptz(0)[]", f"array({time})"), ("time(0)", "'10:00:00.5'"),
               ("interval day", "'1 day 2 hours'"), ("varchar(2)", "'ab '")]
    kept = [("timestamptz(1)", time), ("timestamp(0)", "date '2026-01-01'"), ("float8", 2**60), ("bit(2)", "'10'"), ('"char"', "'a'")]
    into_postgres(project, database, rounded + kept)
    output = project.run()
    assert [f"column 'c{at}'" in output for at in range(10)] == [True] * 5 + [False] * 5
