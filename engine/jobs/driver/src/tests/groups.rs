//! Tables with a row for each group of another table's rows, run by run.

use super::streams::{Job, committed, unchanged};
use super::*;

/// A table with a change data feed that another job fills with these rows: who, at what time of a day, how much.
async fn events(folder: &TempDir, run_number: i64, rows: &[(&str, &str, i64)]) {
    let row = |(who, at, amount): &(&str, &str, i64)| format!("('{who}', TIMESTAMP '2026-01-01 {at}:00', {amount})");
    let rows = rows.iter().map(row).collect::<Vec<_>>().join(", ");
    let body = format!(
        "[[table]]\nname = \"raw.events\"\nmode = \"overwrite\"\n\
         properties = {{ \"delta.enableChangeDataFeed\" = true }}\n\
         sql = \"SELECT * FROM VALUES {rows} AS t(who, at, amount)\""
    );
    Job { folder, version: 2, body: &body }.run(run_number).await.unwrap();
}

fn grouping(keys: &str, sql: &str) -> String {
    format!(
        "[[table]]\nname = \"gold.groups\"\nmode = \"merge\"\nkeys = [{keys}]\non_change = \"apply\"\nsql = \"{sql}\"\n"
    )
}

/// The cell at this place of each row, in the order of the rows.
async fn cells(job: &Job<'_>, at: usize) -> Vec<String> {
    let rows = job.rows("gold.groups").await;
    rows.iter().map(|row| row.split('|').nth(at).unwrap().to_owned()).collect()
}

#[tokio::test]
async fn windows_have_all_their_rows_whenever_those_come_change_and_go() {
    let folder = tempfile::tempdir().unwrap();
    let sql = "SELECT window.start, sum(amount) AS total FROM stream(raw.events) GROUP BY window(at, '10 minutes')";
    let job = Job { folder: &folder, version: 2, body: &grouping("\"start\"", sql) };
    events(&folder, 1, &[("a", "08:01", 1), ("b", "08:05", 2), ("a", "08:12", 4)]).await;
    assert_eq!(job.outcomes(1).await, [committed(2)]);
    assert_eq!(cells(&job, 1).await, ["3", "4"]);
    assert_eq!(job.outcomes(2).await, [unchanged()]);
    // One is gone, one has another amount, one comes late and one on time.
    events(&folder, 2, &[("a", "08:01", 1), ("a", "08:12", 5), ("c", "07:59", 7), ("a", "08:25", 8)]).await;
    job.run(3).await.unwrap();
    assert_eq!(cells(&job, 1).await, ["7", "1", "5", "8"]);
    events(&folder, 3, &[("a", "08:25", 8)]).await;
    job.run(4).await.unwrap();
    assert_eq!(cells(&job, 1).await, ["8"]);
}

#[tokio::test]
async fn a_row_counts_in_each_window_that_overlaps_and_a_group_leaves_with_its_condition() {
    let folder = tempfile::tempdir().unwrap();
    let sql = "SELECT window.start, sum(amount) AS total FROM stream(raw.events) \
               GROUP BY window(at, '10 minutes', '5 minutes') HAVING sum(amount) < 10";
    let job = Job { folder: &folder, version: 2, body: &grouping("\"start\"", sql) };
    events(&folder, 1, &[("a", "08:01", 1), ("a", "08:06", 2)]).await;
    job.run(1).await.unwrap();
    assert_eq!(cells(&job, 1).await, ["1", "3", "2"]);
    events(&folder, 2, &[("a", "08:01", 1), ("a", "08:06", 9)]).await;
    job.run(2).await.unwrap();
    assert_eq!(cells(&job, 1).await, ["1", "9"]);
}

#[tokio::test]
async fn a_group_without_a_key_is_left_out_by_its_condition_or_refused() {
    let folder = tempfile::tempdir().unwrap();
    let sql = "SELECT nullif(who, '-') AS name, sum(amount) AS total FROM stream(raw.events) GROUP BY name";
    let known = format!("{sql} HAVING name IS NOT NULL");
    let job = Job { folder: &folder, version: 2, body: &grouping("\"name\"", &known) };
    events(&folder, 1, &[("a", "08:01", 1), ("-", "08:05", 2)]).await;
    job.run(1).await.unwrap();
    assert_eq!(cells(&job, 1).await, ["1"]);
    events(&folder, 2, &[("b", "08:01", 4), ("-", "08:05", 3)]).await;
    job.run(2).await.unwrap();
    assert_eq!(cells(&job, 1).await, ["4"]);
    events(&folder, 3, &[("b", "08:01", 4), ("-", "08:05", 5)]).await;
    assert_eq!(Job { body: &grouping("\"name\"", sql), ..job }.code(3).await, "merge-null");
}

