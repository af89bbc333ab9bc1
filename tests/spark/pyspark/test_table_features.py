"""Clustering, row tracking, in-commit timestamps, type widening and variants, as the log and the data files have them.

The expected actions are those of Spark 4.2 with Delta Lake 4.4. both_engines of the outside suites has Spark go on with such tables.
"""
import json
import pathlib
from urllib.parse import unquote

import pyarrow.parquet
import pyspark
import pytest
from pyspark.errors import AnalysisException, PySparkException

TABLE = pathlib.Path("spark-warehouse/t")
TRACKING = "'delta.enableRowTracking' = 'true'"


def actions(kind, table=TABLE, version=None):
    entries = sorted(table.glob("_delta_log/*.json"))
    lines = [line for entry in (entries if version is None else [entries[version]]) for line in entry.read_text().splitlines()]
    return [action[kind] for action in map(json.loads, lines) if kind in action]


def clustering(table=TABLE):
    domains = [domain for domain in actions("domainMetadata", table) if domain["domain"] == "delta.clustering"]
    return json.loads(domains[-1]["configuration"])["clusteringColumns"]


def tracked_rows():
    """The row id and the commit version of each row, by its first column. The table has no deletion vectors."""
    properties, live = actions("metaData")[-1]["configuration"], {}
    names = [properties[f"delta.rowTracking.materializedRow{name}ColumnName"] for name in ("Id", "CommitVersion")]
    for version in range(len(list(TABLE.glob("_delta_log/*.json")))):
        for removed in actions("remove", version=version):
            del live[removed["path"]]
        live |= {add["path"]: add for add in actions("add", version=version)}
    found = {}
    for path, add in live.items():
        for number, row in enumerate(pyarrow.parquet.ParquetFile(TABLE / unquote(path)).read().to_pylist()):
            defaults = add["baseRowId"] + number, add["defaultRowCommitVersion"]
            found[next(iter(row.values()))] = tuple(default if row.get(name) is None else row[name] for name, default in zip(names, defaults))
    return found


def test_cluster_by_is_liquid_clustering(spark):
    spark.sql("CREATE TABLE t (id INT, v INT) USING delta CLUSTER BY (ID, v) TBLPROPERTIES ('delta.columnMapping.mode' = 'name')")
    assert {"clustering", "domainMetadata"} <= set(actions("protocol")[-1]["writerFeatures"])
    assert clustering() == [["id"], ["v"]]
    spark.sql("INSERT INTO t VALUES (1, 2)")
    spark.sql("INSERT INTO t VALUES (3, 4)")
    spark.sql("ALTER TABLE t RENAME COLUMN id TO key")
    assert (clustering(), spark.sql("DESCRIBE DETAIL t").first().clusteringColumns) == ([["id"], ["v"]], ["key", "v"])
    assert spark.sql("OPTIMIZE t").first().metrics.numFilesAdded == 1
    spark.sql("ALTER TABLE t CLUSTER BY (v)")
    spark.sql("INSERT INTO t VALUES (5, 6)")
    assert spark.sql("OPTIMIZE t FULL").first().metrics.numFilesRemoved == 2
    spark.sql("ALTER TABLE t CLUSTER BY NONE")
    assert clustering() == []
    spark.sql("RESTORE t TO VERSION AS OF 1")
    for name, how in [("cloned", "SHALLOW CLONE t"), ("alike", "LIKE t")]:
        spark.sql(f"CREATE TABLE {name} {how}")
        assert clustering(TABLE.with_name(name)) == clustering() == [["id"], ["v"]]
    spark.sql("ALTER TABLE t DROP COLUMN id")
    assert clustering() == [["v"]]
    assert all("lake.clusterBy" not in metadata["configuration"] for metadata in actions("metaData"))
    spark.sql("CREATE OR REPLACE TABLE t USING delta PARTITIONED BY (p) AS SELECT 1 AS id, 2 AS p")
    assert "clustering" not in actions("protocol")[-1].get("writerFeatures", [])


def test_clustering_columns_have_statistics_whatever_their_place_and_name(spark):
    columns = ", ".join(f"1 AS c{number}" for number in range(40))
    spark.sql(f"CREATE TABLE t USING delta CLUSTER BY (`a,b`, c1) TBLPROPERTIES ('delta.columnMapping.mode' = 'name') AS SELECT {columns}, 7 AS `a,b`")
    assert (clustering(), json.loads(actions("add")[0]["stats"])["maxValues"]["a,b"]) == ([["a,b"], ["c1"]], 7)


