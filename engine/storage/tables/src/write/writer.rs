//! Rows to data files: a query that writes what it gives, wherever the run's queries run. Edge.

use std::sync::Arc;

use arrow::array::RecordBatch;
use chrono::{DateTime, Utc};
use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::prelude::{DataFrame, SessionContext};
use lake_engine_base::malformed::{self, Malformed};
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::{Check, WriteSpec, Written, plan_gathered_write, plan_write};
use lake_engine_session::planning::{estimated_scan_bytes, physical_plan};
use lake_engine_session::runner::{Query, QueryRunner, fresh_query_id};
use lake_proto::v1::StageProgress;
use tokio::sync::watch;
use tracing::Instrument;

use super::gathering;

/// Writes into one table. Nothing of it is seen before a commit.
pub struct Writer<'a> {
    /// The table, for messages.
    pub table: String,
    /// How its files are written, and those of its quarantine, without checks.
    pub spec: WriteSpec,
    /// What queries are planned in.
    pub session: &'a SessionContext,
    /// What `now()` gives there.
    pub moment: DateTime<Utc>,
    /// Of the run: what is written for it is named after it.
    pub run_number: i64,
    pub runner: &'a dyn QueryRunner,
    /// Gets the stages of a query as they move.
    pub progress: &'a (dyn Fn(&[StageProgress]) + Send + Sync),
    /// Gets what each query has written, and those of its sources that may have malformed records.
    pub written: &'a (dyn Fn(&[Malformed], &Written) + Send + Sync),
}

/// Rows that are to be written.
pub struct Rows<'a> {
    /// What gives them.
    pub query: &'a LogicalPlan,
    /// The same, planned.
    pub plan: Arc<dyn ExecutionPlan>,
    pub checks: Vec<Check>,
}

impl Writer<'_> {
    /// Writes the rows into files that no log names yet.
    ///
    /// # Errors
    /// As [`QueryRunner::run`]; `invalid-job` for columns that do not fit the table.
    pub async fn write(&self, rows: Rows<'_>) -> Result<Written> {
        self.write_as(&self.spec, rows).await
    }

    /// As [`Self::write`], into files of another place or with other columns.
    ///
    /// # Errors
    /// As [`Self::write`].
    pub(crate) async fn write_as(&self, spec: &WriteSpec, rows: Rows<'_>) -> Result<Written> {
        let Rows { query, plan, checks } = rows;
        let scanned = malformed::found(&plan);
        let mut spec = spec.clone().with_checks(checks);
        // Rows that are staged are checked then, and go to the quarantine of the table all the same.
        spec.quarantine.clone_from(&self.spec.quarantine);
        let (tasks, estimated_scan_bytes) = (self.runner.cores(), estimated_scan_bytes(&plan));
        let plan = if gathering::is_needed(self.session, query, spec.partition_by(), tasks, estimated_scan_bytes).await
        {
            plan_gathered_write(plan, spec, tasks)?
        } else {
            plan_write(plan, spec)?
        };
        let written = Written::read(&self.run(plan, estimated_scan_bytes).await?)?;
        (self.written)(&scanned, &written);
        Ok(written)
    }

    /// The rows of a query that gives few of them.
    ///
    /// # Errors
    /// As [`QueryRunner::run`].
    pub async fn rows(&self, frame: &DataFrame) -> Result<Vec<RecordBatch>> {
        let plan = physical_plan(self.session, frame.logical_plan()).await?;
        let estimated_scan_bytes = estimated_scan_bytes(&plan);
        self.run(plan, estimated_scan_bytes).await
    }

    async fn run(&self, plan: Arc<dyn ExecutionPlan>, estimated_scan_bytes: u64) -> Result<Vec<RecordBatch>> {
        let config = self.session.copied_config();
        let query = Query { id: fresh_query_id()?, label: self.table.clone(), plan, config, estimated_scan_bytes };
        let span = tracing::info_span!("query", query_id = query.id.as_str(), table = query.label.as_str());
        let (progress, mut watched) = watch::channel::<Vec<StageProgress>>(Vec::new());
        let relay = async {
            while watched.changed().await.is_ok() {
                (self.progress)(&watched.borrow_and_update());
            }
            std::future::pending::<()>().await;
        };
        tokio::select! {
            outcome = self.runner.run(query, progress).instrument(span) => outcome,
            () = relay => Err(EngineError::internal("the progress relay ended")),
        }
    }
}
