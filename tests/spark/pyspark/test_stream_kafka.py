"""Topics as sources and sinks, over Apache Kafka."""
import json
import pathlib
import threading

import pytest
from pyspark import errors
from pyspark.sql import functions as F
from pyspark.sql.avro.functions import from_avro, to_avro
from streams import drain, put, rows, wait_until
from test_stream_checkpoints import as_spark


def send(spark, kafka, *numbers):
    """Even numbers go to partition 0."""
    records = spark.createDataFrame([(str(number), number % 2) for number in numbers], "value string, partition int")
    records.write.format("kafka").options(**kafka.options, topic="orders").save()


def orders(reader, kafka, **options):
    options = options if {"assign", "subscribePattern"} & set(options) else {"subscribe": "orders", **options}
    return reader.format("kafka").options(**kafka.options, **options).load()


def values(frame):
    return frame.select(F.col("value").cast("string").cast("int"))


def flat(batches):
    return [[row[0] for row in found] for _, found in batches]


def test_records_keep_all_their_parts(spark, kafka):
    put("in/0.json", '{"key": "k", "value": "é"}\n{"key": "gone"}')
    headers = F.expr("array(named_struct('key', 'origin', 'value', X'01'))")
    records = spark.readStream.schema("key string, value string").json("in").withColumns({"headers": headers, "topic": F.lit("orders")})
    query = records.writeStream.format("kafka").options(**kafka.options, checkpointLocation="sink").trigger(once=True).start()
    query.awaitTermination()
    assert query.lastProgress["sink"]["numOutputRows"] == 2
    read = orders(spark.read, kafka, includeHeaders=True)
    assert read.schema.simpleString() == ("struct<key:binary,value:binary,topic:string,partition:int,offset:bigint,timestamp:timestamp,"
                                          "timestampType:int,headers:array<struct<key:string,value:binary>>>")
    found = read.selectExpr("string(key)", "string(value)", "topic", "timestampType", "hex(headers[0].value)")
    assert rows(found) == [("gone", None, "orders", 0, "01"), ("k", "é", "orders", 0, "01")]
    with pytest.raises(errors.AnalysisException, match="the column 'value' is bigint"):
        spark.range(1).toDF("value").write.format("kafka").options(**kafka.options, topic="orders").save()


def test_a_read_has_its_bounds(spark, kafka):
    send(spark, kafka, *range(6))
    bounds = {"startingOffsets": json.dumps({"orders": {"0": 1, "1": -2}}), "endingOffsets": json.dumps({"orders": {"0": -1, "1": 1}})}
    assert rows(values(orders(spark.read, kafka, **bounds))) == [(1,), (2,), (4,)]
    assert rows(values(orders(spark.read, kafka, assign='{"orders": [1]}'))) == [(1,), (3,), (5,)]
    assert orders(spark.read, kafka, subscribePattern="ord.*", startingTimestamp=1).count() == 6
    with pytest.raises(errors.IllegalArgumentException, match="must name each partition"):
        orders(spark.read, kafka, startingOffsets='{"orders": {"0": 1}}').count()


def test_a_stream_begins_where_it_was_first_started(spark, kafka):
    send(spark, kafka, *range(6))
    latest = values(orders(spark.readStream, kafka))
    assert flat(drain(latest)) == [[]]
    limited = values(orders(spark.readStream, kafka, startingOffsets="earliest", maxOffsetsPerTrigger=4))
    assert flat(drain(limited, "limited")) == [[0, 1, 2, 3], [4, 5]]
    send(spark, kafka, 6, 7)
    assert flat(drain(latest)) == flat(drain(limited, "limited")) == [[6, 7]]
    assert drain(latest) == []


def test_offsets_of_spark_are_taken_over_and_lost_records_are_reported(spark, kafka):
    send(spark, kafka, *range(6))
    put("checkpoint/sources/0/0", '\0v1\n{"orders":{"1":0,"0":0}}')
    as_spark(0, {"orders": {"1": 2, "0": 1}})
    assert drain(values(orders(spark.readStream, kafka))) == [(1, [(2,), (4,), (5,)])]
    as_spark(2, {"orders": {"1": 3, "0": 99}})
    with pytest.raises(errors.StreamingQueryException, match="orders-0 ends at 3, before 99.*failOnDataLoss"):
        drain(orders(spark.readStream, kafka))
    assert drain(values(orders(spark.readStream, kafka, failOnDataLoss=False))) == [(3, [])]
    send(spark, kafka, 6)
    assert drain(values(orders(spark.readStream, kafka))) == [(4, [(6,)])]


def test_a_topic_that_is_missing_keeps_its_position_and_the_lag_is_reported(spark, kafka):
    send(spark, kafka, *range(4))
    as_spark(0, {"orders": {"0": 0, "1": 0}, "away": {"0": 7}})
    frame = orders(spark.readStream, kafka, subscribe="orders,away", failOnDataLoss=False, maxOffsetsPerTrigger=2)
    query = frame.writeStream.format("noop").trigger(availableNow=True).start(checkpointLocation="checkpoint")
    query.awaitTermination()
    assert [progress["sources"][0]["metrics"]["maxOffsetsBehindLatest"] for progress in query.recentProgress] == ["1", "0"]
    assert json.loads(pathlib.Path("checkpoint/offsets/2").read_text().splitlines()[2]) == {"orders": {"0": 2, "1": 2}, "away": {"0": 7}}


