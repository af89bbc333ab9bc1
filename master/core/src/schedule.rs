//! Schedules: jobs that the masters run by themselves. Pure.
//!
//! The leader decides when one is due. The tick is in its command, and a tick that is over does nothing: so each has one
//! run, whatever master dies. Never here: the calendar (`crate::clock`), how the state changes (`crate::apply`).

use std::collections::{BTreeMap, BTreeSet};

use lake_proto::ids::InvalidId;
use lake_proto::schedule::{daily, on_day};
use lake_proto::{AppId, ErrorClass, Fault, v1};
use serde::{Deserialize, Serialize};

use crate::application::{Application, Phase};
use crate::clock::Clock;
use crate::command::{Command, Plan, Submission, When};
use crate::date;

/// Schedules that a cluster may have.
pub const MAX_SCHEDULES: usize = 1_000;
/// Their pipelines together: they are in memory and in every snapshot of the state.
pub const MAX_SCHEDULED_BYTES: usize = 64 << 20;
/// Ticks that are shown.
const SHOWN_TICKS: usize = 3;
/// A tick is as late as this when a master has died, and is not missed.
const LATE_MS: u64 = 60_000;
const DAY_MS: u64 = 86_400_000;
/// Past runs by which it is known how long the next one takes.
const MOST_TIMES: usize = 10;
/// A run whose tables are to be fresh in time begins this early when none has ended before.
const FIRST_LEAD_MS: u64 = 3_600_000;
/// When a run is not over so long before that time, it is likely to be late.
const SPARE_MS: u64 = 600_000;
/// Runs of a job that may have led to its next one. Jobs that fill each other's tables would start each other for ever.
const MOST_ROUNDS: u32 = 3;

/// Jobs whose runs have led to another one, and how many of each.
pub type Causes = BTreeMap<String, u32>;

/// A plan, and how far it is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schedule {
    /// What people have registered.
    pub plan: Plan,
    /// Log index of its last change or tick: a tick that was decided before does nothing.
    pub turn: u64,
    /// The next tick; `None` when it runs after other jobs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_ms: Option<u64>,
    /// Of the jobs that it runs after, those that have finished since its last run; of the tables, those that have changed.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub finished: BTreeSet<String>,
    /// It does not run until it is resumed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_paused: bool,
    /// The run that it started last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last: Option<AppId>,
    /// How long the last runs took that have succeeded, from their submission on; empty but with [`When::FreshBy`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub took_ms: Vec<u64>,
    /// What has led to [`Self::finished`].
    #[serde(default, skip_serializing_if = "Causes::is_empty")]
    pub causes: Causes,
    /// What has led to the run that it started last.
    #[serde(default, skip_serializing_if = "Causes::is_empty")]
    pub last_causes: Causes,
}

/// What has led to the changes of a run that has ended, itself included. `own` is the schedule of its job.
pub(crate) fn causes(own: Option<&Schedule>, run: &Application) -> Causes {
    let own = own.filter(|schedule| schedule.last.as_ref() == Some(&run.id));
    let mut causes = own.map(|schedule| schedule.last_causes.clone()).unwrap_or_default();
    *causes.entry(run.options.job_name.clone()).or_default() += 1;
    causes
}

impl When {
    /// What is not empty: the ticks of a line, a time of day, changes of these tables, or the ends of these jobs.
    pub fn of(cron: String, fresh_by: String, changed: Vec<String>, after: Vec<String>) -> Self {
        if !cron.is_empty() {
            Self::Cron(cron)
        } else if !fresh_by.is_empty() {
            Self::FreshBy(fresh_by)
        } else if !changed.is_empty() {
            Self::Changed(changed.into_iter().collect())
        } else {
            Self::After(after.into_iter().collect())
        }
    }
}

impl Plan {
    /// The name of the job, which has one schedule at most.
    pub fn job_name(&self) -> &str {
        &self.job.options.job_name
    }

