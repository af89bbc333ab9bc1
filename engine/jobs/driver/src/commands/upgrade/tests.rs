use chrono::NaiveDate;
use lake_job_file::LoadOptions;
use tempfile::TempDir;

use super::*;
use crate::Resources;
use crate::tests::run_here;

/// A folder with a source `numbers`: 1, 2 and 3.
fn folder() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("numbers.csv"), "id\n1\n2\n3\n").unwrap();
    folder
}

/// A job that fills `bronze.numbers` and a table for each of these queries.
fn job(folder: &TempDir, queries: &[(&str, &str)]) -> Pipeline {
    let mut text =
        "[job]\nname = \"j\"\n[warehouse]\nroot = \"lake\"\n[[source]]\nname = \"numbers\"\nformat = \"csv\"\n\
                    path = \"numbers.csv\"\nschema = { id = \"bigint\" }\n\
                    [[table]]\nname = \"bronze.numbers\"\nfrom = \"numbers\"\nmode = \"append\"\n"
            .to_owned();
    for (table, sql) in queries {
        text.push_str(&format!("[[table]]\nname = \"{table}\"\nmode = \"overwrite\"\nsql = \"{sql}\"\n"));
    }
    let options = LoadOptions::new(NaiveDate::default(), folder.path());
    lake_job_file::parse("job.toml", &text, &options, &|_| Err(String::new())).unwrap()
}

async fn results(pipeline: &Pipeline, most_rows: u64) -> Vec<Upgraded> {
    let here = tempfile::tempdir().unwrap();
    let upgrade = Box::pin(compare(pipeline, 256 << 20, here.path(), most_rows)).await.unwrap();
    upgrade.steps.into_iter().map(|step| step.result).collect()
}

fn difference(column: &str, before: &str, after: &str) -> Difference {
    Difference { column: column.to_owned(), before: before.to_owned(), after: after.to_owned() }
}

const PLACES: (&str, &str) = ("gold.places", "SELECT id, row_number() OVER (ORDER BY id) AS place FROM bronze.numbers");

#[tokio::test]
async fn each_step_is_compared_over_what_the_steps_before_it_give_and_nothing_is_written() {
    let folder = folder();
    let pipeline = job(
        &folder,
        &[
            ("silver.halves", "SELECT id, id / 2 AS half FROM bronze.numbers"),
            ("gold.total", "SELECT sum(half) AS total FROM silver.halves"),
            PLACES,
        ],
    );
    let expected = [
        Upgraded::SameRows,
        Upgraded::OtherRows {
            rows: 2,
            of: 3,
            examples: vec![difference("half", "0.0", "0.5")],
            types: vec![difference("half", "bigint", "double")],
        },
        Upgraded::OtherRows {
            rows: 1,
            of: 1,
            examples: vec![difference("total", "2.0", "3.0")],
            types: vec![difference("total", "bigint", "double")],
        },
        Upgraded::OtherTypes { types: vec![difference("place", "decimal(20,0)", "int")] },
    ];
    assert_eq!(results(&pipeline, MOST_ROWS).await, expected);
    assert!(!folder.path().join("lake").exists());
}

#[tokio::test]
async fn what_is_refused_or_too_large_is_said_also_of_steps_that_read_it() {
    let folder = folder();
    let days = "SELECT id, CAST(DATE '2026-01-02' AS int) AS day FROM bronze.numbers";
    let pipeline = job(&folder, &[("silver.days", days), ("gold.days", "SELECT max(day) AS day FROM silver.days")]);
    let found = results(&pipeline, MOST_ROWS).await;
    let [Upgraded::SameRows, Upgraded::Refused { error }, Upgraded::NotCompared { reason }] = found.as_slice() else {
        panic!("{found:?}")
    };
    assert!(error.message.contains("write unix_date("), "{error}");
    assert!(reason.contains("it reads silver.days"), "{reason}");

    let found = results(&pipeline, 2).await;
    let [Upgraded::NotCompared { reason }, Upgraded::Refused { .. }, Upgraded::NotCompared { .. }] = found.as_slice()
    else {
        panic!("{found:?}")
    };
    assert!(reason.contains("more than 2 rows"), "{reason}");
}

#[tokio::test]
async fn a_table_that_is_there_keeps_its_types_and_rows() {
    let folder = folder();
    let pipeline = job(&folder, &[PLACES]);
    let spill_directory = folder.path().join("spill");
    let options = Resources { cores: 1, memory_bytes: 256 << 20, spill_directory };
    let (progress, _watched) = watch::channel(Vec::new());
    run_here(pipeline.clone(), options, progress).await.unwrap();
    assert_eq!(results(&pipeline, MOST_ROWS).await, [Upgraded::SameRows, Upgraded::SameRows]);
    let stores = Arc::new(Stores::new(inputs::profiles(&pipeline)));
    let places = parse_url(&pipeline.tables[1].location).unwrap();
    assert_eq!(DeltaTable::open(&stores, &places).await.unwrap().unwrap().version(), 1);
}

#[tokio::test]
async fn a_table_that_follows_changes_is_compared_with_a_run_over_everything() {
    let folder = tempfile::tempdir().unwrap();
    let run = async |number: u32, rows: &str, tables: usize| {
        let text = format!(
            "[job]\nname = \"j\"\nversion = 2\n[warehouse]\nroot = \"lake\"\n\
             [[table]]\nname = \"raw.sales\"\nmode = \"overwrite\"\nproperties = {{ \"delta.enableChangeDataFeed\" = true }}\n\
             sql = \"SELECT * FROM VALUES {rows} AS t(city, amount)\"\n\
             [[table]]\nname = \"gold.sales\"\nmode = \"merge\"\nkeys = [\"city\"]\non_change = \"apply\"\n\
             sql = \"SELECT city, sum(amount) AS total FROM stream(raw.sales) GROUP BY city\"\n\
             [[table]]\nname = \"gold.history\"\nmode = \"scd2\"\nkeys = [\"city\"]\non_change = \"apply\"\n\
             from = \"stream(raw.sales)\"\n"
        );
        let options = LoadOptions::new(NaiveDate::default(), folder.path());
        let pipeline = lake_job_file::parse("job.toml", &text, &options, &|_| Err(String::new())).unwrap();
        let mut shortened = pipeline.clone();
        shortened.tables.truncate(tables);
        let spill = folder.path().join(format!("spill-{number}"));
        let resources = Resources { cores: 1, memory_bytes: 256 << 20, spill_directory: spill.clone() };
        let (progress, _) = watch::channel(Vec::new());
        run_here(shortened, resources, progress).await.unwrap();
        let found = Box::pin(verify::verified(pipeline, 256 << 20, &spill, verify::Action::Report)).await.unwrap();
        let [found, history] = found.tables.as_slice() else { panic!("{found:?}") };
        assert!(history.result.to_string().contains("keeps the history"), "{}", history.result);
        found.result.clone()
    };
    assert_eq!(run(1, "('Linz', 1), ('Graz', 2)", 2).await, Upgraded::SameRows);
    assert_eq!(run(2, "('Linz', 1), ('Graz', 3), ('Linz', 4)", 2).await, Upgraded::SameRows);
    // Only the first table has what is new.
    let expected =
        Upgraded::OtherRows { rows: 1, of: 2, examples: vec![difference("total", "3", "7")], types: Vec::new() };
    assert_eq!(run(3, "('Linz', 5), ('Graz', 7)", 1).await, expected);
}
