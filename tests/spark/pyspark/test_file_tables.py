"""Tables of plain files, and what programs ask about the partitions and files of any table."""
from pathlib import Path

import pytest
from pyspark.errors import AnalysisException, PySparkException


def rows(frame):
    return sorted(tuple(row) for row in frame.collect())


def test_a_table_names_files_that_outlive_it(spark):
    Path("in").mkdir()
    Path("in/a.csv").write_text("id;name\n1;x\n")
    spark.sql("CREATE TABLE t USING csv OPTIONS (header true, inferSchema true, sep ';') LOCATION 'in'")
    assert spark.table("t").dtypes == [("id", "int"), ("name", "string")]
    cached = spark.table("t").where("id > 0").cache()
    assert cached.count() == 1
    spark.sql("INSERT INTO t VALUES (2, 'y')")
    assert rows(cached) == rows(spark.newSession().table("t")) == [(1, "x"), (2, "y")]
    assert spark.catalog.getTable("t").tableType == "EXTERNAL"
    for statement, words in [
        ("DELETE FROM t", "plain files"),
        ("TRUNCATE TABLE t", "LOCATION"),
        ("ALTER TABLE t DROP PARTITION (id = 1)", "LOCATION"),
        ("INSERT INTO t VALUES (3)", "do not fit"),
        ("CREATE TABLE t USING csv LOCATION 'in'", "already exists"),
        ("CREATE TABLE u USING csv LOCATION 'in' AS SELECT 1 AS id", "not empty"),
        ("CREATE TABLE u USING csv OPTIONS (a.b 'c') LOCATION 'in'", "a.b"),
        ("CREATE TABLE u USING parquet LOCATION 'none'", "UNABLE_TO_INFER_SCHEMA"),
    ]:
        with pytest.raises(AnalysisException, match=words):
            spark.sql(statement)
    spark.sql("DROP TABLE t")
    assert rows(spark.read.csv("in", header=True, sep=";")) == [("1", "x"), ("2", "y")]


def test_partitions_of_plain_files_are_written_and_found(spark):
    spark.sql("CREATE TABLE t (day STRING, n INT) USING parquet PARTITIONED BY (day) LOCATION 'p'")
    assert rows(spark.table("t")) == []
    spark.sql("INSERT INTO t VALUES (1, '01'), (2, '02')")
    spark.sql("INSERT OVERWRITE t PARTITION (day = '01') SELECT 3")
    assert rows(spark.table("t")) == [(2, "02"), (3, "01")]
    spark.conf.set("spark.sql.sources.partitionOverwriteMode", "dynamic")
    spark.sql("SELECT 4, '02'").write.insertInto("t", overwrite=True)
    spark.sql("CREATE TABLE u USING parquet LOCATION 'p'")
    spark.sql("MSCK REPAIR TABLE u")
    assert rows(spark.table("u")) == [(3, 1), (4, 2)]


@pytest.mark.parametrize(("statement", "ids"), [
    ("INSERT OVERWRITE t PARTITION (y = 1, m) SELECT 9, '03'", [3, 4, 9]),
    ("INSERT OVERWRITE t PARTITION (y = 1, m = '01') SELECT 9 WHERE false", [2, 3, 4]),
    ("INSERT OVERWRITE t PARTITION (y = 10, m = NULL) SELECT 9 WHERE false", [1, 2, 3]),
    ("ALTER TABLE t DROP PARTITION (Y = '1')", [3, 4]),
    ("ALTER TABLE t DROP PARTITION (y = 1, m = 01), PARTITION (y = 10, m = NULL)", [1, 3]),
    ("INSERT OVERWRITE t PARTITION (y = 1, m = 01) SELECT 9", [1, 3, 4, 9]),
    ("INSERT OVERWRITE t PARTITION (y = 0, m = 00) SELECT 9", [1, 2, 3, 4, 9]),
    ("ALTER TABLE t DROP PARTITION (y = 1), PARTITION ()", "PARSE_SYNTAX_ERROR"),
    ("ALTER TABLE t DROP IF EXISTS PARTITION (y = 7)", [1, 2, 3, 4]),
    ("ALTER TABLE t DROP PARTITION (y = 1), PARTITION (y = 7)", "no partition .y = 7"),
    ("ALTER TABLE t DROP PARTITION (id = 1)", "no partition column"),
    ("ALTER TABLE t DROP PARTITION (y = 'x')", "CAST_INVALID_INPUT"),
    ("ALTER TABLE t DROP PARTITION (y = rand())", "constants"),
    ("INSERT OVERWRITE t PARTITION (y, m = '01') SELECT 9, 1", "first partition columns"),
])
def test_only_the_named_partitions_are_replaced_or_dropped(spark, statement, ids):
    frame = spark.sql("FROM VALUES (1, 1, '01'), (2, 1, '1'), (3, 10, '01'), (4, 10, NULL) AS t(id, y, m) SELECT *")
    frame.write.saveAsTable("t", "parquet", partitionBy=["y", "m"])
    if isinstance(ids, str):
        with pytest.raises(PySparkException, match=ids):
            spark.sql(statement)
        ids = [1, 2, 3, 4]
    else:
        spark.sql(statement)
    assert rows(spark.table("t").select("id")) == [(number,) for number in ids]


