"""Branches of jobs and sessions: what production sees of them, what they see of it, and what becomes of their files."""
import json
import os
import re
import subprocess
import threading
import time
import urllib.request

import psycopg
import pyarrow
import pytest
from bucket import Bucket
from deltalake import DeltaTable, write_deltalake
from followed import CONNECTION, source, step
from project import PROGRAMS
from pyarrow import flight
from pyspark.sql.connect.session import SparkSession

import processes

JOB = """
publish = "together"
[params]
rate = { type = "int" }
[[source]]
name = "orders"
format = "csv"
path = "in/"
incremental = true
schema = { id = "bigint", amount = "bigint" }
[[table]]
name = "bronze.orders"
from = "orders"
mode = "append"
[[table]]
name = "silver.orders"
sql = "SELECT id, amount * ${rate} AS amount FROM stream(bronze.orders)"
mode = "append"
  [[table.expect]]
  name = "positive"
  check = "amount > 0"
  action = "quarantine"
[[table]]
name = "gold.total"
sql = "SELECT sum(amount) AS total, now() AS at FROM silver.orders"
mode = "overwrite"
audit = true
[[export]]
name = "out"
from = "gold.total"
path = "out/total.csv"
"""
RATE = ("--param", "rate=2")


def succeed(project, *arguments):
    done = project.lake(*arguments)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def branch(project, *arguments):
    return json.loads(succeed(project, "branch", "--warehouse", "warehouse", "--output", "json", *arguments))


def refused(project, code, *arguments):
    done = project.lake(*arguments, "--warehouse", "warehouse")
    assert done.returncode != 0 and f"/{code}]" in done.stderr, done.stdout + done.stderr
    return done.stderr


def sql(project, text, on=None, root="warehouse"):
    (project.folder / "warehouse").mkdir(exist_ok=True)
    return succeed(project, "sql", "--warehouse", root, "--output", "csv", *(["--branch", on] if on else []), text).split()[1:]


def age(folder, days=30):
    then = time.time() - days * 86400
    for path in folder.rglob("*"):
        os.utime(path, (then, then))


@pytest.fixture
def shop(project):
    project.job(JOB)
    project.write("in/0.csv", "id,amount\n1,10\n")
    project.run(*RATE)
    project.write("in/1.csv", "id,amount\n2,20\n3,-1\n")
    return project


def test_production_goes_on_behind_what_a_published_branch_has_read(shop):
    exported = (shop.folder / "out/total.csv").read_text()
    assert "export.out is not sent" in shop.run(*RATE, "--branch", "dev")
    shop.write("in/2.csv", "id,amount\n4,40\n")
    shop.run(*RATE, "--branch", "dev", "--only", "bronze.orders")
    assert (shop.rows("silver.orders"), (shop.folder / "out/total.csv").read_text()) == ([(1, 20)], exported)
    assert sql(shop, "SELECT total FROM gold.total", on="dev") == ["60"]
    states = {table["table"]: (table["state"], table["diff"]["added"]) for table in branch(shop, "diff", "dev")["tables"]}
    assert states == {"bronze.orders": ("changed", 3), "silver.orders": ("changed", 1), "silver.orders_quarantine": ("new", 1),
                      "gold.total": ("changed", 1)}

    branch(shop, "publish", "dev")
    assert (shop.rows("silver.orders"), shop.rows("silver.orders_quarantine", "id")) == ([(1, 20), (2, 40)], [(3,)])
    shop.run(*RATE)
    assert (shop.rows("silver.orders"), shop.rows("silver.orders_quarantine", "id")) == ([(1, 20), (2, 40), (4, 80)], [(3,)])
    assert branch(shop, "list") == {"branches": []}


def test_a_branch_that_production_has_overtaken_is_refused_with_its_tables_and_stays_open(shop):
    shop.run(*RATE, "--branch", "dev")
    shop.run(*RATE)
    message = refused(shop, "branch-conflict", "branch", "publish", "dev")
    assert all(name in message for name in ("bronze.orders", "silver.orders", "gold.total")), message
    assert shop.rows("silver.orders") == [(1, 20), (2, 40)]
    sql(shop, "DELETE FROM silver.orders", on="dev")


