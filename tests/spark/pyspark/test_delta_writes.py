"""How data frames and INSERT write Delta tables. The package deltalake reads what they have written."""
import json
import subprocess
from concurrent.futures import ThreadPoolExecutor

import processes
import pytest
from conftest import PROGRAMS
from delta_reader import changes, columns, commit, rows, version
from deltalake import DeltaTable
from pyspark.errors import AnalysisException, PySparkException
from pyspark.sql import functions as F
from pyspark.sql.connect.session import SparkSession
from pyspark.sql.types import IntegerType, StructField, StructType

DELTA = "spark.databricks.delta."


def write(spark, query, mode="append", path="t", by=None, **options):
    spark.sql(query).write.save(str(path), format="delta", mode=mode, partitionBy=by, **options)


def test_a_new_table_has_its_rows_and_properties_in_version_0(spark):
    spark.conf.set("spark.sql.ansi.enabled", True)
    spark.conf.set(DELTA + "properties.defaults.enableChangeDataFeed", "true")
    write(spark, "SELECT 1 AS id, 'a' AS Day, NULL AS nothing", None, by="day", userMetadata="first", **{"delta.appendOnly": "true"})
    assert (version(), rows(), columns()) == (0, [(1, "a")], ["id", "Day"])
    assert DeltaTable("t").metadata().configuration == {"delta.appendOnly": "true", "delta.enableChangeDataFeed": "true"}
    first = commit()
    assert (first["operation"], first["operationParameters"]["mode"], first["userMetadata"]) == ("WRITE", "ErrorIfExists", "first")
    assert first["operationMetrics"]["numOutputRows"] == "1"
    with pytest.raises(AnalysisException, match="already exists"):
        write(spark, "SELECT 2 AS id, 'a' AS day", "error")
    write(spark, "SELECT 2 AS other", "ignore")
    write(spark, "SELECT 2 AS id, 'a' AS day WHERE false")
    assert version() == 0

    spark.sql("CREATE TABLE made USING DELTA AS SELECT 1 AS id")
    spark.range(1, 2).write.format("delta").saveAsTable("saved")
    for path in ("spark-warehouse/made", "spark-warehouse/saved"):
        assert (version(path), rows(path), commit(path)["operation"]) == (0, [(1,)], "CREATE TABLE AS SELECT")
    with pytest.raises(PySparkException):
        write(spark, "SELECT 1 / id AS share FROM range(2)", path="failed")
    assert not DeltaTable.is_deltatable("failed")


def test_racing_creators_commit_once_each_or_fail(spark):
    def race(path, mode, **options):
        with ThreadPoolExecutor(3) as pool:
            started = [pool.submit(write, spark, f"SELECT {n} AS id", mode, path, **options) for n in range(3)]
        return [isinstance(error, AnalysisException) for one in started if (error := one.exception())]

    assert (race("all", "append"), version("all"), rows("all")) == ([], 2, [(0,), (1,), (2,)])
    assert (race("one", "error"), version("one"), len(rows("one"))) == ([True, True], 0, 1)
    assert (race("one", "append", txnAppId="load", txnVersion=1), version("one")) == ([], 1)


def test_columns_and_partitions_change_only_when_an_option_says_so(spark):
    write(spark, "SELECT 1 AS id, 'x' AS name, 'a' AS day", by="day")
    for mode in ("append", "overwrite"):
        for query, options, words in [
            ("2 AS id, 'a' AS day, 1 AS extra", {}, "mergeSchema"),
            ("2.7D AS id, 'a' AS day", {"mergeSchema": True}, "'id' is int in the table and double"),
            ("'2' AS id, 'a' AS day", {}, "'id' is int in the table and string"),
            ("2 AS id, 'a' AS day", {"by": "id"}, "partition columns"),
            ("2 AS id", {}, "partition column 'day'"),
        ]:
            with pytest.raises(AnalysisException, match=words):
                write(spark, "SELECT " + query, mode, **options)
    write(spark, "SELECT 'b' AS DAY, 2S AS id", "overwrite")
    assert (version(), rows()) == (1, [(2, None, "b")])
    write(spark, "SELECT 3 AS id, 'c' AS day, true AS extra", "overwrite", mergeSchema=True)
    assert (version(), rows(), DeltaTable("t").metadata().partition_columns) == (2, [(3, None, "c", True)], ["day"])
    write(spark, "SELECT 'four' AS id", "overwrite", overwriteSchema=True)
    assert (version(), rows(), DeltaTable("t").metadata().partition_columns) == (3, [("four",)], [])


