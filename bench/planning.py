"""The client of the section planning: long and wide data frames over one row, at half their size and in full.

    python planning.py ADDRESS RUNS [SHAPE…]

Prints JSON. A time is that of `collect`, less the CPU time of the client.
"""
import gc
import json
import statistics
import sys
import threading
import time

from pyspark.sql import DataFrame, SparkSession
from pyspark.sql import functions as F

STEPS, COLUMNS = 1000, 2000
# What the step with a number does with a data frame.
SHAPES = {
    "added": lambda frame, n: frame.withColumn(f"c{n + 1}", F.col("c0") + n),
    "chained": lambda frame, n: frame.withColumn(f"c{n + 1}", F.col(f"c{n}") + 1),
    "replaced": lambda frame, n: frame.withColumn("c0", F.col("c0") + n),
    "filtered": lambda frame, n: frame.filter(F.col("c0") != -n) if n % 2 else frame.withColumn("c0", F.col("c0") + 1),
    "renamed": lambda frame, n: frame.withColumnRenamed(f"c{n}", f"c{n + 1}"),
    "united": lambda frame, n: frame.union(frame.sparkSession.range(n, n + 1)),
}
# The columns are computed, or are those of a table.
WIDE = ["wide", "stored"]


def build(session: SparkSession, shape: str, share: float) -> DataFrame:
    frame = session.range(1).toDF("c0")
    if shape in WIDE:
        numbers = range(int(COLUMNS * share))
        frame = frame.select([(F.col("c0") + n).alias(f"c{n}") for n in numbers])
        if shape == "stored":
            table = f"wide_{len(numbers)}"
            frame.write.mode("ignore").saveAsTable(table)
            frame = session.table(table)
        return frame.filter("C1 > 0").select([F.col(f"C{n}") * 2 for n in numbers])
    for number in range(int(STEPS * share)):
        frame = SHAPES[shape](frame, number)
    return frame


def seconds(frame: DataFrame) -> float:
    gc.collect()
    started, used = time.monotonic(), time.process_time()
    frame.collect()
    return time.monotonic() - started - (time.process_time() - used)


def main(address: str, runs: str, *shapes: str) -> None:
    session = SparkSession.builder.remote(f"sc://{address}").getOrCreate()
    figures: dict[str, float] = {}
    for shape in shapes or [*SHAPES, *WIDE]:
        half, full = (statistics.median(seconds(build(session, shape, share)) for _ in range(int(runs))) for share in (0.5, 1))
        figures |= {f"{shape}_s": full, f"{shape}_growth": full / half}
    print(json.dumps(figures))


if __name__ == "__main__":
    # A collection within a call of gRPC can finalise another call, which then waits for a lock for ever.
    gc.disable()
    # The client builds its message recursively.
    sys.setrecursionlimit(100_000)
    threading.stack_size(256 << 20)
    thread = threading.Thread(target=main, args=sys.argv[1:])
    thread.start()
    thread.join()
