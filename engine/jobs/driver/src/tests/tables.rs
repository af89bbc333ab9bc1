//! What tables have become after whole jobs.

use serde_json::{Value, json};

use super::*;

/// The rows of `bronze.numbers`, as text without the frame.
pub(super) async fn rows(folder: &TempDir) -> Vec<String> {
    let shown = crate::show(job(folder, "from = \"numbers\"\nmode = \"append\""), "bronze.numbers", 100).await.unwrap();
    let lines = shown.rows.lines().filter(|line| line.starts_with('|')).skip(1);
    let cells = |line: &str| line.trim_matches('|').split('|').map(str::trim).collect::<Vec<_>>().join("|");
    let mut rows: Vec<String> = lines.map(cells).collect();
    rows.sort();
    rows
}

#[tokio::test]
async fn a_new_table_has_the_types_that_its_rows_have_in_the_end() {
    for (sql, expected) in [
        ("SELECT id, CASE WHEN id = 2 THEN 0 ELSE CAST(id AS DECIMAL(10,2)) END AS v FROM numbers", "2|0.00"),
        ("SELECT 9 AS id, NULL AS v UNION ALL SELECT id, word AS v FROM numbers", "2|two"),
        ("SELECT CAST(9 AS INT) AS id, 1 AS v UNION ALL SELECT id, id * 5000000000 AS v FROM numbers", "2|10000000000"),
    ] {
        let folder = folder();
        for number in [1, 2] {
            run(&folder, &query(sql), number).await.unwrap();
        }
        let found = rows(&folder).await;
        assert_eq!(found.iter().filter(|row| *row == expected).count(), 2, "{sql}: {found:?}");
    }
}

#[tokio::test]
async fn an_empty_text_in_a_partition_column_is_null_for_whoever_replaces_it() {
    let folder = folder();
    let keys = |condition: &str| {
        let sql = "sql = \"SELECT 1 AS id, '' AS p UNION ALL SELECT 2, NULL\"\npartition_by = [\"p\"]";
        format!("{sql}\nmode = \"replace_where\"\nreplace_where = \"{condition}\"")
    };
    for number in 1..4 {
        run(&folder, &keys("p IS NULL"), number).await.unwrap();
        assert_eq!(rows(&folder).await, ["1|", "2|"]);
    }
    let refused = run(&folder, &keys("p = ''"), 4).await.unwrap_err();
    assert_eq!((refused.class(), refused.code()), (ErrorClass::InvalidJob, "predicate"), "{refused}");
    assert!(refused.to_string().contains("write p IS NULL"), "{refused}");
}

#[tokio::test]
async fn a_replace_where_means_to_the_rows_of_a_table_what_it_means_to_new_ones() {
    for condition in ["CAST(price AS INT) IN (1, 2, 3)", "to_date(day, 'dd/MM/yyyy') > DATE '2025-01-01'"] {
        let folder = folder();
        let price = "id + CAST('0.50' AS DECIMAL(10,2)) AS \\\"Price\\\"";
        let sql = format!("sql = \"SELECT {price}, '31/12/2025' AS day FROM numbers\"");
        for number in 1..4 {
            let keys = format!("{sql}\nmode = \"replace_where\"\nreplace_where = \"{condition}\"");
            run(&folder, &keys, number).await.unwrap();
            assert_eq!(rows(&folder).await, ["1.50|31/12/2025", "2.50|31/12/2025", "3.50|31/12/2025"], "{condition}");
        }
    }
}

#[tokio::test]
async fn a_misspelt_table_is_answered_with_the_name_in_the_job() {
    for (name, is_near) in [("bronze.number", true), ("other.things", false)] {
        let missing = run(&folder(), &query(&format!("SELECT * FROM {name}")), 1).await.unwrap_err();
        assert_eq!(missing.code(), "table", "{missing}");
        assert_eq!(missing.to_string().contains("did you mean 'bronze.numbers'?"), is_near, "{missing}");
    }
}

