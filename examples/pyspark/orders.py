"""The steps of the pipeline. A day may be loaded again, and days may be loaded in any order."""
import datetime

from delta.tables import DeltaTable
from pyspark.sql import DataFrame, SparkSession
from pyspark.sql import functions as F


def delivery(spark: SparkSession, day: datetime.date) -> DataFrame:
    """Stands in for `spark.read`, so that every day has input: 100 new orders, and 10 cancellations of the day before."""
    def rows(ordered_on: datetime.date, count: int, status: str) -> list[tuple[str, str, str, str]]:
        return [(f"{ordered_on:%Y%m%d}{number:03}", str(ordered_on), f"{number}.50", status) for number in range(count)]

    changes = rows(day, 100, "PAID") + rows(day - datetime.timedelta(days=1), 10, "CANCELLED")
    return spark.createDataFrame(changes, "order_id string, ordered_on string, amount string, status string")


def load_bronze(spark: SparkSession, day: datetime.date) -> None:
    """Stores the day's rows as they came, and replaces those of an earlier run for this day."""
    writer = delivery(spark, day).withColumn("delivered_on", F.lit(day)).write.format("delta")
    writer.mode("overwrite").option("replaceWhere", f"delivered_on = '{day}'").saveAsTable("bronze.orders")


def merge_silver(spark: SparkSession, day: datetime.date) -> None:
    """Keeps one typed row for each order. The latest delivery wins."""
    spark.sql("""
        CREATE TABLE IF NOT EXISTS silver.orders (order_id bigint, ordered_on date, amount decimal(12,2), status string, delivered_on date)
        USING delta
    """)
    changes = spark.table("bronze.orders").where(F.col("delivered_on") == day).select(
        F.col("order_id").cast("bigint"),
        F.col("ordered_on").cast("date"),
        F.col("amount").cast("decimal(12,2)"),
        F.lower("status").alias("status"),
        "delivered_on",
    )
    (
        DeltaTable.forName(spark, "silver.orders").alias("old")
        .merge(changes.alias("new"), "old.order_id = new.order_id")
        .whenMatchedUpdateAll("new.delivered_on >= old.delivered_on")
        .whenNotMatchedInsertAll()
        .execute()
    )


def build_gold(spark: SparkSession) -> None:
    """Computes all days again, because a cancellation changes an earlier day."""
    paid = spark.table("silver.orders").where("status = 'paid'")
    revenue = paid.groupBy("ordered_on").agg(F.count("*").alias("orders"), F.sum("amount").alias("revenue"))
    revenue.write.format("delta").mode("overwrite").saveAsTable("gold.daily_revenue")
