"""Sources and exports of job.toml, and what only Lake promises to programs."""
import datetime
import decimal
import socket
import struct
import time

import pytest
from processes import Cluster, Point, free_port
from servers.mysql import PASSWORD

COPY = '[[source]]\nname = "s"\nconnection = "shop"\n{}\n[[table]]\nname = "b.t"\nsql = "{}"\nmode = "overwrite"\n'
EXPORT = """[[export]]\nname = "e"\nsql = '''{}'''\nconnection = "shop"\ntable = "out"\nmode = "{}"\n{}\n"""
NUMBERS = "(SELECT a.n * 100 + b.n * 10 + c.n AS n FROM digits a, digits b, digits c) numbers"
DIGITS = "CREATE TABLE digits (n int); INSERT INTO digits VALUES (0), (1), (2), (3), (4), (5), (6), (7), (8), (9);"


def job(project, url, steps, name="j"):
    project.job(f'[connection.shop]\nkind = "mysql"\nurl = "{url}"\npassword = {{ env = "MYSQL_PWD" }}\n{steps}', name=name)


def copy(project, url, source='table = "t"', sql="SELECT * FROM s"):
    job(project, url, COPY.format(source, sql))


def test_no_part_of_a_value_is_lost(project, db):
    db.sql("""SET time_zone = '+02:00';
        CREATE TABLE t (a tinyint(1), b bigint unsigned, c float, d decimal(50,2), e bit(10), f year, g datetime(6), h timestamp NULL, i time(6),
                        j char(3) CHARACTER SET latin1, `k``` json);
        INSERT INTO t VALUES (1, 18446744073709551615, 1.2345678, 1.25, 513, 2024, '2024-03-31 02:30:00.5', '2024-01-01 02:00:00',
                              '-100:00:00.000001', 'é€', '[1]')""")
    copy(project, db.url)
    project.run()
    assert project.rows("b.t") == [(
        True, decimal.Decimal(2**64 - 1), struct.unpack("f", struct.pack("f", 1.2345678))[0], "1.25", b"\x02\x01", 2024,
        datetime.datetime(2024, 3, 31, 2, 30, 0, 500000), datetime.datetime(2024, 1, 1, tzinfo=datetime.UTC), "-100:00:00.000001", "é€", "[1]")]


def test_a_zero_date_stops_the_job_or_is_null_for_its_filters_too(project, db):
    db.sql("SET sql_mode = ''; CREATE TABLE t (id int, day date); INSERT INTO t VALUES (1, '0000-00-00'), (2, '2024-01-01'), (3, NULL)")
    copy(project, db.url)
    assert "zeroDateTimeBehavior=CONVERT_TO_NULL" in project.fails("source-value")
    copy(project, db.url + "?zeroDateTimeBehavior=CONVERT_TO_NULL", sql="SELECT id FROM s WHERE day IS NULL")
    project.run()
    assert project.rows("b.t") == [(1,), (3,)]


@pytest.mark.parametrize("condition, expected", [("s = 'a'", ["a"]), ("s <> 'a'", ["A", "b"]), ("s < 'a'", ["A"]), ("s IN ('😀', 'b')", ["b"])])
def test_filters_of_a_job_ignore_the_collation(project, db, condition, expected):
    db.sql("CREATE TABLE t (s varchar(3) CHARACTER SET latin1); INSERT INTO t VALUES ('a'), ('A'), ('b')")
    copy(project, db.url, sql=f"SELECT * FROM s WHERE {condition}")
    project.run()
    assert project.rows("b.t") == [(value,) for value in expected]


def test_a_year_is_compared_as_its_number(project, db):
    db.sql("CREATE TABLE t (y year); INSERT INTO t VALUES (1999)")
    copy(project, db.url, sql="SELECT * FROM s WHERE y >= 1")
    project.run()
    assert project.rows("b.t") == [(1999,)]


