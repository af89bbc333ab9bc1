"""Files keep their values on the way in, on the first day and on later ones, or the run says what they lose."""
import csv
import io
import json
import os
import zipfile
from datetime import date

import openpyxl
import pyarrow
import pyarrow.parquet
import pytest

APPEND = 'mode = "append"\nevolve = "add_columns"'
MERGE = 'mode = "merge"\nkeys = ["id"]\n'
EVOLVE = MERGE + 'evolve = "add_columns"'


def step(name, kind="csv", source="", table=APPEND, sql=None):
    """A source of the new files in the folder `name`, and its table `t.name`."""
    query = f'sql = "{sql}"' if sql else f'from = "{name}"'
    return (f'[[source]]\nname = "{name}"\nformat = "{kind}"\npath = "{name}/"\nincremental = true\n{source}\n'
            f'[[table]]\nname = "t.{name}"\n{query}\n{table}\n')


def parquet(**columns):
    file = io.BytesIO()
    pyarrow.parquet.write_table(pyarrow.table(columns), file)
    return file.getvalue()


def test_new_files_are_read_as_the_archived_ones_were(project):
    cases = [
        (",", "10.5", "10", 10.0, ""),
        (",", "10.5", "123456789012345680", 1.2345678901234568e17, ""),
        (",", "10", "", None, ""),
        (",", "10", "11.0", 11, ""),
        (",", "", "10", "10", ""),
        (",", "00123", "12345", "12345", ""),
        (",", "1.2.3", "1.10", "1.10", ""),
        (";", "31/01/2026", "01/02/2026", date(2026, 2, 1), ""),
        (";", "7,25", "1.234", 1234.0, ""),
        (";", "7.25", "1.234", 1.234, ""),
        (",", "01/31/2026", "01/02/2026", date(2026, 1, 2), 'schema = { id = "int", v = "date" }'),
        (";", "7,25", "1.234", 1234.0, 'schema = { id = "int", v = "double" }'),
    ]
    project.job("".join(step(f"c{n}", source=case[4], table=EVOLVE) for n, case in enumerate(cases)))
    for day in (1, 2):
        paths = [project.write(f"c{n}/{day}.csv", f"id{case[0]}v\n{day}{case[0]}{case[day]}\n") for n, case in enumerate(cases)]
        project.run()
        for path in paths:
            path.unlink()
    assert [project.rows(f"t.c{n}", "id, v")[1][1] for n in range(len(cases))] == [case[3] for case in cases]


def test_a_fraction_widens_a_guessed_column_and_those_behind_it(project):
    behind = '[[table]]\nname = "t.{}"\nfrom = "stream(t.a)"\n{}\n'
    project.job(step("a") + behind.format("merged", EVOLVE) + behind.format("late", APPEND))
    for day, value in enumerate(["10", "11", "10.5"]):
        project.write(f"a/{day}.csv", f"id,v\n{day},{value}\n")
        output = project.run(*(["--only", "t.a,t.merged"] if day == 1 else []))
    assert "double in the place of bigint for v" in output
    for table in ["t.a", "t.merged", "t.late"]:
        assert project.rows(table, "id, v") == [(0, 10.0), (1, 11.0), (2, 10.5)], table


def test_widening_rounds_nothing_and_outlives_a_failed_step(project):
    project.job(step("a") + step("b", table=EVOLVE))
    paths = [project.write("a/1.csv", f"id,v\n1,{2**53 + 1}\n"), project.write("b/1.csv", "id,v\n1,1\n")]
    project.run()
    for path in paths:
        path.unlink()
        path.with_name("2.csv").write_text("id,v\n2,0.5\n2,1.5\n")
    assert "would round" in project.fails("write-types", "--only", "t.a")
    project.fails("merge-ambiguous", "--only", "t.b")
    project.write("b/2.csv", "id,v\n2,2\n")
    project.run("--only", "t.b")
    assert project.rows("t.b", "v") == [(1.0,), (2.0,)]


