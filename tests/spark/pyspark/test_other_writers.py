"""Tables and files that Spark or another program writes, too."""
import datetime
import decimal
import json
import pathlib

import delta_reader
import pyarrow
import pyarrow.parquet
import pytest
from deltalake import DeltaTable, write_deltalake


def actions(kind, version, path="t"):
    lines = pathlib.Path(path, "_delta_log", f"{version:020}.json").read_text().splitlines()
    return [action[kind] for action in map(json.loads, lines) if kind in action]


def test_no_new_table_hides_one_in_sparks_warehouse(spark):
    folder = pathlib.Path("spark-warehouse/shop.db/orders").absolute()
    write_deltalake(folder, pyarrow.table({"id": [1]}))
    spark.sql("CREATE DATABASE IF NOT EXISTS shop")
    for create in [lambda: spark.sql("CREATE TABLE IF NOT EXISTS shop.orders (id bigint) USING delta"),
                   lambda: spark.sql("CREATE OR REPLACE TABLE shop.orders AS SELECT 2 AS id"),
                   lambda: spark.sql(f"CREATE TABLE shop.orders SHALLOW CLONE delta.`{folder}`"),
                   lambda: spark.range(1).write.format("delta").mode("append").saveAsTable("shop.orders")]:
        with pytest.raises(Exception, match="would hide.*LOCATION"):
            create()
    spark.sql(f"CREATE TABLE shop.orders USING delta LOCATION '{folder}'")
    spark.sql("CREATE TABLE IF NOT EXISTS shop.orders (id bigint) USING delta")
    spark.sql("INSERT INTO shop.orders VALUES (2)")
    assert delta_reader.rows(folder) == [(1,), (2,)]


def test_a_path_with_a_log_is_never_another_table(spark):
    spark.sql("CREATE DATABASE shop")
    spark.sql("CREATE TABLE shop.orders AS SELECT 2 AS id")
    write_deltalake("spark-warehouse/shop.db/orders", pyarrow.table({"id": [1]}))
    assert spark.read.format("delta").load("spark-warehouse/shop.db/orders").collect() == [(1,)]


def test_partition_values_are_spelled_as_spark_does(spark):
    spellings = [("timestamp_ntz", "2026-03-01 07:00:00"), ("timestamp_ntz", "2026-03-01 07:00:10.25"), ("double", "2.0260301E7"),
                 ("float", "1.0"), ("decimal(38,10)", "0E-10"), ("decimal(38,10)", "1.50E-8"), ("decimal(38,10)", "0.0000010000")]
    columns = {f"p{at}": f"CAST('{spelling}' AS {kind})" for at, (kind, spelling) in enumerate(spellings)}
    frame = spark.range(1).selectExpr("id", *(f"{value} AS {name}" for name, value in columns.items()))
    frame.write.format("delta").partitionBy(*columns).save("t")
    [added] = actions("add", delta_reader.version())
    assert [added["partitionValues"][name] for name in columns] == [spelling for _, spelling in spellings]
    assert spark.read.format("delta").load("t").collect() == frame.collect() == delta_reader.rows()


@pytest.mark.parametrize("name", ["amount", "änderung"])
def test_a_column_that_a_file_spells_in_another_case_is_read_and_compacted(spark, name):
    for value in (10, 20):
        write_deltalake("t", pyarrow.table({"id": [value], name: [value]}), mode="append")
    [added] = actions("add", 1)
    file = pathlib.Path("t", added["path"])
    pyarrow.parquet.write_table(pyarrow.table({"id": [20], name.upper(): [20]}), file)
    pathlib.Path(f"t/_delta_log/{1:020}.json").write_text(json.dumps({"add": {**added, "size": file.stat().st_size, "stats": None}}))
    table = spark.read.format("delta").load("t")
    assert sorted(table.collect()) == [(10, 10), (20, 20)]
    assert table.where(table[name] > 15).select("id").collect() == [(20,)]
    assert table.where(table[name].isNull()).count() == 0
    spark.sql("OPTIMIZE delta.`./t`")
    assert delta_reader.rows() == [(10, 10), (20, 20)]


def test_parquet_files_are_not_cast_with_loss_to_the_first_one(spark):
    lossy = [(1, 2.75), (1, "007"), (decimal.Decimal("1.00"), decimal.Decimal("0.0049")), (True, 5), ([1], [2.75]), ({"a": 1}, {"a": 2.75}),
             (datetime.date(2026, 3, 1), datetime.datetime(2026, 3, 1, 12))]
    pathlib.Path("files").mkdir()
    for side in (0, 1):
        columns = {f"c{at}": [pair[side]] for at, pair in enumerate(lossy)}
        pyarrow.parquet.write_table(pyarrow.table({"wider": [(0.5, 2)[side]], **columns}), f"files/{side}.parquet")
    files = spark.read.parquet("files")
    for name in columns:
        with pytest.raises(Exception, match=f"PARQUET_COLUMN_DATA_TYPE_MISMATCH.*{name}.*1.parquet"):
            files.select(name).collect()
    assert sorted(files.select("wider").collect()) == [(0.5,), (2.0,)]
    assert sorted(spark.read.schema("c0 double").parquet("files").collect()) == [(1.0,), (2.75,)]


