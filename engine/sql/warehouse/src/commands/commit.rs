//! COMMIT. Edge.

use chrono::Utc;
use lake_engine_base::{Result, cancellation};
use lake_engine_tables::catalog::Edit;

use super::writes;
use crate::commands::ddl::drop::remove_dropped;
use crate::planner::transaction::Transaction;
use crate::session::Session;

impl Session {
    /// Ends the transaction, if there is one: first the rows of its tables are committed, then names and views, all at once.
    ///
    /// # Errors
    /// `conflict` when others have changed the same meanwhile, or what it has read under SERIALIZABLE or FOR UPDATE. Then nothing
    /// of it is there, unless they took a name between the two commits.
    pub async fn commit(&self) -> Result<()> {
        let taken = {
            let mut open = self.transaction();
            // After a cancelled COMMIT, the open transaction may be the client's next one.
            cancellation::checkpoint()?;
            open.take()
        };
        let Some(mut transaction) = taken else { return Ok(()) };
        let temporaries = std::mem::take(&mut transaction.temporaries);
        self.drop_at_commit();
        if !transaction.has_changes() {
            return Ok(());
        }
        let committed =
            lake_engine_base::author::scope(self.login.author(), Box::pin(self.commit_changes(transaction)));
        committed.await.inspect_err(|_| self.restore_temporaries(temporaries))
    }

    async fn commit_changes(&self, mut transaction: Transaction) -> Result<()> {
        let (holds, isolation) = (std::mem::take(&mut transaction.holds), transaction.isolation.clone());
        let (mut tables, mut edits) = transaction.into_parts();
        let turn = isolation.take_turn().await;
        let objects = self.warehouse.stored.objects().await?;
        Box::pin(isolation.check_reads(&objects)).await?;
        tables.iter().try_for_each(|(table, _)| isolation.check_name(&objects, table))?;
        if !edits.is_empty() {
            // What cannot be named is not to be written either.
            objects.after_all(&edits)?;
        }
        for (_, rows) in tables.iter_mut().filter(|(table, _)| isolation.has_read(table)) {
            // Other processes do not wait for the turn, but the log orders them.
            rows.change.make_serializable();
        }
        Box::pin(writes::commit_tables(self, &tables)).await.map_err(|error| isolation.explain(error))?;
        drop(holds);
        for edit in &mut edits {
            // What was written by now goes with the table. Its folder would count as one in use otherwise.
            if let Edit::DropTable { path, at_ms, .. } = edit {
                if let Some(location) = self.warehouse.tables.at(path) {
                    self.warehouse.beside.wait(&location).await;
                }
                *at_ms = Utc::now().timestamp_millis();
            }
        }
        if !edits.is_empty() {
            self.warehouse.stored.change_all(&edits).await?;
        }
        drop(turn);
        if edits.iter().any(|edit| matches!(edit, Edit::DropTable { .. })) {
            Box::pin(remove_dropped(&self.warehouse)).await;
        }
        self.warehouse.forget_names().await;
        Ok(())
    }
}
