//! Rows that come late or twice, run by run.

use super::streams::{Job, committed, unchanged};
use super::*;

/// Adds these events to a table: their ids, and the times of a day.
async fn events(folder: &TempDir, run_number: i64, events: &[(i64, &str)]) {
    let row = |(id, at): &(i64, &str)| format!("({id}, TIMESTAMP '2024-05-01 {at}:00')");
    let rows = events.iter().map(row).collect::<Vec<_>>().join(", ");
    let body = format!(
        "[[table]]\nname = \"raw.events\"\nmode = \"append\"\nsql = \"SELECT * FROM VALUES {rows} AS t(id, at)\""
    );
    Job { folder, version: 2, body: &body }.run(run_number).await.unwrap();
}

fn silver(watermark: &str) -> String {
    format!(
        "[[table]]\nname = \"silver.events\"\nmode = \"append\"\nfrom = \"stream(raw.events)\"\n\
         watermark = {{ column = \"at\", delay = \"10m\", {watermark} }}\n"
    )
}

async fn ids(job: &Job<'_>, table: &str) -> Vec<String> {
    let rows = job.rows(table).await;
    let mut ids: Vec<String> = rows.iter().map(|row| row.split('|').next().unwrap().to_owned()).collect();
    ids.sort();
    ids
}

#[tokio::test]
async fn rows_that_come_late_are_set_aside_and_those_that_come_twice_left_out() {
    let folder = tempfile::tempdir().unwrap();
    let body = silver("late = \"quarantine\", distinct_by = [\"id\"]");
    let job = Job { folder: &folder, version: 2, body: &body };
    events(&folder, 1, &[(1, "08:00"), (2, "08:30"), (2, "08:30")]).await;
    assert_eq!(job.outcomes(1).await, [committed(2)]);
    events(&folder, 2, &[(3, "08:10"), (4, "08:25"), (2, "08:30"), (5, "08:40"), (5, "08:40")]).await;
    let steps = job.run(2).await.unwrap();
    let late = steps[0].expectations.iter().find(|found| found.name == "late").unwrap();
    assert_eq!((late.violations, late.action.as_str()), (1, "quarantine"));
    assert_eq!(ids(&job, "silver.events").await, ["1", "2", "4", "5"]);
    assert_eq!(job.outcomes(3).await, [unchanged()]);
    // The watermark is at 08:30 now, and stays there although earlier rows came last.
    for (run_number, at) in [(4, "08:31"), (5, "08:29")] {
        events(&folder, run_number, &[(run_number + 10, at)]).await;
        job.run(run_number).await.unwrap();
    }
    assert_eq!(ids(&job, "silver.events").await, ["1", "14", "2", "4", "5"]);
}

#[tokio::test]
async fn rows_that_come_twice_are_known_from_a_table_that_gets_its_times_now() {
    let folder = tempfile::tempdir().unwrap();
    let body = silver("late = \"drop\", distinct_by = [\"id\"]") + "evolve = \"add_columns\"\n";
    let job = Job { folder: &folder, version: 2, body: &body };
    let without = "[[table]]\nname = \"silver.events\"\nmode = \"append\"\nsql = \"SELECT id FROM stream(raw.events)\"";
    events(&folder, 1, &[(1, "08:00")]).await;
    Job { body: without, ..job }.run(1).await.unwrap();
    events(&folder, 2, &[(1, "08:10"), (2, "08:20")]).await;
    assert_eq!(job.outcomes(2).await, [committed(1)]);
    assert_eq!(ids(&job, "silver.events").await, ["1", "2"]);
}

#[tokio::test]
async fn late_rows_are_counted_where_they_stay_and_a_column_without_times_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    // In any spelling.
    let body = silver("late = \"keep\"").replace("column = \"at\"", "column = \"AT\"");
    let job = Job { folder: &folder, version: 2, body: &body };
    events(&folder, 1, &[(1, "08:30")]).await;
    job.run(1).await.unwrap();
    events(&folder, 2, &[(2, "08:00"), (3, "08:20")]).await;
    let steps = job.run(2).await.unwrap();
    assert_eq!((steps[0].rows_out, steps[0].expectations[0].violations), (2, 1));

    let wrong = body.replace("column = \"AT\"", "column = \"id\"");
    let refused = crate::dry_run(Job { body: &wrong, ..job }.pipeline(|_| {})).await.unwrap_err();
    assert!(refused.code == "check-type" && refused.message.contains("expected a timestamp"), "{refused}");
}

#[tokio::test]
async fn a_time_far_in_the_future_makes_no_row_late() {
    let folder = tempfile::tempdir().unwrap();
    let body = silver("late = \"drop\"");
    let job = Job { folder: &folder, version: 2, body: &body };
    events(&folder, 1, &[(1, "08:30")]).await;
    job.run(1).await.unwrap();
    let wrong = "[[table]]\nname = \"raw.events\"\nmode = \"append\"\n\
                 sql = \"SELECT * FROM VALUES (2, TIMESTAMP '2200-01-01 00:00:00') AS t(id, at)\"";
    Job { body: wrong, ..job }.run(2).await.unwrap();
    assert_eq!(job.outcomes(2).await, [committed(1)]);
    events(&folder, 3, &[(3, "08:25"), (4, "08:00")]).await;
    job.run(3).await.unwrap();
    assert_eq!(ids(&job, "silver.events").await, ["1", "2", "3"]);
}
