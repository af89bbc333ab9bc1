"""A query gives the same rows inside a view, whatever the settings of the session."""
import random

from sql_client import Client, assert_same, select_list

ZONES = ["Europe/Berlin", "America/Los_Angeles", "Asia/Kolkata", "Pacific/Auckland"]
VALUES = ["id", "extract(HOUR FROM ts)", "CAST(ts AS DATE)", "date_trunc('day', ts)", "ts + INTERVAL '1' DAY",
          "ts < TIMESTAMP '2024-01-02 00:00:00'", "ts < DATE '2025-01-01'", "x / y", "round(d)"]
OWN_VALUES = {
    "spark": ["string(ts)", "date_format(ts, 'dd HH')", "from_unixtime(id)", "unix_timestamp(date(ts))", "current_timezone()",
              "to_json(struct(ts))"],
    "postgres": ["CAST(ts AS TIMESTAMP)", "CAST(CAST(ts AS DATE) AS TIMESTAMPTZ)"],
}
# Each setting has a value that differs or fails without it.
SPARK_SETTINGS = {
    "spark.sql.ansi.enabled=false": "CAST(s AS INT)",
    "spark.sql.mapKeyDedupPolicy=LAST_WIN": "map(id, x, id, y)[id]",
    "spark.sql.legacy.timeParserPolicy=LEGACY": "to_date(concat('2024-1-', y, ' late'), 'yyyy-MM-dd')",
    "spark.sql.legacy.consecutiveStringLiterals.enabled=true": "'o''neil'",
}


def test_a_query_gives_the_same_inside_a_view(client: Client, table: str, rng: random.Random, seed: int) -> None:
    client.rows(f"SET TIME ZONE '{rng.choice(ZONES)}'")
    values = VALUES + OWN_VALUES[client.dialect]
    if client.dialect == "spark":
        # The first seed has all settings.
        for setting in rng.sample(list(SPARK_SETTINGS), len(SPARK_SETTINGS) - seed % len(SPARK_SETTINGS)):
            client.rows(f"SET {setting}")
            values.append(SPARK_SETTINGS[setting])
    query, stored = f"SELECT {select_list(values)} FROM {table}", f"{table}_{client.dialect}"
    client.rows(f"CREATE VIEW {stored} AS {query}")
    client.rows(f"CREATE TEMPORARY VIEW direct AS {query}")
    client.rows(f"CREATE TEMPORARY VIEW nested AS SELECT * FROM {stored}")
    rest = f"WHERE {rng.choice(['c0 >= 0', 'c1 > 3 OR c0 < 5', 'NOT c5 OR c0 < 5'])} ORDER BY c0"
    expected = client.rows(f"SELECT * FROM ({query}) AS q {rest}")
    for view in "direct", "nested":
        assert_same([f"{value} in {view}" for value in values], client.rows(f"SELECT * FROM {view} {rest}"), expected)
