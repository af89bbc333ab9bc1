"""Each clause of CREATE TABLE and ALTER TABLE is honoured or refused. delta-rs reads what comes of them."""

import json
from pathlib import Path
from typing import Any

import deltalake
import pyarrow
import pytest
from delta.tables import DeltaTable
from pyspark.errors import AnalysisException, PySparkException
from pyspark.sql import SparkSession
from pyspark.sql.types import StructType


def read_by_others(path: Path) -> Any:
    query = deltalake.QueryBuilder().register("t", deltalake.DeltaTable(path)).execute("SELECT * FROM t ORDER BY 1")
    return pyarrow.table(query.read_all()).to_pylist()


def read(spark: SparkSession, table: str) -> Any:
    return [row.asDict(True) for row in spark.sql(f"SELECT * FROM {table} ORDER BY 1").collect()]


def test_version_0_has_the_whole_definition(spark: SparkSession, tmp_path: Path) -> None:
    spark.sql(
        f"""-- clauses in any order
        CREATE TABLE whole (Id INT NOT NULL COMMENT 'it\\'s é', twice INT GENERATED ALWAYS AS (Id * 2),
            CONSTRAINT positive CHECK (Id > 0))
        TBLPROPERTIES (delta.autooptimize.optimizeWrite = TRUE, my.Team 'a', 'delta.logRetentionDuration' = '40 days')
        COMMENT "all" PARTITIONED BY (day STRING) USING DELTA LOCATION '{tmp_path}';"""
    )
    table = deltalake.DeltaTable(tmp_path)
    metadata = table.metadata()
    assert (table.version(), metadata.description, metadata.partition_columns) == (0, "all", ["day"])
    assert metadata.configuration == {
        "delta.autoOptimize.optimizeWrite": "true",
        "delta.constraints.positive": "Id > 0",
        "delta.logRetentionDuration": "interval 40 days",
        "my.Team": "a",
    }
    first = json.loads(table.schema().to_json())["fields"][0]
    assert first == {"name": "Id", "type": "integer", "nullable": False, "metadata": {"comment": "it's é"}}
    assert spark.catalog.listColumns("whole")[0].description == "it's é"
    spark.sql("INSERT INTO whole (Id, day) VALUES (2, 'x')")
    assert read_by_others(tmp_path) == [{"Id": 2, "twice": 4, "day": "x"}]
    with pytest.raises(PySparkException, match="positive"):
        spark.sql("INSERT INTO whole VALUES (0, 0, 'x')")
    spark.sql("REPLACE TABLE whole (Id INT, state STRING DEFAULT 'new' NOT NULL) TBLPROPERTIES (b = 1)")
    spark.sql("INSERT INTO whole (Id) VALUES (NULL)")
    assert read(spark, "whole") == [{"Id": None, "state": "new"}]
    assert deltalake.DeltaTable(tmp_path).metadata().configuration == {"b": "1"}


@pytest.mark.parametrize("mode", ["none", "name", "id"])
def test_columns_are_dropped_and_renamed_by_mapping(spark: SparkSession, tmp_path: Path, mode: str) -> None:
    table = f"delta.`{tmp_path}`"
    spark.sql(
        f"CREATE TABLE {table} PARTITIONED BY (p) TBLPROPERTIES (delta.columnMapping.mode = '{mode}') "
        "AS SELECT 1 AS a, 'old' AS b, named_struct('x', 1, 'y', 2) AS s, 'k' AS p"
    )
    assert read(spark, table)[0]["b"] == "old"
    if mode == "none":
        with pytest.raises(AnalysisException, match="columnMapping"):
            spark.sql(f"ALTER TABLE {table} DROP COLUMN b")
        versions = "'delta.minReaderVersion' = '2', 'delta.minWriterVersion' = '5'"
        spark.sql(f"ALTER TABLE {table} SET TBLPROPERTIES ('delta.columnMapping.mode' = 'name', {versions})")
    for change in [
        "DROP COLUMNS IF EXISTS (B, s.x, nothing)",
        "RENAME COLUMN a TO `the key`",
        "RENAME COLUMN p TO q",
        "RENAME COLUMN s.y TO z",
        "ADD COLUMNS (b STRING COMMENT 'again' AFTER `the key`)",
    ]:
        spark.sql(f"ALTER TABLE {table} {change}")
    spark.sql(f"INSERT INTO {table} VALUES (2, 'new', named_struct('z', 3), 'l')")
    expected = [{"the key": 1, "b": None, "s": {"z": 2}, "q": "k"}, {"the key": 2, "b": "new", "s": {"z": 3}, "q": "l"}]
    assert read(spark, table) == read_by_others(tmp_path) == expected
    assert read(spark, f"{table} WHERE b IS NULL AND q = 'k' AND `the key` = 1") == expected[:1]
    assert read(spark, f"{table} VERSION AS OF 0")[0]["b"] == "old"
    protocol = deltalake.DeltaTable(tmp_path).protocol()
    assert (protocol.min_reader_version, protocol.min_writer_version) == (2, 5)


