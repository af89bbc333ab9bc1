"""Other programs copy, move, clean and write the files of a warehouse."""
import json
import shutil
import time

import pyarrow
import pytest
from deltalake import DeltaTable, write_deltalake


def lake(project, *arguments, warehouse="warehouse"):
    (project.folder / warehouse).mkdir(exist_ok=True)
    done = project.lake(*arguments, "--warehouse", warehouse)
    assert done.returncode == 0, done.stderr
    return done.stdout


def files(folder):
    return {file: file.read_bytes() for file in folder.rglob("*") if file.is_file()}


@pytest.fixture(params=["today", "format 3"])
def original(project, request):
    lake(project, "sql", "CREATE TABLE a.t AS SELECT 1 AS id", warehouse="original")
    lake(project, "sql", "--branch", "fix", "INSERT INTO a.t VALUES (2); CREATE TABLE a.n AS SELECT 5 AS id", warehouse="original")
    if request.param == "format 3":
        record = project.folder / "original/.lake/branches/fix.json"
        record.write_text(json.dumps({key: value for key, value in json.loads(record.read_text()).items() if key != "warehouse"}))
    return project.folder / "original"


@pytest.mark.parametrize(("verb", "expected"), [("publish", [(1,), (2,), (3,)]), ("drop", [(1,)])])
def test_a_branch_of_a_copy_is_the_copys_own(project, original, verb, expected):
    before = files(original)
    shutil.copytree(original, project.folder / "warehouse")
    lake(project, "sql", "--branch", "fix", "INSERT INTO a.t VALUES (3)")
    lake(project, "branch", verb, "fix")
    assert files(original) == before
    assert project.rows("a.t") == expected


def test_a_branch_is_published_after_a_move(project, original):
    original.rename(project.folder / "warehouse")
    lake(project, "branch", "publish", "fix")
    assert project.rows("a.t") == [(1,), (2,)]
    assert "50" in lake(project, "sql", "SELECT id * 10 FROM a.n")
    assert not original.exists()


def test_a_copy_refuses_a_branch_with_a_table_that_the_original_has_too(project):
    outside = project.folder / "outside"
    project.job('[[table]]\nname = "t"\npath = "outside"\nmode = "append"\nsql = "SELECT 1 AS id"', root="original")
    project.run()
    project.run("--branch", "fix")
    shutil.copytree(project.folder / "original", project.folder / "warehouse")
    before = files(outside)
    assert "was copied from" in project.lake("branch", "drop", "fix", "--warehouse", "warehouse").stderr
    assert files(outside) == before


@pytest.mark.parametrize("commits", [1, 2])
def test_commits_and_tombstones_of_a_branch_date_from_its_publication(project, commits):
    lake(project, "sql", "CREATE TABLE t AS SELECT 1 AS id")
    lake(project, "sql", "--branch", "fix", "INSERT OVERWRITE t VALUES (2);" * commits)
    log = project.path("t") / "_delta_log"
    earlier = set(log.glob("*.json"))
    started_ms = time.time_ns() // 1_000_000
    lake(project, "branch", "publish", "fix")
    actions = [json.loads(line) for entry in sorted(set(log.glob("*.json")) - earlier) for line in entry.read_text().splitlines()]
    committed = [action["commitInfo"]["timestamp"] for action in actions if "commitInfo" in action]
    assert committed == sorted(committed) and committed[0] >= started_ms
    assert min(action["remove"]["deletionTimestamp"] for action in actions if "remove" in action) >= started_ms


def test_a_commit_that_hadoop_renames_its_own_over_is_noticed_on_a_disk(project):
    lake(project, "sql", "CREATE TABLE t AS SELECT 1 AS id")
    name = f"{DeltaTable(project.path('t')).version() + 1:020}.json"
    theirs = project.write(f"warehouse/t/_delta_log/.{name}.1f.tmp", '{"commitInfo":{"timestamp":1,"operation":"WRITE"}}\n')
    lake(project, "sql", "INSERT INTO t VALUES (2)")
    theirs.rename(theirs.with_name(name))
    assert "commit-lost" in project.lake("sql", "--warehouse", "warehouse", "INSERT INTO t VALUES (3)").stderr


