"""Row policies, masks and rights to columns. What PostgreSQL has of them is compared with PostgreSQL."""
import itertools
import subprocess

import doors
import psycopg
import pytest
from pyspark.errors import PySparkException

import processes

DENIED = psycopg.errors.InsufficientPrivilege
NUMBERS = itertools.count()
ROWS = "(1, 'ann', 'de', 'S1'), (2, 'bob', 'de', 'S2'), (3, 'ann', 'at', 'S3'), (4, NULL, NULL, 'S4')"


@pytest.fixture(scope="module")
def gateway(tmp_path_factory):
    with doors.start(tmp_path_factory.mktemp("policies")) as started, doors.postgres(started, "root") as root:
        root.execute("CREATE SCHEMA hr; CREATE SCHEMA own; GRANT ALL ON SCHEMA own TO ann; GRANT staff TO ann; GRANT payroll TO bob")
        yield started


@pytest.fixture
def root(gateway):
    with doors.postgres(gateway, "root") as connection:
        yield connection


@pytest.fixture
def ann(gateway):
    with doors.postgres(gateway, "ann") as connection:
        yield connection


@pytest.fixture
def table(root):
    name = f"hr.t{next(NUMBERS)}"
    root.execute(f"CREATE TABLE {name} (id int, owner text, country text, ssn text); INSERT INTO {name} VALUES {ROWS}")
    root.execute(f"GRANT ALL ON {name} TO ann, bob")
    return name


def restrict(root, table):
    root.execute(f"CREATE POLICY mine ON {table} USING (owner = current_user); ALTER TABLE {table} ENABLE ROW LEVEL SECURITY")
    root.execute(f"ALTER TABLE {table} ALTER COLUMN ssn SET MASK (CASE WHEN is_member('payroll') THEN ssn ELSE '*' END)")


def rows(connection, text):
    return sorted(connection.execute(text).fetchall(), key=repr)


# After each step, each user runs each query in Lake and in PostgreSQL.
STEPS = [
    "GRANT SELECT ON t TO ann; GRANT SELECT (id, country) ON t TO bob; GRANT SELECT ON v, w, acl TO ann, bob",
    "CREATE POLICY mine ON t USING (owner = current_user)",
    "ALTER TABLE t ENABLE ROW LEVEL SECURITY",
    "CREATE POLICY listed ON t FOR SELECT TO staff USING (t.country IN (SELECT country FROM public.acl WHERE pg_has_role(team, 'MEMBER')))",
    "CREATE POLICY small ON t AS RESTRICTIVE TO ann, bob USING (id < 3 OR country IS NULL)",
    "DROP POLICY mine ON t",
    "REVOKE staff FROM ann; REVOKE SELECT (country) ON t FROM bob",
    "ALTER TABLE t DISABLE ROW LEVEL SECURITY",
    "ALTER TABLE t ENABLE ROW LEVEL SECURITY; ALTER TABLE t OWNER TO ann",
    "REVOKE SELECT ON t FROM bob",
]
QUERIES = [
    "SELECT * FROM t", "SELECT id FROM t WHERE country = 'de'", "SELECT count(*) FROM t", "SELECT id FROM t WHERE ssn = 'S2'",
    "SELECT id FROM t ORDER BY owner", "SELECT a.id, b.id FROM t a JOIN t b USING (country)", "TABLE v", "TABLE w",
    "SELECT has_table_privilege('t', 'SELECT'), has_any_column_privilege('t', 'SELECT'), has_column_privilege('t', 'country', 'SELECT')",
    "SELECT policyname::text, permissive, roles::text[] FROM pg_policies WHERE tablename = 't'",
    "SELECT relrowsecurity FROM pg_class WHERE relname = 't'",
]


