//! Sensitive columns in the statements of a client. Edge.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

use lake_engine_base::Result;
use lake_engine_base::redaction::Redaction;
use lake_engine_session::sensitive::output_columns;
use lake_job::TableName;

use super::Session;
use crate::Answer;
use crate::planner::view::view_plan;

/// Whether a session may keep sensitive values.
#[derive(Default)]
pub(crate) struct Exposure {
    has_read: AtomicBool,
    pub(crate) has_checkpoints: AtomicBool,
}

impl Session {
    /// The columns of a view that are computed from sensitive ones, in lower case.
    ///
    /// # Errors
    /// Those of a query that reads the view.
    pub async fn sensitive_view_columns(&self, name: &TableName) -> Result<BTreeSet<String>> {
        let rows = Box::pin(self.names().await?.find(name)).await?;
        let plan = rows.as_deref().and_then(view_plan);
        Ok(plan.map(|plan| output_columns(plan, view_plan)).unwrap_or_default())
    }

    /// Runs a statement. Once it opens a table with sensitive columns, its errors have no values.
    pub(crate) async fn redacting(&self, statement: impl Future<Output = Result<Answer>>) -> Result<Answer> {
        let redaction = self.redaction();
        let answer = redaction.scope(statement).await;
        self.exposure.has_read.fetch_or(redaction.is_enabled(), Ordering::Relaxed);
        Ok(match answer? {
            Answer::Rows(rows) => Answer::Rows(redaction.stream(rows)),
            done @ Answer::Done { .. } => done,
        })
    }

    /// For a statement that begins. Rows that the session keeps have no marks, so any of them may be sensitive.
    pub(super) fn redaction(&self) -> Redaction {
        let redaction = Redaction::default();
        let Exposure { has_read, has_checkpoints } = &self.exposure;
        let has_copies = || has_checkpoints.load(Ordering::Relaxed) || !self.tables.lock().is_empty();
        if has_read.load(Ordering::Relaxed) && (has_copies() || !self.caches.lock().is_empty()) {
            redaction.enable();
        }
        redaction
    }
}
