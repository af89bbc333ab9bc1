"""Brokers, registries and connectors of Debezium that do what their documentation allows."""
import gzip
import json
import sys
import uuid
from datetime import UTC, date, datetime
from struct import pack

import pyarrow
import pytest
from kafka_broker import Broker, legacy, zigzag
from web_server import WebServer

NOON = 1_750_000_000_000
TEXT = 'format = "text"'
CHANGES = 'format = "debezium"\nschema = { id = "int", v = "string" }\n'
AVRO = {"schema": json.dumps({"type": "record", "name": "row", "fields": [{"name": "id", "type": "int"}]})}


@pytest.fixture
def broker():
    with Broker() as started:
        yield started


@pytest.fixture
def job(project, broker):
    def write(source, mode="append", registry=None):
        project.job("\n".join([
            f'[connection.k]\nkind = "kafka"\nurl = "kafka://127.0.0.1:{broker.port}"', f'registry = "{registry.url}"' if registry else "",
            f'[[source]]\nname = "s"\nconnection = "k"\ntopic = "t"\n{source}',
            f'[[table]]\nname = "b.t"\nfrom = "s"\nmode = "{mode}"', "" if mode == "append" else 'keys = ["id"]']))
    return write


def update(value, second=0, before=None, row=1, **source):
    source["ts_ms"] = NOON + 1000 * second
    return json.dumps({"before": before, "after": {"id": row, "v": value}, "op": "u", "source": source}).encode()


def wal(lsn, last_commit):
    return {"lsn": lsn, "sequence": json.dumps([str(last_commit), str(lsn)])}


@pytest.mark.parametrize(("epochs", "values", "compacted"), [((1, 2), [], 300), ((-1, -1), [b"x"], 0), ((5, 2), [b"x"], 0)],
                         ids=["compacted since", "no epochs", "from a backup"])
def test_a_partition_that_was_cut_and_has_grown_again_is_a_gap(project, broker, job, epochs, values, compacted):
    job(TEXT)
    broker.epoch = min(epochs)
    broker.append(b"a", compacted=200)
    broker.epoch = epochs[0]
    broker.append(b"lost")
    project.run()
    broker.batches.pop()
    broker.epoch = epochs[1]
    broker.append(*values, compacted=compacted)
    project.fails("source-gap")
    project.run("--start-at", "now")
    broker.epoch += broker.epoch > 0
    broker.append(b"z")
    project.run()
    assert project.rows("b.t", "value") == [("a",), ("lost",), ("z",)]


def test_records_have_the_time_at_which_the_broker_stored_them(project, broker, job):
    job(TEXT)
    times = [NOON, NOON, NOON + 1, NOON + 5000, NOON + 9000, NOON + 9007]
    for part in (times[:1], times[1:]):
        for time in part:
            broker.append(b"a", b"b", stored_ms=time)
        project.run()
    assert [round(time.timestamp() * 1000) for _, time in project.rows("b.t", '"offset", "timestamp"')] == sorted(times * 2)


def test_old_formats_are_read_also_from_answers_that_are_cut(project, broker, job):
    def snappy(plain):
        return pyarrow.compress(plain, "snappy", asbytes=True)

    def in_blocks(plain):
        return b"\x82SNAPPY\0" + pack(">ii", 1, 1) + b"".join(pack(">i", len(b)) + b for b in map(snappy, [plain[:9], plain[9:]]))

    for magic in (0, 1):
        broker.append_legacy(legacy(magic, b"%d" % broker.end))
        for codec, compress in [(1, gzip.compress), (2, snappy), (2, in_blocks)]:
            messages = enumerate([legacy(magic, b"%d" % (broker.end + at)) for at in range(2)], 0 if magic else broker.end)
            plain = b"".join(pack(">qi", offset, len(message)) + message for offset, message in messages)
            broker.append_legacy(legacy(magic, compress(plain), codec), 2)
        broker.append(b"%d" % broker.end)
    broker.max_bytes = 150
    job(TEXT)
    project.run()
    assert project.rows("b.t", '"offset", value') == [(offset, str(offset)) for offset in range(16)]


