"""What `lake check` knows to need a JVM: packages that wrap JAR files, statements that load them, and settings that name their classes."""
from __future__ import annotations

import re

NO_JVM = "it needs a JVM"
# By the name that a program imports.
PACKAGES = {"awsglue": "read and write with spark.read and df.write", "pydeequ": "use the expectations of a job.toml, DQX or pandera",
            "graphframes": "use joins, or a graph library of Python", "sparknlp": "call a model in a pandas_udf",
            "sedona": "use Shapely in a pandas_udf"}
# Settings with a list of classes, which Spark loads at its start.
CLASS_SETTINGS = ("spark.sql.extensions", "spark.extraListeners", "spark.plugins", "spark.sql.queryExecutionListeners",
                  "spark.hadoop.hive.metastore.client.factory.class")
BUILT_IN_CLASSES = ("io.delta.", "org.apache.iceberg.")
STATEMENTS = {"ADD JAR": re.compile(r"(^|;)\s*add\s+jars?\s", re.IGNORECASE),
              "a function that is a class of Java": re.compile(r"\bcreate\s[\w\s]*function\s+[^(\'\"]+\sas\s+[\'\"]", re.IGNORECASE)}


def package_remedy(package: str) -> str | None:
    return f"{NO_JVM}; {PACKAGES[package]}" if package in PACKAGES else None


def foreign_classes(key: str, value: str) -> list[str]:
    names = [name.strip() for name in value.split(",")] if key in CLASS_SETTINGS else []
    return [name for name in names if name and not name.startswith(BUILT_IN_CLASSES)]


def java_statements(sql: str) -> list[str]:
    return [what for what, pattern in STATEMENTS.items() if pattern.search(sql)]
