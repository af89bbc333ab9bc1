"""Appends to two tables. The first attempt fails between them."""
import sys

from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
spark.range(3).write.format("delta").mode("append").saveAsTable("bronze.numbers")
if sys.argv[1] == "1":
    raise ValueError("not yet")
spark.table("bronze.numbers").write.format("delta").mode("append").saveAsTable("silver.numbers")
