"""What brokers do to a topic: compression, transactions, compaction, retention, more partitions, a crash."""
import datetime
import decimal
import json
import random

import pytest
from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.admin import NewPartitions
from deltalake import DeltaTable
from topics import FIRST_TIMESTAMP, TIMEOUT_SECONDS, Record, admin, numbered, producer, read_numbers, send, wait_for_all, write_job

import processes

CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
RECORDS_OF_A_CODEC = 2_000
SCHEMA = 'schema = { id = "bigint", amount = "decimal(12,2)", city = "string", at = "timestamp" }'


def order(number):
    """A record and the row of its JSON. Some have no key, and some are tombstones."""
    timestamp = FIRST_TIMESTAMP + datetime.timedelta(milliseconds=number)
    row = {"id": number, "amount": decimal.Decimal(number - 500).scaleb(-2), "city": f"Köln {number}", "at": timestamp}
    value = None if number % 11 == 0 else json.dumps(row, default=str, ensure_ascii=False).encode()
    key = None if number % 7 == 0 else number.to_bytes(4, "big")
    headers = [("trace", b"\x00\xff"), ("trace", str(number).encode())]
    return Record(value, key, number % 3, headers, timestamp), row if value else None


def test_a_cluster_reads_each_codec_as_bytes_and_as_json(project, kafka):
    def read(table, source, *ordering):
        write_job(project, kafka.url, source, table=table)
        cluster.submit(project.folder / "job.toml")
        return DeltaTable(project.path(table)).to_pyarrow_table().sort_by([(column, "ascending") for column in ordering]).to_pylist()

    raw, typed = [], []
    with processes.Cluster(project.folder / "cluster") as cluster:
        for turn, codec in enumerate(CODECS):
            records, rows = zip(*map(order, range(turn * RECORDS_OF_A_CODEC, (turn + 1) * RECORDS_OF_A_CODEC)))
            for record, offset in zip(records, send(producer(kafka, compression_type=codec), records)):
                headers = [{"key": key, "value": value} for key, value in record.headers]
                raw.append({"key": record.key, "value": record.value, "headers": headers, "partition": record.partition,
                            "offset": offset, "timestamp": record.timestamp})
            typed += [row | {"_rescued": None} for row in rows if row]
            assert read("b.raw", "", "timestamp") == raw, codec
            assert read("b.typed", f'format = "json"\nmode = "permissive"\n{SCHEMA}', "id") == typed, codec


def test_records_of_a_transaction_come_with_its_commit_and_never_after_an_abort(project, kafka):
    write_job(project, kafka.url)
    first, second = (producer(kafka, transactional_id=name) for name in ("first", "second"))
    for client in first, second:
        client.init_transactions(TIMEOUT_SECONDS)
    send(producer(kafka), numbered(0, 2))
    first.begin_transaction()
    second.begin_transaction()
    send(first, numbered(100, 110))
    send(second, numbered(2, 4))
    send(first, numbered(110, 120) + numbered(120, 130, partition=1))
    send(producer(kafka), numbered(4, 6))
    assert read_numbers(project) == [0, 1]
    second.commit_transaction(TIMEOUT_SECONDS)
    assert read_numbers(project) == [0, 1]
    first.abort_transaction(TIMEOUT_SECONDS)
    first.begin_transaction()
    send(first, numbered(6, 8, partition=1))
    first.commit_transaction(TIMEOUT_SECONDS)
    # The broker writes the markers after it has answered.
    processes.wait_for("the committed records", lambda: len(read_numbers(project)) >= 8)
    assert read_numbers(project) == list(range(8))


def test_a_compacted_topic_gives_the_records_that_are_left(project, kafka):
    def first_offset():
        consumer.assign([TopicPartition("compacted", 0, 0)])
        return consumer.poll(TIMEOUT_SECONDS).offset()

    kafka.create_topic("compacted", cleanup_policy="compact", segment_ms=1, min_cleanable_dirty_ratio=0)
    client = producer(kafka)
    send(client, [Record(str(number).encode(), bytes([number % 5])) for number in range(100)], "compacted")
    # The newest segment is never compacted.
    send(client, [Record(b"100", b"last", timestamp=FIRST_TIMESTAMP + datetime.timedelta(days=1))], "compacted")
    consumer = Consumer({"bootstrap.servers": kafka.address, "group.id": "unused", "enable.auto.commit": False})
    processes.wait_for("the compaction", lambda: first_offset() == 95, 120)
    consumer.close()
    write_job(project, kafka.url, topic="compacted")
    assert read_numbers(project) == read_numbers(project) == list(range(95, 101))


def test_a_record_of_many_megabytes_is_whole(project, kafka):
    kafka.create_topic("large", max_message_bytes=2**25)
    values = [b"a", random.Random(1).randbytes(10 * 2**20), b"z"]
    send(producer(kafka, message_max_bytes=2**25), [Record(value) for value in values], "large")
    write_job(project, kafka.url, "", topic="large")
    project.run()
    assert project.rows("b.t", '"offset", value') == list(enumerate(values))


def test_a_new_partition_is_read_from_its_first_record(project, kafka):
    write_job(project, kafka.url, 'format = "text"\nstart = "latest"')
    send(producer(kafka), numbered(0, 3))
    assert read_numbers(project) == []
    client = admin(kafka)
    wait_for_all(client.create_partitions([NewPartitions("records", 4)]))
    processes.wait_for("the partition", lambda: len(client.list_topics("records").topics["records"].partitions) == 4)
    send(producer(kafka), numbered(3, 5) + numbered(5, 7, partition=3))
    assert read_numbers(project) == [3, 4, 5, 6]


@pytest.mark.parametrize(("removed_before", "expected"), [(3, [*range(6)]), (4, None)])
def test_only_unread_records_that_were_removed_are_a_gap(project, kafka, removed_before, expected):
    write_job(project, kafka.url)
    send(producer(kafka), numbered(0, 3))
    project.run()
    send(producer(kafka), numbered(3, 6))
    client = admin(kafka)
    wait_for_all(client.delete_records([TopicPartition("records", 0, removed_before)]))
    if expected:
        assert read_numbers(project) == expected
    else:
        project.fails("source-gap")
        assert project.rows("b.t", "value") == [("0",), ("1",), ("2",)]


def test_a_topic_that_was_made_anew_is_noticed_although_it_is_longer(project, kafka):
    write_job(project, kafka.url)
    send(producer(kafka), numbered(0, 3))
    project.run()
    kafka.reset()
    send(producer(kafka), numbered(10, 20))
    project.fails("source-replaced")
    assert read_numbers(project, "--full-refresh") == list(range(10, 20))


def test_a_table_goes_on_after_a_crash_of_the_broker(project, kafka):
    write_job(project, kafka.url)
    kafka.send(100, 3)
    project.run()
    kafka.send(100, 3)
    kafka.kill()
    kafka.start()
    kafka.send(100, 3)
    assert read_numbers(project) == list(range(300))
