"""Reads and writes the tables of test_twins.py by JDBC, and prints what it sees as JSON. It runs on Spark and on Lake alike."""
import json
import os
import sys
from collections.abc import Callable
from typing import Any

from pyspark.sql import DataFrame, SparkSession

url, prefix, cases = sys.argv[1], sys.argv[2], json.loads(sys.argv[3])
spark = SparkSession.builder.getOrCreate()
account = {"user": "ann", "password": os.environ["MYSQL_PWD"], "driver": "com.mysql.cj.jdbc.Driver"}
seen: dict[str, Any] = {}


def observe(name: str, action: Callable[[], Any]) -> None:
    try:
        seen[name] = action()
    except Exception as error:
        print(name, str(error)[:300], file=sys.stderr)
        seen[name] = "error"


def read(table: str, parameters: str = "", **options: str) -> DataFrame:
    return spark.read.jdbc(url + parameters, table, properties=account | options)


def rows(frame: DataFrame) -> list[Any]:
    """Timestamps are instants, so that the two hours of a night in autumn differ."""
    shown = {"binary": "hex({})", "timestamp": "string(unix_micros({}))"}
    columns = [shown.get(kind, "string({})").format(f"`{name}`") for name, kind in frame.dtypes]
    return [frame.dtypes, sorted(repr(tuple(row)) for row in frame.selectExpr(*columns).collect())]


for name, table, parameters, condition in cases:
    observe(name, lambda: rows(read(table, parameters).where(condition)))
observe("ntz", lambda: rows(read("times", preferTimestampNTZ="true")))
observe("count", lambda: read("people").count())
observe("ranges", lambda: rows(read("people", partitionColumn="id", lowerBound="2", upperBound="4", numPartitions="3")))
observe("predicates", lambda: rows(spark.read.jdbc(url, "people", predicates=["id < 3", "id = 5"], properties=account)))
observe("query", lambda: rows(spark.read.format("jdbc").options(url=url, query="SELECT name FROM people WHERE id > 4", **account).load()))

frame = spark.sql(r"""SELECT * FROM VALUES
    (true, 1Y, 1S, 1, 1L, 0.1F, 0.1D, -0.05, 'it\'s \\ "😀"\n', x'00ff', DATE'1000-01-01', TIMESTAMP'2024-07-01 00:00:00.25',
     TIMESTAMP_NTZ'2024-01-01 00:00:00.25'),
    (NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL) AS t(a, b, c, d, e, f, g, h, i, j, k, l, `m n`)""")
for step, (table, mode, parameters, options) in enumerate([
    ("all", "error", "", {}), ("all", "error", "", {}), ("all", "append", "", {}), ("all", "ignore", "", {}),
    ("zoned", "append", "?serverTimezone=UTC", {}), ("zoned", "overwrite", "?serverTimezone=UTC", {"truncate": "true"}),
    ("typed", "overwrite", "", {}), ("typed", "overwrite", "", {"createTableColumnTypes": "i VARCHAR(20), h DECIMAL(9,1)"}),
]):
    observe(f"write {step}", lambda: frame.write.jdbc(url + parameters, f"{prefix}_{table}", mode, account | options))
for mode in ["append", "overwrite"]:
    observe(mode, lambda: spark.sql("SELECT 'x' AS NAME").write.jdbc(url, f"{prefix}_counted", mode, account | {"truncate": "true"}))
observe("too long", lambda: spark.sql("SELECT 'xxxx' AS name").write.jdbc(url, f"{prefix}_counted", "append", account))
observe("array", lambda: spark.sql("SELECT array(1) AS a").write.jdbc(url, "refused", "append", account))
observe("nan", lambda: spark.sql("SELECT double('nan') AS g").write.jdbc(url, f"{prefix}_all", "append", account))
print(json.dumps(seen))
