//! Files in whole sessions, and exports that are read back.

mod file_names;
#[path = "../../files/src/tests/fixture.rs"]
mod fixture;

use lake_engine_base::Result;
use lake_engine_files::provider;
use lake_engine_session::session;
use lake_job::{ExportFormat, FileFormat, FilesTarget, ParseMode};

use self::fixture::{Fixture, rows};
use crate::export::{Run, files};

#[tokio::test]
async fn a_workbook_that_was_exported_is_read_back_with_its_types() {
    let fixture = Fixture::new();
    let sql = "SELECT 1 AS id, 12345678901234567 AS code, CAST('2026-01-31' AS DATE) AS day, \
               CAST('2026-01-31T10:30:00' AS TIMESTAMP) AS moment, CAST(19.9 AS DECIMAL(10, 2)) AS amount, \
               true AS is_new, 'a & <b> _x000D_' AS word \
               UNION ALL SELECT 2, NULL, CAST('1850-01-31' AS DATE), NULL, CAST(-0.5 AS DECIMAL(10, 2)), false, ''";
    let rows = fixture.context.sql(sql).await.unwrap().execute_stream().await.unwrap();
    let to = FilesTarget { url: fixture.url("out/book.xlsx"), format: ExportFormat::Xlsx, partition_by: Vec::new() };
    let run = Run { job: "job".to_owned(), export: "book".to_owned(), number: 1, id: "app-1".to_owned() };
    let sent = files::send(&fixture.stores, &to, &run, rows, Box::pin(async { Ok(()) })).await.unwrap();
    assert_eq!(sent.rows, 2);
    let source = fixture.source(FileFormat::Xlsx, "out/", ParseMode::FailFast);
    let read = "SELECT id, code, day, date_part('minute', moment) AS minute, amount, is_new, word FROM src ORDER BY id";
    let expected = [
        "id|code|day|minute|amount|is_new|word",
        "1|12345678901234567|2026-01-31|30|19.9|true|a & <b> _x000D_",
        "2||1850-01-31||-0.5|false|",
    ];
    assert_eq!(fixture.rows(&source, read).await.unwrap(), expected);
}
