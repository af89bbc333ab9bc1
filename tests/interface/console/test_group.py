"""The console as a company has it: three masters, single sign-on, and TLS to browsers and to the gateway."""
import contextlib
import re
import ssl
import subprocess
import urllib.request

import doors
import protected
import provider as glewlwyd
import pytest
from actions import row, run, sign_in
from playwright.sync_api import expect
from project import PROGRAMS
from workload import WORDS

import processes

ANN = "ann@example.org"


def make_certificates(folder):
    """An authority, and a certificate of it for this host."""
    new = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2"]
    subprocess.run([*new, "-subj", "/CN=authority", "-addext", "keyUsage=keyCertSign", "-keyout", "ca.key", "-out", "ca.pem"], cwd=folder,
                   check=True, capture_output=True)
    subprocess.run([*new, "-subj", "/CN=host", "-CA", "ca.pem", "-CAkey", "ca.key", "-addext", "basicConstraints=CA:FALSE", "-addext",
                    "subjectAltName=DNS:localhost,IP:127.0.0.1", "-keyout", "host.key", "-out", "host.pem"], cwd=folder, check=True, capture_output=True)
    return folder / "ca.pem", folder / "host.pem", folder / "host.key"


def pages(master):
    return f"https://{master.ports['http']}"


def with_role(cluster, role):
    """The masters that are `leader` or `follower` now."""
    context = ssl.create_default_context(cafile=cluster.folder / "ca.pem")

    def has_role(master):
        with contextlib.suppress(OSError), urllib.request.urlopen(f"{pages(master)}/readyz", context=context) as answer:
            return answer.read().decode().strip() == role

    return processes.wait_for(f"a {role}", lambda: list(filter(has_role, cluster.masters)))


@pytest.fixture(scope="module")
def provider(tmp_path_factory):
    with glewlwyd.start(tmp_path_factory.mktemp("provider")) as started:
        started.set_user("ann", ["sales", "engineers"])
        started.set_user("olga", ["ops"])
        yield started


@pytest.fixture(scope="module")
def cluster(tmp_path_factory, provider):
    folder, port = tmp_path_factory.mktemp("group"), processes.free_port()
    (folder / "warehouse").mkdir()
    authority, certificate, key = make_certificates(folder)
    sign_on = ["--oidc-file", provider.settings(folder)]
    with contextlib.ExitStack() as stack:
        with pytest.MonkeyPatch.context() as environment:
            environment.setenv("SSL_CERT_FILE", str(authority))
            started = stack.enter_context(protected.start(folder, *sign_on, "--gateway", f"https://localhost:{port}", "--webui-cert", certificate,
                                                          "--webui-key", key, masters=3))
        for master in started.masters:
            provider.register(pages(master))
        token = started.tokens("create", "--role", "submit", "--name", "gateway")
        gateway = stack.enter_context(processes.Gateway(
            folder / "gateway", folder / "warehouse", *sign_on, "--users", doors.write_users(folder), "--master", started.url, "--http-port", port,
            "--tls-cert", certificate, "--tls-key", key, programs=PROGRAMS, prefix=["env", f"LAKE_TOKEN={token}"]))
        (folder / "job.toml").write_text(WORDS.format(word="visible"))
        done = started.lake(started.admin, "submit", "job.toml")
        assert done.returncode == 0, done.stderr
        with doors.postgres(gateway, "root") as root:
            root.execute("CREATE TABLE gold.closed AS SELECT 'hidden' AS word")
            root.execute("GRANT SELECT ON gold.words TO sales; GRANT lake_gateway TO gateway")
        started.tokens("join-grants", f"file://{folder}/warehouse", "--apply")
        started.gateway_port = port
        yield started


