"""Installs Spark with Delta, and runs observe.py on it or on Lake."""
import dataclasses
import json
import os
import pathlib
import subprocess
import sys
import tempfile
from typing import Any

from needs import need, need_programs, prepare_test_python, python_with
from processes import BIN, CACHE, ROOT
from servers.install import from_maven

OBSERVE = pathlib.Path(__file__).with_name("observe.py")
SPARK_SETTINGS = {
    "sql.extensions": "io.delta.sql.DeltaSparkSessionExtension",
    "sql.catalog.spark_catalog": "org.apache.spark.sql.delta.catalog.DeltaCatalog",
    "driver.host": "127.0.0.1", "driver.bindAddress": "127.0.0.1", "ui.enabled": "false", "ui.showConsoleProgress": "false",
    # These only save time on tiny data.
    "sql.shuffle.partitions": "1", "databricks.delta.snapshotPartitions": "1", "sql.ui.explainMode": "simple",
    "sql.artifact.isolation.enabled": "false", "sql.codegen.cache.maxEntries": "2000",
}


@dataclasses.dataclass(frozen=True)
class Release:
    spark: str
    delta: str
    delta_artifact: str
    packages: tuple[str, ...]

    def python(self) -> pathlib.Path:
        python = CACHE / f"twins-{self.spark}/bin/python"
        python_with(python, ["pyspark", "grpc", "pandas"], ["--no-compile", f"pyspark[connect]=={self.spark}", "pandas<3", *self.packages])
        return python


RELEASES = {3: Release("3.5.10", "3.3.3", "delta-spark_2.12", ("pyarrow<21", "numpy<2", "setuptools")),
            4: Release("4.2.0", "4.4.1", "delta-spark_4.2_2.13", ("pyarrow",))}


def on_spark(major: int, cases: list[dict[str, Any]]) -> list[dict[str, Any]]:
    need(["java", "mvn"])
    release = RELEASES[major]
    python = release.python()
    delta = from_maven(f"delta-{release.delta}", f"io.delta:{release.delta_artifact}:{release.delta}",
                       options=["-DincludeGroupIds=io.delta,io.unitycatalog"])
    settings = " ".join(f"--conf spark.{key}={value}" for key, value in SPARK_SETTINGS.items())
    java = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:ReservedCodeCacheSize=256m"
    arguments = f"--master local[1] --driver-class-path '{delta}/*' --driver-java-options '{java}' {settings} pyspark-shell"
    return observe([python, OBSERVE], cases, PYSPARK_SUBMIT_ARGS=arguments, PYSPARK_PYTHON=str(python), SPARK_LOCAL_IP="127.0.0.1")


def on_lake(major: int, cases: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Version 4 takes the client of the other suites, which is a tenth of the download."""
    need_programs(BIN, ["lake"])
    prepare_test_python()
    python = RELEASES[3].python() if major == 3 else os.environ.get("LAKE_TEST_PYTHON", CACHE / "python/bin/python")
    return observe([python, "-m", "lake_spark", OBSERVE], cases, PYTHONPATH=str(ROOT / "python"), LAKE_EXECUTABLE=str(BIN / "lake"))


def observe(command: list[Any], cases: list[dict[str, Any]], **variables: str) -> list[dict[str, Any]]:
    inherited = {name: value for name, value in os.environ.items() if not name.startswith(("SPARK_", "PYSPARK_", "LAKE_SPARK"))}
    with tempfile.TemporaryDirectory(prefix="lake-twins-") as work:
        folder = pathlib.Path(work)
        (folder / "cases").write_text("".join(json.dumps(case) + "\n" for case in cases))
        with open(folder / "log", "w") as log:
            result = subprocess.run([*command, "cases", "answers"], cwd=folder, env={**inherited, **variables, "TZ": "UTC"},
                                    stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        if result.returncode != 0:
            sys.exit((folder / "log").read_text(errors="replace")[-3000:])
        return [json.loads(line) for line in (folder / "answers").read_text().splitlines()]
