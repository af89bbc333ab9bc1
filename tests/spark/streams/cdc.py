"""examples/cdc, from PostgreSQL to S3."""
import contextlib
import os
import pathlib
import subprocess
import sys
import time

from processes import BIN, ROOT, Postgres, run, server
from servers.debezium import JSON_CONVERTER, Debezium
from servers.kafka import Kafka
from servers.stores import Minio
from waiting import expect

EXAMPLE, SHOP = ROOT / "examples/cdc", ROOT / "examples/live"
TABLES = ["customer", "product", "salesorder"]
SOURCE_PREFIX = "debezium.source."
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


def connector() -> dict[str, str]:
    """The example's settings of Debezium Server, for Kafka Connect."""
    lines = (EXAMPLE / "debezium.properties").read_text().splitlines()
    source = dict(line.removeprefix(SOURCE_PREFIX).split("=", 1) for line in lines if line.startswith(SOURCE_PREFIX))
    for part in ("key", "value"):
        source |= {f"{part}.converter": JSON_CONVERTER, f"{part}.converter.schemas.enable": "false"}
    return source


def check(folder: pathlib.Path, _spark: pathlib.Path) -> str:
    with contextlib.ExitStack() as stack:
        environment = os.environ | stack.enter_context(Minio(folder / "minio", ["lakehouse"])).variables
        kafka = stack.enter_context(Kafka(folder / "kafka"))
        postgres = stack.enter_context(Postgres(folder / "postgres", "wal_level=logical"))
        postgres.sql((SHOP / "setup.sql").read_text())
        stack.enter_context(Debezium(folder / "debezium", postgres, kafka, connector()))
        program = [BIN / "lake", "submit", "--master", "local[2]", EXAMPLE / "pipeline.py", kafka.address, "s3a://lakehouse/cdc"]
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
