"""What a stream reads of files and of Delta tables."""
import json
import os
import pathlib
import shutil

import delta_reader
import pytest
from pyspark import errors
from pyspark.sql import functions as F
from streams import drain, put, rows


def append(spark, *numbers):
    for number in numbers:
        spark.createDataFrame([(number,)], "n int").write.format("delta").mode("append").save("t")


def table(spark, **options):
    return spark.readStream.format("delta").options(**options).load("t")


def flat(batches):
    return [[row[0] for row in found] for _, found in batches]


def test_files_are_chosen_by_age_and_size(spark):
    for number in range(1, 5):
        put(f"in/{number}.csv", f"{number}\n")
        os.utime(f"in/{number}.csv", (number * 3600, number * 3600))

    def read(name, trigger=None, **options):
        return flat(drain(spark.readStream.schema("n int").options(**options).csv("in"), name, **trigger or {}))

    assert read("a", maxFilesPerTrigger=3) == [[1, 2, 3], [4]]
    assert read("b", maxFilesPerTrigger=3, latestFirst=True) == [[2, 3, 4], [1]]
    assert read("c", maxBytesPerTrigger="5b") == [[1, 2], [3, 4]]
    assert read("d", {"once": True}, maxFilesPerTrigger=1) == [[1, 2, 3, 4]]
    assert read("e", maxFilesPerTrigger=1, latestFirst=True, maxFileAge="1h") == [[4], [3], [2], [1]]
    put("in/old.csv", "0\n")
    os.utime("in/old.csv", (0, 0))
    assert (read("a"), read("b", maxFileAge="2h")) == ([[0]], [])


def test_partition_folders_that_come_later_keep_the_columns_in_place(spark):
    os.mkdir("in")
    frame = spark.readStream.schema("day int, n int").json("in").withColumn("file", F.col("_metadata.file_name"))
    query = frame.writeStream.format("memory").queryName("out").start()
    put("in/day=3/hour=1/a.json", '{"n": 7}')
    query.processAllAvailable()
    assert rows(spark.table("out")) == [(3, 7, "a.json")]


def test_the_name_of_a_file_is_known_after_a_watermark(spark):
    put("in/a.csv", "2026-03-01 10:00:00\n")
    frame = spark.readStream.schema("at timestamp").csv("in").withWatermark("at", "1 hour")
    assert flat(drain(frame.select(F.substring(F.input_file_name(), -5, 5)))) == [["a.csv"]]


def test_files_of_another_folder_are_not_taken_for_new_ones(spark):
    put("moved_before/a.txt", "one\n")
    assert flat(drain(spark.readStream.text("moved_before"))) == [["one"]]
    shutil.move("moved_before", "moved")
    put("moved/b.txt", "two\n")
    with pytest.raises(errors.StreamingQueryException, match="set fileNameOnly"):
        drain(spark.readStream.text("moved"))
    assert flat(drain(spark.readStream.option("fileNameOnly", True).text("moved"))) == [["two"]]


def test_auto_loader_infers_strings_and_stops_at_a_new_column(spark):
    def frame():
        return spark.readStream.format("cloudFiles").option("cloudFiles.format", "json").option("cloudFiles.schemaLocation", "s").load("in")

    put("in/a.json", '{"n": 1, "more": {"x": 2}}')
    query = frame().writeStream.format("delta").options(checkpointLocation="checkpoint", mergeSchema=True).start("t")
    query.processAllAvailable()
    put("in/b.json", '{"n": 2, "town": "Graz"}')
    with pytest.raises(errors.StreamingQueryException, match="new column 'town'"):
        query.processAllAvailable()
    frame().writeStream.format("delta").options(checkpointLocation="checkpoint", mergeSchema=True).trigger(once=True).start("t").awaitTermination()
    found = spark.read.format("delta").load("t").select("n", F.get_json_object("more", "$.x"), "town", "_rescued_data")
    assert rows(found) == [("1", "2", None, None), ("2", None, "Graz", None)]