def test_workers_read_each_row_of_all_ranges_once(project, db, monkeypatch):
    db.sql(f"""{DIGITS} CREATE TABLE t (id int PRIMARY KEY, k decimal(9,1), day date);
        INSERT INTO t SELECT n, IF(n % 7, n * n / 3 - 500, NULL), IF(n % 5, '2024-01-01' + INTERVAL n DAY, NULL) FROM {NUMBERS}""")
    monkeypatch.setenv("MYSQL_PWD", PASSWORD)
    with Cluster(project.folder / "cluster") as cluster:
        for key in ["", 'partition_by = "k"', 'partition_by = "DAY"']:
            copy(project, db.url, f'table = "shop.t"\npartitions = 5\n{key}')
            cluster.submit(project.folder / "job.toml")
            assert project.rows("b.t", "id") == [(number,) for number in range(1000)]


def test_a_parameter_stays_a_value(project, db):
    source = """query = "SELECT :who AS a, ':who\\\\' :who' AS `b`, :n + 1 AS c" """
    job(project, db.url, '[params]\nwho = { type = "string" }\nn = { type = "int" }\n' + COPY.format(source, "SELECT * FROM s"))
    project.run("--param", "who=\\'; é --", "--param", "n=-2")
    assert project.rows("b.t") == [("\\'; é --", ":who' :who", -1)]


def test_a_query_cannot_write(project, db):
    db.sql("CREATE TABLE t (a int)")
    copy(project, db.url, 'query = "SELECT 1 a) x; SET SESSION TRANSACTION READ WRITE; DROP TABLE t; SELECT * FROM (SELECT 1"')
    project.fails("source-query")
    assert db.sql("SHOW TABLES") == [["t"]]


def test_a_certificate_is_checked_against_its_authority_and_host(project, db):
    source = """query = "SELECT 1 AS a" """
    copy(project, db.url.replace("127.0.0.1", "localhost") + f"?sslCa={db.authority}", source)
    project.run()
    for url in [f"{db.url}?sslCa={db.authority}", db.url.replace("127.0.0.1", "localhost") + "?sslMode=VERIFY_IDENTITY"]:
        copy(project, url, source)
        assert "sslCa" in project.fails("source-tls")


def test_mistakes_name_the_server_and_no_secret(project, db):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        for port, password, code in [(db.port, "wr0ng", "source-denied"), (free_port(), PASSWORD, "source-unavailable"),
                                     (silent.getsockname()[1], PASSWORD, "source-unavailable")]:
            project.environment["MYSQL_PWD"], started = password, time.monotonic()
            copy(project, f"mysql://ann@127.0.0.1:{port}/shop")
            said = project.fails(code, "--dry-run")
            assert f"127.0.0.1:{port}" in said and password not in said and time.monotonic() - started < 30
    for source, code in [('table = "t"', "source-table"), ('table = "t"\nchanges = true', "not-supported")]:
        copy(project, db.url, source)
        project.fails(code)


def test_an_export_makes_its_table_and_appends_replaces_or_upserts(project, db):
    def export(rows, mode, keys=""):
        job(project, db.url, EXPORT.format(f"SELECT * FROM VALUES {rows} AS t(k, v)", mode, keys))

    export(r"('a', TIMESTAMP '2024-01-01 00:00:00.000001+01:00'), ('A', NULL), ('it\'s \\', NULL)", "upsert", 'keys = ["k"]')
    project.run("--dry-run")
    assert db.sql("SHOW TABLES") == []
    project.run()
    export("('A', TIMESTAMP '2025-01-01 00:00:00Z'), ('a ', NULL)", "upsert", 'keys = ["k"]')
    project.run()
    stored = [["A", "2025-01-01 00:00:00.000000"], ["a", "2023-12-31 23:00:00.000001"], ["a ", "NULL"], ["it's \\\\", "NULL"]]
    assert sorted(db.sql("SELECT * FROM `out`")) == stored
    for rows, mode, keys in [("('c', NULL), ('c', NULL)", "upsert", 'keys = ["k"]'), ("('c', NULL), (NULL, NULL)", "upsert", 'keys = ["k"]'),
                             ("('c', NULL), ('c', NULL)", "replace", ""), ("('c', NULL), ('a', NULL)", "append", "")]:
        export(rows, mode, keys)
        project.fails("export-value")
        assert sorted(db.sql("SELECT * FROM `out`")) == stored
    export("('z', NULL)", "replace")
    project.run()
    assert db.sql("SELECT * FROM `out`") == [["z", "NULL"]]