#[tokio::test]
async fn a_delta_table_anywhere_is_a_source_at_its_newest_version() {
    let folder = folder();
    run(&folder, "from = \"numbers\"\nmode = \"append\"", 1).await.unwrap();
    std::fs::rename(folder.path().join("lake/bronze/numbers"), folder.path().join("Given")).unwrap();
    let keys = |path: &str| {
        let source = format!("[[source]]\nname = \"given\"\nformat = \"delta\"\npath = \"{path}\"");
        format!("sql = \"SELECT id, word FROM given WHERE id > 1\"\nmode = \"overwrite\"\n{source}")
    };
    run(&folder, &keys("Given"), 2).await.unwrap();
    assert_eq!(rows(&folder).await, ["2|two", "3|three"]);
    let missing = run(&folder, &keys("nowhere"), 3).await.unwrap_err();
    assert_eq!((missing.class(), missing.code()), (ErrorClass::NotFound, "table"), "{missing}");
    assert!(missing.to_string().contains("there is no Delta table at"), "{missing}");
}

#[tokio::test]
async fn a_partition_of_a_delta_table_is_not_read_as_files() {
    let folder = folder();
    run(&folder, "from = \"numbers\"\nmode = \"append\"\npartition_by = [\"word\"]", 1).await.unwrap();
    for path in ["lake/bronze/numbers/word=one/", "lake/bronze/numbers/word=one/*.parquet", "lake/bronze/numbers"] {
        let source = format!("[[source]]\nname = \"part\"\nformat = \"parquet\"\npath = \"{path}\"");
        let keys = format!("sql = \"SELECT id, 'x' AS word FROM part\"\nmode = \"append\"\n{source}");
        let refused = run(&folder, &keys, 2).await.unwrap_err();
        assert_eq!((refused.class(), refused.code()), (ErrorClass::InvalidJob, "source-format"), "{refused}");
        assert!(refused.to_string().contains("format = \"delta\""), "{refused}");
    }
}

/// A table that Spark has made, with a column that is computed from another one and one with a default.
fn generated(folder: &TempDir) {
    let field = |name: &str, kind: &str, metadata: Value| json!({"name": name, "type": kind, "nullable": true, "metadata": metadata});
    let fields = [
        field("id", "long", json!({})),
        field("half", "double", json!({"delta.generationExpression": "id / 2"})),
        field("word", "string", json!({"CURRENT_DEFAULT": "'none'"})),
    ];
    let schema = json!({"type": "struct", "fields": fields}).to_string();
    let features = ["generatedColumns", "allowColumnDefaults"];
    let actions = [
        json!({"protocol": {"minReaderVersion": 1, "minWriterVersion": 7, "writerFeatures": features}}),
        json!({"metaData": {"id": "5fba94ed-9794-4965-ba6e-6ee3c0d22af9", "format": {"provider": "parquet", "options": {}},
            "schemaString": schema, "partitionColumns": [], "configuration": {}, "createdTime": 1}}),
    ];
    let log = folder.path().join("lake/bronze/numbers/_delta_log");
    std::fs::create_dir_all(&log).unwrap();
    std::fs::write(log.join(format!("{:020}.json", 0)), actions.map(|action| action.to_string()).join("\n")).unwrap();
}

#[tokio::test]
async fn generated_columns_hold_what_they_are_generated_from() {
    let folder = folder();
    generated(&folder);
    run(&folder, &query("SELECT id, id / 2.0 AS half, word FROM numbers"), 1).await.unwrap();
    assert_eq!(rows(&folder).await, ["1|0.5|one", "2|1.0|two", "3|1.5|three"]);
    let refused = run(&folder, &query("SELECT id, 7.0 AS half, word FROM numbers"), 2).await.unwrap_err();
    assert_eq!((refused.class(), refused.code()), (ErrorClass::DataQuality, "constraint"), "{refused}");
    assert!(refused.to_string().contains("generated column half"), "{refused}");
}

#[tokio::test]
async fn a_check_may_use_what_a_query_may() {
    let folder = folder();
    let check = "coalesce(id, 0) > 1 AND nvl(word, '') <> '' AND current_date() < DATE '1970-01-02'";
    let expectation = format!("[[table.expect]]\nname = \"few\"\ncheck = \"{check}\"\naction = \"drop\"");
    run(&folder, &format!("from = \"numbers\"\nmode = \"append\"\n{expectation}"), 1).await.unwrap();
    assert_eq!(rows(&folder).await, ["2|two", "3|three"]);
}
