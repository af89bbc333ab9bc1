"""The file systems of object stores, which are those of `pyarrow.fs` but for S3, by Hadoop's settings and the variables that the gateway goes by."""
from __future__ import annotations

import functools
import json
import os
import re
import threading
import urllib.parse
from typing import Any

from pyarrow import fs

from lake_spark import s3
from lake_spark.errors import JavaError, unsupported
from lake_spark.settings import AZURE_SCHEMES, S3_SCHEMES

PREFIX = "spark.hadoop."
# Credentials go to the host of a URL, so it must be in one of Azure's own domains.
AZURE_CONTAINER = re.compile(r"[a-z0-9-]+(?:@([a-z0-9]+)\.(?:dfs|blob)\.(core\.(?:windows\.net|usgovcloudapi\.net|chinacloudapi\.cn)))?")
AZURE_LOGIN = "https://login.microsoftonline.com"
GOOGLE_FILE = "GOOGLE_APPLICATION_CREDENTIALS"
# Beginnings of settings that the gateway refuses too, because they decide who logs in or who can read what is written.
AZURE_REFUSED = ("client-provided-encryption-key", "encryption.encoded.client-provided-key", "encryption.context.provider.type")
GOOGLE_REFUSED = ("auth.impersonation.", "auth.access.token.provider", "auth.service.account.keyfile", "auth.client.id",
                  "encryption.key", "proxy.address")
USE_FRAMES = "use spark.read and df.write"

google_variable = threading.Lock()


def connect(settings: dict[str, str], scheme: str, authority: str) -> Any:
    if scheme in S3_SCHEMES:
        return s3.connect(settings, authority)
    if scheme in AZURE_SCHEMES:
        return connect_azure(**azure_options(settings, authority))
    if scheme == "gs":
        return connect_google(**google_options(settings))
    mounts = "add the folder to spark.lake.mounts, or " if scheme == "dbfs" else ""
    raise unsupported(f"the file system {scheme}:", f"{mounts}use a local path, s3a://, abfss:// or gs://")


def expand(value: str) -> str:
    """Fills in Hadoop's `${env.NAME}`, which may have a default."""
    def fill(match: re.Match[str]) -> str:
        found = os.environ.get(match[1])
        if found is None or (not found and match[2] == ":-"):
            return match[3] if match[2] else match[0]
        return found

    return re.sub(r"\$\{env\.([^}:-]+)(?:(:?-)([^}]*))?\}", fill, value)


def azure_options(settings: dict[str, str], authority: str) -> dict[str, str]:
    """The arguments of pyarrow's AzureFileSystem for `fs.azure.*`, else for the `AZURE_…` variables."""
    if not (parts := AZURE_CONTAINER.fullmatch(authority)):
        raise failure("expected abfss://container@account.dfs.core.windows.net/path or az://container/path")
    around = azure_variables(parts[1])
    account, domain = parts[1] or around["account_name"], parts[2] or "core.windows.net"
    if not account:
        raise failure(f"az://{authority} names no account: write abfss://{authority}@ACCOUNT.dfs.core.windows.net")
    hosts = [f".{account}.{service}.{domain}" for service in ("dfs", "blob") if parts[1]]
    scopes = [*(f".{authority.partition('@')[0]}{host}" for host in hosts), *hosts, ""]

    def setting(name: str) -> str:
        return next(filter(None, (expand(settings.get(f"{PREFIX}fs.azure.{name}{scope}", "")).strip() for scope in scopes)), "")

    for name in filter(setting, AZURE_REFUSED):
        raise unsupported(f"fs.azure.{name}", "give the container an encryption scope")
    kind, provider = setting("account.auth.type") or "SharedKey", setting("account.oauth.provider.type").rpartition(".")[2]
    server, _, tenant = setting("account.oauth2.client.endpoint").partition("/oauth2/")[0].rpartition("/")
    usual_server = (variable("AZURE_AUTHORITY_HOST") or AZURE_LOGIN).rstrip("/")
    login: dict[str, str]
    if kind == "SharedKey":
        login = {"account_key": setting("account.key")}
    elif kind == "SAS" and setting("sas.fixed.token"):
        login = {"sas_token": setting("sas.fixed.token")}
    elif (kind, provider, server) == ("OAuth", "ClientCredsTokenProvider", usual_server):
        login = {"tenant_id": tenant, "client_id": setting("account.oauth2.client.id"),
                 "client_secret": setting("account.oauth2.client.secret")}
    else:
        raise unsupported(f"FileSystem with this login of the type {kind}", f"{USE_FRAMES}, or set a key, a SAS token or a client secret")
    if not all(login.values()) and kind == "SharedKey" and not setting("abfs.endpoint"):
        ways = (["account_key"], ["sas_token"], ["tenant_id", "client_id", "client_secret"])
        login = next(({name: around[name] for name in way} for way in ways if all(around[name] for name in way)), login)
    # Without a whole login pyarrow would ask the host for its identity.
    if not all(login.values()):
        raise failure(f"FileSystem has no key, SAS token or client secret for account '{account}': "
                      f"set fs.azure.account.key.{account}.dfs.{domain}, or {USE_FRAMES}")
    if "sas_token" in login:
        login["sas_token"] = "?" + login["sas_token"].lstrip("?")
    scheme, _, host = (setting("abfs.endpoint") or around["endpoint"]).rstrip("/").removesuffix(f"/{account}").rpartition("://")
    scheme = scheme or ("http" if host and setting("always.use.https").lower() == "false" else "https")
    options = {"account_name": account, **login}
    for service in ("blob", "dfs"):
        # pyarrow puts the account before an authority that begins with a dot, and into the path of any other.
        named = host.removeprefix(account).replace(".blob.", f".{service}.") if host.startswith(f"{account}.") else host
        options |= {f"{service}_storage_authority": named or f".{service}.{domain}", f"{service}_storage_scheme": scheme}
    return options