def test_policies_and_rights_to_columns_mean_what_they_do_in_postgresql(tmp_path):
    def answer(connection, text):
        try:
            return rows(connection, text)
        except DENIED:
            return "denied"

    with doors.start(tmp_path) as lake, processes.Postgres(tmp_path / "postgres") as postgres:
        postgres.sql("CREATE USER root SUPERUSER; CREATE USER ann; CREATE USER bob; CREATE ROLE staff; CREATE ROLE others")
        ours = {user: doors.postgres(lake, user) for user in ("root", "ann", "bob")}
        theirs = {user: psycopg.connect(host="127.0.0.1", port=postgres.port, dbname="postgres", user=user, autocommit=True) for user in ours}
        for root in (ours["root"], theirs["root"]):
            root.execute(f"CREATE TABLE t (id int, owner text, country text, ssn text); INSERT INTO t VALUES {ROWS}")
            root.execute("CREATE TABLE acl (team text, country text); INSERT INTO acl VALUES ('staff', 'de'), ('others', 'at')")
            root.execute("CREATE VIEW v AS SELECT id, current_user::text AS reader FROM t; CREATE VIEW w AS SELECT id FROM t")
            root.execute("GRANT staff TO ann; ALTER VIEW w OWNER TO ann")
        for step in STEPS:
            for root in (ours["root"], theirs["root"]):
                root.execute(step)
            for user, text in itertools.product(("ann", "bob"), QUERIES):
                assert answer(ours[user], text) == answer(theirs[user], text), f"after {step}: {user}: {text}"


def test_functions_are_row_filters_and_masks_as_in_unity_catalog(gateway, root, ann, table):
    spark = doors.spark(gateway, "root")
    spark.sql("CREATE FUNCTION hr.near(country STRING) RETURN is_account_group_member('payroll') OR country = 'de'")
    spark.sql("CREATE FUNCTION hr.hide(ssn STRING, owner STRING) RETURN if(owner = current_user(), ssn, NULL)")
    spark.sql(f"ALTER TABLE {table} SET ROW FILTER hr.near ON (country)")
    root.execute(f"ALTER TABLE {table} ALTER COLUMN ssn SET MASK hr.hide USING COLUMNS (owner)")
    assert rows(ann, f"SELECT id, ssn FROM {table}") == [(1, "S1"), (2, None)]
    assert sorted(map(tuple, doors.spark(gateway, "bob").table(table).select("id", "ssn").collect())) == [(1, None), (2, "S2"), (3, None), (4, None)]
    assert rows(root, f"SELECT columnname::text FROM pg_column_masks WHERE tablename = '{table[3:]}'") == [("ssn",)]
    with pytest.raises(PySparkException, match="drop that first"):
        spark.sql("DROP FUNCTION hr.near")
    spark.sql(f"ALTER TABLE {table} DROP ROW FILTER")
    spark.sql(f"ALTER TABLE {table} ALTER COLUMN ssn DROP MASK")
    assert rows(ann, f"TABLE {table}") == rows(root, f"TABLE {table}")


def test_rules_hold_for_older_versions_change_feeds_branches_and_another_name(gateway, root, ann, table):
    root.execute(f"ALTER TABLE {table} SET TBLPROPERTIES ('delta.enableChangeDataFeed' = 'true')")
    root.execute(f"UPDATE {table} SET country = 'fr' WHERE id < 3")
    with doors.postgres(gateway, "root", options="-c lake.branch=before") as branch:
        branch.execute(f"DELETE FROM {table} WHERE id = 3")
    restrict(root, table)
    spark = doors.spark(gateway, "ann")
    assert sorted(map(tuple, spark.sql(f"SELECT id, ssn FROM {table} VERSION AS OF 1").collect())) == [(1, "*"), (3, "*")]
    changes = spark.read.option("readChangeFeed", "true").option("startingVersion", 2).table(table).select("id", "ssn", "_change_type")
    assert sorted(map(tuple, changes.collect())) == [(1, "*", "update_postimage"), (1, "*", "update_preimage")]
    with doors.postgres(gateway, "ann", options="-c lake.branch=before") as branch:
        assert rows(branch, f"SELECT id, ssn FROM {table}") == [(1, "*")]
    root.execute(f"ALTER TABLE {table} RENAME TO renamed")
    assert rows(ann, "SELECT id, ssn FROM hr.renamed") == [(1, "*"), (3, "*")]


