//! Queries in Spark's SQL from standard input, each answered and timed. Edge.
//!
//! A request is a line of JSON with `sql`, and with a `file` if the rows are wanted as Parquet. Its answer is a line with
//! `seconds`, `planning` and `rows`, and with `plan` when it ran in this process; or with `refusal`.

use std::collections::BTreeMap;
use std::fs::File;
use std::sync::Arc;
use std::time::Instant;

use anyhow::Context;
use arrow::array::RecordBatch;
use datafusion::parquet::arrow::ArrowWriter;
use datafusion::physical_plan::collect;
use datafusion::physical_plan::display::DisplayableExecutionPlan;
use datafusion::prelude::SessionContext;
use lake_engine_session::planning::physical_plan;
use lake_engine_session::session::local_config;
use lake_engine_sql::spark_sql::query as sql_query;
use lake_engine_stores::{Profiles, Stores};
use lake_job::Language;
use serde_json::{Value, json};
use url::Url;

use crate::cluster::{Cluster, session_over};

#[derive(clap::Args)]
pub(crate) struct Options {
    /// Master URL; without it the queries run in this process.
    #[arg(long)]
    master: Option<String>,
    /// Folder of the Delta tables.
    #[arg(long)]
    tables: Url,
    /// Their names.
    #[arg(long, value_delimiter = ',')]
    names: Vec<String>,
    /// Cores of this process; the cluster should have as many.
    #[arg(long, default_value_t = 2)]
    pub(crate) cores: usize,
    /// Switches of the engine as in `[job.engine]`: `NAME=VALUE`.
    #[arg(long = "set", value_parser = crate::switch)]
    switches: Vec<(String, String)>,
}

pub(crate) async fn run(options: Options) -> anyhow::Result<()> {
    let Options { master, tables, names, cores, switches } = options;
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let switches: BTreeMap<String, String> = switches.into_iter().collect();
    let cluster = match &master {
        Some(master) => {
            Some(Box::pin(Cluster::attach(master, &tables, &names, cores, &switches, Language::Spark)).await?)
        }
        None => None,
    };
    let session = match &cluster {
        Some(cluster) => cluster.session.clone(),
        None => {
            let (config, stores) = (local_config(cores), Arc::new(Stores::new(Profiles::default())));
            Box::pin(session_over(&tables, &names, config, &switches, Language::Spark, stores)).await?
        }
    };
    // This thread is none of the runtime's, so it may wait.
    for line in std::io::stdin().lines() {
        let request: Value = serde_json::from_str(&line?)?;
        let answer = Box::pin(answer(&session, cluster.as_ref(), &request)).await;
        println!("{}", answer.unwrap_or_else(|error| json!({ "refusal": format!("{error:#}") })));
    }
    match cluster {
        Some(cluster) => Box::pin(cluster.detach()).await,
        None => Ok(()),
    }
}

/// The time is that from the text to the last row.
async fn answer(session: &SessionContext, cluster: Option<&Cluster>, request: &Value) -> anyhow::Result<Value> {
    let sql = request["sql"].as_str().context("a request has no 'sql'")?;
    let started = Instant::now();
    let frame = Box::pin(sql_query(session, sql)).await?;
    let plan = Box::pin(physical_plan(session, frame.logical_plan())).await?;
    let planning = started.elapsed().as_secs_f64();
    let batches = match cluster {
        Some(cluster) => Box::pin(cluster.run(plan.clone())).await?,
        None => collect(plan.clone(), session.task_ctx()).await?,
    };
    let seconds = started.elapsed().as_secs_f64();
    if let (Some(file), Some(first)) = (request["file"].as_str(), batches.first()) {
        let mut writer = ArrowWriter::try_new(File::create(file)?, first.schema(), None)?;
        for batch in &batches {
            writer.write(batch)?;
        }
        writer.close()?;
    }
    let rows: usize = batches.iter().map(RecordBatch::num_rows).sum();
    let shown =
        cluster.is_none().then(|| DisplayableExecutionPlan::with_metrics(plan.as_ref()).indent(false).to_string());
    Ok(json!({ "seconds": seconds, "planning": planning, "rows": rows, "plan": shown }))
}
