//! A large sort has a task for each range, and no loss changes the order of its rows.

use arrow::array::AsArray;
use arrow::datatypes::Int64Type;
use arrow::ipc::reader::StreamReader;
use lake_proto::v1;
use lake_proto::v1::query_event::Event;
use tokio::sync::mpsc;

use super::cluster::{Cluster, DEADLINE, HUGE, Reaction, app, launches};
use super::leaders::{accepted, layouts};
use crate::SchedulerSettings;

const BY_ID: &str = "SELECT CAST(id AS BIGINT) AS n FROM orders ORDER BY n DESC";
/// Each attempt of its scan leads to other bounds.
const BY_CHANCE: &str = "SELECT CAST(random() * 1e15 AS BIGINT) AS n, id FROM orders ORDER BY n DESC";

fn all_large() -> SchedulerSettings {
    SchedulerSettings { bytes_per_core: 1, ..SchedulerSettings::default() }
}

async fn request(cluster: &Cluster, sql: &str) -> v1::RunQueryRequest {
    v1::RunQueryRequest { estimated_sort_bytes: 1 << 20, ..cluster.request(sql, HUGE).await }
}

/// Two tasks answer about half of the orders each, and one after the other they have each order once, sorted.
async fn check_ranges(mut events: mpsc::Receiver<v1::QueryEvent>) {
    let mut ranges: [Vec<i64>; 2] = Default::default();
    loop {
        match tokio::time::timeout(DEADLINE, events.recv()).await.unwrap().unwrap().event.unwrap() {
            Event::Result(result) => {
                for batch in StreamReader::try_new(result.inline_ipc.as_ref(), None).unwrap() {
                    let values = batch.unwrap().column(0).as_primitive::<Int64Type>().values().to_vec();
                    ranges[result.task_index as usize].extend(values);
                }
            }
            Event::Finished(finished) => {
                assert_eq!(finished.failure, None);
                break;
            }
            _ => {}
        }
    }
    assert!(ranges.iter().all(|range| range.len() > 900));
    assert_eq!(ranges.concat().len(), 2_000);
    assert!(ranges.concat().is_sorted_by(|one, next| one > next));
}

#[tokio::test]
async fn a_worker_lost_at_any_task_leaves_the_ranges_in_order() {
    for sql in [BY_ID, BY_CHANCE] {
        for dies_at in 0..6 {
            let (mut cluster, mut seen) = (Cluster::with(all_large()).await, 0);
            let mortal = move |_: &_| {
                seen += 1;
                if seen > dies_at { Reaction::Die } else { Reaction::Work }
            };
            cluster.join(1, mortal).await;
            cluster.join(1, |_| Reaction::Work).await;
            check_ranges(cluster.submit(request(&cluster, sql).await).await).await;
            cluster.stop().await;
        }
    }
}

#[tokio::test]
async fn a_new_leader_routes_the_remaining_rows_by_the_same_bounds() {
    let is_second_route =
        |launch: &v1::LaunchTask| launch.task.as_ref().is_some_and(|task| (task.stage_id, task.task_index) == (4, 1));
    for sql in [BY_ID, BY_CHANCE] {
        let mut cluster = Cluster::with(all_large()).await;
        cluster.join(1, move |launch| if is_second_route(launch) { Reaction::Ignore } else { Reaction::Work }).await;
        let request = request(&cluster, sql).await;
        let mut events = cluster.submit(request.clone()).await;
        let accepted = Some(accepted(&mut events).await);
        cluster.until("the second route", |log| launches(log).iter().any(|(_, launch)| is_second_route(launch))).await;
        cluster.change_leader(all_large(), 1).await;
        let (before, layouts) = (launches(&cluster.sent()).len(), layouts(&mut events));
        let attach = v1::AttachQueryRequest { query: Some(request), accepted, attachment: 1, spent: None, layouts };
        check_ranges(cluster.scheduler.attach_query(app(), None, attach).await.unwrap()).await;
        assert_eq!(launches(&cluster.sent()).len() - before, 3, "one route and two sorts: {sql}");
        cluster.stop().await;
    }
}