def test_appends_and_views_of_both_sides_are_merged_and_the_same_view_is_not(project):
    sql(project, "CREATE TABLE s.t AS SELECT 1 AS id; CREATE TABLE s.swapped AS SELECT 1 AS id; CREATE VIEW s.v AS SELECT 1 AS id")
    sql(project, "INSERT INTO s.t VALUES (2); CREATE VIEW s.ours AS SELECT 2 AS id; CREATE TABLE s.new AS SELECT 5 AS id; "
                 "ALTER TABLE s.swapped RENAME TO s.old; ALTER TABLE s.new RENAME TO s.swapped; DROP TABLE s.old", on="dev")
    sql(project, "CREATE OR REPLACE VIEW s.v AS SELECT 4 AS id", on="late")
    sql(project, "INSERT INTO s.t VALUES (3); CREATE OR REPLACE VIEW s.v AS SELECT 3 AS id")
    assert sql(project, "SELECT * FROM s.v", on="dev") == ["3"]
    [swapped] = branch(project, "diff", "dev", "--table", "s.swapped")["tables"]
    assert (swapped["diff"]["added"], swapped["diff"]["removed"]) == (1, 1)

    branch(project, "publish", "dev")
    assert project.rows("s.t") == [(1,), (2,), (3,)]
    assert sql(project, "SELECT o.id, v.id, w.id FROM s.ours o, s.v v, s.swapped w") == ["2,3,5"]
    assert "view s.v" in refused(project, "branch-conflict", "branch", "publish", "late")


@pytest.mark.parametrize(("on_branch", "in_production", "named"), [
    ("INSERT INTO s.t VALUES (2)", "DROP TABLE s.t; CREATE TABLE s.t AS SELECT 3 AS id", "s/t"),
    ("DROP TABLE s.t; CREATE TABLE s.t AS SELECT 2 AS id", "INSERT INTO s.t VALUES (3)", "s.t"),
    ("ALTER TABLE s.t RENAME TO s.old; DROP TABLE s.old", "INSERT INTO s.t VALUES (3)", "s.t"),
    ("ALTER TABLE s.t RENAME TO s.u", "CREATE TABLE s.u AS SELECT 3 AS id", "s.u"),
    ("CREATE VIEW s.u AS SELECT 2 AS id", "CREATE TABLE s.u AS SELECT 3 AS id", "s.u"),
    ("CREATE TABLE s.u AS SELECT 2 AS id", "ALTER TABLE s.t RENAME TO s.u", "s.u"),
    ("CREATE TABLE s.u AS SELECT 2 AS id", "CREATE VIEW s.u AS SELECT 3 AS id", "s.u"),
    ("ALTER TABLE s.t RENAME TO s.u", "REVOKE SELECT ON s.t FROM ann", "the rights of ann"),
])
def test_no_publication_takes_rows_or_a_revoke_from_either_side(project, on_branch, in_production, named):
    sql(project, "CREATE TABLE s.t AS SELECT 1 AS id; GRANT SELECT ON s.t TO ann")
    sql(project, on_branch, on="dev")
    assert branch(project, "publish", "dev", "--dry-run")["dry_run"]
    sql(project, in_production)
    assert named in refused(project, "branch-conflict", "branch", "publish", "dev")
    assert branch(project, "list")["branches"][0]["state"] == "open"


