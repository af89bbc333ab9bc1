"""Guides that show a task both ways. Programs write into `spark-warehouse` and job.toml into `warehouse`, unless a page shares one."""
import datetime
from collections.abc import Callable

from reader import Reader, wait_for
from surroundings import JOB, SPARK, expect_at_end, expect_rows, json_lines, last_run, run_job, sql, start_cluster, start_master, start_s3

BOTH_WAREHOUSES = ("spark-warehouse", "warehouse")
CHANGE_FEED = "TBLPROPERTIES ('delta.enableChangeDataFeed' = 'true')"
SESSION = "from pyspark.sql import SparkSession, functions as F\nspark = SparkSession.builder.getOrCreate()\n"
PROGRAM_JOB = '[job]\nname = "program"\npublish = "together"\n[warehouse]\nroot = "spark-warehouse"\n[program]\nmain = "program.py"\n'


def use_pyspark(reader: Reader, warehouse: str = "spark-warehouse") -> None:
    reader.environment |= {"LAKE_SPARK": "1", "PYSPARK_SUBMIT_ARGS": f"--conf spark.sql.warehouse.dir={warehouse} pyspark-shell"}
    reader.python_before = f"{SPARK}    from pyspark.sql import Window\n"


def at_end(reader: Reader, step: Callable[..., object], *arguments: object) -> None:
    reader.checks.append(lambda: step(*arguments))


def source(name: str, file_format: str, path: str) -> str:
    return f'[[source]]\nname = "{name}"\nformat = "{file_format}"\npath = "{path}"\n'


def page_merge(reader: Reader) -> None:
    use_pyspark(reader)
    for warehouse in BOTH_WAREHOUSES:
        sql(reader, """CREATE TABLE silver.customers AS
            SELECT *, DATE '2026-03-01' AS changed_at FROM VALUES (1L, 'Rome'), (2L, 'Oslo') AS t(id, city)""", warehouse)
    job = reader.toml(0)
    reader.write("job.toml", job)
    at_end(reader, run_job, reader, job)
    at_end(reader, reader.sh, "printf 'id,city,changed_at,op\\n2,Oslo,2026-03-02,u\\n' >changes/1.csv")
    at_end(reader, run_job, reader, job)
    expect_at_end(reader, "SELECT * FROM silver.customers ORDER BY id", "1,Bonn,2026-03-05\n3,Lyon,2026-03-02")


def page_history(reader: Reader) -> None:
    use_pyspark(reader)
    sql(reader, "CREATE SCHEMA silver", "spark-warehouse")
    job = JOB + source("changes", "csv", "changes/") + reader.toml(0)
    versions = "SELECT id, city, day(valid_from), day(valid_to) FROM silver.customer_history ORDER BY id, valid_from"
    at_end(reader, run_job, reader, job)
    expect_at_end(reader, versions, "1,Rome,1,5\n1,Bonn,5,\n2,Oslo,2,9")
    at_end(reader, reader.write, "changes/2.csv", "id,city,changed_at,op\n1,Graz,2026-03-03,u\n")
    at_end(reader, run_job, reader, job)
    expect_at_end(reader, versions, "1,Rome,1,3\n1,Graz,3,5\n1,Bonn,5,\n2,Oslo,2,9")


def page_new_rows(reader: Reader) -> None:
    use_pyspark(reader)
    reader.write("landing/orders/1.csv", "order_id,amount\n1,10\n2,20\n")
    sql(reader, "CREATE TABLE bronze.orders (order_id BIGINT, amount BIGINT)", "spark-warehouse")
    reader.run_command(*next((block, block.text) for block in reader.blocks if block.language == "python"))
    sql(reader, f"""
        CREATE TABLE silver.customers {CHANGE_FEED} AS SELECT 7L AS customer_id, 'Ann' AS name;
        CREATE TABLE silver.orders {CHANGE_FEED} AS
            SELECT 1L AS order_id, TIMESTAMP '2026-01-01 10:00:00' AS ordered_at, 'DE' AS country, 10 AS amount;
        CREATE TABLE bronze.payments AS SELECT 1L AS order_id, TIMESTAMP '2026-01-01 11:00:00' AS paid_at""")
    job = JOB + reader.toml(0, 1, 2, 3, 4)
    run_job(reader, job)
    reader.before("--verify", lambda: run_job(reader, job))
    expect_at_end(reader, "SELECT order_id, amount FROM bronze.orders ORDER BY 1", "1,10\n2,20\n3,30")
    expect_at_end(reader, "SELECT * FROM silver.large_orders ORDER BY 1", "2,20\n3,30")
    expect_at_end(reader, "SELECT name, revenue FROM gold.customers, gold.sales, silver.paid_orders, silver.recent_orders", "Ann,10")


