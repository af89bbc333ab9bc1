"""Spark and Lake go on from each other's checkpoint."""
import json
import os
import pathlib

from processes import BIN, run
from waiting import expect

# Each turn passes a compaction of the logs, which comes with every tenth batch.
FILES_A_TURN = 12
PROGRAM = """
import json
from pyspark.sql import SparkSession
spark = SparkSession.builder.master("local[1]").config("spark.ui.enabled", "false").getOrCreate()
numbers = spark.readStream.schema("n int").option("maxFilesPerTrigger", 1).csv("in")
# Spark has an offset for each use of a source.
if {is_united}:
    numbers = numbers.where("n % 2 = 0").union(numbers.where("n % 2 = 1"))
numbers.writeStream.option("checkpointLocation", "checkpoint").trigger(availableNow=True).start("out", "parquet").awaitTermination()
print(json.dumps(sorted(row.n for row in spark.read.parquet("out").collect())))
"""


def check(folder: pathlib.Path, python: pathlib.Path) -> str:
    commands: dict[str, list[object]] = {"Spark": [python], "Lake": [BIN / "lake", "submit", "--master", "local[2]"]}
    environments = {"Spark": {**os.environ, "PYSPARK_PYTHON": str(python), "SPARK_LOCAL_IP": "127.0.0.1"}, "Lake": None}
    for is_united, turns in [(False, ["Spark", "Lake", "Spark", "Lake"]), (True, ["Spark", "Lake"])]:
        work = folder / str(is_united)
        (work / "in").mkdir(parents=True)
        (work / "copy_files.py").write_text(PROGRAM.format(is_united=is_united))
        for turn, engine in enumerate(turns):
            count = (turn + 1) * FILES_A_TURN
            for number in range(turn * FILES_A_TURN, count):
                (work / f"in/für {number}%.csv").write_text(f"{number}\n")
            if turn:
                # As if the last one had died between its sink and its commit.
                last = max(int(entry.name) for entry in (work / "checkpoint/commits").glob("[0-9]*"))
                for name in f"{last}", f".{last}.crc":
                    (work / "checkpoint/commits" / name).unlink(missing_ok=True)
            done = run([*commands[engine], "copy_files.py"], cwd=work, env=environments[engine], capture_output=True)
            expect(f"rows after turn {turn + 1}, of {engine}", json.loads(done.stdout.splitlines()[-1]), list(range(count)))
    return "each row once, after Spark, Lake, Spark and Lake, and for a source that is read twice"
