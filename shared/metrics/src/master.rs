//! Every metric of a master, and its page. Pure.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use lake_proto::pools::Usage;
use lake_proto::{ApplicationState, Role, WorkerState, v1};

use crate::declared::metrics;
use crate::moves::{LAST_STATES, Moves};
use crate::page::Page;
use crate::steps::{MOST_JOBS, OTHER, StepTotals};
use crate::tally::{STEP_OUTCOMES, Tally};

metrics! {
    UPTIME = Gauge "lake_master_uptime_seconds" [] "Time since this master started";
    IS_LEADER = Gauge "lake_master_is_leader" [] "1 when this master leads";
    ROLE = Gauge "lake_master_role" ["role"] "1 for the role of this master: leader, follower, or no_quorum when it knows no leader";
    TERM = Gauge "lake_master_raft_term" [] "Raft term";
    COMMITTED = Gauge "lake_master_raft_commit_index" [] "Index of the last log entry that is on the disks of a majority, as known here";
    APPLIED = Gauge "lake_master_raft_applied_index" [] "Index of the last log entry that was applied here";
    LEADER_CHANGES = Counter "lake_master_raft_leader_changes_total" [] "Times another master led than before, or none, as seen here";
    VOTERS = Gauge "lake_master_raft_voters" [] "Masters whose vote counts";
    MEMBER_LAG = Gauge "lake_master_raft_member_lag_entries" ["member"] "Log entries that a master lacks; reported by the leader";
    MEMBER_ACTIVE = Gauge "lake_master_raft_member_active" ["member"] "1 when the leader has heard a master lately; reported by the leader";
    PROPOSALS = Histogram "lake_master_raft_proposal_seconds" [] "From the proposal of a command on this master until it was applied";
    SNAPSHOT_BYTES = Gauge "lake_master_raft_snapshot_bytes" [] "Size of the last snapshot of the state that this master wrote; 0 = none since it started";
    SNAPSHOTS = Counter "lake_master_raft_snapshots_total" [] "Snapshots of the state that this master wrote";

    APPLICATIONS = Gauge "lake_master_applications" ["state"] "Applications that the masters keep, by state";
    QUEUED = Gauge "lake_master_queued_applications" [] "Applications that wait for a driver";
    MAX_QUEUED = Gauge "lake_master_max_queued_applications" [] "Applications that may wait before more are refused";
    POOL_RUNNING = Gauge "lake_master_pool_running_applications" ["pool"] "Runs of a pool that have a driver";
    POOL_QUEUED = Gauge "lake_master_pool_queued_applications" ["pool"] "Runs of a pool that wait for a driver";
    POOL_MEMORY = Gauge "lake_master_pool_driver_memory_bytes" ["pool"] "Memory that the drivers of a pool hold";
    POOL_CORES = Gauge "lake_master_pool_cores_used" ["pool"] "Cores that the task attempts of a pool hold";
    SUBMISSIONS = Counter "lake_master_submissions_total" [] "Submissions that were accepted; a repeat is not one more";
    ENDED = Counter "lake_master_applications_ended_total" ["state"] "Applications that ended, by their last state";
    FAILURES = Counter "lake_master_application_failures_total" ["class"] "Applications that ended without success, by class of error";
    DRIVER_LAUNCHES = Counter "lake_master_driver_launches_total" [] "Drivers that were given to a worker";
    DRIVER_RELAUNCHES = Counter "lake_master_driver_relaunches_total" ["class"] "Drivers that are started again, by class of the error that ended the last one";

    WORKERS = Gauge "lake_master_workers" ["state"] "Workers that the masters keep, by state";
    REGISTRATIONS = Counter "lake_master_worker_registrations_total" [] "Workers that registered under a new id";
    LOSSES = Counter "lake_master_worker_losses_total" [] "Workers that were given up";
    DEPARTURES = Counter "lake_master_worker_departures_total" [] "Workers that drained and left";
    EXCLUDED = Gauge "lake_master_worker_excluded" ["worker", "reason"] "1 for a worker that gets no tasks for a while: unreachable, cannot_fetch, disk, store or slow; reported by the leader";
    CORES = Gauge "lake_master_cores" [] "Cores that living workers offer";
    CORES_USED = Gauge "lake_master_cores_used" [] "Cores that task attempts hold";
    CORES_FREE = Gauge "lake_master_cores_free" [] "Cores that no task attempt holds";
    MEMORY = Gauge "lake_master_memory_bytes" [] "Memory that living workers offer";
    DRIVER_MEMORY = Gauge "lake_master_driver_memory_bytes" [] "Memory that drivers hold";
    MEMORY_FREE = Gauge "lake_master_memory_free_bytes" [] "Memory that no driver holds";

    PLAIN_CALLS = Counter "lake_master_plain_calls_total" [] "Calls of clients, workers and drivers that came without a token or certificate";

    QUERIES = Gauge "lake_master_queries" [] "Queries that run now";
    QUERIES_TOTAL = Counter "lake_master_queries_total" [] "Queries received since the start";
    QUERY_SECONDS = Histogram "lake_query_duration_seconds" ["outcome"] "From the arrival of a query to its end";
    TASKS_RUNNING = Gauge "lake_master_tasks_running" [] "Task attempts that run now";
    TASKS_WAITING = Gauge "lake_master_tasks_waiting" [] "Tasks of running queries that are neither done nor running";
    CORES_WANTED = Gauge "lake_master_cores_wanted" [] "Cores that tasks hold, or would take at once if they were free";
    TASK_SECONDS = Histogram "lake_task_duration_seconds" ["outcome"] "Time of task attempts by how they ended: done, failed, cancelled, or lost with their worker";
    TASK_FAILURES = Counter "lake_task_failures_total" ["class"] "Task attempts that failed, by class of error";

    STEPS = Counter "lake_steps_total" ["outcome"] "Steps on record by outcome";
    STEP_SECONDS = Histogram "lake_step_duration_seconds" [] "From the start of a step to its commit";
    COMMIT_SECONDS = Histogram "lake_commit_duration_seconds" [] "From the request for the permission to commit a step to its commit, conflicts and repeats included";
    STEP_INPUT_ROWS = Counter "lake_step_input_rows_total" ["job_name", "table"] "Rows of the queries of committed steps, before expectations dropped any; of many jobs some are added up as other";
    STEP_OUTPUT_ROWS = Counter "lake_step_output_rows_total" ["job_name", "table"] "Rows that committed steps wrote; of many jobs some are added up as other";
    STEP_OUTPUT_BYTES = Counter "lake_step_output_bytes_total" ["job_name", "table"] "Bytes of the files that committed steps wrote; of many jobs some are added up as other";
    STEP_OUTPUT_FILES = Counter "lake_step_output_files_total" ["job_name", "table"] "Files that committed steps wrote; of many jobs some are added up as other";
    STEP_VIOLATIONS = Counter "lake_step_violations_total" ["job_name", "table"] "Rows of committed steps that violated an expectation; of many jobs some are added up as other";
    STEP_CHANGES = Counter "lake_step_compared_rows_total" ["job_name", "table", "change"] "Rows of steps by what became of them: updated, inserted, deleted, unchanged, late, unmatched (deletes of keys that are not there) or quarantined; of many jobs some are added up as other";
    STEP_TIME = Counter "lake_step_elapsed_seconds_total" ["job_name", "table"] "Time of committed steps; of many jobs some are added up as other";
    STEP_COMMITTED = Gauge "lake_step_committed_timestamp_seconds" ["job_name", "table"] "When a step last committed to the table, in seconds since 1970; of many jobs some are taken together as other";
    JOB_LAG = Gauge "lake_job_lag_seconds" ["job_name"] "Time since a job that keeps running last had all of its inputs in its tables; reported by the leader; of many jobs the least late are taken together as other";
}