def azure_variables(account: str | None) -> dict[str, str]:
    """A key, a SAS token and an endpoint count only for the account that the variables name."""
    pairs = (part.strip().partition("=") for part in variable("AZURE_STORAGE_CONNECTION_STRING").split(";"))
    connection = {name.lower(): value for name, _, value in pairs}
    named = variable("AZURE_STORAGE_ACCOUNT_NAME", "AZURE_STORAGE_ACCOUNT") or connection.get("accountname", "")
    if connection.get("accountname", named) != named:
        connection = {}
    of_account = {
        "account_key": variable("AZURE_STORAGE_ACCOUNT_KEY", "AZURE_STORAGE_ACCESS_KEY", "AZURE_STORAGE_KEY")
        or connection.get("accountkey", ""),
        "sas_token": variable("AZURE_STORAGE_SAS_TOKEN", "AZURE_STORAGE_SAS_KEY") or connection.get("sharedaccesssignature", ""),
        "endpoint": variable("AZURE_STORAGE_ENDPOINT", "AZURE_ENDPOINT") or connection.get("blobendpoint", ""),
    }
    principal = {name: variable(f"AZURE_STORAGE_{name.upper()}", f"AZURE_{name.upper()}")
                 for name in ("tenant_id", "client_id", "client_secret")}
    is_other = named and account and named != account
    return {"account_name": named, **principal, **(dict.fromkeys(of_account, "") if is_other else of_account)}


def google_options(settings: dict[str, str]) -> dict[str, Any]:
    """The arguments of `connect_google` for `fs.gs.*` and `google.cloud.auth.*`, else for the `GOOGLE_…` variables."""
    named = {key.removeprefix(PREFIX + prefix): value.strip() for prefix in ("google.cloud.", "fs.gs.")
             for key, value in settings.items() if key.startswith(PREFIX + prefix) and value.strip()}
    for name in (name for name in named if name.startswith(GOOGLE_REFUSED)):
        raise unsupported(f"fs.gs.{name}", "remove it")
    own_endpoint = named.get("storage.root.url", "").rstrip("/").removeprefix("https://storage.googleapis.com")
    endpoint = urllib.parse.urlsplit(own_endpoint or variable("GOOGLE_BASE_URL", "STORAGE_EMULATOR_HOST"))
    options: dict[str, Any] = {"scheme": endpoint.scheme, "endpoint_override": endpoint.netloc} if endpoint.netloc else {}
    kind = named.get("auth.type")
    switches = [named.get(name, "").lower() for name in ("auth.service.account.enable", "auth.null.enable")]
    if kind == "UNAUTHENTICATED" or (kind is None and switches == ["false", "true"]):
        return {**options, "anonymous": True}
    if kind in (None, "SERVICE_ACCOUNT_JSON_KEYFILE") and "auth.service.account.json.keyfile" in named:
        return {**options, "key_file": named["auth.service.account.json.keyfile"]}
    if kind in (None, "APPLICATION_DEFAULT") and not own_endpoint and "auth.service.account.private.key" not in named:
        of_gcloud = os.path.expanduser("~/.config/gcloud/application_default_credentials.json")
        key_file = variable("GOOGLE_SERVICE_ACCOUNT", "GOOGLE_SERVICE_ACCOUNT_PATH", GOOGLE_FILE)
        if key_file or os.path.exists(of_gcloud):
            return {**options, "key_file": key_file or of_gcloud}
    # Without a file pyarrow would ask the instance for its account.
    raise failure(f"FileSystem has no key file for gs://: set fs.gs.auth.service.account.json.keyfile, or {USE_FRAMES}")


@functools.lru_cache(maxsize=8)
def connect_azure(**options: Any) -> Any:
    return fs.AzureFileSystem(**options)


@functools.lru_cache(maxsize=8)
def connect_google(key_file: str | None = None, **options: Any) -> Any:
    if key_file is None:
        return fs.GcsFileSystem(**options)
    try:
        with open(key_file, encoding="utf-8") as file:
            kind = json.load(file).get("type")
    except (OSError, ValueError, AttributeError):
        kind = None
    if kind not in ("service_account", "authorized_user"):
        raise failure("the key file for gs:// cannot be read, or is not the JSON key of a service account or a user")
    # pyarrow takes a key file from this variable alone, and reads it when the file system is made.
    with google_variable:
        before = os.environ.get(GOOGLE_FILE)
        os.environ[GOOGLE_FILE] = key_file
        try:
            return fs.GcsFileSystem(**options)
        finally:
            del os.environ[GOOGLE_FILE]
            os.environ.update({} if before is None else {GOOGLE_FILE: before})


def variable(*names: str) -> str:
    """The first of these variables that is set."""
    return next(filter(None, (os.environ.get(name, "").strip() for name in names)), "")


def failure(message: str) -> JavaError:
    return JavaError("java.io.IOException", message)
