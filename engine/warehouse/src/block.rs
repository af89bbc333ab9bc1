//! BEGIN and COMMIT, and what a client sees in between. Edge.

use std::sync::Arc;

use chrono::Utc;
use datafusion::catalog::TableProvider as _;
use lake_engine_base::{Result, cancellation};
use lake_engine_tables::catalog::Edit;
use parking_lot::MutexGuard;

use super::session::Session;
use super::transaction::{Sight, Transaction};
use super::{Entry, EntryKind, with_definition, writes};

impl Session {
    /// Begins a transaction: what statements change from now on, no other client sees before [`Self::commit`]. In one that has
    /// begun it does nothing.
    pub fn begin(&self) {
        self.transaction().get_or_insert_default();
    }

    /// Ends the transaction, if there is one: first the rows of its table are committed, then names and views, all at once.
    ///
    /// # Errors
    /// `conflict` when others have changed the same meanwhile. Then nothing of it is there, unless they took a name between the
    /// two commits.
    pub async fn commit(&self) -> Result<()> {
        let taken = {
            let mut open = self.transaction();
            // After a cancelled COMMIT, the open transaction may be the client's next one.
            cancellation::checkpoint()?;
            open.take()
        };
        let Some(mut transaction) = taken else { return Ok(()) };
        let holds = std::mem::take(&mut transaction.holds);
        let (rows, mut edits) = transaction.into_parts();
        if !edits.is_empty() {
            // What cannot be named is not to be written either.
            self.warehouse.stored.objects().await?.after_all(&edits)?;
        }
        if let Some((table, rows)) = rows {
            Box::pin(writes::commit_rows(self, table, &rows)).await?;
        }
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
        if edits.iter().any(|edit| matches!(edit, Edit::DropTable { .. })) {
            Box::pin(self.remove_dropped()).await;
        }
        self.warehouse.forget_names().await;
        Ok(())
    }

    /// Ends the transaction, if there is one, as if it had never begun.
    pub fn roll_back(&self) {
        drop(self.transaction().take());
    }

    /// Remembers what the transaction has changed so far; without one it does nothing.
    pub fn save(&self, savepoint: &str) {
        if let Some(transaction) = self.transaction().as_mut() {
            transaction.save(savepoint);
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
        if let Some(transaction) = self.transaction().as_mut() {
            transaction.roll_back_to(savepoint);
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
    /// As [`super::Warehouse::entries`].
    pub async fn entries(&self) -> Result<Arc<Vec<Entry>>> {
        let entries = self.warehouse.entries().await?;
        let own = self.own().tables;
        let has_changes = self.transaction().as_ref().is_some_and(Transaction::has_changes);
        if own.is_empty() && !has_changes {
            return Ok(entries);
        }
        let (sight, tables) = (self.sight().await?, &self.warehouse.tables);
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
                let columns = sight.objects.described(name, table.schema());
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
            let columns = table.provider().schema();
            seen.push(Entry { name, kind: EntryKind::Table, columns, comment: None, location: String::new() });
        }
        seen.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(Arc::new(seen))
    }

    /// What was changed since BEGIN; `None` outside of a transaction.
    pub(super) fn transaction(&self) -> MutexGuard<'_, Option<Transaction>> {
        self.transaction.lock()
    }

    /// Changes the catalogue now, or at the end of the transaction if there is one.
    ///
    /// # Errors
    /// As [`lake_engine_tables::catalog::Stored::change`].
    pub(super) async fn edit(&self, edit: Edit) -> Result<()> {
        self.edit_all(vec![edit]).await
    }

    /// The same for several changes, of which all are made or none.
    ///
    /// # Errors
    /// As [`Self::edit`].
    pub(super) async fn edit_all(&self, edits: Vec<Edit>) -> Result<()> {
        if let Some(transaction) = self.transaction().as_mut() {
            transaction.edits.extend(edits);
            return Ok(());
        }
        self.warehouse.stored.change_all(&edits).await
    }

    /// The warehouse with what this client has changed in its transaction.
    pub(super) async fn sight(&self) -> Result<Sight> {
        let objects = self.warehouse.stored.objects().await?;
        match self.transaction().as_ref() {
            Some(transaction) => transaction.sight(&objects),
            None => Ok(Sight::of(objects)),
        }
    }
}