def test_the_diff_has_new_columns_definitions_and_the_versions_of_a_history(project):
    project.job('[[source]]\nname = "s"\nformat = "csv"\npath = "in.csv"\n[[table]]\nname = "s.history"\nfrom = "s"\nmode = "scd2"\nkeys = ["id"]\n')
    project.write("in.csv", "id,amount\n1,1\n")
    project.run()
    sql(project, "CREATE TABLE s.t AS SELECT 1 AS id; CREATE TABLE s.u AS SELECT 1 AS id")
    sql(project, "ALTER TABLE s.t ADD COLUMNS (tax int, tags array<string>); UPDATE s.t SET tax = 5; "
                 "ALTER TABLE s.u ADD CONSTRAINT positive CHECK (id > 0)", on="dev")
    project.write("in.csv", "id,amount\n1,2\n")
    project.run("--branch", "dev")
    history, widened, checked = branch(project, "diff", "dev", "--keys", "s.t=id")["tables"]
    assert [[cell["column"] for cell in row["cells"]] for row in history["diff"]["changed_rows"]] == [["valid_to"]]
    assert len(history["diff"]["added_rows"]) == 1
    assert widened["diff"]["changed_rows"][0]["cells"] == [{"column": "tax", "from": None, "to": "5"}]
    assert checked["state"] == "redefined" and "constraints.positive" in checked["definition"][0]


def test_tables_of_a_branch_are_in_the_way_of_no_other(project):
    sql(project, f"CREATE TABLE s.t AS SELECT 1 AS id; CREATE SCHEMA far LOCATION '{project.folder}/far'; CREATE TABLE far.t AS TABLE s.t")
    for on in ("dev", "other", None):
        sql(project, "CREATE TABLE s.copy DEEP CLONE s.t; CREATE TABLE far.u AS TABLE s.t; DROP TABLE far.t; "
                     "CREATE TABLE far.t AS SELECT 7 AS id", on=on)
        assert sql(project, "SELECT c.id, u.id, t.id FROM s.copy c, far.u u, far.t t", on=on) == ["1,1,7"]


def test_a_file_of_sparks_properties_names_the_branch_of_a_job(shop):
    properties = shop.write("spark.conf", "spark.lake.branch dev\n")
    (shop.folder / "spark-submit").symlink_to(PROGRAMS / "lake-submit")
    subprocess.run([shop.folder / "spark-submit", "--master", "local", "--properties-file", properties, "job.toml", "rate=2"],
                   cwd=shop.folder, env=shop.environment, check=True)
    assert (shop.rows("silver.orders"), sql(shop, "SELECT total FROM gold.total", on="dev")) == ([(1, 20)], ["60"])


def test_our_clean_up_keeps_what_branches_need_until_they_are_dropped(project):
    sql(project, "CREATE TABLE s.t AS SELECT 1 AS id; CREATE TABLE s.read AS SELECT 1 AS id")
    sql(project, "INSERT INTO s.t VALUES (2); CREATE TABLE own.t AS SELECT 1 AS id", on="dev")
    age(project.folder / "warehouse")
    branch(project, "create", "past", "--as-of", time.strftime("%F %T", time.gmtime(time.time() - 86400)))
    sql(project, "INSERT OVERWRITE s.t VALUES (3); INSERT OVERWRITE s.read VALUES (3)")

    def vacuum(table):
        return json.loads(succeed(project, "table", "--warehouse", "warehouse", "--output", "json", "vacuum", table, "--retain", "0", "--allow-loss"))

    assert (vacuum("s.t")["files"], vacuum("s.read")["files"], vacuum("s.t")["branches"]) == (0, 0, ["dev"])
    assert (sql(project, "SELECT sum(id) FROM s.t", on="dev"), sql(project, "TABLE s.read", on="past")) == (["3"], ["1"])
    branch(project, "drop", "dev")
    branch(project, "drop", "past")
    assert (vacuum("s.t")["files"], vacuum("s.read")["files"], project.rows("s.t")) == (2, 1, [(3,)])
    assert not (project.folder / "warehouse/own").exists()


def test_nothing_is_published_after_another_program_has_removed_files_of_the_branch(project):
    sql(project, "CREATE TABLE s.t AS SELECT 1 AS id; CREATE TABLE s.u AS SELECT 1 AS id")
    sql(project, "INSERT INTO s.t VALUES (2); INSERT INTO s.u VALUES (2)", on="dev")
    age(project.path("s.t"))
    assert DeltaTable(project.path("s.t")).vacuum(dry_run=False, full=True)
    refused(project, "files-gone", "branch", "publish", "dev")
    assert project.rows("s.t") == project.rows("s.u") == [(1,)]


