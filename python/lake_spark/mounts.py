"""The places that `dbfs:` paths and mount points such as `/mnt/raw` stand for. Nothing here imports PySpark."""
from __future__ import annotations

import os
import posixpath
import re

SETTING = "spark.lake.mounts"
TABLE_SETTING = "spark.lake.mountTable"
DBFS = "dbfs:"

# Of the running context, by mount point. The root of DBFS has the empty one.
table: dict[str, str] = {}


def parse(written: str, warehouse: str) -> dict[str, str]:
    """The entries of the setting, and a root beside the warehouse unless it names one."""
    mounts = {}
    for entry in filter(None, map(str.strip, written.split(","))):
        point, _, target = (part.strip() for part in entry.partition("="))
        if not target or target.startswith(DBFS) or not point.startswith(("/", DBFS + "/")) and point != DBFS or point == "/":
            raise ValueError(f"{SETTING} has the entry '{entry}': expected entries such as /mnt/raw=s3a://raw or dbfs:=/data/dbfs")
        mounts["".join(f"/{part}" for part in point.removeprefix(DBFS).split("/") if part)] = normalize(target)
    if outer := next((point for point in mounts if point and is_within(normalize(warehouse), point)), None):
        raise ValueError(f"the warehouse {warehouse} is below the mount point {outer}: give it as a place in {mounts[outer]}")
    if "" not in mounts and (root := default_root(normalize(warehouse))):
        mounts[""] = root
    for target in mounts.values():
        if outer := next((point for point in mounts if point and is_within(target, point)), None):
            raise ValueError(f"{SETTING} leads to {target}, which is itself below the mount point {outer}: name another folder")
    return mounts


def normalize(location: str) -> str:
    if location.startswith("file:"):
        location = "/" + location.removeprefix("file:").lstrip("/")
    return location.rstrip("/") if "://" in location else os.path.abspath(location)


def default_root(warehouse: str) -> str | None:
    """None beside a whole bucket, and in the folder that a worker removes after the program."""
    temporary = os.environ.get("LAKE_DRIVER_FOLDER")
    if "/" not in warehouse.rpartition("://")[2] or (temporary and is_within(warehouse, os.path.realpath(temporary))):
        return None
    return posixpath.join(posixpath.dirname(warehouse), "dbfs")


def resolve(location: str) -> str:
    """The same rule as `resolve_mount` of the gateway."""
    path = location.removeprefix(DBFS)
    if not path.startswith("/"):
        return location
    path = re.sub("/+", "/", path)
    has_root = location.startswith(DBFS) and not (is_within(path, "/mnt") or is_within(path, "/Volumes"))
    point = max((point for point in table if (point or has_root) and is_within(path, point)), key=len, default=None)
    return location if point is None else table[point] + path.removeprefix(point)


def is_within(path: str, folder: str) -> bool:
    return f"{path}/".startswith(f"{folder}/")
