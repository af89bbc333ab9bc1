//! One shuffle through the whole scheduler, with real plans. Every map task reports a file for every reduce task. Edge.

use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context, bail, ensure};
use arrow::array::{ArrayRef, Int64Array, RecordBatch};
use datafusion::datasource::MemTable;
use lake_engine_session::codec;
use lake_engine_session::session::{cluster_config, runtime, session};
use lake_engine_stores::{Profiles, Stores};
use lake_proto::v1::master_message::Message;
use lake_proto::v1::query_event::Event;
use lake_proto::{WorkerId, map_status, v1};
use lake_scheduler::{Scheduler, SchedulerSettings, WorkerInfo};
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use crate::swarm::usage::memory_mb;

const WAITING_MESSAGES: usize = 16;

/// What a worker has seen.
#[derive(Default)]
struct Seen {
    /// In both directions.
    messages: u32,
    tasks: u32,
    largest_reduce_plan_bytes: usize,
}

/// There is a core for half of the tasks of a stage, so the other half is launched one by one.
pub(super) async fn run(maps: u32) -> anyhow::Result<Value> {
    let request = Box::pin(request(maps)).await?;
    let scheduler = Scheduler::start(SchedulerSettings::default());
    let mut workers = JoinSet::new();
    for number in 0..maps / 2 {
        let id: WorkerId = format!("worker-20260101000000-{number:04}").parse()?;
        let (outbound, inbox) = mpsc::channel(WAITING_MESSAGES);
        // Nothing connects to it.
        let (host, grpc_port, flight_port) = ("127.0.0.1".to_owned(), 7078, 7079);
        let worker = WorkerInfo {
            has_python: false,
            id: id.clone(),
            host,
            grpc_port,
            flight_port,
            cores: 1,
            is_draining: false,
        };
        scheduler.worker_attached(worker, outbound).await;
        workers.spawn(work(scheduler.clone(), id, inbox));
    }
    let started = Instant::now();
    let mut events = scheduler.run_query("app".parse()?, None, request).await?;
    let finished = loop {
        if let Some(Event::Finished(finished)) = events.recv().await.context("the query has no answer")?.event {
            break finished;
        }
    };
    let seconds = started.elapsed().as_secs_f64();
    scheduler.shutdown().await;
    if let Some(failure) = finished.failure {
        bail!("the shuffle of {maps} maps failed: {}", failure.message);
    }
    let seen = workers.join_all().await;
    let tasks: u32 = seen.iter().map(|seen| seen.tasks).sum();
    let messages: u32 = seen.iter().map(|seen| seen.messages).sum();
    ensure!(tasks == maps * 2, "{tasks} tasks ran; expected {maps} map tasks and as many reduce tasks");
    let plan_bytes = seen.iter().map(|seen| seen.largest_reduce_plan_bytes).max();
    // Of this process so far, with the workers and the driver's plan.
    let (_, peak_mb) = memory_mb(std::process::id())?;
    Ok(json!({
        "peak_mb": peak_mb,
        "workers": seen.len(),
        "maps": maps,
        "seconds": seconds,
        "us_per_task": seconds * 1e6 / f64::from(tasks),
        "messages_per_task": f64::from(messages) / f64::from(tasks),
        "reduce_plan_bytes": plan_bytes,
    }))
}

/// An aggregation of a table with `maps` partitions.
async fn request(maps: u32) -> anyhow::Result<v1::RunQueryRequest> {
    let partitions = usize::try_from(maps)?;
    let stores = Arc::new(Stores::new(Profiles::default()));
    let session = session(cluster_config(partitions), runtime(1 << 30, &std::env::temp_dir())?, stores);
    let items: ArrayRef = Arc::new(Int64Array::from(vec![1_i64, 2]));
    let batch = RecordBatch::try_from_iter([("item", items)])?;
    let table = MemTable::try_new(batch.schema(), vec![vec![batch]; partitions])?;
    session.register_table("orders", Arc::new(table))?;
    let frame = session.sql("SELECT item, count(*) FROM orders GROUP BY item").await?;
    let plan = frame.create_physical_plan().await?;
    Ok(v1::RunQueryRequest {
        driver: Some(v1::DriverIdentity { driver_id: "driver".to_owned(), epoch: 1 }),
        query_id: uuid::Uuid::now_v7().to_string(),
        label: "bench".to_owned(),
        plan: codec::encode_plan(&plan, codec::codec().as_ref())?.into(),
        codec_version: codec::VERSION,
        // A smaller query would not be cut into stages.
        estimated_scan_bytes: u64::MAX,
        ..v1::RunQueryRequest::default()
    })
}

/// Reports every task as done, until the scheduler ends.
async fn work(scheduler: Scheduler, id: WorkerId, mut inbox: mpsc::Receiver<v1::MasterMessage>) -> Seen {
    let mut seen = Seen::default();
    while let Some(message) = inbox.recv().await {
        seen.messages += 1;
        let Some(Message::LaunchTask(launch)) = message.message else { continue };
        let mut done = v1::TaskDone::default();
        if launch.is_result {
            seen.largest_reduce_plan_bytes = seen.largest_reduce_plan_bytes.max(launch.plan.len());
            // The scheduler hands rows on without reading them.
            done.inline_ipc = vec![0_u8].into();
        } else {
            let file_id = launch.task.as_ref().map(|task| task.attempt);
            let file = |partition_id: u64| v1::ShuffleOutput {
                partition_id,
                num_batches: 1,
                num_rows: 10_000,
                num_bytes: 1 << 20,
                file_id,
                is_sort_shuffle: true,
                ..v1::ShuffleOutput::default()
            };
            done.outputs = map_status::compress(launch.output_partitions.iter().copied().map(file).collect());
        }
        seen.tasks += 1;
        seen.messages += 1;
        let outcome = Some(v1::task_status::Outcome::Done(done));
        let status = v1::TaskStatus { seq: u64::from(seen.tasks), task: launch.task, outcome, metrics: None };
        scheduler.task_status(id.clone(), status).await;
    }
    seen
}
