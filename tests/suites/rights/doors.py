"""A gateway with the users root and ann, and its clients."""
import http.cookiejar
import pathlib
import subprocess
import urllib.parse
import urllib.request
from collections.abc import Callable
from typing import Any

import psycopg
from project import PROGRAMS
from pyspark.sql.connect.session import SparkSession

import processes

PASSWORD = "right"


def write_users(folder: pathlib.Path) -> pathlib.Path:
    lines = [subprocess.run([str(PROGRAMS / "lake"), "gateway", "user", *words], input=f"{PASSWORD}\n", text=True,
                            capture_output=True, check=True).stdout for words in (["root", "--admin"], ["ann"])]
    (folder / "users").write_text("".join(lines))
    return folder / "users"


def start(folder: pathlib.Path, *options: object) -> processes.Gateway:
    """Over the folder `warehouse` in `folder`."""
    (folder / "warehouse").mkdir(parents=True, exist_ok=True)
    return processes.Gateway(folder, folder / "warehouse", "--users", write_users(folder), *options, programs=PROGRAMS)


def postgres(gateway: processes.Gateway, user: str, password: str = PASSWORD) -> psycopg.Connection[Any]:
    return psycopg.connect(f"postgresql://{user}:{password}@{gateway.ports['postgres']}/lake", autocommit=True)


def spark(gateway: processes.Gateway, user: str, password: str = PASSWORD) -> SparkSession:
    # To any other name the client sends a token only with TLS.
    port = gateway.ports["connect"].rpartition(":")[2]
    session = SparkSession.builder.remote(f"sc://localhost:{port}/;token={user}:{password}").create()
    # Or it would try for minutes to say goodbye to a gateway that has ended.
    session.client.set_retry_policies([])
    # Functions and columns ask this session, which would stay the first one of the process.
    SparkSession._default_session = SparkSession._active_session.session = session
    return session


def browser(gateway: processes.Gateway, user: str, password: str = PASSWORD) -> Callable[[str], str]:
    """Signs in, and returns what gets the page at a path."""
    opener = urllib.request.build_opener(urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar()))
    root = f"http://{gateway.ports['http']}"
    form = urllib.parse.urlencode({"user": user, "password": password}).encode()
    opener.open(urllib.request.Request(f"{root}/sign-in", form, {"Origin": root, "Sec-Fetch-Site": "same-origin"})).close()

    def get(path: str) -> str:
        with opener.open(root + path) as page:
            return page.read().decode()
    return get
