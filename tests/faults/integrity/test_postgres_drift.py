"""A followed table equals its source after what the log does not show. The database gives the right rows."""
import json
import shutil
import subprocess

from deltalake import DeltaTable
from project import PROGRAMS

import processes

CONNECTION = '[connection.c]\nkind = "postgres"\nurl = { env = "DATABASE_URL" }\n'
COLUMNS = "(id int PRIMARY KEY, a text NOT NULL, b text, n int, m @_mood, c @_wrapped)"
TYPES = "CREATE TYPE @_mood AS ENUM ('new', 'paid'); CREATE TYPE @_pair AS (x int, y text); CREATE DOMAIN @_wrapped AS @_pair; "
ROWS = "INSERT INTO @ SELECT n, 'a' || n, 'b' || n, n, 'new', (n, 'y')::@_pair FROM generate_series(1, 3) n"
PLAIN = f"{TYPES} CREATE TABLE @ {COLUMNS}; {ROWS}"
PARTITIONED = f"""{TYPES} CREATE TABLE @ {COLUMNS} PARTITION BY LIST (id); CREATE TABLE @_1 PARTITION OF @ FOR VALUES IN (1, 2);
                  CREATE TABLE @_3 PARTITION OF @ FOR VALUES IN (3); {ROWS}"""
UPDATE = "UPDATE @ SET n = 9 WHERE id = 1"
SWAP = "ALTER TABLE @ RENAME a TO x; ALTER TABLE @ RENAME b TO a; ALTER TABLE @ RENAME x TO b"
NEW_PARTITION = "CREATE TABLE @_4 PARTITION OF @ FOR VALUES IN (4); INSERT INTO @ VALUES (4, 'd')"
# By the name of the table, for which @ stands. $ is the publication.
DRIFTS = {
    "defaulted": (PLAIN, f"{UPDATE}; ALTER TABLE @ ADD d boolean DEFAULT true; ALTER TABLE @ ALTER d DROP DEFAULT"),
    "computed": (PLAIN, "ALTER TABLE @ ADD d serial"),
    "exchanged": (PLAIN, "ALTER TABLE @ ADD d int; UPDATE @ SET d = n * 100; ALTER TABLE @ DROP n; ALTER TABLE @ RENAME d TO n"),
    "name_reused": (PLAIN, "ALTER TABLE @ ADD d int; UPDATE @ SET d = n; ALTER TABLE @ RENAME d TO e; ALTER TABLE @ ADD d int"),
    "new_composite": (PLAIN, "CREATE TYPE @_one AS (x int); ALTER TABLE @ ADD d @_one; UPDATE @ SET d = ROW(1); "
                             "ALTER TYPE @_one ADD ATTRIBUTE y int"),
    "swapped": (PLAIN, SWAP),
    "swapped_back": (PLAIN, f"{SWAP}; {UPDATE}; {SWAP}"),
    "rewritten": (PLAIN, "ALTER TABLE @ ALTER id TYPE int USING id + 1"),
    "ungenerated": (f"{PLAIN}; ALTER TABLE @ ADD g int GENERATED ALWAYS AS (n * 2) STORED", "ALTER TABLE @ ALTER g DROP EXPRESSION"),
    "label_back": (PLAIN, f"ALTER TYPE @_mood RENAME VALUE 'new' TO 'x'; {UPDATE}; ALTER TYPE @_mood RENAME VALUE 'x' TO 'new'"),
    "label_new": (PLAIN, "ALTER TYPE @_mood ADD VALUE 'x'; UPDATE @ SET m = 'x'; ALTER TYPE @_mood RENAME VALUE 'x' TO 'y'"),
    "composite": (PLAIN, "ALTER TYPE @_pair DROP ATTRIBUTE y"),
    "emptied": (PLAIN, "TRUNCATE @"),
    "replaced": (PLAIN, "CREATE TABLE @_2 (LIKE @ INCLUDING ALL); INSERT INTO @_2 VALUES (7, 'x'); ALTER TABLE @ RENAME TO @_1; "
                        "ALTER TABLE @_2 RENAME TO @"),
    "unpublished": (PLAIN, "ALTER PUBLICATION $ DROP TABLE @; DELETE FROM @ WHERE id = 2; ALTER PUBLICATION $ ADD TABLE @"),
    "identity_back": (PLAIN, "CREATE UNIQUE INDEX @_a ON @ (a); ALTER TABLE @ REPLICA IDENTITY USING INDEX @_a; "
                             "UPDATE @ SET id = 8 WHERE id = 1; ALTER TABLE @ REPLICA IDENTITY DEFAULT"),
    "attached": (PARTITIONED, "CREATE TABLE @_4 (LIKE @); INSERT INTO @_4 VALUES (4, 'd'); ALTER TABLE @ ATTACH PARTITION @_4 DEFAULT"),
    "reattached": (PARTITIONED, "ALTER TABLE @ DETACH PARTITION @_3; DELETE FROM @_3; ALTER TABLE @ ATTACH PARTITION @_3 DEFAULT"),
    "reloaded": (PARTITIONED, "TRUNCATE @_1; INSERT INTO @ VALUES (2, 'e')"),
    "unlogged": (PARTITIONED, f"ALTER TABLE @_1 SET UNLOGGED; {UPDATE}; ALTER TABLE @_1 SET LOGGED"),
    "leaf_identity": (PARTITIONED, "CREATE UNIQUE INDEX @_a ON @_1 (a); ALTER TABLE @_1 REPLICA IDENTITY USING INDEX @_a; "
                                   "DELETE FROM @ WHERE id = 1; ALTER TABLE @_1 REPLICA IDENTITY DEFAULT"),
    "born_empty": (PARTITIONED, f"BEGIN; {NEW_PARTITION}; TRUNCATE @_4; COMMIT"),
    "born_again": (PARTITIONED, "BEGIN; SAVEPOINT s; CREATE TABLE @_4 PARTITION OF @ DEFAULT; INSERT INTO @ VALUES (4, 'd'); "
                                "TRUNCATE @_4; INSERT INTO @ VALUES (5, 'e'); COMMIT"),
    "fleeting": (PARTITIONED, f"{NEW_PARTITION}; DROP TABLE @_4"),
}
HARMLESS = {
    "grown": (PLAIN, "ALTER TABLE @ ADD d text; ALTER TYPE @_mood ADD VALUE 'x'; UPDATE @ SET d = 'd', m = 'x' WHERE id = 1"),
    "tidied": (PLAIN, f"VACUUM FULL @; ANALYZE @; REINDEX TABLE CONCURRENTLY @; {UPDATE}"),
    "loaded": (PARTITIONED, f"BEGIN; {NEW_PARTITION}; COMMIT"),
    "extended": (PARTITIONED, f"{NEW_PARTITION}; CREATE TABLE @_5 (LIKE @); ALTER TABLE @ ATTACH PARTITION @_5 DEFAULT"),
}


