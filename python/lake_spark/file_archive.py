"""Packs the files of `--py-files` and `--files`, which the gateway sends to workers with each function."""
from __future__ import annotations

import os
import zipfile
from pathlib import Path

MAX_BYTES = 24 << 20


def write(folder: str, paths: dict[str, str], modules: list[str]) -> None:
    """If they are too large, the archive is empty, and functions run on the program's host."""
    files = {name / file.relative_to(path): file for name, path in paths.items() for file in (Path(path), *Path(path).rglob("*"))}
    archive = Path(folder, "files.zip.new")
    with zipfile.ZipFile(archive, "w", strict_timestamps=False) as members:
        members.comment = "\n".join(name for name in modules if not name.endswith(".py")).encode()
        readable = {name: file for name, file in files.items() if os.access(file, os.R_OK) and (file.is_file() or file.is_dir())}
        if sum(file.stat().st_size for file in readable.values()) <= MAX_BYTES:
            for name, file in readable.items():
                members.write(file, name)
    archive.replace(archive.with_suffix(""))