/// One master of the group, as the leader sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Member {
    /// Its number.
    pub id: u64,
    /// Its vote counts.
    pub is_voter: bool,
    /// Log entries that it lacks; `None` where this is not known.
    pub lag: Option<u64>,
    /// It was heard lately; `None` where this is not known.
    pub is_active: Option<bool>,
}

/// What a master looks like at one moment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Figures {
    /// Since it started.
    pub uptime: Duration,
    /// What it is in its group.
    pub role: Role,
    /// Raft's term.
    pub term: u64,
    /// Last log entry on the disks of a majority.
    pub committed: u64,
    /// Last log entry applied here.
    pub applied: u64,
    /// The group.
    pub members: Vec<Member>,
    /// Applications by state; states without one may be missing.
    pub applications: BTreeMap<ApplicationState, usize>,
    /// Applications that may wait.
    pub max_queued: u64,
    /// What the runs of each pool use.
    pub pools: BTreeMap<String, Usage>,
    /// Cores that task attempts hold; pools without one may be missing.
    pub cores_by_pool: BTreeMap<String, u32>,
    /// Workers by state; states without one may be missing.
    pub workers: BTreeMap<WorkerState, usize>,
    /// Address and reason of each excluded worker.
    pub excluded: Vec<(String, String)>,
    /// Cores that workers offer which take work.
    pub cores: u64,
    /// Those that task attempts hold.
    pub cores_used: u64,
    /// Memory that these workers offer.
    pub memory_bytes: u64,
    /// That which drivers hold.
    pub driver_memory_bytes: u64,
    /// Queries that run.
    pub queries: usize,
    /// Tasks of them that run.
    pub tasks_running: u64,
    /// Tasks of them that are neither done nor running.
    pub tasks_waiting: u64,
    /// Cores that tasks hold, or would take at once if they were free.
    pub cores_wanted: u64,
    /// Jobs that keep running, each with its name and how far its tables are behind its inputs. Names may repeat.
    pub lags: Vec<(String, Duration)>,
}