@pytest.mark.parametrize("mapping", ["none", "name"])
def test_new_fields_are_merged_at_any_depth(spark, mapping):
    def nested(number, fields):
        return f"SELECT {number} AS id, s, array(s) AS list, map('k', s) AS pairs FROM (SELECT named_struct({fields}) AS s)"

    write(spark, nested("1Y", "'a', 1"), **{"delta.columnMapping.mode": mapping})
    with pytest.raises(AnalysisException, match=r"list\.element\.b"):
        write(spark, nested("2Y", "'b', 'x', 'a', 2"))
    write(spark, nested("70000", "'b', 'x', 'a', 2"), mergeSchema=True)
    found = spark.read.format("delta").load("t").orderBy("id").collect()
    assert found == [(n, s, [s], {"k": s}) for n, s in [(1, (1, None)), (70000, (2, "x"))]]
    assert version() == 1


def test_replace_where_replaces_its_rows_and_feeds_only_them(spark):
    values = "SELECT * FROM VALUES {} AS v(id, day)".format
    write(spark, values("(1, 'a'), (2, 'a'), (3, 'b')"), "overwrite", by="day", replaceWhere="id < 9", **{"delta.enableChangeDataFeed": "true"})
    with pytest.raises(AnalysisException, match="DELTA_REPLACE_WHERE_MISMATCH"):
        write(spark, values("(7, 'a')"), "overwrite", replaceWhere="id = 2")
    write(spark, "SELECT 2 AS id, 'c' AS day, 5 AS extra", "overwrite", replaceWhere="id = 2", mergeSchema=True)
    assert (version(), rows()) == (1, [(1, "a", None), (2, "c", 5), (3, "b", None)])
    assert changes("id", "day") == [("delete", 2, "a"), ("insert", 2, "c")]
    assert (commit()["operation"], commit()["operationMetrics"]["numDeletedRows"]) == ("WRITE", "1")
    spark.conf.set(DELTA + "replaceWhere.constraintCheck.enabled", "false")
    write(spark, values("(7, 'd')"), "overwrite", replaceWhere="day < 'c'")
    assert rows() == [(2, "c", 5), (7, "d", None)]


def test_a_dynamic_overwrite_replaces_the_partitions_of_its_rows(spark, tmp_path):
    values = "SELECT * FROM VALUES {} AS v(id, day, shop)".format
    write(spark, values("(1, 'a', 1), (2, 'a', 2), (3, NULL, 1)"), by=["day", "shop"])
    write(spark, values("(4, 'a', 2), (5, NULL, 1)"), "overwrite", partitionOverwriteMode="dynamic")
    assert rows() == [(1, "a", 1), (4, "a", 2), (5, None, 1)]
    with pytest.raises(PySparkException, match="excludes a dynamic overwrite"):
        write(spark, values("(4, 'a', 2)"), "overwrite", partitionOverwriteMode="dynamic", replaceWhere="id = 4")
    for mode, expected in [("dynamic", [4, 5, 6]), ("static", [5, 6])]:
        spark.conf.set("spark.sql.sources.partitionOverwriteMode", mode)
        spark.sql(f"INSERT OVERWRITE delta.`{tmp_path}/t` PARTITION (day = 'a', shop) VALUES (6, 1)")
        assert [row[0] for row in rows()] == expected


def test_a_dynamic_overwrite_of_a_table_needs_its_format(spark):
    """Without one, Spark replaces the whole table, and Databricks only the partitions of the rows."""
    days = spark.range(3).selectExpr("id", "id AS day")
    days.write.partitionBy("day").saveAsTable("t")
    spark.conf.set("spark.sql.sources.partitionOverwriteMode", "dynamic")
    with pytest.raises(PySparkException, match="replaces the whole table"):
        days.where("id = 1").write.partitionBy("day").saveAsTable("t", mode="overwrite")
    for options, count in [({"format": "delta"}, 3), ({"partitionOverwriteMode": "static"}, 1)]:
        days.where("id = 1").write.partitionBy("day").saveAsTable("t", mode="overwrite", **options)
        assert spark.table("t").count() == count
    days.where("id != 1").write.saveAsTable("t", mode="overwrite", overwriteSchema=True)
    assert spark.table("t").count() == 2


def test_a_shared_gateway_overwrites_dynamically_without_a_format(shared_spark):
    days = shared_spark.range(3).selectExpr("id", "id AS day")
    days.write.partitionBy("day").saveAsTable("t")
    days.where("id = 1").write.partitionBy("day").saveAsTable("t", mode="overwrite", partitionOverwriteMode="dynamic")
    assert shared_spark.table("t").count() == 3
    with pytest.warns(UserWarning, match="keeps the other partitions"):
        shared_spark.conf.set("my.key", "1")


