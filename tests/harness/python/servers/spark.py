"""Apache Spark with Delta Lake, in the process of a program."""
import dataclasses
import os
import pathlib
import sys
from collections.abc import Sequence

from needs import OLDER_PYTHON, java_17, java_homes, need, python_with
from processes import CACHE

from .install import from_maven

SETTINGS = {
    "sql.extensions": "io.delta.sql.DeltaSparkSessionExtension",
    "sql.catalog.spark_catalog": "org.apache.spark.sql.delta.catalog.DeltaCatalog",
    "driver.host": "127.0.0.1", "driver.bindAddress": "127.0.0.1", "ui.enabled": "false", "ui.showConsoleProgress": "false",
}
# These only save time on tiny data.
FOR_TINY_DATA = {
    "sql.shuffle.partitions": "1", "databricks.delta.snapshotPartitions": "1", "sql.ui.explainMode": "simple",
    "sql.artifact.isolation.enabled": "false", "sql.codegen.cache.maxEntries": "2000",
}


@dataclasses.dataclass(frozen=True)
class Release:
    spark: str
    delta: str
    delta_artifact: str
    packages: tuple[str, ...]
    base_python: str = sys.executable

    def python(self) -> pathlib.Path:
        python = CACHE / f"twins-{self.spark}/bin/python"
        packages = ["--no-compile", f"pyspark[connect]=={self.spark}", "pandas<3", *self.packages]
        python_with(python, ["pyspark", "grpc", "pandas"], packages, self.base_python)
        return python


RELEASES = {3: Release("3.5.10", "3.3.3", "delta-spark_2.12", ("pyarrow<21", "numpy<2", "setuptools"), OLDER_PYTHON),
            4: Release("4.2.0", "4.4.1", "delta-spark_4.2_2.13", ("pyarrow",))}


def spark_environment(major: int, jars: Sequence[pathlib.Path] = (), is_timed: bool = False) -> dict[str, str]:
    """With these variables, the Python of the release runs a program on Spark. `jars` are further folders of its class path."""
    need(["java", "mvn"])
    release = RELEASES[major]
    delta = from_maven(f"delta-{release.delta}", f"io.delta:{release.delta_artifact}:{release.delta}",
                       options=["-DincludeGroupIds=io.delta,io.unitycatalog"])
    settings = (SETTINGS if is_timed else SETTINGS | FOR_TINY_DATA).items()
    java = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:ReservedCodeCacheSize=256m"
    resources = "--master local[2] --driver-memory 4g" if is_timed else f"--master local[1] --driver-java-options '{java}'"
    path = ":".join(f"{folder}/*" for folder in [delta, *jars])
    arguments = [resources, f"--driver-class-path '{path}'", *(f"--conf spark.{key}={value}" for key, value in settings), "pyspark-shell"]
    return {"PYSPARK_SUBMIT_ARGS": " ".join(arguments), "PYSPARK_PYTHON": str(release.python()), "SPARK_LOCAL_IP": "127.0.0.1",
            "JAVA_HOME": str(java_home())}


def java_home() -> pathlib.Path:
    """Of the Java whose digits Lake prints."""
    version = os.environ.get("LAKE_JAVA_VERSION")
    if not version:
        return java_17()
    homes = java_homes(version)
    if not homes:
        sys.exit(f"/usr/lib/jvm has no Java {version}: install it, or unset LAKE_JAVA_VERSION")
    return homes[0]
