"""Single sign-on against a real provider: pages in a browser, `lake login`, and its tokens in each protocol."""
import base64
import json
import shutil
import subprocess
import time

import doors
import protected
import provider as glewlwyd
import psycopg
import pyarrow
import pytest
from playwright.sync_api import sync_playwright
from project import PROGRAMS, TIMEOUT_SECONDS

ANN = "ann@example.org"


@pytest.fixture(scope="module")
def provider(tmp_path_factory):
    with glewlwyd.start(tmp_path_factory.mktemp("provider")) as started:
        for name, groups in {"ann": ["sales", "engineers"], "olga": ["ops"], "guest": ["guests"]}.items():
            started.set_user(name, groups)
        yield started


@pytest.fixture(scope="module")
def gateway(tmp_path_factory, provider):
    folder = tmp_path_factory.mktemp("sign-on")
    with doors.start(folder, "--oidc-file", provider.settings(folder)) as started, doors.postgres(started, "root") as root:
        provider.register(pages(started))
        root.execute("CREATE TABLE t AS SELECT 7 AS id; GRANT SELECT ON t TO sales")
        yield started


@pytest.fixture(scope="module")
def cluster(tmp_path_factory, provider):
    folder = tmp_path_factory.mktemp("masters")
    with protected.start(folder, "--oidc-file", provider.settings(folder), masters=2, workers=0) as started:
        for master in started.masters:
            provider.register(pages(master))
        yield started


def pages(daemon):
    return f"http://{daemon.ports['http']}"


def log_in(provider, daemon, name, environment=None):
    """Runs `lake login`, and opens its link. Returns what it has printed to each stream."""
    with subprocess.Popen([PROGRAMS / "lake", "login", pages(daemon)], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=environment) as login:
        try:
            link = [login.stderr.readline() for _ in range(2)][-1].strip()
            assert "close this page" in doors.request(link, {}, opener=provider.browser(name))[1]
            output, errors = login.communicate(timeout=TIMEOUT_SECONDS)
        finally:
            login.kill()
    return output.strip(), errors


def test_the_token_of_lake_login_proves_a_name_and_its_groups_in_each_protocol(provider, gateway):
    token, text = log_in(provider, gateway, "ann")[0], "SELECT current_user, id FROM t"
    assert doors.postgres(gateway, ANN, token).execute(text).fetchall() == [(ANN, 7)]
    assert doors.flight(gateway, "", token)(text) == doors.flight(gateway, ANN, token)(text) == [(ANN, 7)]
    assert [tuple(row) for row in doors.spark(gateway, "", token).sql(text).collect()] == [(ANN, 7)]
    assert doors.request(f"{pages(gateway)}/v1/namespaces/public/tables/t", {"Authorization": f"Bearer {token}"})[0] == 200
    with pytest.raises(psycopg.errors.InsufficientPrivilege):
        doors.postgres(gateway, ANN, token).execute("DROP TABLE t")
    with pytest.raises(psycopg.OperationalError, match=f"that of {ANN}"):
        doors.postgres(gateway, "olga@example.org", token)
    doors.postgres(gateway, "olga@example.org", log_in(provider, gateway, "olga")[0]).execute("CREATE TABLE by_an_administrator (id int)")


def test_a_group_that_is_taken_away_does_not_come_back_with_an_older_token(provider, gateway):
    provider.set_user("leaver", ["sales"])
    older = log_in(provider, gateway, "leaver")[0]
    first = doors.postgres(gateway, "leaver@example.org", older)
    first.execute("TABLE t")
    provider.set_user("leaver", ["guests"])
    # Tokens are ordered by whole seconds.
    time.sleep(1)
    later = [doors.postgres(gateway, "leaver@example.org", token) for token in (log_in(provider, gateway, "leaver")[0], older)]
    for connection in (first, *later):
        with pytest.raises(psycopg.errors.InsufficientPrivilege):
            connection.execute("TABLE t")


