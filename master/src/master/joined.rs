//! The warehouse whose grants the runs of the cluster obey, once an administrator has joined it. Edge: its catalogue and its audit.
//!
//! The masters make rights to folders of the grants, which drivers and workers check for each file. `catalog` reads them, and `preview` says what joining
//! would change.

mod catalog;
mod preview;

use std::sync::Arc;

use lake_engine_activity::Caller;
use lake_engine_activity::audit::{Event, Kind};
use lake_engine_tables::catalog::{Edit, Groups, User};
use lake_job::{Pipeline, Read};
use lake_master_core::security::Owner;
use lake_proto::places::Places;
use lake_proto::{Fault, v1};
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

    /// Has a run in the audit that begins, or is refused. `application` is empty then.
    pub(crate) async fn record_run(
        &self,
        submitter: Option<&str>,
        application: &str,
        job: &Pipeline,
        fault: Option<&Fault>,
    ) {
        self.open_audit().await;
        let mut tables: Vec<String> = job.steps().flat_map(|step| &step.reads).filter_map(read_table).collect();
        tables.sort_unstable();
        tables.dedup();
        let statement = Some(format!("{} {application}", job.name).trim_end().to_owned());
        let event =
            Event { statement, tables, branch: job.branch.as_ref().map(ToString::to_string), ..Event::new(Kind::Run) };
        self.add_to_audit(submitter, event.with_fault(fault));
    }

    /// The same for a step that has ended.
    pub(crate) fn record_step(&self, submitter: Option<&str>, run: String, step: &v1::StepRecord) {
        let (target, rows, duration_ms) = (Some(step.table.clone()), Some(step.rows_out), Some(step.elapsed_ms));
        self.add_to_audit(
            submitter,
            Event { statement: Some(run), target, rows, duration_ms, ..Event::new(Kind::Step) },
        );
    }

    /// Events are recorded from now on, if the warehouse has an audit.
    pub(crate) async fn open_audit(&self) {
        if let Ok(Some(catalog)) = self.catalog() {
            catalog.open_audit(self).await;
        }
    }

    fn add_to_audit(&self, submitter: Option<&str>, event: Event) {
        let catalog = self.catalog().ok().flatten();
        if let Some(audit) = catalog.as_ref().and_then(|catalog| catalog.audit()) {
            let owner = self.raft.read(|state| state.security().owner(submitter));
            audit
                .record(Event { caller: Some(Arc::new(Caller::new(user(&owner), &owner.name, None, "job"))), ..event });
        }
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

fn read_table(read: &Read) -> Option<String> {
    if let Read::External(name) = read { Some(name.to_string()) } else { None }
}
