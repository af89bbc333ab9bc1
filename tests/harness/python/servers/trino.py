"""Trino with the catalogue `delta`, whose tables are in MinIO."""
import json
import pathlib
import sys
import urllib.request
from collections.abc import Sequence
from typing import Any

from processes import free_port

from .install import from_conda
from .server import JAVA, Server, loopback, write_properties
from .stores import Minio


class Trino(Server):
    def __init__(self, folder: pathlib.Path, minio: Minio) -> None:
        super().__init__(folder)
        # This release runs on the host's Java 17, so it needs no JDK of conda-forge.
        self.home = from_conda("trino", "trino-server=434", options=["--no-deps"]) / "opt/trino-server"
        port = free_port()
        self.url = f"http://127.0.0.1:{port}"
        self.environment = {"AWS_EC2_METADATA_DISABLED": "true"}
        (folder / "plugin").mkdir()
        (folder / "plugin/delta-lake").symlink_to(self.home / "plugin/delta-lake")
        write_properties(folder / "etc/config.properties", {
            "node.environment": "tests", "node.bind-ip": "127.0.0.1", "node.internal-address": "127.0.0.1",
            "http-server.http.port": port, "discovery.uri": self.url})
        write_properties(folder / "etc/catalog/delta.properties", {
            "connector.name": "delta_lake", "delta.register-table-procedure.enabled": "true",
            "hive.metastore": "file", "hive.metastore.catalog.dir": f"s3://{minio.buckets[0]}/trino",
            "hive.s3.endpoint": minio.url, "hive.s3.region": "us-east-1", "hive.s3.path-style-access": "true",
            "hive.s3.aws-access-key": minio.access_key, "hive.s3.aws-secret-key": minio.secret_key})

    def command(self) -> Sequence[object]:
        return [*JAVA, "-Xmx1500m", "-Djdk.attach.allowAttachSelf=true", "-Dconfig=etc/config.properties", "-cp", self.home / "lib/*",
                "io.trino.server.TrinoServer"]

    def is_ready(self) -> bool:
        return self.has_logged("SERVER STARTED")

    def query(self, sql: str) -> list[list[Any]]:
        rows = []
        request: urllib.request.Request | str | None = urllib.request.Request(f"{self.url}/v1/statement", sql.encode(), {"X-Trino-User": "tests"})
        while request:
            with loopback.open(request, timeout=120) as response:
                page = json.load(response)
            if "error" in page:
                sys.exit(f"Trino fails at {sql}: {page['error']['message']}")
            rows += page.get("data", [])
            request = page.get("nextUri")
        return rows
