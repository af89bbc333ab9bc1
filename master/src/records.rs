//! Records of all applications that this master knows: running ones, ended ones, and older ones from the history. Edge:
//! it collects the parts from state, scheduler and history, and `lake_record` puts them together.

use std::collections::BTreeSet;
use std::sync::Arc;

use lake_master_core::view::{self, ApplicationView, OpenPage};
use lake_master_core::{Application, Launch, State};
use lake_proto::host::now_ms;
use lake_proto::{AppId, v1};
use lake_record::{ApplicationRecord, ApplicationSummary, DriverAttempt, Origin, Pipeline, QueryRecord, StepSources};

use crate::history::{Ended, History};
use crate::leadership::Leadership;
use crate::master::Master;

pub(crate) use lake_record::history::SummaryFilter;

/// Applications that are looked at before commands get their turn again.
const LOOKED_AT_ONCE: usize = 2_000;

/// Everything that this master can tell of applications.
impl Master {
    /// One application by application, driver or submission id: live, kept, or from history.
    pub(crate) async fn record(&self, id: &str) -> Option<Arc<ApplicationRecord>> {
        let found = self.raft.read(|state| state.find(id).map(|found| (found.id.clone(), view::is_over(found))));
        match found {
            None => self.history.record(id).await,
            Some((app, true)) => match self.history.record(app.as_str()).await {
                Some(record) => Some(record),
                None => of_state(self, &app).map(Arc::new),
            },
            Some((app, false)) => self.live_record(&app).await,
        }
    }

    async fn live_record(&self, app: &AppId) -> Option<Arc<ApplicationRecord>> {
        if let Some(record) = self.fresh.get(app) {
            return Some(record);
        }
        let leadership = self.leadership();
        let queries = leadership.scheduler.queries(app.clone()).await;
        let record = Arc::new(assembled(self, &leadership, app, queries)?);
        self.fresh.put(app.clone(), Arc::clone(&record));
        Some(record)
    }

    /// Newest first, of all: those not over, then ended ones from state and history. Never with queries.
    pub(crate) async fn summaries(
        &self,
        filter: &SummaryFilter,
        offset: usize,
        limit: usize,
    ) -> (Vec<ApplicationSummary>, usize) {
        let mut open = OpenPage::new(offset, limit);
        let is_wanted = |application: &Application| takes(filter, application);
        while self.raft.read(|state| open.look(state, is_wanted, LOOKED_AT_ONCE)) {}
        let mut page = Vec::new();
        for view in self.raft.read(|state| self.with_pools(state, open.found)) {
            let launches = self.launches(&view.summary.app_id);
            page.push(summary(view.summary, &launches));
        }
        let ended = self.ended(|summary| {
            let ids = [&summary.app_id, &summary.driver_id, &summary.submission_id].map(String::as_str);
            filter.takes(&summary.state, &summary.name, ids, summary.submitted_at_ms)
        });
        let (skipped, room) = (offset.saturating_sub(open.count), limit.saturating_sub(page.len()));
        page.extend(ended.iter().skip(skipped).take(room).map(|(summary, _)| summary.as_ref().clone()));
        (page, open.count + ended.len())
    }

    /// Steps of ended and running applications in production, newest application first, for pages of tables and lineage.
    pub(crate) async fn steps(&self) -> Vec<Ended> {
        let leadership = self.leadership();
        let begun = |state: &State| -> Vec<AppId> {
            let waiting = state.waiting().filter(|application| application.attempt > 0);
            state.running().rev().chain(waiting).map(|application| application.id.clone()).collect()
        };
        let mut steps = Vec::new();
        for app in self.raft.read(begun) {
            if let Some(record) = assembled(self, &leadership, &app, Vec::new()) {
                steps.push((Arc::new(record.summary), record.steps.into()));
            }
        }
        steps.extend(self.ended(|_| true));
        steps.retain(|(run, _)| !run.is_on_branch());
        steps
    }

