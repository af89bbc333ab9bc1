//! BEGIN, savepoints and ROLLBACK, and what a client sees in a transaction. Edge.

use std::sync::Arc;

use chrono::{DateTime, Utc};
use datafusion::catalog::TableProvider as _;
use lake_engine_base::{Result, cancellation};
use lake_engine_delta::Snapshot;
use lake_engine_tables::catalog::{CreateMode, Edit};
use lake_engine_tables::isolation::{Isolation, IsolationLevel};
use parking_lot::MutexGuard;

use super::Session;
use crate::planner::transaction::{Sight, Transaction};
use crate::statement::bound::BoundStatement;
use crate::statement::column_types::with_types_and_modifiers;
use crate::warehouse::materialized;
use crate::{Entry, EntryKind, Prepared, with_definition};

impl Session {
    /// Begins a transaction: what statements change from now on, no other client sees before [`Self::commit`]. In one that has
    /// begun it does nothing.
    pub fn begin(&self) {
        self.transaction().get_or_insert_with(|| self.new_transaction()).is_implicit = false;
    }

    /// The same for statements that were sent together. Until they change something, their answers may be remembered ones.
    pub fn begin_implicit(&self) {
        self.transaction().get_or_insert_with(|| self.new_transaction());
    }

    fn new_transaction(&self) -> Transaction {
        Transaction::new(Utc::now(), self.new_isolation(), self.temporaries())
    }

    fn new_isolation(&self) -> Isolation {
        Isolation::new(self.warehouse.tables.clone(), self.warehouse.commits.clone())
    }

    /// Has a transaction without changes forget its snapshot and what it has read, so that it can get another level.
    pub fn reset_isolation(&self) {
        if let Some(transaction) = self.transaction().as_mut().filter(|transaction| !transaction.has_changes()) {
            transaction.isolation = Arc::new(self.new_isolation());
        }
    }

    /// Sets the level of the transaction, if there is one. `false` when one of its statements has begun at another level.
    pub fn set_isolation(&self, level: IsolationLevel) -> bool {
        self.transaction().as_ref().is_none_or(|transaction| transaction.isolation.set_level(level))
    }

    /// Whether a transaction has begun and not ended.
    pub fn is_in_transaction(&self) -> bool {
        self.transaction().is_some()
    }

    /// Whether [`Self::commit`] would write something.
    pub fn has_changes(&self) -> bool {
        self.transaction().as_ref().is_some_and(Transaction::has_changes)
    }

    /// `false` when it is known before a statement runs that it cannot be a part of the transaction.
    ///
    /// # Errors
    /// Those of the store.
    pub async fn fits_transaction(&self, prepared: &Prepared) -> Result<bool> {
        let name = match prepared.statement.as_ref() {
            BoundStatement::DropTable { is_purge: true, .. } => return Ok(false),
            BoundStatement::CreateTable { mode: CreateMode::OrReplace, .. } | BoundStatement::AlterTable { .. } => {
                prepared.statement.written_table()
            }
            statement => statement.written_table().filter(|_| self.changes_only_rows(prepared)),
        };
        let Some(name) = name.filter(|_| self.has_changes()) else { return Ok(true) };
        let table = self.sight().await?.open(&self.warehouse.tables, name).await?;
        Ok(table.is_none_or(|table| self.can_change(&table)))
    }

    /// Whether all that a statement does is to change rows of a table of the warehouse, so that a rollback leaves nothing of it.
    pub fn changes_only_rows(&self, prepared: &Prepared) -> bool {
        matches!(
            *prepared.statement,
            BoundStatement::Insert { .. } | BoundStatement::ChangeRows(_) | BoundStatement::Truncate(_)
        ) && prepared.statement.written_table().is_some_and(|name| !self.tables.lock().contains_key(name))
    }

    /// Whether the transaction, if there is one, can take a change of this table.
    pub(crate) fn can_change(&self, table: &Snapshot) -> bool {
        self.transaction().as_ref().is_none_or(|open| open.has_made(table) || open.check_room(table).is_ok())
    }

    /// What `now()` gives in a statement that begins now.
    pub(crate) fn timestamp(&self) -> DateTime<Utc> {
        self.transaction().as_ref().map_or_else(Utc::now, |transaction| transaction.began)
    }

    /// What a transaction has changed has no version yet.
    pub(crate) fn may_remember_answers(&self) -> bool {
        self.transaction().as_ref().is_none_or(|transaction| transaction.is_implicit && !transaction.has_changes())
    }

    /// A statement has opened all of its tables.
    pub(crate) fn end_statement(&self) {
        if let Some(transaction) = self.transaction().as_ref() {
            transaction.isolation.fix_snapshot();
        }
    }

    /// As [`Self::commit`] for a transaction that has nothing to write; `false` for another one, which stays open.
    pub fn commit_unchanged(&self) -> bool {
        if self.has_changes() {
            return false;
        }
        drop(self.transaction().take());
        self.drop_at_commit();
        true
    }

    /// Ends the transaction, if there is one, as if it had never begun.
    pub fn roll_back(&self) {
        let ended = self.transaction().take();
        if let Some(transaction) = ended {
            self.restore_temporaries(transaction.temporaries);
        }
    }

    /// Remembers what the transaction has changed so far; without one it does nothing.
    pub fn save(&self, savepoint: &str) {
        if let Some(transaction) = self.transaction().as_mut() {
            transaction.save(savepoint, self.temporaries());
        }
    }

