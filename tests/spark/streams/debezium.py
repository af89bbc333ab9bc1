"""Debezium's engine with the settings of examples/cdc, and librdkafka in the place of its sink.

    python debezium.py PROPERTIES POSTGRES_PORT BROKERS
"""
import pathlib
import sys
from typing import Any

from confluent_kafka import Producer
from pydbzengine import BasePythonChangeHandler, DebeziumJsonEngine

PREFIX = "debezium.source."
path, port, brokers = sys.argv[1:]
producer = Producer({"bootstrap.servers": brokers, "max.in.flight": 1})


class Sink(BasePythonChangeHandler):  # type: ignore[misc]
    def handleJsonBatch(self, records: list[Any]) -> None:
        for record in records:
            value = record.value()
            producer.produce(str(record.destination()), key=str(record.key()), value=None if value is None else str(value))
        producer.flush()


lines = [line.removeprefix(PREFIX) for line in pathlib.Path(path).read_text().splitlines() if line.startswith(PREFIX)]
DebeziumJsonEngine(handler=Sink(), properties={
    **dict(line.split("=", 1) for line in lines), "name": "cdc", "converter.schemas.enable": "false",
    "database.hostname": "127.0.0.1", "database.port": port, "database.user": "lake", "database.dbname": "postgres",
    "offset.storage.file.filename": "offsets.dat",
}).run()
