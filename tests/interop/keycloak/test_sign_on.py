"""The code flow and tokens of services, at a gateway."""
import html
import http.cookiejar
import json
import re
import urllib.error
import urllib.parse
import urllib.request

import psycopg
import pytest

import processes


def gateway(project, keycloak, secret, client, more=""):
    project.write("oidc.secret", secret)
    file = project.write("oidc.toml", f'issuer = "{keycloak.issuer}"\nclient_id = "{client}"\nclient_secret_file = "oidc.secret"\n'
                                      f'admin_roles = ["platform"]\n{more}')
    (project.folder / "w").mkdir()
    return processes.Gateway(project.folder / "gateway", project.folder / "w", "--oidc-file", file)


def sign_on(daemon, name, password):
    """The last page. Like a browser, it sends secure cookies to loopback."""
    cookies = http.cookiejar.CookieJar(http.cookiejar.DefaultCookiePolicy(secure_protocols=["http"]))
    browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor(cookies))
    form = browser.open(f"http://{daemon.ports['http']}/sign-in/oidc").read().decode()
    action = html.unescape(re.search(r'action="([^"]+)', form)[1])
    try:
        return browser.open(action, urllib.parse.urlencode({"username": name, "password": password}).encode()).read().decode()
    except urllib.error.HTTPError as refusal:
        return refusal.read().decode()


@pytest.mark.parametrize(("client", "more"), [("lake", 'groups_claim = "realm_access.roles"'), ("grouped", "")], ids=["roles", "groups"])
def test_an_administrator_signs_on_and_a_guest_learns_which_groups_came(project, keycloak, secret, client, more):
    with gateway(project, keycloak, secret, client, more) as daemon:
        assert "You are signed in" in sign_on(daemon, "admin", secret)
        assert re.search("none of the roles.*its groups are.*guests", sign_on(daemon, "guest", secret))


def test_without_groups_the_refusal_names_the_key_for_keycloak(project, keycloak, secret):
    with gateway(project, keycloak, secret, "lake") as daemon:
        assert "realm_access.roles" in sign_on(daemon, "admin", secret)


def test_a_service_account_has_its_name_also_with_a_large_token(project, keycloak, secret):
    form = urllib.parse.urlencode({"grant_type": "client_credentials", "client_id": "etl", "client_secret": secret})
    token = json.load(urllib.request.build_opener(urllib.request.ProxyHandler({})).open(keycloak.token_url, form.encode()))["access_token"]
    roles = 'groups_claim = "realm_access.roles"\nview_roles = ["default-roles-company"]'
    with gateway(project, keycloak, secret, "lake", roles) as daemon:
        with psycopg.connect(f"postgresql://{daemon.ports['postgres']}/lake", user="service-account-etl", password=token) as connection:
            assert connection.execute("SELECT current_user").fetchall() == [("service-account-etl",)]