def test_a_table_without_stored_spellings_learns_them_from_its_files_and_columns(project):
    project.job(step("a", table=EVOLVE))
    project.write("a/1.csv", "id;day;code\n1;31/01/2026;A7\n")
    project.run()
    # As release 0.1.0 leaves it after a file without the code.
    [path] = project.path("t.a").glob("_lake/files.a/*")
    document = json.loads(path.read_text())
    del document["spellings"], document["recent"]["digests"], document["columns"]["fields"][2]
    path.write_text(json.dumps(document))
    project.write("a/2.csv", "id;day;code\n2;01/02/2026;1.10\n")
    project.run()
    os.utime(project.folder / "a/1.csv", (1, 1))
    assert "same bytes" in project.run()
    assert project.rows("t.a", "id, day, code") == [(1, date(2026, 1, 31), "A7"), (2, date(2026, 2, 1), "1.10")]


def test_a_merge_keeps_what_a_file_lacks_or_warns(project):
    steps = {
        "declared": step("declared", source='schema = { id = "int", name = "string", email = "string" }', table=EVOLVE),
        "whole": step("whole", table=MERGE).replace("incremental = true", ""),
        "checked": step("checked", table=MERGE + '[[table.expect]]\nname = "named"\ncheck = "name <> \'Cy\'"\naction = "quarantine"'),
        "joined": step("joined", table=MERGE, sql="SELECT j.id, name, lower(email) AS email FROM joined j LEFT JOIN range(2) r USING (id)"),
        "named": step("named", table=MERGE, sql="SELECT *, input_file_name() AS file FROM named WHERE id > 0"),
        "filled": step("filled", table=MERGE, sql="SELECT id, name, coalesce(email, '?') AS email FROM filled"),
        "united": step("united", table=MERGE, sql="SELECT * FROM united WHERE id = 1 UNION ALL SELECT * FROM united WHERE id > 1"),
    }
    project.job("".join(steps.values()))
    for name in steps:
        project.write(f"{name}/1.csv", "id,name,email\n1,Ada,a@x\n2,Ben,b@x\n3,Cy,c@x\n")
    project.run()
    for name in steps:
        (project.folder / name / "1.csv").unlink()
        project.write(f"{name}/2.csv", "id,name\n1,Ada L.\n3,Cy\n")
        project.write(f"{name}/3.csv", "id,name,email\n2,Ben,\n")
    output = project.run()
    for name in ["declared", "whole", "checked", "joined", "named"]:
        assert project.rows(f"t.{name}", "id, name, email")[:2] == [(1, "Ada L.", "a@x"), (2, "Ben", None)], name
    assert project.rows("t.filled", "id, email")[0] == (1, "?")
    assert "united/2.csv' has no column email: the query reads NULL" in output


def test_values_that_a_later_file_loses_are_named(project):
    schema = 'schema = { id = "int", n = "string", e = "string" }'
    whole = step("b", "json", schema, MERGE) + step("c", "csv", schema, MERGE.replace("merge", "scd2"))
    derived = step("a", table=MERGE, sql="SELECT *, n || e AS x, named_struct('e', e) AS y, upper(n) AS z FROM a")
    project.job(derived + whole.replace("incremental = true", "") + step("d"))
    project.write("c/other.csv", "id,n,e\n2,a,b\n")
    for day, (row, code) in enumerate([({"id": "1", "n": "a", "e": "b"}, "999"), ({"id": "1", "n": "c"}, "007.0")]):
        for path in (f"a/{day}.csv", "c/all.csv"):
            project.write(path, f"{','.join(row)}\n{','.join(row.values())}\n")
        project.write("b/all.json", json.dumps({**row, "id": 1}))
        project.write(f"d/{day}.csv", f"id,v\n{day},{code}\n")
        output = project.run()
    assert project.rows("t.a", "n, e") == [("c", "b")]
    assert project.rows("t.c", "id, n, e") == [(1, "a", "b"), (1, "c", "b"), (2, "a", "b")]
    for words in ["computes x, y from NULL", "all.json' has no column e: the query reads NULL", "007.0 is read as a number"]:
        assert words in output


