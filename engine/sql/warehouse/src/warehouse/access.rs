//! What a gateway asks about its users outside of their statements. Edge.

use std::sync::Arc;

use lake_engine_activity::audit::Audit;
use lake_engine_base::Result;
use lake_engine_delta::Snapshot;
use lake_engine_tables::catalog::{Edit, Groups, Right, User};
use lake_job::TableName;

use super::Warehouse;

impl Warehouse {
    /// A table at the version that it has now, for a user whose programs open its files themselves; `None` when there is none.
    ///
    /// # Errors
    /// `denied` (code `no-right`) when the user may not read all of it; as [`lake_engine_delta::DeltaTable::open`].
    pub async fn table(&self, name: &TableName, user: &User) -> Result<Option<Snapshot>> {
        self.check_reader(name, user).await?;
        self.tables.open(name).await
    }

    /// The same for a user who may read some of it, and is shown only its definition and its version.
    ///
    /// # Errors
    /// As [`Self::table`], when the user may read nothing of it.
    pub async fn table_definition(&self, name: &TableName, user: &User) -> Result<Option<Snapshot>> {
        let is_restricted = matches!(self.stored.objects().await?.grants.restriction(user, name), Ok(Some(_)));
        if is_restricted { self.tables.open(name).await } else { self.table(name, user).await }
    }

    /// Has statements recorded from now on. The caller runs what it gets, so that they are written.
    pub fn start_audit(&self) -> Arc<Audit> {
        let audit = Arc::new(Audit::new(self.tables.clone(), self.runtime.clone()));
        self.journal.set_audit(audit.clone());
        audit
    }

    /// Gives a user the roles that a single sign-on has named. They are stored, because the user's views and runs need them, too.
    ///
    /// # Errors
    /// Those of the store.
    pub async fn set_groups(&self, user: String, groups: Groups) -> Result<()> {
        if self.stored.objects().await?.grants.is_outdated_by(&user, &groups) {
            Box::pin(self.stored.change(&Edit::SetGroups { user, groups })).await?;
            self.forget_names().await;
        }
        Ok(())
    }

    /// Whether every user may do everything, as before the first `GRANT`.
    pub async fn is_open(&self) -> Result<bool> {
        Ok(self.stored.objects().await?.grants.is_open())
    }

    /// Refuses a table of which a user may not read all rows and values.
    pub(crate) async fn check_reader(&self, name: &TableName, user: &User) -> Result<()> {
        let objects = self.stored.objects().await?;
        self.tables.check_right(&objects.grants, user, Right::Select, name)
    }
}
