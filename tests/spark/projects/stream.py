"""Copies the new orders to another table, as a stream."""
from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
orders = spark.readStream.table("bronze.orders")
assert orders.isStreaming
query = orders.select(orders.order_id).writeStream.trigger(availableNow=True).toTable("streams.orders")
query.awaitTermination()
assert not query.isActive and query.exception() is None
spark.stop()