def test_what_would_pass_by_the_rules_is_refused(gateway, root, ann, table):
    root.execute(f"CREATE TABLE {table}_quarantine AS TABLE {table}; GRANT SELECT ON {table}_quarantine TO ann")
    root.execute(f"GRANT SELECT (id) ON {table}_quarantine TO bob")
    restrict(root, table)
    for text in (f"UPDATE {table} SET id = 9", f"DELETE FROM {table}", f"TRUNCATE {table}", f"INSERT INTO {table} VALUES (9)",
                 f"TABLE {table}_quarantine", f"EXPLAIN ANALYZE TABLE {table}", f"DROP POLICY mine ON {table}",
                 f"ALTER TABLE {table} DISABLE ROW LEVEL SECURITY", f"ALTER TABLE {table} ALTER COLUMN ssn DROP MASK"):
        with pytest.raises(DENIED):
            ann.execute(text)
    spark = doors.spark(gateway, "ann")
    for text in (f"CREATE TABLE own.clone SHALLOW CLONE {table}", f"DESCRIBE HISTORY {table}", f"DESCRIBE DETAIL {table}",
                 f"MERGE INTO {table} t USING (SELECT 2 AS id) s ON t.id = s.id WHEN MATCHED THEN DELETE"):
        with pytest.raises(PySparkException, match="permission denied"):
            spark.sql(text).collect()
    with pytest.raises(PySparkException, match="no-right"):
        spark.readStream.table(table).writeStream.trigger(availableNow=True).toTable("own.streamed").awaitTermination()
    with pytest.raises(PySparkException, match="behind a view"):
        spark.table(table).inputFiles()
    assert rows(root, f"SELECT count(*) FROM {table}") == [(4,)]
    described = str(spark.sql(f"DESCRIBE EXTENDED {table}").collect())
    assert "ssn" in described and "warehouse" not in described
    root.execute(f"DROP TABLE {table}")
    assert rows(ann, f"TABLE {table}_quarantine") == []


def test_what_a_rule_names_keeps_its_name(root, table):
    root.execute("CREATE SCHEMA lookup; CREATE TABLE lookup.heads AS SELECT 'de' AS land, 1 AS unused")
    root.execute("CREATE TABLE lookup.below (id int); CREATE VIEW lookup.ids AS TABLE lookup.below; CREATE TABLE own.unread (id int)")
    root.execute(f"CREATE POLICY p ON {table} USING (country IN (SELECT land FROM lookup.heads) AND id IN (TABLE lookup.ids))")
    for text in (f"ALTER TABLE {table} RENAME COLUMN country TO other", f"ALTER TABLE {table} DROP COLUMN id",
                 "ALTER TABLE lookup.heads RENAME TO other", "ALTER TABLE lookup.heads RENAME COLUMN land TO other",
                 "DROP TABLE lookup.heads", "DROP TABLE lookup.below", "DROP VIEW lookup.ids", "ALTER VIEW lookup.ids RENAME TO other", "DROP SCHEMA lookup CASCADE"):
        with pytest.raises(psycopg.Error, match=f"table {table}"):
            root.execute(text)
    root.execute(f"ALTER TABLE {table} RENAME COLUMN ssn TO other; ALTER TABLE lookup.heads DROP COLUMN unused; DROP TABLE own.unread")
    root.execute(f"DROP TABLE {table}; DROP SCHEMA lookup CASCADE")


