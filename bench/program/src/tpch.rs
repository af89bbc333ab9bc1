//! The 22 queries on both sides. Edge.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Instant;

use anyhow::{Context, bail};
use arrow::array::RecordBatch;
use lake_job::Language;
use serde_json::json;
use url::Url;

use crate::answers;
use crate::cluster::Cluster;
use crate::local;
use crate::peer::Peer;

const TABLES: [&str; 8] = ["lineitem", "orders", "customer", "part", "partsupp", "supplier", "nation", "region"];

pub(crate) struct Options {
    pub(crate) master: String,
    pub(crate) tables: Url,
    pub(crate) sql: PathBuf,
    pub(crate) runs: usize,
    pub(crate) cores: usize,
    pub(crate) only: Vec<u8>,
    pub(crate) switches: BTreeMap<String, String>,
    pub(crate) without_datafusion: bool,
    pub(crate) peer: Vec<String>,
    pub(crate) json: PathBuf,
}

struct Figures {
    query: u8,
    local: Vec<f64>,
    cluster: Vec<f64>,
    peer: Vec<f64>,
    rows: usize,
}

pub(crate) async fn run(options: &Options) -> anyhow::Result<()> {
    let session = local::session(options.cores);
    local::register(&session, &options.tables, &TABLES).await?;
    let cluster = Cluster::attach(
        &options.master,
        &options.tables,
        &TABLES,
        options.cores,
        &options.switches,
        Language::DataFusion,
    )
    .await?;
    let mut peer = Peer::start(&options.peer)?;
    let mut figures = Vec::new();
    for query in 1..=22_u8 {
        if !options.only.is_empty() && !options.only.contains(&query) {
            continue;
        }
        let file = options.sql.join(format!("q{query:02}.sql"));
        let text = std::fs::read_to_string(&file).with_context(|| format!("{}", file.display()))?;
        // The job's queries name tables by schema; here they are bare.
        let text = text.replace("tpch.", "");
        let text = text.trim().trim_end_matches(';');
        let mut row = Figures { query, local: Vec::new(), cluster: Vec::new(), peer: Vec::new(), rows: 0 };
        for _ in 0..options.runs.max(1) {
            let mut expected = None;
            if !options.without_datafusion {
                let (seconds, batches) = timed(local::query(&session, text)).await?;
                row.local.push(seconds);
                expected = Some(answers::rows(&batches)?);
            }
            let (seconds, found) =
                timed(cluster.query(text)).await.with_context(|| format!("q{query} on the cluster"))?;
            row.cluster.push(seconds);
            let found = answers::rows(&found)?;
            if let Some(expected) = expected.filter(|expected| !answers::agree(expected, &found, answers::ONE)) {
                bail!("q{query}: the cluster's answer differs ({} rows, expected {})", found.len(), expected.len());
            }
            row.rows = found.len();
            if let Some(peer) = &mut peer {
                let (seconds, theirs) = peer.query(text).with_context(|| format!("q{query} on the peer"))?;
                row.peer.push(seconds);
                if !answers::agree(&theirs, &found, answers::THOUSAND) {
                    bail!(
                        "q{query}: the cluster's answer differs from the peer's ({} and {} rows)",
                        found.len(),
                        theirs.len()
                    );
                }
            }
        }
        let local = (!row.local.is_empty()).then(|| median(&row.local));
        let beside = if row.peer.is_empty() { String::new() } else { format!("  peer {:8.3} s", median(&row.peer)) };
        println!("q{query:02}  {}{beside}  {} rows", side_by_side(local, median(&row.cluster)), row.rows);
        figures.push(row);
    }
    cluster.detach().await?;
    report(&figures, options)
}

fn report(figures: &[Figures], options: &Options) -> anyhow::Result<()> {
    let local = (!options.without_datafusion).then(|| figures.iter().map(|row| median(&row.local)).sum::<f64>());
    let cluster: f64 = figures.iter().map(|row| median(&row.cluster)).sum();
    println!("sum  {}  all answers equal", side_by_side(local, cluster));
    let queries: Vec<_> = figures
        .iter()
        .map(|row| {
            let Figures { query, local, cluster, peer, rows } = row;
            json!({ "query": query, "in_process_s": local, "cluster_s": cluster, "peer_s": peer, "rows": rows })
        })
        .collect();
    let ratio = local.map(|local| cluster / local);
    let document = json!({ "in_process_s": local, "cluster_s": cluster, "ratio": ratio, "queries": queries });
    std::fs::write(&options.json, serde_json::to_vec_pretty(&document)?)?;
    Ok(())
}

fn side_by_side(local: Option<f64>, cluster: f64) -> String {
    match local {
        Some(local) => format!("in-process {local:8.3} s  cluster {cluster:8.3} s  ratio {:5.2}", cluster / local),
        None => format!("cluster {cluster:8.3} s"),
    }
}

async fn timed(
    query: impl Future<Output = anyhow::Result<Vec<RecordBatch>>>,
) -> anyhow::Result<(f64, Vec<RecordBatch>)> {
    let started = Instant::now();
    let batches = query.await?;
    Ok((started.elapsed().as_secs_f64(), batches))
}

fn median(seconds: &[f64]) -> f64 {
    let mut ordered = seconds.to_vec();
    ordered.sort_by(f64::total_cmp);
    let at = |place: usize| ordered.get(place).copied().unwrap_or(f64::NAN);
    f64::midpoint(at(ordered.len().saturating_sub(1) / 2), at(ordered.len() / 2))
}
