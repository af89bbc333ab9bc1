"""Tables that pyiceberg has written are read with the rows that it or DuckDB reads."""
import datetime
import decimal
import pathlib

import pyarrow
import pyarrow.parquet
import pytest
from delete_files import commit_deletes
from pyiceberg.transforms import BucketTransform, DayTransform, TruncateTransform
from pyiceberg.types import LongType, StringType
from readers import duck, of_arrow, ordered
from rest_server import CREDENTIAL, serving

PREFIX = "spark.sql.catalog.remote"


@pytest.fixture
def settings(catalog):
    with serving(catalog) as url:
        yield {PREFIX: "org.apache.iceberg.spark.SparkCatalog", f"{PREFIX}.type": "rest", f"{PREFIX}.uri": url,
               f"{PREFIX}.warehouse": "main", f"{PREFIX}.credential": ":".join(CREDENTIAL)}


def events(first, last):
    start = datetime.datetime(1969, 12, 30, tzinfo=datetime.UTC)
    return pyarrow.table({
        "id": pyarrow.array(range(first, last), pyarrow.int32()),
        "kind": pyarrow.array([[None, "a b/%ä", "c"][number % 3] for number in range(first, last)], pyarrow.string()),
        "ts": [start + datetime.timedelta(hours=7 * number, microseconds=number) for number in range(first, last)],
        "amount": pyarrow.array([decimal.Decimal(number) / 4 for number in range(first, last)], pyarrow.decimal128(9, 2)),
        "nested": [{"x": number, "tags": ["t", None]} for number in range(first, last)],
    })


def test_transforms_evolved_schemas_and_snapshots(catalog, settings, start):
    table = catalog.create_table("db.t", events(0, 1).schema)
    spark = start(settings)
    assert spark.table("remote.db.t").count() == 0
    table.append(events(0, 5))
    first = table.current_snapshot().snapshot_id
    table.manage_snapshots().create_tag(first, "start").commit()
    table.update_spec().add_identity("kind").add_field("ts", DayTransform(), "day").commit()
    table.append(events(5, 12))
    table.update_spec().remove_field("day").add_field("id", BucketTransform(2), "b").add_field("amount", TruncateTransform(100), "t").commit()
    table.append(events(12, 16))
    table.delete("id = 6")
    with table.update_schema() as schema:
        schema.update_column("id", LongType()).rename_column("nested.x", "y").rename_column("kind", "sort")
    table.update_schema().rename_column("nested", "fields").commit()
    table.update_schema().add_column("nested", StringType()).commit()
    columns = ["id", "sort", "ts", "amount", "fields", "nested"]
    assert of_arrow(spark.table("remote.db.t").toArrow(), columns) == of_arrow(table.scan().to_arrow(), columns)
    for condition in ["id >= 13", "sort = 'a b/%ä'", "sort IS NULL", "nested IS NULL", "ts > '1970-01-01T01:00:00.000007+00:00'", "amount < 1.50"]:
        found = spark.sql(f"SELECT t.id FROM remote.db.t WHERE {condition}").collect()
        assert ordered(found) == of_arrow(table.scan(row_filter=condition).to_arrow(), ["id"]) and found, condition
    older = of_arrow(table.scan(snapshot_id=first).to_arrow(), ["id", "kind"])
    for version in (first, "'start'"):
        assert ordered(spark.sql(f"SELECT id, kind FROM remote.db.t VERSION AS OF {version}").collect()) == older
    assert sorted(row.id for row in spark.read.option("start-snapshot-id", first).table("remote.db.t").collect()) == list(range(5, 16))
    assert spark.table("remote.db.t.snapshots").count() == len(table.snapshots())
    assert spark.sql("SELECT sum(record_count) FROM remote.db.t.partitions").first()[0] == 15
    spark.sql("CREATE TABLE copied USING iceberg AS SELECT id FROM remote.db.t")
    assert spark.table("copied").count() == spark.read.format("iceberg").load(table.metadata_location).count() == 15


