"""Orders as they arrive."""
from pyspark import pipelines as dp
from pyspark.sql import DataFrame, SparkSession

spark = SparkSession.active()

dp.create_streaming_table("orders", format="iceberg")


@dp.append_flow(target="orders")
def new_orders() -> DataFrame:
    return spark.readStream.table("bronze.orders").select("order_id", "customer_id", "ordered_at", "quantity", "unit_price")
