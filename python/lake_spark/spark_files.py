"""`SparkFiles`. It is pickled by value into UDFs, with its paths, so this module imports nothing of the package."""
from __future__ import annotations

import contextlib
import os


class SparkFiles:
    """Finds the files of `--files` and `addFile()`. Local ones stay where they are, and a folder is made only on demand."""

    _paths: dict[str, str] = {}
    # Inside the gateway's folder.
    _root: str | None = None

    @classmethod
    def get(cls, filename: str) -> str:
        name, *below = filename.split("/")
        if unpacked := os.environ.get("LAKE_SPARK_FILES"):
            return os.path.join(unpacked, filename)
        return os.path.join(cls._paths[name], *below) if name in cls._paths else os.path.join(cls.getRootDirectory(), filename)

    @classmethod
    def getRootDirectory(cls) -> str:
        if unpacked := os.environ.get("LAKE_SPARK_FILES"):
            return unpacked
        if cls._root is None:
            raise RuntimeError("SparkFiles needs a running SparkContext: call getOrCreate() first")
        with contextlib.suppress(FileExistsError):
            os.mkdir(cls._root)
        for name, path in cls._paths.items():
            with contextlib.suppress(FileExistsError):
                os.symlink(path, os.path.join(cls._root, name))
        return cls._root

    @classmethod
    def _add(cls, name: str, path: str) -> None:
        cls._paths[name] = path
        if cls._root and os.path.isdir(cls._root):
            cls.getRootDirectory()

    @classmethod
    def _clear(cls) -> None:
        cls._paths, cls._root = {}, None