def test_files_without_field_ids_in_a_table_of_version_1(catalog, settings, start, tmp_path):
    pyarrow.parquet.write_table(events(0, 3), tmp_path / "plain.parquet")
    table = catalog.create_table("db.t", events(0, 1).schema, properties={"format-version": "1"})
    table.add_files([f"file://{tmp_path}/plain.parquet"])
    table.update_schema().rename_column("id", "key").rename_column("nested.x", "y").commit()
    found = start(settings).table("remote.db.t").toArrow()
    assert of_arrow(found, ["key", "nested"]) == of_arrow(table.scan().to_arrow(), ["key", "nested"]) and found.num_rows == 3


@pytest.mark.parametrize("is_partitioned", [False, True])
def test_position_and_equality_deletes(catalog, settings, start, is_partitioned):
    def rows(ids, names, part="p"):
        return pyarrow.table({"id": ids, "name": pyarrow.array(names, pyarrow.string()), "part": [part] * len(ids)})

    table = catalog.create_table("db.t", rows([1], ["a"]).schema)
    if is_partitioned:
        table.update_spec().add_identity("part").commit()
    partition = ("p",) if is_partitioned else ()
    table.append(rows([1, 2, 3, 4, 5], ["a", "b", None, "d", "e"]))
    [task] = table.scan().plan_files()
    table.append(rows([2], ["other"], "q"))
    commit_deletes(table, {"file_path": [task.file.file_path] * 2, "pos": [0, 4]}, partition)
    spark = start(settings)
    assert of_arrow(spark.table("remote.db.t").toArrow(), ["id", "name"]) == of_arrow(table.scan().to_arrow(), ["id", "name"])
    commit_deletes(table, {"id": [2]}, partition)
    commit_deletes(table, {"id": [3, 4], "name": [None, "not d"]}, partition)
    table.append(rows([2], ["again"]))
    expected = ordered([(2, "again"), (4, "d"), *[(2, "other")] * is_partitioned])
    # DuckDB also applies them to other partitions, which the spec forbids.
    by_duckdb = duck().sql(f"FROM iceberg_scan('{table.metadata_location.removeprefix('file://')}') WHERE part = 'p'").to_arrow_table()
    assert of_arrow(by_duckdb, ["id", "name"]) == [(2, "again"), (4, "d")]
    assert ordered(spark.sql("SELECT id, name FROM remote.db.t").collect()) == expected
    assert spark.table("remote.db.t").count() == len(expected)
    assert spark.table("remote.db.t").where("name = 'b'").count() == 0


def test_a_rest_catalogue_is_listed_and_never_written(catalog, settings, start, tmp_path):
    for name in "ab":
        catalog.create_table(f"db.{name}", pyarrow.schema([("id", pyarrow.int64())]))
    spark = start(settings)
    assert [row.tableName for row in spark.sql("SHOW TABLES IN remote.db").collect()] == ["a", "b"]
    assert ordered(spark.sql("SHOW NAMESPACES IN remote").collect()) == [("db",)]
    assert [spark.catalog.tableExists(f"remote.db.{name}") for name in "ac"] == [True, False]
    statements = ["INSERT INTO remote.db.a VALUES (1)", "CREATE TABLE remote.db.c (id INT) USING iceberg", "DELETE FROM remote.db.a",
                  "DROP TABLE remote.db.a", "CREATE NAMESPACE remote.new", "CALL remote.system.rewrite_data_files('db.a')",
                  "MERGE INTO remote.db.a USING remote.db.b ON a.id = b.id WHEN NOT MATCHED THEN INSERT *", "TRUNCATE TABLE remote.db.a"]
    stream = spark.readStream.format("rate").load().writeStream.option("checkpointLocation", f"{tmp_path}/checkpoint")
    calls = [lambda: spark.range(1).writeTo("remote.db.c").create(), lambda: spark.range(1).write.saveAsTable("remote.db.c"),
             lambda: stream.toTable("remote.db.c").awaitTermination(20)]
    for write in [*(lambda statement=statement: spark.sql(statement) for statement in statements), *calls]:
        with pytest.raises(Exception, match="REST catalog remote"):
            write()
    assert not list(tmp_path.rglob("*.parquet"))
    with pytest.raises(Exception, match="gives no token") as refusal:
        start({**settings, f"{PREFIX}.credential": "reader:wrong secret"}).table("remote.db.a").count()
    assert "wrong secret" not in str(refusal.value)


