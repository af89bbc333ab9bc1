"""The life of a streaming query: its functions, its end, its progress and its listeners."""
import threading
from concurrent.futures import ThreadPoolExecutor

import delta_reader
import pytest
from delta.tables import DeltaTable
from pyspark import errors
from pyspark.sql import functions as F
from pyspark.sql.streaming import StreamingQueryListener
from streams import drain, put, rows, wait_until


def numbers(spark, **options):
    put("in/0.csv", "1\n2\n")
    return spark.readStream.schema("n int").options(**options).csv("in")


def test_a_failed_batch_comes_again_with_its_number_rows_and_time(spark):
    seen = []

    def fail(batch, number):
        seen.append((number, rows(batch)))
        assert rows(batch) == seen[0][1]
        raise ValueError("no connection to the shop")

    frame = numbers(spark).select("n", F.current_timestamp(), F.expr("uuid()"))
    query = frame.writeStream.foreachBatch(fail).option("checkpointLocation", "checkpoint").start()
    with pytest.raises(errors.StreamingQueryException, match="batch 0: ValueError: no connection to the shop"):
        query.awaitTermination()
    assert not query.isActive and "no connection to the shop" in str(query.exception())
    assert query.status["message"].startswith("Terminated with exception")
    with pytest.raises(errors.StreamingQueryException):
        spark.streams.awaitAnyTermination()
    spark.streams.resetTerminated()
    assert spark.streams.awaitAnyTermination(0.05) is False

    put("in/1.csv", "3\n")
    (first, again), (second, later) = drain(frame)
    assert (first, second, [row[0] for row in later]) == (0, 1, [3])
    assert [row[:2] for row in again] == [row[:2] for row in seen[0][1]]


def test_views_and_settings_of_a_batch_stay_out_of_the_program(spark):
    spark.range(10).createOrReplaceTempView("a_view")
    spark.range(20).write.saveAsTable("a_table")
    earlier, counts = [spark.table("a_view"), spark.table("a_table")], []

    def function(batch, _):
        for name in "a_view", "a_table":
            batch.createOrReplaceTempView(name)
            counts.append((batch.sparkSession.sql(f"SELECT * FROM {name}").count(), spark.table(name).count()))
        batch.sparkSession.sql("DROP VIEW a_view")
        counts.append(batch.sparkSession.table("a_view").count())
        with pytest.raises(errors.PySparkException, match="set it on the program's session"):
            batch.sparkSession.conf.set("spark.sql.session.timeZone", "Asia/Tokyo")
        with pytest.raises(errors.PySparkException, match="make a column where the files are read"):
            batch.select(F.input_file_name()).collect()

    numbers(spark).writeStream.foreachBatch(function).trigger(availableNow=True).start().awaitTermination()
    assert counts == [(2, 10), (2, 20), 10]
    assert [frame.count() for frame in [*earlier, spark.table("a_view"), spark.table("a_table")]] == [10, 20, 10, 20]


def test_two_queries_merge_through_views_of_one_name(spark):
    both_have_views, queries = threading.Barrier(2), []

    def merge(table):
        def function(batch, _):
            batch.createOrReplaceTempView("changes")
            batch.sparkSession.sql("CREATE OR REPLACE TEMP VIEW doubled AS SELECT n * 2 AS n FROM changes")
            early = batch.sparkSession.table("changes")
            both_have_views.wait(30)
            statement = f"MERGE INTO {table} t USING doubled d ON t.n = d.n WHEN NOT MATCHED THEN INSERT *"
            with ThreadPoolExecutor() as other_thread:
                other_thread.submit(lambda: batch._jdf.sparkSession().sql(statement)).result()
            assert rows(early) == rows(batch) == rows(batch.sparkSession.sql("SELECT * FROM changes"))

        return function

    for table, frame in [("small", numbers(spark)), ("large", numbers(spark).select((F.col("n") + 100).alias("n")))]:
        spark.sql(f"CREATE TABLE {table} (n INT) USING DELTA")
        queries.append(frame.writeStream.foreachBatch(merge(table)).trigger(availableNow=True).start())
    for query in queries:
        query.awaitTermination()
    assert (rows(spark.table("small")), rows(spark.table("large"))) == ([(2,), (4,)], [(202,), (204,)])


