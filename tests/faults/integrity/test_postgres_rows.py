"""Queries over changes, keys that are not unique, large values in histories, --verify and --repair."""
import json

from deltalake import DeltaTable, write_deltalake
from followed import CONNECTION, current, source, step
from kafka_broker import Broker

QUERIES = [
    ("SELECT id, status FROM t WHERE status = 'open'", "id", "merge"),
    ("SELECT id, status FROM t WHERE status = 'open'", "id", "scd2"),
    ("SELECT id + 100 AS k, email FROM t WHERE status IN (SELECT name FROM kinds)", "k", "merge"),
    ("SELECT id, label FROM t JOIN kinds ON name = status", "id, label", "merge"),
    ("SELECT id, email FROM t", "email", "scd2"),
    ("SELECT email, status FROM t", "email", "merge"),
    ("SELECT id, explode(tags) AS tag FROM t", "id, tag", "merge"),
    ("SELECT id, status FROM wide WHERE tenant = 1 AND status = 'open'", "id", "merge"),
    ("SELECT id, tenant FROM wide WHERE status = 'closed'", "id", "merge"),
    ("SELECT id, label FROM whole JOIN kinds ON name = status AND label <> 'b'", "id", "merge"),
]


def test_queries_over_changes_give_what_postgres_gives(project, database):
    database.execute("""
        CREATE TABLE t (id int PRIMARY KEY, status text NOT NULL, email text UNIQUE, tags text[]);
        INSERT INTO t SELECT n, 'open', n || '@x', '{a,b}' FROM generate_series(1, 6) n;
        CREATE TABLE kinds AS SELECT * FROM (VALUES ('open', 'a'), ('open', 'b'), ('held', 'c'), ('rare', 'd')) k(name, label);
        CREATE TABLE wide (tenant int, id int, status text, PRIMARY KEY (tenant, id));
        INSERT INTO wide VALUES (1, 1, 'open'), (2, 1, 'closed'), (1, 2, 'open'), (2, 2, 'open'), (3, 1, 'open');
        CREATE TABLE whole (id int PRIMARY KEY, status text); ALTER TABLE whole REPLICA IDENTITY FULL;
        INSERT INTO whole VALUES (1, 'open'), (2, 'rare')""")
    newest = "(SELECT *, row_number() OVER (PARTITION BY id ORDER BY _sequence DESC) AS r FROM t WHERE status = 'open')"
    halves = "SELECT id, 1 AS half FROM t WHERE status = 'open' UNION ALL SELECT id, 2, _op, _sequence, _changed_at FROM t WHERE status = 'held'"
    project.job(CONNECTION + source("t") + source("wide") + source("whole") + source("kinds").replace("changes = true", "")
                + "".join(step(f"q{number}", *query) for number, query in enumerate(QUERIES))
                + step("archive", "SELECT id FROM t WHERE _op <> 'delete' AND status = 'open'")
                + step("newest", f"SELECT id, status FROM {newest} WHERE r = 1") + step("halves", halves, more="audit = true")
                + step("checked", "t", more="[[table.expect]]\nname = 'e'\ncheck = \"status = 'open'\"\naction = 'drop'"))
    project.run()
    for statement in ["DELETE FROM t WHERE id = 1", "UPDATE t SET status = 'closed' WHERE id IN (2, 3)",
                      "UPDATE t SET status = 'open', tags = '{}' WHERE id = 3", "UPDATE t SET email = 'z', tags = '{b,c}' WHERE id = 4",
                      "UPDATE t SET email = '4@x', status = 'held' WHERE id = 5", "UPDATE t SET email = '5@x' WHERE id = 4",
                      "UPDATE t SET id = 7 WHERE id = 6", "DELETE FROM wide WHERE tenant = 3",
                      "UPDATE wide SET status = 'closed' WHERE (tenant, id) = (1, 2)", "UPDATE wide SET status = 'held' WHERE (tenant, id) = (2, 2)",
                      "DELETE FROM whole WHERE id = 2; DELETE FROM kinds WHERE name = 'rare'"]:
        database.execute(statement)
    output = project.run()
    for number, (query, _, mode) in enumerate(QUERIES):
        expected = database.execute(query.replace("explode", "unnest"))
        columns = ", ".join(column.name for column in expected.description)
        assert current(project, f"q{number}", columns, mode) == sorted(expected, key=repr), query
    assert output.count("source t: updates and deletes cannot be traced") == 1, "only the table without ids is copied"
    assert project.rows("archive", "id") == [(n,) for n in range(1, 8)]
    assert project.rows("newest", "id") == [(3,), (4,), (7,)]
    assert project.rows("halves", "id, half") == [(3, 1), (4, 1), (5, 2), (7, 1)]
    assert project.rows("checked", "id") == [(2,), (3,), (4,), (5,), (7,)]