    /// The last `most` runs of a job that were submitted before `before_ms`: those that have not ended, the newest first,
    /// then the others, the last one that ended first.
    pub(crate) async fn runs_of(&self, job: &str, before_ms: u64, most: usize) -> Vec<Ended> {
        let open: Vec<AppId> = self.raft.read(|state| {
            let earlier = state.runs_of(job).filter(|application| application.submitted_at_ms < before_ms);
            earlier.take(most).map(|application| application.id.clone()).collect()
        });
        let mut runs: Vec<Ended> = Vec::new();
        for app in open {
            // One that has ended meanwhile is among the others.
            if let Some(record) = self.record(app.as_str()).await.filter(|record| !record.summary.is_over()) {
                runs.push((Arc::new(record.summary.clone()), record.steps.clone().into()));
            }
        }
        let mut ended = self.with_kept(
            |application| application.options.job_name == job && application.submitted_at_ms < before_ms,
            |history| history.runs_of(job, before_ms, most),
        );
        ended.sort_by(|(one, _), (other, _)| place(other).cmp(&place(one)));
        runs.extend(ended);
        runs.truncate(most);
        runs
    }

    /// The last `most` runs of each job that have ended, and all that have failed since then, in no order.
    pub(crate) fn lately(&self, most: usize, since_ms: u64) -> Vec<Ended> {
        self.with_kept(|_| true, |history| history.lately(most, since_ms))
    }

    /// The applications that have ended and are `wanted`, the last one first: from the history, and those that are kept
    /// and are not there.
    fn ended(&self, wanted: impl Fn(&ApplicationSummary) -> bool) -> Vec<Ended> {
        let mut ended = self.with_kept(|_| true, History::ended);
        ended.retain(|(summary, _)| wanted(summary));
        // Mostly they are in order.
        ended.sort_by(|(one, _), (other, _)| place(other).cmp(&place(one)));
        ended
    }

    /// What the history gives, and the applications that have ended, are kept, and are not there.
    fn with_kept(
        &self,
        is_wanted: impl Fn(&Application) -> bool,
        look: impl FnOnce(&History) -> Vec<Ended>,
    ) -> Vec<Ended> {
        // First, so that one that goes into the history meanwhile is found twice, and never missed.
        let kept = self.kept(is_wanted);
        let mut ended = look(&self.history);
        let known: BTreeSet<String> = ended.iter().map(|(summary, _)| summary.app_id.clone()).collect();
        ended.extend(kept.into_iter().filter(|(summary, _)| !known.contains(&summary.app_id)));
        ended
    }

    fn kept(&self, is_wanted: impl Fn(&Application) -> bool) -> Vec<Ended> {
        let kept: Vec<AppId> = self.raft.read(|state| {
            let wanted = state.latest_ended().filter(|application| is_wanted(application));
            wanted.map(|application| application.id.clone()).collect()
        });
        let records = kept.iter().filter(|app| !self.history.shows(app)).filter_map(|app| of_state(self, app));
        records.map(|record| (Arc::new(record.summary), record.steps.into())).collect()
    }

    fn launches(&self, app: &str) -> Vec<Launch> {
        let app = app.parse::<AppId>();
        app.map(|app| self.raft.read(|state| view::launches(state, &app))).unwrap_or_default()
    }
}

/// Where an ended application stands among others.
fn place(summary: &ApplicationSummary) -> (u64, &str) {
    (summary.ended_at_ms, &summary.app_id)
}

/// Keeps what an application has submitted for its record. The state drops that when the application ends, and the leader's loop
/// keeps it only of those that get a driver.
pub(crate) fn keep_pipeline(master: &Master, app: &AppId) {
    let leadership = master.leadership();
    // Within the look at the state, so that the application cannot end first and leave its pipeline here for ever.
    master.raft.read(|state| {
        if let Some(text) = state.application(app).and_then(|application| application.pipeline.as_deref()) {
            leadership.pipelines.remember(app, text);
        }
    });
}

