"""Glewlwyd, a provider of OpenID Connect from Debian, on loopback and with a database of its own."""
import contextlib
import http.cookiejar
import json
import os
import pathlib
import re
import secrets
import shutil
import sqlite3
import subprocess
import tempfile
import urllib.parse
import urllib.request
from collections.abc import Iterator
from typing import Any

import processes

FILES = processes.CACHE / "glewlwyd"
PASSWORD = "password"


def unpack() -> None:
    """The package is not installed, because it would set up a server for the system."""
    if FILES.exists():
        return
    plan = ["apt-get", "install", "--simulate", "--no-install-recommends", "glewlwyd", "dbconfig-no-thanks"]
    missing = re.findall(r"^Inst (lib(?!js)\S+)", subprocess.run(plan, check=True, capture_output=True, text=True).stdout, re.MULTILINE)
    with tempfile.TemporaryDirectory(dir=processes.CACHE) as folder:
        subprocess.run(["apt-get", "download", "glewlwyd", *missing], cwd=folder, check=True, capture_output=True)
        for package in pathlib.Path(folder).glob("*.deb"):
            subprocess.run(["dpkg", "-x", package, f"{folder}/files"], check=True)
        shutil.move(f"{folder}/files", FILES)


class Provider:
    def __init__(self, root: str, folder: pathlib.Path) -> None:
        self.root, self.issuer, self.folder = root, f"{root}/api/oidc", folder
        self.secret = secrets.token_hex(16)
        self.redirects: list[str] = []
        # The schema of the package comes with this user.
        self.admin = self.browser("admin")
        self.key = subprocess.run(["openssl", "genrsa", "2048"], check=True, capture_output=True, text=True).stdout
        public = subprocess.run(["openssl", "rsa", "-pubout"], input=self.key, check=True, capture_output=True, text=True).stdout
        users = self.call("GET", "mod/user/database")
        users["parameters"]["data-format"]["groups"] = {"multiple": True, "read": True, "write": True}
        self.call("PUT", "mod/user/database", users)
        self.call("PUT", "mod/user/database/reset")
        self.call("POST", "mod/plugin/", {"module": "oidc", "name": "oidc", "display_name": "oidc", "enabled": True, "parameters": {
            "iss": self.issuer, "jwt-type": "rsa", "jwt-key-size": "256", "key": self.key, "cert": public, "jwks-show": True,
            "access-token-duration": 3600, "refresh-token-duration": 3600, "code-duration": 600, "refresh-token-rolling": False,
            "allow-non-oidc": False, "auth-type-code-enabled": True, "auth-type-token-enabled": False,
            "auth-type-id-token-enabled": True, "auth-type-none-enabled": False, "auth-type-password-enabled": False,
            "auth-type-client-enabled": False, "auth-type-refresh-enabled": True, "pkce-allowed": True, "pkce-required": True,
            "subject-type": "public", "email-claim": "mandatory", "allowed-scope": ["openid"], "scope": [], "additional-parameters": [],
            "claims": [{"name": "groups", "user-property": "groups", "type": "string", "mandatory": True, "on-demand": False, "scope": []}]}})
        self.call("POST", "client/", self.client())

    def client(self) -> dict[str, Any]:
        return {"client_id": "lake", "name": "lake", "confidential": True, "password": self.secret, "enabled": True, "scope": [],
                "redirect_uri": self.redirects, "authorization_type": ["code"], "token_endpoint_auth_method": ["client_secret_basic"]}

    def register(self, pages: str) -> None:
        """Lets browsers go back to the pages at this URL."""
        self.redirects.append(f"{pages}/sign-in/oidc/callback")
        self.call("PUT", "client/lake", self.client())

    def settings(self, folder: pathlib.Path) -> pathlib.Path:
        """Writes a file for --oidc-file."""
        (folder / "secret").write_text(self.secret)
        (folder / "oidc.toml").write_text(f'issuer = "{self.issuer}"\nclient_id = "lake"\nclient_secret_file = "secret"\nscopes = []\n'
                                          'admin_roles = ["ops"]\nsubmit_roles = ["engineers"]\n')
        return folder / "oidc.toml"

    def set_user(self, name: str, groups: list[str]) -> None:
        user = {"username": name, "password": PASSWORD, "email": f"{name}@example.org", "scope": ["openid"], "enabled": True, "groups": groups}
        is_known = any(known["username"] == name for known in self.call("GET", "user/"))
        self.call(*(("PUT", f"user/{name}") if is_known else ("POST", "user/")), user)

    def browser(self, name: str) -> urllib.request.OpenerDirector:
        """One that is logged in here, and follows redirects as if its user agreed to go on."""
        opener = urllib.request.build_opener(urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar()), Agreeing(self.root))
        self.call("POST", "auth/", {"username": name, "password": PASSWORD}, opener)
        if name != "admin":
            self.call("PUT", "auth/grant/lake", {"scope": "openid"}, opener)
        return opener

    def call(self, method: str, path: str, body: object = None, opener: urllib.request.OpenerDirector | None = None) -> Any:
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(f"{self.root}/api/{path}", data, {"Content-Type": "application/json"}, method=method)
        with (opener or self.admin).open(request) as answer:
            return json.loads(answer.read() or "null")


