//! Queries on the cluster, as a client-mode driver runs them. Edge.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use arrow::array::RecordBatch;
use chrono::Utc;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::prelude::{SessionConfig, SessionContext};
use lake_engine_base::switches::switched;
use lake_engine_delta::{DeltaTable, DeltaTableProvider};
use lake_engine_session::planning::{estimated_scan_bytes, physical_plan};
use lake_engine_session::runner::cluster::ClusterRunner;
use lake_engine_session::runner::{Masters, Query, QueryRunner, fresh_query_id};
use lake_engine_session::session::{runtime, session_in};
use lake_engine_stores::{Profiles, Stores};
use lake_job::Language;
use lake_proto::{MASTER_SEARCH, v1};
use tokio::sync::{oneshot, watch};
use url::Url;

/// Several of them fit into [`lake_proto::MIN_DRIVER_LEASE`].
const SIGN_OF_LIFE: Duration = Duration::from_secs(5);

/// A driver of this process.
pub(crate) struct Cluster {
    _alive: oneshot::Sender<()>,
    runner: ClusterRunner,
    pub(crate) session: SessionContext,
    masters: Masters,
    driver: v1::DriverIdentity,
}

impl Cluster {
    pub(crate) async fn attach(
        master: &str,
        tables: &Url,
        names: &[&str],
        cores: usize,
        switches: &BTreeMap<String, String>,
        language: Language,
    ) -> anyhow::Result<Self> {
        let masters = Masters::new(master, MASTER_SEARCH)?;
        let (channel, _) = masters.reach().await?;
        let options = v1::SubmitOptions {
            name: "bench".to_owned(),
            job_name: "bench".to_owned(),
            deploy_mode: "client".to_owned(),
            max_attempts: 1,
            ..v1::SubmitOptions::default()
        };
        let submission_id = uuid::Uuid::now_v7().to_string();
        let request = v1::SubmitRequest {
            submission_id,
            pipeline: "{}".into(),
            options: Some(options),
            ..v1::SubmitRequest::default()
        };
        let answer =
            v1::submissions_client::SubmissionsClient::new(channel.clone()).submit(request).await?.into_inner();
        let driver = v1::DriverIdentity { driver_id: answer.driver_id, epoch: answer.epoch };
        let start = v1::DriverStartRequest { driver: Some(driver.clone()) };
        v1::drivers_client::DriversClient::new(channel).start(start).await?;
        let stores = Arc::new(Stores::new(Profiles::default()));
        let runner = ClusterRunner::new(masters.clone(), driver.clone(), cores, stores.clone());
        let session =
            Box::pin(session_over(tables, names, runner.session_config(), switches, language, stores)).await?;
        let alive = stay_alive(Masters::new(master, MASTER_SEARCH)?, driver.clone())?;
        Ok(Self { _alive: alive, runner, session, masters, driver })
    }

    pub(crate) async fn query(&self, sql: &str) -> anyhow::Result<Vec<RecordBatch>> {
        let frame = self.session.sql(sql).await?;
        let plan = physical_plan(&self.session, frame.logical_plan()).await?;
        self.run(plan).await
    }

    pub(crate) async fn run(&self, plan: Arc<dyn ExecutionPlan>) -> anyhow::Result<Vec<RecordBatch>> {
        let query = Query {
            id: fresh_query_id()?,
            label: "bench".to_owned(),
            estimated_scan_bytes: estimated_scan_bytes(&plan),
            plan,
            config: self.session.copied_config(),
        };
        let (progress, _watched) = watch::channel(Vec::new());
        Ok(self.runner.run(query, progress).await?)
    }

    pub(crate) async fn detach(self) -> anyhow::Result<()> {
        let (channel, _) = self.masters.reach().await?;
        let finish = v1::DriverFinishRequest { driver: Some(self.driver), failure: None };
        v1::drivers_client::DriversClient::new(channel).finish(finish).await?;
        Ok(())
    }
}

/// A session that has the Delta tables with these `names` in the folder `tables`.
pub(crate) async fn session_over(
    tables: &Url,
    names: &[&str],
    config: SessionConfig,
    switches: &BTreeMap<String, String>,
    language: Language,
    stores: Arc<Stores>,
) -> anyhow::Result<SessionContext> {
    let runtime = runtime(4 << 30, &std::env::temp_dir())?;
    let session = session_in(language, None, switched(config, switches)?, runtime, stores.clone(), Utc::now())?;
    for name in names {
        let url = Url::parse(&format!("{}/{name}", tables.as_str().trim_end_matches('/')))?;
        let snapshot = DeltaTable::open(&stores, &url).await?.with_context(|| format!("no table at {url}"))?;
        session.register_table(*name, Arc::new(DeltaTableProvider::new(snapshot)))?;
    }
    Ok(session)
}

/// Reports to the master that the driver lives until the answer is dropped. It has a thread of its own, because
/// DataFusion keeps the others busy for longer than a driver may be silent, connections made there included.
fn stay_alive(masters: Masters, driver: v1::DriverIdentity) -> anyhow::Result<oneshot::Sender<()>> {
    let (alive, mut over) = oneshot::channel();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    std::thread::Builder::new().name("sign-of-life".to_owned()).spawn(move || {
        runtime.block_on(async {
            while matches!(over.try_recv(), Err(oneshot::error::TryRecvError::Empty)) {
                let report =
                    v1::DriverProgressRequest { driver: Some(driver.clone()), ..v1::DriverProgressRequest::default() };
                // A master that does not answer is asked again; the next query says what is wrong.
                if let Ok((channel, _)) = masters.reach().await {
                    let _ = v1::drivers_client::DriversClient::new(channel).report_progress(report).await;
                }
                let _ = tokio::time::timeout(SIGN_OF_LIFE, &mut over).await;
            }
        });
    })?;
    Ok(alive)
}
