"""Files of daemons, wrong passwords, and parameters that try to be SQL."""
import base64
import datetime
import time
import urllib.error
import urllib.request

import doors
import psycopg
import pytest
from pyspark.errors import PySparkException

import processes

KEY = "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n"


def test_no_job_reads_or_replaces_a_file_of_users_or_a_key(project, cluster):
    users = doors.write_users(project.folder).read_text()
    for name, content in {"users.csv": users, "many.csv": users * 100, "key.csv": KEY}.items():
        file = project.write(name, content)
        read = f'[[source]]\nname = "s"\nformat = "csv"\npath = "{name}"\n[[table]]\nname = "a.b"\nfrom = "s"\nmode = "overwrite"'
        for steps in (read, f'[[export]]\nname = "e"\nsql = "SELECT 1 AS n"\nformat = "csv"\npath = "{name}"'):
            project.job(steps)
            done = project.lake("submit", "--master", cluster.url, "job.toml")
            assert "denied/local-denied" in done.stderr and "SCRAM" not in done.stderr, done.stderr
        assert file.read_text() == content and not project.path("a.b").exists()


def test_no_job_sends_a_key_as_a_password(project, cluster):
    project.job(f"""
        [connection.crm]
        kind = "postgres"
        url = "postgres://reader@127.0.0.1:{processes.free_port()}/crm"
        password = {{ file = "{project.write("server.key", KEY)}" }}
        [[source]]
        name = "s"
        connection = "crm"
        table = "public.customers"
        [[table]]
        name = "a.b"
        from = "s"
        mode = "overwrite"
        """)
    done = project.lake("submit", "--master", cluster.url, "job.toml")
    assert "denied/secret-denied" in done.stderr and "has a private key" in done.stderr, done.stderr


def test_wrong_passwords_of_all_protocols_add_up_and_lock_nobody_out(tmp_path):
    with doors.start(tmp_path) as gateway:
        with pytest.raises(psycopg.OperationalError):
            doors.postgres(gateway, "ann", "wrong")
        with pytest.raises(urllib.error.HTTPError):
            doors.browser(gateway, "ann", "wrong")
        with pytest.raises(PySparkException):
            doors.spark(gateway, "ann", "wrong").sql("SELECT 1").collect()
        header = {"Authorization": f"Basic {base64.b64encode(b'ann:wrong').decode()}"}
        began = time.monotonic()
        for _ in range(3):
            with pytest.raises(urllib.error.HTTPError, match="401"):
                urllib.request.urlopen(urllib.request.Request(f"http://{gateway.ports['http']}/v1/config", headers=header))
        # A lower bound, which no slow host breaks: 0.25, 0.5 and 1 s.
        assert time.monotonic() - began >= 1.75
        assert doors.postgres(gateway, "ann").execute("SELECT 1").fetchall() == [(1,)]
    refusals = [line for line in (tmp_path / "gateway.log").read_text().splitlines() if "login refused" in line]
    assert len(refusals) >= 6 and all("127.0.0.1" in line for line in refusals), refusals


PARAMS = """
[params]
who = { type = "string" }
n = { type = "int", default = -5 }
rate = { type = "float", default = -0.5 }
day = { type = "date", default = "2026-01-31" }
flag = { type = "bool", default = true }
"""
TEXTS = ["O'Brien", "x' || (SELECT 1) || '", "a\\' OR true --", "''", "${n} :n \\n\t\"ü\"", "x\nn=7", ""]


@pytest.mark.parametrize("ansi", ["true", "false"])
def test_a_bound_parameter_is_a_value_whatever_it_contains(project, ansi):
    project.write("q.sql", "SELECT :who AS who, 1-:n AS n, :rate AS rate, :day AS day, NOT:flag AS flag, ':who' AS t -- :who's")
    project.job(f"ansi = {ansi}\n{PARAMS}" + """
[[table]]
name = "a.b"
sql_file = "q.sql"
mode = "replace_where"
replace_where = "who = :who"
expect = [{ name = "same", check = "who = :who AND day = :day", action = "fail" }]
[[table]]
name = "a.c"
sql = "SELECT who FROM a.b WHERE who = :who"
mode = "overwrite"
""")
    for text in [*TEXTS, TEXTS[0]]:
        project.run("--param", f"who={text}")
        assert project.rows("a.c") == [(text,)]
    assert project.rows("a.b") == [(text, 6, -0.5, datetime.date(2026, 1, 31), False, ":who") for text in sorted(TEXTS)]


def test_a_bound_number_is_no_position(project):
    project.job(PARAMS + """
[[table]]
name = "a.b"
sql = "SELECT i, date_add(:day, :n) AS day FROM VALUES (2, 'a'), (3, 'b') AS t(i, s) ORDER BY :n DESC, s LIMIT :n"
mode = "overwrite"
""")
    project.run("--param", "who=", "--param", "n=1")
    assert project.rows("a.b") == [(2, datetime.date(2026, 2, 1))]


def test_a_bound_parameter_reaches_postgresql_as_a_value(project, tmp_path_factory):
    with processes.Postgres(tmp_path_factory.mktemp("database") / "postgres") as postgres:
        project.job(PARAMS + f"""
[connection.db]
kind = "postgres"
url = "{postgres.url}"
[[source]]
name = "s"
connection = "db"
query = "SELECT :who AS who, 1-:n AS n, :rate AS rate, :day::text AS day, (ARRAY[7, 8])[1:n] AS slice FROM (SELECT 1 AS n) AS t WHERE 'a' <> '[' AND :flag"
[[table]]
name = "a.b"
from = "s"
mode = "overwrite"
""")
        for text in TEXTS:
            project.run("--param", f"who={text}")
            assert project.rows("a.b") == [(text, 6, -0.5, "2026-01-31", [7])]
