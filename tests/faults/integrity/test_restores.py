"""Tables go back, by `undo` or by another program, and their readers and writers go on."""
import json

import pytest
from deltalake import DeltaTable

BRONZE = """
[[source]]
name = "s"
format = "csv"
path = "in/"
incremental = true
[[table]]
name = "b.t"
from = "s"
mode = "append"
"""
MERGE = 'mode = "merge"\nkeys = ["id"]\n'
FEED = 'properties = { "delta.enableChangeDataFeed" = true }\n'
APPLY = 'on_change = "apply"\n'
SKIP = 'mode = "append"\non_change = "skip"'


def reader(name, keys='mode = "append"', source="b.t"):
    return f'[[table]]\nname = "{name}"\nfrom = "stream({source})"\n{keys}\n'


def load(project, number, steps=BRONZE + FEED):
    project.job(steps)
    project.write(f"in/{number}.csv", f"id,at\n{number},2026-01-0{number} 00:00:00\n")
    return project.run()


def undo(project, table="b.t", without=None):
    result = project.lake("table", "undo", DeltaTable(project.path(table)).history(1)[0]["userMetadata"])
    assert result.returncode == 0, result.stderr
    if without:
        (project.folder / f"in/{without}.csv").unlink()


def ids(project, table):
    return [id for id, in project.rows(table, "id")]


def test_after_undo_no_reader_needs_an_option_or_gets_the_undone_rows(project):
    readers = {
        "s.merged": (MERGE + FEED,),
        "s.skipping": (SKIP,),
        "s.timely": ('mode = "append"\nwatermark = { column = "at", delay = "1h", late = "drop" }',),
        "g.chained": ('mode = "append"', "s.skipping"),
        "g.history": ('mode = "scd2"\nkeys = ["id"]\n' + APPLY, "s.merged"),
    }
    steps = BRONZE + "".join(reader(name, *rest) for name, rest in readers.items())
    load(project, 1, steps)
    load(project, 9, steps)
    undo(project, without=9)
    load(project, 3, steps)
    assert {name: ids(project, name) for name in readers} == {name: [1, 3] for name in readers}


def test_readers_in_other_jobs_take_back_what_they_have_read_or_stop(project, database):
    export = ('[connection.db]\nkind = "postgres"\nurl = { env = "DATABASE_URL" }\n[[export]]\nname = "e"\nconnection = "db"\n'
              'from = "stream(b.t)"\nmode = "upsert"\nkeys = ["id"]\n')
    jobs = {"behind": reader("s.behind") + export + 'table = "public.behind"', "strict": reader("s.strict"),
            "lenient": reader("s.applying", MERGE + APPLY) + reader("s.skipping", SKIP) + export + APPLY + 'table = "public.applying"'}

    def run(*names):
        for name in names:
            project.job(jobs[name], name=name)
            project.run()

    load(project, 1)
    run("behind")
    load(project, 2)
    run("strict", "lenient")
    undo(project, without=2)
    load(project, 3)
    run("behind", "lenient")
    project.job(jobs["strict"], name="strict")
    assert "lake table undo" in project.fails("rows-changed")
    undo(project, "s.strict")
    run("strict")
    assert [ids(project, f"s.{name}") for name in ("behind", "applying", "strict", "skipping")] == [[1, 3]] * 3 + [[1, 2, 3]]
    for target in ("behind", "applying"):
        assert database.execute(f"SELECT id FROM {target} ORDER BY id").fetchall() == [(1,), (3,)]


def test_an_undo_that_is_undone_leaves_each_row_once(project):
    steps = BRONZE + reader("s.t")
    load(project, 1, steps)
    load(project, 2, steps)
    undo(project)
    undo(project)
    load(project, 3, steps)
    assert ids(project, "s.t") == [1, 2, 3]


@pytest.mark.parametrize("by", ["version", "timestamp"])
def test_rows_that_another_program_has_taken_back_are_read_again(project, by):
    steps = BRONZE + reader("s.t")
    load(project, 1, steps)
    load(project, 2, steps)
    for table in ("b.t", "s.t"):
        DeltaTable(project.path(table)).restore(1)
        if by == "timestamp":
            # Spark records no version then.
            entry = project.path(table) / f"_delta_log/{3:020}.json"
            info = {"operation": "RESTORE", "operationParameters": {"version": None, "timestamp": "2026-01-01 00:00:00.0"}}
            files = [line for line in entry.read_text().splitlines() if "commitInfo" not in line]
            entry.write_text("\n".join([json.dumps({"commitInfo": info}), *files]))
    assert "another program has restored b.t to version 1" in project.run()
    assert "restored" not in load(project, 3, steps)
    assert ids(project, "b.t") == ids(project, "s.t") == [1, 2, 3]


@pytest.mark.parametrize(("remedy", "expected"), [(["--full-refresh"], [1, 2, 3]), (["--start-at", "now"], [1, 3])])
def test_a_restore_to_a_version_that_the_log_has_lost_stops_with_remedies_that_work(project, remedy, expected):
    load(project, 1)
    load(project, 2)
    DeltaTable(project.path("b.t")).restore(1)
    DeltaTable(project.path("b.t")).create_checkpoint()
    for version in range(3):
        (project.path("b.t") / f"_delta_log/{version:020}.json").unlink()
    project.fails("table-restored")
    project.run(*remedy)
    project.run()
    load(project, 3)
    assert ids(project, "b.t") == expected


def test_a_followed_table_catches_up_after_either_kind_of_restore(project, database):
    database.execute("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
    project.job('[connection.db]\nkind = "postgres"\nurl = { env = "DATABASE_URL" }\n[[source]]\nname = "s"\nconnection = "db"\n'
                'table = "public.t"\nchanges = true\n[[table]]\nname = "b.t"\nfrom = "s"\n' + MERGE)
    project.run()
    database.execute("UPDATE t SET id = 2")
    project.run()
    for go_back in (lambda: undo(project), lambda: DeltaTable(project.path("b.t")).restore(1)):
        go_back()
        project.run()
        assert ids(project, "b.t") == [2]
