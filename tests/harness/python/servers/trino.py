"""Trino with catalogues of Delta tables and of Parquet files."""
import json
import pathlib
import sys
import urllib.request
from collections.abc import Sequence
from typing import Any

from needs import java_17
from processes import free_port

from .install import from_conda
from .server import JAVA_OPTIONS, Server, loopback, wait_for, write_properties
from .stores import Minio


def install_trino() -> pathlib.Path:
    """This release runs on the host's Java 17, so it needs no JDK of conda-forge."""
    return from_conda("trino", "trino-server=434", options=["--no-deps"]) / "opt/trino-server"


def in_minio(minio: Minio) -> dict[str, str]:
    """The properties of a catalogue whose names and tables are in the first bucket."""
    return {"hive.metastore": "file", "hive.metastore.catalog.dir": f"s3://{minio.buckets[0]}/trino",
            "hive.s3.endpoint": minio.url, "hive.s3.region": "us-east-1", "hive.s3.path-style-access": "true",
            "hive.s3.aws-access-key": minio.access_key, "hive.s3.aws-secret-key": minio.secret_key}


class Trino(Server):
    """Its catalogues `delta` and `hive` find their tables by `properties`."""

    def __init__(self, folder: pathlib.Path, properties: dict[str, str]) -> None:
        super().__init__(folder)
        self.home = install_trino()
        port = free_port()
        self.url = f"http://127.0.0.1:{port}"
        self.environment = {"AWS_EC2_METADATA_DISABLED": "true"}
        (folder / "plugin").mkdir()
        for plugin in ["plugin/delta-lake", "plugin/hive"]:
            (folder / plugin).symlink_to(self.home / plugin)
        write_properties(folder / "etc/config.properties", {
            "node.environment": "tests", "node.bind-ip": "127.0.0.1", "node.internal-address": "127.0.0.1",
            "http-server.http.port": port, "discovery.uri": self.url})
        write_properties(folder / "etc/catalog/delta.properties", {
            "connector.name": "delta_lake", "delta.register-table-procedure.enabled": "true", **properties})
        write_properties(folder / "etc/catalog/hive.properties", {"connector.name": "hive", **properties})

    def command(self) -> Sequence[object]:
        return [java_17() / "bin/java", *JAVA_OPTIONS, "-Xmx1500m", "-Djdk.attach.allowAttachSelf=true",
                "-Dconfig=etc/config.properties", "-cp", self.home / "lib/*", "io.trino.server.TrinoServer"]

    def is_ready(self) -> bool:
        return self.has_logged("SERVER STARTED")

    def query(self, sql: str) -> list[list[Any]]:
        def with_a_node() -> dict[str, Any] | None:
            """Its one node is announced some seconds after the start, and counts as lost while the host is busy."""
            found = self.answer(sql)
            return None if found.get("error", {}).get("errorName") == "NO_NODES_AVAILABLE" else found

        answer = wait_for("a node of Trino", with_a_node)
        if "error" in answer:
            sys.exit(f"Trino fails at {sql}: {answer['error']['message']}")
        return list(answer["rows"])

    def answer(self, sql: str) -> dict[str, Any]:
        """Has `rows` or `error`."""
        rows = []
        request: urllib.request.Request | str | None = urllib.request.Request(f"{self.url}/v1/statement", sql.encode(), {"X-Trino-User": "tests"})
        while request:
            with loopback.open(request, timeout=120) as response:
                page: dict[str, Any] = json.load(response)
            if "error" in page:
                return page
            rows += page.get("data", [])
            request = page.get("nextUri")
        return {"rows": rows}
