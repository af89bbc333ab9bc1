"""Debezium's connector for PostgreSQL in a standalone worker of Kafka Connect."""
import pathlib
from collections.abc import Mapping, Sequence

from processes import Postgres, free_port

from .install import from_maven
from .kafka import LOGGING, VERSIONS, Kafka
from .server import JAVA, Server, write_properties

JSON_CONVERTER = "org.apache.kafka.connect.json.JsonConverter"


class Debezium(Server):
    """Follows the database `postgres`. `connector` has further properties of the connector, `topic.prefix` among them."""

    def __init__(self, folder: pathlib.Path, postgres: Postgres, kafka: Kafka, connector: Mapping[str, object]) -> None:
        super().__init__(folder)
        self.jars = from_maven("debezium", f"org.apache.kafka:connect-runtime:{VERSIONS[4]}",
                               "io.debezium:debezium-connector-postgres:3.7.1.Final", *LOGGING)
        write_properties(folder / "worker.properties", {
            "bootstrap.servers": kafka.address, "listeners": f"http://127.0.0.1:{free_port()}", "plugin.discovery": "service_load",
            "key.converter": JSON_CONVERTER, "value.converter": JSON_CONVERTER,
            "offset.storage.file.filename": "offsets", "offset.flush.interval.ms": 5_000})
        write_properties(folder / "connector.properties", {
            "name": "changes", "connector.class": "io.debezium.connector.postgresql.PostgresConnector", "plugin.name": "pgoutput",
            **connector, "database.hostname": "127.0.0.1", "database.port": postgres.port, "database.dbname": "postgres",
            "database.user": "lake", "database.password": ""})

    def command(self) -> Sequence[object]:
        return [*JAVA, "-Xmx768m", "-cp", self.jars / "*", "org.apache.kafka.connect.cli.ConnectStandalone", "worker.properties",
                "connector.properties"]

    def is_ready(self) -> bool:
        """The first snapshot has been read by then."""
        return self.has_logged("Processing messages")
