//! Whose the names of jobs are, once runs obey the grants of a warehouse. Pure.

use lake_proto::ErrorClass;

use super::{Followed, rejected};
use crate::application::ApplicationKind;
use crate::command::Submission;
use crate::event::Event;
use crate::security::{MAX_JOB_OWNERS, Owner};
use crate::state::State;

/// Jobs that have a schedule go to the names that have registered it.
pub(super) fn join(state: &mut State, warehouse: Option<String>) -> Vec<Event> {
    let name = warehouse.clone().unwrap_or_default();
    state.security.warehouse = warehouse;
    if state.security.warehouse.is_none() {
        state.security.job_owners.clear();
    }
    let scheduled: Vec<Submission> = state.schedules().map(|schedule| schedule.plan.job.clone()).collect();
    for job in &scheduled {
        claim(state, job);
    }
    vec![Event::GrantChanged { name }]
}

pub(super) fn transfer(state: &mut State, job: String, owner: String) -> Followed {
    let security = &mut state.security;
    let has_room = security.job_owners.len() < MAX_JOB_OWNERS || security.job_owners.contains_key(&job);
    if security.warehouse.is_none() || !has_room {
        let message =
            format!("job '{job}' can have no owner: up to {MAX_JOB_OWNERS} jobs have one, after 'token join-grants'");
        return Err(rejected(ErrorClass::NotFound, "no-job-owner", message));
    }
    security.job_owners.insert(job, owner.clone());
    Ok(vec![Event::GrantChanged { name: owner }])
}

/// Refuses a run under the name of another owner's job: it would join that job's queue and history.
pub(super) fn check(state: &State, submission: &Submission) -> Result<(), Event> {
    let job = &submission.options.job_name;
    let owner = other_owner(state, job, submission.submitter.as_deref());
    let Some(owner) = owner.filter(|_| submission.options.kind == ApplicationKind::Job) else { return Ok(()) };
    let message = format!(
        "job '{job}' belongs to {owner}: give yours another name, or ask an administrator for 'token transfer-job'"
    );
    Err(rejected(ErrorClass::Denied, "not-owner", message))
}

/// The owner of a job, unless the token may use its name.
pub(super) fn other_owner<'a>(state: &'a State, job: &str, submitter: Option<&str>) -> Option<&'a String> {
    let Owner { name, is_administrator } = state.security.owner(submitter);
    state.security.job_owners.get(job).filter(|owner| **owner != name && !is_administrator)
}

/// The first token with a name that submits a job makes it its own.
pub(super) fn claim(state: &mut State, submission: &Submission) {
    let security = &mut state.security;
    let name = security.owner(submission.submitter.as_deref()).name;
    let has_room = security.job_owners.len() < MAX_JOB_OWNERS;
    if security.warehouse.is_some() && submission.options.kind == ApplicationKind::Job && !name.is_empty() && has_room {
        security.job_owners.entry(submission.options.job_name.clone()).or_insert(name);
    }
}