def page_quality(reader: Reader) -> None:
    def run_program() -> None:
        reader.write("program.py", SESSION + 'spark.read.csv("/data/1.csv", "payment_id INT, amount INT", header=True)'
                     '.write.format("delta").mode("append").saveAsTable("silver.payments")\n')
        reader.write("program.toml", PROGRAM_JOB + reader.toml(0))
        sql(reader, "CREATE TABLE silver.payments (payment_id INT, amount INT)", "spark-warehouse")
        reader.sh("cp landing/payments/1.csv /data; lake submit --deploy-mode local program.toml", exit_code=8)
        expect_rows(reader, "SELECT count(*) FROM silver.payments", "0", "spark-warehouse")

    reader.write("landing/orders/1.csv", f"order_id,ordered_at\n1,{datetime.datetime.now(datetime.UTC):%F %T}\n")
    sql(reader, """
        CREATE TABLE silver.stations AS SELECT 1 AS station_id;
        CREATE TABLE bronze.rides AS SELECT * FROM VALUES (1, 1), (1, 1), (2, 9) AS t(ride_id, station_id)""")
    orders = '[[table]]\nname = "bronze.orders"\nfrom = "orders_landing"\nmode = "append"\n'
    reader.write("job.toml", JOB + source("payments_landing", "csv", "landing/payments/") + reader.toml(1, 2, 3) + orders)
    expect_at_end(reader, "SELECT * FROM silver.payments ORDER BY 1", "1,20\n2,5")
    counts = ", ".join(f"(SELECT count(*) FROM silver.{table})" for table in ("payments_quarantine", "rides", "rides_quarantine"))
    expect_at_end(reader, f"SELECT {counts}", "1,1,2")
    at_end(reader, run_program)


def page_load_by_day(reader: Reader) -> None:
    use_pyspark(reader)
    for day in range(1, 32):
        reader.write(f"landing/ds=2026-01-{day:02}/orders.csv", f"order_id,amount\n{day},10\n")
    for warehouse in BOTH_WAREHOUSES:
        sql(reader, """CREATE TABLE bronze.orders (order_id BIGINT, amount BIGINT, ds DATE) PARTITIONED BY (ds);
            INSERT INTO bronze.orders VALUES (1, 10, DATE '2026-01-01'), (2, 99, DATE '2026-01-02')""", warehouse)
    reader.write("job.toml", reader.toml(0))
    start_cluster(reader)
    reader.before("--backfill", lambda: expect_rows(reader, "SELECT order_id, amount FROM bronze.orders ORDER BY ds", "1,10\n2,25"))
    expect_at_end(reader, "SELECT count(*), sum(amount) FROM bronze.orders", "31,325")


def page_older_versions(reader: Reader) -> None:
    use_pyspark(reader, "warehouse")
    for amount in (10, 12, -1):
        run_job(reader, JOB + f'[[table]]\nname = "silver.orders"\nmode = "merge"\nkeys = ["order_id"]\nsql = "SELECT 1 AS order_id, {amount} AS amount"\n')
    reader.examples["app-20260302050003-0001"] = last_run(reader, "silver.orders")
    run_job(reader, JOB.replace("shop", "other") + reader.toml(0))
    expect_rows(reader, "SELECT * FROM gold.orders_before", "1,12")
    reader.before("restore", lambda: expect_rows(reader, "SELECT * FROM silver.orders", "1,12"))
    reader.before("lake table pin", lambda: sql(reader, "DELETE FROM silver.orders"))
    expect_at_end(reader, "SELECT * FROM silver.orders", "1,12")


def page_publish(reader: Reader) -> None:
    sql(reader, """
        CREATE TABLE silver.orders AS SELECT 1 AS order_id, '10' AS amount;
        CREATE TABLE gold.revenue AS SELECT 10L AS revenue""", "spark-warehouse")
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
    reader.exit_codes |= {"# fails": 2, "# gold.revenue fails": 2}
    reader.before("# gold.revenue fails", lambda: start_cluster(reader))
    reader.before("--continue", lambda: reader.write("job.toml", job.replace(" / items", "")))
    expect_at_end(reader, "SELECT * FROM gold.revenue", "10")


