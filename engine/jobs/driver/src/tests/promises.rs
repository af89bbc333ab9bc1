//! What a job promises of a table, and what it wants of what the table is made of.

use std::time::{Duration, SystemTime};

use super::streams::{Job, committed, unchanged};
use super::tables::rows;
use super::*;

/// A step with a contract.
fn promised(sql: &str, columns: &str) -> String {
    format!("{}\ncolumns = {{ {columns} }}", query(sql))
}

const COLUMNS: &str = "id = \"bigint not null\", word = \"string\"";

#[tokio::test]
async fn a_query_gives_exactly_the_promised_columns() {
    let folder = folder();
    for (sql, words) in [
        ("SELECT id FROM numbers", "has word string, and the query gives no column 'word'"),
        ("SELECT CAST(id AS INT) AS id, word FROM numbers", "gives column 'id' as int: write CAST(id AS bigint)"),
        (
            "SELECT id, word, 1 AS more FROM numbers",
            "gives column 'more', which 'columns' of table bronze.numbers does not",
        ),
    ] {
        let keys = promised(sql, COLUMNS);
        let dry = crate::dry_run(job(&folder, &keys)).await.unwrap_err();
        let real = run(&folder, &keys, 1).await.unwrap_err().0;
        for fault in [dry, real] {
            assert_eq!((fault.class, fault.code.as_str()), (ErrorClass::InvalidJob, "contract"), "{fault}");
            assert!(fault.message.contains("job.toml:15: ") && fault.message.contains(words), "{fault}");
        }
    }
    // The order does not matter, nor do columns that other keys add.
    let keys = promised("SELECT word, id AS ID FROM numbers WHERE id = 1", COLUMNS) + "\naudit = true";
    run(&folder, &keys, 1).await.unwrap();
    assert!(rows(&folder).await[0].starts_with("one|1|"));
}

#[tokio::test]
async fn a_column_of_a_source_is_not_lost_to_an_audit_column() {
    let folder = folder();
    let planned = async |version: &str, columns: &str, input: &str| {
        let job = job_with(&folder, &format!("{input}\nmode = \"append\"\naudit = true"), |options| {
            for (key, value) in [("job.version", version), ("source.numbers.schema", columns)] {
                options.overrides.push((key.to_owned(), value.to_owned()));
            }
        });
        crate::dry_run(job).await
    };
    let document = "{ id = \"bigint\", _source = \"string\" }";
    for input in ["from = \"numbers\"", "sql = \"SELECT * FROM numbers\""] {
        let refused = planned("2", document, input).await.unwrap_err();
        assert_eq!((refused.class, refused.code.as_str()), (ErrorClass::InvalidJob, "source-schema"), "{refused}");
        assert!(refused.message.contains("source 'numbers' has a column '_source'"), "{refused}");
        planned("1", document, input).await.unwrap();
    }
    planned("2", document, "sql = \"SELECT id, _source AS document FROM numbers\"").await.unwrap();
}

#[tokio::test]
async fn rows_without_a_promised_value_are_not_committed() {
    let folder = folder();
    run(&folder, &promised("SELECT id, word FROM numbers", COLUMNS), 1).await.unwrap();
    let holes = promised("SELECT nullif(id, 2) AS id, word FROM numbers", COLUMNS);
    let refused = run(&folder, &holes, 2).await.unwrap_err();
    assert_eq!((refused.class(), refused.code()), (ErrorClass::DataQuality, "contract"), "{refused}");
    assert!(refused.to_string().contains("'id' in 1 of 3 rows; this step committed nothing"), "{refused}");
    assert_eq!(rows(&folder).await.len(), 3);
    // An expectation may leave them out.
    let expect = "[[table.expect]]\nname = \"known\"\ncheck = \"id IS NOT NULL\"\naction = \"drop\"";
    run(&folder, &format!("{holes}\n{expect}"), 3).await.unwrap();
    assert_eq!(rows(&folder).await.len(), 5);
}

