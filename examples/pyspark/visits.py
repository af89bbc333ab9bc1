"""Counts made-up visits by page, in classic PySpark: spark-submit visits.py FOLDER_OR_URL"""
import sys

from pyspark.sql import SparkSession

root = sys.argv[1]
spark = SparkSession.builder.appName("visits").getOrCreate()

visits = spark.range(1000).selectExpr("id AS visit", "id % 3 AS page")
visits.write.format("delta").mode("overwrite").save(f"{root}/visits")

by_page = spark.read.format("delta").load(f"{root}/visits").groupBy("page").count()
by_page.write.format("delta").mode("overwrite").save(f"{root}/by_page")
by_page.orderBy("page").show()