def test_a_damaged_message_is_refused_with_a_remedy_that_works(project, broker, job):
    broker.append_legacy(legacy(1, b"x")[:-1] + b"y")
    broker.append(b"new", stored_ms=NOON)
    job(TEXT)
    assert "'start'" in project.fails("source-batch")
    job(TEXT + '\nstart = "2020-01-01"')
    project.run()
    assert project.rows("b.t", "value") == [("new",)]


def test_a_missing_right_to_read_is_named(project, broker, job):
    job(TEXT)
    broker.append(b"a")
    broker.may_read = False
    project.fails("source-denied")


def test_only_the_registry_itself_says_that_a_schema_is_missing(project, broker, job):
    broker.append(b"\0\0\0\0\1" + zigzag(5), b"\0\0\0\0\2" + zigzag(6))
    with WebServer(lambda _: (404, {}, {"error_code": 404})) as registry:
        job('format = "avro"\nschema = { id = "int" }\nmode = "drop"', registry=registry)
        project.fails("http-not-found")
        registry.reply = lambda path: (200, {}, AVRO) if path.endswith("/1") else (404, {}, {"error_code": 40403})
        project.run()
    assert project.rows("b.t", "id") == [(5,)]


def test_a_header_may_name_the_schema(project, broker, job):
    guid = uuid.uuid4()
    broker.append(zigzag(0), header=(b"__value_schema_id", b"\1" + guid.bytes))
    broker.append(zigzag(9), header=(b"__value_schema_id", b"\0\0\0\0\3"))
    with WebServer(lambda _: (200, {}, AVRO)) as registry:
        job('format = "avro"', registry=registry)
        project.run()
    assert {path for path, *_ in registry.requests} == {f"/schemas/guids/{guid}", "/schemas/ids/3"}
    assert project.rows("b.t", "id") == [(0,), (9,)]


@pytest.mark.parametrize(("in_parts", "keys"), [(False, "order_by_offset = true"), (True, "")])
def test_a_statement_of_mysql_that_waited_for_its_row_gives_the_current_version(project, broker, job, in_parts, keys):
    job(CHANGES + keys, "scd2")
    changes = [update("a", 0, pos=1), update("b", 9, {"id": 1, "v": "a"}, pos=2), update("c", 5, {"id": 1, "v": "b"}, pos=3)]
    for part in (changes[:2], changes[2:]):
        broker.append(*part, compacted=600)
        if in_parts:
            project.run()
    # A connector sends changes again after a crash. They are late, and get no new times.
    broker.append(*changes[1:])
    project.write("job.toml", (project.folder / "job.toml").read_text() + '\nlate = "ignore"\nsequence_by = ["_changed_at"]')
    broker.append(update("d", 9, pos=4))
    broker.append(update("other", 3, row=2, pos=5), key=b"2")
    project.run()
    versions = [row[1:] for row in project.rows("b.t", "valid_from, v, valid_to IS NULL")]
    assert versions == [("a", False), ("other", True), ("b", False), ("c", False), ("d", True)]


@pytest.mark.parametrize(("old", "new", "key"), [({"lsn": 2**40}, {"lsn": 2**25}, b"2"), ({"lsn": 800}, {"lsn": 720}, b"k"),
                                                 (wal(800, 792), wal(720, 712), b"2"), (wal(800, 792), {"lsn": 720}, b"2")],
                         ids=["far lower", "same key", "commits", "new connector"])
def test_a_moved_database_stops_a_merge_until_offsets_order_it(project, broker, job, old, new, key):
    job(CHANGES, "merge")
    broker.append(update("old", **old))
    project.run()
    broker.append(update("new", 60, **new), key=key)
    assert "order_by_offset" in project.fails("source-replaced")
    job(CHANGES + "order_by_offset = true", "merge")
    project.run()
    assert project.rows("b.t", "v") == [("new",)]


def test_long_transactions_and_repeated_changes_are_no_move(project, broker, job):
    job(CHANGES, "merge")
    broker.append(*[update("a", 0, **wal(16, 8)), update("b", 1, **wal(2**40, 24))] * 2)
    broker.append(update("long", 2, row=2, **wal(32, 2**40 + 8)), key=b"2")
    project.run()
    assert project.rows("b.t", "v") == [("b",), ("long",)]