#[tokio::test]
async fn old_files_are_a_warning_or_fail_the_step() {
    let folder = folder();
    let step = |fresh: &str| format!("from = \"numbers\"\nmode = \"append\"\nfresh_within = {fresh}");
    let fails = step("{ within = \"2h\", action = \"fail\" }");
    run(&folder, &fails, 1).await.unwrap();
    let file = std::fs::File::options().write(true).open(folder.path().join("numbers.csv")).unwrap();
    file.set_modified(SystemTime::now() - Duration::from_secs(5 * 3600 + 90)).unwrap();
    let words = "the newest file of source numbers was written 5 h 01 min ago: expected within 2 h (fresh_within)";
    let refused = run(&folder, &fails, 2).await.unwrap_err();
    assert_eq!((refused.class(), refused.code()), (ErrorClass::DataQuality, "stale"), "{refused}");
    assert!(refused.to_string().contains(words), "{refused}");
    let (warned, shown) = shown_run(&folder, &step("\"2h\""), 3).await;
    assert_eq!(warned.unwrap().rows_out, 3);
    assert!(shown.notes.iter().any(|note| note == words), "{:?}", shown.notes);
}

#[tokio::test]
async fn nested_types_are_promised_with_all_their_parts() {
    let folder = folder();
    let sql = "SELECT [id] AS ids, named_struct('word', word, 'more', named_struct('id', id)) AS s, \
               map([word], [id]) AS m FROM numbers";
    let columns = "ids = \"array<bigint> not null\", s = \"struct<More: struct<id: bigint>, word: string>\", \
                   m = \"map<string, bigint>\"";
    for (promise, other) in [
        ("array<bigint>", "array<int>"),
        ("array<bigint>", "bigint"),
        ("<id: bigint>", "<id: string>"),
        ("<id: bigint>", "<key: bigint>"),
        (", word: string>", ">"),
        ("word: string>", "word: string, age: int>"),
        ("map<string, bigint>", "map<string, string>"),
    ] {
        let refused = run(&folder, &promised(sql, &columns.replace(promise, other)), 1).await.unwrap_err();
        assert_eq!(refused.code(), "contract", "{other}: {refused}");
    }
    assert_eq!(run(&folder, &promised(sql, columns), 1).await.unwrap().rows_out, 3);
}

/// A file with a row of so many hours ago.
fn arrives(folder: &TempDir, name: &str, hours: i64) {
    let at = chrono::Utc::now() - TimeDelta::hours(hours) - TimeDelta::seconds(90);
    std::fs::create_dir_all(folder.path().join("in")).unwrap();
    std::fs::write(folder.path().join("in").join(name), format!("id,at\n1,{}\n", at.format("%FT%TZ"))).unwrap();
}

const TIMES: &str = "[[source]]\nname = \"landing\"\nformat = \"csv\"\npath = \"in/\"\n\
                     schema = { id = \"bigint\", at = \"timestamp\" }\n";
const BY_COLUMN: &str = "fresh_within = { within = \"2h\", column = \"AT\", action = \"fail\" }\n";

#[tokio::test]
async fn new_files_with_old_rows_are_stale_by_their_column() {
    let step = "[[table]]\nname = \"t\"\nmode = \"append\"\nfrom = \"landing\"\n";
    for body in [format!("{TIMES}{BY_COLUMN}{step}"), format!("{TIMES}{step}{BY_COLUMN}")] {
        let folder = tempfile::tempdir().unwrap();
        let job = Job { folder: &folder, version: 2, body: &body };
        arrives(&folder, "a.csv", 5);
        let refused = job.run(1).await.unwrap_err();
        let words = "the newest at of landing is from 5 h 01 min ago: expected within 2 h (fresh_within)";
        assert!(refused.code() == "stale" && refused.to_string().contains(words), "{refused}");
        arrives(&folder, "b.csv", 1);
        assert_eq!(job.outcomes(2).await, [committed(2)]);
        for (column, words) in [("nosuch", "which is no column of landing"), ("id", "which landing has as bigint")] {
            let job = Job { body: &body.replace("\"AT\"", &format!("\"{column}\"")), ..job };
            let refused = crate::dry_run(job.pipeline(|_| {})).await.unwrap_err();
            assert!(refused.code == "fresh-column" && refused.message.contains(words), "{refused}");
        }
    }
}