def test_write_to_and_insert_into(spark):
    path, frame = "spark-warehouse/sold", lambda *values: spark.createDataFrame(values, "id int, day string")
    for refused in (frame((1, "a")).writeTo("sold").append, frame((1, "a")).writeTo("sold").replace):
        with pytest.raises(AnalysisException):
            refused()
    frame((1, "a")).writeTo("sold").using("delta").partitionedBy("day").tableProperty("team", "sales").create()
    frame((2, "b")).writeTo("sold").append()
    frame((3, "a")).writeTo("sold").overwritePartitions()
    frame((4, "b")).writeTo("sold").overwrite(F.col("day") == "b")
    spark.sql("SELECT 5L AS day, 'c' AS id").write.insertInto("sold")
    assert (version(path), rows(path)) == (4, [(3, "a"), (4, "b"), (5, "c")])
    spark.conf.set(DELTA + "schema.autoMerge.enabled", "true")
    spark.sql("WITH new AS (SELECT 6, 'd', true AS extra) INSERT INTO sold SELECT * FROM new")
    assert (version(path), columns(path), rows(path)[-1]) == (5, ["id", "day", "extra"], (6, "d", True))
    with pytest.raises(AnalysisException):
        write(spark, "SELECT 'a' AS day, 1 AS more", path=path, mergeSchema=False)
    spark.range(1).writeTo("sold").using("delta").replace()
    assert (version(path), rows(path), commit(path)["operation"]) == (6, [(0,)], "REPLACE TABLE AS SELECT")


def test_insert_by_name_by_condition_and_with_nested_values(spark, tmp_path):
    table = f"delta.`{tmp_path}/t`"
    write(spark, "SELECT 1 AS id, array(named_struct('x', 1D, 'y', 2D)) AS points, map('a', 1D) AS sizes")
    spark.sql(f"INSERT INTO {table} BY NAME SELECT array(named_struct('y', 4, 'x', 3)) AS points, 2L AS id;")
    spark.sql(f"INSERT INTO {table} REPLACE WHERE id IN (1, 3) VALUES (3, array(struct(0.5, 6)), map('b', 2.5))")
    assert rows() == [(2, [{"x": 3, "y": 4}], None), (3, [{"x": 0.5, "y": 6}], [("b", 2.5)])]


def test_a_replaced_table_forgets_formulas_and_properties(spark):
    path = "spark-warehouse/made"
    spark.sql("CREATE TABLE made (a INT NOT NULL, b INT GENERATED ALWAYS AS (a + 1)) USING DELTA TBLPROPERTIES (team = 'x')")
    write(spark, "SELECT 1 AS a", path=path)
    assert rows(path) == [(1, 2)]
    spark.sql("SELECT int(NULL) AS a, 7 AS b").writeTo("made").using("delta").tableProperty("comment", "new").clusterBy("b").replace()
    detail = spark.sql("DESCRIBE DETAIL made").first()
    assert (rows(path), detail.description, detail.clusteringColumns, "team" in detail.properties) == ([(None, 7)], "new", ["b"], False)
    with pytest.raises(AnalysisException, match="twice"):
        spark.range(1).select("id", "id").writeTo("made").replace()


def test_a_transaction_is_written_once(spark, tmp_path):
    for number in (1, 1, 0, 2):
        write(spark, f"SELECT {number} AS id", txnAppId="load", txnVersion=number)
    assert (rows(), DeltaTable("t").transaction_version("load")) == ([(1,), (2,)], 2)
    spark.conf.set(DELTA + "write.txnAppId", "load")
    spark.conf.set(DELTA + "commitInfo.userMetadata", "nightly")
    for number, statement in [(3, "UPDATE {} SET id = id + 10"), (4, "INSERT INTO {} VALUES (20)")] * 2:
        spark.conf.set(DELTA + "write.txnVersion", number)
        spark.sql(statement.format(f"delta.`{tmp_path}/t`"))
    assert (rows(), commit()["userMetadata"]) == ([(11,), (12,), (20,)], "nightly")
    for options, words in [
        ({"txnAppId": "load"}, "set both"),
        ({"txnAppId": "load", "txnVersion": -1}, "not negative"),
        ({"txnAppId": "lake/daily/t", "txnVersion": 9}, "Lake's own"),
        ({"mergeSchema": "yes"}, "true or false"),
        ({"replaceUsing": "id"}, "use replaceWhere"),
    ]:
        with pytest.raises(PySparkException, match=words):
            write(spark, "SELECT 1 AS id", **options)