def page_schedule(reader: Reader) -> None:
    def expect_paused() -> None:
        assert "paused" in reader.sh("lake submit --list").lower()

    reader.write("daily.py", SESSION + 'import sys\nspark.range(1).select(F.lit(sys.argv[1]).alias("ds")).write.mode("append").saveAsTable("orders")\n')
    reader.write("job.toml", reader.toml(0))
    start_master(reader)
    reader.sh("lake worker --cores 2 --memory 4g --python $(which python) lake://h1:7077")
    reader.sh("lake submit --param ds=2026-03-01 job.toml")
    expect_rows(reader, "SELECT * FROM orders", "2026-03-01")
    for number in (1, 2, 3):
        reader.write("other.toml", JOB.replace("shop", f"other{number}") + reader.toml(number) + '[program]\nmain = "daily.py"\nreads = ["orders"]\n')
        reader.sh("lake submit --schedule other.toml")
    reader.before("curl", lambda: reader.sh("lake submit --schedule job.toml; LAKE_TOKEN=$(cat lake-master-data/security/admin.token)"))
    at_end(reader, expect_paused)


def page_columns(reader: Reader) -> None:
    use_pyspark(reader)
    for warehouse in BOTH_WAREHOUSES:
        sql(reader, "CREATE TABLE silver.customers AS SELECT 1L AS id", warehouse)
    sql(reader, "CREATE TABLE silver.payments AS SELECT 1L AS payment_id, CAST(2 AS decimal(12,2)) AS amount")
    at_end(reader, run_job, reader, JOB + source("customers_landing", "json", "landing/") + reader.toml(0, 1))
    expect_at_end(reader, "SELECT id, city FROM silver.customers ORDER BY id", "1,\n2,Rome")


def page_files(reader: Reader) -> None:
    use_pyspark(reader)
    reader.write("job.toml", JOB + reader.toml(0))


def page_branches(reader: Reader) -> None:
    start_s3(reader, "lake")
    job = JOB + '[[table]]\nname = "gold.sales"\nmode = "overwrite"\nsql = "SELECT * FROM VALUES (1, 10), (2, 40) AS t(id, amount)"\n'
    run_job(reader, job)
    reader.write("sales.py", """
        from pyspark.sql import SparkSession
        spark = SparkSession.builder.config("spark.sql.warehouse.dir", "warehouse").getOrCreate()
        sales = spark.createDataFrame([(1, 10, None), (2, 60, 12), (3, 90, 18)], "id INT, amount INT, tax INT")
        sales.write.format("delta").mode("overwrite").option("overwriteSchema", True).saveAsTable("gold.sales")
    """)
    reader.write("daily.py", """
        from pyspark.sql import SparkSession, functions as F
        spark = SparkSession.builder.config("spark.sql.warehouse.dir", "s3://lake/warehouse").getOrCreate()
        spark.range(3).withColumn("loaded_at", F.current_timestamp()).write.format("delta").mode("append").saveAsTable("gold.days")
    """)

    def run_in_production() -> None:
        expect_rows(reader, "SELECT sum(tax) FROM gold.sales", "30")
        printed = reader.sh("lake submit daily.py >&2; sleep 1.1; date -u '+%F %T'; sleep 1.1; lake submit daily.py >&2")
        reader.examples["2026-03-02 04:55"] = printed.strip()

    def find_run() -> None:
        run_job(reader, f'{job}evolve = "overwrite"\n')
        reader.examples["app-20260302050003-0001"] = last_run(reader, "gold.sales")

    reader.before("publish", lambda: reader.sh("lake branch diff --exit-code fix-tax", exit_code=8))
    reader.before("prove", run_in_production)
    reader.before("lake table history", find_run)


def page_keep_running(reader: Reader) -> None:
    def wait_for_revenue(revenue: int) -> None:
        query = "lake sql --output csv 'SELECT revenue FROM gold.revenue' || true"
        wait_for(f"a revenue of {revenue}", lambda: reader.sh(query) == f"revenue\n{revenue}\n")

    use_pyspark(reader)
    reader.python_before += """\
    from pyspark.sql.connect.streaming.query import StreamingQuery
    StreamingQuery.awaitTermination = lambda query: query.processAllAvailable()
"""
    sql(reader, "CREATE SCHEMA bronze", "spark-warehouse")
    json_lines(reader, "landing/1.json", {"country": "DE", "amount": 10})
    reader.write("job.toml", reader.toml(0))
    start_cluster(reader)
    reader.before("lake sql", lambda: wait_for_revenue(10))
    reader.before("echo", lambda: expect_rows(reader, "SELECT country, amount FROM bronze.orders", "DE,10"))
    reader.before("lake sql", lambda: wait_for_revenue(15))
    expect_at_end(reader, "SELECT * FROM bronze.orders", "DE,10", "spark-warehouse")


def page_tables(reader: Reader) -> None:
    use_pyspark(reader, "warehouse")
    table = '[[table]]\nname = "silver.orders"\nmode = "append"\nsql = "SELECT 7 AS customer_id, DATE \'2026-03-01\' AS day"\n'
    for _ in range(3):
        run_job(reader, JOB + table + reader.toml(0))
    expect_at_end(reader, "SELECT count(*) FROM silver.orders", "2")
