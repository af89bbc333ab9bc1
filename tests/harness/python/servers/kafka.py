"""Apache Kafka as one process that is broker and controller, and librdkafka as the client that fills it."""
import os
import pathlib
import subprocess
import sys
from collections.abc import Sequence
from typing import Self

from processes import CACHE, ended_on_failure, free_port, run

from .install import from_maven
from .server import JAVA, Server, write_properties

VERSIONS = {3: "3.6.2", 4: "4.4.0"}
LOGGING = ["org.slf4j:slf4j-api:2.0.17", "org.slf4j:slf4j-simple:2.0.17"]
USER, PASSWORD = "ann", "ann-secret"
SCRAM_MECHANISMS = ["SCRAM-SHA-256", "SCRAM-SHA-512"]
# Of listeners that are not named after their protocol.
PROTOCOLS = {"MUTUAL": "SSL", "OLD": "SSL", "OAUTH": "SASL_PLAINTEXT"}
# Any 16 bytes, in Base64.
CLUSTER_ID = "AAAAAAAAAAAAAAAAAAAAAg"


class Kafka(Server):
    """Begins with `topic`. Clients at `address` need no login and may do everything."""

    def __init__(self, folder: pathlib.Path, topic: str = "records", partitions: int = 4, major: int = 4) -> None:
        super().__init__(folder)
        self.topic, self.partitions, self.records_sent = topic, partitions, 0
        self.jars = from_maven(f"kafka-{VERSIONS[major]}", f"org.apache.kafka:kafka_2.13:{VERSIONS[major]}", *LOGGING)
        self.addresses = {protocol: f"127.0.0.1:{free_port()}" for protocol in self.protocols()}
        self.address = self.addresses["PLAINTEXT"]
        self.controller = f"127.0.0.1:{free_port()}"
        self.url = f"kafka://{self.address}"
        # For a reader or writer of PySpark.
        self.options = {"kafka.bootstrap.servers": self.address}
        self.client: subprocess.Popen[str] | None = None

    def protocols(self) -> list[str]:
        return ["PLAINTEXT"]

    def properties(self) -> dict[str, object]:
        listeners = ",".join(f"{name}://{address}" for name, address in self.addresses.items())
        return {
            "node.id": 1, "process.roles": "broker,controller", "log.dirs": self.folder / "data",
            "controller.quorum.voters": f"1@{self.controller}", "controller.listener.names": "CONTROLLER",
            "listeners": f"CONTROLLER://{self.controller},{listeners}", "advertised.listeners": listeners,
            "listener.security.protocol.map": ",".join(["CONTROLLER:PLAINTEXT", *(f"{name}:{PROTOCOLS.get(name, name)}" for name in self.addresses)]),
            # The defaults need three brokers.
            "offsets.topic.replication.factor": 1, "transaction.state.log.replication.factor": 1, "transaction.state.log.min.isr": 1,
            "offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1,
            # Tests send records with timestamps of the past, and wait for compaction.
            "log.retention.ms": -1, "log.cleaner.backoff.ms": 200, "log.cleaner.dedupe.buffer.size": 2**22}

    def format_options(self) -> list[str]:
        return []

    def command(self) -> Sequence[object]:
        return [*JAVA, "-Xmx1g", "-cp", self.jars / "*", "kafka.Kafka", "server.properties"]

    def is_ready(self) -> bool:
        return self.has_logged("Kafka Server started")

    def create_topic(self, topic: str, partitions: int = 1, **settings: object) -> None:
        """Underscores in the names of settings stand for dots."""
        self.request("create", topic, partitions, *(f"{name.replace('_', '.')}={value}" for name, value in settings.items()))

    def reset(self) -> None:
        """Deletes all topics, and makes `topic` anew."""
        self.request("clear")
        self.create_topic(self.topic, self.partitions)
        self.records_sent = 0

    def send(self, count: int, size: int, rate: int = 0) -> int:
        """Sends the next numbers to `topic`, padded with zeros to `size`, at most `rate` a second. Returns how many were sent in all."""
        self.request("send", self.topic, self.records_sent, count, size, rate)
        self.records_sent += count
        return self.records_sent

    def end_offset(self, topic: str) -> int:
        """Of partition 0."""
        return int(self.request("end_offset", topic))

    def request(self, *words: object) -> str:
        """A failure ends the client, and the next request starts another."""
        if not self.client:
            python = os.environ.get("LAKE_TEST_PYTHON", CACHE / "python/bin/python")
            self.client = subprocess.Popen([python, "-P", pathlib.Path(__file__).with_name("kafka_client.py"), self.address],
                                           stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert self.client.stdin and self.client.stdout
        print(*words, file=self.client.stdin, flush=True)
        if not (answer := self.client.stdout.readline()):
            self.end_client()
            sys.exit(f"the client of Kafka failed at '{words[0]}'; the broker's log is {self.log}")
        return answer

    def end_client(self) -> None:
        if self.client:
            self.client.kill()
            self.client.communicate()
            self.client = None

    def __enter__(self) -> Self:
        write_properties(self.folder / "server.properties", self.properties())
        run([*JAVA, "-cp", self.jars / "*", "kafka.tools.StorageTool", "format", "--cluster-id", CLUSTER_ID, "--config", "server.properties",
             *self.format_options()], cwd=self.folder, capture_output=True)
        with ended_on_failure(self):
            self.start()
            self.create_topic(self.topic, self.partitions)
        return self

    def __exit__(self, *_: object) -> None:
        self.end_client()
        self.kill()


class SecuredKafka(Kafka):
    """Also listens with TLS and SASL. `USER` may use every topic that has no ACL. `authority` has signed all certificates.

    The listener MUTUAL wants one like `client.crt`. That of OLD has version 1, and is for another host.
    """

    def __init__(self, folder: pathlib.Path, topic: str = "records", partitions: int = 4, major: int = 4) -> None:
        super().__init__(folder, topic, partitions, major)
        self.authority = folder / "authority.pem"
        request = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", 2]
        run([*request, "-subj", "/CN=authority", "-keyout", "authority.key", "-out", self.authority], cwd=folder, capture_output=True)
        signed = ["-CA", self.authority, "-CAkey", "authority.key"]
        for name in ("broker", "client"):
            run([*request, "-subj", f"/CN={name}", *signed, "-keyout", f"{name}.key", "-out", f"{name}.crt",
                 "-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=CA:FALSE"], cwd=folder, capture_output=True)
        run(["openssl", "req", "-new", "-key", "broker.key", "-subj", "/CN=old", "-out", "old.csr"], cwd=folder, capture_output=True)
        run(["openssl", "x509", "-req", "-in", "old.csr", *signed, "-days", 2, "-out", "old.crt"], cwd=folder, capture_output=True)
        for name in ("broker", "old"):
            (folder / f"{name}.pem").write_text((folder / "broker.key").read_text() + (folder / f"{name}.crt").read_text())

    def protocols(self) -> list[str]:
        return ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL", "MUTUAL", "OLD"]

    def properties(self) -> dict[str, object]:
        scram = "org.apache.kafka.common.security.scram.ScramLoginModule required;"
        logins = {"PLAIN": f'org.apache.kafka.common.security.plain.PlainLoginModule required user_{USER}="{PASSWORD}";',
                  **dict.fromkeys(SCRAM_MECHANISMS, scram)}
        return super().properties() | {
            "ssl.keystore.type": "PEM", "ssl.keystore.location": "broker.pem", "sasl.enabled.mechanisms": ",".join(logins),
            "ssl.truststore.type": "PEM", "ssl.truststore.location": self.authority, "listener.name.mutual.ssl.client.auth": "required",
            "listener.name.old.ssl.keystore.location": "old.pem",
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS",
            "allow.everyone.if.no.acl.found": "true",
            **{f"listener.name.{listener}.{mechanism.lower()}.sasl.jaas.config": login
               for listener in ("sasl_plaintext", "sasl_ssl") for mechanism, login in logins.items()}}

    def format_options(self) -> list[str]:
        return [f"--add-scram={mechanism}=[name={USER},password={PASSWORD}]" for mechanism in SCRAM_MECHANISMS]


class OAuthKafka(Kafka):
    """Its listener OAUTH takes the tokens for `audience` that are signed with the keys at `keys_url`. A login lasts two seconds."""

    def __init__(self, folder: pathlib.Path, keys_url: str, issuer: str, audience: str) -> None:
        super().__init__(folder)
        self.expected = {"jwks.endpoint.url": keys_url, "expected.issuer": issuer, "expected.audience": audience}
        self.environment = {"JAVA_TOOL_OPTIONS": f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={keys_url}"}

    def protocols(self) -> list[str]:
        return ["PLAINTEXT", "OAUTH"]

    def properties(self) -> dict[str, object]:
        package, listener = "org.apache.kafka.common.security.oauthbearer", "listener.name.oauth.oauthbearer"
        return super().properties() | {
            "sasl.enabled.mechanisms": "OAUTHBEARER", "connections.max.reauth.ms": 2000,
            f"{listener}.sasl.jaas.config": f"{package}.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub=broker;",
            f"{listener}.sasl.server.callback.handler.class": f"{package}.OAuthBearerValidatorCallbackHandler",
            **{f"sasl.oauthbearer.{name}": value for name, value in self.expected.items()}}


class Follower(Kafka):
    """A further broker in the cluster of `first`, which stays its only controller."""

    def __init__(self, folder: pathlib.Path, first: Kafka, number: int) -> None:
        super().__init__(folder, f"first-of-{number}")
        self.first, self.number = first, number

    def properties(self) -> dict[str, object]:
        return super().properties() | {"node.id": self.number, "process.roles": "broker", "listeners": f"PLAINTEXT://{self.address}",
                                       "controller.quorum.voters": f"1@{self.first.controller}"}