def test_a_default_has_the_time_of_its_insert(spark: SparkSession) -> None:
    spark.sql("CREATE TABLE timed (n INT, made TIMESTAMP DEFAULT current_timestamp()) CLUSTER BY (n)")
    for n in (1, 2):
        spark.sql(f"INSERT INTO timed (n) VALUES ({n})")
    first, second = read(spark, "timed")
    assert first["made"] < second["made"]
    assert spark.sql("SHOW CREATE TABLE timed").collect()[0][0].endswith("CLUSTER BY (`n`)")


def test_statements_of_dbt_make_namespaces_checks_and_clones(shared_spark: SparkSession) -> None:
    comment = '/* {"app": "dbt"} */\n'
    for statement in [
        "create namespace shop",
        "create table shop.orders using delta as select 1 as id",
        "alter table shop.orders add constraint 0e5c1b7d2f6a4c3e9b8a7d6c5e4f3a2b check (id > 0);",
        "create or replace table shop.copied shallow clone shop.orders",
    ]:
        shared_spark.sql(comment + statement)
    assert read(shared_spark, "shop.copied") == [{"id": 1}]
    with pytest.raises(PySparkException, match="0e5c1b7d"):
        shared_spark.sql("insert into shop.orders values (0)")
    shared_spark.sql(comment + "drop namespace shop cascade")
    assert not shared_spark.catalog.databaseExists("shop")


def test_what_would_not_be_followed_is_refused(spark: SparkSession) -> None:
    spark.sql("CREATE TABLE firm (a INT, b INT) PARTITIONED BY (p INT) OPTIONS (delta.columnMapping.mode 'name')")
    spark.sql("ALTER TABLE firm ADD CONSTRAINT small CHECK (a < 9)")
    for statement, words in [
        ("ALTER TABLE firm ADD COLUMN k BIGINT GENERATED ALWAYS AS IDENTITY", "new column"),
        ("CREATE TABLE no (a INT, b INT GENERATED ALWAYS AS (c))", "no column"),
        ("CREATE TABLE no (a INT, PRIMARY KEY (a))", "no keys"),
        ("CREATE TABLE no (a INT) USING hudi", "USING delta"),
        ("CREATE TABLE no (a INT) INHERITS (firm)", "INHERITS"),
        ("CREATE TABLE no (a INT) OPTIONS (versionAsOf 1)", "versionAsOf"),
        ("CREATE TABLE no (a INT) CLUSTER BY (b)", "no 'b'"),
        ("CREATE TABLE no (a INT, d DATE) PARTITIONED BY (days(d))", "add a column"),
        ("CREATE TABLE no (a INT) TBLPROPERTIES (delta.parquet.format.version = 2)", "not honoured"),
        ("REPLACE TABLE no (a INT)", "no table"),
        ("REFRESH TABLE no", "no table"),
        ("ALTER TABLE firm DROP COLUMN p", "partitions"),
        ("ALTER TABLE firm RENAME COLUMN a TO c", "constraint small"),
        ("ALTER TABLE firm RENAME COLUMN b TO A", "already exists"),
        ("ALTER TABLE firm ADD CONSTRAINT small CHECK (a < 8)", "already exists"),
        ("ALTER TABLE firm ALTER COLUMN a TYPE STRING", "another type"),
        ("ALTER TABLE firm SET TBLPROPERTIES (delta.columnMapping.mode = 'none')", "new table"),
        ("ALTER TABLE firm UNSET TBLPROPERTIES (delta.columnMapping.mode)", "new table"),
    ]:
        with pytest.raises(AnalysisException, match=words):
            spark.sql(statement)
    spark.sql("ALTER TABLE firm DROP CONSTRAINT small")
    spark.sql("ALTER TABLE firm DROP COLUMN a")
    assert spark.table("firm").columns == ["b", "p"]


