"""Copies the table `orders` of MariaDB into Delta in two ranges, and prints the seconds.

    spark-submit jdbc_program.py URL ROWS FOLDER
"""
import os
import sys
import time

from pyspark.sql import SparkSession

url, rows, folder = sys.argv[1:]
spark = SparkSession.builder.master("local[2]").getOrCreate()
account = {"user": "ann", "password": os.environ["MYSQL_PWD"], "driver": "com.mysql.cj.jdbc.Driver"}
started = time.monotonic()
orders = spark.read.jdbc(url, "orders", column="id", lowerBound=1, upperBound=int(rows), numPartitions=2, properties=account)
orders.write.format("delta").save(f"{folder}/silver/events")
print(time.monotonic() - started)