def test_queries_over_changes_of_debezium_lose_no_deletes(project):
    with Broker() as broker:
        def send(op, tenant, key, status="", email=""):
            # A delete has made-up values in columns that are NOT NULL.
            row = {"tenant": tenant, "id": key, "status": status, "email": email}
            change = {"before" if op == "d" else "after": row, "op": op, "source": {"lsn": 8 * broker.end + 8, "ts_ms": broker.end}}
            broker.append(json.dumps(change).encode(), key=json.dumps({"tenant": tenant, "id": key}).encode())

        query = "SELECT id, email FROM t WHERE status = 'open' AND tenant = 1"
        project.job(f'[connection.k]\nkind = "kafka"\nurl = "kafka://127.0.0.1:{broker.port}"\n'
                    '[[source]]\nname = "t"\nconnection = "k"\ntopic = "t"\nformat = "debezium"\n'
                    'schema = { tenant = "int", id = "int", status = "string", email = "string" }\n'
                    + step("m", query) + step("h", query, "email", "scd2"))
        for key in range(4):
            send("c", 1, key, "open", f"{key}@x")
        send("d", 1, 0)
        project.run()
        send("d", 1, 1)
        send("u", 1, 2, "closed", "2@x")
        send("u", 1, 3, "open", "new@x")
        send("d", 2, 3)
        project.run()
    assert current(project, "m", "id, email") == current(project, "h", "id, email", "scd2") == [(3, "new@x")]


def test_rows_that_share_a_key_for_a_while_are_kept_and_those_that_stay_are_refused(project, database):
    database.execute("""
        CREATE TABLE t (id int, v text); ALTER TABLE t REPLICA IDENTITY FULL;
        INSERT INTO t VALUES (1, 'a'), (2, 'b'), (10, 'c'), (10, 'c'), (NULL, 'd'), (NULL, 'd');
        CREATE TABLE wide ("i""d" text, y int, PRIMARY KEY ("i""d", y)); INSERT INTO wide VALUES ('it''s', 2025)""")
    nulls = 'null_keys = "match"'
    project.job(CONNECTION + source("t") + source("wide") + step("m", "t", more=nulls) + step("h", "t", mode="scd2", more=nulls)
                + step("w", 'SELECT `i"d` AS id, y FROM wide') + step("ordered", "t", more=f'{nulls}\nsequence_by = "v"'))
    project.run()
    database.execute("UPDATE t SET id = 3 - id WHERE id < 3")
    database.execute("UPDATE t SET id = id + 1 WHERE id < 3")
    database.execute("DELETE FROM t WHERE ctid IN (SELECT max(ctid) FROM t WHERE v > 'b' GROUP BY v)")
    database.execute("INSERT INTO wide VALUES ('it''s', 2026); DELETE FROM wide WHERE y = 2025")
    output = project.run()
    assert "copied again" not in output and output.count("a deleted row shares (id)") == 1
    assert current(project, "m", "id, v") == current(project, "h", "id, v", "scd2") == sorted(database.execute("TABLE t"), key=repr)
    assert project.rows("h", "id, v") == [(1, "a"), (1, "b"), (2, "a"), (2, "b"), (2, "b"), (3, "a"), (10, "c"), (None, "d")]
    assert project.rows("w", "y") == [(2026,)]
    database.execute("INSERT INTO wide VALUES ('it''s', 2027)")
    project.fails("merge-ambiguous", "--only", "w")