def test_a_run_is_reproduced_with_its_versions_parameters_and_time(shop):
    shop.run("--param", "rate=3")
    run = DeltaTable(shop.path("gold.total")).history(1)[0]["userMetadata"]
    write_deltalake(shop.path("silver.orders"), pyarrow.table({"id": [9], "amount": [900]}), mode="append")
    shop.run("--param", "rate=5")
    for _ in range(2):
        assert "source orders is no Delta table" in shop.run("--reproduce", run)
        assert {table["state"] for table in branch(shop, "diff", f"reproduce-{run}", "--exit-code")["tables"]} == {"same"}
    shop.job(JOB.replace("sum(amount)", "max(amount)"))
    shop.run("--reproduce", run)
    assert "gold.total" in refused(shop, "branch-differs", "branch", "diff", f"reproduce-{run}", "--exit-code")
    shop.fails("reproduce", "--reproduce", "yesterday")


def test_a_branch_leaves_the_slot_where_it_is(project, database):
    database.execute("CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders VALUES (1)")
    project.job(CONNECTION + source("orders") + step("b.orders", "orders") + '[[table]]\nname = "g.n"\nfrom = "b.orders"\nmode = "append"\n')
    project.run()
    database.execute("INSERT INTO orders VALUES (2)")
    slots = "SELECT slot_name, confirmed_flush_lsn FROM pg_replication_slots WHERE database = current_database()"
    before = database.execute(slots).fetchall()
    assert "b.orders follows a database" in project.run("--branch", "dev")
    assert before and database.execute(slots).fetchall() == before
    branch(project, "publish", "dev")
    project.run()
    assert project.rows("b.orders", "id") == [(1,), (2,)]


def test_a_branch_in_a_bucket(project):
    with Bucket() as bucket:
        threading.Thread(target=bucket.serve_forever, daemon=True).start()
        project.environment.update(AWS_ENDPOINT_URL=f"http://127.0.0.1:{bucket.server_port}", AWS_ALLOW_HTTP="true")
        root = "s3://bucket/w"
        sql(project, "CREATE TABLE b.t AS SELECT 0 AS id", root=root)
        sql(project, "; ".join(f"INSERT INTO b.t VALUES ({number})" for number in range(1, 12)), on="dev", root=root)
        sql(project, "INSERT INTO b.t VALUES (100); INSERT INTO b.t VALUES (100)", root=root)
        assert [sql(project, "SELECT sum(id) FROM b.t", on, root) for on in ("dev", None)] == [["66"], ["200"]]
        succeed(project, "branch", "--warehouse", root, "publish", "dev")
        assert sql(project, "SELECT sum(id) FROM b.t", root=root) == ["266"]
        assert not [key for key in bucket.objects if "branches" in key]
        bucket.shutdown()


def connect(gateway, user="ann", on=None):
    options = {"options": f"-c lake.branch={on}"} if on is not None else {}
    return psycopg.connect(f"postgres://{user}:secret@{gateway.ports['postgres']}/lake", autocommit=True, **options)


def flight_rows(gateway, text, headers):
    def field(number, content):
        return bytes([number << 3 | 2, len(content)]) + content

    command = field(1, b"type.googleapis.com/arrow.flight.protocol.sql.CommandStatementQuery") + field(2, field(1, text.encode()))
    options = flight.FlightCallOptions(headers=headers)
    with flight.connect(f"grpc://{gateway.ports['flight']}") as client:
        info = client.get_flight_info(flight.FlightDescriptor.for_command(command), options)
        return sum(client.do_get(endpoint.ticket, options).read_all().num_rows for endpoint in info.endpoints)


