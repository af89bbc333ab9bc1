"""Pages about job.toml and its tables."""
import datetime
import http.server
import json
import threading

from blocks import read_blocks
from pages import INDEX
from reader import Reader
from surroundings import (JOB, expect_at_end, expect_rows, json_lines, last_run, run_job, sql, start_cluster, start_postgres, start_s3)

ORDERS = "order_id,ordered_at,country,amount,status\n1,2026-01-01 10:00:00,de,20.5,paid\n2,2026-01-02 11:00:00,at,-1,paid\n"


def page_readme(reader: Reader) -> None:
    reader.write("data/orders.csv", ORDERS)
    reader.write("job.py", "from pyspark.sql import SparkSession\nSparkSession.builder.getOrCreate().range(3).show()\n")
    run_job(reader, reader.toml(0))
    expect_rows(reader, "SELECT * FROM gold.revenue_by_country", "DE,20.50")


def page_install(reader: Reader) -> None:
    reader.write("data/orders.csv", ORDERS)


def page_start(reader: Reader) -> None:
    reader.write("data/orders.csv", ORDERS)
    reader.before("--dry-run", lambda: reader.write("example/job.toml", reader.sh("cat example/job.toml") + reader.toml(0)))
    expect_at_end(reader, "SELECT count(*) > 1 FROM gold.orders_by_country", "true", "example/warehouse")


def page_files(reader: Reader) -> None:
    reader.write("landing/orders/1.csv", ORDERS)
    run_job(reader, JOB + reader.toml(0) + '[[table]]\nname = "bronze.orders"\nfrom = "orders"\nmode = "append"\n')
    expect_rows(reader, "SELECT count(*) FROM bronze.orders", "2")


def page_postgres(reader: Reader) -> None:
    psql = start_postgres(reader, "crm", "reader")
    reader.sh(f"""{psql} -c "CREATE TABLE customers AS SELECT generate_series(1, 20) AS customer_id" \
        -c "CREATE TABLE orders (id int PRIMARY KEY, ordered_on date); INSERT INTO orders VALUES (1, '2026-01-01'), (2, '2026-01-02')" """)
    copies = "".join(f'[[table]]\nname = "bronze.{name}"\nfrom = "crm_{name}"\nmode = "overwrite"\n' for name in ("customers", "orders"))
    run_job(reader, f'{JOB}[params]\nds = {{ type = "date", default = "2026-01-01" }}\n{reader.toml(0)}{copies}')
    expect_rows(reader, "SELECT (SELECT count(*) FROM bronze.customers), (SELECT count(*) FROM bronze.orders)", "20,1")
    run_job(reader, f'{JOB}[connection.shop]\nkind = "postgres"\nurl = "postgres://reader@db/crm"\n{reader.toml(1)}')
    reader.examples["lake_shop_shop_1a2b3c4d"] = reader.sh(f'{psql} -c "SELECT slot_name FROM pg_replication_slots"').strip()
    reader.sql_client = f"{psql} -f"
    # The page has dropped the slot.
    reader.before("--verify", lambda: reader.sh("lake submit --deploy-mode local --full-refresh job.toml"))
    reader.before("--repair", lambda: sql(reader, "DELETE FROM silver.orders WHERE id = 1"))
    expect_at_end(reader, "SELECT count(*) FROM silver.orders", "2")


