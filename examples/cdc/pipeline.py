"""Debezium's changes of a shop, from Kafka to bronze, silver and a star schema, in classic PySpark.

    spark-submit pipeline.py BROKERS FOLDER_OR_URL
"""
import sys

from delta.tables import DeltaTable
from pyspark.sql import Column, DataFrame, SparkSession, Window
from pyspark.sql import functions as F

# The first column is the key.
TABLES = {
    "customer": "customer_id INT, name STRING, country STRING",
    "product": "product_id INT, name STRING, category STRING, price DECIMAL(10,2)",
    "salesorder": "order_id BIGINT, customer_id INT, product_id INT, pieces INT, amount DECIMAL(12,2), state STRING, ordered_at TIMESTAMP",
}
# The table of the star that each one fills, and its columns.
STAR = {
    "customer": ("dim_customer", ["customer_id", "name", "country"]),
    "product": ("dim_product", ["product_id", "name", "category"]),
    "salesorder": ("fact_sales", ["order_id", "customer_id", "product_id", "to_date(ordered_at) AS day", "pieces", "amount"]),
}

brokers, root = sys.argv[1:]
spark = SparkSession.builder.appName("cdc").config("spark.sql.session.timeZone", "UTC").getOrCreate()


def newest_changes(records: DataFrame, table: str) -> DataFrame:
    """The last change of each key. All records of a key are in one partition, so their offsets order them."""
    columns, key = TABLES[table], TABLES[table].split()[0]
    envelope = F.from_json("value", f"op STRING, before STRUCT<{columns}>, after STRUCT<{columns}>")
    changes = records.where(F.col("topic").endswith(f".{table}")).select("offset", envelope.alias("change"))
    # A tombstone follows each delete, and has no change.
    changes = changes.where("change.op IS NOT NULL").selectExpr("offset", "change.op", "coalesce(change.after, change.before) AS row")
    changes = changes.withColumn("age", F.row_number().over(Window.partitionBy(f"row.{key}").orderBy(F.desc("offset"))))
    return changes.where("age = 1").select("row.*", "op")


def merge(changes: DataFrame, path: str) -> None:
    """A batch that comes again after a failure leaves the same rows."""
    rows, key = changes.drop("op"), changes.columns[0]
    target = DeltaTable.createIfNotExists(spark).location(path).addColumns(rows.schema).execute()
    values: dict[str, str | Column] = {column: f"s.{column}" for column in rows.columns}
    (target.alias("t").merge(changes.alias("s"), f"t.{key} = s.{key}")
        .whenMatchedDelete("s.op = 'd'")
        .whenMatchedUpdate(set=values)
        .whenNotMatchedInsert("s.op <> 'd'", values)
        .execute())


def process(records: DataFrame, batch: int) -> None:
    records.write.format("delta").mode("append").options(txnAppId="cdc", txnVersion=batch).save(f"{root}/bronze/changes")
    for table, (star_table, star_columns) in STAR.items():
        changes = newest_changes(records, table).persist()
        if not changes.isEmpty():
            merge(changes, f"{root}/silver/{table}")
            merge(changes.selectExpr(*star_columns, "op"), f"{root}/gold/{star_table}")
        changes.unpersist()


(spark.readStream.format("kafka")
    .option("kafka.bootstrap.servers", brokers)
    .option("subscribePattern", r"shop\.public\..*")
    .option("startingOffsets", "earliest")
    .load()
    .selectExpr("topic", "partition", "offset", "timestamp", "string(key) AS key", "string(value) AS value")
    .writeStream.foreachBatch(process)
    .option("checkpointLocation", f"{root}/checkpoint")
    .trigger(processingTime="2 seconds")
    .start()
    .awaitTermination())
