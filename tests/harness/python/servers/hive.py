"""The Hive metastore, with its database in Derby and its managed tables in `warehouse`."""
import pathlib
import socket
import sys
from collections.abc import Sequence

from needs import java_17
from processes import free_port

from .install import from_maven
from .server import JAVA_OPTIONS, Server
from .spark import RELEASES


def install_metastore(major: int) -> pathlib.Path:
    """The folder of its jars. PySpark has those of version 2.3."""
    if major == 2:
        return next(RELEASES[4].python().parents[1].glob("lib/*/site-packages/pyspark/jars"))
    hadoop = [f"org.apache.hadoop:hadoop-{name}:3.3.6" for name in ("common", "mapreduce-client-core")]
    return from_maven("hive-3", "org.apache.hive:hive-standalone-metastore:3.1.3", *hadoop)


class Metastore(Server):
    def __init__(self, folder: pathlib.Path, major: int = 3) -> None:
        if [name for _, name in socket.if_nameindex() if name.startswith(("eth", "en", "wl"))]:
            sys.exit("the metastore listens on all addresses: run it in a network namespace of its own")
        super().__init__(folder)
        self.jars, self.port, self.warehouse = install_metastore(major), free_port(), folder / "warehouse"
        self.uri = f"thrift://127.0.0.1:{self.port}"
        properties = {
            "hive.metastore.warehouse.dir": self.warehouse, "datanucleus.schema.autoCreateAll": "true",
            "hive.metastore.schema.verification": "false", "hive.async.log.enabled": "false", "datanucleus.connectionPoolingType": "HikariCP",
            # Without the rest of Hive, the usual classes for these are missing.
            "metastore.task.threads.always": "org.apache.hadoop.hive.metastore.events.EventCleanerTask",
            "metastore.expression.proxy": "org.apache.hadoop.hive.metastore.DefaultPartitionExpressionProxy"}
        entries = "".join(f"<property><name>{name}</name><value>{value}</value></property>" for name, value in properties.items())
        (folder / ("hive-site.xml" if major == 2 else "metastore-site.xml")).write_text(f"<configuration>{entries}</configuration>")

    def command(self) -> Sequence[object]:
        return [java_17() / "bin/java", *JAVA_OPTIONS, "-Xmx600m", "-cp", f"{self.folder}:{self.jars}/*",
                "org.apache.hadoop.hive.metastore.HiveMetaStore", "-p", self.port]

    def is_ready(self) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0
