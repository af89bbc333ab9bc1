"""What a program brings along: archives, requirements, and modules from a store. Only files of a store need PySpark here."""
from __future__ import annotations

import atexit
import importlib
import json
import os
import shutil
import tempfile
import urllib.parse
from pathlib import Path
from typing import Any

from lake_spark import activate, run, settings

ARCHIVES = "spark.archives"
REQUIREMENTS = "spark.lake.requirements"
PY_FILES = "spark.submit.pyFiles"
PYTHON_SETTINGS = ("spark.pyspark.python", "spark.executorEnv.PYSPARK_PYTHON", "spark.pyspark.driver.python")
PYTHON_VARIABLES = ("PYSPARK_PYTHON", "PYSPARK_DRIVER_PYTHON")
# Says that the program runs in its environment: the folders of its archives, and what a worker needs to find the same Python.
PREPARED = "spark.lake.preparedPackages"


def enter_environment(arguments: list[str]) -> None:
    """Replaces this process by the Python of the program's environment, if it has one."""
    launch = settings.launch_settings()
    if PREPARED in launch or not (launch.get(ARCHIVES) or launch.get(REQUIREMENTS)):
        return
    from lake_spark import environments

    python, spec, folders = None, None, {}
    archive_name, _, python_inside = packed_python(launch).partition("/")
    for entry in settings.split_list(launch.get(ARCHIVES)):
        name, unpacked, found = unpack_archive(entry, launch)
        folders[name] = unpacked
        link_on_worker(name, unpacked)
        if name == archive_name:
            python, spec = os.path.join(folders[name], python_inside), {**found, "python": python_inside, "name": name}
    if archive_name and not python and not os.path.exists(f"{archive_name}/{python_inside}"):
        raise environments.PackageError(f"the Python {archive_name}/{python_inside} is in no archive: write FILE#{archive_name}")
    if path := launch.get(REQUIREMENTS):
        if python:
            raise environments.PackageError(f"the program has requirements and the Python of the archive {archive_name}: leave one out")
        with open(path, encoding="utf-8-sig") as file:
            folder, _ = environments.build(owner(), file.read(), "", "")
        python, spec = str(folder / "bin/python"), {"owner": owner(), "built": str(folder)}
    os.environ["LAKE_SPARK_CONF"] = json.dumps({**launch, PREPARED: json.dumps({"folders": folders, "spec": spec})})
    if python:
        if not os.access(python, os.X_OK):
            raise environments.PackageError(f"the archive has no {python_inside} that runs on this host: correct its path, or pack it again")
        os.environ["PATH"] = os.pathsep.join([os.path.dirname(python), *os.get_exec_path()])
        os.execv(python, [python, "-m", "lake_spark", *arguments])


def packed_python(chosen: dict[str, str]) -> str:
    """The first relative path that names a Python, which with archives means one inside them. Empty without one."""
    named = [*map(chosen.get, PYTHON_SETTINGS), *map(os.environ.get, PYTHON_VARIABLES)]
    paths = [os.path.normpath(path) for path in named if path and "/" in path and not path.startswith(("/", "../"))]
    return paths[0] if paths and chosen.get(ARCHIVES) else ""


def unpack_archive(entry: str, store_settings: dict[str, str]) -> tuple[str, str, dict[str, Any]]:
    """The name and the folder of `location#name`, and how another host knows it."""
    from lake_spark import environments

    location, _, alias = entry.partition("#")
    name = alias or os.path.basename(location)
    if "/" in name or name in ("", ".", ".."):
        raise environments.PackageError(f"'{name}' cannot be the name of an archive: use one without a folder")
    if path := settings.local_path(location):
        digest, open_archive = environments.digest_file(path), lambda: open(path, "rb")
    else:
        store, key = find_in_store(location, store_settings)
        found = store.get_file_info(key)
        digest, open_archive = f"{location} {found.size} {found.mtime_ns}", lambda: store.open_input_file(key)
    folder = environments.unpack_cached(owner(), digest, open_archive)
    return name, str(folder), {"owner": owner(), "digest": digest, "path": path or ""}


def fetch_modules() -> list[str]:
    """The local paths of `--py-files`. Those of a store are copied, because the program imports them before it has a session."""
    launch, paths = settings.launch_settings(), []
    for entry in settings.split_list(launch.get(PY_FILES)):
        if not (path := settings.local_path(entry)) and not entry.startswith(("http://", "https://")):
            folder = tempfile.mkdtemp(dir=os.environ.get("SPARK_LOCAL_DIRS", "").partition(",")[0] or None)
            atexit.register(remove_unless_forked, folder, os.getpid())
            store, key = find_in_store(entry, launch)
            with store.open_input_file(key) as source, open(path := os.path.join(folder, os.path.basename(key)), "wb") as copy:
                shutil.copyfileobj(source, copy)
            launch[PY_FILES] = launch[PY_FILES].replace(entry, path)
            os.environ["LAKE_SPARK_CONF"] = json.dumps(launch)
        paths += [path] if path else []
    return paths


def remove_unless_forked(folder: str, process_id: int) -> None:
    if os.getpid() == process_id:
        shutil.rmtree(folder, ignore_errors=True)


def worker_script(spec: dict[str, Any]) -> str:
    """A program that prints the Python in which a worker runs the functions."""
    if folder := spec.get("built"):
        spec = {**spec, "requirements": Path(folder, "requirements.txt").read_text("utf-8"), "frozen": Path(f"{folder}.ready").read_text("utf-8")}
    return f"{Path(__file__).with_name('environments.py').read_text('utf-8')}\n\nprint(find_interpreter({spec!r}))\n"


def check_prepared(chosen: dict[str, str]) -> dict[str, Any]:
    """What `enter_environment` has done for a session with these settings."""
    launch = settings.launch_settings()
    prepared: dict[str, Any] = json.loads(launch.get(PREPARED, '{"folders": {}, "spec": null}'))
    if chosen.get(REQUIREMENTS) and (PREPARED not in launch or chosen[REQUIREMENTS] != launch.get(REQUIREMENTS)):
        raise ValueError(f"{REQUIREMENTS} comes too late, because Python has started: give it to lake submit with --conf")
    folder = packed_python(chosen).partition("/")[0]
    names = (entry.replace("#", "/").rpartition("/")[2] for entry in settings.split_list(chosen.get(ARCHIVES)))
    if folder in names and folder != (prepared["spec"] or {}).get("name"):
        raise ValueError(f"the Python of the archive {folder} comes too late: give --archives and PYSPARK_PYTHON to lake submit")
    return prepared


def find_in_store(location: str, store_settings: dict[str, str]) -> tuple[Any, str]:
    activate()
    importlib.import_module("pyspark")
    from lake_spark import stores

    url = urllib.parse.urlsplit(location)
    store = stores.connect({**settings.site_settings(), **store_settings}, url.scheme, url.netloc)
    return store, url.netloc.partition("@")[0] + url.path


def link_on_worker(name: str, folder: str) -> None:
    """As in Spark, an archive is a folder of the temporary working directory."""
    if os.environ.get("LAKE_DRIVER_FOLDER") and not os.path.isdir(name):
        if os.path.islink(name):
            os.unlink(name)
        os.symlink(folder, name)


def owner() -> str:
    return str(run.run_file().get("owner") or os.environ.get("USER") or os.getuid())
