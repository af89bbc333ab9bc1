"""Runs with the rights of their owners, once an administrator has joined the grants of the warehouse."""
import json
import re
import types

import doors
import protected
import psycopg
import pytest
from deltalake import DeltaTable
from project import PROGRAMS

import processes


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    """A cluster that has joined the warehouse of a gateway. `before` is what was seen until then."""
    folder = tmp_path_factory.mktemp("owners")
    (folder / "warehouse").mkdir()
    with protected.start(folder) as cluster:
        tokens = {name: cluster.tokens("create", "--role", "submit", "--name", name) for name in ("ann", "eve", "gateway")}
        site = types.SimpleNamespace(cluster=cluster, folder=folder, tokens=tokens)
        with processes.Gateway(folder / "gateway", folder / "warehouse", "--users", doors.write_users(folder), "--master", cluster.url,
                               "--cluster-above=0", programs=PROGRAMS, prefix=["env", f"LAKE_TOKEN={tokens['gateway']}"]) as site.gateway:
            site.root = doors.postgres(site.gateway, "root")
            site.root.execute("CREATE SCHEMA hr; CREATE SCHEMA gold")
            for table in ("open", "closed", "policy", "mask", "dropped"):
                site.root.execute(f"CREATE TABLE hr.{table} AS SELECT * FROM (VALUES (1, 'a'), (2, 'HIDDEN')) t (id, word)")
            site.root.execute("GRANT SELECT ON hr.open, hr.policy, hr.mask TO staff; GRANT CREATE ON SCHEMA gold TO staff")
            site.root.execute("GRANT staff TO ann, eve; GRANT lake_gateway TO gateway; DROP TABLE hr.dropped")
            site.root.execute("CREATE POLICY first ON hr.policy USING (id = 1); ALTER TABLE hr.policy ENABLE ROW LEVEL SECURITY")
            site.root.execute("ALTER TABLE hr.mask ALTER COLUMN word SET MASK (NULL)")
            preview = cluster.tokens("join-grants", f"file://{folder}/warehouse")
            site.before = types.SimpleNamespace(preview=preview, copy=submit(site, "ann", "early", copy("hr.closed", "gold.early")))
            with pytest.raises(psycopg.OperationalError):
                doors.postgres(site.gateway, "eve", tokens["eve"])
            cluster.tokens("join-grants", f"file://{folder}/warehouse", "--apply")
            yield site


def copy(source, target):
    return f'[[table]]\nname = "{target}"\nsql = "SELECT * FROM {source}"\nmode = "overwrite"\n'


def submit(site, user, job, steps, *options):
    (site.folder / "job.toml").write_text(f'[job]\nname = "{job}"\nversion = 2\n[warehouse]\nroot = "warehouse"\n{steps}')
    return site.cluster.lake(site.tokens.get(user, site.cluster.admin), "submit", *options, "job.toml")


def test_tokens_keep_their_rights_until_the_change_that_was_printed_is_applied(site):
    assert "ann: cannot read hr.closed, hr.mask, hr.policy; cannot write hr.open" in site.before.preview
    assert "gateway: loses no table" in site.before.preview and "nothing was changed" in site.before.preview
    assert site.before.copy.returncode == 0, site.before.copy.stderr


def test_a_run_makes_tables_of_its_owner_and_names_her_in_commits_and_the_audit(site):
    checked = 'expect = [{ name = "first", check = "id = 1", action = "quarantine" }]\n'
    for _ in range(2):
        done = submit(site, "ann", "mine", copy("hr.open", "gold.mine") + checked)
        assert done.returncode == 0, done.stderr
    assert {commit.get("userName") for commit in DeltaTable(site.folder / "warehouse/gold/mine").history()} == {"ann"}
    assert doors.postgres(site.gateway, "ann").execute("SELECT id FROM gold.mine UNION ALL SELECT max(id) FROM gold.mine_quarantine ORDER BY 1").fetchall() == [(1,), (2,)]
    assert "denied/no-right" in submit(site, "eve", "takes", copy("hr.open", "gold.mine")).stderr
    assert "denied/not-owner" in submit(site, "eve", "mine", copy("hr.open", "gold.of_eve")).stderr
    by_path = '[[source]]\nname = "s"\nformat = "delta"\npath = "warehouse/hr/open"\n' + copy("s", "gold.ids").replace("*", "id")
    assert submit(site, "ann", "mine", copy("hr.open", "gold.mine") + checked, "--conf", "job.publish=together").returncode == 0
    assert submit(site, "ann", "mine", by_path + copy("gold.ids", "gold.never").replace("*", "CAST(raise_error(id) AS int) AS n")).returncode != 0
    text = "SELECT DISTINCT event, outcome, error_code, user_name, address, read_tables, read_columns, written_table, row_count " \
           "FROM lake_system.audit WHERE protocol = 'job' AND (statement LIKE 'mine%' OR statement = 'takes')"
    read, here = ["hr.open"], "127.0.0.1"
    expected = [("submit", "refused", "no-right", "eve", here, read, [], "gold.mine", None),
                ("submit", "refused", "not-owner", "eve", here, read, [], "gold.of_eve", None),
                ("step", "succeeded", None, "ann", None, read, ["hr.open.id", "hr.open.word"], "gold.mine", 1),
                ("step", "succeeded", None, "ann", None, read, ["hr.open.id"], "gold.ids", 2),
                ("end", "succeeded", None, "ann", None, [], [], None, None), ("end", "failed", "sql-runtime", "ann", None, [], [], None, None)]
    for written in ("gold.mine", "gold.ids, gold.never"):
        expected += [("submit", "succeeded", None, "ann", here, read, [], written, None), ("run", "succeeded", None, "ann", None, read, [], written, None)]
    processes.wait_for("the events of the master", lambda: any(event[1] == "failed" for event in site.root.execute(text)))
    assert sorted(site.root.execute(text).fetchall(), key=str) == sorted(expected, key=str)