def test_a_key_of_zero_stays_zero(project, db):
    db.sql("CREATE TABLE `out` (k int AUTO_INCREMENT PRIMARY KEY)")
    job(project, db.url, EXPORT.format("SELECT 0 AS k", "upsert", 'keys = ["k"]'))
    project.run()
    project.run()
    assert db.sql("SELECT * FROM `out`") == [["0"]]


@pytest.mark.parametrize("point", ["export-before-commit", "export-after-commit"])
def test_the_rows_of_a_killed_driver_are_there_once(project, db, point):
    job(project, db.url, EXPORT.format("SELECT id FROM range(1000)", "append", ""))
    kill = Point(project.folder / "point", point, "kill")
    with Cluster(project.folder / "cluster", environment={**kill.environment, "MYSQL_PWD": PASSWORD}) as cluster:
        cluster.submit(project.folder / "job.toml", "--supervise")
    assert kill.fired() and db.sql("SELECT count(*), count(DISTINCT id) FROM `out`") == [["1000", "1000"]]


@pytest.mark.parametrize("table, mode, code", [
    ("(k int, v text) ENGINE = MyISAM", "append", "export-table"), ("(k int)", "append", "export-column"),
    ("(k int, v int)", "append", "export-type"), ("(k int, v varchar(1))", "append", "export-value"),
    ("(k int, v text); INSERT INTO `out` VALUES (1, 'x')", "replace", "export-owner"), ("(k int, v text)", "upsert", "export-keys"),
    ("(k int UNIQUE, v double UNIQUE)", "upsert", "export-keys")])
def test_a_table_that_would_lose_or_change_rows_is_refused(project, db, table, mode, code):
    db.sql(f"CREATE TABLE `out` {table}")
    before = db.sql("SELECT * FROM `out`")
    job(project, db.url, EXPORT.format("SELECT 1 AS k, 2.5 AS v", mode, 'keys = ["k"]' if mode == "upsert" else ""))
    project.fails(code)
    assert db.sql("SELECT * FROM `out`") == before


def test_a_program_that_fails_leaves_the_table_and_one_that_reads_it_may_replace_it(project, db):
    db.sql(f"{DIGITS} CREATE TABLE t (UNIQUE (n)) AS SELECT n FROM {NUMBERS}")
    program = project.write("job.py", f"""
import os
from pyspark.sql import SparkSession
spark, url = SparkSession.builder.getOrCreate(), "{db.jdbc_url.replace("mysql", "mariadb")}"
account = {{"user": "ann", "password": os.environ["MYSQL_PWD"]}}
failing = spark.range(300000, numPartitions=1).selectExpr("if(id < 299999, id + 1000, raise_error('late')) AS n")
for table, mode, truncate in [("t", "append", ""), ("t", "overwrite", "true"), ("t", "overwrite", "false"), ("new", "error", "")]:
    try:
        failing.write.jdbc(url, table, mode, account | {{"truncate": truncate}})
    except Exception as error:
        print("late" in str(error))
try:
    spark.range(2).selectExpr("1 AS n").write.jdbc(url, "t", "overwrite", account | {{"truncate": "true"}})
except Exception as error:
    print("Duplicate" in str(error))
# Not a constant, which DataFusion would print into the names of expressions again and again.
large = spark.range(1).selectExpr("binary(repeat('x', 40000000 + int(id))) AS n")
for table, mode in [("t", "overwrite"), ("new", "error")]:
    try:
        large.write.jdbc(url, table, mode, account)
    except Exception as error:
        print("raise the server's max_allowed_packet" in str(error))
for truncate in ["true", "false"]:
    spark.read.jdbc(url, "t", properties=account).selectExpr("n + 1 AS n").write.jdbc(url, "t", "overwrite", account | {{"truncate": truncate}})
""")
    done = project.lake("submit", program)
    assert done.stdout.split() == ["True"] * 7 and done.returncode == 0, done.stdout + done.stderr
    assert db.sql("SELECT count(*), min(n) FROM t; SHOW TABLES") == [["1000", "2"], ["digits"], ["t"]]