def test_a_token_that_is_forged_over_or_meant_for_others_is_refused(provider, gateway, tmp_path):
    def encoded(content):
        return base64.urlsafe_b64encode(content if isinstance(content, bytes) else json.dumps(content).encode()).decode().rstrip("=")

    def token(key="own", algorithm="RS256", **changed):
        claims = {"iss": provider.issuer, "aud": "lake", "exp": int(time.time()) + 600, "email": "made@example.org", **changed}
        signed = f"{encoded({'alg': algorithm})}.{encoded({key: value for key, value in claims.items() if value is not None})}"
        signature = subprocess.run(["openssl", "dgst", "-sha256", "-sign", tmp_path / key], input=signed.encode(), check=True, capture_output=True)
        return f"{signed}.{encoded(signature.stdout)}"

    (tmp_path / "own").write_text(provider.key)
    subprocess.run(["openssl", "genrsa", "-out", tmp_path / "other", "2048"], check=True, capture_output=True)
    assert doors.flight(gateway, "", token())("SELECT 1") == [(1,)]
    for wrong in (token(key="other"), token(algorithm="none"), token(algorithm="HS256"), token(exp=int(time.time()) - 60), token(exp=None),
                  token(aud="another"), token(aud=None), token(iss="https://example.org"), token(email_verified=False), token(email=None)):
        with pytest.raises(pyarrow.flight.FlightUnauthenticatedError):
            doors.flight(gateway, "", wrong)("SELECT 1")
        with pytest.raises(psycopg.OperationalError):
            doors.postgres(gateway, "made@example.org", wrong)


def test_a_code_counts_only_in_the_browser_that_has_asked_for_it(provider, gateway):
    status, page = doors.request(f"{pages(gateway)}/sign-in/oidc/callback?code=1&state=", {})
    assert status == 403 and "has not begun" in page
    body = json.dumps({"code": "guessed", "verifier": "short"}).encode()
    assert doors.request(f"{pages(gateway)}/sign-in/oidc/token", {"Content-Type": "application/json"}, body)[0] == 403


def test_a_browser_signs_on_and_gets_the_page_that_it_asked_for(provider, gateway, cluster):
    with sync_playwright() as playwright:
        context = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=["--no-sandbox"]).new_context()
        context.request.post(f"{provider.root}/api/auth/", data={"username": "ann", "password": glewlwyd.PASSWORD})
        context.request.put(f"{provider.root}/api/auth/grant/lake", data={"scope": "openid"})
        for daemon, path, words in ((gateway, "/tables/public/t", ANN), (cluster.masters[0], "/history", "All runs")):
            page = context.new_page()
            page.goto(pages(daemon) + path)
            page.get_by_role("link", name="Sign in with single sign-on").click()
            page.wait_for_url("**/login.html*")
            page.evaluate("url => { location.href = url }", glewlwyd.agreed(page.url))
            page.wait_for_url(pages(daemon) + path)
            assert words in page.inner_text("body") and "single sign-on" not in page.inner_text("body")


def test_leader_and_follower_give_a_token_with_the_role_of_the_groups(provider, cluster):
    for master, name, role in zip(cluster.masters, ("ann", "olga"), ("submit", "admin")):
        output, errors = log_in(provider, master, name, cluster.environment(""))
        assert not output and f"signed in as {name}@example.org" in errors, errors
        assert cluster.lake("", "submit", "--list").returncode == 0
        assert (cluster.lake("", "submit", "token", "list").returncode == 0) == (role == "admin")
        assert any(f"{name}@example.org" in line and role in line for line in cluster.tokens("list").splitlines())
    assert "has none of the roles" in log_in(provider, cluster.masters[0], "guest", cluster.environment(""))[1]


def test_the_api_of_the_masters_takes_tokens_of_the_provider(provider, gateway, cluster):
    def status(master, token):
        return doors.request(f"{pages(master)}/api/v1/applications", {"Authorization": f"Bearer {token}"})[0]

    provider.set_user("service", ["engineers"])
    tokens = [log_in(provider, gateway, name)[0] for name in ("service", "service", "guest")]
    forged = tokens[0].rpartition(".")[0] + "." + tokens[2].rpartition(".")[2]
    for master in cluster.masters:
        assert [status(master, token) for token in (*tokens, forged)] == [200, 200, 401, 401]
    assert sum("service@example.org" in line for line in cluster.tokens("list").splitlines()) == len(cluster.masters)


def test_without_grants_only_configured_roles_sign_on(provider, gateway, tmp_path):
    tokens = {name: log_in(provider, gateway, name)[0] for name in ("guest", "olga")}
    with doors.start(tmp_path, "--oidc-file", provider.settings(tmp_path)) as ungranted:
        assert doors.postgres(ungranted, "olga@example.org", tokens["olga"]).execute("SELECT 1").fetchall() == [(1,)]
        with pytest.raises(psycopg.OperationalError, match="none of the roles"):
            doors.postgres(ungranted, "guest@example.org", tokens["guest"])
