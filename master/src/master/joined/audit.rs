//! Submissions, runs and steps in the audit of the joined warehouse. Edge.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use lake_engine_activity::Caller;
use lake_engine_activity::audit::{Event, Kind};
use lake_job::{Pipeline, Read};
use lake_master_core::{Application, ApplicationKind, Submission};
use lake_proto::{DriverId, Fault, v1};

use super::user;
use crate::master::Master;

impl Master {
    /// Records a job that was accepted as the application with this id, or refused.
    pub(crate) async fn record_submission(
        &self,
        submission: &Submission,
        address: Option<IpAddr>,
        outcome: Result<&str, &Fault>,
    ) {
        let is_recorded = self.has_joined() && submission.options.kind == ApplicationKind::Job;
        if let Some(Ok(job)) = is_recorded.then(|| Pipeline::from_json(submission.pipeline.as_bytes())) {
            let event = job_event(Kind::Submit, &job, outcome.unwrap_or_default()).with_fault(outcome.err());
            self.add_to_audit(submission.submitter.as_deref(), address, event).await;
        }
    }

    /// Records a run that begins, or is refused.
    pub(crate) async fn record_run(
        &self,
        submitter: Option<&str>,
        application: &str,
        job: &Pipeline,
        fault: Option<&Fault>,
    ) {
        self.add_to_audit(submitter, None, job_event(Kind::Run, job, application).with_fault(fault)).await;
    }

    /// Records a step that has ended, with the tables and columns that it has read.
    pub(crate) async fn record_step(
        &self,
        driver: &DriverId,
        step: &v1::StepRecord,
        tables: Vec<String>,
        columns: Vec<String>,
    ) {
        let (target, rows, duration_ms) = (Some(step.table.clone()), Some(step.rows_out), Some(step.elapsed_ms));
        self.record_for_driver(driver, Event { tables, columns, target, rows, duration_ms, ..Event::new(Kind::Step) })
            .await;
    }

    /// Records how a driver says that its run has ended.
    pub(crate) async fn record_end(&self, driver: &DriverId, fault: Option<&Fault>) {
        self.record_for_driver(driver, Event::new(Kind::End).with_fault(fault)).await;
    }

    async fn record_for_driver(&self, driver: &DriverId, event: Event) {
        let run = |app: &Application| {
            (app.options.kind == ApplicationKind::Job)
                .then(|| (app.submitter.clone(), format!("{} {}", app.options.job_name, app.id)))
        };
        if let Some((submitter, run)) = self.raft.read(|state| state.application_of(driver).and_then(run)) {
            self.add_to_audit(submitter.as_deref(), None, Event { statement: Some(run), ..event }).await;
        }
    }

    async fn add_to_audit(&self, submitter: Option<&str>, address: Option<IpAddr>, event: Event) {
        let Ok(Some(catalog)) = self.catalog() else { return };
        Box::pin(catalog.open_audit(self)).await;
        let Some(audit) = catalog.audit() else { return };
        let named = |texts: &[String]| {
            let names: BTreeSet<String> = texts.iter().map(|text| table_name(&catalog.root, text)).collect();
            Vec::from_iter(names)
        };
        let owner = self.raft.read(|state| state.security().owner(submitter));
        let caller = Some(Arc::new(Caller::new(user(&owner), &owner.name, address, "job")));
        audit.record(Event { caller, tables: named(&event.tables), columns: named(&event.columns), ..event });
    }
}

fn job_event(kind: Kind, job: &Pipeline, application: &str) -> Event {
    let read_table = |read: &Read| if let Read::External(name) = read { Some(name.to_string()) } else { None };
    let mut tables: Vec<String> = job.steps().flat_map(|step| &step.reads).filter_map(read_table).collect();
    tables.extend(job.sources.iter().map(|source| source.input.location()));
    let written = job.tables.iter().map(|table| table.name.to_string()).reduce(|all, name| format!("{all}, {name}"));
    Event {
        statement: Some(format!("{} {application}", job.name).trim_end().to_owned()),
        tables,
        target: written,
        branch: job.branch.as_ref().map(ToString::to_string),
        ..Event::new(kind)
    }
}

/// The name of the table for a URL in its folder, so that a search by name also finds reads by path. Other texts stay as they are.
fn table_name(root: &str, text: &str) -> String {
    match text.strip_prefix(root).and_then(|path| path.strip_prefix('/')).filter(|path| !path.starts_with('.')) {
        Some(path) => path.split('/').take(2).collect::<Vec<_>>().join("."),
        None => text.to_owned(),
    }
}