@pytest.mark.parametrize("mapping", ["none", "name"])
def test_a_masked_value_is_not_in_the_rescued_record_the_quarantine_or_under_a_former_name(gateway, root, ann, table, mapping):
    doors.spark(gateway, "root").sql(f"ALTER TABLE {table} SET TBLPROPERTIES ('delta.columnMapping.mode' = '{mapping}')").collect()
    root.execute(f"ALTER TABLE {table} DROP COLUMN country; ALTER TABLE {table} RENAME COLUMN ssn TO country")
    root.execute(f"ALTER TABLE {table} ADD COLUMN _rescued text; UPDATE {table} SET _rescued = country")
    root.execute(f"CREATE TABLE {table}_quarantine AS TABLE {table}; GRANT SELECT ON {table}_quarantine TO ann")
    root.execute(f"CREATE POLICY every ON {table}_quarantine USING (true); ALTER TABLE {table}_quarantine ENABLE ROW LEVEL SECURITY")
    root.execute(f"ALTER TABLE {table} ALTER COLUMN country SET MASK ('***')")
    assert rows(ann, f"SELECT DISTINCT country, _rescued FROM {table}") == [("***", None)]
    with pytest.raises(PySparkException, match="was renamed, moved or dropped"):
        doors.spark(gateway, "ann").sql(f"SELECT * FROM {table} VERSION AS OF {2 if mapping == 'name' else 1}").collect()
    with pytest.raises(DENIED, match="quarantine"):
        ann.execute(f"TABLE {table}_quarantine")
    root.execute(f"ALTER TABLE {table}_quarantine ALTER COLUMN country SET MASK ('***')")
    assert rows(ann, f"SELECT DISTINCT country, _rescued FROM {table}_quarantine") == [("***", None)]


def test_no_older_version_or_feed_shows_a_column_or_field_under_a_name_that_another_one_has_now(gateway, root):
    admin, ann = doors.spark(gateway, "root"), doors.spark(gateway, "ann")
    admin.sql("CREATE TABLE hr.reused TBLPROPERTIES (delta.enableChangeDataFeed = true) AS SELECT 1 AS id, 'HIDDEN' AS note").collect()
    root.execute("ALTER TABLE hr.reused RENAME COLUMN note TO secret")
    root.execute("ALTER TABLE hr.reused ADD COLUMN note text")
    root.execute("GRANT SELECT (id, note) ON hr.reused TO ann")
    admin.sql("CREATE TABLE hr.swapped TBLPROPERTIES ('delta.columnMapping.mode' = 'name') AS SELECT named_struct('a', 'ann', 'b', 'bob') AS s").collect()
    for old, new in ("ac", "ba", "cb"):
        admin.sql(f"ALTER TABLE hr.swapped RENAME COLUMN s.{old} TO {new}").collect()
    admin.sql("CREATE POLICY mine ON hr.swapped USING (s.a = current_user())").collect()
    root.execute("ALTER TABLE hr.swapped ENABLE ROW LEVEL SECURITY; GRANT SELECT ON hr.swapped TO ann")
    for text in ("note FROM hr.reused VERSION AS OF 0", "note FROM table_changes('hr.reused', 0)", "s FROM hr.swapped VERSION AS OF 0"):
        with pytest.raises(PySparkException, match="was renamed, moved or dropped"):
            ann.sql(f"SELECT {text}").collect()
    assert ann.sql("SELECT note FROM hr.reused VERSION AS OF 2").collect() == [(None,)]
    assert ann.sql("SELECT s FROM hr.swapped VERSION AS OF 3").collect() == []


@pytest.mark.parametrize("first", ["job", "policy"])
def test_a_quarantine_with_a_name_of_its_own_is_closed_with_its_table(project, first):
    project.job("""
        [[table]]
        name = "hr.pay"
        sql = "SELECT id FROM range(3)"
        mode = "overwrite"
        quarantine = "open.rejected"
        expect = [{ name = "small", check = "id < 2", action = "quarantine" }]
        """)
    with doors.start(project.folder) as gateway, doors.postgres(gateway, "root") as root, doors.postgres(gateway, "ann") as ann:
        root.execute("CREATE SCHEMA hr; CREATE SCHEMA open; GRANT SELECT ON SCHEMA open TO ann; CREATE TABLE hr.pay (id bigint)")
        root.execute("CREATE TABLE open.other AS SELECT 1 AS id")
        if first == "job":
            project.run()
            assert rows(ann, "SELECT id FROM open.rejected") == [(2,)]
        root.execute("ALTER TABLE hr.pay ENABLE ROW LEVEL SECURITY")
        if first == "policy":
            project.run()
        assert rows(root, "SELECT id FROM open.rejected") == [(2,)]
        assert (rows(ann, "SELECT id FROM open.rejected"), rows(ann, "TABLE open.other")) == ([], [(1,)])
        root.execute("CREATE POLICY every ON open.rejected USING (true)")
        assert rows(ann, "SELECT id FROM open.rejected") == [(2,)]
        root.execute("ALTER TABLE hr.pay ALTER COLUMN id SET MASK (0)")
        assert rows(ann, "SELECT id FROM open.rejected") == []