impl Figures {
    /// Applications that wait for a driver.
    pub(crate) fn waiting(&self) -> usize {
        self.applications.iter().filter(|(state, _)| state.is_waiting()).map(|(_, count)| count).sum()
    }
}

/// Puts a master's metrics on a page.
pub fn write(page: &mut Page, figures: &Figures, moves: &Moves, tally: &Tally) {
    write_group(page, figures, moves);
    write_applications(page, figures, moves);
    write_workers(page, figures, moves);
    write_queries(page, figures, tally);
    write_steps(page, tally);
    write_lags(page, figures);
}

fn write_group(page: &mut Page, figures: &Figures, moves: &Moves) {
    page.value(&UPTIME, figures.uptime.as_secs_f64());
    page.value(&IS_LEADER, figures.role == Role::Leader);
    let roles = [("leader", Role::Leader), ("follower", Role::Follower), ("no_quorum", Role::NoQuorum)];
    page.values(&ROLE, roles.map(|(name, role)| (name, figures.role == role)));
    page.value(&TERM, figures.term);
    page.value(&COMMITTED, figures.committed);
    page.value(&APPLIED, figures.applied);
    page.value(&LEADER_CHANGES, moves.leader_changes.get());
    page.value(&VOTERS, figures.members.iter().filter(|member| member.is_voter).count());
    let members = figures.members.iter();
    page.values(&MEMBER_LAG, members.clone().filter_map(|member| Some((member.id.to_string(), member.lag?))));
    page.values(&MEMBER_ACTIVE, members.filter_map(|member| Some((member.id.to_string(), member.is_active?))));
    page.family(&PROPOSALS).distribution(&[], &moves.proposal_seconds.get());
    page.value(&SNAPSHOT_BYTES, moves.snapshot_bytes.get());
    page.value(&SNAPSHOTS, moves.snapshots.get());
}

fn write_applications(page: &mut Page, figures: &Figures, moves: &Moves) {
    let in_state = |state: &ApplicationState| figures.applications.get(state).copied().unwrap_or_default();
    page.values(&APPLICATIONS, ApplicationState::ALL.iter().map(|state| (state.name(), in_state(state))));
    page.value(&QUEUED, figures.waiting());
    page.value(&MAX_QUEUED, figures.max_queued);
    page.values(&POOL_RUNNING, figures.pools.iter().map(|(pool, usage)| (pool, usage.running)));
    page.values(&POOL_QUEUED, figures.pools.iter().map(|(pool, usage)| (pool, usage.queued)));
    page.values(&POOL_MEMORY, figures.pools.iter().map(|(pool, usage)| (pool, usage.memory_bytes)));
    let cores = |pool: &String| figures.cores_by_pool.get(pool).copied().map_or(0, u64::from);
    page.values(&POOL_CORES, figures.pools.keys().map(|pool| (pool, cores(pool))));
    page.value(&SUBMISSIONS, moves.submissions.get());
    page.values(&ENDED, LAST_STATES.iter().zip(&moves.ended).map(|(state, counter)| (state.name(), counter.get())));
    page.values(&FAILURES, moves.failures.all());
    page.value(&DRIVER_LAUNCHES, moves.driver_launches.get());
    page.values(&DRIVER_RELAUNCHES, moves.driver_relaunches.all());
}

