//! The table of `COPY … FROM STDIN`, and the statement that fills it. Edge: asks the engine.

use arrow::array::RecordBatch;
use futures::stream::BoxStream;
use lake_engine_warehouse::CopyTarget;
use lake_gateway_base::apart::apart;
use lake_gateway_base::problem::Problem;

use super::Connection;
use crate::statement::copy::CopyFrom;

impl Connection {
    /// # Errors
    /// All that can be known against the copy before its rows come.
    pub(crate) async fn copy_target(&self, copy: &CopyFrom) -> Result<CopyTarget, Problem> {
        if self.facts.variables().is_read_only() {
            return Err(Problem::new("25006", "cannot execute COPY FROM in a read-only transaction"));
        }
        let mut path = self.facts.variables().search_path();
        path.retain(|schema| schema != "$user" && schema != "pg_catalog");
        let (session, CopyFrom { schema, table, columns, .. }) = (self.session.clone(), copy.clone());
        let finding = apart(move || async move { session.copy_target(schema, &table, &columns, &path).await });
        let target = self.interrupts.unless(finding).await??;
        if !target.fits_transaction && self.may_split() {
            self.split().await?;
        }
        Ok(target)
    }

    /// Adds the rows; their number.
    ///
    /// # Errors
    /// Those of the rows and of the engine. Nothing is added then.
    pub(crate) async fn copy_into(
        &self,
        target: CopyTarget,
        rows: BoxStream<'static, lake_engine_base::Result<RecordBatch>>,
        text: &str,
    ) -> Result<u64, Problem> {
        self.note_change();
        let (session, text) = (self.session.clone(), text.to_owned());
        Ok(self
            .interrupts
            .unless(apart(move || async move { session.copy_into(&target, rows, &text).await }))
            .await??)
    }
}
