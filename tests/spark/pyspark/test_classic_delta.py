"""`DeltaTable` is the same with delta-spark 3 and 4."""
import pytest
from delta import DeltaTable
from pyspark.errors import AnalysisException
from pyspark.sql import functions as F
from pyspark.sql.types import StructType


def test_a_table_is_made_changed_and_restored(spark):
    assert DeltaTable.isDeltaTable(spark, "stock") is False
    with pytest.raises(AnalysisException):
        DeltaTable.forPath(spark, "stock")
    key = StructType().add("id", "long", metadata={"comment": "key"})
    table = DeltaTable.createIfNotExists().location("stock").addColumns(key).addColumn("n", "INT").property("team", "shop").execute()
    assert isinstance(table, DeltaTable) and table.detail().first().properties["team"] == "shop"
    arrivals = spark.createDataFrame([(1, 10), (2, 20)], "id long, n int")
    merge = table.alias("t").merge(arrivals.alias("s"), "t.id = s.id")
    result = merge.whenNotMatchedInsertAll().execute()
    before = table.history(1)
    table.delete(F.col("id") == 1)
    table.update(set={"n": "n + 1"})
    merge.whenMatchedUpdate("s.n > 0", {"n": F.col("t.n") + F.col("s.n")}).execute()
    assert (result.first().num_inserted_rows, table.toDF().collect()) == (2, [(2, 41)])
    table.restoreToVersion(before.first().version)
    assert sorted(table.toDF().collect()) == [(1, 10), (2, 20)]


def test_a_folder_is_converted_optimized_and_vacuumed(spark, tmp_path):
    for _ in range(2):
        spark.range(2).coalesce(1).write.mode("append").parquet("rows")
    table = DeltaTable.convertToDelta(spark, f"parquet.`{tmp_path}/rows`")
    assert table.optimize().executeCompaction().first().metrics.numFilesRemoved == 2
    spark.conf.set("spark.databricks.delta.retentionDurationCheck.enabled", False)
    table.vacuum(0)
    assert (len(list(tmp_path.glob("rows/*.parquet"))), table.toDF().count()) == (1, 4)


def test_updates_take_nested_values_without_a_type(spark):
    spark.sql("CREATE TABLE t (id int, s struct<a: int, at: timestamp>, l array<struct<x: int>>, m map<string, int>) USING delta")
    spark.sql("INSERT INTO t VALUES (1, named_struct('a', 1, 'at', timestamp '2026-01-05'), array(named_struct('x', 1)), map('a', 1))")
    spark.sql("UPDATE t SET s.at = NULL, l = array(), m = map('b', NULL)")
    assert spark.table("t").collect() == [(1, (1, None), [], {"b": None})]
    spark.sql("MERGE INTO t USING (SELECT 1 AS id, NULL AS n) o ON t.id = o.id WHEN MATCHED THEN UPDATE SET s.a = o.n, l = array(NULL), m = map()")
    assert spark.table("t").collect() == [(1, (None, None), [None], {})]


def test_a_query_of_a_missing_path_says_so(spark, tmp_path):
    with pytest.raises(AnalysisException, match="PATH_NOT_FOUND"):
        spark.sql(f"SELECT * FROM delta.`{tmp_path}/missing`")


def test_an_insert_pairs_fields_by_name_if_its_columns_are_those_of_the_table(spark):
    spark.sql("CREATE TABLE t (k string, s struct<a: int, b: int>, l array<struct<a: int, b: int>>, m map<string, struct<a: int, b: int>>) USING delta")
    for key, name, one in [("same", "k", "1"), ("other name", "key", "1"), ("other type", "k", "1L")]:
        swapped = f"named_struct('b', 2, 'a', {one})"
        spark.sql(f"INSERT INTO t SELECT '{key}' AS {name}, {swapped} AS s, array({swapped}) AS l, map('x', {swapped}) AS m")
    found = spark.sql("SELECT k, s.a, l[0].a, m['x'].a FROM t ORDER BY k").collect()
    assert found == [("other name", 2, 2, 2), ("other type", 2, 2, 2), ("same", 1, 1, 1)]
