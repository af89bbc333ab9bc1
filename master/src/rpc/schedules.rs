//! Schedules: registered and changed on request. Edge; what a change does is decided in `lake_master_core::decide`.

use lake_master_core::decide::change;
use lake_master_core::schedule::{shown, unknown};
use lake_master_core::{ApplicationKind, Command, DeployMode, Plan, Submission, When, pools};
use lake_proto::host::now_ms;
use lake_proto::{Fault, v1};
use tonic::Request;

use super::submissions::submission;
use super::{Service, invalid};
use crate::security::Admitted;

impl Service {
    /// Has the masters run a job by themselves.
    pub(super) async fn register(&self, request: Request<v1::PutScheduleRequest>) -> Result<v1::ScheduleStatus, Fault> {
        let submitter = Admitted::submitter(&request);
        let (_, extensions, request) = request.into_parts();
        let v1::PutScheduleRequest { job, cron, after, time_zone, skips_missed, fresh_by, changed } = request;
        let mut job = job.ok_or_else(|| invalid("the schedule has no job".to_owned()))?;
        let program = job.program.take();
        let job = submission(job, self.master.queue)?;
        if job.options.deploy_mode != DeployMode::Cluster || job.options.kind != ApplicationKind::Job {
            return Err(invalid("only jobs in cluster mode have a schedule".to_owned()));
        }
        let name = job.options.job_name.clone();
        Admitted::is_about(&extensions, &format!("schedule {name}"));
        let plan = Plan {
            job: Submission { submitter, bound: None, traceparent: String::new(), ..job },
            when: When::of(cron, fresh_by, changed, after),
            time_zone: if time_zone.is_empty() { "UTC".to_owned() } else { time_zone },
            skips_missed,
        };
        let next_ms = plan.next_tick(now_ms())?;
        self.master.raft.check_leader()?;
        self.check_places(&plan.job).await?;
        self.master.raft.read(|state| pools::check(state, &self.master.pools, &plan.job))?;
        Box::pin(self.accept_program(&plan.job, program)).await?;
        self.master.raft.propose(Command::PutSchedule { plan, next_ms }).await?;
        self.master.raft.read(|state| state.schedule(&name).map(shown)).ok_or_else(|| unknown(&name))
    }

    /// Pauses, resumes, runs or removes a schedule.
    pub(super) async fn change(
        &self,
        request: Request<v1::ChangeScheduleRequest>,
    ) -> Result<v1::ScheduleStatus, Fault> {
        let (_, extensions, v1::ChangeScheduleRequest { job_name, verb }) = request.into_parts();
        self.current().await?;
        let schedule = || self.master.raft.read(|state| state.schedule(&job_name).map(shown));
        let before = schedule().ok_or_else(|| unknown(&job_name))?;
        self.master.security.check_schedule(&extensions, &job_name)?;
        let command = self.master.raft.read(|state| change(state, &job_name, &verb, now_ms()))?;
        self.master.raft.propose(command).await?;
        Ok(schedule().unwrap_or(before))
    }
}
