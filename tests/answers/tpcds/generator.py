"""The Python that makes the tables and queries of TPC-DS, and where the tables are kept."""
import pathlib

import processes
from needs import python_with

# The extension has to be that of DuckDB's version. Each version may have other data.
DUCKDB, SQLGLOT = "1.5.5", "30.30.0"
PACKAGES = [f"duckdb=={DUCKDB}", f"duckdb-extension-tpcds=={DUCKDB}", f"sqlglot=={SQLGLOT}"]
CACHE = processes.CACHE / "tpcds"
PYTHON = CACHE / f"python-{DUCKDB}-{SQLGLOT}" / "bin/python"


def install() -> None:
    python_with(PYTHON, ["duckdb", "duckdb_extension_tpcds", "sqlglot"], PACKAGES)


def folder(scale: float) -> pathlib.Path:
    return CACHE / f"data-{DUCKDB}" / f"sf{scale:g}"