/// An application has ended: its record goes into the history, and what was known of it only here is given up.
pub(crate) async fn close(master: &Master, leadership: &Leadership, app: &AppId) {
    let queries = leadership.scheduler.application_ended(app.clone()).await;
    if !master.history.has(app)
        && let Some(record) = assembled(master, leadership, app, queries)
    {
        master.history.add(app.clone(), record);
    }
    leadership.progress.ended(app);
    leadership.pipelines.forget(app);
}

/// The record of an application from the replicated state and from the reports of its driver to this master.
pub(crate) fn of_state(master: &Master, app: &AppId) -> Option<ApplicationRecord> {
    let record = assembled(master, &master.leadership(), app, Vec::new())?;
    // Its queries are not known here any more.
    let is_partial = record.summary.attempt > 0;
    Some(ApplicationRecord { is_partial, ..record })
}

/// Every launch of an application's driver that is remembered.
pub(crate) fn attempts(master: &Master, app: &AppId) -> Vec<DriverAttempt> {
    let launches = master.raft.read(|state| view::launches(state, app));
    launches.into_iter().map(DriverAttempt::from).collect()
}

/// What the replicated state has of an application.
struct Seen {
    view: ApplicationView,
    launches: Vec<Launch>,
    pipeline: Option<String>,
}

fn assembled(
    master: &Master,
    leadership: &Leadership,
    app: &AppId,
    queries: Vec<Arc<QueryRecord>>,
) -> Option<ApplicationRecord> {
    let known = leadership.pipelines.get(app);
    let Seen { view, launches, pipeline } = master.raft.read(|state| {
        let application = state.application(app).filter(|_| known.is_none());
        let pipeline = application.and_then(|application| application.pipeline.clone());
        Some(Seen {
            view: master.with_pool(state, view::application(state, app)?),
            launches: view::launches(state, app),
            pipeline,
        })
    })?;
    let written = leadership.pipelines.written(app).or_else(|| pipeline.as_deref().and_then(lake_record::written_in));
    let pipeline = known.or_else(|| pipeline.and_then(|text| Pipeline::from_json(text.as_bytes()).ok()).map(Arc::new));
    let mut dates = pipeline.as_ref().map(|pipeline| pipeline.params.clone()).unwrap_or_default();
    dates.retain(|_, value| value.parse::<chrono::NaiveDate>().is_ok());
    let summary = ApplicationSummary { dates, ..summary(view.summary, &launches) };
    let recorded: Vec<v1::StepRecord> = view.steps.into_iter().map(Into::into).collect();
    let progress = leadership.progress.steps(app);
    let sources = StepSources { pipeline: pipeline.as_deref(), recorded: &recorded, progress: &progress };
    let steps = if summary.is_over() {
        sources.steps_at_the_end(summary.failure.as_ref(), summary.ended_at_ms)
    } else {
        sources.steps()
    };
    let violating = sources.violating();
    let (program, streams) = leadership.progress.activity(app);
    let mut record = ApplicationRecord {
        summary,
        origin: Origin::Live,
        is_partial: leadership.has_inherited(app),
        pipeline: pipeline.map(Arc::unwrap_or_clone),
        speculates_by_default: true,
        attempts: launches.into_iter().map(DriverAttempt::from).collect(),
        steps,
        queries: queries.into_iter().map(Arc::unwrap_or_clone).collect(),
        violating,
        written,
        program,
        streams,
    };
    record.time_steps(now_ms());
    Some(record)
}

fn takes(filter: &SummaryFilter, application: &Application) -> bool {
    let ids = [application.id.as_str(), application.driver.as_str(), application.submission.as_str()];
    filter.takes(&application.phase.state(), &application.options.name, ids, application.submitted_at_ms)
}

/// An application that runs again also says why its last launch ended.
fn summary(summary: ApplicationSummary, launches: &[Launch]) -> ApplicationSummary {
    let last = launches.iter().rev().find(|launch| launch.ended_at_ms.is_some()).filter(|_| !summary.is_over());
    let failure = summary.failure.or_else(|| last.and_then(|launch| launch.fault.clone()));
    ApplicationSummary { failure, ..summary }
}
