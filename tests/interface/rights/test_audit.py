"""The table lake_system.audit, and the users that commits name."""
import contextlib

import doors
import psycopg
import pytest
from deltalake import DeltaTable
from pyspark.errors import PySparkException

DENIED = psycopg.errors.InsufficientPrivilege


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("audit")


@pytest.fixture(scope="module")
def gateway(folder):
    with doors.start(folder) as started, doors.postgres(started, "root") as root:
        root.execute("CREATE SCHEMA hr")
        root.execute("CREATE TABLE hr.people AS SELECT generate_series(1, 5) AS id, 'x' AS name, 1 AS salary")
        root.execute("CREATE TABLE hr.closed (id int); CREATE VIEW hr.names AS SELECT id, name FROM hr.people")
        root.execute("GRANT ALL ON hr.people, hr.names TO ann")
        yield started


def events(gateway, columns, condition):
    with doors.postgres(gateway, "root") as root:
        return root.execute(f"SELECT {columns} FROM lake_system.audit WHERE {condition} ORDER BY event_time").fetchall()


def test_a_query_has_its_user_address_tables_columns_and_rows_in_each_protocol(gateway):
    text = "SELECT name AS seen FROM hr.names WHERE id > 2"
    with doors.postgres(gateway, "ann") as ann:
        # The second one gets a remembered answer.
        assert ann.execute(text).fetchall() == ann.execute(text).fetchall()
    doors.flight(gateway, "ann")(text)
    doors.spark(gateway, "ann").table("hr.names").where("id > 2").select("name").collect()
    found = events(gateway, "protocol, address, read_tables, read_columns, row_count, outcome", "user_name = 'ann' AND row_count = 3")
    read = ("127.0.0.1", ["hr.names", "hr.people"], ["hr.people.id", "hr.people.name"], 3, "succeeded")
    assert found == [(protocol, *read) for protocol in ("postgres", "postgres", "flight-sql", "spark-connect")]


def test_feeds_changes_streams_and_the_page_of_a_branch_name_what_they_read(gateway, folder):
    spark = doors.spark(gateway, "root")
    spark.sql("CREATE TABLE hr.fed TBLPROPERTIES (delta.enableChangeDataFeed = true) AS SELECT 1 AS id, 'a' AS word").collect()
    spark.sql("SELECT word FROM table_changes('hr.fed', 0)").collect()
    with doors.postgres(gateway, "root") as root, doors.postgres(gateway, "root", options="-c lake.branch=trial") as branch:
        root.execute("DELETE FROM hr.fed WHERE word LIKE 'x%'")
        branch.execute("INSERT INTO hr.fed VALUES (2, 'b')")
    spark.readStream.table("hr.fed").writeStream.trigger(availableNow=True).toTable("hr.streamed").awaitTermination()
    with pytest.raises(PySparkException):
        doors.spark(gateway, "ann").readStream.table("hr.fed").writeStream.trigger(availableNow=True).toTable("hr.of_ann").awaitTermination()
    doors.browser(gateway, "root")("/branches/trial")
    found = events(gateway, "event, protocol, outcome, 'hr.fed.word' = ANY (read_columns), written_table", "'hr.fed' = ANY (read_tables)")
    assert found == [("statement", "spark-connect", "succeeded", True, None), ("statement", "postgres", "succeeded", True, "hr.fed"),
                     ("run", "spark-connect", "succeeded", False, "hr.streamed"), ("statement", "spark-connect", "refused", False, None),
                     ("statement", "page", "succeeded", False, None)]
    assert {commit["userName"] for commit in DeltaTable(folder / "warehouse/hr/streamed").history()} == {"root"}


