"""examples/cdc, from PostgreSQL to S3."""
import contextlib
import os
import pathlib
import subprocess
import sys
import time

from processes import BIN, ROOT, Daemon, Kafka, Postgres, run, server, wait_for
from waiting import expect

EXAMPLE, SHOP = ROOT / "examples/cdc", ROOT / "examples/live"
TABLES = ["customer", "product", "salesorder"]
KILLS, SECONDS_BETWEEN_KILLS = 3, 12
# In Lake, and in PostgreSQL.
QUERIES = [
    *((f"SELECT * FROM silver.{table} ORDER BY 1", f"SELECT * FROM {table} ORDER BY 1") for table in ["customer", "product"]),
    ("SELECT order_id, state, amount, unix_micros(ordered_at) FROM silver.salesorder ORDER BY 1",
     "SELECT order_id, state, amount, (extract(epoch FROM ordered_at) * 1000000)::bigint FROM salesorder ORDER BY 1"),
    tuple(f"SELECT country, category, count(*), sum(amount) FROM {facts} JOIN {customers} USING (customer_id) "
          f"JOIN {products} USING (product_id) GROUP BY 1, 2 ORDER BY 1, 2"
          for facts, customers, products in [("gold.fact_sales", "gold.dim_customer", "gold.dim_product"), ("salesorder", "customer", "product")]),
]
GAPS = "SELECT count(*) - count(DISTINCT `offset`) AS doubled, max(`offset`) + 1 - count(*) AS lost FROM bronze.changes GROUP BY topic"


def check(folder: pathlib.Path, python: pathlib.Path) -> str:
    (folder / "s3/lakehouse").mkdir(parents=True)
    with contextlib.ExitStack() as stack:
        s3 = Daemon([BIN / "s3-server", "--access-key", "key", "--secret-key", "secret", folder / "s3"], folder / "s3.log")
        stack.callback(s3.stop)
        environment = {**os.environ, "AWS_ENDPOINT": f"http://{s3.listening('s3')['s3'].removeprefix('http://')}", "AWS_ALLOW_HTTP": "true",
                       "AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_REGION": "us-east-1"}
        topics = [f"shop.public.{table}" for table in TABLES]
        brokers = stack.enter_context(Kafka(topics[0], folder / "kafka.log", 1, topics[1:])).url.removeprefix("kafka://")
        postgres = stack.enter_context(Postgres(folder / "postgres", "wal_level=logical"))
        postgres.sql((SHOP / "setup.sql").read_text())
        debezium = [python, pathlib.Path(__file__).with_name("debezium.py"), EXAMPLE / "debezium.properties", postgres.port, brokers]
        stack.enter_context(server(debezium, folder / "debezium.log"))
        wait_for("Debezium's slot", lambda: postgres.sql("SELECT count(*) FROM pg_replication_slots WHERE active") == "1", 180)
        program = [BIN / "lake", "submit", "--master", "local[2]", EXAMPLE / "pipeline.py", brokers, "s3a://lakehouse/cdc"]
        for _ in range(KILLS):
            with server(program, folder / "program.log", environment):
                run([postgres.bin / "pgbench", "--no-vacuum", "--file", SHOP / "load.sql", "--rate", 50, "--time", SECONDS_BETWEEN_KILLS,
                     postgres.url], capture_output=True)

        def rows(query: str) -> list[str]:
            command = [str(BIN / "lake"), "sql", "--warehouse", "s3://lakehouse/cdc", "--output", "csv", query]
            return subprocess.run(command, env=environment, capture_output=True, text=True).stdout.splitlines()[1:]

        deadline = time.monotonic() + 180
        with server(program, folder / "program.log", environment):
            for ours, theirs in QUERIES:
                while (found := rows(ours)) != (expected := postgres.sql(theirs).replace("|", ",").splitlines()):
                    if time.monotonic() > deadline:
                        sys.exit(f"{ours}: these rows differ from PostgreSQL's: {sorted(set(found) ^ set(expected))[:6]}")
                    time.sleep(1)
        expect("records doubled and lost in bronze", rows(GAPS), ["0,0"] * len(TABLES))
        return f"silver and gold have the rows of PostgreSQL, and bronze each of {rows('SELECT count(*) FROM bronze.changes')[0]} records once"
