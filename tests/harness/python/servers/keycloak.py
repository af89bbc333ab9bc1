"""Keycloak in its mode for development, with one realm."""
import json
import pathlib
import shutil
import sys
from collections.abc import Mapping, Sequence

from needs import need
from processes import free_port, run

from .install import install_once
from .server import JAVA_OPTIONS, Server, responds

VERSION = "26.5.6"


def install_keycloak() -> pathlib.Path:
    artifact = f"org.keycloak:keycloak-quarkus-dist:{VERSION}:zip"

    def install(folder: pathlib.Path) -> None:
        need(["java", "mvn"])
        folder.mkdir()
        run(["mvn", "--quiet", "--batch-mode", "dependency:copy", f"-Dartifact={artifact}", "-DoutputDirectory=."], cwd=folder, stdout=sys.stderr)
        (archive,) = folder.glob("*.zip")
        shutil.unpack_archive(archive, folder)
        archive.unlink()

    return install_once("keycloak", [artifact], install) / f"keycloak-{VERSION}"


class Keycloak(Server):
    """`realm` is in the format of Keycloak's exports."""

    def __init__(self, folder: pathlib.Path, realm: Mapping[str, object]) -> None:
        super().__init__(folder)
        # It writes into its own installation.
        shutil.copytree(install_keycloak(), folder / "home")
        (folder / "home/data/import").mkdir(parents=True)
        (folder / "home/data/import/realm.json").write_text(json.dumps(realm))
        self.port = free_port()
        self.issuer = f"http://127.0.0.1:{self.port}/realms/{realm['realm']}"
        self.token_url, self.keys_url = (f"{self.issuer}/protocol/openid-connect/{name}" for name in ("token", "certs"))
        self.environment = {"JAVA_OPTS": " ".join([*JAVA_OPTIONS, "-Xmx768m"])}

    def command(self) -> Sequence[object]:
        return ["sh", "home/bin/kc.sh", "start-dev", "--import-realm", "--http-host", "127.0.0.1", "--http-port", self.port, "--cache", "local"]

    def is_ready(self) -> bool:
        return responds(self.issuer)
