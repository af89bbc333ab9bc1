"""Fixtures of the suite. Its tests share one realm."""
import pathlib
import secrets
import sys
from collections.abc import Iterator

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "tests/harness/python"))

from project import Project
from servers.keycloak import Keycloak


@pytest.fixture(scope="session")
def secret() -> str:
    """Of all clients, and the password of all users."""
    return secrets.token_hex(8)


@pytest.fixture(scope="session")
def keycloak(tmp_path_factory: pytest.TempPathFactory, secret: str) -> Iterator[Keycloak]:
    """The client `lake` has Keycloak's defaults, `grouped` also gets groups, and the tokens of `etl` are meant for Kafka and Lake."""
    def mapper(kind: str, settings: dict[str, str]) -> dict[str, object]:
        return {"name": "-".join(settings.values())[:40], "protocol": "openid-connect", "protocolMapper": f"oidc-{kind}-mapper",
                "config": settings | {"id.token.claim": "true", "access.token.claim": "true"}}

    mappers = {"lake": [], "grouped": [mapper("group-membership", {"claim.name": "groups", "full.path": "true"})],
               "etl": [mapper("audience", {"included.custom.audience": name}) for name in ("kafka", "lake")]}
    # As large as with 200 groups of Entra.
    mappers["etl"].append(mapper("hardcoded-claim", {"claim.name": "padding", "claim.value": "x" * 9000}))
    clients = [{"clientId": name, "secret": secret, "serviceAccountsEnabled": True, "redirectUris": ["*"], "protocolMappers": own}
               for name, own in mappers.items()]
    users = [{"username": name, "email": f"{name}@example.org", "emailVerified": True, "firstName": name, "lastName": name, "enabled": True,
              "groups": groups, "realmRoles": groups, "credentials": [{"type": "password", "value": secret}]}
             for name, groups in {"admin": ["platform"], "guest": ["guests"]}.items()]
    names = [{"name": "platform"}, {"name": "guests"}]
    realm = {"realm": "company", "enabled": True, "groups": names, "roles": {"realm": names}, "users": users, "clients": clients}
    with Keycloak(tmp_path_factory.mktemp("keycloak"), realm) as server:
        yield server


@pytest.fixture
def project(tmp_path: pathlib.Path) -> Project:
    return Project(tmp_path)
