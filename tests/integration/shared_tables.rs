//! Tables that other programs use too: what they have written is replaced for them, and what we write is found by them.

use std::fs::File;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context, Result};
use arrow::array::{ArrayRef, Int64Array, RecordBatch};
use lake_tests::fixture::Workspace;
use lake_tests::oracle::Oracle;
use lake_tests::submit::Submit;
use parquet::arrow::ArrowWriter;
use serde_json::{Value, json};

/// Partition values, and the folders of their files as Spark names them, in the file system and in the log.
const SPELLED: [(&str, &str, &str); 4] = [
    ("Österreich", "country=Österreich", "country=Österreich"),
    ("😈", "country=😈", "country=😈"),
    ("a b", "country=a b", "country=a%20b"),
    ("a-b", "country=a-b", "country=a%2Db"),
];

/// A table with one row in each of these partitions, with a log as Spark writes it.
fn spelled(table: &Path) -> Result<()> {
    let field = |name: &str, kind: &str| json!({"name": name, "type": kind, "nullable": true, "metadata": {}});
    let schema = json!({"type": "struct", "fields": [field("country", "string"), field("n", "long")]});
    let mut actions = vec![
        json!({"protocol": {"minReaderVersion": 1, "minWriterVersion": 2}}),
        json!({"metaData": {"id": "5fba94ed-9794-4965-ba6e-6ee3c0d22af9", "format": {"provider": "parquet", "options": {}},
            "schemaString": schema.to_string(), "partitionColumns": ["country"], "configuration": {}, "createdTime": 1}}),
    ];
    for (row, (value, folder, path)) in (1..).zip(SPELLED) {
        let column: ArrayRef = Arc::new(Int64Array::from(vec![row]));
        let rows = RecordBatch::try_from_iter([("n", column)])?;
        std::fs::create_dir_all(table.join(folder))?;
        let file = table.join(folder).join("f.parquet");
        let mut writer = ArrowWriter::try_new(File::create(&file)?, rows.schema(), None)?;
        writer.write(&rows)?;
        writer.close()?;
        actions.push(json!({"add": {"path": format!("{path}/f.parquet"), "partitionValues": {"country": value},
            "size": file.metadata()?.len(), "modificationTime": 1, "dataChange": true}}));
    }
    let entry: Vec<String> = actions.iter().map(Value::to_string).collect();
    std::fs::create_dir_all(table.join("_delta_log"))?;
    std::fs::write(table.join("_delta_log/00000000000000000000.json"), entry.join("\n"))?;
    Ok(())
}

#[test]
fn partitions_that_spark_has_written_are_replaced_for_every_reader() -> Result<()> {
    let workspace = Workspace::new()?;
    let url = workspace.table("bronze.sales");
    spelled(Path::new(url.strip_prefix("file://").context("not a local table")?))?;
    let oracle = Oracle::new();
    assert_eq!(oracle.rows(&url)?.len(), 4);
    let run = |mode: &str, sql: &str| -> Result<()> {
        let job = workspace.job("sales", &format!("[[table]]\nname = \"bronze.sales\"\n{mode}\nsql = \"{sql}\"\n"))?;
        Submit::local().arg(job).run()?.succeeded()?;
        Ok(())
    };
    for (country, _, _) in SPELLED {
        let mode = format!("mode = \"replace_where\"\nreplace_where = \"country = '{country}'\"");
        run(&mode, &format!("SELECT '{country}' AS country, CAST(10 AS BIGINT) AS n"))?;
    }
    let expected: Vec<Value> = ["a b", "a-b", "Österreich", "😈"].map(|country| json!([country, "10"])).into();
    assert_eq!(oracle.rows(&url)?, expected);
    run("mode = \"overwrite\"", "SELECT 'Österreich' AS country, CAST(20 AS BIGINT) AS n")?;
    assert_eq!(oracle.rows(&url)?, [json!(["Österreich", "20"])]);
    Ok(())
}

#[test]
fn values_that_we_have_written_are_found_by_other_readers() -> Result<()> {
    let workspace = Workspace::new()?;
    // Values of which a rounded bound would hide the file.
    let job = workspace.job(
        "values",
        r#"
[[table]]
name = "bronze.values"
mode = "append"
partition_by = ["at"]
sql = """
SELECT CAST('2024-07-01T12:00:00Z' AS TIMESTAMP WITH TIME ZONE) AS at,
  CAST('123456789012345.6789' AS DECIMAL(20,4)) AS amount, CAST('99999999999999999999999999999999999999' AS DECIMAL(38,0)) AS wei,
  CAST(0.1 AS DOUBLE) AS ratio
UNION ALL SELECT CAST('2024-07-01T12:00:00Z' AS TIMESTAMP WITH TIME ZONE), NULL, NULL, 2.25
"""
"#,
    )?;
    Submit::local().arg(job).run()?.succeeded()?;
    let (oracle, url) = (Oracle::new(), workspace.table("bronze.values"));
    for condition in [
        "amount = CAST('123456789012345.6789' AS DECIMAL(20,4))",
        "wei = CAST('99999999999999999999999999999999999999' AS DECIMAL(38,0))",
        "ratio = 2.25",
        "at = TIMESTAMP '2024-07-01T12:00:00Z' AND wei IS NULL",
    ] {
        let found = oracle.query(&url, &format!("SELECT count(*) AS n FROM t WHERE {condition}"))?;
        assert_eq!(found, [json!(["1"])], "{condition}");
    }
    Ok(())
}

