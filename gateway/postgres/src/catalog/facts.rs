//! What a connection knows of itself and of the warehouse. Edge: asks the warehouse.

use std::fmt;
use std::sync::{Arc, OnceLock};

use lake_engine_base::Result;
use lake_engine_warehouse::{Grants, Right, Scope, Session, User, Warehouse};
use lake_gateway_base::apart;
use lake_gateway_base::held::{Held, Weakly};
use lake_gateway_base::schemas::PUBLIC;
use parking_lot::Mutex;

use super::listing::Listing;
use crate::variables::Variables;

/// Who is connected.
#[derive(Debug, Clone)]
pub struct Identity {
    pub user: String,
    /// Every name means the one warehouse.
    pub(crate) database: String,
    pub(crate) process: i32,
}

pub struct Facts {
    pub(crate) identity: Identity,
    warehouse: Held<Arc<Warehouse>>,
    /// Sees more than others: its own tables, and what its transaction has changed.
    session: OnceLock<Weakly<Session>>,
    listing: Mutex<Arc<Listing>>,
    grants: Mutex<Arc<Grants>>,
    variables: Mutex<Variables>,
}

impl Facts {
    pub fn new(identity: Identity, warehouse: Held<Arc<Warehouse>>, variables: Variables) -> Self {
        let (session, listing, grants) = (OnceLock::new(), Mutex::default(), Mutex::default());
        Self { identity, warehouse, session, listing, grants, variables: Mutex::new(variables) }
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

    /// Who may do what, as of the same time.
    pub(crate) fn grants(&self) -> Arc<Grants> {
        self.grants.lock().clone()
    }

    /// Whether the client may do this, or the user of another name.
    pub fn allows(&self, name: Option<&str>, right: Right, scope: &Scope) -> bool {
        let user = match (name, self.session.get().and_then(Weakly::upgrade)) {
            (Some(name), _) if name != self.identity.user => User::Named(name.to_owned()),
            (_, Some(session)) => session.user().clone(),
            (_, None) => User::Unknown,
        };
        self.grants().allows(&user, right, scope)
    }

    pub fn variables(&self) -> Variables {
        self.variables.lock().clone()
    }

    pub(crate) fn set_variables(&self, variables: Variables) {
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
