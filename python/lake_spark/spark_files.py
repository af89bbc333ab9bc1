"""`SparkFiles`. It is pickled by value into UDFs, with its paths, so this module imports nothing of the package."""
from __future__ import annotations

import os
import shutil
import tempfile


class SparkFiles:
    """Finds the files of `--files` and `addFile()`. Local ones stay where they are, and a folder is made only on demand."""

    _paths: dict[str, str] = {}
    _root: str | None = None

    @classmethod
    def get(cls, filename: str) -> str:
        name, *below = filename.split("/")
        return os.path.join(cls._paths[name], *below) if name in cls._paths else os.path.join(cls.getRootDirectory(), filename)

    @classmethod
    def getRootDirectory(cls) -> str:
        cls._root = cls._root or tempfile.mkdtemp(prefix="lake-spark-files-")
        for name, path in cls._paths.items():
            if not os.path.lexists(link := os.path.join(cls._root, name)):
                os.symlink(path, link)
        return cls._root

    @classmethod
    def _add(cls, name: str, path: str) -> None:
        cls._paths[name] = path
        if cls._root:
            cls.getRootDirectory()

    @classmethod
    def _clear(cls) -> None:
        if cls._root:
            shutil.rmtree(cls._root, ignore_errors=True)
        cls._paths, cls._root = {}, None
