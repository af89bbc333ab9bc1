//! The warehouse whose grants the runs of the cluster obey, once an administrator has joined it. Edge: its catalogue and its audit.
//!
//! The masters make rights to folders of the grants, which drivers and workers check for each file. `catalog` reads them, and `preview` says what joining
//! would change. `audit` records runs.

mod audit;
mod catalog;
mod preview;

use std::sync::Arc;

use lake_engine_tables::catalog::{Edit, Groups, User};
use lake_job::Pipeline;
use lake_master_core::security::Owner;
use lake_proto::Fault;
use lake_proto::places::Places;
use parking_lot::Mutex;

use self::catalog::Catalog;
use crate::master::Master;

/// It is opened at its first use.
#[derive(Default)]
pub(super) struct JoinedWarehouse(Mutex<Option<Arc<Catalog>>>);

impl Master {
    /// What the runs of a token may use now.
    ///
    /// # Errors
    /// When the grants cannot be read.
    pub(crate) async fn places(&self, submitter: Option<&str>) -> Result<Places, Fault> {
        let (places, owner) =
            self.raft.read(|state| (state.security().places_of(submitter), state.security().owner(submitter)));
        match self.catalog()?.filter(|_| !owner.is_administrator) {
            Some(catalog) => Ok(catalog.places(&*catalog.objects().await?, &user(&owner), places)),
            None => Ok(places),
        }
    }

    /// Refuses a job that the grants do not let its token run, and makes the tables that it will make the token's own.
    ///
    /// # Errors
    /// `denied` (code `no-right`); when the grants cannot be read.
    pub(crate) async fn admit_job(&self, submitter: Option<&str>, job: &Pipeline) -> Result<(), Fault> {
        let owner = self.raft.read(|state| state.security().owner(submitter));
        let Some(catalog) = self.catalog()? else { return Ok(()) };
        let objects = match catalog.fresh_objects().await {
            Err(_) if owner.is_administrator => return Ok(()),
            objects => objects?,
        };
        catalog.change(catalog.check_job(objects, user(&owner), job.clone()).await?).await
    }

    /// Stores the roles of one who has signed on.
    ///
    /// # Errors
    /// Those of the store.
    pub(crate) async fn set_groups(&self, user: String, groups: Groups) -> Result<(), Fault> {
        let Some(catalog) = self.catalog()? else { return Ok(()) };
        if catalog.fresh_objects().await?.grants.is_outdated_by(&user, &groups) {
            catalog.change(vec![Edit::SetGroups { user, groups }]).await?;
        }
        Ok(())
    }

    /// Tells the catalogue of a warehouse whether runs obey it.
    ///
    /// # Errors
    /// Those of the store.
    pub(crate) async fn bind_jobs(&self, root: &str, binds: bool) -> Result<(), Fault> {
        Catalog::open(self, root)?.change(vec![Edit::BindJobs(binds)]).await
    }

    /// Whether runs obey the grants of a warehouse.
    pub(crate) fn has_joined(&self) -> bool {
        self.raft.read(|state| state.security().warehouse().is_some())
    }

    fn catalog(&self) -> Result<Option<Arc<Catalog>>, Fault> {
        let root = self.raft.read(|state| state.security().warehouse().map(str::to_owned));
        let mut open = self.joined.0.lock();
        if open.as_ref().map(|catalog| &catalog.root) != root.as_ref() {
            *open = root.map(|root| Catalog::open(self, &root)).transpose()?;
        }
        Ok(open.clone())
    }
}

fn user(owner: &Owner) -> User {
    match owner {
        Owner { is_administrator: true, .. } => User::Administrator,
        Owner { name, .. } if name.is_empty() => User::Unknown,
        Owner { name, .. } => User::Named(name.clone()),
    }
}