@pytest.mark.parametrize("kind", ["parquet", "csv", "json"])
def test_added_columns_come_before_the_partitions_and_are_null_in_old_files(spark, kind):
    spark.sql("SELECT 1 AS id, 7 AS day").write.saveAsTable("t", kind, partitionBy="day")
    spark.sql("COMMENT ON TABLE t IS 'kept'")
    spark.sql("ALTER TABLE t ADD COLUMNS (note STRING COMMENT 'new')")
    spark.sql("INSERT INTO t VALUES (2, 'x', 8)")
    assert rows(spark.table("t")) == [(1, None, 7), (2, "x", 8)]
    spark.sql("ALTER TABLE t ADD COLUMN later INT")
    assert (spark.catalog.getTable("t").description, spark.catalog.listColumns("t")[1].description) == ("kept", "new")
    for columns in ("DAY INT", "n INT FIRST", "n INT NOT NULL"):
        with pytest.raises(AnalysisException):
            spark.sql(f"ALTER TABLE t ADD COLUMNS ({columns})")
    spark.sql("DROP TABLE t")
    assert not Path("spark-warehouse/t").exists()


def test_save_as_table_writes_the_format_that_it_names(spark):
    spark.sql("CREATE DATABASE shop")
    frame, folder = spark.sql("SELECT 1 AS id, '' AS k UNION ALL SELECT 2, ' x '"), Path("spark-warehouse/shop.db/t")
    frame.write.format("csv").saveAsTable("shop.t")
    spark.sql("SELECT 'y' AS k, 3 AS id").write.format("csv").mode("append").saveAsTable("shop.t")
    assert rows(spark.table("shop.t")) == rows(spark.read.csv(str(folder), "id int, k string")) == [(1, None), (2, "x"), (3, "y")]
    with pytest.raises(AnalysisException, match="csv files"):
        frame.write.format("json").mode("append").saveAsTable("shop.t")
    spark.range(2).write.format("parquet").bucketBy(2, "id").sortBy("id").mode("overwrite").saveAsTable("shop.t")
    assert rows(spark.table("shop.t")) == rows(spark.read.parquet(str(folder))) == [(0,), (1,)]
    frame.write.option("path", "kept").saveAsTable("shop.u")
    spark.sql("DROP DATABASE shop CASCADE")
    assert not folder.exists() and spark.read.parquet("kept").count() == 2
    with pytest.raises(AnalysisException, match="bucketBy"):
        frame.write.bucketBy(2, "id").parquet("buckets")
    for writer in (frame.write.bucketBy(100001, "id"), frame.write.bucketBy(2, "missing"), frame.write.bucketBy(2, "id", "ID"),
                   frame.write.bucketBy(2, "id").sortBy("missing"), frame.write.bucketBy(2, "k").partitionBy("k")):
        with pytest.raises(AnalysisException, match="(bucket|sort)By"):
            writer.saveAsTable("buckets")
    frame.write.saveAsTable("unnamed")
    with pytest.warns(UserWarning, match="without a format"):
        spark.conf.set("spark.sql.sources.default", "json")
    frame.write.saveAsTable("chosen")
    assert rows(spark.read.json("spark-warehouse/chosen")) == [(1, ""), (2, " x ")]


