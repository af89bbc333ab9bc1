"""Runs classic PySpark programs on Lake, without a JVM. `lake help pyspark` prints the manual.

With LAKE_SPARK=1 each start of Python imports this module, so it must import next to nothing itself.
"""
from __future__ import annotations

import os
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from importlib.machinery import ModuleSpec
    from types import ModuleType
    from typing import Any

__all__ = ["activate"]

# Modules of other packages, and the module of ours whose `install()` adapts each after it was imported.
ADAPTERS = {"pyspark": "lake_spark.requirements", "py4j": "lake_spark.py4j_names", "delta.tables": "lake_spark.delta_table",
            "pyspark.ml": "lake_spark.ml.adapter", "pyspark.mllib": "lake_spark.ml.mllib", "pyspark.testing": "lake_spark.testing"}
INSTALL_PYSPARK = f"{sys.executable} -m pip install 'pyspark[connect]>=3.5'"


def activate() -> None:
    """Makes PySpark use Lake in this process. Call it before names are imported from PySpark. A repeat does nothing."""
    if any(isinstance(finder, ImportHook) for finder in sys.meta_path):
        return
    sys.meta_path.insert(0, ImportHook())
    for name in [name for name in ADAPTERS if name in sys.modules]:
        adapt(name)
    if os.path.basename(getattr(sys, "argv", [""])[0]) == "find_spark_home.py":
        redirect_spark_submit()


class ImportHook:
    """Finds the modules of ADAPTERS where Python would, and has them adapted when they are loaded."""

    def __init__(self) -> None:
        # Other import hooks ask all finders too, and so come back here.
        self.searching: set[str] = set()

    def find_spec(self, name: str, path: Sequence[str] | None, target: ModuleType | None = None) -> ModuleSpec | None:
        if name not in ADAPTERS or name in self.searching:
            return None
        self.searching.add(name)
        try:
            specs = (finder.find_spec(name, path, target) for finder in sys.meta_path if hasattr(finder, "find_spec"))
            spec: Any = next(filter(None, specs), None)
        finally:
            self.searching.remove(name)
        if spec is not None and spec.loader is not None:
            spec.loader = AdaptingLoader(spec.loader)
        elif name == "pyspark":
            raise ModuleNotFoundError(f"No module named 'pyspark': install it with {INSTALL_PYSPARK}", name=name)
        elif name == "py4j":
            from lake_spark.py4j_names import substitute_spec
            return substitute_spec()
        return spec


class AdaptingLoader:
    """Wraps the loader of one module."""

    def __init__(self, loader: Any) -> None:
        self.loader = loader

    def __getattr__(self, name: str) -> Any:
        return getattr(self.loader, name)

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: Any) -> None:
        module.__loader__ = module.__spec__.loader = self.loader
        # Python 3.9 has no `exec_module` for ZIP files, in which Spark's distribution keeps PySpark.
        exec(self.loader.get_code(module.__name__), vars(module))
        adapt(module.__name__)


def adapt(name: str) -> None:
    __import__(ADAPTERS[name], fromlist=["install"]).install()


def redirect_spark_submit() -> None:
    """PySpark's own spark-submit asks Python for SPARK_HOME, and runs bin/spark-class there. Its other scripts stay Spark's."""
    home = os.path.join(os.path.dirname(__file__), "spark_home")
    try:
        with open(f"/proc/{os.getppid()}/cmdline", "rb") as file:
            caller = file.read().split(b"\0")[:2]
    except OSError:
        return
    if b"spark-submit" in map(os.path.basename, caller) and os.path.isdir(home):
        os.environ["SPARK_HOME"] = home
