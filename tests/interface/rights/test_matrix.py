"""Each protocol and route of a gateway, for each kind of caller, against a closed table, a row policy and a mask."""
import contextlib
import re
import urllib.parse

import doors
import psycopg
import pyarrow
import pytest
from pyspark.errors import PySparkException

import processes

TABLES = ["closed", "policy", "mask"]
# What each caller may find of the two values that all tables have. bob owns the tables.
EXPECTED = {
    "stranger": {"closed": set(), "policy": set(), "mask": set()},
    "ann": {"closed": set(), "policy": {"VISIBLE"}, "mask": {"VISIBLE"}},
    "bob": dict.fromkeys(TABLES, frozenset({"VISIBLE", "HIDDEN"})),
    "root": dict.fromkeys(TABLES, frozenset({"VISIBLE", "HIDDEN"})),
}
ROWS, FILES, NOTHING = "rows", "files", "nothing"
QUERY = "SELECT * FROM hr.{table}"
# Each route: its path and body, and what it gives of a table. `files` are those of all rows, so only for those who may see all.
ROUTES = {
    "/": ("/", {"sql": QUERY}, ROWS),
    "/sql": ("/sql", {"sql": QUERY, "dialect": "spark"}, ROWS),
    "/sql/run": ("/sql/run", {"sql": QUERY}, ROWS),
    "/sql/catalog": ("/sql/catalog?table=hr.{table}", None, NOTHING),
    "/search": ("/search?text=word", None, NOTHING),
    "/download": ("/download", {"sql": QUERY}, ROWS),
    "/tables": ("/tables", None, NOTHING),
    "/tables/{schema}/{table}": ("/tables/hr/{table}", None, ROWS),
    "/tables/{schema}/{table}/versions": ("/tables/hr/{table}/versions", None, NOTHING),
    "/tables/{schema}/{table}/version": ("/tables/hr/{table}/version?version=0", None, ROWS),
    "/branches": ("/branches", None, NOTHING),
    "/branches/{name}": ("/branches/trial", None, FILES),
    "/queries": ("/queries", None, NOTHING),
    "/queries/{id}": ("/queries/1", None, NOTHING),
    "/queries/{id}/cancel": ("/queries/1/cancel", {}, NOTHING),
    "/sign-in": ("/sign-in", None, NOTHING),
    "/sign-out": ("/sign-out", None, NOTHING),
    "/healthz": ("/healthz", None, NOTHING),
    "/metrics": ("/metrics", None, NOTHING),
    "/v1/config": ("/v1/config", None, NOTHING),
    "/v1/namespaces": ("/v1/namespaces", None, NOTHING),
    "/v1/namespaces/{namespace}": ("/v1/namespaces/hr", None, NOTHING),
    "/v1/namespaces/{namespace}/tables": ("/v1/namespaces/hr/tables", None, NOTHING),
    "/v1/namespaces/{namespace}/tables/{table}": ("/v1/namespaces/hr/tables/{table}", None, FILES),
    "/v1/namespaces/{namespace}/tables/{table}/plan": ("/v1/namespaces/hr/tables/{table}/plan", b"{}", FILES),
    "an endpoint": ("/data/{table}", None, ROWS),
    "the description of endpoints": ("/data/openapi.json", None, NOTHING),
}


@pytest.fixture(scope="module")
def gateway(tmp_path_factory):
    folder = tmp_path_factory.mktemp("matrix")
    endpoints = "".join(f'[[endpoint]]\npath = "{table}"\nsql = "SELECT * FROM hr.{table} ORDER BY id"\n' for table in TABLES)
    (folder / "job.toml").write_text(f'[job]\nname = "j"\nversion = 2\n[warehouse]\nroot = "warehouse"\n{endpoints}')
    with doors.start(folder, "--endpoints", folder / "job.toml") as started, doors.postgres(started, "root") as root:
        root.execute("CREATE SCHEMA hr")
        for table in TABLES:
            root.execute(f"CREATE TABLE hr.{table} AS SELECT * FROM (VALUES (1, lower('VISIBLE_WORD')), (2, lower('HIDDEN_WORD'))) t (id, word)")
            root.execute(f"INSERT INTO hr.{table} VALUES (3, NULL)")
        root.execute("GRANT SELECT ON hr.policy, hr.mask TO ann")
        root.execute("CREATE POLICY first ON hr.policy USING (id = 1); ALTER TABLE hr.policy ENABLE ROW LEVEL SECURITY")
        root.execute("ALTER TABLE hr.mask ALTER COLUMN word SET MASK (CASE WHEN id = 1 THEN word END)")
        with doors.postgres(started, "root", options="-c lake.branch=trial") as branch:
            for table in TABLES:
                root.execute(f"ALTER TABLE hr.{table} OWNER TO bob")
                branch.execute(f"DELETE FROM hr.{table} WHERE id < 3")
        yield started