def test_lists_of_objects_evolve(project):
    days = {
        "grows": ([{"a": 1}], [{"b": [{"c": 3}], "a": 2}], [[{"a": 1, "b": None}], [{"a": 2, "b": [{"c": 3}]}]]),
        "other": ([{"net": 1}], [{"gross": 2}], [[{"net": 1, "gross": None}], [{"net": None, "gross": 2}]]),
        "empty": ([], [{"a": 1}], [[], ['{"a":1}']]),
        "hollow": ([{"a": 1}], [{}], [[{"a": 1}], [{"a": None}]]),
        "within": ({"a": None, "b": 1}, {"a": 7}, [{"a": None, "b": 1}, {"a": "7", "b": None}]),
    }
    copy = '[[table]]\nname = "copy.{0}"\nfrom = "t.{0}"\nmode = "overwrite"\nevolve = "overwrite"\n'
    project.job("".join(step(name, "json", table=EVOLVE) + copy.format(name) for name in days))
    for day in (0, 1):
        for name, values in days.items():
            project.write(f"{name}/{day}.json", json.dumps({"id": day, "v": values[day]}))
        project.run()
    project.write("grows/2.json", "[]")
    project.run()
    for name, values in days.items():
        assert project.rows(f"copy.{name}", "id, v") == project.rows(f"t.{name}", "id, v") == list(enumerate(values[2]))


def test_structs_in_maps_go_by_name_or_are_refused(project):
    def write(number, **value):
        kind = pyarrow.map_(pyarrow.string(), pyarrow.scalar(value).type)
        return project.write(f"a/{number}.parquet", parquet(id=[number], m=pyarrow.array([[("k", value)]], kind)))

    # deltalake cannot read older files whose maps lack a field, so it reads a copy.
    project.job(step("a", "parquet") + '[[table]]\nname = "copy.a"\nfrom = "t.a"\nmode = "overwrite"\nevolve = "overwrite"')
    first = write(1, net=1)
    project.run()
    write(2, gross=2)
    assert "a source each" in project.fails("schema-conflict")
    first.unlink()
    project.run()
    assert project.rows("copy.a") == [(1, [("k", {"net": 1, "gross": None})]), (2, [("k", {"net": None, "gross": 2})])]


def test_a_file_may_come_again_only_with_the_same_bytes(project):
    project.job(step("a"))
    path = project.write("a/1.csv", "id\n1\n")
    project.run()
    os.utime(path, (1, 1))
    project.write("a/2.csv", "id\n2\n")
    assert "same bytes" in project.run()
    assert "unchanged" in project.run().lower()
    path.write_text("id\n3\n")
    project.fails("file-rewritten")
    assert project.rows("t.a", "id") == [(1,), (2,)]


def test_a_new_file_among_many_is_read_when_its_folder_keeps_its_time(project):
    project.job(step("a"))
    for number in range(1000):
        project.write(f"a/{number}.csv", "id\n0\n")
    os.utime(project.folder / "a", (1, 1))
    project.run("--start-at", "now")
    project.write("a/new.csv", "id\n1\n")
    os.utime(project.folder / "a", (1, 1))
    project.run()
    assert project.rows("t.a", "id") == [(1,)]


def test_line_breaks_behind_the_sample_are_read_across_pieces(project):
    remarks = ["call\n" + "7,back\n" * 200, '\n"quoted"\r\n' * 99, "x" * 999 + "\n"]
    rows = [(number, remarks[number % 3] if number > 700 else "x" * 999) for number in range(3000)]
    text = io.StringIO()
    csv.writer(text).writerows([("id", "remark"), *rows])
    project.write("a/1.csv", text.getvalue() + '3000,"stray\n3001,last\n')
    project.job(step("a", source='schema = { id = "int", remark = "string" }'))
    project.run()
    expected = [(*row, None) for row in rows] + [(3000, None, '3000,"stray'), (3001, "last", None)]
    assert project.rows("t.a") == expected


def test_a_value_that_hides_the_start_of_a_piece_is_never_torn(project):
    value = ("2," + "y" * 999 + "\n") * 2500
    project.write("a/1.csv", "id,v\n" + ("0," + "x" * 999 + "\n") * 500 + f'1,"{value}"\n')
    project.job(step("a", source='schema = { id = "int", v = "string" }'))
    assert "multiline = true" in project.fails("csv-options", "--total-executor-cores", 2)
    project.job(step("a", source='schema = { id = "int", v = "string" }\ncsv = { multiline = true }'))
    project.run()
    assert project.rows("t.a", "id, v")[500:] == [(1, value)]


def test_an_odd_first_line_costs_only_itself(project):
    schema, headless = 'schema = { k = "string", v = "string", w = "string" }\n', "csv = { header = false }\n"
    cases = [(schema + headless, "BEGIN"), (headless, "BEGIN"), (headless, "H,3"), (headless, "H,1,2,3,4"), (schema, "BEGIN\nk,v,w"),
             (schema + headless, "H|2026|3")]
    project.job("".join(step(f"c{n}", source=source + 'mode = "drop"') for n, (source, _) in enumerate(cases)))
    for n, (_, first) in enumerate(cases):
        project.write(f"c{n}/1.csv", f"{first}\na,b,c\nd,e,f\ng,h,i\n")
    project.run()
    for n, case in enumerate(cases):
        assert project.rows(f"t.c{n}") == [tuple("abc"), tuple("def"), tuple("ghi")], case