#[tokio::test]
async fn the_newest_value_of_rows_that_were_read_before_is_remembered() {
    let folder = tempfile::tempdir().unwrap();
    let steps = format!(
        "[[table]]\nname = \"a\"\nmode = \"append\"\nfrom = \"landing\"\n\
         [[table]]\nname = \"b\"\nmode = \"append\"\nfrom = \"stream(a)\"\n{BY_COLUMN}"
    );
    let body = format!("{TIMES}incremental = true\n{BY_COLUMN}{steps}");
    let job = Job { folder: &folder, version: 2, body: &body };
    arrives(&folder, "a.csv", 1);
    assert_eq!(job.outcomes(1).await, [committed(1), committed(1)]);
    arrives(&folder, "late.csv", 9);
    assert_eq!(job.outcomes(2).await, [committed(1), committed(1)]);
    assert_eq!(job.outcomes(3).await, [unchanged(), unchanged()]);
    let refused = Job { body: &body.replace("2h", "1h"), ..job }.run(4).await.unwrap_err();
    assert!(refused.to_string().contains("the newest at of landing is from 1 h 01 min ago"), "{refused}");
}

#[tokio::test]
async fn a_dry_run_names_the_tables_of_other_jobs_that_read_what_a_step_takes_away() {
    let folder = folder();
    let step = |sql: &str, evolve: &str| format!("sql = \"{sql}\"\nmode = \"overwrite\"\nevolve = \"{evolve}\"");
    run(&folder, &step("SELECT id, word FROM numbers", "none"), 1).await.unwrap();
    let reads = async |table: &str, sql: &str, number: i64| {
        let body = format!("[[table]]\nname = \"{table}\"\nmode = \"append\"\nsql = \"{sql}\"\n");
        let pipeline = Job { folder: &folder, version: 2, body: &body }.pipeline(|_| {});
        run_job(&folder, Pipeline { name: "reports".to_owned(), ..pipeline }, number, Arc::new(Alone)).await.0.unwrap();
    };
    let breaks = async |sql: &str, evolve: &str| {
        let planned = crate::dry_run(job(&folder, &step(sql, evolve))).await.unwrap().to_string();
        planned.lines().filter_map(|line| line.trim().strip_prefix("warning: table ")).collect::<Vec<_>>().join("; ")
    };
    reads("gold.ids", "SELECT id FROM (SELECT * FROM stream(bronze.numbers))", 1).await;
    reads("gold.words", "SELECT 1 AS one FROM bronze.numbers WHERE word = 'one'", 1).await;
    for (sql, evolve, expected) in [
        ("SELECT id FROM numbers", "overwrite", "gold.words of job reports reads column word, which is removed"),
        (
            "SELECT id FROM numbers",
            "add_columns",
            "gold.words of job reports reads column word, which is NULL in new rows",
        ),
        (
            "SELECT 'a' AS id, word FROM numbers",
            "overwrite",
            "gold.ids of job reports reads column id, which gets another type",
        ),
        ("SELECT id, word, 1 AS more FROM numbers", "overwrite", ""),
    ] {
        assert_eq!(breaks(sql, evolve).await, expected);
    }
    // The newest query of a table counts.
    reads("gold.words", "SELECT 1 AS one FROM bronze.numbers WHERE id = 1", 2).await;
    assert_eq!(breaks("SELECT id FROM numbers", "overwrite").await, "");
}
