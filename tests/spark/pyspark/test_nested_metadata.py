"""Fields of structs keep their comments and other metadata. The schemas are those of Spark 4.2 with Delta Lake."""
import json
import pathlib

import pytest
from pyspark.sql.types import ArrayType, MapType, StringType, StructType

POINT = StructType().add("x", "integer", metadata={"comment": "east", "scale": 2}).add("y", "integer")
SCHEMA = (StructType().add("s", StructType().add("p", POINT, metadata={"comment": "middle"}), metadata={"comment": "top"})
          .add("l", ArrayType(ArrayType(POINT))).add("m", MapType(StringType(), POINT)))
ROWS = [(((1, 2),), [[(3, 4)]], {"k": (5, 6)})]


@pytest.mark.parametrize("kind", ["delta", "parquet"])
def test_metadata_is_written_read_and_copied(spark, kind):
    frame = spark.createDataFrame(ROWS, SCHEMA)
    assert frame.where("s.p.x = 1").schema == SCHEMA
    frame.write.save("first", kind)
    spark.read.load("first", kind).write.save("second", kind)
    assert spark.read.load("second", kind).schema == SCHEMA
    assert spark.read.load("second", kind).union(frame).count() == 2


def test_the_log_has_the_metadata_in_its_fields(spark):
    spark.createDataFrame(ROWS, SCHEMA).write.save("t", "delta")
    actions = map(json.loads, pathlib.Path("t/_delta_log/00000000000000000000.json").read_text().splitlines())
    [stored] = [action["metaData"]["schemaString"] for action in actions if "metaData" in action]
    assert StructType.fromJson(json.loads(stored)) == SCHEMA


def test_a_comment_of_sql_is_in_the_schema_and_outlives_an_append(spark):
    spark.sql("CREATE TABLE t (s STRUCT<x: INT COMMENT 'old'>) USING delta")
    spark.sql("ALTER TABLE t ALTER COLUMN s.x COMMENT 'new'")
    spark.sql("SELECT named_struct('x', 1, 'y', 2) AS s").write.saveAsTable("t", "delta", "append", mergeSchema=True)
    assert [field.metadata for field in spark.table("t").schema["s"].dataType] == [{"comment": "new"}, {}]


def test_new_metadata_of_a_column_leaves_that_of_its_fields(spark):
    frame = spark.createDataFrame(ROWS, SCHEMA)
    frame.write.save("t", "delta")
    for own in (frame, spark.read.load("t", "delta")):
        column = own.withMetadata("s", {"comment": "other"}).schema["s"]
        assert (column.metadata, column.dataType) == ({"comment": "other"}, SCHEMA["s"].dataType)


def test_to_gives_the_metadata_of_its_schema(spark):
    assert spark.createDataFrame(ROWS, SCHEMA.simpleString()).to(SCHEMA).schema == SCHEMA