def test_auto_loader_reads_subfolders_by_header_and_keeps_its_types(spark):
    def frame():
        options = {"cloudFiles.format": "csv", "cloudFiles.schemaLocation": "s", "cloudFiles.inferColumnTypes": True}
        return spark.readStream.format("cloudFiles").options(**options).load("in").drop("_rescued_data")

    put("in/top.csv", "a,b\n1,x\n")
    put("in/2026/01/one.csv", "b,a\ny,2\n")
    assert drain(frame()) == [(0, [(1, "x"), (2, "y")])]
    os.remove("in/top.csv")
    put("in/2026/02/old.csv", "a,b\n3,z\n")
    put("in/2026/02/new.csv", "a,c,b\n4,0.5,w\n")
    with pytest.raises(errors.StreamingQueryException, match="new column 'c'"):
        drain(frame())
    assert drain(frame()) == [(1, [(3, "z", None), (4, "w", 0.5)])]
    put("in/bad.csv", "a\nfive\n")
    assert frame().dtypes == [("a", "int"), ("b", "string"), ("c", "double")]
    with pytest.raises(errors.StreamingQueryException, match="MALFORMED_RECORD"):
        drain(frame())


def test_auto_loader_infers_a_type_from_the_files_of_all_headers(spark):
    put("in/one.csv", "a,b,c,d\n1,1,1,1\n")
    put("in/other.csv", "d,c,b,a\n2,x,0.5,5000000000\n")
    options = {"cloudFiles.format": "csv", "cloudFiles.schemaLocation": "s", "cloudFiles.inferColumnTypes": True}
    frame = spark.readStream.format("cloudFiles").options(**options).load("in").drop("_rescued_data")
    assert frame.dtypes == [("a", "bigint"), ("b", "double"), ("c", "string"), ("d", "int")]
    assert drain(frame) == [(0, [(1, 1.0, "1", 1), (5_000_000_000, 0.5, "x", 2)])]


def test_a_table_is_read_file_by_file_from_any_start(spark):
    append(spark, 0, 1, 2)
    assert flat(drain(table(spark, maxFilesPerTrigger=2))) == [[0, 1], [2]]
    assert drain(table(spark, startingVersion="latest"), "latest") == []
    append(spark, 3)
    spark.sql("OPTIMIZE delta.`./t`")
    spark.createDataFrame([(4,), (5,), (6,)], "n int").write.format("delta").option("maxRecordsPerFile", 1).mode("append").save("t")
    batches = flat(drain(table(spark, maxFilesPerTrigger=2)))
    assert [len(batch) for batch in batches] == [2, 2] and sorted(sum(batches, [])) == [3, 4, 5, 6]
    assert flat(drain(table(spark, startingVersion="latest"), "latest")) == [[3, 4, 5, 6]]
    assert flat(drain(table(spark, startingVersion=2), "two")) == [[2, 3, 4, 5, 6]]
    assert flat(drain(table(spark, startingTimestamp="2001-01-01"), "early")) == [[0, 1, 2, 3, 4, 5, 6]]


def test_changed_rows_stop_a_stream_unless_it_says_what_they_mean(spark):
    append(spark, 0, 1)
    readers = {"fail": {}, "deletes": {"ignoreDeletes": True}, "changes": {"ignoreChanges": True}, "skip": {"skipChangeCommits": True}}
    for name, options in readers.items():
        drain(table(spark, **options), name)
    spark.sql("DELETE FROM delta.`./t` WHERE n = 0")
    append(spark, 2)
    with pytest.raises(errors.StreamingQueryException, match="version 2 .* skipChangeCommits"):
        drain(table(spark), "fail")
    assert flat(drain(table(spark, ignoreDeletes=True), "deletes")) == [[2]]
    spark.sql("UPDATE delta.`./t` SET n = 10 WHERE n = 1")
    with pytest.raises(errors.StreamingQueryException, match="version 4"):
        drain(table(spark, ignoreDeletes=True), "deletes")
    assert [flat(drain(table(spark, **readers[name]), name)) for name in ("changes", "skip")] == [[[10, 2]], [[2]]]


def test_a_change_feed_begins_with_the_rows_that_are_there(spark):
    spark.sql("CREATE TABLE rooms USING DELTA TBLPROPERTIES (delta.enableChangeDataFeed = true) AS SELECT * FROM VALUES (1), (2) AS t(n)")
    changes = spark.readStream.option("readChangeFeed", True).table("rooms").select("_commit_version", "_change_type", "rooms.n")
    assert drain(changes) == [(0, [(0, "insert", 1), (0, "insert", 2)])]
    spark.sql("DELETE FROM rooms")
    assert drain(changes) == [(1, [(1, "delete", 1), (1, "delete", 2)])]