class Agreeing(urllib.request.HTTPRedirectHandler):
    def __init__(self, root: str) -> None:
        self.root = root

    def redirect_request(self, req: Any, fp: Any, code: int, msg: str, headers: Any, newurl: str) -> Any:
        return super().redirect_request(req, fp, code, msg, headers, agreed(newurl) if newurl.startswith(f"{self.root}/login.html") else newurl)


def agreed(login_page: str) -> str:
    """Where the button of the provider's page leads."""
    return urllib.parse.parse_qs(urllib.parse.urlsplit(login_page).query)["callback_url"][0] + "&g_continue"


@contextlib.contextmanager
def start(folder: pathlib.Path) -> Iterator[Provider]:
    unpack()
    port, modules = processes.free_port(), FILES / "usr/lib/glewlwyd"
    # To a browser this is another site than 127.0.0.1.
    root = f"http://localhost:{port}"
    with contextlib.closing(sqlite3.connect(folder / "database")) as database:
        database.executescript((FILES / "usr/share/dbconfig-common/data/glewlwyd/install/sqlite3").read_text())
    # The provider's own page needs its package to be installed. Tests log in by its API, and go on as the page would.
    (folder / "pages").mkdir()
    (folder / "pages/login.html").write_text("<p>Go on?</p>")
    (folder / "glewlwyd.conf").write_text(f"""
        port={port}
        bind_address="127.0.0.1"
        external_url="{root}"
        login_url="login.html"
        api_prefix="api"
        log_mode="console"
        log_level="INFO"
        cookie_secure=0
        session_key="provider-session"
        admin_scope="g_admin"
        profile_scope="g_profile"
        user_module_path="{modules}/user"
        client_module_path="{modules}/client"
        user_auth_scheme_module_path="{modules}/scheme"
        plugin_module_path="{modules}/plugin"
        hash_algorithm="SHA512"
        static_files_path="{folder}/pages"
        static_files_mime_types=({{extension=".html"; mime_type="text/html";}})
        database={{type="sqlite3"; path="{folder}/database";}}
        """)
    libraries = ":".join(str(path) for pattern in ("usr/lib/*-linux-gnu", "lib/*-linux-gnu") for path in FILES.glob(pattern))
    command: list[object] = [FILES / "usr/bin/glewlwyd", "--config-file", folder / "glewlwyd.conf"]
    with processes.server(command, folder / "glewlwyd.log", {**os.environ, "LD_LIBRARY_PATH": libraries}):
        processes.wait_for("the provider", lambda: answers(f"{root}/config"))
        yield Provider(root, folder)


def answers(url: str) -> bool:
    with contextlib.suppress(OSError), urllib.request.urlopen(url):
        return True
    return False