def source(name):
    return f'[[source]]\nname = "{name}"\nconnection = "c"\ntable = "public.{name}"\nchanges = true\n'


def step(name, mode, rows=None, table=None):
    keys = "" if mode == "append" else 'keys = ["id"]\n'
    rows = rows or f'from = "{name}"'
    return f'[[table]]\nname = "{table or "by_" + mode}.{name}"\nmode = "{mode}"\nevolve = "add_columns"\n{keys}{rows}\n'


def behind(name):
    rows = f"""sql = "SELECT * FROM stream(by_append.{name}) WHERE _op <> 'truncate'"
               sequence_by = ["_sequence"]
               delete_when = "_op = 'delete'" """
    return step(name, "merge", rows, "behind")


def execute(database, name, statements):
    publication = database.execute("SELECT coalesce(min(pubname::text), '') FROM pg_publication").fetchone()[0]
    for statement in statements.replace("@", name).replace("$", publication).split(";"):
        database.execute(statement)


def assert_equal(project, database, name, table="by_merge"):
    expected = database.execute(f"SELECT * FROM {name} ORDER BY id")
    columns = ", ".join(column.name for column in expected.description)
    rows = project.rows(f"{table}.{name}", f"{columns}, {'valid_to IS NULL' if table == 'by_scd2' else 'true'}")
    assert [row[:-1] for row in rows if row[-1]] == expected.fetchall(), f"{table}.{name}"


def remove_fingerprint(project, table):
    """Leaves the table as release 0.1.0 stores it."""
    shutil.rmtree(project.path(table) / "_lake/fingerprint.t")
    later = ("/fingerprint.t", "/started_us", "/commit_lsn", "/commit_us", "/run")
    for entry in project.path(table).glob("_delta_log/*.json"):
        lines = entry.read_text().splitlines(keepends=True)
        entry.write_text("".join(line for line in lines if not json.loads(line).get("txn", {}).get("appId", "").endswith(later)))