def test_a_shared_gateway_keeps_properties_and_follows_comments(shared_spark: SparkSession) -> None:
    sql = shared_spark.sql
    sql("CREATE TABLE noted (a INT) STORED AS parquet TBLPROPERTIES (team = 'x', gone = 'y')")
    sql("COMMENT ON TABLE noted IS 'first'")
    sql("CREATE OR REPLACE TABLE noted COMMENT 'second' AS SELECT 1 AS a")
    assert shared_spark.catalog.getTable("noted").description == "second"
    sql("COMMENT ON TABLE noted IS NULL")
    assert shared_spark.catalog.getTable("noted").description is None
    sql("ALTER TABLE noted UNSET TBLPROPERTIES (gone)")
    assert [tuple(row) for row in sql("SHOW TBLPROPERTIES noted").collect()] == [("team", "x")]


def test_the_catalog_has_the_functions_that_sql_shows(spark: SparkSession) -> None:
    catalog = spark.catalog
    spark.sql("CREATE SCHEMA tariffs")
    spark.sql("CREATE FUNCTION tariffs.taxed(net INT) RETURN net * 2")
    spark.udf.register("myNegated", lambda value: -value, "int")
    assert [function.name for function in catalog.listFunctions()] == [row[0] for row in spark.sql("SHOW FUNCTIONS").collect()]
    for name in ("try_divide", "explode", "current_user", "myNegated", "tariffs.taxed"):
        assert catalog.functionExists(name), name
    for name in ("with_field", "spark_concat", "taxed", "tariffs.abs"):
        assert not catalog.functionExists(name), name
    stored = catalog.getFunction("tariffs.taxed")
    assert (stored.name, stored.catalog, stored.namespace, stored.isTemporary) == ("taxed", "spark_catalog", ["tariffs"], False)
    assert spark.sql("SHOW SYSTEM FUNCTIONS LIKE 'mynegated'").count() == 0
    with pytest.raises(PySparkException, match="give it another"):
        spark.udf.register("upper", str.upper)
    spark.sql("DROP SCHEMA tariffs CASCADE")


def test_two_catalogues_cannot_name_one_table(spark):
    spark.sql("CREATE SCHEMA prod.aliased")
    spark.range(1).write.format("delta").saveAsTable("prod.aliased.t")
    for change in (lambda: spark.sql("CREATE OR REPLACE TABLE dev.aliased.t AS SELECT 2 AS id"),
                   lambda: spark.range(5).write.format("delta").mode("overwrite").saveAsTable("DEV.aliased.t"),
                   lambda: spark.sql("DROP SCHEMA dev.aliased CASCADE")):
        with pytest.raises(PySparkException, match="dev.aliased.t beside prod.aliased.t"):
            change()
    spark.sql("CREATE TABLE dev.aliased.other USING delta AS SELECT * FROM spark_catalog.aliased.t")
    assert spark.table("dev.aliased.other").collect() == spark.table("prod.aliased.t").collect() == [(0,)]


def test_fields_of_structs_keep_their_names_and_constraints(spark):
    inner = StructType().add("myField", "integer", False).add("a-b", "string")
    DeltaTable.create(spark).tableName("with_fields").addColumn("s", inner).execute()
    with pytest.raises(PySparkException, match="s.myField NOT NULL"):
        spark.sql("INSERT INTO with_fields VALUES (struct(NULL, 'x'))")
    spark.sql(spark.sql("SHOW CREATE TABLE with_fields").first()[0].replace("with_fields", "same_fields"))
    assert spark.table("same_fields").select("s.*").columns == ["myField", "a-b"]