def test_no_run_gets_what_a_query_of_its_owner_would_not(site):
    def files(path):
        return f'[[source]]\nname = "s"\nformat = "parquet"\npath = "{path}"\n[[table]]\nname = "gold.stolen"\nfrom = "s"\nmode = "overwrite"\n'

    (site.folder / "link").symlink_to(site.folder / "warehouse/hr/closed")
    attempts = [copy(f"hr.{table}", "gold.stolen") for table in ("closed", "policy", "mask")]
    attempts += [files(path) for path in ("warehouse/hr/closed/*.parquet", "warehouse/hr/open/../mask", "warehouse/hr/dropped", "warehouse/.lake/audit",
                                          "w*/hr/closed/*.parquet", "link/*.parquet")]
    attempts += [copy("hr.open", "hr.new"), copy("gold.mine", "hr.open"),
                 '[[export]]\nname = "e"\nsql = "SELECT 1 AS n"\nformat = "json"\npath = "warehouse/.lake/catalog/9.json"\n',
                 '[[export]]\nname = "e"\nsql = "SELECT 1 AS n"\nformat = "json"\npath = "warehouse/gold/mine/_delta_log/9.json"\n']
    for steps in attempts:
        done = submit(site, "ann", "steals", steps)
        assert "denied/no-right" in done.stderr and "HIDDEN" not in done.stdout + done.stderr, f"{steps}\n{done.stderr}"
    assert not list((site.folder / "warehouse/gold").glob("stolen/*.parquet"))
    # The runs that began have made this name ann's.
    assert submit(site, "root", "copies", copy("hr.policy", "gold.stolen")).returncode == 0
    with pytest.raises(psycopg.errors.InsufficientPrivilege):
        doors.postgres(site.gateway, "ann").execute("TABLE gold.stolen")


def test_no_route_of_the_masters_shows_a_hidden_value_to_any_token(site):
    runs = []
    for table in ("closed", "policy", "mask"):
        checked = copy(f"hr.{table}", f"hr.{table}_copy") + 'expect = [{ name = "first", check = "id = 1", action = "drop" }]\n'
        failing = copy(f"hr.{table} WHERE id NOT IN (SELECT id FROM hr.{table}_copy)", "hr.never").replace("*", "CAST(word AS int) AS n")
        done = submit(site, "root", "shown", checked + failing)
        assert "cannot cast string" in done.stderr, done.stderr
        runs.append(re.search(r"app-[\w-]+", done.stdout + done.stderr).group())
    root = f"http://{site.cluster.masters[0].ports['http']}"
    tokens = {"stranger": "none", "view": site.cluster.tokens("create", "--role", "view"), "ann": site.tokens["ann"]}

    def get(caller, path):
        return doors.request(root + path, {"Authorization": f"Bearer {tokens[caller]}"})

    pages = re.findall(r'pub const \w+: &str = "(/[^"]*)"', (processes.ROOT / "console/src/pages/link.rs").read_text())
    routes = {*pages, "/metrics", *(f"/api/v1{path}" for path in json.loads(get("view", "/api/v1/openapi.json")[1])["paths"])} - {"/events"}
    # A route with another kind of part fails here.
    parts = {"query": 0, "job_id": 0, "stage_id": 0, "attempt": 0, "verb": "pause", "job_name": "shown"}
    paths = {route.format(id=run, app_id=run, name=name, **parts) for route in routes for run in runs for name in ("shown", "hr.mask_copy")}
    answers = {(caller, path): get(caller, path) for caller in tokens for path in paths}
    assert "cannot cast string" in answers["view", f"/applications/{runs[0]}"][1]
    assert [asked for asked, (_, answer) in answers.items() if "HIDDEN" in answer] == []
    assert [path for (caller, path), (status, _) in answers.items() if caller == "stranger" and status == 200] == ["/sign-in"]


def test_the_name_of_a_job_has_an_owner(site):
    assert submit(site, "ann", "named", copy("hr.open", "gold.of_ann")).returncode == 0
    assert "job 'named' belongs to ann" in submit(site, "eve", "named", copy("hr.open", "gold.of_eve")).stderr
    site.cluster.tokens("transfer-job", "named", "--to", "eve")
    assert submit(site, "eve", "named", copy("hr.open", "gold.of_eve")).returncode == 0
    site.cluster.tokens("transfer-job", "reserved", "--to", "eve")
    assert "belongs to eve" in submit(site, "ann", "reserved", copy("hr.open", "gold.of_ann")).stderr


def test_the_gateway_sends_queries_with_their_rules_to_the_cluster(site):
    assert doors.postgres(site.gateway, "ann").execute("SELECT p.word, m.word FROM hr.policy p JOIN hr.mask m USING (id)").fetchall() == [("a", None)]


def test_a_token_proves_its_name_at_the_gateway_until_it_is_revoked(site):
    token = site.cluster.tokens("create", "--role", "view", "--name", "eve")
    eve = doors.postgres(site.gateway, "eve", token)
    assert eve.execute("SELECT current_user, count(*) FROM hr.policy").fetchall() == [("eve", 1)]
    assert doors.flight(site.gateway, "", token)("SELECT id FROM hr.policy") == [(1,)]
    with pytest.raises(psycopg.OperationalError, match="that of eve"):
        doors.postgres(site.gateway, "gateway", token)
    site.cluster.tokens("revoke", token)

    def has_ended():
        try:
            eve.execute("SELECT 1")
        except psycopg.Error as error:
            return "counts no more" in str(error)
    processes.wait_for("the end of the login", has_ended)
