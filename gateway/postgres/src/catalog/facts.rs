//! What a connection knows of itself and of the warehouse. Edge: asks the warehouse.

use std::fmt;
use std::sync::{Arc, OnceLock};

use lake_engine_base::{EngineError, Result};
use lake_engine_warehouse::{EntryKind, Grants, Right, Scope, Session, User, Warehouse};
use lake_gateway_base::apart;
use lake_gateway_base::held::{Held, Weakly};
use lake_gateway_base::problem::Problem;
use lake_gateway_base::schemas::PUBLIC;
use lake_job::TableName;
use parking_lot::Mutex;

use super::backends::{Backend, Backends, Identity};
use super::listing::{Listing, Relation};
use crate::variables::Variables;

pub struct Facts {
    pub(crate) identity: Identity,
    pub(crate) backend: Arc<Backend>,
    pub(super) backends: Arc<Backends>,
    warehouse: Held<Arc<Warehouse>>,
    /// Sees more than others: its own tables, and what its transaction has changed.
    session: OnceLock<Weakly<Session>>,
    listing: Mutex<Arc<Listing>>,
    grants: Mutex<Arc<Grants>>,
    variables: Mutex<Variables>,
}

impl Facts {
    pub(crate) fn new(
        backend: Backend,
        backends: Arc<Backends>,
        warehouse: Held<Arc<Warehouse>>,
        variables: Variables,
    ) -> Self {
        let (identity, backend) = (backend.identity.clone(), Arc::new(backend));
        let (session, listing, grants) = (OnceLock::new(), Mutex::default(), Mutex::default());
        let facts =
            Self { identity, backend, backends, warehouse, session, listing, grants, variables: Mutex::default() };
        facts.set_variables(variables);
        facts
    }

    /// Lists from now on what this session sees, which has the facts in its catalogue.
    pub(crate) fn follow(&self, session: &Held<Session>) {
        _ = self.session.set(session.downgrade());
    }

    /// What the warehouse has now.
    ///
    /// # Errors
    /// Those of the store.
    pub async fn listing(&self) -> Result<Arc<Listing>> {
        let entries = match self.session.get().and_then(Weakly::upgrade) {
            Some(session) => apart::entries_of(session).await?,
            None => apart::entries(&self.warehouse).await?,
        };
        let grants = apart::grants(&self.warehouse).await?;
        *self.grants.lock() = grants;
        let last = self.last_listing();
        if last.is_of(&entries) {
            return Ok(last);
        }
        let listing = Arc::new(Listing::of(entries));
        *self.listing.lock() = listing.clone();
        Ok(listing)
    }

    /// What the warehouse had when it was last asked, which each statement does that reads the catalogue or calls its functions.
    pub(crate) fn last_listing(&self) -> Arc<Listing> {
        self.listing.lock().clone()
    }

    /// The bytes of the data files of a relation; `None` for a temporary table, and for one that the client cannot read.
    ///
    /// # Errors
    /// Why the statement was interrupted, and passing faults of the store.
    pub(super) async fn bytes(&self, relation: &Relation<'_>) -> std::result::Result<Option<u64>, Problem> {
        if relation.entry.kind == EntryKind::View || relation.is_temporary() {
            return Ok((!relation.is_temporary()).then_some(0));
        }
        let read = async {
            let found = apart::table(&self.warehouse, relation.entry.name.clone(), self.user(None)).await?;
            let Some(table) = found else { return Ok::<_, EngineError>(None) };
            Ok(Some(apart::files(&table).await?.iter().fold(0_u64, |bytes, file| bytes.saturating_add(file.size))))
        };
        match self.backend.interrupts.unless(read).await? {
            Err(error) if error.is_transient() => Err(error.into()),
            bytes => Ok(bytes.ok().flatten()),
        }
    }

    /// Who may do what, as of the same time.
    pub fn grants(&self) -> Arc<Grants> {
        self.grants.lock().clone()
    }

    /// Whether the client may do this, or the user of another name.
    pub fn allows(&self, name: Option<&str>, right: Right, scope: &Scope) -> bool {
        self.grants().holds(&self.user(name), right, scope)
    }

    /// Whether the client, or the user of another name, may read this column by a right of its own; without one, any column.
    pub(super) fn allows_column(&self, name: Option<&str>, table: &TableName, column: Option<&str>) -> bool {
        let granted = self.grants().restriction(&self.user(name), table).ok().flatten().and_then(|left| left.columns);
        granted.is_some_and(|granted| column.is_none_or(|column| granted.contains(&column.to_lowercase())))
    }

    /// Whether the client sees and may end the statements of a connection. In a role it is no administrator.
    pub(crate) fn controls(&self, other: &Backend) -> bool {
        self.backend.controls(other)
            && (self.user(None) == self.backend.user || other.identity.user == self.identity.user)
    }

    fn user(&self, name: Option<&str>) -> User {
        match name {
            Some(name) if name != self.identity.user => User::Named(name.to_owned()),
            None if let Some(role) = self.variables.lock().role().filter(|role| *role != self.identity.user) => {
                User::Named(role)
            }
            _ => self.backend.user.clone(),
        }
    }

    pub fn variables(&self) -> Variables {
        self.variables.lock().clone()
    }

    pub(crate) const fn warehouse(&self) -> &Held<Arc<Warehouse>> {
        &self.warehouse
    }

    pub(crate) fn set_variables(&self, variables: Variables) {
        self.backend.set_application(variables.show("application_name").map(|(_, name)| name).unwrap_or_default());
        *self.variables.lock() = variables;
    }

    /// The schemas of the search path that there are.
    pub fn path(&self) -> Vec<String> {
        let listing = self.last_listing();
        let path = self.variables().search_path();
        path.into_iter().filter(|schema| schema == PUBLIC || listing.schema_id(schema).is_some()).collect()
    }
}

impl fmt::Debug for Facts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Facts").field("identity", &self.identity).finish_non_exhaustive()
    }
}
