"""Settings and clauses that change how a query runs."""
import psycopg
import pytest
from sql_client import connect


def test_the_plain_mode_gives_the_same_rows_without_pruning_also_in_a_view(client, table):
    client.rows(f"CREATE TEMPORARY VIEW some_rows AS SELECT id, coalesce(x, 0) AS x FROM {table} WHERE id > 7")
    query, key = "SELECT * FROM some_rows ORDER BY id LIMIT 5", "spark.lake.engine.plain" if client.dialect == "spark" else "lake.plain"
    expected = client.rows(query)
    for statement, is_pruned in [(f"SET {key} = true", False), ("SET TIME ZONE 'Asia/Tokyo'", False), (f"RESET {key}", True)]:
        client.rows(statement)
        assert client.rows(query) == expected
        assert ("predicate=" in str(client.rows(f"EXPLAIN {query}"))) == is_pruned


def test_materialized_and_the_limit_of_levels_on_the_postgresql_port(gateway, table):
    with connect(gateway, "postgres") as client:
        query = f"WITH r AS {{}} (SELECT id, 6 / id AS q FROM {table}) SELECT q FROM r WHERE id = 2"
        assert client.rows(query.format("NOT MATERIALIZED")) == [(3,)]
        with pytest.raises(psycopg.errors.DivisionByZero):
            client.rows(query.format("MATERIALIZED"))
        correlated = "SELECT (WITH d AS MATERIALIZED (SELECT {} + g AS z) SELECT count(*) FROM d a JOIN d b USING (z)) FROM (VALUES (1)) v(g)"
        assert client.rows(correlated.format("1")) == [(1,)]
        with pytest.raises(psycopg.errors.FeatureNotSupported, match="MATERIALIZED, random"):
            client.rows(correlated.format("random()"))
        endless = "WITH RECURSIVE r (n) AS MATERIALIZED (SELECT 1 UNION ALL SELECT n + 1 FROM r) SELECT n FROM r"
        client.rows("SET lake.max_recursion_levels = 200")
        assert client.rows(f"{endless} LIMIT 2") == [(1,), (2,)]
        with pytest.raises(psycopg.Error, match="more than 200 levels.*lake.max_recursion_levels"):
            client.rows(endless)
