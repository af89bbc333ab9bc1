"""Pages about programs in Python."""
import json

from reader import Reader
from surroundings import (JOB, SALES, SPARK, copy_example, expect_at_end, json_lines, last_run, run_job, sql, start_cluster, start_gateway,
                          start_kafka, start_master, start_postgres, start_s3)

PROGRAM = """
    import sys
    from pyspark.sql import SparkSession
    SparkSession.builder.getOrCreate().range(3).show()
"""


def on_private_gateway(reader: Reader, before: str = "", after: str = "") -> None:
    reader.environment["LAKE_SPARK"] = "1"
    reader.python_before, reader.python_after = SPARK + "".join(f"    {line.strip()}\n" for line in before.splitlines()), after


def page_move_from_spark(reader: Reader) -> None:
    expect_at_end(reader, "SELECT * FROM shop.revenue ORDER BY country", "AT,15.00\nDE,20.00\nFR,8.00", "spark-warehouse")


def page_pyspark(reader: Reader) -> None:
    for name in ("job.py", "shop/daily.py"):
        reader.write(name, PROGRAM)
    reader.write("test_job.py", "def test_job():\n    import job\n")
    reader.write("load_orders.py", '# Databricks notebook source\nassert dbutils.widgets.get("day") == "2026-03-01"\ndisplay(spark.range(3))\n')


def page_from_spark(reader: Reader) -> None:
    reader.write("job.toml", JOB + '[params]\nds = { type = "date", default = "today" }\n[[table]]\nname = "a.b"\nmode = "append"\nsql = "SELECT :ds AS ds"\n')
    start_cluster(reader)


def page_pyspark_jobs(reader: Reader) -> None:
    def find_run() -> None:
        reader.examples["app-20260305050003-0003"] = last_run(reader, "totals")

    reader.write("job.toml", reader.toml(0, 1))
    start_master(reader)
    reader.sh("lake worker --cores 2 --memory 4g --python $(which python) lake://h1:7077")
    reader.before("undo", find_run)
    expect_at_end(reader, "SELECT count(*), sum(total) FROM totals", "4,24")


def page_pyspark_cluster(reader: Reader) -> None:
    reader.write("daily.py", f"{PROGRAM}    import shop\n    open('rates.csv')\n")
    reader.sh("touch shop.py rates.csv; python -m zipfile -c shop.zip shop.py; rm shop.py")
    start_master(reader)

    def find_driver() -> None:
        reader.examples["DRIVER"] = next(word for word in reader.sh("lake submit --list").split() if word.startswith(("driver-", "app-")))

    reader.before("--logs", find_driver)


def page_pyspark_workers(reader: Reader) -> None:
    reader.write("daily.py", f"{PROGRAM}    import shop\n")
    reader.sh("touch shop.py; python -m zipfile -c shop.zip shop.py; rm shop.py")
    start_master(reader)


def page_pyspark_delta(reader: Reader) -> None:
    on_private_gateway(reader, """
        spark.sql("CREATE TABLE rooms (id BIGINT) USING delta LOCATION 'silver/rooms' TBLPROPERTIES (delta.enableChangeDataFeed = true)")
        for number in range(5): spark.sql(f"INSERT INTO rooms VALUES ({number})")""")


def page_pyspark_files(reader: Reader) -> None:
    psql = start_postgres(reader, "shop", "ann")
    reader.write("in/orders/1.csv", "id\n1\n")
    on_private_gateway(reader, 'password, df = "any", spark.range(2).withColumn("day", F.lit("2026-03-01"))')
    reader.checks.append(lambda: reader.sh(f'{psql} -c "SELECT count(*) FROM totals" | grep -x 2'))


def page_pyspark_streams(reader: Reader) -> None:
    broker = reader.examples["kafka:9092"] = start_kafka("orders")
    on_private_gateway(reader, f"""
        spark.createDataFrame([], "id bigint, amount double").write.format("delta").save("silver/orders")
        record = spark.createDataFrame([({json.dumps({"id": 1, "amount": 2.5})!r},)], ["value"])
        record.write.format("kafka").option("kafka.bootstrap.servers", "{broker}").option("topic", "orders").save()
        from pyspark.sql.connect.streaming.query import StreamingQuery
        StreamingQuery.awaitTermination = lambda query: query.processAllAvailable()""",
                       'assert spark.read.format("delta").load("silver/orders").count() == 1')
    reader.examples['.option("subscribe", "orders")'] = '.option("subscribe", "orders").option("startingOffsets", "earliest")'


def page_pyspark_ml(reader: Reader) -> None:
    sql(reader, """CREATE TABLE gold.customers AS SELECT id, 20 + id % 40 AS age, id % 7 AS calls, if(id % 2 = 0, 'a', 'b') AS plan,
        double(id % 7 > 3) AS churned FROM range(200)""", "spark-warehouse")
    on_private_gateway(reader, """
        from pyspark.ml import Pipeline
        from pyspark.ml.classification import RandomForestClassifier
        from pyspark.ml.evaluation import BinaryClassificationEvaluator
        from pyspark.ml.feature import StringIndexer, VectorAssembler
        from pyspark.ml.functions import vector_to_array""")


def page_pyspark_settings(reader: Reader) -> None:
    sql(reader, "CREATE TABLE orders AS SELECT DATE '2026-01-05' AS ordered", "spark-warehouse")
    on_private_gateway(reader)


def page_spark_connect(reader: Reader) -> None:
    buckets = start_s3(reader, "lakehouse", "landing", "bronze", "silver")
    json_lines(reader, str(buckets / "landing/orders/1.json"), {"id": 1})
    sql(reader, f"""{SALES};
        CREATE TABLE gold.people AS SELECT 1 AS id, 'DE' AS country;
        CREATE TABLE gold.orders AS SELECT 1 AS person, 5 AS amount;
        CREATE TABLE bronze.orders AS SELECT 1 AS order_id, 2 AS quantity""", "/data/lake")
    reader.sh("lake gateway --warehouse /data/lake")

    def connect() -> None:
        reader.environment["SPARK_REMOTE"] = "sc://localhost:15002"
        reader.python_before = SPARK
        reader.python(SPARK + '    spark.range(1).write.format("delta").save("s3a://silver/orders")')

    def connect_to_cluster() -> None:
        reader.sh("lake gateway --warehouse /data/lake --master lake://h1:7077")

    reader.before("s3a://landing", connect)
    reader.before("lake worker", lambda: start_master(reader))
    reader.before("readStream", connect_to_cluster)
    expect_at_end(reader, "SELECT amount, quantity FROM gold.totals, silver.orders", "5,2", "/data/lake")


def page_pipelines(reader: Reader) -> None:
    copy_example("star", "star")
    copy_example("pipeline", ".")
    reader.sh("lake submit --deploy-mode local --conf warehouse.root=$PWD/warehouse star/job.toml")
    start_gateway(reader)
    expect_at_end(reader, "SELECT count(*) FROM sales.orders", "3")


def page_scripts(reader: Reader) -> None:
    sql(reader, "CREATE TABLE bronze.reviews AS SELECT 1L AS review_id, 'Das Zimmer war sauber und das Essen sehr gut' AS text")
    start_master(reader)
    reader.checks.append(lambda: run_job(reader, JOB + reader.toml(0)))
    expect_at_end(reader, "SELECT * FROM silver.reviews", "1,de")