@pytest.mark.parametrize("fails_on_loss", [True, False])
def test_a_topic_that_is_made_anew_is_noticed_although_its_end_has_passed_the_old_one(spark, kafka, fails_on_loss):
    seen, is_recreated = [], threading.Event()

    def collect(batch, _):
        seen.extend(row[0] for row in batch.collect())
        is_recreated.wait(60)

    send(spark, kafka, 0)
    frame = values(orders(spark.readStream, kafka, startingOffsets="earliest", failOnDataLoss=fails_on_loss))
    query = frame.writeStream.foreachBatch(collect).start()
    wait_until(lambda: seen == [0])
    kafka.reset()
    send(spark, kafka, 2, 4, 6)
    is_recreated.set()
    if fails_on_loss:
        with pytest.raises(errors.StreamingQueryException, match="'orders' was deleted and made anew.*new checkpoint"):
            query.processAllAvailable()
    else:
        wait_until(lambda: 6 in seen)
        assert seen == [0, 2, 4, 6]


def test_a_query_outlasts_a_broker_that_is_away(spark, kafka):
    query = values(orders(spark.readStream, kafka)).writeStream.format("memory").queryName("out").start()
    kafka.send(3, 1)
    query.processAllAvailable()
    kafka.kill()
    assert query.awaitTermination(1) is False
    kafka.start()
    kafka.send(2, 1)
    wait_until(lambda: sum(progress["numInputRows"] for progress in query.recentProgress) == 5)
    assert rows(spark.table("out")) == [(number,) for number in range(5)]


def test_a_backlog_has_the_same_rows_and_true_counts_however_it_is_read(spark, kafka):
    spark.conf.set("spark.sql.ansi.enabled", True)
    def run(frame, function):
        query = frame.writeStream.foreachBatch(lambda batch, _: function(batch)).trigger(availableNow=True).start()
        query.awaitTermination()
        return [progress["numInputRows"] for progress in query.recentProgress]

    def read_often(batch):
        first = batch.limit(3).collect()
        batch.write.format("delta").save("t")
        everything = batch.select("n", "id").collect()
        assert [row[:2] for row in first] == [tuple(row) for row in everything[:3]]
        assert sorted(map(tuple, everything)) == sorted(map(tuple, spark.read.format("delta").load("t").select("n", "id").collect()))
        assert batch.select("id").join(batch.select("id"), "id").count() == len(everything) == count

    count = 60_000
    kafka.send(count, 100)
    records = orders(spark.readStream, kafka, startingOffsets="earliest").selectExpr("bigint(string(value)) AS n", "uuid() AS id", "value")
    for function in lambda batch: None, lambda batch: batch.isEmpty(), read_often:
        assert run(records, function) == [count]
    for function in lambda batch: None, lambda batch: batch.count():
        with pytest.raises(errors.StreamingQueryException, match="(?i)by.zero") as failure:
            run(records.withColumn("bad", F.expr(f"1 div ({count - 1} - n)")), function)
        assert "the function has failed" not in str(failure.value)


ORDER = json.dumps({"type": "record", "name": "Order", "namespace": "shop", "fields": [
    {"name": "id", "type": "long"}, {"name": "note", "type": ["null", "string"]},
    {"name": "price", "type": {"type": "bytes", "logicalType": "decimal", "precision": 8, "scale": 2}},
    {"name": "at", "type": {"type": "long", "logicalType": "timestamp-millis"}},
    {"name": "key", "type": {"type": "string", "logicalType": "uuid"}},
    {"name": "tags", "type": {"type": "map", "values": {"type": "array", "items": "int"}}},
    {"name": "before", "type": ["null", {"type": "record", "name": "Row", "fields": [{"name": "day", "type": {"type": "int", "logicalType": "date"}}]}]},
    {"name": "after", "type": ["null", "Row"]}]})
# As fastavro 1.14 writes it.
ORDER_BYTES = bytes.fromhex("0d0204c3a90404e280b4b98d95674830303030303030302d303030302d303030302d303030302d3030303030303030303030310202"
                            "6104020400000002c2c002")


def test_avro_has_the_bytes_of_another_writer(spark):
    records = spark.createDataFrame([(ORDER_BYTES,), (None,), (b"\x0d\x07",)], "value binary")
    order = from_avro("value", ORDER, {"mode": "PERMISSIVE"}).alias("o")
    assert [row[0] for row in records.select(order.cast("string")).collect()] == [
        "{-7, é, 12.50, 2026-03-01 10:00:00, 00000000-0000-0000-0000-000000000001, {a -> [1, 2]}, null, {2026-03-01}}", None,
        "{null, null, null, null, null, null, null, null}"]
    assert [row[0] for row in records.limit(2).select(to_avro(order, ORDER)).collect()] == [ORDER_BYTES, None]
    with pytest.raises(errors.PySparkException, match="does not fit its Avro schema"):
        records.select(from_avro("value", ORDER)).collect()
    with pytest.raises(errors.PySparkException, match="has no field 'other'"):
        spark.range(1).select(to_avro(F.struct(F.col("id").alias("other")), ORDER)).collect()
    suit = json.dumps({"type": "enum", "name": "Suit", "symbols": ["SPADES", "HEARTS"]})
    assert rows(spark.range(1).select(from_avro(F.lit(b"\x02"), suit), to_avro("id", '["null", "long"]'))) == [("HEARTS", b"\x02\x00")]
    with pytest.raises(errors.AnalysisException, match="its Avro schema"):
        spark.range(1).select(to_avro("id")).collect()


def test_a_view_of_a_topic_gets_new_records_and_a_mistyped_topic_fails(spark, kafka):
    send(spark, kafka, 1)
    values(orders(spark.read, kafka)).createTempView("seen")
    assert rows(spark.table("seen")) == [(1,)]
    send(spark, kafka, 2)
    assert rows(spark.table("seen")) == [(1,), (2,)]
    with pytest.raises(errors.PySparkException, match="no such topic"):
        orders(spark.read, kafka, assign='{"ordrs": [0]}').count()
