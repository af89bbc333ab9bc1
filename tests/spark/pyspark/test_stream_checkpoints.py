"""A checkpoint gives each row to its sink once: after a kill, after Spark, and after a shared gateway."""
import json
import pathlib
import shutil

import delta_reader
import processes
import pytest
from pyspark import errors
from pyspark.sql import functions as F
from streams import drain, put, rows, wait_until

PROGRAM = """
    import sys
    from pyspark.sql import SparkSession
    spark = SparkSession.builder.getOrCreate()
    numbers = spark.readStream.schema("n int").option("maxFilesPerTrigger", 1).csv("in").distinct()
    numbers.writeStream.format(sys.argv[1]).option("checkpointLocation", "checkpoint").trigger(availableNow=True).start("t").awaitTermination()
    print(sorted(row.n for row in spark.read.format(sys.argv[1]).load("t").collect()))
"""


def as_spark(batch, end, is_committed=True):
    """Writes a batch into the folder `checkpoint` as Spark 4.2 does."""
    put("checkpoint/metadata", '{"id":"3654586a-30a8-4f92-9f4e-3805a0d980d3"}')
    head = {"batchWatermarkMs": 0, "batchTimestampMs": 1798547057081, "conf": {"spark.sql.shuffle.partitions": "200"}}
    put(f"checkpoint/offsets/{batch}", f"v1\n{json.dumps(head)}\n{json.dumps(end)}")
    if is_committed:
        put(f"checkpoint/commits/{batch}", 'v1\n{"nextBatchWatermarkMs":0}')


@pytest.mark.parametrize(("sink", "point"), [("delta", "stream-offsets-written"), ("delta", "stream-sink-written"),
                                             ("parquet", "files-shown"), ("parquet", "stream-sink-written")])
@pytest.mark.fault_points
def test_a_killed_batch_is_written_once(submit, tmp_path, sink, point):
    put(tmp_path / "in/0.csv", "1\n2\n")
    assert submit(PROGRAM, sink).stdout == "[1, 2]\n"
    put(tmp_path / "in/1.csv", "2\n3\n")
    fault = processes.Point(tmp_path / "fault", point, "kill")
    assert submit(PROGRAM, sink, env=fault.environment).returncode != 0 and fault.fired()
    put(tmp_path / "in/2.csv", "3\n4\n")
    assert submit(PROGRAM, sink).stdout == "[1, 2, 3, 4]\n"
    assert len(list((tmp_path / "checkpoint/lake-state").iterdir())) == 1


@pytest.mark.fault_points
def test_files_of_a_first_batch_that_was_killed_are_not_read(submit, spark, tmp_path):
    put(tmp_path / "in/0.csv", "1\n")
    fault = processes.Point(tmp_path / "fault", "files-shown", "kill")
    assert submit(PROGRAM, "parquet", env=fault.environment).returncode != 0 and list(tmp_path.glob("t/*.parquet"))
    assert spark.read.schema("n int").parquet("t").count() == 0


def test_a_sink_that_would_skip_batches_is_refused(spark):
    def start(kind, checkpoint):
        return numbers.writeStream.format(kind).option("checkpointLocation", checkpoint).start(kind)

    pathlib.Path("in").mkdir()
    numbers = spark.readStream.schema("n int").csv("in")
    first, second, table = start("json", "a"), start("json", "b"), start("delta", "c")
    put("in/0.csv", "1\n")
    with pytest.raises(errors.StreamingQueryException, match="another query has started to write"):
        first.processAllAvailable()
    for query in second, table:
        query.processAllAvailable()
        query.stop()
    with pytest.raises(errors.PySparkException, match="has batches that the checkpoint does not know"):
        start("json", "a")
    for log in "offsets", "commits", "sources":
        shutil.rmtree(f"c/{log}")
    with pytest.raises(errors.PySparkException, match="has batch 0 of this query, which its checkpoint has not reached"):
        start("delta", "c")


def test_old_entries_are_removed(spark):
    query = spark.readStream.format("rate-micro-batch").option("rowsPerBatch", 1).load().writeStream.format("noop").start(checkpointLocation="c")
    wait_until(pathlib.Path("c/commits/111").exists)
    query.stop()
    for log in "offsets", "commits":
        kept = sorted(int(entry.name) for entry in pathlib.Path("c", log).iterdir())
        assert kept[0] >= 10 and len(kept) == kept[-1] - kept[0] + 1 > 100


def test_aggregates_keep_the_values_that_their_rows_came_with(spark):
    put("in/0.csv", "1\n")
    firsts = spark.readStream.schema("n int").csv("in").agg(F.first(F.current_timestamp()))
    [(_, before)] = drain(firsts, mode="complete")
    put("in/1.csv", "2\n")
    assert drain(firsts, mode="complete") == [(1, before)]


def test_files_go_on_after_spark_with_its_unfinished_batch(spark, tmp_path):
    for batch, name in enumerate(["a é%.csv", "b.csv"]):
        put(f"in/{name}", f"{batch}\n")
        entry = {"path": f"file://{tmp_path}/in/{name.replace('%', '%25').replace(' ', '%20')}", "timestamp": 1, "batchId": batch}
        put(f"checkpoint/sources/0/{batch}", f"v1\n{json.dumps(entry, ensure_ascii=False)}")
        as_spark(batch, {"logOffset": batch}, is_committed=batch == 0)
    put("in/c.csv", "2\n")
    numbers = spark.readStream.schema("n int").csv("in")
    with pytest.raises(errors.PySparkException, match="state that Spark has written.*new checkpointLocation"):
        drain(numbers.distinct())
    assert drain(numbers) == [(1, [(1,)]), (2, [(2,)])]


