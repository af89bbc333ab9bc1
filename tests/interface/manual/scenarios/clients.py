"""Pages about SQL, the gateway and its clients."""
from reader import Reader
from surroundings import (JOB, SALES, expect_at_end, make_certificate, run_job, sql, start_cluster, start_gateway, start_gateway_with_users,
                          start_s3, use_psql)


def page_sql_shell(reader: Reader) -> None:
    sql(reader, SALES, "/data/lake")
    start_s3(reader, "lake")
    sql(reader, SALES, "s3://lake/warehouse")
    start_cluster(reader)


def page_sql_scripts(reader: Reader) -> None:
    sql(reader, """
        CREATE TABLE orders AS SELECT current_date AS ordered, 'Ada' AS customer, CAST(20 AS decimal(10,2)) AS total;
        CREATE TABLE silver.orders AS SELECT * FROM orders;
        CREATE SCHEMA gold;
        CREATE TABLE tables_to_copy AS SELECT 'orders' AS name""")
    reader.environment["LAKE_WAREHOUSE"] = "warehouse"
    expect_at_end(reader, "SELECT gold.gross(total) FROM backup.orders", "23.80")


def page_clients(reader: Reader) -> None:
    sql(reader, SALES, "/data/lake")
    reader.write("sales.csv", "id,amount\n4,1.5\n")
    use_psql(reader, "me")
    expect_at_end(reader, "SELECT amount FROM gold.sales WHERE id = 4", "1.5", "/data/lake")


def page_flight_sql(reader: Reader) -> None:
    sql(reader, SALES)
    start_gateway(reader)

    def connect() -> None:
        reader.python_before = """
            import adbc_driver_flightsql.dbapi as flight
            cursor = flight.connect("grpc://localhost:32010", autocommit=True).cursor()
        """
        reader.python_after = "assert some.num_rows == 2"

    reader.before("adbc_execute_partitions", connect)
    expect_at_end(reader, "SELECT count(*) FROM gold.totals", "2")


def page_other_programs(reader: Reader) -> None:
    job = f"""{JOB}[[table]]\nname = "silver.orders"\nmode = "append"\nsql = "SELECT 'DE' AS country, 120 AS amount"\n{reader.toml(0)}"""
    for _ in range(8):
        run_job(reader, job)
    reader.before("load_cdf", lambda: setattr(reader, "python_before", "from deltalake import DeltaTable"))


def page_iceberg(reader: Reader) -> None:
    sql(reader, SALES)
    reader.environment["LAKE_WAREHOUSE"] = "warehouse"
    reader.before("load_catalog", lambda: start_gateway(reader))

    def use_pyspark() -> None:
        for number in range(5):
            sql(reader, f"INSERT INTO gold.events VALUES ({number}, 'DE', TIMESTAMP '2026-01-01 10:00:00')")
        reader.python_before = """
            import lake_spark; lake_spark.activate()
            from pyspark.sql import SparkSession
            spark = SparkSession.builder.config("spark.sql.warehouse.dir", "warehouse").getOrCreate()
            first = spark.sql("SELECT min(snapshot_id) FROM gold.events.snapshots").first()[0]
        """

    reader.before("snapshot_id", use_pyspark)


def page_endpoints(reader: Reader) -> None:
    sql(reader, "CREATE TABLE silver.orders AS SELECT 7 AS customer_id, 'Ann' AS name, 'de' AS country, 120.50 AS amount")
    run_job(reader, reader.toml(0))
    reader.checks.append(lambda: reader.sh("curl -s localhost:8082/data/customers | grep Ann"))


def page_users(reader: Reader) -> None:
    sql(reader, f"{SALES}; CREATE TABLE silver.orders AS SELECT 1 AS id; CREATE SCHEMA shop", "/data/lake")
    make_certificate(reader, "gate.pem", "gate.key")
    use_psql(reader, "root")
    as_ann = "PGPASSWORD=';' psql -X -h localhost -U ann -c"
    reader.checks.append(lambda: reader.sh(f"{as_ann} 'SELECT * FROM silver.orders'"))
    reader.checks.append(lambda: reader.sh(f"{as_ann} 'DELETE FROM silver.orders'", exit_code=1))


def page_row_level_security(reader: Reader) -> None:
    sql(reader, """
        CREATE TABLE hr.salaries AS SELECT 1 AS id, 'it' AS dept, 'ann' AS email, '123' AS ssn, 'de' AS country;
        CREATE TABLE hr.managers AS SELECT 'it' AS dept, 'bob' AS email""")
    start_gateway_with_users(reader)
    reader.before("CREATE FUNCTION", lambda: setattr(reader, "sql_client", "lake sql --warehouse warehouse -f"))
    reader.before("GRANT SELECT (id", lambda: use_psql(reader, "root"))


def page_audit(reader: Reader) -> None:
    start_gateway_with_users(reader)
