//! Tables whose columns change, run by run.

use lake_job::{Evolution, WriteMode};
use lake_proto::v1::RowChanges;
use serde_json::{Value, json};

use super::streams::Job;
use super::tables::rows;
use super::*;

fn step(sql: &str, mode: &str, evolve: &str) -> String {
    format!("sql = \"{sql}\"\nmode = \"{mode}\"\nevolve = \"{evolve}\"")
}

/// What the log of `bronze.numbers` says of its columns and partitioning in this version, if it says something.
fn metadata(folder: &TempDir, version: i64) -> Option<Value> {
    let entry = folder.path().join(format!("lake/bronze/numbers/_delta_log/{version:020}.json"));
    let entry = std::fs::read_to_string(entry).unwrap();
    let mut actions = entry.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let metadata = actions.find_map(|action| action.get("metaData").cloned())?;
    let schema: Value = serde_json::from_str(metadata["schemaString"].as_str().unwrap()).unwrap();
    let name = |field: &Value| format!("{} {}", field["name"].as_str().unwrap(), field["type"]);
    let columns: Vec<String> = schema["fields"].as_array().unwrap().iter().map(name).collect();
    Some(json!([columns, metadata["partitionColumns"]]))
}

#[tokio::test]
async fn appended_rows_bring_their_columns_and_old_ones_are_null_there() {
    let folder = folder();
    let append = |sql: &str| step(sql, "append", "add_columns");
    run(&folder, &append("SELECT id FROM numbers"), 1).await.unwrap();
    let wider = "SELECT word AS name, id FROM numbers WHERE id = 2";
    let refused = run(&folder, &query(wider), 2).await.unwrap_err();
    assert_eq!((refused.class(), refused.code()), (ErrorClass::InvalidJob, "write-columns"), "{refused}");
    assert!(refused.to_string().contains("evolve = \"add_columns\" adds it"), "{refused}");

    let (second, shown) = shown_run(&folder, &append(wider), 2).await;
    assert_eq!(second.unwrap().version, 2);
    let note = "new column name string: NULL in the rows that are there";
    assert!(shown.notes.iter().any(|found| found == note), "{:?}", shown.notes);
    run(&folder, &append("SELECT id + 10 AS id FROM numbers WHERE id = 1"), 3).await.unwrap();
    assert_eq!(rows(&folder).await, ["11|", "1|", "2|", "2|two", "3|"]);
    assert_eq!(metadata(&folder, 2), Some(json!([["id \"long\"", "name \"string\""], []])));
    assert_eq!(metadata(&folder, 3), None, "nothing is to be added");
}

#[tokio::test]
async fn fields_are_added_inside_of_structs() {
    let folder = folder();
    let append =
        |fields: &str| step(&format!("SELECT named_struct({fields}) AS s FROM numbers"), "append", "add_columns");
    run(&folder, &append("'a', id"), 1).await.unwrap();
    run(&folder, &append("'b', word, 'a', id"), 2).await.unwrap();
    let found = rows(&folder).await;
    assert_eq!((found.len(), found[0].as_str(), found[1].as_str()), (6, "{a: 1, b: one}", "{a: 1, b: }"), "{found:?}");
}

#[tokio::test]
async fn a_column_gets_a_wider_type_and_older_files_are_read_as_that() {
    let folder = folder();
    let append = |sql: &str| step(sql, "append", "add_columns");
    run(&folder, &append("SELECT CAST(id AS INT) AS id FROM numbers"), 1).await.unwrap();
    let large = append("SELECT id + 5000000000 AS id FROM numbers WHERE id = 1");
    let refused = run(&folder, &large, 2).await.unwrap_err();
    assert_eq!((refused.class(), refused.code()), (ErrorClass::InvalidJob, "write-cast"), "{refused}");
    assert!(refused.to_string().contains("delta.enableTypeWidening"), "{refused}");

    let widening = format!("{large}\nproperties = {{ \"delta.enableTypeWidening\" = true }}");
    let (widened, shown) = shown_run(&folder, &widening, 2).await;
    widened.unwrap();
    assert!(shown.notes.iter().any(|found| found == "column id bigint was int"), "{:?}", shown.notes);
    assert_eq!(rows(&folder).await, ["1", "2", "3", "5000000001"]);
    assert_eq!(metadata(&folder, 2), Some(json!([["id \"long\""], []])));
    let entry = folder.path().join(format!("lake/bronze/numbers/_delta_log/{:020}.json", 2));
    let entry = std::fs::read_to_string(entry).unwrap();
    assert!(entry.contains("delta.typeChanges") && entry.contains("\"readerFeatures\":[\"typeWidening\"]"), "{entry}");
}