def test_a_function_stops_its_own_query_and_its_batch_counts(spark):
    seen = []

    def stop(_, number):
        seen.append(number)
        spark.streams.active[0].stop()

    frame = numbers(spark, maxFilesPerTrigger=1)
    put("in/1.csv", "3\n")
    assert frame.writeStream.foreachBatch(stop).option("checkpointLocation", "checkpoint").start().awaitTermination(20)
    assert (seen, drain(frame)) == ([0], [(1, [(3,)])])


def test_foreach_opens_and_closes_its_writer(spark):
    calls = []

    class Writer:
        def open(self, partition, number):
            calls.append(("open", partition, number))
            return True

        def process(self, row):
            calls.append(row.n)

        def close(self, error):
            calls.append(("close", error))

    for writer in (Writer(), lambda row: calls.append(-row.n)):
        numbers(spark).writeStream.foreach(writer).trigger(once=True).start().awaitTermination()
    assert calls == [("open", 0, 0), 1, 2, ("close", None), -1, -2]


def test_listeners_and_progress_have_the_counts(spark):
    events = []

    class Listener(StreamingQueryListener):
        def onQueryStarted(self, event):
            events.append(("started", event.name))

        def onQueryProgress(self, event):
            events.append((event.progress.batchId, event.progress.numInputRows, event.progress.sink.numOutputRows))

        def onQueryTerminated(self, event):
            events.append(("ended", event.exception))

    spark.streams.addListener(Listener())
    query = numbers(spark).filter("n > 1").distinct().writeStream.format("memory").queryName("seen").start()
    query.processAllAvailable()
    put("in/1.csv", "2\n3\n3\n")
    query.processAllAvailable()
    assert rows(spark.table("seen")) == [(2,), (3,)]
    assert spark.streams.get(query.id).name == "seen" and not query.status["isDataAvailable"]
    [source], [operator] = query.lastProgress["sources"], query.lastProgress["stateOperators"]
    assert (source["numInputRows"], operator["numRowsTotal"], operator["numRowsUpdated"]) == (3, 2, 1)
    with pytest.raises(errors.IllegalArgumentException, match="already active"):
        numbers(spark).writeStream.format("noop").queryName("seen").start()
    query.stop()
    assert rows(spark.table("seen")) == [(2,), (3,)] and query.exception() is None
    spark.stop()
    assert events == [("started", "seen"), (0, 2, 1), (1, 3, 1), ("ended", None)]


def test_a_query_keeps_the_settings_and_views_of_its_start_and_sees_new_rows_of_a_table(spark):
    spark.sql("CREATE TABLE names USING DELTA AS SELECT 1 AS n, 'one' AS name")
    frame = numbers(spark).join(spark.table("names"), "n").select("name", F.hour(F.timestamp_seconds("n")), F.udf(len, "int")("name"))
    query = frame.writeStream.format("memory").queryName("out").start()
    query.processAllAvailable()
    spark.sql("INSERT INTO names VALUES (3, 'three')")
    spark.conf.set("spark.sql.session.timeZone", "Asia/Tokyo")
    spark.sql("CREATE SCHEMA other")
    spark.sql("USE other")
    put("in/1.csv", "3\n")
    query.processAllAvailable()
    assert rows(spark.table("out")) == [("one", 0, 3), ("three", 0, 5)]


def test_starting_a_query_again_ends_its_earlier_run(spark):
    writer = numbers(spark).writeStream.format("delta").option("checkpointLocation", "checkpoint")
    first, second = writer.start("t"), writer.start("t")
    second.processAllAvailable()
    assert (first.id, first.isActive, second.isActive) == (second.id, False, True) and first.runId != second.runId
    assert delta_reader.rows() == [(1,), (2,)]
    [commit] = DeltaTable.forPath(spark, "t").history().collect()
    assert (commit.operation, commit.operationParameters["queryId"]) == ("STREAMING UPDATE", first.id)


def test_an_interval_holds_the_next_batch_back(spark):
    query = numbers(spark).writeStream.format("memory").queryName("out").trigger(processingTime="7 days").start()
    wait_until(lambda: query.status["message"] == "Waiting for next trigger")
    put("in/1.csv", "3\n")
    assert query.awaitTermination(0.3) is False
    query.stop()
    assert rows(spark.table("out")) == [(1,), (2,)]