def test_what_changes_rows_without_the_log_is_healed_and_nothing_else_is_copied(project, database):
    cases = DRIFTS | HARMLESS
    project.job(CONNECTION + "".join(source(name) + step(name, "merge") for name in cases))
    for name, (table, _) in cases.items():
        execute(database, name, table)
    project.run()
    for name, (_, migration) in cases.items():
        execute(database, name, migration)
    notes = [line for line in project.run().splitlines() if "is copied again" in line]
    for name in cases:
        assert_equal(project, database, name)
        assert any(f"source {name}:" in note for note in notes) == (name in DRIFTS), name
    assert "copied again" not in project.run()


def test_histories_and_tables_of_changes_keep_unread_changes_and_get_only_the_differences(project, database):
    execute(database, "t", PARTITIONED)
    project.job(CONNECTION + source("t") + step("t", "scd2") + step("t", "append") + behind("t"))
    project.run()
    execute(database, "t", f"UPDATE t SET n = 8 WHERE id = 1; {UPDATE}; DROP TABLE t_3; {DRIFTS['attached'][1]}")
    assert "copied again" in project.run()
    assert project.rows("by_scd2.t", "id, n, valid_to IS NULL") == [
        (1, 1, False), (1, 8, False), (1, 9, True), (2, 2, True), (3, 3, False), (4, None, True)]
    assert [row[1:] for row in project.rows("by_append.t", "_sequence, _op, id, n")[3:]] == [
        ("update", 1, 8), ("update", 1, 9), ("delete", 3, 3), ("insert", 4, None)]
    execute(database, "t", "ALTER TABLE t DROP b; DELETE FROM t WHERE id = 4")
    assert "copied again" not in project.run()
    execute(database, "t", "ALTER TABLE t ADD b text")
    project.run()
    for table in ["by_scd2", "behind"]:
        assert_equal(project, database, "t", table)


def test_a_step_behind_a_table_of_changes_gets_the_deletes_that_the_log_lacks(project, database):
    execute(database, "t", PLAIN)
    project.job(CONNECTION + source("t") + step("t", "append") + behind("t"))
    for statements in ["SELECT", DRIFTS["identity_back"][1], "TRUNCATE t; INSERT INTO t VALUES (2, 'x')"]:
        execute(database, "t", statements)
        project.run()
        assert_equal(project, database, "t", "behind")


def test_a_table_that_keeps_deleted_rows_stops_with_the_cause(project, database):
    execute(database, "t", f"{PLAIN}; ALTER TABLE t REPLICA IDENTITY FULL")
    project.job(CONNECTION + source("t") + step("t", "merge", "sql = \"SELECT id, a, _op, _sequence FROM t WHERE _op <> 'delete'\""))
    project.run()
    execute(database, "t", "DELETE FROM t WHERE id = 3; ALTER TABLE t ADD unused int DEFAULT 1")
    project.run()
    execute(database, "t", SWAP)
    assert "was renamed" in project.fails("source-drift")
    project.run("--start-at", "beginning")
    assert project.rows("by_merge.t", "id, a") == [(1, "b1"), (2, "b2"), (3, "a3")]


def test_a_value_without_counterpart_stops_the_table_only_until_it_is_corrected(project, database):
    execute(database, "t", "CREATE TABLE t (id int PRIMARY KEY, d date, p numeric(8, 2), l int[])")
    project.job(CONNECTION + source("t") + step("t", "merge") + step("t", "append") + behind("t"))
    project.run()
    execute(database, "t", "INSERT INTO t VALUES (1, 'infinity', 1, '{1}'), (2, NULL, 'NaN', NULL), (3, NULL, 1, '{{1},{2}}')")
    assert "column 'd'" in project.fails("source-value")
    execute(database, "t", "UPDATE t SET d = '2026-01-01', l = '{2}'; DELETE FROM t WHERE id = 2")
    project.run()
    for table in ["by_merge", "behind"]:
        assert_equal(project, database, "t", table)


