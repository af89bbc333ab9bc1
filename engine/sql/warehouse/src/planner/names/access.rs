//! What the reader of a name gets of its table or view. Every read passes here. Edge.

use std::collections::BTreeSet;
use std::sync::Arc;

use lake_engine_activity::identity::Identity;
use lake_engine_activity::{Caller, audit};
use lake_engine_base::Result;
use lake_engine_base::read_set::ReadSet;
use lake_engine_delta::DeltaTableProvider;
use lake_engine_tables::catalog::{Outside, Restriction, Right, User};
use lake_job::TableName;

use super::view::{self, PlannedView};
use super::{Names, Own, Rows};

impl Names {
    /// What the policies, masks and rights to columns of `name` leave of `rows`, which may be an older version or a change feed.
    ///
    /// # Errors
    /// As [`Self::admit`] and [`view::restricted`].
    pub(crate) async fn for_reader(self: &Arc<Self>, name: &TableName, rows: Rows) -> Result<Rows> {
        Ok(self.with_barrier(Box::pin(self.restricted(name, rows)).await?))
    }

    pub(super) async fn restricted(self: &Arc<Self>, name: &TableName, rows: Rows) -> Result<Rows> {
        match self.admit(name)? {
            Some(restriction) => Box::pin(view::restricted(self, name, rows, &restriction)).await,
            None => Ok(rows),
        }
    }

    /// A view is a security barrier for the author of a query who may not read all that the view reads.
    pub(super) fn with_barrier(&self, rows: Rows) -> Rows {
        let Some(view) = rows.downcast_ref::<PlannedView>() else { return rows };
        self.inputs.lock().extend(view.inputs.iter().cloned());
        if view.inputs.iter().all(|input| self.may_read(input).is_ok()) {
            return rows;
        }
        let barrier = view.with_barrier();
        // Its scan does so too, but recursive queries and caches plan that later, or not at all.
        barrier.redact_errors();
        Arc::new(barrier)
    }

    /// Refuses a table or view of which nothing may be read, and says what stands between the reader and the others.
    ///
    /// # Errors
    /// `denied` (code `no-right`).
    pub(crate) fn admit(&self, name: &TableName) -> Result<Option<Restriction>> {
        self.note_input(name);
        match Outside::location(name) {
            Some(_) => self.may_read(name).map(|()| None),
            None => self.sight.objects.grants.restriction(&self.user, name),
        }
    }

    /// Refuses a table or view of which anything is hidden from the reader.
    ///
    /// # Errors
    /// `denied` (code `no-right`).
    pub(crate) fn check(&self, name: &TableName) -> Result<()> {
        self.note_input(name);
        self.may_read(name)
    }

    pub(crate) fn inputs(&self) -> BTreeSet<TableName> {
        self.inputs.lock().clone()
    }

    /// What gives `current_user` and its like their values.
    pub(crate) fn identity(&self) -> Identity {
        let is_stored = self.above.iter().any(|(_, is_temporary)| !is_temporary);
        Identity { caller: self.caller.clone(), grants: self.sight.objects.grants.clone(), is_stored }
    }

    /// For a statement that fills a table of another user. Its `current_user` would open rows that the owner may not see.
    pub(crate) fn as_owner_of(self: Arc<Self>, table: &TableName) -> Arc<Self> {
        let (user, name) = match self.sight.objects.grants.owner(table) {
            User::Administrator => return self,
            User::Named(name) => (User::Named(name.clone()), name),
            User::Unknown => (User::Unknown, String::new()),
        };
        let caller = Arc::new(Caller::new(user, &name, None, self.caller.protocol));
        let own = Own { reader: self.own.reader.clone(), ..Own::nothing() };
        Self::new(self.warehouse.clone(), self.sight.clone(), caller, own, self.moment)
    }

    /// The audit with all that this process has recorded so far.
    pub(super) async fn audit_table(&self, name: &TableName) -> Result<Option<Rows>> {
        self.check(name)?;
        if let Some(known) = self.held(name) {
            return Ok(Some(known));
        }
        if let Some(audit) = self.warehouse.journal.audit() {
            Box::pin(audit.flush()).await.map_err(|error| error.within("the newest events cannot be written"))?;
        }
        let table = audit::open(&self.warehouse.tables).await?;
        let rows = table.map(|table| Arc::new(DeltaTableProvider::new(table)) as Rows);
        Ok(rows.inspect(|rows| self.hold(name, rows.clone())))
    }

    pub(super) fn may_read(&self, name: &TableName) -> Result<()> {
        self.warehouse.tables.check_right(&self.sight.objects.grants, &self.user, Right::Select, name)
    }

    /// Records that the statement reads a table, also for the audit.
    pub(crate) fn note_input(&self, name: &TableName) {
        let is_new = self.inputs.lock().insert(name.clone());
        if let Some(reads) = ReadSet::current().filter(|_| is_new) {
            let location = self.warehouse.tables.location_by(&self.sight.objects, name);
            reads.add_name(name.to_string(), location.as_ref().map(url::Url::as_str));
        }
    }
}