def test_rearranged_rows_are_no_change(spark, tmp_path):
    write(spark, "SELECT 1 AS id")
    spark.read.format("delta").load("t").write.save("t", "delta", "overwrite", dataChange=False)
    actions = map(json.loads, (tmp_path / f"t/_delta_log/{1:020}.json").read_text().splitlines())
    assert [action[key]["dataChange"] for action in actions for key in ("add", "remove") if key in action] == [False, False]
    assert rows() == [(1,)]


def test_metadata_of_columns_is_stored_and_read_back(spark):
    unit = {"comment": "weight", "digits": 3, "tags": ["a"]}
    frame = spark.createDataFrame([(1,)], StructType([StructField("kg", IntegerType(), metadata=unit)]))
    frame.write.format("delta").save("t")
    frame.select("kg", F.lit(2).alias("id", metadata={"key": True})).write.save("t", "delta", "append", mergeSchema=True)
    read = spark.read.format("delta").load("t").filter("kg > 0")
    assert [field.metadata for field in read.select("id", "kg", F.col("kg") + 1).schema] == [{"key": True}, unit, {}]
    read.write.format("delta").save("copy")
    assert [field["metadata"] for field in json.loads(DeltaTable("copy").schema().to_json())["fields"]] == [unit, {"key": True}]


def test_a_shared_gateway_accepts_other_columns_but_changes_no_value(shared_spark, shared_warehouse):
    path = shared_warehouse / "t"
    write(shared_spark, "SELECT 1 AS id, 'a' AS day", path=path, by="day")
    for value in ("2L", "3.0D", "'4'"):
        write(shared_spark, f"SELECT {value} AS id, 'a' AS day", path=path)
    for value in ("2.7D", "id + 2.7"):
        with pytest.raises(AnalysisException, match="would change"):
            write(shared_spark, f"SELECT {value} AS id, 'a' AS day FROM range(1)", path=path)
    assert [row[0] for row in rows(path)] == [1, 2, 3, 4]
    write(shared_spark, "SELECT 'x' AS name, 'b' AS day", "overwrite", path)
    assert (rows(path), DeltaTable(path).metadata().partition_columns) == ([("x", "b")], ["day"])
    with pytest.warns(UserWarning) as warned:
        shared_spark.conf.set("my.key", "1")
    assert any("overwriteSchema" in str(warning.message) for warning in warned)


def test_the_right_to_insert_allows_no_new_table_or_column(tmp_path, shared_warehouse):
    users = [subprocess.check_output([PROGRAMS / "lake", "gateway", "user", *user], input=b"right\n") for user in (["root", "--admin"], ["ann"])]
    (tmp_path / "users").write_bytes(b"".join(users))
    path = shared_warehouse / "t"
    with processes.Gateway(tmp_path / "gateway", shared_warehouse, "--users", tmp_path / "users", programs=PROGRAMS) as gateway:
        address = "sc://localhost:" + gateway.ports["connect"].rsplit(":", 1)[1]
        root, ann = (SparkSession.builder.remote(f"{address}/;token={name}:right").create() for name in ("root", "ann"))
        write(root, "SELECT 1 AS id", path=path)
        root.sql("GRANT SELECT, INSERT ON t TO ann")
        write(ann, "SELECT 2 AS id", path=path)
        ann.conf.set(DELTA + "schema.autoMerge.enabled", "true")
        for denied in [
            lambda: write(ann, "SELECT 3 AS id", "overwrite", path),
            lambda: write(ann, "SELECT 3 AS id", path=shared_warehouse / "new"),
            lambda: write(ann, "SELECT 3 AS id, 4 AS extra", path=path),
            lambda: ann.sql("MERGE INTO t USING (SELECT 3 AS id, 4 AS extra) s ON t.id = s.id WHEN NOT MATCHED THEN INSERT *"),
            lambda: ann.sql("WITH s AS (SELECT 1) DELETE FROM t"),
        ]:
            with pytest.raises(PySparkException, match="no-right"):
                denied()
        root.stop()
        ann.stop()
    assert rows(path) == [(1,), (2,)]


def test_a_table_without_a_format_is_clustered_and_its_columns_say_so(spark):
    def clustered():
        return [column.name for column in spark.catalog.listColumns("rooms") if column.isCluster]

    rooms = spark.sql("SELECT 1 AS floor, 'east' AS wing, 3 AS beds")
    rooms.write.clusterBy("floor").saveAsTable("rooms")
    assert clustered() == ["floor"]
    rooms.write.clusterBy("wing", "beds").mode("overwrite").option("overwriteSchema", True).saveAsTable("rooms")
    assert (clustered(), spark.table("rooms").collect()) == (["wing", "beds"], rooms.collect())
    spark.conf.set("spark.sql.sources.default", "parquet")
    with pytest.raises(PySparkException, match="without the format delta"):
        rooms.write.clusterBy("floor").saveAsTable("plain")