#[tokio::test]
async fn records_with_a_column_that_the_table_lacks_stay_as_text_unless_it_is_added() {
    let folder = tempfile::tempdir().unwrap();
    let body = "[[source]]\nname = \"landing\"\nformat = \"csv\"\npath = \"in/\"\n\
                [[table]]\nname = \"bronze.people\"\nfrom = \"landing\"\nmode = \"overwrite\"\n";
    let put = |name: &str, text: &str| {
        std::fs::create_dir_all(folder.path().join("in")).unwrap();
        std::fs::write(folder.path().join("in").join(name), text).unwrap();
    };
    let job = Job { folder: &folder, version: 2, body };
    put("a.csv", "id,name\n1,Ada\n2,Bob\n");
    job.run(1).await.unwrap();
    put("b.csv", "id,name,city\n3,Cid,Rome\n");
    job.run(2).await.unwrap();
    let found = job.rows("bronze.people").await;
    assert_eq!(found[..2], ["1|Ada|", "2|Bob|"]);
    assert!(found.len() == 3 && found[2].contains("3,Cid,Rome"), "{found:?}");

    let adding = Job { body: &format!("{body}evolve = \"add_columns\"\n"), ..job };
    adding.run(3).await.unwrap();
    assert_eq!(adding.rows("bronze.people").await, ["1|Ada||", "2|Bob||", "3|Cid||Rome"]);
}

#[tokio::test]
async fn an_overwritten_table_takes_the_columns_and_partitions_of_the_job() {
    let folder = folder();
    run(&folder, &query("SELECT id, word FROM numbers"), 1).await.unwrap();
    let sql = "SELECT word AS id, 7 AS n FROM numbers WHERE id < 3";
    for number in [2, 3] {
        let keys = format!("{}\npartition_by = [\"n\"]", step(sql, "overwrite", "overwrite"));
        run(&folder, &keys, number).await.unwrap();
        assert_eq!(rows(&folder).await, ["one|7", "two|7"]);
    }
    assert_eq!(metadata(&folder, 2), Some(json!([["id \"string\"", "n \"long\""], ["n"]])));
    assert_eq!(metadata(&folder, 3), None, "the columns are the same again");
}

/// A step that merges rows with these columns by `id`.
fn merge(values: &str, columns: &str) -> String {
    let sql = format!("SELECT * FROM (VALUES {values}) AS t({columns})");
    format!("{}\nkeys = [\"id\"]", step(&sql, "merge", "add_columns"))
}

#[tokio::test]
async fn merged_rows_keep_the_columns_that_the_query_lacks() {
    let folder = folder();
    run(&folder, &merge("(1, 'a'), (2, 'b')", "id, city"), 1).await.unwrap();
    let later = merge("(1, 10), (3, 30)", "id, zip");
    let second = run(&folder, &later, 2).await.unwrap();
    assert_eq!(second.changes, Some(RowChanges { updated: 1, inserted: 1, ..RowChanges::default() }));
    assert_eq!(rows(&folder).await, ["1|a|10", "2|b|", "3||30"]);
    let again = run(&folder, &later, 3).await.unwrap();
    assert_eq!((again.changes, again.files), (Some(RowChanges { unchanged: 2, ..RowChanges::default() }), 0));
    let refused = run(&folder, &merge("('x')", "city"), 4).await.unwrap_err();
    assert_eq!((refused.class(), refused.code()), (ErrorClass::InvalidJob, "write-columns"), "{refused}");
    assert!(refused.to_string().contains("no column 'id'"), "{refused}");
}

