"""The wheel of python/: the package `lake-jobs`, which is Python alone and needs no program to be made."""
import base64
import hashlib
import pathlib
import stat
import time
import tomllib
import zipfile
from typing import Any

from release import LICENSE, ROOT, notices
from wheel import YEAR_1980

SOURCES = ROOT / "python"
TAG = "py3-none-any"


def make(moment: int, folder: pathlib.Path) -> pathlib.Path:
    """Writes the wheel into `folder`, as python/pyproject.toml describes it. Its files are of `moment`."""
    settings = tomllib.loads((SOURCES / "pyproject.toml").read_text())
    project = settings["project"]
    stem = f"{project['name'].replace('-', '_')}-{project['version']}"
    files: dict[str, bytes] = {}
    for package in settings["tool"]["setuptools"]["packages"]:
        for path in sorted((SOURCES / package.replace(".", "/")).glob("*.py")):
            files[path.relative_to(SOURCES).as_posix()] = path.read_bytes()
    about = f"{stem}.dist-info"
    files |= notices(about)
    files[f"{about}/METADATA"] = metadata(project).encode()
    files[f"{about}/WHEEL"] = f"Wheel-Version: 1.0\nGenerator: lake-scripts-package\nRoot-Is-Purelib: true\nTag: {TAG}\n".encode()
    record = [f"{name},sha256={digest(content)},{len(content)}\n" for name, content in files.items()]
    files[f"{about}/RECORD"] = "".join([*record, f"{about}/RECORD,,\n"]).encode()
    wheel = folder / f"{stem}-{TAG}.whl"
    with zipfile.ZipFile(wheel, "w") as archive:
        for name, content in files.items():
            entry = zipfile.ZipInfo(name, time.gmtime(max(moment, YEAR_1980))[:6])
            entry.create_system = 3
            entry.external_attr = (stat.S_IFREG | 0o644) << 16
            archive.writestr(entry, content, zipfile.ZIP_DEFLATED)
    return wheel


def metadata(project: dict[str, Any]) -> str:
    lines = ["Metadata-Version: 2.1", f"Name: {project['name']}", f"Version: {project['version']}",
             f"Summary: {project['description']}", f"License: {LICENSE}", f"Requires-Python: {project['requires-python']}"]
    lines += [f"Requires-Dist: {needed}" for needed in project.get("dependencies", [])]
    for extra, packages in project.get("optional-dependencies", {}).items():
        lines += [f"Provides-Extra: {extra}", *(f'Requires-Dist: {needed}; extra == "{extra}"' for needed in packages)]
    return "".join(f"{line}\n" for line in lines)


def digest(content: bytes) -> str:
    return base64.urlsafe_b64encode(hashlib.sha256(content).digest()).decode().rstrip("=")
