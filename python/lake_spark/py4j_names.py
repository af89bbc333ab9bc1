"""What programs import from py4j: its exceptions, which pyspark-client does not install, and `java_import`."""
from __future__ import annotations

import importlib.abc
import sys
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any


class Py4JError(Exception):
    """Stands for py4j's class where py4j is missing."""


class Py4JJavaError(Py4JError):
    """A failure that classic Spark reports as an exception of Java."""


class Py4JNetworkError(Py4JError):
    """Exists for `except` clauses."""


def install() -> None:
    """Makes the `java_import` of an installed py4j take our `_jvm`, too."""
    module: Any = importlib.import_module("py4j.java_gateway")
    original = module.java_import

    def import_into_any_view(jvm_view: Any, import_str: str) -> None:
        (original if isinstance(jvm_view, module.JVMView) else java_import)(jvm_view, import_str)

    module.java_import = import_into_any_view


def java_import(jvm_view: Any, import_str: str) -> None:
    jvm_view._imports.append(import_str)


def substitute_spec() -> ModuleSpec:
    return ModuleSpec("py4j", SubstituteLoader(), is_package=True)


class SubstituteLoader(importlib.abc.Loader):
    def exec_module(self, module: ModuleType) -> None:
        errors = {kind.__name__: kind for kind in (Py4JError, Py4JJavaError, Py4JNetworkError)}
        annotations = {name: type(name, (), {}) for name in ("JavaObject", "JavaClass", "JVMView")}
        publish("py4j.protocol", **errors)
        publish("py4j.java_gateway", java_import=java_import, **errors, **annotations)


def publish(module_name: str, **names: object) -> None:
    """Sets names in a module. One that is not loaded is created."""
    module = sys.modules.setdefault(module_name, ModuleType(module_name))
    vars(module).update(names)
    parent, _, child = module_name.rpartition(".")
    if parent:
        vars(sys.modules[parent]).setdefault(child, module)