@pytest.mark.parametrize("properties", ["", ", 'delta.columnMapping.mode' = 'id', 'delta.enableChangeDataFeed' = 'true'"])
def test_rows_keep_their_ids_when_they_are_updated_or_copied(spark, properties):
    spark.sql(f"CREATE TABLE t USING delta TBLPROPERTIES ({TRACKING}{properties}) AS SELECT id, 0 AS v FROM range(0, 6, 1, 1)")
    expected = {key: (key, 0) for key in range(6)}
    assert tracked_rows() == expected
    spark.sql("UPDATE t SET v = 1 WHERE id = 1")
    spark.sql("DELETE FROM t WHERE id = 2")
    spark.sql("MERGE INTO t USING VALUES (3, 3), (9, 9) s(id, v) ON t.id = s.id WHEN MATCHED THEN UPDATE SET * WHEN NOT MATCHED THEN INSERT *")
    spark.sql("SELECT 4L AS id, 4 AS v").write.format("delta").mode("overwrite").option("replaceWhere", "id = 4").saveAsTable("t")
    found = tracked_rows()
    assert {key: found[key] for key in (0, 1, 3, 5)} == {0: (0, 0), 1: (1, 1), 3: (3, 3), 5: (5, 0)}
    assert (found[9][1], found[4][1], len({row_id for row_id, _ in found.values()})) == (3, 4, 6)
    assert min(found[9][0], found[4][0]) > 5
    for statement in "OPTIMIZE t", "OPTIMIZE t ZORDER BY (v)":
        assert spark.sql(statement).first().metrics.numFilesAdded == 1
        assert tracked_rows() == found
    assert {info["tags"]["delta.rowTracking.preserved"] for info in actions("commitInfo")[1:]} == {"true"}
    assert spark.table("t").columns == ["id", "v"] and spark.sql("SELECT sum(v) FROM t").first()[0] == 17


def test_a_table_with_rows_gets_row_ids_and_commit_timestamps(spark):
    spark.sql("CREATE TABLE t USING delta AS SELECT id FROM range(0, 2, 1, 1)")
    spark.sql("INSERT INTO t VALUES (2)")
    spark.sql(f"ALTER TABLE t SET TBLPROPERTIES ({TRACKING}, 'delta.enableInCommitTimestamps' = 'true')")
    spark.sql("INSERT INTO t VALUES (3)")
    assert sorted(row_id for row_id, _ in tracked_rows().values()) == [0, 1, 2, 3]
    assert [add["dataChange"] for add in actions("add", version=2)] == [False, False]
    first, second = (info["inCommitTimestamp"] for info in actions("commitInfo")[2:])
    properties = actions("metaData")[-1]["configuration"]
    assert [properties[f"delta.inCommitTimestampEnablement{name}"] for name in ("Version", "Timestamp")] == ["2", str(first)]
    assert first < second and spark.table("t").count() == 4
    spark.sql("ALTER TABLE t UNSET TBLPROPERTIES ('delta.enableInCommitTimestamps')")
    assert "inCommitTimestamp" not in actions("commitInfo")[-1]
    spark.sql("CREATE TABLE timed (id INT) USING delta TBLPROPERTIES ('delta.enableInCommitTimestamps' = 'true')")
    assert actions("commitInfo", TABLE.with_name("timed"))[0]["inCommitTimestamp"] > second
    with pytest.raises(AnalysisException, match="a clone takes no property"):
        spark.sql(f"CREATE TABLE cloned SHALLOW CLONE t TBLPROPERTIES ({TRACKING})")


def test_alter_column_widens_types_at_any_depth(spark):
    spark.sql("CREATE TABLE t (a TINYINT, l ARRAY<INT>, m MAP<INT, FLOAT>, s STRUCT<x: INT>, p INT) USING delta PARTITIONED BY (p)")
    spark.sql("INSERT INTO t VALUES (1, array(2), map(3, 0.5), struct(4), 5)")
    with pytest.raises(AnalysisException, match="enableTypeWidening"):
        spark.sql("ALTER TABLE t ALTER COLUMN a TYPE INT")
    spark.sql("ALTER TABLE t SET TBLPROPERTIES ('delta.enableTypeWidening' = 'true')")
    for column, wider in {"a": "INT", "l.element": "BIGINT", "m.value": "DOUBLE", "s.x": "DECIMAL(12, 2)", "p": "BIGINT"}.items():
        spark.sql(f"ALTER TABLE t ALTER COLUMN {column} TYPE {wider}")
    spark.sql("INSERT INTO t VALUES (300, array(5000000000), map(3, 0.1), struct(0.25), 5000000000)")
    rows = spark.sql("SELECT a, l[0], m[3], string(s.x), p FROM t ORDER BY a").collect()
    assert [tuple(row) for row in rows] == [(1, 2, 0.5, "4.00", 5), (300, 5000000000, 0.1, "0.25", 5000000000)]
    a, elements, values, s, _ = json.loads(actions("metaData")[-1]["schemaString"])["fields"]
    assert [field["metadata"]["delta.typeChanges"] for field in (a, elements, values, s["type"]["fields"][0])] == [
        [{"fromType": "byte", "toType": "integer"}], [{"fromType": "integer", "toType": "long", "fieldPath": "element"}],
        [{"fromType": "float", "toType": "double", "fieldPath": "value"}], [{"fromType": "integer", "toType": "decimal(12,2)"}]]
    spark.sql("CREATE TABLE keyed (a INT, id BIGINT GENERATED ALWAYS AS IDENTITY) USING delta TBLPROPERTIES (delta.enableTypeWidening = true)")
    with pytest.raises(AnalysisException, match="is generated"):
        spark.sql("ALTER TABLE keyed ALTER COLUMN id TYPE DECIMAL(22, 0)")
    spark.sql("ALTER TABLE t ADD CONSTRAINT positive CHECK (a > 0)")
    for change, why in [("a TYPE BIGINT", "constraint positive"), ("p TYPE INT", "present type")]:
        with pytest.raises(AnalysisException, match=why):
            spark.sql(f"ALTER TABLE t ALTER COLUMN {change}")


