"""A gateway with the users root, ann and bob, and its clients."""
import base64
import http.cookiejar
import pathlib
import subprocess
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Callable
from typing import Any

import psycopg
import pyarrow.flight
from project import PROGRAMS
from pyspark.sql.connect.session import SparkSession

import flight_sql
import processes

PASSWORD = "right"


def write_users(folder: pathlib.Path) -> pathlib.Path:
    lines = [subprocess.run([str(PROGRAMS / "lake"), "gateway", "user", *words], input=f"{PASSWORD}\n", text=True,
                            capture_output=True, check=True).stdout for words in (["root", "--admin"], ["ann"], ["bob"])]
    (folder / "users").write_text("".join(lines))
    return folder / "users"


def start(folder: pathlib.Path, *options: object) -> processes.Gateway:
    """Over the folder `warehouse` in `folder`."""
    (folder / "warehouse").mkdir(parents=True, exist_ok=True)
    return processes.Gateway(folder, folder / "warehouse", "--users", write_users(folder), *options, programs=PROGRAMS)


def postgres(gateway: processes.Gateway, user: str, password: str = PASSWORD, options: str = "") -> psycopg.Connection[Any]:
    return psycopg.connect(f"postgresql://{gateway.ports['postgres']}/lake", user=user, password=password, options=options, autocommit=True)


def basic(user: str, password: str = PASSWORD) -> str:
    return f"Basic {base64.b64encode(f'{user}:{password}'.encode()).decode()}"


def flight(gateway: processes.Gateway, user: str, password: str = PASSWORD) -> Callable[[str], list[tuple[Any, ...]]]:
    """Returns what gives the rows of a query by Flight SQL. Without a user the password is a bearer token."""
    client = pyarrow.flight.connect(f"grpc://{gateway.ports['flight']}")
    header = client.authenticate_basic_token(user, password) if user else (b"authorization", f"Bearer {password}".encode())
    options = pyarrow.flight.FlightCallOptions(headers=[header])
    return lambda text: [tuple(row.values()) for row in flight_sql.query(client, text, options).to_pylist()]


def request(url: str, headers: dict[str, str], body: bytes | None = None, opener: urllib.request.OpenerDirector | None = None) -> tuple[int, str]:
    """Status and text of the answer, whatever it is."""
    try:
        with (opener or urllib.request.build_opener()).open(urllib.request.Request(url, body, headers)) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as refusal:
        return refusal.code, refusal.read().decode()


def spark(gateway: processes.Gateway, user: str, password: str = PASSWORD) -> SparkSession:
    # To any other name the client sends a token only with TLS.
    port = gateway.ports["connect"].rpartition(":")[2]
    session = SparkSession.builder.remote(f"sc://localhost:{port}/;token={f'{user}:' if user else ''}{password}").create()
    # Or it would try for minutes to say goodbye to a gateway that has ended.
    session.client.set_retry_policies([])
    # Functions and columns ask this session, which would stay the first one of the process.
    SparkSession._default_session = SparkSession._active_session.session = session
    return session


def signed_in(gateway: processes.Gateway, user: str, password: str = PASSWORD) -> urllib.request.OpenerDirector:
    opener = urllib.request.build_opener(urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar()))
    root = f"http://{gateway.ports['http']}"
    form = urllib.parse.urlencode({"user": user, "password": password}).encode()
    opener.open(urllib.request.Request(f"{root}/sign-in", form, {"Origin": root, "Sec-Fetch-Site": "same-origin"})).close()
    return opener


def browser(gateway: processes.Gateway, user: str, password: str = PASSWORD) -> Callable[[str], str]:
    """Signs in, and returns what gets the page at a path."""
    opener, root = signed_in(gateway, user, password), f"http://{gateway.ports['http']}"

    def get(path: str) -> str:
        with opener.open(root + path) as page:
            return page.read().decode()
    return get
