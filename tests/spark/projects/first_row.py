"""Prints the first row of a query."""
import sys

from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
print(*spark.sql(sys.argv[1]).collect()[0])
# With an open channel, grpcio may wait forever for a lock while Python ends.
spark.stop()