def test_a_table_without_a_fingerprint_gets_one_without_a_copy(project, database):
    execute(database, "t", PLAIN)
    project.job(CONNECTION + source("t") + step("t", "merge"))
    project.run()
    remove_fingerprint(project, "by_merge.t")
    files = DeltaTable(project.path("by_merge.t")).file_uris()
    project.run()
    assert DeltaTable(project.path("by_merge.t")).file_uris() == files
    execute(database, "t", "ALTER PUBLICATION $ SET (publish = 'insert'); DELETE FROM t WHERE id = 1; "
                           "ALTER PUBLICATION $ SET (publish = 'insert, update, delete, truncate')")
    project.run()
    assert_equal(project, database, "t")


def test_a_restored_table_goes_on_without_an_option(project, database):
    execute(database, "t", PLAIN)
    project.job(CONNECTION + source("t") + step("t", "merge"))
    project.run()
    execute(database, "t", "DELETE FROM t WHERE id = 1")
    project.run()
    restored = project.lake("table", "restore", project.path("by_merge.t"), "--version", 1)
    assert restored.returncode == 0, restored.stderr
    assert "taken back" in project.run()
    assert_equal(project, database, "t")


def test_a_job_that_keeps_running_heals_between_its_rounds(project, database):
    execute(database, "t", PARTITIONED)
    project.job('trigger = "continuous"\n' + CONNECTION + source("t") + step("t", "merge") + step("t", "scd2"))

    def is_equal():
        assert job.poll() is None
        if not all((project.path(f"{table}.t") / f"_delta_log/{1:020}.json").exists() for table in ["by_merge", "by_scd2"]):
            return False
        current = [row[:-1] for row in project.rows("by_scd2.t", "id, a, n, valid_to IS NULL") if row[-1]]
        return current == project.rows("by_merge.t", "id, a, n") == database.execute("SELECT id, a, n FROM t ORDER BY id").fetchall()

    with subprocess.Popen([PROGRAMS / "lake", "submit", "--deploy-mode", "local", "job.toml"], cwd=project.folder,
                          env=project.environment) as job:
        try:
            for statements in ["SELECT", UPDATE, "DROP TABLE t_3", "ALTER TABLE t ALTER n TYPE int USING n * 2", UPDATE]:
                execute(database, "t", statements)
                processes.wait_for(statements, is_equal)
        finally:
            job.kill()


def test_a_job_reads_more_tables_than_it_may_have_connections(project, database):
    database.execute("CREATE ROLE limited LOGIN CONNECTION LIMIT 28")
    project.environment["DATABASE_URL"] = project.environment["DATABASE_URL"].replace("lake@", "limited@")
    tables = "".join(f'[[table]]\nname = "t{n}"\nfrom = "s"\nmode = "overwrite"\n' for n in range(30))
    project.job(CONNECTION + '[[source]]\nname = "s"\nconnection = "c"\nquery = "SELECT 1 AS n FROM pg_sleep(0.1)"\n' + tables)
    project.run()
    assert project.rows("t29") == [(1,)]


def test_inheritance_is_named(project, database):
    execute(database, "t", f"{PLAIN}; CREATE TABLE child () INHERITS (t)")
    project.job(CONNECTION + source("t") + step("t", "merge"))
    assert "INHERITS" in project.fails("source-table")


def test_a_copy_deletes_no_rows_that_a_person_has_added_or_kept(project, database):
    execute(database, "t", PLAIN)
    project.job(CONNECTION + source("t") + step("t", "merge"))
    project.run()
    inserted = project.lake("sql", "INSERT INTO by_merge.t (id, a) VALUES (99, 'mine')")
    assert inserted.returncode == 0, inserted.stderr
    execute(database, "t", "TRUNCATE t; INSERT INTO t VALUES (2, 'x')")
    project.run()
    assert project.rows("by_merge.t", "id") == [(2,), (99,)]
    execute(database, "t", "TRUNCATE t")
    project.run("--start-at", "beginning")
    execute(database, "t", "ALTER TABLE t ADD d int DEFAULT 1")
    project.fails("source-drift")
    assert project.rows("by_merge.t", "id") == [(2,), (99,)]


