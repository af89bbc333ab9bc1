"""CREATE ROLE, SET ROLE and SHOW GRANTS. What PostgreSQL has of them is compared with PostgreSQL."""
import doors
import psycopg
import pyarrow.flight
import pytest
from pyspark.errors import PySparkException

import flight_sql
import processes

SETUP = """
    CREATE ROLE staff; CREATE ROLE payroll NOLOGIN; CREATE ROLE readers; GRANT staff TO ann; GRANT readers TO staff;
    CREATE TABLE t (id int, owner text); INSERT INTO t VALUES (1, 'ann'), (2, 'staff'), (3, 'readers'), (4, 'payroll');
    CREATE TABLE own (id int); CREATE TABLE pay (id int, amount int);
    GRANT SELECT ON t TO readers; GRANT SELECT ON own TO ann; GRANT SELECT (id) ON pay TO payroll;
    CREATE POLICY mine ON t USING (owner = current_user); ALTER TABLE t ENABLE ROW LEVEL SECURITY
"""
QUESTIONS = ["SELECT id FROM t ORDER BY id", "SELECT id FROM own", "SELECT id FROM pay", "SHOW role",
             "SELECT rolcanlogin FROM pg_roles WHERE rolname = 'staff'",
             "SELECT current_user::text, session_user::text, has_table_privilege('own', 'select')"]
STEPS = ["SET ROLE staff", "SET ROLE payroll", "RESET ALL", "SET role = 'readers'", "RESET ROLE", "SET ROLE staff", "SET ROLE NONE",
         "BEGIN; SET ROLE staff; ROLLBACK", "BEGIN; SET LOCAL ROLE staff; COMMIT", "SET LOCAL ROLE staff; SELECT id FROM own",
         "BEGIN; SET ROLE staff; SAVEPOINT s; SET ROLE readers; ROLLBACK TO s; COMMIT", "CREATE ROLE more", "DISCARD ALL",
         "SET ROLE staff; SELECT 1 / 0", "SET ROLE staff", "SET SESSION AUTHORIZATION DEFAULT", "CREATE ROLE staff"]


@pytest.fixture(scope="module")
def gateway(tmp_path_factory):
    with doors.start(tmp_path_factory.mktemp("roles")) as started, doors.postgres(started, "root") as root:
        for statement in SETUP.split(";"):
            root.execute(statement)
        yield started


def answer(connection, text):
    try:
        cursor = connection.execute(text, prepare=False)
        return cursor.fetchall() if cursor.description else None
    except psycopg.Error as error:
        return error.sqlstate


def test_each_step_gives_the_rights_and_rows_of_postgresql(gateway, tmp_path):
    with processes.Postgres(tmp_path / "postgres") as postgres:
        postgres.sql(f"CREATE USER root SUPERUSER; CREATE USER ann; {SETUP}")
        for user in ("ann", "root"):
            theirs = psycopg.connect(host="127.0.0.1", port=postgres.port, dbname="postgres", user=user, autocommit=True)
            with theirs, doors.postgres(gateway, user) as ours:
                for step in STEPS:
                    texts = [step, *QUESTIONS]
                    assert [answer(ours, text) for text in texts] == [answer(theirs, text) for text in texts], (user, step)


def test_a_role_ends_with_its_membership_and_the_audit_has_the_login(gateway):
    with doors.postgres(gateway, "root") as root, doors.postgres(gateway, "bob") as bob:
        root.execute("GRANT staff TO bob")
        bob.execute("SET ROLE staff")
        assert answer(bob, "SELECT id AS in_role FROM t") == [(2,)]
        root.execute("REVOKE staff FROM bob")
        assert answer(bob, "SELECT id AS in_role FROM t") == "42501"
        assert [answer(bob, text) for text in ("RESET ROLE", "SELECT 1")] == [None, [(1,)]]
        assert answer(root, "SELECT DISTINCT user_name FROM lake_system.audit WHERE statement LIKE 'SELECT id AS in_role%'") == [("bob",)]


def test_a_role_that_nobody_has_declared_cannot_be_set(gateway):
    with doors.postgres(gateway, "root") as root, doors.postgres(gateway, "bob") as bob:
        root.execute("GRANT older TO bob")
        assert answer(bob, "SET ROLE older") == "42501"
        root.execute("CREATE ROLE older")
        assert answer(bob, "SET ROLE older") is None


def test_a_role_among_the_options_of_a_connection_is_checked(gateway):
    with doors.postgres(gateway, "ann", options="-c role=staff") as ann:
        assert answer(ann, "SELECT id FROM t") == [(2,)]
    with pytest.raises(psycopg.OperationalError, match="permission denied to set role"):
        doors.postgres(gateway, "ann", options="-c role=payroll")


def test_no_cached_rows_cross_roles(gateway):
    spark = doors.spark(gateway, "ann")
    frame = spark.table("t").select("id").cache()
    spark.sql("CACHE TABLE t")
    for role, expected in [("NONE", 1), ("staff", 2), ("readers", 3), ("NONE", 1)]:
        spark.sql(f"SET ROLE {role}")
        assert frame.collect() == spark.sql("SELECT id FROM t").collect() == [(expected,)]
    with pytest.raises(PySparkException, match="permission denied to set role"):
        spark.sql("SET ROLE payroll")


def test_a_user_is_shown_their_own_grants_and_an_administrator_all(gateway):
    of_ann = [("ann", "MEMBER", "ROLE", "staff"), ("ann", "SELECT", "TABLE", "own"), ("readers", "SELECT", "TABLE", "t"),
              ("staff", "MEMBER", "ROLE", "readers")]
    with doors.postgres(gateway, "root") as root, doors.postgres(gateway, "ann") as ann:
        assert answer(ann, "SHOW GRANTS") == answer(root, "SHOW GRANTS TO ann") == of_ann
        assert answer(root, "SHOW GRANTS ON TABLE pay") == [("payroll", "SELECT (id)", "TABLE", "pay")]
        assert answer(ann, "SHOW GRANTS ON TABLE pay") == []
        assert answer(root, "SHOW GRANTS ON TABLE missing") == "42P01"
    assert doors.spark(gateway, "ann").sql("SHOW GRANTS ON default.t").collect() == [of_ann[2]]


def test_flight_sql_speaks_the_dialect_of_a_header_and_sets_no_role(gateway):
    client = pyarrow.flight.connect(f"grpc://{gateway.ports['flight']}")
    login = client.authenticate_basic_token("ann", doors.PASSWORD)

    def value(text, *dialect):
        options = pyarrow.flight.FlightCallOptions(headers=[login, *((b"lake-dialect", name) for name in dialect)])
        return flight_sql.query(client, text, options).column(0).to_pylist()

    assert [value("SELECT 5 / 2 FROM t", *dialect) for dialect in ([], [b"spark"], [b"version1"])] == [[2], [2.5], [2]]
    for text, dialect, words in [("SET ROLE staff", b"spark", "SET ROLE"), ("SELECT ?", b"spark", "parameters"), ("SELECT 1", b"x", "no dialect")]:
        with pytest.raises(pyarrow.ArrowException, match=words):
            value(text, dialect)


def test_a_grant_warns_of_a_name_that_has_had_no_right(gateway):
    with doors.postgres(gateway, "root") as root:
        notices = []
        root.add_notice_handler(lambda notice: notices.append(notice.message_primary))
        root.execute("CREATE TABLE spelling (id int)")
        for name in ("ann", "payroll", "PUBLIC", "annn"):
            root.execute(f"GRANT INSERT ON spelling TO {name}")
        assert notices == ['no user or role "annn" has had a right so far: check its spelling']