def test_no_setting_function_or_view_of_a_reader_changes_a_rule(gateway, root, ann, table):
    root.execute("CREATE TABLE hr.acl AS SELECT 'at' AS country")
    root.execute(f"CREATE POLICY listed ON {table} USING (country IN (SELECT country FROM hr.acl) AND CAST(CAST('2026-01-01' AS timestamptz) AS text) LIKE '%+00')")
    root.execute(f"ALTER TABLE {table} ENABLE ROW LEVEL SECURITY")
    ann.execute("SET TIME ZONE 'Asia/Tokyo'; CREATE TEMP TABLE acl AS SELECT 'de' AS country")
    assert rows(ann, f"SELECT id FROM {table}") == [(3,)]
    root.execute(f"ALTER TABLE {table} ALTER COLUMN ssn SET MASK (CASE WHEN is_member('payroll') THEN ssn END)")
    ann.execute(f"CREATE MATERIALIZED VIEW own.copy AS SELECT ssn FROM {table}")
    root.execute("GRANT payroll TO root; REFRESH MATERIALIZED VIEW own.copy; REVOKE payroll FROM root")
    assert rows(ann, "TABLE own.copy") == [(None,)]


def test_psql_describes_the_policies_of_a_table(gateway, root, table):
    restrict(root, table)
    root.execute(f"CREATE POLICY few ON {table} AS RESTRICTIVE TO staff USING (id < 3)")
    address = f"postgresql://ann:{doors.PASSWORD}@{gateway.ports['postgres']}/lake"
    shown = subprocess.run(["psql", address, "-c", f"\\d {table}", "-c", f"\\dp {table}"], capture_output=True, text=True, check=True).stdout
    assert 'POLICY "few" AS RESTRICTIVE FOR SELECT TO staff USING (id < 3)' in " ".join(shown.split()), shown
    assert "(u): owner = current_user" in shown, shown


def test_a_remembered_answer_ends_with_the_role_that_it_was_given_for(root, ann, table):
    restrict(root, table)
    text = f"SELECT max(ssn) FROM {table}"
    root.execute("GRANT payroll TO ann")
    assert rows(ann, text) == rows(ann, text) == [("S3",)]
    root.execute("REVOKE payroll FROM ann")
    assert rows(ann, text) == [("*",)]


@pytest.mark.parametrize("author", ["postgres", "spark"])
def test_rules_change_no_type_and_no_value(gateway, root, ann, author):
    spark = doors.spark(gateway, "root")
    spark.sql(f"""CREATE TABLE hr.of_spark_{author} AS SELECT 1 AS Id, 1Y AS tiny, 1.50 AS d, CAST(1.5 AS FLOAT) AS f, X'00ff' AS b,
        DATE'2026-01-31' AS day, TIMESTAMP'2026-01-31 01:02:03.456' AS at, TIMESTAMP_NTZ'2026-01-31 01:02:03' AS ntz, array(1, NULL) AS list,
        map('a', 1) AS m, named_struct('x', 1, 'y', array('z')) AS s""")
    root.execute(f"CREATE TABLE hr.of_postgres_{author} (id int, u uuid, j jsonb, c char(3), n numeric(5, 2))")
    root.execute(f"INSERT INTO hr.of_postgres_{author} VALUES (1, gen_random_uuid(), '{{\"a\": 1}}', 'a', 1.5)")
    readers = [doors.spark(gateway, "ann"), spark]
    for table in (f"hr.of_spark_{author}", f"hr.of_postgres_{author}"):
        root.execute(f"GRANT SELECT ON {table} TO ann; ALTER TABLE {table} ENABLE ROW LEVEL SECURITY")
        column = '"Id"' if author == "postgres" and "of_spark" in table else "id"
        for text in (f"CREATE POLICY p ON {table} USING ({column} = 1)", f"ALTER TABLE {table} ALTER COLUMN id SET MASK ({column} + 0.0)"):
            (root.execute if author == "postgres" else spark.sql)(text)
        restricted, whole = ((reader.table(table).dtypes, repr(reader.table(table).collect())) for reader in readers)
        assert restricted == whole
        restricted, whole = (reader.execute(f"TABLE {table}") for reader in (ann, root))
        assert [column.type_code for column in restricted.description] == [column.type_code for column in whole.description]
        assert restricted.fetchall() == whole.fetchall()
    text = f"SELECT u, count(*) FROM {table} WHERE c = 'a' AND j ->> 'a' = '1' GROUP BY u"
    assert ann.execute(text).fetchall() == root.execute(text).fetchall() != []
    assert readers[0].table(table).where("c = 'a'").count() == 1
    if author == "postgres":
        root.execute(f"CREATE POLICY typed ON {table} AS RESTRICTIVE USING (c <> 'a' OR j ->> 'a' <> '1')")
        assert rows(ann, f"TABLE {table}") == []


