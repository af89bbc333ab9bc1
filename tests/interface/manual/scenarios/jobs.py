"""Pages about job.toml and its tables."""
import http.server
import json
import threading

from blocks import read_blocks
from pages import INDEX
from reader import Reader
from surroundings import JOB, expect_at_end, expect_rows, run_job, sql, start_postgres, start_s3

ORDERS = "order_id,ordered_at,country,amount,status\n1,2026-01-01 10:00:00,de,20.5,paid\n2,2026-01-02 11:00:00,at,-1,paid\n"


def page_readme(reader: Reader) -> None:
    reader.write("data/orders.csv", ORDERS)
    run_job(reader, reader.toml(0))
    expect_rows(reader, "SELECT * FROM gold.revenue_by_country", "DE,20.50")


def page_install(reader: Reader) -> None:
    reader.write("data/orders.csv", ORDERS)


def page_start(reader: Reader) -> None:
    reader.write("data/orders.csv", ORDERS)
    reader.before("--dry-run", lambda: reader.write("example/job.toml", reader.sh("cat example/job.toml") + reader.toml(0)))
    expect_at_end(reader, "SELECT count(*) > 1 FROM gold.orders_by_country", "true", "example/warehouse")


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


def page_models(reader: Reader) -> None:
    sql(reader, """
        CREATE TABLE silver.features AS SELECT id AS customer_id, DATE '2026-01-01' AS day, id * 7 % 11 AS orders_30d,
            id * 13 % 50 AS days_since_order, if(id % 2 = 0, 'DE', 'FR') AS country FROM range(600);
        CREATE TABLE silver.labels AS SELECT customer_id, date_add(day, int(customer_id % 30)) AS day,
            days_since_order > 20 + 2 * orders_30d AS churned FROM silver.features;
        CREATE TABLE gold.customers AS SELECT * FROM silver.features""")
    run_job(reader, reader.toml(0, 1))
    reader.python_after = "assert len(risks) == 2"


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
