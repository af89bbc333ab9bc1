"""What statements and writers leave on the disk, and what they leave alone."""
import deltalake
import pyarrow
import pyarrow.parquet
import pytest
from delta.tables import DeltaTable
from pyspark.errors import AnalysisException, PySparkException
from pyspark.sql.types import StructType, VarcharType


def bare_file(path):
    path.parent.mkdir(parents=True)
    pyarrow.parquet.write_table(pyarrow.table({"id": [1]}), path)
    return path


def test_a_new_table_takes_only_the_files_of_its_own_attempts(spark, tmp_path):
    spark.conf.set("spark.sql.ansi.enabled", True)
    for table, name in [("a", "data.parquet"), ("b", "day=1/part-00000-0a-c000.snappy.parquet")]:
        file = bare_file(tmp_path / "spark-warehouse" / table / name)
        with pytest.raises(AnalysisException, match="not empty"):
            spark.sql(f"CREATE TABLE {table} (id BIGINT)")
        spark.sql(f"DROP TABLE IF EXISTS {table}")
        assert file.exists()
    with pytest.raises(PySparkException, match="zero"):
        spark.range(20_000).selectExpr("1 / (19999 - id) AS n").write.option("maxRecordsPerFile", 4000).saveAsTable("c")
    assert list(tmp_path.glob("spark-warehouse/c/*.parquet"))
    spark.range(1).write.saveAsTable("c")


def test_a_shared_gateway_removes_only_what_it_is_asked_to(shared_spark, shared_warehouse):
    file = bare_file(shared_warehouse / "a/data.parquet")
    for table, clause in [("a", "PURGE"), ("b", "PURGE"), ("b", "PURGE"), ("c", "")]:
        shared_spark.sql(f"CREATE TABLE {table} AS SELECT 1 AS id")
        shared_spark.sql(f"DROP TABLE {table} {clause}")
    assert file.exists() and not list(shared_warehouse.glob("b*/*")) and list(shared_warehouse.glob("c/*.parquet"))
    frame = shared_spark.range(2).selectExpr("id", "id AS day")
    frame.write.partitionBy("day").saveAsTable("days")
    shared_spark.conf.set("spark.sql.sources.partitionOverwriteMode", "dynamic")
    with pytest.raises(PySparkException, match="excludes a dynamic overwrite"):
        frame.limit(1).write.partitionBy("day").saveAsTable("days", "delta", "overwrite", overwriteSchema=True)
    assert shared_spark.table("days").count() == 2


def test_a_shared_gateway_warns_where_it_reads_unlike_spark(shared_spark, tmp_path):
    for name in ("a.csv", "b.tmp"):
        (tmp_path / name).write_text("1\n")
    assert shared_spark.read.csv(str(tmp_path), header="yes", mode="DROPMALFORMED").count() == 1
    with pytest.warns(UserWarning) as caught:
        shared_spark.conf.set("my.key", "1")
    for words in ("*.tmp", "header", "escape", "columnPruning"):
        assert any(words in str(warning.message) for warning in caught), words


@pytest.mark.parametrize(("point", "expected"), [("files-shown", [0, 1]), ("files-replaced", [2, 3])])
@pytest.mark.fault_points
def test_a_killed_overwrite_shows_old_rows_or_new_ones(spark, submit, tmp_path, point, expected):
    def overwrite():
        spark.range(2).selectExpr("id", "1 AS day").write.parquet("out", "overwrite", "day")

    overwrite()
    submit("""
        import os
        from pyspark.sql import SparkSession
        spark = SparkSession.builder.getOrCreate()
        try:
            spark.range(2, 4).selectExpr("id", "1 AS day").write.parquet("out", "overwrite", "day")
        finally:
            os._exit(0)
    """, env={"LAKE_FAULT_POINTS": f"{point}=kill", "LAKE_FAULT_DIR": str(tmp_path)})
    assert len(list(tmp_path.glob("out/day=1/*.parquet"))) == 2
    for path in ("out", "out/day=1", "out/*/*.parquet"):
        assert sorted(row.id for row in spark.read.parquet(path).collect()) == expected
    overwrite()
    assert len(list(tmp_path.glob("out/**/*"))) == 3


def test_delta_files_follow_options_and_settings(spark, tmp_path):
    def files(table):
        footers = map(pyarrow.parquet.read_metadata, deltalake.DeltaTable(tmp_path / table).file_uris())
        return sorted((footer.num_rows, footer.row_group(0).column(0).compression) for footer in footers)

    spark.range(100).repartition(4).write.save("spread", "delta")
    assert len(files("spread")) == 4 and sum(count for count, _ in files("spread")) == 100
    spark.conf.set("spark.sql.files.maxRecordsPerFile", 3)
    spark.range(5).write.save("a", "delta", compression="zstd", maxRecordsPerFile=2)
    spark.range(8).selectExpr("id", "id % 2 AS day").write.save("b", "delta", partitionBy="day")
    assert files("a") == [(1, "ZSTD"), (2, "ZSTD"), (2, "ZSTD")] and files("b") == [(count, "SNAPPY") for count in (1, 1, 3, 3)]
    with pytest.raises(PySparkException, match="snappy"):
        spark.range(1).write.save("c", "delta", compression="rar")


def test_columns_keep_lengths_and_metadata(spark):
    metadata = {"unit": "it's \"kg\"", "scale": 2}
    DeltaTable.create(spark).tableName("t").addColumns(StructType().add("a", VarcharType(3), metadata=metadata)).execute()
    assert spark.table("t").schema["a"].metadata == metadata
    spark.sql("ALTER TABLE t ADD COLUMN c CHAR(2)")
    spark.sql("INSERT INTO t VALUES ('äöü', 'de'), (NULL, NULL)")
    for text, words in [("INSERT INTO t VALUES ('abcd', 'de')", "at most"), ("UPDATE t SET c = 'def'", "at most"),
                        ("CREATE TABLE u (a ARRAY<VARCHAR(1)>)", "write STRING")]:
        with pytest.raises(PySparkException, match=words):
            spark.sql(text)
    spark.sql("UPDATE t SET c = 'd'")
    assert [row.c for row in spark.table("t").where("c = 'd'").collect()] == ["d ", "d "]
    spark.conf.set("spark.sql.legacy.charVarcharAsString", "true")
    spark.sql("CREATE TABLE u (a VARCHAR(1))")
    spark.sql("INSERT INTO u VALUES ('ab')")


def test_conditions_have_the_time_of_their_statement(spark):
    now = spark.sql("SELECT current_timestamp() AS seen")
    now.write.saveAsTable("t", "delta")
    spark.sql("ALTER TABLE t ADD CONSTRAINT past CHECK (seen <= current_timestamp())")
    spark.sql("INSERT INTO t VALUES (current_timestamp())")
    spark.sql("UPDATE t SET seen = current_timestamp()")
    now.write.saveAsTable("t", "delta", "overwrite", replaceWhere="seen <= current_timestamp()")
    assert spark.table("t").count() == 1