@pytest.mark.parametrize("properties", ["", "TBLPROPERTIES ('delta.columnMapping.mode' = 'id', 'delta.enableChangeDataFeed' = 'true')"])
def test_variants_are_stored_in_their_binary_encoding(spark, properties):
    spark.sql(f"CREATE TABLE t (id INT, v VARIANT, s STRUCT<l: ARRAY<VARIANT>>) USING delta {properties}")
    spark.sql("""INSERT INTO t VALUES (1, parse_json('{"b": 1.50, "a": [1, 1e3, "x", null]}'), struct(array(parse_json('7')))), (2, NULL, NULL)""")
    spark.sql("""MERGE INTO t USING (SELECT explode(array(2, 3)) AS id, parse_json('"new"') AS v) n ON t.id = n.id
                 WHEN MATCHED THEN UPDATE SET v = n.v WHEN NOT MATCHED THEN INSERT (id, v) VALUES (n.id, n.v)""")
    spark.sql("ALTER TABLE t ADD COLUMN w VARIANT")
    spark.sql("UPDATE t SET w = v:a WHERE v:b::double = 1.5")
    spark.sql("DELETE FROM t WHERE id = 3")
    spark.sql("OPTIMIZE t")
    found = spark.sql("SELECT to_json(v), schema_of_variant(w:[1]), s.l[0]::int FROM t ORDER BY id").collect()
    assert [tuple(row) for row in found] == [('{"a":[1,1000.0,"x",null],"b":1.5}', "DOUBLE", 7), ('"new"', None, None)]
    assert spark.table("t").schema.simpleString() == "struct<id:int,v:variant,s:struct<l:array<variant>>,w:variant>"
    assert "variantType" in actions("protocol")[-1]["readerFeatures"]
    assert [field["type"] for field in json.loads(actions("metaData")[-1]["schemaString"])["fields"][1::2]] == ["variant"] * 2
    add = actions("add")[-1]
    stored = [list(row.values())[1] for row in pyarrow.parquet.read_table(TABLE / add["path"]).to_pylist()]
    assert {"value": b"\x0dnew", "metadata": b"\x01\x00\x00"} in stored
    assert "metadata" not in add["stats"]


def test_a_variant_keeps_the_types_that_json_lacks_and_an_unknown_type_is_refused(spark):
    spark.sql("CREATE TABLE t USING delta AS SELECT 1 AS id, parse_json('12345678') AS v")
    file = TABLE / actions("add")[0]["path"]
    content, integer = file.read_bytes(), b"\x14" + (12345678).to_bytes(4, "little")
    # The first byte says what the four after it are: a date, and then a UUID.
    file.write_bytes(content.replace(integer, b"\x2c" + (18262).to_bytes(4, "little")))
    spark.sql("UPDATE t SET id = 2")
    assert spark.sql("SELECT id, schema_of_variant(v), string(v) FROM t").collect() == [(2, "DATE", "2020-01-01")]
    [stored] = pyarrow.parquet.read_table(TABLE / actions("add")[-1]["path"])["v"].to_pylist()
    assert stored["value"] == b"\x2c" + (18262).to_bytes(4, "little")
    other = TABLE.with_name("u")
    spark.sql("CREATE TABLE u USING delta AS SELECT 1 AS id, parse_json('12345678') AS v")
    [file] = other.glob("*.parquet")
    file.write_bytes(file.read_bytes().replace(integer, b"\x50" + bytes(4)))
    with pytest.raises(PySparkException, match="UUID"):
        spark.sql("UPDATE u SET id = 2")
    assert spark.sql("SELECT id FROM u").collect() == [(1,)]


def test_schema_evolution_widens_what_the_delta_lake_of_the_client_reads(spark):
    spark.sql("CREATE TABLE narrow (id int, n short, f float) USING delta TBLPROPERTIES (delta.enableTypeWidening = true)")
    spark.conf.set("spark.databricks.delta.schema.autoMerge.enabled", True)
    spark.sql("INSERT INTO narrow SELECT 2L, 2, 0.1D")
    expected = ["int", "int", "float"] if pyspark.__version__ < "4" else ["bigint", "int", "double"]
    assert [kind for _, kind in spark.table("narrow").dtypes] == expected