#[tokio::test]
async fn a_full_refresh_gives_a_merged_table_other_columns_and_keys() {
    let folder = folder();
    run(&folder, &merge("(1, 'a'), (2, 'b')", "id, city"), 1).await.unwrap();
    let by_zip = merge("(10, 'c')", "zip, city").replace("keys = [\"id\"]", "keys = [\"zip\"]");
    let mut refresh = job(&folder, &by_zip);
    for table in &mut refresh.tables {
        assert!(matches!(table.mode, WriteMode::Merge(_)));
        (table.full_refresh, table.evolve) = (true, Evolution::Overwrite);
    }
    run_job(&folder, refresh, 2, Arc::new(Alone)).await.0.unwrap();
    assert_eq!(rows(&folder).await, ["10|c"]);
    run(&folder, &by_zip.replace("'c'", "'C'"), 3).await.unwrap();
    assert_eq!(rows(&folder).await, ["10|C"]);
}

#[tokio::test]
async fn steps_that_add_the_same_column_at_once_all_succeed() {
    let folder = folder();
    run(&folder, &query("SELECT id FROM numbers WHERE id = 3"), 1).await.unwrap();
    let runs = ["one", "two", "three"].map(|name| {
        let keys = step("SELECT id, word FROM numbers WHERE id = 1", "append", "add_columns");
        let pipeline = Pipeline { name: name.to_owned(), ..job(&folder, &keys) };
        let spill_directory = folder.path().join("spill");
        let options = Resources { cores: 1, memory_bytes: 256 << 20, spill_directory };
        run_here(pipeline, options, watch::channel(Vec::new()).0)
    });
    for outcome in futures::future::join_all(runs).await {
        outcome.unwrap();
    }
    assert_eq!(rows(&folder).await, ["1|one", "1|one", "1|one", "3|"]);
    let changes = (1..=4).filter(|version| metadata(&folder, *version).is_some()).count();
    assert_eq!(changes, 1);
}

#[tokio::test]
async fn a_later_step_of_the_job_may_use_a_column_that_an_earlier_one_adds() {
    let folder = folder();
    run(&folder, &query("SELECT id FROM numbers"), 1).await.unwrap();
    let later = "[[table]]\nname = \"silver.words\"\nsql = \"SELECT word FROM bronze.numbers WHERE word > 'p'\"\n\
                 mode = \"overwrite\"";
    let keys = format!("{}\n{later}", step("SELECT id, word FROM numbers", "append", "add_columns"));
    let planned = crate::dry_run(job(&folder, &keys)).await.unwrap();
    assert_eq!(planned.steps[0].column_changes, ["new column word string: NULL in the rows that are there"]);
    assert!(planned.to_string().contains("      new column word string"), "{planned}");
    assert_eq!(planned.steps[1].columns, ["word string"]);
    run(&folder, &keys, 2).await.unwrap();
    let words = crate::show(job(&folder, &keys), "silver.words", 9).await.unwrap();
    assert!(
        words.rows.contains("three") && words.rows.contains("two") && !words.rows.contains("one"),
        "{}",
        words.rows
    );
}

#[tokio::test]
async fn a_column_that_may_have_been_renamed_is_a_warning() {
    let (log, _logging) = logged();
    let folder = folder();
    run(&folder, &query("SELECT id, word FROM numbers"), 1).await.unwrap();
    log.take();
    let keys = step("SELECT id, word AS name FROM numbers", "append", "add_columns");
    run(&folder, &keys, 2).instrument(crate::report::spans::application("run-1", "", "")).await.unwrap();
    let text = log.take();
    let warning = line_at("WARN", &text, "step warning");
    assert!(
        warning.contains("column name is new and word is missing") && warning.contains("name AS word"),
        "{warning}"
    );
    assert!(line(&text, "step note: new column name string").contains("NULL in the rows"), "{text}");
}

#[tokio::test]
async fn a_pivot_goes_on_writing_columns_with_their_former_names() {
    let folder = tempfile::tempdir().unwrap();
    let former = "SELECT 7L AS `a_sum(n * 2)`, 8L AS `a_count(*)`";
    let pivot = "SELECT * FROM (SELECT 'a' AS k, 3 AS n) PIVOT (sum(n * 2), count(*) FOR k IN ('a'))";
    let bodies =
        [former, pivot].map(|sql| format!("[[table]]\nname = \"gold.wide\"\nmode = \"append\"\nsql = \"{sql}\"\n"));
    let [before, after] = bodies.each_ref().map(|body| Job { folder: &folder, version: 2, body });
    before.run(1).await.unwrap();
    after.run(2).await.unwrap();
    assert_eq!(after.rows("gold.wide").await, ["6|1", "7|8"]);
}
