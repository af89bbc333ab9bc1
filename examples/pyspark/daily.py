"""Loads the orders of one day from bronze to gold: spark-submit daily.py 2026-09-01"""
import datetime
import sys

from pyspark.sql import SparkSession

import orders


def main(day: datetime.date) -> None:
    spark = SparkSession.builder.appName("orders").getOrCreate()
    for schema in ("bronze", "silver", "gold"):
        spark.sql(f"CREATE SCHEMA IF NOT EXISTS {schema}")
    orders.load_bronze(spark, day)
    orders.merge_silver(spark, day)
    orders.build_gold(spark)
    spark.table("gold.daily_revenue").orderBy("ordered_on", ascending=False).show()


if __name__ == "__main__":
    main(datetime.date.fromisoformat(sys.argv[1]))