class Shop(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        body = json.dumps({"data": {"items": [{"id": 1, "placed_at": "2026-01-01T10:00:00Z", "total": 9.5}]}}).encode()
        self.send_response(200 if self.headers["Authorization"] == "Bearer shop" else 401)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.do_GET()


def start_web_server(reader: Reader, example: str, variable: str) -> None:
    server = http.server.HTTPServer(("127.0.0.1", 0), Shop)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    reader.examples[example] = f"http://127.0.0.1:{server.server_port}"
    reader.environment[variable] = "Bearer shop"


def page_http(reader: Reader) -> None:
    start_s3(reader, "lakehouse")
    start_web_server(reader, "https://shop.example", "SHOP_TOKEN")
    run_job(reader, reader.toml(0))
    expect_rows(reader, "SELECT id, total FROM bronze.orders", "1,9.50", "s3://lakehouse")


def page_load_by_day(reader: Reader) -> None:
    for day in range(1, 32):
        reader.write(f"landing/ds=2026-01-{day:02}/orders.csv", f"order_id,amount\n{day},10\n")
    reader.write("job.toml", reader.toml(0))
    start_cluster(reader)
    expect_at_end(reader, "SELECT count(*), sum(revenue) FROM gold.revenue_by_day", "31,310")


def page_new_rows(reader: Reader) -> None:
    reader.write("landing/orders/1.csv", "order_id,customer_id,amount,ordered_at\n1,7,10,2026-01-01 10:00:00\n")
    sql(reader, """
        CREATE TABLE bronze.customers AS SELECT 7L AS customer_id, 'Ann' AS name;
        CREATE TABLE bronze.payments AS SELECT 1L AS order_id, TIMESTAMP '2026-01-01 11:00:00' AS paid_at""")
    run_job(reader, JOB + reader.toml(0, 3))
    expect_rows(reader, "SELECT name FROM silver.orders JOIN silver.paid_orders USING (order_id)", "Ann")
    reader.sh("rm -r warehouse/silver")
    run_job(reader, JOB + reader.toml(4))
    reader.sh("rm -r warehouse/silver")
    feed = "TBLPROPERTIES ('delta.enableChangeDataFeed' = 'true')"
    sql(reader, f"""
        CREATE TABLE silver.customers {feed} AS SELECT * FROM bronze.customers;
        CREATE TABLE silver.orders {feed} AS SELECT ordered_at, 'DE' AS country, amount FROM bronze.orders""")
    run_job(reader, JOB + reader.toml(1, 2))
    expect_rows(reader, "SELECT country, revenue FROM gold.sales", "DE,10")


def page_keep_running(reader: Reader) -> None:
    json_lines(reader, "/data/landing/1.json", {"order_id": 1, "country": "DE", "amount": 10, "changed_at": 1})
    run_job(reader, reader.toml(0), "--trigger once")
    expect_rows(reader, "SELECT * FROM gold.revenue", "DE,10", "/data/lake")


def customer_changes(reader: Reader) -> None:
    changes = [("Rome", "a", 1, "i"), ("Rome", "b", 3, "u"), ("Bonn", "b", 5, "u")]
    json_lines(reader, "changes/1.json", *({"customer_id": 1, "name": "Ann", "city": city, "email": f"{mail}@example.org",
                                            "changed_at": f"2026-03-0{day}T00:00:00Z", "op": op} for city, mail, day, op in changes))


def page_merge(reader: Reader) -> None:
    customer_changes(reader)
    run_job(reader, reader.toml(0).replace('mode = "merge"\n', f'mode = "merge"\n{reader.toml(1)}'))
    expect_at_end(reader, "SELECT customer_id, email FROM silver.customers", "1,b@example.org")


def page_history(reader: Reader) -> None:
    customer_changes(reader)
    json_lines(reader, "changes/2.json", {"customer_id": 1, "changed_at": "2026-03-09T00:00:00Z", "op": "d"})
    run_job(reader, reader.toml(0))
    expect_rows(reader, "SELECT city, email, day(changed_at), day(valid_from), day(valid_to) FROM silver.customer_history ORDER BY valid_from",
                "Rome,b@example.org,3,1,5\nBonn,b@example.org,5,5,9")


def page_columns(reader: Reader) -> None:
    sql(reader, "CREATE TABLE silver.payments AS SELECT 1L AS payment_id, CAST(2 AS decimal(12,2)) AS amount")
    sources = "".join(f'[[source]]\nname = "{name}_landing"\nformat = "json"\npath = "landing/"\n' for name in ("customers", "visits"))
    for record in ({"id": 1}, {"id": 2, "city": "Rome"}):
        json_lines(reader, "landing/1.json", dict(record))
        run_job(reader, JOB + sources + reader.toml(0, 1, 2))
    expect_rows(reader, "SELECT id, city FROM silver.customers ORDER BY id", "1,\n2,Rome")


def page_publish(reader: Reader) -> None:
    job = reader.toml(0) + """
        [warehouse]
        root = "warehouse"
        [[table]]
        name = "silver.orders"
        mode = "append"
        sql = "SELECT 10 AS amount, 0 AS items"
        [[table]]
        name = "gold.revenue"
        mode = "overwrite"
        sql = "SELECT sum(amount / items) AS revenue FROM silver.orders"
    """
    reader.write("job.toml", job)
    start_cluster(reader)
    reader.exit_codes["# gold.revenue fails"] = 2
    reader.before("--continue", lambda: reader.write("job.toml", job.replace(" / items", "")))
    expect_at_end(reader, "SELECT * FROM gold.revenue", "10")


def page_models(reader: Reader) -> None:
    sql(reader, """
        CREATE TABLE silver.features AS SELECT id AS customer_id, DATE '2026-01-01' AS day, id * 7 % 11 AS orders_30d,
            id * 13 % 50 AS days_since_order, if(id % 2 = 0, 'DE', 'FR') AS country FROM range(600);
        CREATE TABLE silver.labels AS SELECT customer_id, date_add(day, int(customer_id % 30)) AS day,
            days_since_order > 20 + 2 * orders_30d AS churned FROM silver.features;
        CREATE TABLE gold.customers AS SELECT * FROM silver.features""")
    run_job(reader, reader.toml(0, 1))
    reader.python_after = "assert len(risks) == 2"


def page_quality(reader: Reader) -> None:
    reader.write("landing/payments/1.csv", f"payment_id,paid_at\n1,{datetime.datetime.now(datetime.UTC):%F %T}\n")
    sql(reader, """
        CREATE TABLE bronze.orders AS SELECT * FROM VALUES (1, NULL, 5), (2, 7, -1) AS t(order_id, customer_id, amount);
        CREATE TABLE silver.stations AS SELECT 1 AS station_id;
        CREATE TABLE bronze.rides AS SELECT * FROM VALUES (1, 1), (1, 1), (2, 9) AS t(ride_id, station_id);
        CREATE TABLE bronze.payments AS SELECT id AS payment_id, id AS amount FROM range(200)""")
    reader.write("job.toml", JOB + reader.toml(0, 1, 2, 3, 4) + '[[table]]\nname = "bronze.paid"\nfrom = "payments_landing"\nmode = "append"\n')
    start_cluster(reader)
    reader.before("--replay", lambda: sql(reader, "UPDATE silver.payments_quarantine SET amount = 1"))
    counts = ", ".join(f"(SELECT count(*) FROM silver.{table})" for table in ("orders", "rides", "rides_quarantine", "payments"))
    expect_at_end(reader, f"SELECT {counts}", "1,1,2,200")


def page_tests(reader: Reader) -> None:
    example = next(block.text for block in read_blocks(INDEX.with_name("job-toml.md")) if block.language == "toml")
    reader.write("job.toml", example + reader.toml(0))
    reader.write("tests/orders.csv", "order_id;customer_id;amount;country\n2;7;5.00;at\n3;7;NULL;de\n")


def page_exports(reader: Reader) -> None:
    psql = start_postgres(reader, "crm")
    buckets = start_s3(reader, "partner")
    start_web_server(reader, "https://mail.example", "MAIL_TOKEN")
    sql(reader, """
        CREATE TABLE silver.orders AS SELECT 7 AS customer_id, 10 AS amount;
        CREATE TABLE gold.customers TBLPROPERTIES ('delta.enableChangeDataFeed' = 'true')
        AS SELECT 7 AS customer_id, 'ann@example.org' AS email, 'new' AS segment""")
    run_job(reader, reader.toml(0, 1, 3), "--param ds=2026-01-01")
    assert reader.sh(f'{psql} -c "SELECT amount, segment FROM sales JOIN customers USING (customer_id)"') == "10|new\n"
    assert (buckets / "partner/sales/2026-01-01.csv").read_text() == "customer_id,amount\n7,10\n"


def orders_with_versions(reader: Reader) -> None:
    """Versions 0 to 2 or more of silver.orders, of which the last has a wrong amount."""
    for amount in (10, 12, -1):
        run_job(reader, JOB + f"""
            [[table]]
            name = "silver.orders"
            mode = "merge"
            keys = ["order_id"]
            sql = "SELECT 1 AS order_id, 7 AS customer_id, DATE '2026-03-01' AS day, {amount} AS amount"
        """)
        if amount == 12:
            reader.examples["397"] = sql(reader, "DESCRIBE HISTORY silver.orders LIMIT 1").split(",")[0]


def page_tables(reader: Reader) -> None:
    orders_with_versions(reader)
    source = '[[source]]\nname = "orders"\nformat = "csv"\npath = "orders.csv"\n'
    reader.write("orders.csv", "customer_id,day\n7,2026-03-01\n")
    reader.write("other/job.toml", JOB + source.replace("orders.csv", "../orders.csv") + reader.toml(0))
    reader.sh("lake submit --deploy-mode local other/job.toml")


def page_older_versions(reader: Reader) -> None:
    orders_with_versions(reader)
    now = datetime.datetime.now(datetime.UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
    reader.examples |= {"2026-12-01 08:00": now, "2026-03-01 12:00": now, "2026-11-30": now, "s3://crm/clients": "warehouse/silver/orders"}
    reader.write("other.toml", JOB.replace("shop", "other") + reader.toml(0))
    reader.sh("lake submit --deploy-mode local other.toml")

    def run_again() -> None:
        reader.write("job.toml", reader.sh("sed 's/-1 AS amount/99 AS amount/' job.toml"))
        reader.sh("lake submit --deploy-mode local job.toml")
        reader.examples["app-20260302050003-0001"] = last_run(reader, "silver.orders")

    reader.before("undo", run_again)
    expect_at_end(reader, "SELECT amount FROM silver.orders", "-1")
    expect_at_end(reader, "SELECT amount FROM silver.orders VERSION AS OF 'close_2026'", "12")