    /// Its first tick after this time; `None` when it runs after other jobs. With [`When::FreshBy`] the tick is that time, and
    /// the run begins before it.
    ///
    /// # Errors
    /// `invalid-job/schedule` when there is no such time zone, or the line has no tick.
    pub fn next_tick(&self, after_ms: u64) -> Result<Option<u64>, Fault> {
        let refused = |message: String| Fault::new(ErrorClass::InvalidJob, "schedule", message);
        let clock = self.clock().map_err(refused)?;
        match &self.when {
            When::Cron(line) | When::FreshBy(line) => match clock.next(after_ms) {
                Some(next_ms) => Ok(Some(next_ms)),
                None => Err(refused(format!("'{line}' has no tick in the next years"))),
            },
            When::After(jobs) if jobs.is_empty() => {
                let message = "the schedule does not say when the job runs: expected cron, fresh_by, when or after";
                Err(refused(message.to_owned()))
            }
            When::After(_) | When::Changed(_) => Ok(None),
        }
    }

    pub(crate) fn clock(&self) -> Result<Clock, String> {
        match &self.when {
            When::Cron(line) => Clock::of(line, &self.time_zone),
            When::FreshBy(time) => Clock::of(&daily(time)?, &self.time_zone),
            When::After(_) | When::Changed(_) => Clock::of("@daily", &self.time_zone),
        }
    }
}

impl Schedule {
    /// Whether all jobs have finished that it runs after, or a table has changed.
    pub(crate) fn is_ready(&self) -> bool {
        match &self.plan.when {
            When::After(jobs) => !jobs.is_empty() && jobs.is_subset(&self.finished),
            When::Changed(_) => !self.finished.is_empty(),
            When::Cron(_) | When::FreshBy(_) => false,
        }
    }

    /// Takes note of a run that has ended, of its own job or of another one, and of what has led to it. Returns whether this was
    /// left out, because runs of its own job have led to it too often.
    pub(crate) fn follow(&mut self, run: &Application, causes: &Causes) -> bool {
        let (job, own) = (&run.options.job_name, self.plan.job_name());
        // A value of a backfill that was done before has started no program.
        if run.runs_program() && run.steps.values().any(|step| step.outcome == lake_proto::StepState::Skipped) {
            return false;
        }
        let ended_ms = if let Phase::Finished(ended) = &run.phase { Some(ended.at_ms) } else { None };
        let news: Vec<String> = match (&self.plan.when, ended_ms) {
            (When::After(jobs), Some(_)) => {
                Vec::from_iter(jobs.get(run.options.alias.as_ref().unwrap_or(job)).cloned())
            }
            (When::FreshBy(_), Some(ended_ms)) if own == job => {
                self.took_ms.push(ended_ms.saturating_sub(run.submitted_at_ms));
                let surplus = self.took_ms.len().saturating_sub(MOST_TIMES);
                self.took_ms.drain(..surplus);
                Vec::new()
            }
            // Also a run that has failed may have changed some.
            (When::Changed(tables), _) if own != job && !lake_proto::app_name::is_on_branch(job) => {
                let written = run.steps.values().filter(|step| step.has_changed_rows());
                written.map(|step| &step.table).filter(|table| tables.contains(*table)).cloned().collect()
            }
            _ => Vec::new(),
        };
        if news.is_empty() {
            return false;
        }
        if causes.get(own).is_some_and(|runs| *runs >= MOST_ROUNDS) {
            return true;
        }
        if self.finished.is_empty() {
            self.causes.clone_from(causes);
        } else {
            // Of several changes, the one counts that fewer runs have led to.
            self.causes.retain(|job, runs| {
                let others = causes.get(job).copied().unwrap_or_default();
                *runs = others.min(*runs);
                *runs > 0
            });
        }
        self.finished.extend(news);
        false
    }

    /// How long before its tick a run begins: by the longest of the last runs, and a quarter more.
    fn lead_ms(&self) -> u64 {
        match (&self.plan.when, self.took_ms.iter().max()) {
            (When::FreshBy(_), Some(longest_ms)) => (longest_ms + longest_ms / 4).saturating_add(SPARE_MS),
            (When::FreshBy(_), None) => FIRST_LEAD_MS,
            _ => 0,
        }
    }

