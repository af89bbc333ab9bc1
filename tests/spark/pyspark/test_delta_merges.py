"""MERGE, UPDATE and DELETE on Delta tables: schema evolution, answers, history and change feed."""
import json

import pytest
from delta.tables import DeltaTable
from delta_reader import changes, columns, commit, rows, version
from pyspark.errors import AnalysisException, PySparkException

UPSERT = "ON t.id = s.id WHEN MATCHED THEN UPDATE SET * WHEN NOT MATCHED THEN INSERT *"


@pytest.fixture
def create(spark, tmp_path):
    def create_table(query):
        spark.sql(query).write.format("delta").option("delta.enableChangeDataFeed", "true").save("t")
        return f"delta.`{tmp_path}/t`"

    return create_table


def metrics(*names):
    return [int(commit()["operationMetrics"][name]) for name in names]


def test_changes_are_counted_in_the_answer_and_the_history(spark, create):
    table = create("SELECT * FROM VALUES (1, 'a'), (2, 'b'), (3, 'c'), (4, 'd') AS v(id, name)")
    answer = spark.sql(f"""
        WITH s AS (SELECT * FROM VALUES (1, 'x'), (2, 'gone'), (5, '007'), (6, 'gone') AS v(id, name))
        MERGE INTO {table} t USING s ON t.id = s.id
        WHEN MATCHED AND s.name = 'gone' THEN DELETE WHEN MATCHED THEN UPDATE SET *
        WHEN NOT MATCHED AND s.name != 'gone' THEN INSERT *
        WHEN NOT MATCHED BY SOURCE AND t.id = 3 THEN UPDATE SET name = 0""")
    assert answer.first().asDict() == {"num_affected_rows": 4, "num_updated_rows": 2, "num_deleted_rows": 1, "num_inserted_rows": 1}
    assert rows() == [(1, "x"), (3, "0"), (4, "d"), (5, "007")]
    assert metrics("numSourceRows", "numTargetRowsMatchedUpdated", "numTargetRowsNotMatchedBySourceUpdated", "numTargetRowsCopied") == [4, 1, 1, 1]
    assert [clause["actionType"] for clause in json.loads(commit()["operationParameters"]["matchedPredicates"])] == ["delete", "update"]
    assert changes("id") == [("delete", 2), ("insert", 5), *((f"update_{image}", n) for image in ("postimage", "preimage") for n in (1, 3))]

    assert spark.sql(f"UPDATE {table} SET name = 'y' WHERE id < 4").collect() == [(2,)]
    assert (metrics("numUpdatedRows"), commit()["operationParameters"]["predicate"]) == ([2], '["id < 4"]')
    assert spark.sql(f"DELETE FROM {table}").collect() == [(4,)]
    assert (version(), metrics("numDeletedRows")) == (3, [4])


def test_schema_evolution_adds_the_assigned_columns_in_the_same_commit(spark, create):
    table = create("SELECT * FROM VALUES (1, 'a'), (2, 'b') AS v(id, name)")
    source = spark.sql("SELECT * FROM VALUES (2L, 20), (3L, 30) AS v(ID, Size)").alias("s")

    def merge():
        return DeltaTable.forPath(spark, "t").alias("t").merge(source, "t.id = s.id").whenMatchedUpdateAll().whenNotMatchedInsertAll()

    with pytest.raises(AnalysisException):
        merge().execute()
    assert merge().withSchemaEvolution().execute().collect() == [(2, 1, 0, 1)]
    assert (version(), rows()) == (1, [(1, "a", None), (2, "b", 20), (3, None, 30)])
    assert changes("Size") == [("insert", 30), ("update_postimage", 20), ("update_preimage", None)]
    spark.sql(f"""MERGE WITH SCHEMA EVOLUTION INTO {table} t USING (SELECT 1 AS id, 7 AS used, 8 AS unused) s ON t.id = s.id
                  WHEN MATCHED THEN UPDATE SET t.used = used""")
    assert (columns(), rows()[0]) == (["id", "name", "Size", "used"], (1, "a", None, 7))


def test_fields_of_structs_evolve_and_are_assigned(spark, create):
    table = create("SELECT 1 AS id, 'top' AS city, named_struct('city', 'Ulm', 'zip', 89) AS home")
    with pytest.raises(AnalysisException, match=r"lack the field 'home\.zip'"):
        spark.sql(f"UPDATE {table} SET home = named_struct('city', 'Rom')")
    spark.conf.set("spark.databricks.delta.schema.autoMerge.enabled", "true")
    source = "SELECT id, IF(id < 3, named_struct('floor', 2, 'city', 'Rom'), NULL) AS home FROM range(1, 4)"
    spark.sql(f"MERGE INTO {table} t USING ({source}) s {UPSERT}")
    assert [row[2] for row in rows()] == [{"city": "Rom", "zip": 89, "floor": 2}, {"city": "Rom", "zip": None, "floor": 2}, None]
    DeltaTable.forPath(spark, "t").update("id = 1", {"home.city": "'Pau'", "home.zip": "64.0"})
    assert rows()[0] == (1, "top", {"city": "Pau", "zip": 64, "floor": 2})
    with pytest.raises(AnalysisException, match="no field 'id'"):
        spark.sql(f"UPDATE {table} SET home.id = 1")


def test_several_matches_may_only_delete(spark, create):
    table = create("SELECT 1 AS id")
    merge = f"MERGE INTO {table} t USING (SELECT explode(array(1, 1, 2, 2)) AS id) s"
    with pytest.raises(PySparkException, match="several rows"):
        spark.sql(f"{merge} {UPSERT}")
    assert spark.sql(f"{merge} ON t.id = s.id WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT *").collect() == [(3, 0, 1, 2)]
    assert rows() == [(2,), (2,)]
