"""The section pyspark: programs from their submission to their exit, beside the import of PySpark and beside job.toml."""
import argparse
import os
import pathlib
import shutil
import statistics
import subprocess
import sys
import time
from typing import Any

import processes
from processes import ROOT, Cluster, run

JOB = ROOT / "bench/medallion.toml"
ONE_ROW = """from pyspark.sql import SparkSession
SparkSession.builder.getOrCreate().range(1).write.format("delta").mode("append").save("one-row")
"""
SHORT_RUNS = 9


def programs(arguments: argparse.Namespace, scratch: pathlib.Path, python: pathlib.Path, csv: pathlib.Path) -> dict[str, Any]:
    """`python` has Spark's client, and `csv` the files of the section medallion."""
    runs: dict[str, list[float]] = {}
    submit = [processes.BIN / "lake", "submit", "--master"]

    def measure(name: str, command: list[Any]) -> None:
        started = time.monotonic()
        run(command, cwd=scratch, env={**os.environ, "PYSPARK_PYTHON": str(python)}, stdout=subprocess.DEVNULL)
        runs.setdefault(name, []).append(time.monotonic() - started)

    (scratch / "one_row.py").write_text(ONE_ROW)
    # Under `python -c`, the import of the client looks for an installation of Spark.
    (scratch / "import_sql.py").write_text("import pyspark.sql")
    (scratch / "import_client.py").write_text("import pyspark.sql.connect.session")
    # The first run builds the environment, and the median leaves it out.
    (scratch / "requirements.txt").write_text("--no-index\n")
    os.environ["LAKE_ENVIRONMENTS"] = str(scratch / "environments")
    for _ in range(SHORT_RUNS):
        measure("import", [python, "import_sql.py"])
        measure("import_client", [python, "import_client.py"])
        measure("one_row", [*submit, "local[2]", "one_row.py"])
        measure("known_environment", [*submit, "local[2]", "--conf", "spark.lake.requirements=requirements.txt", "one_row.py"])
    with Cluster(scratch / "cluster") as cluster:
        for number in range(arguments.runs):
            of_job, out = scratch / f"job-{number}", scratch / f"program-{number}"
            runs.setdefault("job", []).append(cluster.submit(JOB, "--param", f"csv={csv}", "--conf", f"warehouse.root={of_job}"))
            for name, publish in sorted({"program": "each", "together": "together"}.items(), reverse=number % 2 == 1):
                options = ["--publish", publish, "--conf", f"spark.sql.warehouse.dir={out}"]
                measure(name, [*submit, cluster.url, *options, JOB.with_name("medallion_program.py"), JOB, csv, out])
                if gold_rows(of_job) != gold_rows(out):
                    sys.exit("the program and the job have written different gold tables")
                shutil.rmtree(out)
            shutil.rmtree(of_job)
    medians = {f"{name}_s": statistics.median(seconds) for name, seconds in runs.items()}
    return {"what": f"PySpark programs: one row, and CSV to bronze, silver, gold at SF{arguments.scale:g}", **medians,
            "ratio_to_job": medians["program_s"] / medians["job_s"], "together_ratio": medians["together_s"] / medians["program_s"],
            "runs": runs}


def gold_rows(warehouse: pathlib.Path) -> list[str]:
    queries = [f"SELECT * FROM gold.{table} ORDER BY 1, 2" for table in ["revenue_by_day", "revenue_by_mode"]]
    shell = [processes.BIN / "lake", "sql", "--warehouse", warehouse, "--output", "csv"]
    return [run([*shell, query], capture_output=True).stdout for query in queries]
