"""One login: the master says who a visitor is, and the gateway applies the grants."""
import re

import doors
import protected
import pytest
from actions import run, sign_in
from playwright.sync_api import expect
from project import PROGRAMS
from workload import WORDS

import processes

SECRET = "SELECT word FROM hr.closed"


@pytest.fixture
def cluster(tmp_path):
    (tmp_path / "warehouse").mkdir()
    port = processes.free_port()
    with protected.start(tmp_path, "--gateway", f"http://127.0.0.1:{port}", workers=0) as started:
        started.gateway_port, started.pages = port, f"http://{started.masters[0].ports['http']}"
        yield started


def start_gateway(cluster, *options, prefix=()):
    return processes.Gateway(cluster.folder / "gateway", cluster.folder / "warehouse", "--http-port", cluster.gateway_port, *options,
                             programs=PROGRAMS, prefix=prefix)


def signed_in(visitor, cluster, token, path):
    return sign_in(visitor.window().context.new_page(), cluster.pages + path, token)


def test_a_token_of_the_masters_has_the_grants_of_its_name(visitor, cluster):
    ann, of_gateway = (cluster.tokens("create", "--role", "submit", "--name", name) for name in ("ann", "gateway"))
    users = doors.write_users(cluster.folder)
    with start_gateway(cluster, "--users", users, "--master", cluster.url, prefix=["env", f"LAKE_TOKEN={of_gateway}"]) as gateway:
        root = doors.postgres(gateway, "root")
        root.execute("CREATE SCHEMA hr; CREATE TABLE hr.closed AS SELECT 'hidden' AS word; CREATE TABLE hr.open AS SELECT 'visible' AS word")
        root.execute("GRANT SELECT ON hr.open TO ann; GRANT lake_gateway TO gateway")
        page = signed_in(visitor, cluster, ann, "/sql")
        expect(page.locator("main")).to_contain_text("join-grants")
        cluster.tokens("join-grants", f"file://{cluster.folder}/warehouse", "--apply")
        page.reload()
        expect(run(page, "SELECT current_user, word FROM hr.open").locator("tbody td")).to_have_text(["ann", "visible"])
        expect(run(page, SECRET)).to_contain_text(re.compile("Failed.*(denied|may not|right)"))
        for path in ("/tables/hr.closed", "/search?text=word", "/tables"):
            page.goto(cluster.pages + path, wait_until="networkidle")
            assert "hidden" not in page.locator("main").inner_text()
        expect(page.locator("main")).to_contain_text("hr.open")
        page.goto(f"{cluster.pages}/sql")
        cluster.tokens("revoke", next(line for line in cluster.tokens("list").splitlines() if "ann" in line.split()).split()[0])
        expect(run(page, "SELECT word FROM hr.open")).to_contain_text("The sign-in has ended")
        # What only a master may say proves nothing.
        claimed = {"x-lake-visitor": "trusted", "x-lake-ticket": "root"}
        status, answer = doors.request(f"http://{gateway.ports['http']}/tables/hr/closed", claimed)
        assert status in (401, 403) and "hidden<" not in answer


def test_a_gateway_without_users_is_for_administrators_and_its_absence_is_named(visitor, cluster):
    admin = signed_in(visitor, cluster, cluster.admin, "/sql")
    expect(admin.locator("main")).to_contain_text(f"the gateway at http://127.0.0.1:{cluster.gateway_port} does not answer")
    with start_gateway(cluster) as gateway:
        admin.reload()
        expect(run(admin, "SELECT 6 * 7").locator("tbody td")).to_have_text(["42"])
        viewer = signed_in(visitor, cluster, cluster.tokens("create", "--role", "view", "--name", "viewer"), "/sql")
        expect(viewer.locator("main")).to_contain_text("administrator")
        expect(viewer.locator("#sql")).to_have_count(0)
        status, answer = doors.request(cluster.pages + r"/branches/..\..\v1\namespaces", {"Authorization": f"Bearer {cluster.admin}"})
        assert status == 400 and "% escapes" in answer
        alone = visitor.window().open(f"http://{gateway.ports['http']}/")
        expect(alone.get_by_role("navigation", name="Pages", exact=True).get_by_role("link")).to_have_text(["Tables", "SQL"])


def test_all_but_sql_and_rows_is_there_while_the_gateway_is_not(visitor, tmp_path):
    """As docker/compose.yaml has it: tokens of `lake master init`, a gateway that is started later, and one user who is no administrator."""
    port = processes.free_port()
    with protected.start(tmp_path, "--gateway", f"http://localhost:{port}") as cluster:
        cluster.gateway_port, cluster.pages = port, f"http://{cluster.masters[0].ports['http']}"
        submitter = (tmp_path / "secrets/submit.token").read_text().strip()

        def submit(word):
            (tmp_path / "job.toml").write_text(WORDS.format(word=word))
            done = cluster.lake(submitter, "submit", "job.toml")
            assert done.returncode == 0, done.stderr

        submit("before")
        page = signed_in(visitor, cluster, cluster.admin, "/jobs")
        for path, words in {"/": "Overview", "/jobs": "words", "/history": "FINISHED", "/lineage": "gold.words", "/cluster": "ALIVE"}.items():
            assert page.goto(cluster.pages + path).status == 200
            expect(page.locator("main")).to_contain_text(words)
        for path in ("/tables", "/search?text=words", "/tables/gold.words"):
            assert page.goto(cluster.pages + path).status == 200
            expect(page.locator(".embedded")).to_contain_text("does not answer")
            expect(page.locator("main")).to_contain_text("gold.words")
        expect(page.locator("#columns")).to_contain_text("word")

        users = doors.write_users(tmp_path)
        with start_gateway(cluster, "--users", users, "--master", cluster.url, prefix=["env", f"LAKE_TOKEN={submitter}"]):
            page.goto(f"{cluster.pages}/sql")
            expect(page.locator("main")).to_contain_text("join-grants")
            cluster.tokens("join-grants", f"file://{tmp_path}/warehouse", "--apply")
            submit("after")
            page.reload()
            expect(run(page, "SELECT word FROM gold.words").locator("tbody td")).to_have_text(["after"])