@pytest.mark.parametrize(("kind", "exact", "rounded"), [
    ("int", 2.0, 2.75), ("array<int>", [-0.0], [2.75]), ("struct<a:long>", {"a": 2.0}, {"a": 2.75}), ("double", 2**53, 2**53 + 1),
    ("decimal(9,2)", decimal.Decimal("1.250"), decimal.Decimal("1.251"))])
def test_a_declared_type_rounds_no_number_of_a_parquet_file(spark, kind, exact, rounded):
    for name, value in (("exact", exact), ("rounded", rounded)):
        pyarrow.parquet.write_table(pyarrow.table({"v": [value, None]}), f"{name}.parquet")
    reader = spark.read.schema(f"v {kind}")
    assert [row.asDict(True)["v"] for row in reader.parquet("exact.parquet").collect()] == [exact, None]
    with pytest.raises(Exception, match="PARQUET_COLUMN_DATA_TYPE_MISMATCH.*rounded.parquet"):
        reader.parquet("rounded.parquet").collect()


def test_a_first_file_of_doubles_rounds_no_key_of_the_second(spark):
    for name, value in (("0", 0.5), ("1", 2**53 + 1)):
        pyarrow.parquet.write_table(pyarrow.table({"v": [value]}), f"{name}.parquet")
    with pytest.raises(Exception, match="has 9007199254740993"):
        spark.read.parquet("0.parquet", "1.parquet").collect()


def test_timestamp_partitions_without_an_offset_are_in_the_zone_of_the_session(spark):
    spark.conf.set("spark.sql.session.timeZone", "Europe/Vienna")
    seven = "2026-03-01 07:00:00"
    new = spark.sql(f"SELECT 2 AS id, TIMESTAMP '{seven}' AS hour")
    new.createTempView("new")

    def shown(path):
        return sorted(spark.read.load(path, "delta").where(f"hour = '{seven}'").selectExpr("id", "string(hour)").collect())

    def of_delta_2(name):
        path = pathlib.Path(name).absolute()
        for _ in range(2):
            new.replace(2, 1).write.save(name, "delta", "append", "hour")
        for entry in path.glob("_delta_log/*.json"):
            entry.write_text(entry.read_text().replace('"2026-03-01T06:00:00.000000Z"', f'"{seven}"'))
        return str(path.rename(f"{path}_old"))

    for name, options in {"where": {"replaceWhere": f"hour = '{seven}'"}, "dynamic": {"partitionOverwriteMode": "dynamic"}}.items():
        assert shown(path := of_delta_2(name)) == [(1, seven)] * 2
        new.write.save(path, "delta", "overwrite", **options)
        assert shown(path) == [(2, seven)]
    for statement, number in [("MERGE INTO {} t USING new ON t.hour = new.hour WHEN MATCHED THEN UPDATE SET *", 2), ("OPTIMIZE {}", 1)]:
        spark.sql(statement.format(f"delta.`{(path := of_delta_2(statement[:5]))}`"))
        assert shown(path) == [(number, seven)] * 2
    new.write.parquet("plain", partitionBy="hour")
    spark.sql(f"CONVERT TO DELTA parquet.`{pathlib.Path('plain').absolute()}` PARTITIONED BY (hour timestamp)")
    assert actions("add", 0, "plain")[0]["partitionValues"] == {"hour": "2026-03-01T06:00:00.000000Z"}


def test_statistics_that_a_checkpoint_has_only_as_a_struct_skip_files_and_lose_no_row(spark):
    def row(number):
        instant = datetime.datetime(2026, 1, number, 1, 2, 3, 456789, datetime.UTC)
        return {"id": number, "ts": instant, "day": instant.date(), "amount": decimal.Decimal(f"{number}234567890123456789.12"),
                "ratio": number + 0.1, "name": "é" * 40 + str(number), "nested": {"n": number}}

    properties = {"delta.checkpoint.writeStatsAsJson": "false", "delta.checkpoint.writeStatsAsStruct": "true"}
    for number in (1, 2):
        write_deltalake("t", pyarrow.Table.from_pylist([row(number)]), mode="append", configuration=properties)
    DeltaTable("t").create_checkpoint()
    table = spark.read.format("delta").load("t")
    for name, value in row(2).items():
        column, value = (table["nested.n"], 2) if name == "nested" else (table[name], value)
        assert table.where(column == value).select("id").collect() == [(2,)], name
    pathlib.Path("t", actions("add", 0)[0]["path"]).unlink()
    assert table.where("id = 2").select("day").count() == 1