def test_min_and_max_need_every_file(project):
    for first in range(0, 400_000, 50_000):
        ids = range(first, first + 50_000)
        late = pyarrow.array([id if id >= 390_000 else None for id in ids], pyarrow.int64())
        write_deltalake(project.path("p"), pyarrow.table({"id": ids, "qty": [id % 10 for id in ids], "late": late}), mode="append")
    lake(project, "sql", "CREATE TABLE a AS SELECT min(id) a, max(qty * id) b FROM p; CREATE TABLE b AS SELECT max(id) a, min(id + 1) b FROM p;"
                         "CREATE TABLE c AS SELECT min(qty) a, max(qty) b, min(late) c, max(late) d FROM p")
    assert [project.rows(name) for name in "abc"] == [[(0, 3_599_991)], [(399_999, 1)], [(0, 9, 390_000, 399_999)]]


@pytest.mark.parametrize("is_format_3", [False, True])
def test_locations_and_views_of_a_copy_are_its_own(project, is_format_3):
    original = project.folder / "original"
    lake(project, "sql", f"CREATE TABLE a.t USING delta LOCATION '{original}/b/t' AS SELECT 1 AS id; CREATE VIEW a.v AS TABLE a.t; "
         "CREATE TABLE a.plain USING parquet AS SELECT 1 AS id", warehouse="original")
    for entry in original.glob(".lake/catalog/_delta_log/*.json") if is_format_3 else []:
        entry.write_text(entry.read_text().replace("lake/warehouse/", "lake/something/"))
    before = files(original)
    shutil.copytree(original, project.folder / "warehouse")
    lake(project, "sql", "INSERT INTO a.t VALUES (2); INSERT INTO a.plain VALUES (2); DROP TABLE a.plain")
    assert lake(project, "sql", "--output=csv", "SELECT sum(id) AS n FROM a.v") == "n\n3\n"
    assert files(original) == before


@pytest.mark.parametrize(("point", "expected"), [("publish-after-table", [(1,), (2,)]), ("publish-after-decision", [(1,), (2,)]),
                                                 ("publish-before-decision", [(1,)])])
def test_a_copy_ends_a_publication_by_itself_and_its_stream_goes_on(project, point, expected):
    def job(root, number):
        project.job(f"""publish = "together"
            [[table]]\nname = "a.t"\nmode = "append"\nsql = "SELECT {number} AS id"
            [[table]]\nname = "b.u"\nmode = "append"\nsql = "SELECT * FROM stream(a.t)"
            """, root)
    original = project.folder / "original"
    job("original", 1)
    project.run()
    job("original", 2)
    project.environment["LAKE_FAULT_POINTS"] = f"{point}=kill"
    assert project.submit().returncode
    del project.environment["LAKE_FAULT_POINTS"]
    before = files(original)
    shutil.copytree(original, project.folder / "warehouse")
    job("warehouse", 3)
    project.run()
    assert files(original) == before
    assert project.rows("a.t") == project.rows("b.u") == [*expected, (3,)]


@pytest.mark.parametrize("table", ["a.plain", "plain"])
def test_plain_files_follow_a_moved_warehouse_of_format_3(project, table):
    lake(project, "sql", f"CREATE SCHEMA a; CREATE TABLE {table} USING parquet AS SELECT 1 AS id", warehouse="original")
    for entry in project.folder.glob("original/.lake/catalog/_delta_log/*.json"):
        entry.write_text(entry.read_text().replace("lake/warehouse/", "lake/something/"))
    (project.folder / "original").rename(project.folder / "warehouse")
    lake(project, "sql", f"INSERT INTO {table} VALUES (2)")
    assert lake(project, "sql", "--output=csv", f"SELECT sum(id) AS n FROM {table}") == "n\n3\n"
    assert not (project.folder / "original").exists()
