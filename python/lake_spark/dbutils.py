"""`dbutils` of Databricks: widgets, files, secrets and other notebooks."""
from __future__ import annotations

import contextlib
import os
import re
import time
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any, NamedTuple, NoReturn

from pyspark.errors import IllegalArgumentException

from lake_spark.errors import JavaError, Substitute
from lake_spark.hadoop import Configuration, FileSystem, FileUtil
from lake_spark.hadoop_path import Path


class DBUtils(Substitute):
    _remedy = "dbutils has widgets, fs, secrets and notebook"

    def __init__(self, spark: Any, widgets: dict[str, str], run_child: Callable[[str, dict[str, str]], str | None]) -> None:
        self.widgets, self.secrets, self.notebook = Widgets(widgets), Secrets(), Notebooks(run_child)
        self.fs = Files(spark._jsc.hadoopConfiguration())
        # A restart follows %pip, which installs nothing here.
        self.library = SimpleNamespace(restartPython=lambda: None)


class Widgets(Substitute):
    """`values` begins with the arguments of the program, which outlast the removal of their widgets."""

    _remedy = "use text() and get()"

    def __init__(self, values: dict[str, str]) -> None:
        self._values, self._arguments = values, set(values)

    def text(self, name: str, defaultValue: str, *_: Any, **__: Any) -> None:
        self._values.setdefault(name, defaultValue)

    dropdown = combobox = multiselect = text

    def get(self, name: str) -> str:
        if name not in self._values:
            raise JavaError("com.databricks.dbutils_v1.InputWidgetNotDefined", f"the widget {name} has no value: pass --{name} VALUE")
        return self._values[name]

    def getArgument(self, name: str, defaultValue: str | None = None) -> str:
        return self.get(name) if defaultValue is None else self._values.get(name, defaultValue)

    def getAll(self) -> dict[str, str]:
        return dict(self._values)

    def remove(self, name: str) -> None:
        if name not in self._arguments:
            self._values.pop(name, None)

    def removeAll(self) -> None:
        for name in list(self._values):
            self.remove(name)


class Secrets(Substitute):
    _remedy = "use get()"

    def get(self, scope: str, key: str) -> str:
        variable = re.sub(r"\W", "_", f"{scope}_{key}").upper()
        if variable not in os.environ:
            raise IllegalArgumentException(f"the secret {key} of the scope {scope} does not exist: set the variable {variable}")
        return os.environ[variable]


class NotebookExit(BaseException):
    """Carries the value of `dbutils.notebook.exit()`."""


class Notebooks(Substitute):
    _remedy = "pass what the notebook needs as a widget"

    def __init__(self, run_child: Callable[[str, dict[str, str]], str | None]) -> None:
        self._run_child = run_child

    def exit(self, value: object) -> NoReturn:
        raise NotebookExit(value)

    def run(self, path: str, timeout_seconds: int = 0, arguments: dict[str, Any] | None = None) -> str | None:
        """The notebook runs in this process, so it cannot be stopped: a late one fails when it has ended."""
        started = time.monotonic()
        result = self._run_child(path, {name: str(value) for name, value in (arguments or {}).items()})
        if 0 < timeout_seconds < time.monotonic() - started:
            raise JavaError("com.databricks.WorkflowException", f"the notebook {path} took more than {timeout_seconds} s")
        return result


class FileInfo(NamedTuple):
    path: str
    name: str
    size: int
    modificationTime: int

    def isDir(self) -> bool:
        return self.name.endswith("/")

    def isFile(self) -> bool:
        return not self.isDir()


class Files(Substitute):
    _remedy = "name mounts in spark.lake.mounts, or use local paths, s3a://, abfss:// or gs://"

    def __init__(self, configuration: Configuration) -> None:
        self._configuration = configuration

    def ls(self, dir: str) -> list[FileInfo]:
        files = []
        for entry in self._system(dir).listStatus(Path(dir)):
            path, slash = entry.getPath(), "/" if entry.isDirectory() else ""
            files.append(FileInfo(f"{path}{slash}", path.getName() + slash, entry.getLen(), entry.getModificationTime()))
        return files

    def mkdirs(self, dir: str) -> bool:
        return self._system(dir).mkdirs(Path(dir))

    def rm(self, dir: str, recurse: bool = False) -> bool:
        return self._system(dir).delete(Path(dir), recurse)

    def cp(self, source: str, dest: str, recurse: bool = False) -> bool:
        system = self._system(source)
        if not system.isDirectory(Path(source)):
            if dest.endswith("/"):
                self.mkdirs(dest)
            return FileUtil.copy(system, Path(source), self._system(dest), Path(dest), False)
        if not recurse:
            raise IllegalArgumentException(f"{source} is a folder: pass recurse=True")
        system._copy(Path(source), self._system(dest), Path(dest), overwrite=True)
        return True

    def mv(self, source: str, dest: str, recurse: bool = False) -> bool:
        return self.cp(source, dest, recurse) and self.rm(source, recurse)

    def put(self, file: str, contents: str, overwrite: bool = False) -> bool:
        with contextlib.closing(self._system(file).create(Path(file), overwrite)) as stream:
            stream.write(contents.encode())
        return True

    def head(self, file: str, max_bytes: int = 65536) -> str:
        with self._system(file)._read(Path(file), None) as stream:
            return stream.read(max_bytes).decode(errors="replace")

    def _system(self, location: str) -> FileSystem:
        return self._configuration.file_system(Path(location))