def test_a_view_sees_new_rows_and_no_table_is_made_in_the_folder(catalog, settings, start, tmp_path):
    table = catalog.create_table("db.t", pyarrow.schema([("id", pyarrow.int64())]))
    spark = start(settings)
    spark.sql("CREATE TEMPORARY VIEW v AS SELECT * FROM remote.db.t")
    table.append(pyarrow.table({"id": [1]}))
    assert spark.table("v").count() == 1
    with pytest.raises(Exception, match="metadata of another program"):
        spark.range(1).write.format("iceberg").mode("append").save(table.location())
    assert len(list(tmp_path.rglob("*.parquet"))) == 1
    table.update_schema().add_column("d", LongType(), default_value=5).commit()
    with pytest.raises(Exception, match="initial-default"):
        spark.table("remote.db.t").collect()


def test_an_equality_delete_finds_its_partition_after_the_column_was_widened(catalog, settings, start):
    rows = pyarrow.table({"id": [1, 2], "part": pyarrow.array([1, 1], pyarrow.int32())})
    table = catalog.create_table("db.t", rows.schema)
    table.update_spec().add_identity("part").commit()
    table.append(rows)
    table.update_schema().update_column("part", LongType()).commit()
    commit_deletes(table, {"id": [1]}, (1,))
    assert start(settings).table("remote.db.t").collect() == [(2, 1)]


def test_a_file_without_its_partition_column_keeps_the_value_when_the_spec_changes(catalog, settings, start):
    table = catalog.create_table("db.t", pyarrow.schema([("id", "int64"), ("p", "string")]),
                                 properties={"write.metadata.metrics.default": "none"})
    table.update_spec().add_identity("p").commit()
    table.append(pyarrow.table({"id": [1], "p": ["a"]}))
    [task] = table.scan().plan_files()
    # As a file from Hive has it. The padding keeps the size that the manifest states.
    path = pathlib.Path(task.file.file_path.removeprefix("file://"))
    pyarrow.parquet.write_table(pyarrow.parquet.ParquetFile(path).read(["id"]), path, store_schema=False)
    content = path.read_bytes()
    footer = len(content) - 8 - int.from_bytes(content[-8:-4], "little")
    path.write_bytes(content[:footer] + bytes(task.file.file_size_in_bytes - len(content)) + content[footer:])
    table.update_spec().remove_field("p").commit()
    table.append(pyarrow.table({"id": [2], "p": ["b"]}))
    assert ordered(start(settings).table("remote.db.t").collect()) == [(1, "a"), (2, "b")]


def test_a_hadoop_table_without_a_hint_and_with_an_accent_is_read_and_described(catalog, start, tmp_path):
    data = pyarrow.table({"id": [1], "région": ["a"]})
    table = catalog.create_table("db.t", data.schema, location=f"file://{tmp_path}/hadoop/db/t")
    table.update_spec().add_identity("région").commit()
    table.append(data)
    (tmp_path / "hadoop/db/t/metadata/v7.metadata.json").write_bytes(pathlib.Path(table.metadata_location.removeprefix("file://")).read_bytes())
    spark = start({PREFIX: "org.apache.iceberg.spark.SparkCatalog", f"{PREFIX}.type": "hadoop", f"{PREFIX}.warehouse": "hadoop"})
    assert spark.table("remote.db.t").collect() == [(1, "a")]
    assert [row[:2] for row in spark.sql("DESCRIBE remote.db.t").collect()] == [("id", "bigint"), ("région", "string")]


def test_a_secret_of_a_catalogue_may_be_in_a_variable(catalog, settings, start, monkeypatch):
    catalog.create_table("db.t", events(0, 1).schema).append(events(0, 2))
    monkeypatch.setenv("CATALOG_LOGIN", ":".join(CREDENTIAL))
    assert start(settings | {f"{PREFIX}.credential": "env:CATALOG_LOGIN"}).table("remote.db.t").count() == 2
