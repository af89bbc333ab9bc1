"""Brings the numbers of the topic `records` into four tables, each by another kind of stream, until it is killed.

    spark-submit stream_program.py BROKERS FOLDER
"""
import sys

from delta.tables import DeltaTable
from pyspark.sql import DataFrame, SparkSession

brokers, folder = sys.argv[1:]
spark = SparkSession.builder.appName("numbers").getOrCreate()


def merge(batch: DataFrame, _: int) -> None:
    target = DeltaTable.forPath(spark, f"{folder}/merged").alias("t")
    target.merge(batch.alias("s"), "t.number = s.number").whenMatchedUpdateAll().whenNotMatchedInsertAll().execute()


def append(batch: DataFrame, number: int) -> None:
    """Right only if a batch that comes again has the same number and the same rows."""
    batch.write.format("delta").mode("append").options(txnAppId="numbers", txnVersion=number).save(f"{folder}/appended")


for table in "sink", "merged":
    DeltaTable.createIfNotExists(spark).location(f"{folder}/{table}").addColumn("number", "bigint").execute()
options = {"kafka.bootstrap.servers": brokers, "subscribe": "records", "startingOffsets": "earliest", "maxOffsetsPerTrigger": "70"}
numbers = spark.readStream.format("kafka").options(**options).load().selectExpr("bigint(string(value)) AS number")
writers = {
    "sink": numbers.writeStream.format("delta").option("path", f"{folder}/sink"),
    "merged": numbers.writeStream.foreachBatch(merge),
    "appended": numbers.writeStream.foreachBatch(append),
    "copied": spark.readStream.format("delta").load(f"{folder}/sink").writeStream.format("delta").option("path", f"{folder}/copied"),
}
for name, writer in writers.items():
    writer.option("checkpointLocation", f"{folder}/checkpoints/{name}").start()
spark.streams.awaitAnyTermination()