def test_each_version_has_the_large_values_of_its_time(project, database):
    database.execute(r"""
        CREATE TABLE t (id int PRIMARY KEY, n int, doc text, bytes bytea, list text[]);
        ALTER TABLE t ALTER doc SET STORAGE EXTERNAL, ALTER bytes SET STORAGE EXTERNAL, ALTER list SET STORAGE EXTERNAL;
        INSERT INTO t SELECT n, 0, d, d::bytea, ARRAY[d, NULL, '"\'] FROM generate_series(1, 3) n, repeat(n::text, 9000) d""")
    project.job(CONNECTION + source("t") + step("h", "t", mode="scd2") + step("small", "SELECT id, n FROM t", mode="scd2")
                + step("sizes", "SELECT id, n, length(doc) AS size FROM t", mode="scd2"))
    project.run()
    states = database.execute("TABLE t").fetchall()
    for change in ["n = 1", "id = 4 WHERE id = 2", "n = 2, doc = repeat('z', 8000), bytes = '', list = NULL WHERE id <> 3", "n = 3"]:
        states += database.execute(f"UPDATE t SET {change} RETURNING *").fetchall()
    database.execute("DELETE FROM t WHERE id = 3")
    assert project.run().count("gets no version for 5 of the updates") == 1
    assert project.rows("h", "id, n, doc, bytes, list") == sorted(states)
    assert project.rows("small", "id, n") == sorted(row[:2] for row in states)
    assert set(project.rows("sizes", "id, n, size")) < {(key, n, len(doc)) for key, n, doc, *_ in states}


def verified(project, option, code):
    result = project.submit(option, "--output", "json")
    assert result.returncode == code, result.stdout + result.stderr
    return {table["table"]: table for table in json.JSONDecoder().raw_decode(result.stdout)[0]["tables"]}


def test_ranges_that_differ_are_found_and_mended(project, database):
    database.execute("CREATE TABLE t (id int PRIMARY KEY, v text); INSERT INTO t SELECT n, 'v' FROM generate_series(1, 3500) n")
    query = "SELECT id, v FROM t WHERE v <> 'out'"
    project.job(CONNECTION + source("t") + step("m", query, more="audit = true") + step("h", query, mode="scd2"))
    project.run()
    database.execute("UPDATE t SET v = 'out' WHERE id = 1500; DELETE FROM t WHERE id = 1501; INSERT INTO t VALUES (0, 'new')")
    for table in verified(project, "--verify", 0).values():
        assert (table["result"], table["ranges"]["pending_keys"]) == ("same-rows", 3)
    for name in ["m", "h"]:
        DeltaTable(project.path(name)).update({"v": "'wrong'"}, predicate="id = 7")
        DeltaTable(project.path(name)).update({"id": "9000"}, predicate="id = 3400")
    before = project.rows("m", "id, v, _run_id")
    for table in verified(project, "--verify", 8).values():
        assert (table["rows"], table["ranges"]["count"], len(table["ranges"]["different"])) == (3, 4, 2)
    assert project.rows("m", "id, v, _run_id") == before
    verified(project, "--repair", 0)
    assert {row[0] for row in set(project.rows("m", "id, v, _run_id")) ^ set(before)} == {7, 3400, 9000}
    database.execute("UPDATE t SET v = 'later' WHERE id = 3400")
    project.run()
    assert current(project, "m", "id, v") == current(project, "h", "id, v", "scd2") == sorted(database.execute(query), key=repr)


def test_repair_mends_a_doubled_row_and_a_lost_slot(project, database):
    database.execute("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2)")
    project.job(CONNECTION + source("t") + step("m", "t") + step("h", "t", mode="scd2"))
    project.run()
    write_deltalake(project.path("m"), DeltaTable(project.path("m")).to_pyarrow_table(), mode="append")
    project.run("--repair", "--only", "m")
    assert project.rows("m", "id") == [(1,), (2,)]
    database.execute("UPDATE t SET id = 3 WHERE id = 1")
    slots = "FROM pg_replication_slots WHERE database = current_database() AND NOT temporary"
    database.execute(f"SELECT pg_drop_replication_slot(slot_name) {slots}")
    project.fails("source-slot-missing", "--verify")
    assert not database.execute(f"SELECT slot_name {slots}").fetchall()
    project.run("--repair")
    database.execute("INSERT INTO t VALUES (4)")
    project.run()
    assert current(project, "m", "id") == current(project, "h", "id", "scd2") == [(2,), (3,), (4,)]