def test_partition_columns_come_last_unless_the_format_is_delta(spark):
    frame = spark.sql("SELECT 1 AS day, 2 AS n")
    frame.write.partitionBy("day").saveAsTable("a")
    frame.writeTo("b").using("parquet").partitionedBy("day").create()
    spark.sql("CREATE TABLE c (day INT, n INT) USING parquet PARTITIONED BY (day)")
    spark.sql("INSERT INTO c VALUES (2, 1)")
    spark.sql("CREATE TABLE d PARTITIONED BY (day) AS SELECT 1 AS day, 2 AS n")
    for table in (*map(spark.table, "abcd"), spark.read.parquet("spark-warehouse/b")):
        assert (table.columns, rows(table)) == (["n", "day"], [(2, 1)])
    spark.sql("CREATE TABLE e (day INT, n INT) USING delta PARTITIONED BY (day)")
    assert spark.table("e").columns == ["day", "n"]
    for name in "abcde":
        spark.sql(f"ALTER TABLE {name} ADD COLUMNS (x INT, y INT)")
        assert spark.table(name).columns == (["day", "n", "x", "y"] if name == "e" else ["n", "x", "y", "day"])
    spark.sql("INSERT INTO c VALUES (3, 4, 5, 2026)")
    assert spark.table("c").where("day = 2026").collect() == [(3, 4, 5, 2026)]
    spark.sql("CREATE OR REPLACE TABLE c (n INT, day INT) USING delta PARTITIONED BY (day)")
    spark.sql("ALTER TABLE c ADD COLUMN x INT")
    assert spark.table("c").columns == ["n", "day", "x"]


def test_a_delta_table_is_read_only_with_its_own_schema(spark):
    spark.range(1).write.format("delta").save("t")
    assert rows(spark.read.load("t", "delta", spark.range(1).schema)) == [(0,)]
    with pytest.raises(AnalysisException, match="own schema"):
        spark.read.load("t", "delta", "id string")


def test_a_shared_gateway_makes_only_delta_tables(shared_spark, shared_warehouse):
    shared_spark.range(2).write.format("parquet").saveAsTable("t")
    assert (shared_warehouse / "t/_delta_log").is_dir()
    with pytest.warns(UserWarning, match="t is a Delta table"):
        shared_spark.conf.set("any.key", "1")
    with pytest.raises(AnalysisException, match="spark-submit"):
        shared_spark.sql(f"CREATE TABLE u USING parquet LOCATION '{shared_warehouse}/t'")


@pytest.mark.parametrize("kind", ["delta", "parquet"])
def test_partitions_and_input_files_are_listed(spark, kind):
    frame = spark.sql("SELECT * FROM VALUES (1, 'a/b', DATE'2026-01-01'), (2, NULL, DATE'2026-01-02') AS t(id, k, d)")
    frame.write.format(kind).partitionBy("k", "d").saveAsTable("p")
    spark.sql("CREATE TABLE IF NOT EXISTS p (other INT)")
    assert rows(spark.sql("SHOW DATABASES")) == [("default",)]
    expected = [("k=__HIVE_DEFAULT_PARTITION__/d=2026-01-02",), ("k=a%2Fb/d=2026-01-01",)]
    assert rows(spark.sql("SHOW PARTITIONS p")) == expected
    assert rows(spark.sql("SHOW PARTITIONS p PARTITION (d = '2026-01-02')")) == expected[:1]
    with pytest.raises(AnalysisException, match="no partition column"):
        spark.sql("SHOW PARTITIONS p PARTITION (id = 1)")
    files = [row[0] for row in spark.sql("SELECT input_file_name(), id FROM p ORDER BY id").collect()]
    spark.table("p").createTempView("v")
    assert sorted(spark.table("p").inputFiles()) == sorted(files)
    assert spark.table("v").where("k IS NULL").inputFiles() == files[1:]


