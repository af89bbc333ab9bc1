"""Spark makes rows, Lake writes them with each of its writers, and Spark must find the same ones there under each filter."""
import functools
import pathlib
import subprocess
import sys
import tempfile

from pyspark.sql import DataFrame, SparkSession

COLUMNS = [
    "id",
    # The NaN comes after the first batch and the first page.
    "CASE id WHEN 41000 THEN double('NaN') WHEN 5 THEN NULL ELSE double(id % 100) END AS rare",
    "float(if(id % 2 = 0, 'NaN', '1')) AS half",
    "double(CASE id WHEN 1 THEN 'Infinity' WHEN 2 THEN '-Infinity' ELSE '1' END) AS endless",
    "if(id < 25000, NULL, int(-id)) AS sparse",
    "CAST((id - 20000) / 100 AS decimal(9, 2)) AS price",
    "concat(repeat('é', 40), id) AS label",
    "if(id = 3, date'0001-01-01', date'2026-05-06') AS day",
    "if(id = 4, timestamp'1500-03-01 01:02:03', timestamp'2026-05-06 07:08:09') AS at",
]
FILTERS = ["true", "rare > 1e6", "rare = double('NaN')", "rare < 1", "rare IS NULL", "half > 5", "half = 1", "endless > 1e300",
           "endless < 0", "sparse IS NULL", "sparse = -30000", "price < -199.90", "label > concat(repeat('é', 40), '9990')",
           "day < date'1000-01-01'", "at < timestamp'1800-01-01 00:00:00'"]
JOB = """
job = { name = "reads", version = 2 }
warehouse = { root = "." }
source = [{ name = "given", format = "parquet", path = "given/*.parquet" }]
table = [{ name = "t.flat", mode = "append", from = "given" },
         { name = "t.nested", mode = "append", sql = "SELECT *, named_struct('x', rare) AS point FROM given" }]
export = [{ name = "plain", from = "t.flat", format = "parquet", path = "plain.parquet" }]
"""
FILES = {"t/flat/*.parquet": FILTERS, "t/nested/*.parquet": [*FILTERS, "point.x > 1e6"], "plain.parquet": FILTERS}
SETTINGS = {"spark.ui.enabled": "false", "spark.ui.showConsoleProgress": "false", "spark.sql.shuffle.partitions": "1",
            "spark.sql.session.timeZone": "UTC", "spark.sql.parquet.outputTimestampType": "TIMESTAMP_MICROS",
            "spark.sql.parquet.datetimeRebaseModeInWrite": "CORRECTED", "spark.sql.parquet.datetimeRebaseModeInRead": "EXCEPTION"}


def digests(rows: DataFrame, columns: list[str], filters: list[str]) -> dict[str, tuple[int, int]]:
    """The count and the checksum of the rows that pass each filter."""
    parts = [rows.where(text).selectExpr(f"{at} AS at", f"xxhash64({', '.join(columns)}) AS hash") for at, text in enumerate(filters)]
    found = functools.reduce(DataFrame.union, parts).groupBy("at").agg({"*": "count", "hash": "bit_xor"}).collect()
    return {filters[row["at"]]: (row["count(1)"], row["bit_xor(hash)"]) for row in found}


def compare(spark: SparkSession, folder: pathlib.Path, lake: str) -> int:
    """The number of filters that give other rows."""
    rows = spark.range(45_000).selectExpr(*COLUMNS)
    rows.write.parquet(str(folder / "given"))
    (folder / "job.toml").write_text(JOB)
    subprocess.run([lake, "submit", "--deploy-mode", "local", "job.toml"], cwd=folder, check=True)
    expected = digests(rows.selectExpr("*", "named_struct('x', rare) AS point"), rows.columns, FILES["t/nested/*.parquet"])
    failures = 0
    for path, filters in FILES.items():
        for is_vectorized in (True, False):
            spark.conf.set("spark.sql.parquet.enableVectorizedReader", is_vectorized)
            found = digests(spark.read.parquet(str(folder / path)), rows.columns, filters)
            wrong = [text for text in filters if found.get(text) != expected[text]]
            print(f"Spark {spark.version}, {path}, vectorized={is_vectorized}: {len(filters)} filters, wrong: {wrong}", flush=True)
            failures += len(wrong)
    return failures


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="lake-spark-reads-") as work:
        with SparkSession.builder.master("local[1]").config(map={**SETTINGS}).getOrCreate() as session:
            session.sparkContext.setLogLevel("ERROR")
            sys.exit(compare(session, pathlib.Path(work), sys.argv[1]) > 0)
