"""What the pages of this suite show: jobs that succeed, fail and keep running, and a PySpark program with a stream."""
import dataclasses
import pathlib
import shutil

from lake_up import LakeUp

import processes

HOSTILE = "<img src=x onerror=harmed=1>"
HEAD = '[job]\nname = "{}"\nversion = 2\n{}\n[warehouse]\nroot = "warehouse"\n'
REPORT = HEAD.format("customer_report", '[schedule]\ncron = "0 5 * * *"') + '''
[[table]]
name = "gold.customer_value"
mode = "overwrite"
sql = """
SELECT s.country, sum(o.amount) AS revenue, count(DISTINCT o.customer_id) AS customers
FROM silver.orders o JOIN silver.stores s ON o.store_id = s.store_id
WHERE o.status <> 'cancelled'
GROUP BY s.country
"""
'''
MISSPELT = HEAD.format("invoices", "") + f'''
[[table]]
name = "gold.invoices"
mode = "overwrite"
sql = """
SELECT order_id, -- {HOSTILE}
       custmer_id
FROM silver.orders
"""
'''
WORDS = HEAD.format("words", "") + '''
[[table]]
name = "gold.words"
mode = "overwrite"
sql = "SELECT '{word}' AS word"
'''
PRICES = HEAD.format("prices", "") + '''
[[source]]
name = "landing"
format = "csv"
path = "prices.csv"
schema = { id = "int", price = "int" }
mode = "fail_fast"

[[table]]
name = "bronze.prices"
from = "landing"
mode = "overwrite"
'''
CLICKS = HEAD.format("clicks", 'trigger = "continuous"') + '''
[[source]]
name = "landing"
format = "json"
path = "clicks/"
incremental = true

[[table]]
name = "bronze.clicks"
from = "landing"
mode = "append"

[[table]]
name = "silver.clicks"
from = "stream(bronze.clicks)"
mode = "append"
'''
PROGRAM = f'''import sys
from pyspark.sql import SparkSession
spark, warehouse = SparkSession.builder.getOrCreate(), sys.argv[1]
orders = spark.read.format("delta").load(f"{{warehouse}}/silver/orders")
print("orders:", orders.count(), "{HOSTILE}", flush=True)
orders.groupBy("status").count().write.format("delta").save(f"{{warehouse}}/gold/by_status")
clicks = spark.readStream.format("delta").load(f"{{warehouse}}/bronze/clicks").writeStream.queryName("copy_clicks")
clicks.format("delta").option("checkpointLocation", f"{{warehouse}}/../checkpoint").start(f"{{warehouse}}/gold/clicks").awaitTermination()
'''


@dataclasses.dataclass(frozen=True)
class Runs:
    """The addresses of their pages."""

    report: str
    failed: str
    continuous: str
    program: str


def add_clicks(folder: pathlib.Path, count: int) -> None:
    landing = folder / "clicks"
    landing.mkdir(exist_ok=True)
    (folder / "next.json").write_text("".join(f'{{"page": {number % 7}}}\n' for number in range(count)))
    (folder / "next.json").rename(landing / f"{len(list(landing.iterdir()))}.json")


def submit_all(lake: LakeUp) -> Runs:
    folder = lake.folder
    shutil.copytree(processes.ROOT / "examples/retail", folder, dirs_exist_ok=True, ignore=shutil.ignore_patterns("warehouse"))
    for name, text in {"report.toml": REPORT, "invoices.toml": MISSPELT, "clicks.toml": CLICKS, "status.py": PROGRAM}.items():
        (folder / name).write_text(text)

    for _ in range(2):
        lake.submit("--full-refresh", "job.toml")
    report = lake.run("report.toml")
    lake.submit("--schedule", "report.toml")
    failed = lake.run("invoices.toml", exit_code=2)
    add_clicks(folder, 1200)
    continuous = lake.detached("clicks.toml")
    processes.wait_for("the first round", lambda: (folder / "warehouse/silver/clicks/_delta_log").exists())
    return Runs(report, failed, continuous, lake.detached("--deploy-mode", "cluster", "status.py", folder / "warehouse"))