#[test]
fn programs_that_follow_a_merged_table_see_each_change_and_no_deleted_row() -> Result<()> {
    let workspace = Workspace::new()?;
    let run = |values: &str| -> Result<()> {
        let table = format!(
            r#"
[[table]]
name = "silver.members"
mode = "merge"
keys = ["id"]
partition_by = ["city"]
delete_when = "op = 'd'"
omit = ["op"]
properties = {{ "delta.enableChangeDataFeed" = true, "delta.enableDeletionVectors" = true }}
sql = "SELECT * FROM (VALUES {values}) AS t(id, city, op)"
"#
        );
        Submit::local().arg(workspace.job("members", &table)?).run()?.succeeded()?;
        Ok(())
    };
    let members: Vec<String> = (1..=30).map(|id| format!("({id}, 'Wien', 'i')")).collect();
    run(&members.join(", "))?;
    run("(1, 'Graz', 'u'), (2, 'Wien', 'd'), (3, 'Wien', 'u'), (31, 'Linz', 'i')")?;

    let (oracle, url) = (Oracle::new(), workspace.table("silver.members"));
    let expected = [
        json!(["1", "Graz", "update_postimage", "2"]),
        json!(["1", "Wien", "update_preimage", "2"]),
        json!(["2", "Wien", "delete", "2"]),
        json!(["31", "Linz", "insert", "2"]),
    ];
    assert_eq!(oracle.feed(&url, 2)?, expected);
    let commits = oracle.commits(&url)?;
    let second = commits.iter().find(|commit| commit.version == 2).context("no second version")?;
    assert!(
        second.removed.len() == 1 && second.added.contains(&second.removed[0]),
        "its file did not stay: {second:?}"
    );
    let found = oracle.query(&url, "SELECT count(*) AS n, sum(id) AS ids FROM t WHERE city = 'Wien'")?;
    assert_eq!(found, [json!(["28", "462"])]);
    Ok(())
}

#[test]
fn what_a_merged_table_remembers_outlives_the_clean_up_of_others() -> Result<()> {
    let workspace = Workspace::new()?;
    let run = |values: &str| -> Result<()> {
        let table = format!(
            "[[table]]\nname = \"silver.members\"\nmode = \"merge\"\nkeys = [\"id\"]\nsequence_by = \"n\"\n\
             delete_when = \"op = 'd'\"\nomit = [\"op\"]\nsql = \"SELECT * FROM (VALUES {values}) AS t(id, n, op)\"\n"
        );
        Submit::local().arg(workspace.job("members", &table)?).run()?.succeeded()?;
        Ok(())
    };
    run("(1, 1, 'i'), (2, 1, 'i')")?;
    run("(2, 3, 'd')")?;
    let (oracle, url) = (Oracle::new(), workspace.table("silver.members"));
    assert!(!oracle.vacuum(&url)?.is_empty());
    // It is older than the deletion.
    run("(2, 2, 'u')")?;
    assert_eq!(oracle.rows(&url)?, [json!(["1", "1"])]);
    Ok(())
}

#[test]
fn the_merge_of_another_program_gives_the_same_table() -> Result<()> {
    let (workspace, oracle) = (Workspace::new()?, Oracle::new());
    let (ours, theirs) = (workspace.table("silver.members"), workspace.table("silver.theirs"));
    for run in 1..4_i64 {
        let change = |id: i64| (id, id * run % 4, if (id + run) % 4 == 0 { "d" } else { "u" });
        let changes: Vec<(i64, i64, &str)> = (run..run + 9).map(change).collect();
        let values: Vec<String> = changes.iter().map(|(id, n, op)| format!("({id}, {n}, '{op}')")).collect();
        let table = format!(
            "[[table]]\nname = \"silver.members\"\nmode = \"merge\"\nkeys = [\"id\"]\ndelete_when = \"op = 'd'\"\n\
             omit = [\"op\"]\nsql = \"SELECT * FROM (VALUES {}) AS t(id, n, op)\"\n",
            values.join(", ")
        );
        Submit::local().arg(workspace.job("members", &table)?).run()?.succeeded()?;
        oracle.merge(&theirs, &json!(changes))?;
        assert_eq!(oracle.rows(&ours)?, oracle.rows(&theirs)?, "run {run}");
    }
    Ok(())
}
