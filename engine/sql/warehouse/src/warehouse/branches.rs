//! A warehouse as one of its branches has it. Edge.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use lake_engine_base::Result;
use lake_engine_stores::branch::Branch;
use lake_engine_tables::catalog::{Right, Scope, User};
use lake_engine_tables::maintain::{self, Limits};
use lake_job::BranchName;
use parking_lot::Mutex;
use uuid::Uuid;

use crate::warehouse::Warehouse;

/// Those that have sessions, by the ids of their branches.
pub(crate) type OpenBranches = Mutex<BTreeMap<Uuid, Weak<Warehouse>>>;

impl Warehouse {
    /// The warehouse for sessions on a branch. One who may make schemas also makes a branch by naming it.
    ///
    /// # Errors
    /// `not-found` (code `branch`) when there is none, and the user may not make it; those of the store.
    pub async fn on_branch(&self, name: &BranchName, user: &User) -> Result<Arc<Self>> {
        let (stores, root) = (&self.stores, self.tables.root());
        let branch = match self.stored.objects().await?.grants.allows(user, Right::Create, &Scope::Warehouse) {
            true => Branch::open_or_create(stores, root, name).await?,
            false => Branch::open(stores, root, name).await?,
        };
        let mut open = self.branches.lock();
        open.retain(|_, warehouse| warehouse.strong_count() > 0);
        let known = open.get(&branch.record().id).and_then(Weak::upgrade);
        let warehouse = known.unwrap_or_else(|| Arc::new(self.through(branch.stores())));
        open.insert(branch.record().id, Arc::downgrade(&warehouse));
        Ok(warehouse)
    }

    /// Whether a branch of this name exists.
    ///
    /// # Errors
    /// Those of the store.
    pub async fn has_branch(&self, name: &BranchName) -> Result<bool> {
        Ok(Branch::find(&self.stores, self.tables.root(), name).await?.is_some())
    }

    /// The branch that it is on; `None` for production.
    pub fn branch(&self) -> Option<&BranchName> {
        self.stores.branch().map(|branch| &branch.record().name)
    }

    /// Its tables for the functions of [`maintain`], which check no rights by themselves, and what their queries may use.
    pub fn maintenance(&self) -> (maintain::Warehouse, Limits) {
        (maintain::Warehouse::over(self.tables.clone()), self.shared_limits())
    }
}
