//! Rows that leave the warehouse.

use tokio::task::JoinSet;

use super::*;

/// A job that fills a table and has an export with these keys.
fn exporting(folder: &TempDir, keys: &str) -> Pipeline {
    let text = format!(
        "[job]\nname = \"j\"\n[warehouse]\nroot = \"lake\"\n\
         [[source]]\nname = \"numbers\"\nformat = \"csv\"\npath = \"numbers.csv\"\nmode = \"drop\"\n\
         schema = {{ id = \"bigint\", word = \"string\" }}\n\
         [[table]]\nname = \"gold.numbers\"\nfrom = \"numbers\"\nmode = \"overwrite\"\n\
         [[export]]\nname = \"partner\"\n{keys}\n"
    );
    let options = LoadOptions::new(NaiveDate::from_ymd_opt(2026, 1, 1).unwrap(), folder.path());
    lake_job_file::parse("job.toml", &text, &options, &|_| Err("there is no such file".to_owned())).unwrap()
}

#[tokio::test]
async fn an_export_follows_the_table_that_it_reads_and_keeps_the_order_of_its_query() {
    let folder = folder();
    let keys = "sql = \"SELECT word, id FROM gold.numbers ORDER BY id DESC\"\npath = \"out/numbers.csv\"\n\
                csv = { delimiter = \";\" }";
    let pipeline = exporting(&folder, keys);
    for number in 1..=2 {
        run_job(&folder, pipeline.clone(), number, Arc::new(Alone)).await.0.unwrap();
        let text = std::fs::read_to_string(folder.path().join("out/numbers.csv")).unwrap();
        assert_eq!(text, "word;id\nthree;3\ntwo;2\none;1\n");
    }
    let planned = crate::dry_run(pipeline.clone()).await.unwrap();
    assert_eq!((planned.steps[1].table.as_str(), planned.steps[1].files_read), ("export.partner", 1));
    let only = Pipeline { tables: Vec::new(), ..pipeline };
    let (record, shown) = run_job(&folder, only, 3, Arc::new(Alone)).await;
    let record = record.unwrap();
    assert_eq!((record.table.as_str(), record.outcome.as_str(), record.rows_out), ("export.partner", "COMMITTED", 3));
    assert_eq!(shown.details.unwrap().reads[0].name, "gold.numbers");
}

#[tokio::test]
async fn what_could_not_be_exported_is_refused_before_the_first_table_is_written() {
    let folder = folder();
    let file = "path = \"out\"\nformat = \"csv\"\npartition_by = [\"wrd\"]";
    for (keys, code) in [
        (format!("from = \"gold.numbers\"\n{file}"), "export-column"),
        ("sql = \"SELECT nosuch FROM gold.numbers\"\npath = \"x.csv\"".to_owned(), "sql-plan"),
    ] {
        let dry = crate::dry_run(exporting(&folder, &keys)).await.unwrap_err();
        let wet = run_job(&folder, exporting(&folder, &keys), 1, Arc::new(Alone)).await.0.unwrap_err();
        assert_eq!([dry.code.as_str(), wet.code()], [code, code], "{wet}");
        assert!(wet.to_string().contains("step export.partner (job.toml:"), "{wet}");
    }
    assert!(!folder.path().join("lake").exists());
}

#[tokio::test]
async fn a_target_that_is_away_fails_its_step_and_the_tables_are_filled() {
    let folder = folder();
    // Every connection ends before the log-in.
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let mut away = JoinSet::new();
    away.spawn(async move {
        while let Ok(connection) = listener.accept().await {
            drop(connection);
        }
    });
    let keys = format!(
        "from = \"gold.numbers\"\nconnection = \"crm\"\ntable = \"numbers\"\nmode = \"append\"\n\
         [connection.crm]\nkind = \"postgres\"\nurl = \"postgres://ann@127.0.0.1:{port}/crm?sslmode=disable\""
    );
    let error = run_job(&folder, exporting(&folder, &keys), 1, Arc::new(Alone)).await.0.unwrap_err();
    assert_eq!((error.class(), error.code()), (ErrorClass::Unavailable, "source-unavailable"), "{error}");
    assert!(folder.path().join("lake/gold/numbers/_delta_log/00000000000000000001.json").exists());
    let dry = crate::dry_run(exporting(&folder, &keys)).await.unwrap_err();
    assert_eq!(dry.code, "source-unavailable");
}
