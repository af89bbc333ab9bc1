"""Debezium's engine takes the changes that a slot of PostgreSQL has, as JSON, and stores them nowhere. Prints how many it took
in a second, in the second half of its time: the start of Java and its compiler do not count. It ends after half a minute of changes
if it does not have them all by then. The engine's log has standard output, so the figure is on standard error.

    python debezium_engine.py PORT SLOT PUBLICATION CHANGES
"""
import os
import sys
import time

from pydbzengine import BasePythonChangeHandler, DebeziumJsonEngine

LONGEST_SECONDS = 30


class Counter(BasePythonChangeHandler):  # type: ignore[misc]
    def __init__(self, expected: int) -> None:
        self.expected, self.taken = expected, 0
        # After each batch: the time, and the changes until then.
        self.batches: list[tuple[float, int]] = []

    def handleJsonBatch(self, records: list[object]) -> None:
        self.taken += len(records)
        now = time.monotonic()
        self.batches.append((now, self.taken))
        # The package would call Java once for each record that is left, which is no cost of Debezium.
        records.clear()
        started = self.batches[0][0]
        if self.taken >= self.expected or now - started > LONGEST_SECONDS:
            middle, before = max(batch for batch in self.batches if batch[0] <= (started + now) / 2)
            print((self.taken - before) / (now - middle), file=sys.stderr, flush=True)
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