    /// When the tables of the run that is under way are to be fresh, if that is so soon that it should be over.
    pub fn pressing(&self, now_ms: u64) -> Option<u64> {
        if !matches!(self.plan.when, When::FreshBy(_)) {
            return None;
        }
        let tick_ms = self.plan.clock().ok()?.last(self.next_ms?.checked_sub(1)?)?;
        (now_ms.saturating_add(SPARE_MS) >= tick_ms).then_some(tick_ms)
    }

    /// What the leader proposes for it while no run of the job is under way. Of several ticks that were missed the last one
    /// counts.
    pub(crate) fn due(&self, now_ms: u64) -> Option<Command> {
        let until_ms = now_ms.saturating_add(self.lead_ms());
        let is_due = self.next_ms.is_some_and(|next_ms| next_ms <= until_ms) || self.is_ready();
        if self.is_paused || !is_due {
            return None;
        }
        let clock = self.plan.clock().ok()?;
        let Some(next_ms) = self.next_ms else { return Some(self.tick(Some(clock.shown(now_ms)), None)) };
        let tick_ms = clock.last(until_ms).map_or(next_ms, |last_ms| last_ms.max(next_ms));
        let is_missed = self.plan.skips_missed && now_ms.saturating_sub(tick_ms) > LATE_MS;
        Some(self.tick((!is_missed).then(|| clock.shown(tick_ms)), clock.next(until_ms)))
    }

    pub(crate) fn tick(&self, shown_ms: Option<u64>, next_ms: Option<u64>) -> Command {
        Command::Tick { job: self.plan.job_name().to_owned(), turn: self.turn, shown_ms, next_ms }
    }

    /// The run of a tick in the log entry `index`. `shown_ms` is the tick as clocks show it.
    pub(crate) fn run(&self, index: u64, shown_ms: u64) -> Result<Submission, InvalidId> {
        let (today, yesterday) = (date::day(shown_ms), date::day(shown_ms.saturating_sub(DAY_MS)));
        let job = &self.plan.job;
        Ok(Submission {
            id: format!("tick-{index}").parse()?,
            pipeline: on_day(&job.pipeline, &today, &yesterday),
            // At most one run of each schedule waits.
            bound: None,
            ..job.clone()
        })
    }
}

/// There is no schedule of this job.
pub fn unknown(job: &str) -> Fault {
    let job: String = job.chars().take(200).collect();
    let message = format!("no schedule runs a job '{job}'; lake submit --list shows them");
    Fault::new(ErrorClass::NotFound, "no-such-schedule", message)
}

/// A schedule as people are shown it.
pub fn shown(schedule: &Schedule) -> v1::ScheduleStatus {
    let plan = &schedule.plan;
    let (mut cron, mut fresh_by, mut changed, mut after) = (String::new(), String::new(), Vec::new(), Vec::new());
    match &plan.when {
        When::Cron(line) => cron.clone_from(line),
        When::FreshBy(time) => fresh_by.clone_from(time),
        When::Changed(tables) => changed.extend(tables.iter().cloned()),
        When::After(jobs) => after.extend(jobs.iter().cloned()),
    }
    let begins = |tick_ms: u64| tick_ms.saturating_sub(schedule.lead_ms());
    let next_ms = match plan.clock() {
        Ok(clock) if !schedule.is_paused => std::iter::successors(schedule.next_ms, |tick_ms| clock.next(*tick_ms))
            .take(SHOWN_TICKS)
            .map(begins)
            .collect(),
        Ok(_) | Err(_) => Vec::new(),
    };
    v1::ScheduleStatus {
        job_name: plan.job_name().to_owned(),
        cron,
        after,
        time_zone: plan.time_zone.clone(),
        skips_missed: plan.skips_missed,
        is_paused: schedule.is_paused,
        next_ms,
        last_app_id: schedule.last.as_ref().map(ToString::to_string).unwrap_or_default(),
        fresh_by,
        changed,
    }
}

#[cfg(test)]
mod tests;
