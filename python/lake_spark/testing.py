"""`assertDataFrameEqual` imports a module that ends the process unless it finds Spark's JAR files, which it does not use. Edge."""
import os

from pyspark import find_spark_home

from lake_spark.py4j_names import publish


def install() -> None:
    home = os.environ.get("SPARK_HOME", os.path.dirname(find_spark_home.__file__))
    for module in ("pyspark.find_spark_home", "pyspark.sql.utils"):
        publish(module, _find_spark_home=lambda: home)