@pytest.mark.parametrize(("mode", "keys"), [("merge", ""), ("scd2", ""), ("merge", 'mode = "drop"\nmax_malformed = "100%"')])
def test_a_large_value_stays_when_the_older_row_lacks_it_too(project, broker, job, mode, keys):
    job(CHANGES + keys, mode)
    placeholder = "__debezium_unavailable_value"
    for change in (update("large"), update(placeholder, 1, {"id": 1, "v": placeholder})):
        broker.append(change)
        project.run()
    assert project.rows("b.t", "v") == [("large",)]


def test_bytes_that_may_be_hex_need_the_job_to_say_so(project, broker, job):
    source = CHANGES.replace("string", "binary") + 'mode = "fail_fast"\n'
    broker.append(update("AQM="))
    job(source)
    project.run()
    broker.append(update("c0ffee00" * 4))
    assert "'binaries'" in project.fails("bad-record")
    job(source + 'binaries = "hex"')
    project.run()
    broker.append(update("abcd"), update("AQI="))
    job(source)
    project.run()
    assert project.rows("b.t", "v") == [(b"\1\2",), (b"\1\3",), (b"i\xb7\x1d",), (b"\xc0\xff\xee\0" * 4,)]


def test_a_topic_whose_bytes_all_look_like_hex_is_read_so(project, broker, job):
    job(CHANGES.replace("string", "binary"))
    for digits in ["deadbeef", "abcd"]:
        broker.append(update(digits))
        assert "'binaries'" in project.run()
    assert [value.hex() for [value] in project.rows("b.t", "v")] == ["abcd", "deadbeef"]


def test_short_base64_that_looks_like_hex_is_read_with_a_warning(project, broker, job):
    broker.append(update("abcd"))
    job(CHANGES.replace("string", "binary"))
    assert "is read as Base64" in project.run()
    assert project.rows("b.t", "v") == [(b"i\xb7\x1d",)]


def described(**columns):
    """An insert with its schema. Each column has the name of a type of Debezium, and a value."""
    fields = [{"field": name, "type": "struct", "name": f"io.debezium.time.{kind}"} for name, (kind, _) in columns.items()]
    schema = {"type": "struct", "fields": [{"field": "op", "type": "string"}, {"field": "after", "type": "struct", "fields": fields}]}
    payload = {"op": "c", "source": {}, "after": {name: value for name, (_, value) in columns.items()}}
    return json.dumps({"schema": schema, "payload": payload}).encode()


def test_structured_times_are_read_and_infinity_is_malformed(project, broker, job):
    job('format = "debezium"')
    day = {"year": 2024, "month": 2, "day": 29}
    zoned = {**day, "hour": 3, "minute": 4, "second": 5, "picoseconds": 6_000_000, "offsetSeconds": 3600}
    for nanos in (0, 2**63 - 1, -2**63):
        broker.append(described(d=("StructuredDate", day), z=("StructuredZonedTimestampPrecision6", zoned), n=("NanoTimestamp", nanos)))
    project.run()
    same = (date(2024, 2, 29), datetime(2024, 2, 29, 2, 4, 5, 6, UTC))
    assert project.rows("b.t", "d, z, n IS NULL, _rescued IS NULL") == [(*same, False, True)] + [(*same, True, False)] * 2


def test_a_table_that_has_structured_dates_as_json_goes_on(project, broker, job):
    day = {"year": 2024, "month": 2, "day": 29}
    for keys in ('schema = { d = "string" }', ""):
        job(f'format = "debezium"\n{keys}')
        broker.append(described(d=("StructuredDate", day)))
        project.run()
    assert [json.loads(text) for [text] in project.rows("b.t", "d")] == [day, day]


def test_a_stream_does_not_take_a_topic_without_a_right_for_an_empty_one(project, broker):
    broker.may_describe = False
    project.environment["PYSPARK_PYTHON"] = sys.executable
    project.write("job.py", "from pyspark.sql import SparkSession\nSparkSession.builder.getOrCreate().readStream.format('kafka')"
                  f".option('kafka.bootstrap.servers', '127.0.0.1:{broker.port}').load(subscribe='t')"
                  ".writeStream.format('noop').trigger(availableNow=True).start().awaitTermination()")
    done = project.lake("submit", "job.py")
    assert done.returncode and "not authorized for topic 't'" in done.stderr, done.stderr
