"""Views with `security_invoker` have the rights of their reader."""
import doors
import psycopg
import pytest


def test_the_reader_needs_the_right_and_gets_the_policy_also_through_another_view(tmp_path):
    with doors.start(tmp_path) as gateway, doors.postgres(gateway, "root") as root, doors.postgres(gateway, "ann") as ann:
        for statement in ["CREATE TABLE raw.pay AS SELECT * FROM (VALUES (1), (2)) AS v(id)",
                          "CREATE VIEW hr.invoker WITH (security_barrier = true, SECURITY_INVOKER = 'on') AS SELECT * FROM raw.pay",
                          "CREATE VIEW hr.definer WITH (security_invoker = false) AS SELECT * FROM raw.pay",
                          "CREATE VIEW hr.above AS SELECT * FROM hr.invoker", "GRANT SELECT ON SCHEMA hr TO ann"]:
            root.execute(statement)
        queries = ["SELECT id FROM hr.invoker", "SELECT id FROM hr.above", "SELECT id FROM hr.definer JOIN hr.invoker USING (id)"]
        for query in queries:
            assert len(root.execute(query).fetchall()) == 2
            with pytest.raises(psycopg.errors.InsufficientPrivilege):
                ann.execute(query)
        for statement in ["GRANT SELECT ON raw.pay TO ann", "CREATE POLICY own ON raw.pay USING (id = 1)",
                          "ALTER TABLE raw.pay ENABLE ROW LEVEL SECURITY"]:
            root.execute(statement)
        assert [ann.execute(query).fetchall() for query in queries] == [[(1,)]] * 3
        assert len(ann.execute("SELECT id FROM hr.definer").fetchall()) == 2
        doors.flight(gateway, "root")("CREATE VIEW hr.older WITH (security_invoker = true) AS SELECT * FROM raw.pay")
        root.execute("ALTER VIEW hr.invoker AS SELECT id FROM raw.pay")
        assert [ann.execute(f"SELECT id FROM hr.{view}").fetchall() for view in ("older", "invoker")] == [[(1,)]] * 2
        with pytest.raises(psycopg.Error, match='unrecognized parameter "security_invokr"'):
            root.execute("CREATE VIEW hr.typo WITH (security_invokr = true) AS SELECT * FROM raw.pay")