def test_a_change_feed_is_cut_within_a_commit_in_the_order_of_its_entry(spark):
    spark.sql("CREATE TABLE rooms (n INT, v INT) USING DELTA PARTITIONED BY (n) TBLPROPERTIES (delta.enableChangeDataFeed = true)")
    spark.sql("INSERT INTO rooms VALUES (1, 0), (2, 0), (3, 0)")
    spark.sql("INSERT OVERWRITE rooms VALUES (4, 0), (5, 0)")
    spark.sql("UPDATE rooms SET v = 1")
    # Spark writes the new files of an overwrite before the removals.
    entry = pathlib.Path("spark-warehouse/rooms/_delta_log", f"{2:020}.json")
    entry.write_text("".join(sorted(entry.read_text().splitlines(keepends=True), key=lambda line: line.startswith('{"remove"'))))
    reader = spark.readStream.options(readChangeFeed=True, startingVersion=2, maxFilesPerTrigger=3)
    batches = drain(reader.table("rooms").select("_change_type", "n"))
    assert flat(batches) == [["delete", "insert", "insert"], ["delete"] * 2 + ["update_postimage"] * 2 + ["update_preimage"] * 2]
    assert sorted(n for _, found in batches for change, n in found if change == "delete") == [1, 2, 3]
    offset = json.loads(pathlib.Path("checkpoint/offsets/0").read_text().splitlines()[-1])
    assert (offset["reservoirVersion"], offset["index"]) == (2, 2)


def test_new_columns_need_a_restart_and_a_new_table_a_new_checkpoint(spark):
    append(spark, 0)
    query = table(spark).writeStream.format("noop").option("checkpointLocation", "checkpoint").start()
    query.processAllAvailable()
    spark.createDataFrame([(1, "a")], "n int, s string").write.format("delta").mode("append").option("mergeSchema", True).save("t")
    with pytest.raises(errors.StreamingQueryException, match="start the query again"):
        query.processAllAvailable()
    assert drain(table(spark)) == [(1, [(1, "a")])]
    shutil.rmtree("t")
    append(spark, 5, 6, 7)
    with pytest.raises(errors.StreamingQueryException, match="another table"):
        drain(table(spark))


def test_unread_rows_do_not_lose_a_column_in_silence(spark):
    spark.sql("CREATE TABLE t (n INT, s STRING) USING DELTA LOCATION './t' TBLPROPERTIES ('delta.columnMapping.mode' = 'name')")
    spark.sql("INSERT INTO t VALUES (1, 'a')")
    drain(table(spark))
    for statement in ["INSERT INTO t VALUES (2, 'b')", "ALTER TABLE t DROP COLUMN s", "ALTER TABLE t ADD COLUMN s STRING"]:
        spark.sql(statement)
    with pytest.raises(errors.StreamingQueryException, match="version 2 .* column 's'.* allowSourceColumnDrop"):
        drain(table(spark))
    assert drain(table(spark, allowSourceColumnDrop="always")) == [(1, [(2, None)])]
    with pytest.raises(errors.StreamingQueryException, match="startingTimestamp is in the future"):
        drain(table(spark, startingTimestamp="2999-01-01"), "future")


COLUMN_CHANGES = {"Drop": ("DROP COLUMN s", "s", [(2,), (3,)]), "Rename": ("RENAME COLUMN s TO r", "s", [(2, "b"), (3, "c")]),
                  "TypeChange": ("ALTER COLUMN n TYPE BIGINT", "n", [(2, "b"), (3, "c")])}


def mapped_table(spark):
    spark.sql("""CREATE TABLE t (n INT, s STRING) USING DELTA LOCATION './t' TBLPROPERTIES ('delta.columnMapping.mode' = 'name',
                 'delta.enableChangeDataFeed' = 'true', 'delta.enableTypeWidening' = 'true')""")
    spark.sql("INSERT INTO t VALUES (1, 'a')")