def test_each_protocol_of_the_gateway_reads_and_writes_a_branch(project):
    project.job('''[[table]]
name = "s.t"
sql = "SELECT 1 AS id, 'a' AS secret WHERE false"
mode = "append"
sensitive = ["secret"]''')
    project.run()
    sql(project, "CREATE TABLE s.u (id int)")
    with processes.Gateway(project.folder, project.folder / "warehouse", programs=PROGRAMS) as gateway:
        production, dev = connect(gateway), connect(gateway, on="dev")
        production.execute("INSERT INTO s.t VALUES (1, 'a'), (2, 'a')")
        dev.execute("BEGIN; INSERT INTO s.t VALUES (31337, 'canary'); INSERT INTO s.u VALUES (1); COMMIT")
        dev.execute("CREATE TEMPORARY TABLE own AS SELECT * FROM s.t")
        production.execute("INSERT INTO s.t VALUES (4, 'a'), (5, 'a')")
        assert [session.execute("SELECT count(id) FROM s.t").fetchone() for session in (production, dev)] == [(4,), (3,)]
        assert [flight_rows(gateway, "SELECT * FROM s.t", headers) for headers in ([], [(b"lake-branch", b"dev")])] == [4, 3]
        spark = SparkSession.builder.remote(f"sc://{gateway.ports['connect']}/;lake-branch=dev").create()
        spark.sql("INSERT INTO s.u VALUES (2)")
        assert (spark.table("s.t").count(), project.rows("s.u")) == (3, [])
        spark.stop()
        with pytest.raises(psycopg.Error, match="cannot be changed"):
            production.execute("SET lake.branch = 'dev'")
        with pytest.raises(psycopg.Error, match="name of a branch"):
            connect(gateway, on="")

        def page(path):
            return re.sub("<[^>]*>", " ", urllib.request.urlopen(f"http://{gateway.ports['http']}{path}").read().decode())

        assert "dev" in page("/branches") and "31337" in page("/branches/dev") and "canary" not in page("/branches/dev")
        assert branch(project, "publish", "dev")["tables"] == ["s.t", "s.u"]
        assert production.execute("SELECT count(t.id + u.id) FROM s.t, s.u").fetchone() == (10,)
        with pytest.raises(psycopg.Error, match="was published or dropped"):
            dev.execute("SELECT * FROM s.t")


def test_the_rights_of_today_hold_on_every_branch(project):
    sql(project, "CREATE TABLE s.t AS SELECT 1 AS id; CREATE TABLE s.closed AS SELECT 1 AS id; GRANT SELECT ON s.t TO ann")
    sql(project, "CREATE VIEW s.v AS SELECT 1 AS id; INSERT INTO s.t VALUES (2)", on="dev")
    branch(project, "create", "past", "--as-of", time.strftime("%F %T", time.gmtime()))
    line = subprocess.run([PROGRAMS / "lake", "gateway", "user", "ann"], input="secret\n", text=True, capture_output=True, check=True)
    with processes.Gateway(project.folder, project.folder / "warehouse", "--users", project.write("users", line.stdout),
                           programs=PROGRAMS) as gateway:
        sessions = [connect(gateway, on=name) for name in ("dev", "past")]
        assert [session.execute("SELECT count(id) FROM s.t").fetchone() for session in sessions] == [(2,), (1,)]
        sql(project, "REVOKE SELECT ON s.t FROM ann; GRANT SELECT ON s.closed TO bob")
        for session in sessions:
            for statement in ("TABLE s.t", "TABLE s.closed", "INSERT INTO s.t VALUES (3)"):
                with pytest.raises(psycopg.errors.InsufficientPrivilege):
                    session.execute(statement)
        sql(project, "GRANT CREATE ON SCHEMA s TO ann")
        sessions[0].execute("CREATE TABLE s.mine AS SELECT 7 AS id")
        sql(project, "ALTER TABLE s.closed RENAME TO s.mine")
        assert sessions[0].execute("TABLE s.mine").fetchall() == [(7,)]
        assert "s.mine" in refused(project, "branch-conflict", "branch", "publish", "dev")
        with pytest.raises(psycopg.Error, match="has no branch 'new'"):
            connect(gateway, on="new")
    refused(project, "branch-refused", "sql", "--branch", "dev", "GRANT SELECT ON s.t TO ann")