def test_a_copy_that_is_late_by_the_order_of_the_job_stops_the_table(project, database):
    execute(database, "t", f"{PLAIN}; ALTER TABLE t REPLICA IDENTITY FULL; ALTER TABLE t DROP CONSTRAINT t_pkey")
    execute(database, "t", "INSERT INTO t VALUES (1, 'older', 'b', 0)")
    project.job(CONNECTION + source("t") + step("t", "merge") + 'sequence_by = "n"')
    project.run()
    execute(database, "t", SWAP)
    assert " late" not in project.run()
    execute(database, "t", "DELETE FROM t WHERE n = 0; ALTER TABLE t ALTER n TYPE int USING n - 10")
    assert "sequence_by" in project.fails("source-drift")
    project.run("--full-refresh")
    assert_equal(project, database, "t")


def test_computed_keys_get_a_note(project, database):
    execute(database, "t", f"{PLAIN}; ALTER TABLE t REPLICA IDENTITY FULL")
    project.job(CONNECTION + source("t") + step("t", "merge", 'sql = "SELECT lower(a) AS id, n, _op, _sequence FROM t"'))
    project.run()
    execute(database, "t", UPDATE)
    assert "not checked for uniqueness" in project.run()


def test_a_history_has_no_row_that_its_own_transaction_hid(project, database):
    execute(database, "t", PARTITIONED)
    project.job(CONNECTION + source("t") + step("t", "scd2"))
    project.run()
    execute(database, "t", "UPDATE t SET n = 7 WHERE id = 3; BEGIN; UPDATE t SET n = 8 WHERE id > 1; DROP TABLE t_3; COMMIT")
    assert "of 1 transaction that may" in project.run()
    assert project.rows("by_scd2.t", "id, n, valid_to IS NULL") == [(1, 1, True), (2, 2, False), (2, 8, True), (3, 3, False), (3, 7, False)]


def test_a_history_keeps_the_versions_of_transactions_that_left_the_table_as_it_was(project, database):
    execute(database, "t", PLAIN)
    project.job(CONNECTION + source("t") + step("t", "scd2"))
    project.run()
    prepared = f"PREPARE TRANSACTION '{'x' * 199}'; COMMIT PREPARED '{'x' * 199}'"
    ends = ["CREATE TABLE other (n int); COMMIT", "SAVEPOINT s; UPDATE t SET b = b WHERE id = 2;" * 80 + "COMMIT", prepared, prepared,
            "ALTER TABLE t ADD d int DEFAULT 7; COMMIT"]
    for end in ends:
        execute(database, "t", f"BEGIN; UPDATE t SET n = n + 1 WHERE id = 1; {end}")
    project.run()
    assert project.rows("by_scd2.t", "id, n, d")[:7] == [*[(1, n, None) for n in range(1, 6)], (1, 6, 7), (2, 2, 7)]


def test_archives_keep_dropped_partitions_and_other_tables_say_what_they_lose(project, database):
    execute(database, "t", PARTITIONED)
    recent = """sql = "SELECT * FROM t WHERE n < year(current_date())" """
    project.job(CONNECTION + source("t") + step("t", "merge") + step("t", "merge", table="declared") + "archive = true\n"
                + step("t", "merge", table="old") + step("t", "merge", recent, "moving")
                + step("t", "append") + "archive = true\n" + behind("t"))
    project.run()
    remove_fingerprint(project, "old.t")
    project.run("--only", "old.t")
    execute(database, "t", "DROP TABLE t_3")
    output = project.run()
    for words in ["the copy deletes 1 row", "restore version 1", "an earlier release", "moves with time"]:
        assert words in output
    execute(database, "t", "DELETE FROM t WHERE id = 2; ALTER TABLE t ADD d int DEFAULT 5")
    project.run()
    assert "archive = true" in project.run("--repair", "--only", "declared.t,by_merge.t")
    assert_equal(project, database, "t")
    for table in ["declared", "old", "moving", "behind"]:
        assert project.rows(f"{table}.t", "id, d") == [(1, 5), (3, None)], table


def test_a_table_that_keeps_deleted_rows_goes_on_without_a_partition(project, database):
    execute(database, "t", PARTITIONED)
    project.job(CONNECTION + source("t") + step("t", "merge", "sql = \"SELECT id, n, _op, _sequence FROM t WHERE _op <> 'delete'\""))
    project.run()
    for statement in ["DROP TABLE t_3", "TRUNCATE t_1"]:
        execute(database, "t", f"{UPDATE}; {statement}")
        assert "gets no changes for that" in project.run()
    assert project.rows("by_merge.t", "id, n") == [(1, 9), (2, 2), (3, 3)]
