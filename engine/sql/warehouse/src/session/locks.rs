//! Keeps automatic compaction away from a table that a statement changes. Edge.

use lake_engine_base::Result;
use lake_job::TableName;
use lake_syntax::Alteration;

use crate::session::Session;
use crate::statement::bound::BoundStatement;
use crate::statement::write::SaveMode;
use crate::warehouse::post_commit::Hold;

impl Session {
    /// Holds the table of a statement that a merge would be in the way of. A transaction holds it until its end.
    ///
    /// # Errors
    /// As [`Self::sight`].
    pub(crate) async fn hold(&self, statement: &BoundStatement) -> Result<Option<Hold>> {
        let is_in_transaction = self.transaction().is_some();
        let name: &TableName = match statement {
            BoundStatement::CreateTable { name, is_temporary: false, .. } | BoundStatement::Truncate(name) => name,
            BoundStatement::Write { name, write, .. } if write.mode != SaveMode::Append => name,
            BoundStatement::ChangeRows(change) => &change.table,
            BoundStatement::Delta(command) => &command.table,
            // Later statements of the transaction change the version that the first one has seen.
            BoundStatement::Insert { insert, .. } if is_in_transaction || insert.write.mode != SaveMode::Append => {
                &insert.table
            }
            BoundStatement::AlterTable { name, alteration, .. } if is_in_transaction || may_rewrite(alteration) => name,
            BoundStatement::Relations(command) => match command.refreshed() {
                Some(name) => name,
                None => return Ok(None),
            },
            _ => return Ok(None),
        };
        let sight = self.sight().await?;
        let Some(location) = self.warehouse.tables.location_by(&sight.objects, name) else { return Ok(None) };
        let hold = self.warehouse.beside.hold(&location).await;
        if let Some(transaction) = self.transaction().as_mut() {
            transaction.holds.insert(location.to_string(), hold.clone());
        }
        Ok(Some(hold))
    }
}

/// Whether PostgreSQL's dialect may write all rows again for it.
fn may_rewrite(alteration: &Alteration) -> bool {
    alteration.parts().iter().any(|part| {
        matches!(part, Alteration::DropColumns { .. } | Alteration::RenameColumn { .. } | Alteration::ChangeColumn(_))
    })
}
