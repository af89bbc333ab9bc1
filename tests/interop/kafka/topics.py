"""Writes records with librdkafka, and the job that reads them."""
import dataclasses
import datetime
from typing import Any

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient
from project import Project
from servers.kafka import Kafka

TIMEOUT_SECONDS = 60
FIRST_TIMESTAMP = datetime.datetime(2026, 1, 2, 3, 4, 5, tzinfo=datetime.UTC)


@dataclasses.dataclass
class Record:
    value: bytes | None
    key: bytes | None = None
    partition: int = 0
    headers: list[tuple[str, bytes]] = dataclasses.field(default_factory=list)
    timestamp: datetime.datetime = FIRST_TIMESTAMP


def numbered(first: int, end: int, partition: int = 0) -> list[Record]:
    return [Record(str(number).encode(), partition=partition) for number in range(first, end)]


def producer(kafka: Kafka, **settings: object) -> Any:
    """Underscores in the names of settings stand for dots."""
    own = {name.replace("_", "."): value for name, value in settings.items()}
    return Producer({"bootstrap.servers": kafka.address, "enable.idempotence": True, "log_level": 0, **own})


def admin(kafka: Kafka) -> Any:
    """Keep it in a variable: its requests fail when it is collected."""
    return AdminClient({"bootstrap.servers": kafka.address})


def wait_for_all(requests: dict[Any, Any]) -> None:
    for request in requests.values():
        request.result(TIMEOUT_SECONDS)


def send(client: Any, records: list[Record], topic: str = "records") -> list[int]:
    """The offsets that the records have got."""
    answers: dict[int, Any] = {}
    for at, record in enumerate(records):
        client.produce(topic, record.value, record.key, record.partition, headers=record.headers,
                       timestamp=round(record.timestamp.timestamp() * 1000),
                       on_delivery=lambda error, message, at=at: answers.update({at: error or message.offset()}))
    assert client.flush(TIMEOUT_SECONDS) == 0
    assert [answer for answer in answers.values() if not isinstance(answer, int)] == []
    return [answers[at] for at in range(len(records))]


def write_job(project: Project, url: str, source: str = 'format = "text"', connection: str = "", topic: str = "records",
              table: str = "b.t") -> None:
    """`source` and `connection` are further lines of these sections."""
    project.job(f'[connection.brokers]\nkind = "kafka"\nurl = "{url}"\n{connection}\n'
                f'[[source]]\nname = "records"\nconnection = "brokers"\ntopic = "{topic}"\n{source}\n'
                f'[[table]]\nname = "{table}"\nfrom = "records"\nmode = "append"', name=table.replace(".", "_"))


def read_numbers(project: Project, *options: str) -> list[int]:
    """What the table has after one more run."""
    project.run(*options)
    return [number for number, in project.rows("b.t", "CAST(value AS INT)")]