def test_a_stream_is_no_data_frame_of_rows(spark):
    frame = numbers(spark)
    frame.createOrReplaceTempView("arrived")
    spark.sql("SELECT n + 1 AS n FROM arrived").createOrReplaceTempView("arrived")
    over_view = spark.table("arrived")
    assert over_view.isStreaming and over_view.columns == ["n"] and not spark.range(1).isStreaming
    for action in (frame.count, over_view.collect, spark.sql("SELECT * FROM arrived").show, lambda: frame.write.parquet("out")):
        with pytest.raises(errors.AnalysisException, match="must be executed with writeStream.start"):
            action()
    spark.range(1).createOrReplaceTempView("arrived")
    assert drain(over_view) == [(0, [(2,), (3,)])] and spark.table("arrived").count() == 1
    with pytest.raises(errors.AnalysisException, match="only on a streaming"):
        spark.range(1).writeStream.format("noop").start()


def test_months_are_no_bound_of_a_join_because_their_length_differs(spark):
    def joined(how):
        offers, orders = (spark.readStream.schema("id string, at timestamp").csv(name).withWatermark("at", "0 seconds").alias(name)
                          for name in ("offers", "orders"))
        condition = "offers.id = orders.id AND orders.at >= offers.at AND orders.at <= offers.at + INTERVAL 12 MONTHS"
        return offers.join(orders, F.expr(condition), how).select("offers.id")

    # This year has 366 days, and both watermarks pass the 365th.
    put("offers/0.csv", "a,2024-01-01 00:00:00\nb,2024-12-31 06:00:00\n")
    put("orders/0.csv", "c,2024-12-31 06:00:00\n")
    assert [found for _, found in drain(joined("inner"))] == [[], []]
    put("orders/1.csv", "a,2024-12-31 12:00:00\n")
    assert drain(joined("inner"))[0] == (2, [("a",)])
    with pytest.raises(errors.AnalysisException, match="rows wait for ever"):
        drain(joined("left"), "other")


def test_functions_over_rows_get_each_batch(spark):
    def double(parts):
        for part in parts:
            yield part * 2

    frame = numbers(spark).mapInPandas(double, "n int").groupBy().sum("n")
    assert drain(frame, mode="complete") == [(0, [(6,)])]
    put("in/1.csv", "4\n")
    assert drain(frame, mode="complete") == [(1, [(14,)])]
    with pytest.raises(errors.UnsupportedOperationException, match="after a watermark or state"):
        drain(numbers(spark).distinct().mapInPandas(double, "n int"), "other")


def test_the_console_is_the_programs_and_a_query_ends_with_it(submit):
    done = submit("""
        from pyspark.sql import SparkSession
        spark = SparkSession.builder.getOrCreate()
        ticks = spark.readStream.format("rate-micro-batch").option("rowsPerBatch", 2).load().select("value")
        ticks.writeStream.format("console").option("numRows", 1).trigger(availableNow=True).start().awaitTermination()
        spark.readStream.format("rate").load().writeStream.foreachBatch(lambda *_: None).start()
    """)
    rule = "-" * 43
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.startswith(f"{rule}\nBatch: 0\n{rule}\n+-----+\n|value|\n+-----+\n|    0|\n+-----+\nonly showing top 1 row")
    assert "Batch: 1" not in done.stdout


def test_the_transaction_of_a_batch_holds_for_its_own_writes_only(spark):
    key = "spark.databricks.delta.write.txn"

    def append_twice(frame, path):
        for _ in range(2):
            frame.write.format("delta").mode("append").save(path)

    def apply(batch, number):
        batch.sparkSession.conf.set(f"{key}AppId", "a")
        batch.sparkSession.sql(f"SET {key}Version = {number}")
        assert batch.sparkSession.conf.get(f"{key}AppId") == "a"
        append_twice(batch, "once")
        append_twice(spark.range(1), "beside")

    spark.range(1).write.format("delta").save("source")
    writer = spark.readStream.format("delta").load("source").writeStream.foreachBatch(apply)
    writer.option("checkpointLocation", "checkpoint").trigger(availableNow=True).start().awaitTermination()
    append_twice(spark.range(1), "after")
    assert [spark.read.format("delta").load(path).count() for path in ("once", "beside", "after")] == [1, 2, 2]


def test_a_global_view_of_a_stream_is_a_stream(spark):
    numbers(spark).createOrReplaceGlobalTempView("Numbers")
    spark.createDataFrame([(2, "two")], "n int, word string").createOrReplaceTempView("numbers")
    words = spark.sql("SELECT numbers.n, local.word FROM global_temp.NUMBERS JOIN numbers local ON numbers.n = local.n")
    assert words.isStreaming and drain(words) == [(0, [(2, "two")])]
    assert drain(spark.table("global_temp.numbers"), "other") == [(0, [(1,), (2,)])]