@pytest.mark.parametrize(("version", "index", "is_start", "expected"), [(2, -1, False, [2, 3]), (2, 0, True, [1, 2, 3]), (3, -100, False, [3])])
def test_a_table_goes_on_after_spark(spark, version, index, is_start, expected):
    for number in range(4):
        spark.range(number, number + 1).write.format("delta").mode("append").save("t")
    table_id = delta_reader.DeltaTable("t").metadata().id
    as_spark(0, {"sourceVersion": 1, "reservoirId": table_id, "reservoirVersion": version, "index": index, "isStartingVersion": is_start})
    assert [row[0] for _, found in drain(spark.readStream.format("delta").load("t")) for row in found] == expected


def test_a_checkpoint_of_another_query_or_with_a_hole_is_refused(spark):
    put("in/0.csv", "1\n")
    numbers = spark.readStream.schema("n int").csv("in")
    drain(numbers.agg(F.sum("n")), mode="complete")
    put("in/1.csv", "2\n")
    other = spark.readStream.schema("n int").csv("in")
    for frame, message in [(numbers.union(other).agg(F.sum("n")), "has 1 sources"), (numbers, "other aggregations"),
                           (numbers.agg(F.max("n")), "has state for groups with sum")]:
        with pytest.raises(errors.PySparkException, match=message):
            drain(frame, mode="update")
    [state] = pathlib.Path("checkpoint/lake-state").iterdir()
    whole = state.read_bytes()
    state.write_bytes(whole[:len(whole) // 2])
    with pytest.raises(errors.StreamingQueryException, match="missing, damaged"):
        drain(numbers.agg(F.sum("n")), mode="complete")
    state.write_bytes(whole)
    assert drain(numbers.agg(F.sum("n")), mode="complete") == [(1, [(3,)])]
    shutil.rmtree("checkpoint/offsets")
    with pytest.raises(errors.PySparkException, match="offsets/1' of the stream is missing"):
        drain(numbers)


def test_a_large_state_grows_by_files_that_are_merged(spark):
    ticks = spark.readStream.format("rate-micro-batch").option("rowsPerBatch", 30_000).load()
    keys = ticks.select((F.col("value") % 100_000).alias("key")).distinct()
    counts, files = [], []
    for _ in range(5):
        writer = keys.writeStream.foreachBatch(lambda batch, _: counts.append(batch.count()))
        writer.option("checkpointLocation", "checkpoint").trigger(once=True).start().awaitTermination()
        files.append(len(list(pathlib.Path("checkpoint/lake-state").iterdir())))
    assert (counts, files) == ([30_000, 30_000, 30_000, 10_000, 0], [1, 1, 2, 3, 3])


def test_sinks_of_files_and_tables_take_their_options(spark):
    put("in/0.csv", "1,a\n2,b\n3,a\n")
    frame = spark.readStream.schema("n int, s string").csv("in")

    def run(writer, checkpoint, start):
        start(writer.option("checkpointLocation", checkpoint).trigger(availableNow=True)).awaitTermination()

    run(frame.writeStream.format("csv").partitionBy("s").option("header", True), "a", lambda writer: writer.start("out"))
    assert sorted(path.read_text() for path in pathlib.Path("out").glob("s=*/*.csv")) == ["n\n1\n3\n", "n\n2\n"]
    with pytest.raises(errors.PySparkException, match="has batches that the checkpoint does not know"):
        run(frame.writeStream.format("csv"), "b", lambda writer: writer.start("out"))
    totals = frame.groupBy("s").count().writeStream.outputMode("complete").option("path", "t")
    run(totals, "c", lambda writer: writer.toTable("totals"))
    put("in/1.csv", "4,c\n")
    run(totals, "c", lambda writer: writer.toTable("totals"))
    assert rows(spark.table("totals")) == delta_reader.rows() == [("a", 2), ("b", 1), ("c", 1)]
    with pytest.raises(errors.AnalysisException, match="checkpointLocation must be specified"):
        frame.writeStream.toTable("plain")


def test_a_stream_of_a_shared_gateway_goes_on_in_a_program(shared_spark, shared_warehouse, submit, tmp_path):
    shared_spark.range(3).write.saveAsTable("source")
    writer = shared_spark.readStream.table("source").writeStream.trigger(availableNow=True)
    writer.option("checkpointLocation", str(tmp_path / "checkpoint")).toTable("copy")
    shared_spark.range(3, 5).write.mode("append").saveAsTable("source")
    done = submit("--conf", f"spark.sql.warehouse.dir={shared_warehouse}", f"""
        from pyspark.sql import SparkSession
        spark = SparkSession.builder.getOrCreate()
        writer = spark.readStream.table("source").writeStream.trigger(availableNow=True)
        writer.option("checkpointLocation", "{tmp_path}/checkpoint").toTable("copy").awaitTermination()
        print(sorted(row.id for row in spark.table("copy").collect()))
    """)
    assert done.stdout == "[0, 1, 2, 3, 4]\n", done.stderr


def test_a_checkpoint_of_version_2_goes_on_over_text_in_partition_folders(spark):
    put("in/day=1/old", "old")
    put("in/day=2/new", "new")
    as_spark(0, {})
    put("checkpoint/offsets/0", 'v2\n{"batchWatermarkMs":0,"batchTimestampMs":1,"conf":{}}\n0:{"logOffset":0}')
    put("checkpoint/commits/0", 'v2\n{"nextBatchWatermarkMs":0,"stateUniqueIds":{}}')
    put("checkpoint/sources/0/0", "v1\n" + json.dumps({"path": pathlib.Path("in/day=1/old").absolute().as_uri(), "timestamp": 1, "batchId": 0}))
    assert drain(spark.readStream.text("in")) == [(1, [("new", 2)])]
