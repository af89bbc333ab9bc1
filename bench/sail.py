"""The medallion job of this folder on Sail: starts its server in cluster mode with two one-slot workers, runs the same
statements over Spark Connect, prints the seconds of each run as JSON. Runs in an environment that has pysail.

    python sail.py JOB.toml CSV_FOLDER OUT_FOLDER RUNS local-cluster|local
"""
import json
import os
import pathlib
import shutil
import sys
import time
import tomllib

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/harness/python"))

from pyspark.sql import SparkSession  # noqa: E402 (found where this program runs)


def medallion(spark, job, csv, out):
    started = time.monotonic()
    sources = {source["name"]: source for source in job["source"]}
    for table in job["table"]:
        schema, name = table["name"].split(".")
        if "from" in table:
            source = sources[table["from"]]
            columns = ", ".join(f"{field['name']} string" for field in source["schema"])
            rows = spark.read.schema(columns).option("header", True).csv(source["path"].replace("${csv}", csv))
        else:
            text = table["sql"]
            for other in job["table"]:
                text = text.replace(other["name"], other["name"].replace(".", "_"))
            rows = spark.sql(text)
        path = f"{out}/{schema}/{name}"
        rows.write.format("delta").mode("overwrite").save(path)
        spark.read.format("delta").load(path).createOrReplaceTempView(f"{schema}_{name}")
    return time.monotonic() - started


def main():
    from sail_server import sail_server  # medallion_program.py imports this file, and is timed with its imports

    job, csv, out, runs, mode = sys.argv[1:]
    job = tomllib.loads(pathlib.Path(job).read_text())
    with sail_server(pathlib.Path(sys.executable).with_name("sail"), mode) as address:
        spark = SparkSession.builder.remote(f"sc://{address}").getOrCreate()
        spark.sql("SELECT 1").collect()
        seconds = []
        for number in range(int(runs)):
            seconds.append(medallion(spark, job, csv, f"{out}/{number}"))
            rows = {name: spark.read.format("delta").load(f"{out}/{number}/{name}").count()
                    for name in ["silver/orders", "silver/lineitem"]}
            shutil.rmtree(f"{out}/{number}")
        print(json.dumps({"seconds": seconds, "rows": rows}), flush=True)
    os._exit(0)  # the client's threads wait for the server for minutes


if __name__ == "__main__":
    main()
