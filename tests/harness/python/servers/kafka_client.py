"""Runs the requests of `Kafka.request`, and answers each with a line.

It is a process of its own, because the Pythons of some suites lack librdkafka, and so that it shares no lock with a benchmark.
"""
import sys
import time
from typing import Any

from confluent_kafka import KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic, OffsetSpec  # type: ignore[attr-defined, unused-ignore]

TIMEOUT_SECONDS = 120
MAX_QUEUED_RECORDS = 50_000
# A broker that a test has killed is no news.
SETTINGS: dict[str, Any] = {"bootstrap.servers": sys.argv[1], "log_level": 0}


def create(topic: str, partitions: str, *settings: str) -> None:
    admin, deadline = AdminClient(SETTINGS), time.monotonic() + TIMEOUT_SECONDS
    request = NewTopic(topic, int(partitions), config=dict(setting.split("=", 1) for setting in settings))
    admin.create_topics([request])[topic].result(TIMEOUT_SECONDS)
    # The controller answers before the broker has the partitions.
    while not is_served(admin, topic, int(partitions)):
        if time.monotonic() > deadline:
            sys.exit(f"the topic {topic} has no leader")
        time.sleep(0.02)


def is_served(admin: Any, topic: str, partitions: int) -> bool:
    found = admin.list_topics(timeout=TIMEOUT_SECONDS).topics.get(topic)
    return found is not None and sum(partition.leader >= 0 for partition in found.partitions.values()) == partitions


def clear() -> None:
    admin = AdminClient(SETTINGS)
    while topics := [name for name in admin.list_topics(timeout=TIMEOUT_SECONDS).topics if not name.startswith("__")]:
        for deletion in admin.delete_topics(topics).values():
            try:
                deletion.result(TIMEOUT_SECONDS)
            except KafkaException as error:
                if error.args[0].code() != KafkaError.UNKNOWN_TOPIC_OR_PART:
                    raise


def end_offset(topic: str) -> int:
    admin = AdminClient(SETTINGS)
    [request] = admin.list_offsets({TopicPartition(topic, 0): OffsetSpec.latest()}).values()
    return request.result(TIMEOUT_SECONDS).offset


def send(topic: str, first: str, count: str, size: str, rate: str) -> None:
    """A record that is late does not delay the later ones."""
    errors = []
    producer = Producer(SETTINGS | {"enable.idempotence": True, "linger.ms": 0 if int(rate) else 5,
                                    "delivery.report.only.error": True, "on_delivery": lambda error, _: errors.append(error)})
    started = time.monotonic()
    for index in range(int(count)):
        if int(rate):
            time.sleep(max(0, started + index / int(rate) - time.monotonic()))
        producer.produce(topic, str(int(first) + index).zfill(int(size)))
        while len(producer) > MAX_QUEUED_RECORDS:
            producer.poll(0.01)
    if producer.flush(TIMEOUT_SECONDS) or errors:
        sys.exit(f"the broker has not taken all records: {errors[:1]}")


if __name__ == "__main__":
    requests: dict[str, Any] = {"create": create, "clear": clear, "end_offset": end_offset, "send": send}
    for line in sys.stdin:
        name, *arguments = line.split()
        print(requests[name](*arguments), flush=True)
