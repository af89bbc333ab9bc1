"""What other programs find in the logs and data files that Lake writes."""
import json

import duckdb
import pyarrow.parquet

FEED = "TBLPROPERTIES ('delta.enableChangeDataFeed' = 'true')"


def sql(project, text, *options):
    project.path("b").mkdir(parents=True, exist_ok=True)
    return project.lake("sql", "--warehouse", "warehouse", *options, text)


def actions(project, version, kind):
    lines = (project.path("b.t") / f"_delta_log/{version:020}.json").read_text().splitlines()
    return [action[kind] for action in map(json.loads, lines) if kind in action]


def define(project, version, features, properties, column, without=None):
    schema = {"type": "struct", "fields": [{"name": "n", "type": "long", "nullable": True, "metadata": column}]}
    metadata = {"id": "t", "format": {"provider": "parquet", "options": {}}, "schemaString": json.dumps(schema),
                "partitionColumns": [], "configuration": properties}
    metadata.pop(without, None)
    entry = [{"protocol": {"minReaderVersion": 1, "minWriterVersion": 7, "writerFeatures": features}}, {"metaData": metadata}]
    project.write(f"warehouse/b/t/_delta_log/{version:020}.json", "\n".join(map(json.dumps, entry)))


def test_no_writer_hides_nan_behind_bounds_or_leaves_the_calendar_open(project):
    project.job("""
        [[table]]
        name = "b.t"
        mode = "append"
        sql = "SELECT id, double(if(id = 19000, 'NaN', '1')) v, float(if(id = 0, 'NaN', '1')) f, double('inf') most FROM range(20000)"
        [[table]]
        name = "b.nested"
        mode = "append"
        sql = "SELECT *, named_struct('x', v) AS s, array(v) AS l FROM b.t"
        [[export]]
        name = "e"
        from = "b.nested"
        format = "parquet"
        path = "export.parquet"
        """)
    project.run()
    assert sql(project, "SELECT * FROM b.nested", "--output", "parquet", "--output-file", "shell.parquet").returncode == 0
    for pattern in ("warehouse/b/t/*.parquet", "warehouse/b/nested/*.parquet", "export.parquet", "shell.parquet"):
        for column in ["v", "f"] + ["s.x", "l[1]"] * ("/t/" not in pattern):
            query = f"SELECT count(*) FROM '{project.folder / pattern}' WHERE {column}"
            assert [duckdb.sql(f"{query} {test}").fetchall()[0][0] for test in ("> 5", "= 1")] == [1, 19999], (pattern, column)
        for footer in map(pyarrow.parquet.read_metadata, project.folder.glob(pattern)):
            assert footer.metadata[b"org.apache.spark.version"] >= b"3.1"
            assert footer.row_group(0).column(3).statistics.has_min_max
    for add in actions(project, 1, "add"):
        statistics = json.loads(add["stats"])
        assert statistics["minValues"]["v"] == 1 and "most" not in statistics["minValues"] | statistics["maxValues"]
    own = sql(project, "SELECT count(*) FROM b.t JOIN b.nested n USING (id) WHERE t.v > 5 AND n.s.x > 5 AND n.v IS NOT NULL", "--output", "csv")
    assert own.stdout.split()[-1] == "1"


def test_restore_keeps_row_ids_and_the_mark_of_an_identity_column(project):
    features = ["rowTracking", "domainMetadata", "identityColumns"]
    properties = {"delta.enableRowTracking": "true", "delta.rowTracking.materializedRowIdColumnName": "_id",
                  "delta.rowTracking.materializedRowCommitVersionColumnName": "_version"}
    identity = {"delta.identity.start": 1, "delta.identity.step": 1, "delta.identity.allowExplicitInsert": True}
    define(project, 0, features, properties, identity | {"delta.identity.highWaterMark": 2})
    assert sql(project, "INSERT INTO b.t VALUES (1), (2); DELETE FROM b.t").returncode == 0
    define(project, 3, features, properties | {"later": "yes"}, identity | {"delta.identity.highWaterMark": 700})
    assert sql(project, "RESTORE b.t TO VERSION AS OF 1").returncode == 0
    assert [(add["baseRowId"], add["defaultRowCommitVersion"]) for add in actions(project, 4, "add")] == [(0, 1)]
    [metadata] = actions(project, 4, "metaData")
    assert metadata["configuration"] == properties
    assert json.loads(metadata["schemaString"])["fields"][0]["metadata"]["delta.identity.highWaterMark"] == 700


def test_a_table_with_a_feed_cannot_get_the_columns_of_the_feed(project):
    assert sql(project, f"CREATE TABLE b.plain (_Commit_Version int); CREATE TABLE b.fed (n int) {FEED}").returncode == 0
    for statement in (f"CREATE TABLE b.t {FEED} AS SELECT 1 AS _change_type", f"ALTER TABLE b.plain SET {FEED}",
                      "ALTER TABLE b.fed ADD COLUMN _commit_timestamp int"):
        assert "delta-cdf" in sql(project, statement).stderr, statement
    project.job('[[table]]\nname = "b.t"\nmode = "append"\nsql = "SELECT 1 AS _commit_version"\n'
                'properties = { "delta.enableChangeDataFeed" = true }')
    project.fails("delta-cdf")
    assert not project.path("b.t").exists()


def test_metadata_without_a_schema_is_called_damage(project):
    define(project, 0, [], {}, {}, without="schemaString")
    error = sql(project, "SELECT * FROM b.t").stderr
    assert "log is damaged" in error and "has no schemaString" in error, error


def test_a_checkpoint_removes_the_checksum_of_the_old_hint(project):
    define(project, 0, [], {"delta.checkpointInterval": "1"}, {})
    checksum = project.write("warehouse/b/t/_delta_log/._last_checkpoint.crc", "crc")
    assert sql(project, "INSERT INTO b.t VALUES (1)").returncode == 0
    assert checksum.with_name("_last_checkpoint").exists() and not checksum.exists()