def widen_first_column():
    """Commits what Spark does for ALTER COLUMN n TYPE BIGINT, which Lake refuses."""
    commits = sorted(pathlib.Path("t/_delta_log").glob("*.json"))
    [metadata] = [action for action in map(json.loads, commits[0].read_text().splitlines()) if "metaData" in action]
    schema = json.loads(metadata["metaData"]["schemaString"])
    schema["fields"][0]["type"] = "long"
    schema["fields"][0]["metadata"]["delta.typeChanges"] = [{"fromType": "integer", "toType": "long"}]
    metadata["metaData"]["schemaString"] = json.dumps(schema)
    commits[0].with_name(f"{len(commits):020}.json").write_text(json.dumps(metadata) + "\n")


@pytest.mark.parametrize("is_feed", [False, True])
@pytest.mark.parametrize("kind", COLUMN_CHANGES)
def test_a_change_of_columns_is_allowed_only_by_its_own_option(spark, kind, is_feed):
    def read(*allowed):
        frame = table(spark, readChangeFeed=is_feed, **{f"allowSourceColumn{name}": "always" for name in allowed})
        return drain(frame.drop("_change_type", "_commit_version", "_commit_timestamp"))

    change, column, expected = COLUMN_CHANGES[kind]
    mapped_table(spark)
    read()
    spark.sql("INSERT INTO t VALUES (2, 'b')")
    if kind == "TypeChange":
        widen_first_column()
    else:
        spark.sql(f"ALTER TABLE t {change}")
    spark.sql("INSERT INTO t VALUES (3)" if kind == "Drop" else "INSERT INTO t VALUES (3, 'c')")
    for others in [], COLUMN_CHANGES.keys() - {kind}:
        with pytest.raises(errors.StreamingQueryException, match=f"version 2 .* column '{column}'.* allowSourceColumn{kind} "):
            read(*others)
    assert read(kind) == [(1, expected)]


def test_a_batch_of_changes_that_ends_before_a_column_is_replaced_does_not_lose_it(spark):
    mapped_table(spark)
    for statement in ["INSERT INTO t VALUES (2, 'b')", "ALTER TABLE t DROP COLUMN s", "ALTER TABLE t ADD COLUMN s STRING"]:
        spark.sql(statement)
    with pytest.raises(errors.StreamingQueryException, match="version 1 .* column 's'.* allowSourceColumnDrop"):
        drain(table(spark, readChangeFeed=True, startingVersion=1, maxFilesPerTrigger=1))


@pytest.mark.parametrize("is_feed", [False, True])
def test_a_gap_in_the_log_is_passed_over_only_on_request(spark, is_feed):
    spark.sql("CREATE TABLE t USING DELTA LOCATION './t' TBLPROPERTIES (delta.enableChangeDataFeed = true) AS SELECT 0 AS n")
    drain(table(spark, readChangeFeed=is_feed))
    append(spark, 1, 2)
    delta_reader.DeltaTable("t").create_checkpoint()
    append(spark, 3)
    for version in 0, 1:
        os.remove(f"t/_delta_log/{version:020}.json")
    with pytest.raises(errors.StreamingQueryException, match="has lost version 1"):
        drain(table(spark, readChangeFeed=is_feed))
    assert flat(drain(table(spark, readChangeFeed=is_feed, failOnDataLoss=False))) == [[2, 3]]
    assert drain(table(spark, readChangeFeed=is_feed)) == []


def test_a_rate_counts_on_after_a_restart(spark):
    ticks = spark.readStream.format("rate").option("rowsPerSecond", 10).load()
    seen = []
    while len(seen) < 20:
        seen += sum((found for _, found in drain(ticks)), [])
    times, values = zip(*sorted(seen))
    assert values == tuple(range(len(seen))) and (times[15] - times[0]).total_seconds() == 1.5


@pytest.mark.parametrize(("kind", "options", "message"), [
    ("csv", {}, "has no schema"),
    ("text", {"cleanSource": "delete"}, "cleanSource"),
    ("text", {"maxFilesPerTrigger": 0}, "a positive number"),
    ("delta", {"versionAsOf": 0}, "set startingVersion"),
    ("socket", {}, "format 'socket'"),
    ("kafka", {"subscribe": "t"}, "kafka.bootstrap.servers"),
    ("kafka", {"kafka.auto.offset.reset": "earliest"}, "set startingOffsets"),
])
def test_what_is_not_honoured_is_refused(spark, kind, options, message):
    os.mkdir("in")
    with pytest.raises(errors.PySparkException, match=message):
        drain(spark.readStream.format(kind).options(**options).load("in"))
    assert not os.path.exists("checkpoint")
