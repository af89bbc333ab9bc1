"""Checks the PySpark that was just imported, and loads its Connect client, which the other modules build on."""
from __future__ import annotations

import gc
import importlib
import os
import re
import sys


def install() -> None:
    version = getattr(sys.modules["pyspark"], "__version__", "without a version")
    if not [3, 5] <= [int(number) for number in re.findall(r"\d+", version)[:2]] < [5]:
        remedy = install_command("3.5.*" if version < "4" else "4.*")
        raise ImportError(f"Lake needs PySpark 3.5 or 4, and found PySpark {version}: run {remedy}")
    os.environ["SPARK_CONNECT_MODE_ENABLED"] = "1"
    # As in classic PySpark, hasattr(df, "x") checks that the column exists.
    os.environ.setdefault("PYSPARK_VALIDATE_COLUMN_NAME_LEGACY", "1")
    # gRPC would write a note on stderr whenever the program starts a process.
    os.environ.setdefault("GRPC_VERBOSITY", "ERROR")
    try:
        import_connect_client()
    except ImportError as error:
        raise ImportError(f"PySpark's Connect client cannot be loaded ({error}): run {install_command(version)}") from None
    importlib.import_module("lake_spark.classic").install()


def import_connect_client() -> None:
    was_collecting, was_interactive = gc.isenabled(), hasattr(sys, "ps1")
    # These imports make many objects and little garbage.
    gc.disable()
    # Without a prompt, PySpark takes `python -c` for a run of its doctests and exits.
    vars(sys).setdefault("ps1", "")
    try:
        importlib.import_module("pyspark.sql.connect.session")
    finally:
        if not was_interactive:
            del sys.ps1
        if was_collecting:
            # This moves them to the oldest generation without two collections. Left frozen, a program's open files might never be flushed.
            gc.freeze()
            gc.unfreeze()
            gc.enable()


def install_command(version: str) -> str:
    if version.startswith("3."):
        # It imports distutils, which newer Pythons have only through setuptools. It needs NumPy 1, which the newest PyArrow refuses.
        packages = f"'pyspark[connect]=={version}' 'pyarrow<21' 'pandas<3' setuptools"
    else:
        packages = f"'pyspark[connect]=={version}'" if "pyspark.core" in sys.modules else f"pyspark-client=={version}"
    return f"{sys.executable} -m pip install {packages}"