    /// Forgets that [`Self::save`] was called with this name, and what was saved later.
    pub fn release(&self, savepoint: &str) {
        if let Some(transaction) = self.transaction().as_mut() {
            transaction.release(savepoint);
        }
    }

    /// Forgets what the transaction has changed since [`Self::save`] with this name.
    pub fn roll_back_to(&self, savepoint: &str) {
        let saved = self.transaction().as_mut().and_then(|transaction| transaction.roll_back_to(savepoint));
        if let Some(temporaries) = saved {
            self.restore_temporaries(temporaries);
        }
    }

    /// Drops all temporary tables and views.
    pub fn drop_temporary(&self) {
        self.tables.lock().clear();
        self.views.lock().clear();
    }

    /// The tables and views that this client sees: with its temporary tables, and with what its transaction has changed.
    ///
    /// # Errors
    /// As [`crate::Warehouse::entries`].
    pub async fn entries(&self) -> Result<Arc<Vec<Entry>>> {
        let entries = self.warehouse.entries().await?;
        let own = self.own().tables;
        if own.is_empty() && !self.has_changes() {
            return Ok(entries);
        }
        // As in PostgreSQL, the catalogue is no part of a snapshot.
        let (objects, tables) = (self.warehouse.stored.objects().await?, &self.warehouse.tables);
        let sight =
            self.transaction().as_ref().map_or_else(|| Ok(Sight::of(objects.clone())), |open| open.sight(&objects))?;
        let is_there = |entry: &&Entry| match entry.kind {
            EntryKind::Table => {
                let location = tables.location_by(&sight.objects, &entry.name);
                location.is_some_and(|location| location.as_str() == entry.location)
            }
            EntryKind::View => sight.objects.views.contains_key(&entry.name),
        };
        let mut seen: Vec<Entry> = entries.iter().filter(is_there).cloned().collect();
        for name in sight.objects.places.keys() {
            if seen.iter().any(|entry| entry.name == *name) {
                continue;
            }
            if let Some(table) = sight.open(tables, name).await? {
                let columns = Arc::new(with_types_and_modifiers(table.schema(), &table.columns().logical));
                let columns = materialized::described(&sight.objects, name, &columns);
                let comment = sight.objects.comments.get(name).cloned();
                let location = table.location().to_string();
                seen.push(Entry { name: name.clone(), kind: EntryKind::Table, columns, comment, location });
            }
        }
        for (name, view) in &sight.objects.views {
            if !seen.iter().any(|entry| entry.name == *name) {
                let columns = with_definition(&sight.objects.described(name, &view.columns), &view.definition);
                let comment = view.comment.clone();
                let location = String::new();
                seen.push(Entry { name: name.clone(), kind: EntryKind::View, columns, comment, location });
            }
        }
        for (name, table) in own {
            seen.retain(|entry| entry.name != name);
            let rows = table.provider();
            let columns = Arc::new(with_types_and_modifiers(&rows.schema(), rows.logical_schema()));
            seen.push(Entry { name, kind: EntryKind::Table, columns, comment: None, location: String::new() });
        }
        seen.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(Arc::new(seen))
    }

    /// What was changed since BEGIN; `None` outside of a transaction.
    pub(crate) fn transaction(&self) -> MutexGuard<'_, Option<Transaction>> {
        self.transaction.lock()
    }

    /// Changes the catalogue now, or at the end of the transaction if there is one.
    ///
    /// # Errors
    /// As [`lake_engine_tables::catalog::Stored::change`].
    pub(crate) async fn edit(&self, edit: Edit) -> Result<()> {
        self.edit_all(vec![edit]).await
    }

    /// The same for several changes, of which all are made or none.
    ///
    /// # Errors
    /// As [`Self::edit`].
    pub(crate) async fn edit_all(&self, edits: Vec<Edit>) -> Result<()> {
        let edits = Box::pin(with_closed_quarantines(self, edits)).await?;
        if let Some(transaction) = self.transaction().as_mut() {
            cancellation::checkpoint()?;
            if self.warehouse.has_metastore() && !edits.is_empty() {
                return Err(crate::statement::bound::refused(
                    "a metastore has no transactions: COMMIT before a change of names",
                ));
            }
            transaction.edits.extend(edits);
            return Ok(());
        }
        self.warehouse.stored.change_all(&edits).await
    }

    /// The warehouse with what this client has changed in its transaction.
    pub(crate) async fn sight(&self) -> Result<Sight> {
        if let Some(role) = self.role() {
            Box::pin(self.check_role(&role)).await?;
        }
        let objects = self.warehouse.stored.objects().await?;
        let temporary = self.writable_temporaries();
        let (sight, isolation) = match self.transaction().as_ref() {
            Some(transaction) => (transaction.sight(&objects)?, transaction.isolation.clone()),
            None => return Ok(Sight::of(objects).with_temporary(temporary)),
        };
        isolation.start(&objects).await;
        Ok(sight.isolated(isolation, objects).with_temporary(temporary))
    }
}

/// The edits, and those that keep quarantines as closed as their tables. Refuses to take away what a rule reads.
pub(crate) async fn with_closed_quarantines(session: &Session, mut edits: Vec<Edit>) -> Result<Vec<Edit>> {
    if edits.iter().any(Edit::concerns_rules) {
        let objects = session.sight().await?.objects;
        edits.extend(session.warehouse.tables.edits_for_rules(&objects, &edits).await?);
    }
    Ok(edits)
}