def test_logins_refusals_and_grants_are_there(gateway):
    with pytest.raises(psycopg.OperationalError):
        doors.postgres(gateway, "bob", "wrong")
    with doors.postgres(gateway, "bob") as bob:
        for text in ("TABLE hr.closed", "DROP TABLE hr.closed", "GRANT SELECT ON hr.closed TO bob"):
            with pytest.raises(DENIED):
                bob.execute(text)
    with pytest.raises(PySparkException):
        doors.spark(gateway, "bob").table("hr.closed").collect()
    assert doors.request(f"http://{gateway.ports['http']}/v1/namespaces/hr/tables/closed", {"Authorization": doors.basic("bob")})[0] == 403
    assert events(gateway, "event, protocol, outcome, error_code", "user_name = 'bob'") == [
        ("login", "postgres", "refused", "login"), ("login", "postgres", "succeeded", None),
        ("statement", "postgres", "refused", "no-right"), ("statement", "postgres", "refused", "no-right"),
        ("grant", "postgres", "refused", "no-right"), ("login", "spark-connect", "succeeded", None),
        ("statement", "spark-connect", "refused", "no-right"), ("files", "iceberg", "refused", "no-right")]
    assert events(gateway, "user_name, statement", "event = 'grant' AND outcome = 'succeeded'")[0] == ("root", "GRANT ALL ON hr.people, hr.names TO ann")


def test_describe_of_a_spark_client_is_one_event(gateway):
    doors.spark(gateway, "root").sql("DESCRIBE HISTORY hr.closed").collect()
    with pytest.raises(PySparkException):
        doors.spark(gateway, "ann").sql("DESCRIBE hr.closed").collect()
    found = events(gateway, "statement, outcome", "protocol = 'spark-connect' AND user_name <> 'bob' AND strpos(statement, 'closed') > 0")
    assert found == [("DESCRIBE HISTORY hr.closed", "succeeded"), ("DESCRIBE hr.closed", "refused")]


def test_each_commit_names_its_user(gateway, folder):
    with doors.postgres(gateway, "ann") as ann:
        ann.execute("INSERT INTO hr.people VALUES (0, 'y', 2)")
        with ann.transaction():
            ann.execute("DELETE FROM hr.people WHERE id = 0")
    doors.spark(gateway, "ann").sql("UPDATE hr.people SET salary = 3 WHERE id = 1")
    assert [commit["userName"] for commit in DeltaTable(folder / "warehouse/hr/people").history()] == ["ann", "ann", "ann", "root"]
    assert events(gateway, "row_count", "user_name = 'ann' AND written_table = 'hr.people'") == [(1,), (1,), (1,)]


def test_only_administrators_and_auditors_read_it_and_nobody_writes_it(gateway):
    with doors.postgres(gateway, "root") as root, doors.postgres(gateway, "ann") as ann:
        root.execute("GRANT SELECT ON DATABASE lake TO ann")
        with pytest.raises(DENIED, match="lake_auditor"):
            ann.execute("TABLE lake_system.audit")
        root.execute("REVOKE SELECT ON DATABASE lake FROM ann; GRANT lake_auditor TO ann")
        assert doors.spark(gateway, "ann").table("lake_system.audit").where("event = 'start'").count() == 1
        for text in ("DELETE FROM lake_system.audit", "DROP TABLE lake_system.audit", "CREATE TABLE lake_system.audit (id int)"):
            with pytest.raises(psycopg.Error):
                root.execute(text)


def test_a_gateway_that_stops_writes_its_last_events_and_one_that_is_killed_leaves_no_stop(tmp_path):
    for end in ("stop", "kill"):
        with contextlib.suppress(ProcessLookupError), doors.start(tmp_path) as gateway:
            events(gateway, "1", "true")
            doors.postgres(gateway, "ann").execute(f"SELECT '{end}'")
            getattr(gateway, end)()
    rows = DeltaTable(tmp_path / "warehouse/.lake/audit").to_pyarrow_table().sort_by("event_time").to_pylist()
    assert [row["event"] for row in rows if row["event"] in ("start", "stop")] == ["start", "stop", "start"]
    assert "SELECT 'stop'" in [row["statement"] for row in rows]