#[tokio::test]
async fn a_group_without_a_time_is_refused_though_other_rows_are_near_each_other() {
    let folder = tempfile::tempdir().unwrap();
    let raw = "[[table]]\nname = \"raw.events\"\nmode = \"overwrite\"\n\
               properties = { \"delta.enableChangeDataFeed\" = true }\n\
               sql = \"SELECT * FROM VALUES (TIMESTAMP '2026-01-01 08:00:00', 1), (NULL, 2) AS t(at, amount)\"";
    Job { folder: &folder, version: 2, body: raw }.run(1).await.unwrap();
    let sql = "SELECT at, sum(amount) AS total FROM stream(raw.events) GROUP BY at";
    let job = Job { folder: &folder, version: 2, body: &grouping("\"at\"", sql) };
    assert_eq!(job.code(1).await, "merge-null");
}

#[tokio::test]
async fn sessions_grow_together_when_a_row_comes_between_them() {
    let folder = tempfile::tempdir().unwrap();
    let sql = "SELECT who, session_window.start AS began, count(*) AS n FROM stream(raw.events) \
               GROUP BY who, session_window(at, '5 minutes')";
    let job = Job { folder: &folder, version: 2, body: &grouping("\"who\", \"began\"", sql) };
    let mut rows = vec![("a", "08:00", 1), ("a", "08:08", 1), ("b", "08:00", 1)];
    events(&folder, 1, &rows).await;
    job.run(1).await.unwrap();
    assert_eq!(cells(&job, 2).await, ["1", "1", "1"]);
    rows.push(("a", "08:04", 1));
    events(&folder, 2, &rows).await;
    job.run(2).await.unwrap();
    assert_eq!(
        (cells(&job, 0).await, cells(&job, 2).await),
        (vec!["a".into(), "b".into()], vec!["3".into(), "1".into()])
    );
}

#[tokio::test]
async fn keys_that_are_not_the_groups_are_refused() {
    let folder = tempfile::tempdir().unwrap();
    events(&folder, 1, &[("a", "08:01", 1)]).await;
    let sql = "SELECT who, at, sum(amount) AS total FROM stream(raw.events) GROUP BY who, at";
    for keys in ["\"who\"", "\"who\", \"at\", \"total\""] {
        let job = Job { folder: &folder, version: 2, body: &grouping(keys, sql) };
        let refused = crate::dry_run(job.pipeline(|_| {})).await.unwrap_err();
        assert!(refused.code == "incremental-query" && refused.message.contains("GROUP BY"), "{refused}");
    }
    let job = Job { folder: &folder, version: 2, body: &grouping("\"who\", \"at\"", sql) };
    crate::dry_run(job.pipeline(|_| {})).await.unwrap();
}

#[tokio::test]
async fn a_changed_query_of_a_refresh_is_refused_until_all_groups_are_made_anew() {
    let folder = tempfile::tempdir().unwrap();
    let refreshing = |total: &str| {
        let sql = format!("SELECT who, {total} AS total FROM raw.events GROUP BY who");
        grouping("\"who\"", &sql).replace("on_change = \"apply\"", "refresh = \"incremental\"")
    };
    let job = Job { folder: &folder, version: 2, body: &refreshing("sum(amount)") };
    let spaced = Job { folder: &folder, version: 2, body: &refreshing("sum( amount )") };
    let doubled = Job { folder: &folder, version: 2, body: &refreshing("sum(amount) * 2") };
    events(&folder, 1, &[("a", "08:01", 1), ("b", "08:05", 2)]).await;
    job.run(1).await.unwrap();
    assert_eq!(spaced.outcomes(2).await, [unchanged()]);
    // Neither without changes of rows nor with them.
    assert_eq!(doubled.code(3).await, "refresh-changed");
    events(&folder, 2, &[("a", "08:01", 1), ("b", "08:05", 3)]).await;
    assert_eq!(doubled.code(4).await, "refresh-changed");
    assert_eq!(cells(&job, 1).await, ["1", "2"]);
    doubled.run_with(5, |options| options.full_refresh = true).await.unwrap();
    assert_eq!(cells(&job, 1).await, ["2", "6"]);
    assert_eq!(doubled.outcomes(6).await, [unchanged()]);
    assert_eq!(job.code(7).await, "refresh-changed");
}