def test_a_path_may_end_in_a_version(spark):
    for count, path in enumerate(["t", "t", "t@v1"], 1):
        spark.range(count).write.format("delta").mode("overwrite").save(path)
    assert [spark.read.format("delta").load(path).count() for path in ("t@v0", "t", "t@v1")] == [1, 2, 3]
    assert rows(spark.sql("SELECT old.id FROM delta.`./t@v0` AS old")) == [(0,)]
    assert rows(spark.sql("SHOW COLUMNS IN delta.`./t@v0`")) == [("id",)]
    written = spark.sql("DESCRIBE HISTORY './t'").where("version = 0").first().timestamp
    assert spark.read.format("delta").load(f"t@{written:%Y%m%d%H%M%S%f}"[:-3]).count() == 1


def test_the_catalogue_names_the_columns_of_buckets(spark):
    spark.range(3).selectExpr("id AS x", "id AS y").write.format("parquet").bucketBy(2, "x").sortBy("y").saveAsTable("t")
    assert [column.isBucket for column in spark.catalog.listColumns("t")] == [True, False]
    spark.sql("ALTER TABLE t ADD COLUMNS (z int)")
    assert [column.isBucket for column in spark.catalog.listColumns("t")] == [True, False, False]

    def buckets(name):
        return [column.name for column in spark.catalog.listColumns(name) if column.isBucket]

    spark.table("t").write.bucketBy(2, "y", "z").saveAsTable("plain")
    assert buckets("plain") == ["y", "z"]
    spark.table("t").write.mode("overwrite").saveAsTable("plain")
    assert buckets("plain") == []
    spark.sql("CREATE TABLE by_sql (x int, y int) USING parquet CLUSTERED BY (X) SORTED BY (y) INTO 2 BUCKETS")
    spark.sql("CREATE TABLE copied LIKE by_sql")
    assert buckets("by_sql") == buckets("copied") == ["x"]
    # Only Lake takes this clause after LIKE.
    spark.sql("CREATE TABLE changed LIKE by_sql CLUSTERED BY (y) INTO 2 BUCKETS")
    assert buckets("changed") == ["y"]


def test_a_table_like_a_parquet_table_keeps_its_partition_columns_last(spark):
    spark.sql("CREATE TABLE model (a int, k int) USING parquet PARTITIONED BY (k)")
    spark.sql("CREATE TABLE alike LIKE model")
    spark.sql("ALTER TABLE alike ADD COLUMNS (z int)")
    assert spark.table("alike").columns == ["a", "z", "k"]


def test_describe_extended_has_the_properties_of_a_delta_table(spark):
    spark.sql("CREATE TABLE t (x int) USING delta TBLPROPERTIES (team = 'sales', password = 'p')")
    facts = {row.col_name: row.data_type for row in spark.sql("DESCRIBE EXTENDED t").collect()}
    assert facts["Table Properties"] == "[delta.minReaderVersion=1,delta.minWriterVersion=2,password=*********(redacted),team=sales]"


def test_a_cached_table_keeps_its_rows_until_it_is_refreshed_or_written(spark):
    folder = Path("files").absolute()
    spark.sql(f"CREATE TABLE t (a string) USING parquet LOCATION '{folder}'")
    spark.sql("INSERT INTO t SELECT 'abc'")
    spark.catalog.cacheTable("t")
    assert spark.table("t").count() == 1
    for file in folder.glob("*.parquet"):
        assert rows(spark.sql("SELECT a, _metadata.file_size, endswith(input_file_name(), '.parquet') FROM t")) == [
            ("abc", file.stat().st_size, True)]
        file.unlink()
    assert rows(spark.table("t")) == [("abc",)]
    spark.catalog.refreshTable("t")
    assert rows(spark.table("t")) == [] and spark.catalog.isCached("t")
    spark.sql("INSERT INTO t SELECT 'd'")
    assert rows(spark.table("t")) == [("d",)]
    spark.sql("SELECT 'e' AS a").write.mode("append").parquet(str(folder))
    assert rows(spark.table("t")) == [("d",), ("e",)]
