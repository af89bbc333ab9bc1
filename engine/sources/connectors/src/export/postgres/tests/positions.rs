//! Positions of streams move with their rows, or not at all.

use super::*;

/// Sends the rows up to `version`, which were read behind the positions of run `after_run`.
async fn advance(database: &Database, number: i64, after_run: Option<i64>, version: i64, word: &str) -> Result<Sent> {
    let advance =
        Advance { after_run, positions: BTreeMap::from([("orders".to_owned(), version)]), has_changes: false };
    let batch = words(&[(version, word)]);
    let columns = batch.schema();
    let rows = Box::pin(MemoryStream::try_new(vec![batch], columns, None)?);
    let (to, run) = (to(ExportMode::Append), run("daily", number));
    let permission: Permission<'_> = Box::pin(async { Ok(()) });
    Box::pin(send(&database.stores, &to, &run, Some(&advance), rows, permission)).await
}

/// The run that has left the position, the position, and whether the target has rows.
async fn known(database: &Database) -> (Option<i64>, Option<i64>, bool) {
    let known = Box::pin(recall(&database.stores, &to(ExportMode::Append), &run("daily", 0))).await.unwrap();
    (known.run_number, known.positions.by_id.get("orders").copied(), known.positions.has_rows)
}

#[tokio::test]
async fn of_two_runs_that_have_read_behind_the_same_position_only_one_sends_its_rows() {
    let database = Database::new("");
    assert_eq!(known(&database).await, (None, None, false));
    advance(&database, 1, None, 10, "a").await.unwrap();
    let error = advance(&database, 2, None, 11, "b").await.unwrap_err();
    assert_eq!((error.class(), error.code()), (ErrorClass::Conflict, "export-raced"), "{error}");
    assert_eq!(known(&database).await, (Some(1), Some(10), true));
    advance(&database, 2, Some(1), 11, "b").await.unwrap();
    assert_eq!(known(&database).await, (Some(2), Some(11), true));
    assert_eq!(database.rows("customers"), "(10,a) (11,b)");
}

#[tokio::test]
async fn a_position_stays_when_rows_are_refused_or_a_run_is_given_up() {
    let database = Database::new("CREATE TABLE customers (id bigint, word varchar(3))");
    advance(&database, 1, None, 10, "a").await.unwrap();
    assert_eq!(advance(&database, 2, Some(1), 11, "long").await.unwrap_err().code(), "export-value");
    assert!(!Box::pin(settle(&database.stores, &to(ExportMode::Append), &run("daily", 3))).await.unwrap());
    assert_eq!(known(&database).await, (Some(1), Some(10), true));
}

#[tokio::test]
async fn a_position_is_forgotten_after_a_run_that_sent_all_rows_and_with_its_table() {
    let database = Database::new("");
    advance(&database, 1, None, 10, "a").await.unwrap();
    database.send(&to(ExportMode::Replace), 2, words(&[(11, "b")])).await.unwrap();
    assert_eq!(known(&database).await, (None, None, true));
    database.psql("DROP TABLE customers");
    assert_eq!(known(&database).await, (None, None, false));
    advance(&database, 3, None, 12, "c").await.unwrap();
    assert_eq!(known(&database).await, (Some(3), Some(12), true));
}

#[tokio::test]
async fn a_position_stays_forgotten_when_the_run_after_one_without_a_stream_is_given_up() {
    let database = Database::new("");
    advance(&database, 1, None, 10, "a").await.unwrap();
    database.send(&to(ExportMode::Replace), 2, words(&[(10, "a"), (11, "b")])).await.unwrap();
    assert!(!Box::pin(settle(&database.stores, &to(ExportMode::Append), &run("daily", 3))).await.unwrap());
    assert_eq!(known(&database).await, (None, None, true));
    // This one has read the position before run 2 has sent its rows.
    assert_eq!(advance(&database, 4, Some(1), 11, "b").await.unwrap_err().code(), "export-raced");
    assert_eq!(database.rows("customers"), "(10,a) (11,b)");
}

#[tokio::test]
async fn a_position_is_unknown_after_a_run_that_filled_another_table() {
    let database = Database::new("");
    advance(&database, 1, None, 10, "a").await.unwrap();
    let elsewhere = DatabaseTarget { table: "others".to_owned(), ..to(ExportMode::Append) };
    database.send(&elsewhere, 2, words(&[(11, "b")])).await.unwrap();
    assert_eq!(known(&database).await, (Some(1), None, true));
}