@pytest.fixture
def sign_on(visitor, provider):
    """Opens a page in a new browser, by the provider. The browser may complain only of what a test has taken back."""
    windows = []

    def open_page(name, url):
        window = visitor.window(ignore_https_errors=True)
        windows.append(window)
        window.context.request.post(f"{provider.root}/api/auth/", data={"username": name, "password": glewlwyd.PASSWORD})
        window.context.request.put(f"{provider.root}/api/auth/grant/lake", data={"scope": "openid"})
        window.origins.add(provider.root)
        page = window.context.new_page()
        window.go(page, url, 401)
        page.get_by_role("link", name="Sign in with single sign-on").click()
        page.wait_for_url("**/login.html*")
        page.evaluate("url => { location.href = url }", glewlwyd.agreed(page.url))
        page.wait_for_url(url)
        window.refused(401)
        window.complaints = [complaint for complaint in window.complaints if "/favicon.ico" not in complaint]
        return window, page

    yield open_page
    for window in windows:
        window.close()


@pytest.mark.parametrize("role", ["follower", "leader"])
def test_one_sign_on_gives_runs_and_the_rows_of_the_groups(cluster, sign_on, role):
    root = pages(with_role(cluster, role)[0])
    window, page = sign_on("ann", f"{root}/jobs")
    expect(page.locator("header")).to_contain_text(role)
    expect(row(page, "#list", "words")).to_contain_text("FINISHED")
    page.get_by_role("navigation", name="Pages", exact=True).get_by_role("link", name="SQL").click()
    expect(page.locator("#tables")).to_contain_text("words")
    expect(run(page, "SELECT current_user, word FROM gold.words").locator("tbody td")).to_have_text([ANN, "visible"])
    with page.expect_download() as download:
        page.get_by_role("button", name="Download").click()
    assert download.value.path().read_text("utf-8-sig").splitlines()[1] == f'"{ANN}","visible"'
    expect(run(page, "SELECT word FROM gold.closed")).to_contain_text(re.compile("Failed.*(denied|may not|right)"))
    window.go(page, f"{root}/tables/gold.words")
    expect(page.locator("#users")).to_contain_text("words")
    expect(page.locator("#rows tbody td")).to_have_text(["visible"])
    window.go(page, f"{root}/search?text=closed")
    page.locator(".embedded").get_by_role("link", name="gold.closed").click()
    expect(page.locator("#rows")).to_contain_text(re.compile("denied|may not|right"))
    expect(page.locator("main")).not_to_contain_text("hidden")


def test_an_administrator_at_one_follower_cancels_the_query_of_a_user_at_the_other(cluster, sign_on):
    processes.wait_for("two followers", lambda: len(with_role(cluster, "follower")) == 2)
    one, other = map(pages, with_role(cluster, "follower"))
    _, editor = sign_on("ann", f"{one}/sql")
    _, queries = sign_on("olga", f"{other}/queries")
    answer = run(editor, "SELECT count(*) AS endless FROM generate_series(1, 100000000000) t (n) WHERE n % 7 = 9")
    statement = queries.locator("tbody tr").filter(has_text="endless")
    expect(statement).to_contain_text(ANN)
    statement.get_by_role("button", name="Cancel").click()
    expect(statement).to_contain_text("CANCELLED")
    expect(answer).to_contain_text("cancel")


def test_a_master_that_does_not_trust_the_gateway_says_so(visitor, cluster, tmp_path):
    with protected.start(tmp_path, "--gateway", f"https://localhost:{cluster.gateway_port}", workers=0) as stranger:
        page = sign_in(visitor.window().context.new_page(), f"http://{stranger.masters[0].ports['http']}/sql", stranger.admin)
        expect(page.locator("main")).to_contain_text(re.compile("is not trusted.*SSL_CERT_FILE"))


def test_the_sign_in_and_an_open_editor_outlast_the_leader(cluster, sign_on):
    """It leaves the group with two masters."""
    root = pages(with_role(cluster, "follower")[0])
    window, page = sign_on("ann", f"{root}/sql")
    expect(page.locator("#tables")).to_contain_text("words")
    with_role(cluster, "leader")[0].kill()
    with_role(cluster, "leader")
    expect(run(page, "SELECT word FROM gold.words").locator("tbody td")).to_have_text(["visible"])
    window.go(page, f"{root}/history")
    expect(page.locator("tbody tr").filter(has_text="words")).to_contain_text("FINISHED")