def test_guessed_types_keep_codes_and_name_what_they_lose(project):
    project.write("a/1.csv", 'code,version,at\n"12E3",01.10,2026-01-01 00:00:00.123456789\n')
    project.write("b/1.csv", 'id;code\n1;"1e5"\n')
    project.write("c/1.json", '{"o": [{"n": 9007199254740993}, {"n": 0.5}], "v": 12345678901234567.89}')
    project.write("d/1.parquet", parquet(v=[2**53 + 1]))
    project.write("d/2.parquet", parquet(v=[0.5]))
    # Of so many files only some are sampled.
    for number in range(260):
        project.write(f"e/{number:03}.csv", "v\n9007199254740993\n12E3\n007\n" if number == 1 else "v\n0.5\n")
    project.job(step("a") + step("b") + step("c", "json") + step("d", "parquet") + step("e"))
    output = project.run()
    assert project.rows("t.a", "code") == [("12E3",)]
    assert project.rows("t.e", "DISTINCT _rescued") == [("007",), ("12E3",), ("9007199254740993",), (None,)]
    for words in ["01.10 is read as a number", "to microseconds", '"1e5" may be a code', "column 'o' has doubles",
                  "such as 12345678901234567.89", "column 'v' has exact numbers"]:
        assert words in output


def test_half_a_surrogate_pair_costs_one_character(project):
    project.write("a/1.json", r'{"id": 1, "v": "a\ud83d b\ud83d\ude00\ude00 \\ud83d"}')
    project.job(step("a", "json"))
    project.run()
    assert project.rows("t.a") == [(1, "a\ufffd b\U0001f600\ufffd \\ud83d", None)]


@pytest.mark.parametrize("opening, closing", [('{"a":', "}"), ("[", "]")])
def test_json_that_is_too_deep_is_refused_with_its_depth(project, opening, closing):
    project.write("a/1.json", opening * 100_000 + "1" + closing * 100_000)
    project.job(step("a", "json"))
    assert "nested 100000 deep" in project.fails("source-schema")


def test_parquet_footers_that_pyarrow_reads_are_read(project):
    sound = parquet(v=[1, 2, 3, 4, 5, None])
    # The file's number of rows before its row groups, and the histogram of definition levels.
    faults = {"uncounted": (b"\x16\x0c\x19\x1c", b"\x16\x00\x19\x1c"), "narrow": (b"\x26\x02\x0a", b"\x24\x02\x0a")}
    for name, (right, wrong) in faults.items():
        assert sound.count(right) == 1
        project.write(f"{name}/1.parquet", sound.replace(right, wrong))
    project.job("".join(step(name, "parquet") for name in faults))
    project.run()
    for name in faults:
        values = pyarrow.parquet.read_table(project.folder / name / "1.parquet")["v"].to_pylist()
        assert len(values) == 6 and project.rows(f"t.{name}") == [(value,) for value in values]


def test_odd_cells_of_workbooks_are_read_or_named(project):
    def text(value, before="", after=""):
        return f'<c t="inlineStr">{before}<is><t>{value}</t></is>{after}</c>'

    cells = text("7.", before="<v>7</v>") + text("8.", after="<v>8</v>") + text("42") + "<c><f>1+1</f></c>"
    sheet = f"<worksheet><sheetData><row>{''.join(map(text, 'abcd'))}</row><row>{cells}</row></sheetData></worksheet>"
    empty = io.BytesIO()
    openpyxl.Workbook().save(empty)
    with zipfile.ZipFile(empty) as parts, zipfile.ZipFile(project.write("a/1.xlsx", b""), "w") as book:
        for name in parts.namelist():
            book.writestr(name, sheet if "worksheets/" in name else parts.read(name))
    project.job(step("a", "xlsx"))
    output = project.run()
    assert project.rows("t.a") == [("7.", "8.", "42", None)]
    assert "formulas whose values were not saved, such as D2" in output and '"42" is a number that was typed as text' in output