fn write_workers(page: &mut Page, figures: &Figures, moves: &Moves) {
    let in_state = |state: &WorkerState| figures.workers.get(state).copied().unwrap_or_default();
    page.values(&WORKERS, WorkerState::ALL.iter().map(|state| (state.name(), in_state(state))));
    page.value(&REGISTRATIONS, moves.worker_registrations.get());
    page.value(&LOSSES, moves.worker_losses.get());
    page.value(&DEPARTURES, moves.worker_departures.get());
    let mut excluded = page.family(&EXCLUDED);
    for (worker, reason) in &figures.excluded {
        excluded.value(&[worker.as_str(), reason.as_str()], 1_u64);
    }
    page.value(&CORES, figures.cores);
    page.value(&CORES_USED, figures.cores_used);
    page.value(&CORES_FREE, figures.cores.saturating_sub(figures.cores_used));
    page.value(&MEMORY, figures.memory_bytes);
    page.value(&DRIVER_MEMORY, figures.driver_memory_bytes);
    page.value(&MEMORY_FREE, figures.memory_bytes.saturating_sub(figures.driver_memory_bytes));
}

fn write_queries(page: &mut Page, figures: &Figures, tally: &Tally) {
    page.value(&PLAIN_CALLS, tally.plain_calls.get());
    page.value(&QUERIES, figures.queries);
    page.value(&QUERIES_TOTAL, tally.queries_accepted.get());
    let mut queries = page.family(&QUERY_SECONDS);
    for (outcome, distribution) in tally.queries.get() {
        queries.distribution(&[outcome], &distribution);
    }
    page.value(&TASKS_RUNNING, figures.tasks_running);
    page.value(&TASKS_WAITING, figures.tasks_waiting);
    page.value(&CORES_WANTED, figures.cores_wanted);
    let mut tasks = page.family(&TASK_SECONDS);
    for (outcome, distribution) in tally.tasks.get() {
        tasks.distribution(&[outcome], &distribution);
    }
    page.values(&TASK_FAILURES, tally.task_failures.all());
}

fn write_steps(page: &mut Page, tally: &Tally) {
    let outcomes = STEP_OUTCOMES.iter().zip(&tally.step_outcomes);
    page.values(&STEPS, outcomes.map(|(outcome, counter)| (outcome.name(), counter.get())));
    page.family(&STEP_SECONDS).distribution(&[], &tally.step_seconds.get());
    page.family(&COMMIT_SECONDS).distribution(&[], &tally.commit_seconds.get());
    let totals = tally.steps.get();
    type Sum = fn(&StepTotals) -> u64;
    let sums: [(_, Sum); 5] = [
        (&STEP_INPUT_ROWS, |total| total.sums.input_rows),
        (&STEP_OUTPUT_ROWS, |total| total.sums.output_rows),
        (&STEP_OUTPUT_BYTES, |total| total.sums.output_bytes),
        (&STEP_OUTPUT_FILES, |total| total.sums.output_files),
        (&STEP_VIOLATIONS, |total| total.sums.violations),
    ];
    for (metric, sum) in sums {
        let mut family = page.family(metric);
        for total in &totals {
            family.value(&[&total.job, &total.table], sum(total));
        }
    }
    let mut changes = page.family(&STEP_CHANGES);
    // Most tables are not merged into, and need no series for that.
    for total in totals.iter().filter(|total| total.sums.changes.iter().any(|rows| *rows > 0)) {
        for (change, rows) in v1::RowChanges::OUTCOMES.into_iter().zip(total.sums.changes) {
            changes.value(&[&total.job, &total.table, change], rows);
        }
    }
    let mut times = page.family(&STEP_TIME);
    for total in &totals {
        times.value(&[&total.job, &total.table], Duration::from_millis(total.sums.elapsed_ms).as_secs_f64());
    }
    let mut commits = page.family(&STEP_COMMITTED);
    for total in &totals {
        commits.value(&[&total.job, &total.table], Duration::from_millis(total.sums.committed_at_ms).as_secs_f64());
    }
}

/// The jobs that are furthest behind have labels of their own. Each label has the greatest lag of its jobs.
fn write_lags(page: &mut Page, figures: &Figures) {
    let mut lags: Vec<&(String, Duration)> = figures.lags.iter().collect();
    lags.sort_by_key(|(_, lag)| Reverse(*lag));
    let mut labelled: BTreeMap<&str, f64> = BTreeMap::new();
    for (job, lag) in lags {
        let has_label = labelled.len() < MOST_JOBS || labelled.contains_key(job.as_str());
        labelled.entry(if has_label { job.as_str() } else { OTHER }).or_insert(lag.as_secs_f64());
    }
    page.values(&JOB_LAG, labelled);
}
