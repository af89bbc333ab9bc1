"""Orders as they arrive."""
from pyspark import pipelines as dp
from pyspark.sql import DataFrame, SparkSession

spark = SparkSession.active()


@dp.table(format="iceberg")
def orders() -> DataFrame:
    return spark.readStream.table("bronze.orders").select("order_id", "customer_id", "ordered_at", "quantity", "unit_price")