def found(answer):
    return {word for word in ("VISIBLE", "HIDDEN") if f"{word.lower()}_word" in str(answer)}


def copied(connection, text):
    with connection.cursor().copy(f"COPY ({text}) TO STDOUT") as copy:
        return b"".join(copy).decode()


PROTOCOLS = {
    "postgres": lambda gateway, user, text: doors.postgres(gateway, user).execute(text).fetchall(),
    "copy": lambda gateway, user, text: copied(doors.postgres(gateway, user), text),
    "flight": lambda gateway, user, text: doors.flight(gateway, user)(text),
    "spark sql": lambda gateway, user, text: doors.spark(gateway, user).sql(text).collect(),
    "spark frame": lambda gateway, user, text: doors.spark(gateway, user).table(text.split()[-1]).cache().collect(),
}


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_each_protocol_gives_each_caller_what_is_theirs(gateway, protocol):
    for user, tables in EXPECTED.items():
        # One refusal is enough, and further ones would be slow.
        for table, expected in list(tables.items())[:1 if user == "stranger" else None]:
            try:
                answer = PROTOCOLS[protocol](gateway, user, QUERY.format(table=table))
            except (psycopg.Error, PySparkException, pyarrow.ArrowException) as error:
                answer = error
            assert found(answer) == expected, f"{user} {table}: {answer}"


@pytest.mark.parametrize("user", EXPECTED)
def test_each_route_gives_each_caller_what_is_theirs(gateway, user):
    root = f"http://{gateway.ports['http']}"
    opener, headers, csrf = None, {"Origin": root, "Sec-Fetch-Site": "same-origin"}, ""
    if user != "stranger":
        opener, headers["Authorization"] = doors.signed_in(gateway, user), doors.basic(user)
        csrf = re.search(r'name="csrf" value="(\w+)"', doors.request(root, headers, opener=opener)[1]).group(1)
    for table, expected in EXPECTED[user].items():
        for route, (path, body, gives) in ROUTES.items():
            kind = {"Content-Type": "application/json"} if isinstance(body, bytes) else {}
            if isinstance(body, dict):
                body = urllib.parse.urlencode({"csrf": csrf, **{key: text.format(table=table) for key, text in body.items()}}).encode()
            status, answer = doors.request(root + path.format(table=table), headers | kind, body, opener)
            has_files = f"warehouse/hr/{table}" in answer or (path.startswith("/branches/") and "HIDDEN" in found(answer))
            where = f"{route} for {table}: {status} {answer[-1500:]}"
            if gives == ROWS:
                assert found(answer) == expected, where
            elif gives == FILES:
                assert has_files == ("HIDDEN" in expected), where
            assert "HIDDEN" in expected or not (has_files or "HIDDEN" in found(answer)), where


def test_each_route_of_the_sources_has_a_row():
    sources = "".join(file.read_text().partition("#[cfg(test)]")[0] for file in (processes.ROOT / "gateway/src").rglob("*.rs"))
    constants = dict(re.findall(r'const (\w+): &str = "(/[^"]*)"', (processes.ROOT / "console/src/pages/link/gateway.rs").read_text()))
    computed = {"asset.path": None, "&route": "an endpoint", "&format!": "the description of endpoints"}
    routes = set()
    for first in re.findall(r'\.route\(\s*("[^"]*"|[&\w:.!]+)', sources):
        with contextlib.suppress(KeyError):
            first = constants[first.removeprefix("route::")]
        routes.add(computed.get(first, first.strip('"')))
    assert routes - {None} == set(ROUTES)
