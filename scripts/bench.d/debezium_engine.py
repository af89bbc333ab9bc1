"""Debezium's engine takes the changes that a slot of PostgreSQL has, as JSON, and stores them nowhere. Prints how many it took
in a second, from its first batch on: the start of Java does not count. The engine's log has standard output, so the figure is on
standard error.

    python debezium_engine.py PORT SLOT PUBLICATION CHANGES
"""
import os
import sys
import time

from pydbzengine import BasePythonChangeHandler, DebeziumJsonEngine


class Counter(BasePythonChangeHandler):  # type: ignore[misc]
    def __init__(self, expected: int) -> None:
        self.expected, self.first, self.taken, self.started = expected, 0, 0, 0.0

    def handleJsonBatch(self, records: list[object]) -> None:
        if not self.taken:
            self.first, self.started = len(records), time.monotonic()
        self.taken += len(records)
        # The package would call Java once for each record that is left, which is no cost of Debezium.
        records.clear()
        if self.taken >= self.expected:
            print((self.taken - self.first) / (time.monotonic() - self.started), file=sys.stderr, flush=True)
            # Threads of Java would keep the process.
            os._exit(0)


port, slot, publication, changes = sys.argv[1:]
DebeziumJsonEngine(handler=Counter(int(changes)), properties={
    "name": "bench", "topic.prefix": "bench", "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
    "database.hostname": "127.0.0.1", "database.port": port, "database.user": "lake", "database.dbname": "postgres",
    "plugin.name": "pgoutput", "slot.name": slot, "publication.name": publication, "publication.autocreate.mode": "disabled",
    "snapshot.mode": "no_data", "offset.storage": "org.apache.kafka.connect.storage.MemoryOffsetBackingStore",
    # Its quickest: no schema in each record, and no pause between batches.
    "converter.schemas.enable": "false", "poll.interval.ms": "1",
}).run()
sys.exit("the engine has ended before it had all changes")
