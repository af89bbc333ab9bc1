"""Does what lake_spark.pth does, for the child processes of a submitted program in a Python that lacks the wheel."""
import importlib.machinery
import importlib.util
import os
import sys

sys.path[:] = [entry for entry in sys.path if entry != os.path.dirname(__file__)]
if os.environ.get("LAKE_SPARK") == "1" and importlib.util.find_spec("lake_spark"):
    importlib.import_module("lake_spark").activate()

# This file hides the one of the installation, which must still run.
spec = importlib.machinery.PathFinder.find_spec("sitecustomize")
if spec is not None and spec.loader is not None:
    sys.modules["sitecustomize"] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(sys.modules["sitecustomize"])
