"""What the driver of a program permits it (`RunFile` in proto/src/pyspark.rs). Nothing here imports PySpark."""
from __future__ import annotations

import functools
import json
import os
import socket
import urllib.parse
from typing import Any

from lake_spark.settings import S3_SCHEMES

RUN_FILE_VARIABLE = "LAKE_RUN_FILE"


@functools.cache
def run_file() -> dict[str, Any]:
    """Empty without a driver."""
    if not (path := os.environ.get(RUN_FILE_VARIABLE)):
        return {}
    with open(path, encoding="utf-8") as file:
        return json.load(file)


def is_staged() -> bool:
    """Whether the commits of the program are published together."""
    return run_file().get("allowed_writes") is not None


def allows_write(scheme: str, authority: str, path: str) -> bool:
    """Whether the path is in a folder of `allow_writes`."""
    def parts(scheme: str, authority: str, path: str) -> list[str]:
        path = os.path.realpath(path) if scheme == "file" else path
        return ["s3" if scheme in S3_SCHEMES else scheme, authority, *filter(None, path.split("/"))]

    target = parts(scheme, authority, path)
    urls = (urllib.parse.urlsplit(name) for name in run_file().get("allowed_writes") or [] if "://" in name)
    folders = (parts(url.scheme, url.netloc, urllib.parse.unquote(url.path)) for url in urls)
    return any(target[:len(folder)] == folder for folder in folders)


@functools.cache
def announce_write() -> None:
    """Returns when the driver has recorded that the program cannot simply start again."""
    if port := run_file().get("first_write_port"):
        with socket.create_connection(("127.0.0.1", port)) as driver:
            if not driver.recv(1):
                raise OSError("the driver has not permitted the first write of the program: see its log")