def test_a_rule_that_cannot_hold_is_refused_when_it_is_made(tmp_path, root, table):
    root.execute(f"ALTER TABLE {table} ALTER COLUMN ssn SET MASK (NULL); CREATE VIEW {table}_view AS TABLE {table}")
    for text, words in [
        (f"CREATE POLICY p ON {table} USING (nothing = 1)", "nothing"),
        (f"CREATE POLICY p ON {table} USING (id)", "boolean"),
        (f"CREATE POLICY p ON {table} USING (id IN (SELECT id FROM acl))", "no table 'acl'"),
        (f"CREATE POLICY p ON {table} FOR UPDATE USING (true)", "FOR SELECT"),
        (f"CREATE POLICY p ON {table} USING (true) WITH CHECK (true)", "FOR SELECT"),
        (f"CREATE POLICY p ON {table}_view USING (true)", "no Delta table"),
        (f"ALTER TABLE {table} FORCE ROW LEVEL SECURITY", "OWNER TO"),
        (f"ALTER TABLE {table} ALTER COLUMN nothing SET MASK (NULL)", "nothing"),
        (f"ALTER TABLE {table} ALTER COLUMN id SET MASK (max(id))", "GROUP BY"),
        (f"ALTER TABLE {table} ALTER COLUMN id SET MASK hr.missing", "missing"),
        (f"ALTER TABLE {table} RENAME COLUMN ssn TO plain", "DROP MASK"),
        (f"GRANT SELECT (nothing) ON {table} TO ann", "nothing"),
        (f"REVOKE SELECT (ssn) ON {table} FROM ann", "revoke that"),
        ("GRANT ALL ON DATABASE lake TO PUBLIC", "everybody may do everything"),
    ]:
        with pytest.raises(psycopg.Error, match=words):
            root.execute(text)


@pytest.mark.parametrize("rebuild", [
    "DROP TABLE {s}.t; CREATE TABLE {s}.t AS TABLE {source}",
    "CREATE TABLE {s}.new AS TABLE {source}; ALTER TABLE {s}.t RENAME TO old; ALTER TABLE {s}.new RENAME TO t; DROP TABLE {s}.old",
    "DROP TABLE {s}.t; CREATE VIEW {s}.t AS TABLE {source}"])
def test_a_rebuilt_table_is_closed_until_its_owner_decides_about_each_rule(root, ann, table, rebuild):
    s = f"rebuilt{next(NUMBERS)}"
    root.execute(f"CREATE SCHEMA {s}; GRANT SELECT ON SCHEMA {s} TO ann; CREATE TABLE {s}.t AS TABLE {table}")
    restrict(root, f"{s}.t")
    root.execute(rebuild.format(s=s, source=table))
    for decision, remedy in [("DISABLE ROW LEVEL SECURITY", "ROW LEVEL SECURITY"), ("ALTER COLUMN ssn DROP MASK", "column ssn")]:
        with pytest.raises(DENIED, match=remedy):
            ann.execute(f"TABLE {s}.t")
        root.execute(f"ALTER TABLE {s}.t {decision}")
    assert len(rows(ann, f"TABLE {s}.t")) == 4
