//! Every job with its last runs, its schedule, and how fresh its tables are. What needs attention comes first. Pure.

use std::collections::BTreeMap;
use std::sync::Arc;

use lake_proto::ApplicationState;
use lake_proto::v1::ScheduleStatus;
use lake_record::{ApplicationSummary, StepRecord};

use crate::Part;
use crate::findings::{
    EARLIER, Health, Observed, StreamState, StreamStatus, TableAge, keeps_running, took_ms, usual_ms,
};
use crate::pages::application::state;
use crate::pages::frame::{Page, Place};
use crate::pages::html::Column::{Number, Text};
use crate::pages::html::{
    Cell, Html, ago, badge, count, dash, duration, element, heading, link, nowrap, optional, reason, search, span,
    table, text, tile, under,
};
use crate::pages::link::{self as to, linked_job, route};
use crate::pages::schedules::when;
use crate::pages::state::{BAD, Marked, WARN};
use crate::pages::tables::Wanted;

/// What the page shows.
#[derive(Debug, Clone, Copy)]
pub struct Jobs<'a> {
    /// The last runs of each job.
    pub observed: Observed<'a>,
    /// What follows from them.
    pub health: &'a Health,
    /// Every schedule, also of jobs that have not run yet.
    pub schedules: &'a [ScheduleStatus],
    /// Which jobs are listed.
    pub wanted: &'a Wanted,
}

#[derive(Default)]
struct Job<'a> {
    /// The newest first.
    runs: Vec<(Arc<ApplicationSummary>, Arc<[StepRecord]>)>,
    schedule: Option<&'a ScheduleStatus>,
    is_late: bool,
    /// The tables that it has written last.
    tables: Vec<&'a TableAge>,
    streams: Vec<&'a StreamStatus>,
}

/// The page.
pub fn jobs(shown: &Jobs<'_>) -> Page {
    let (all, now_ms, wanted) = (by_name(shown), shown.observed.now_ms, shown.wanted);
    let words = wanted.text.to_lowercase();
    let mut found: Vec<_> = all.iter().filter(|(name, _)| name.to_lowercase().contains(&words)).collect();
    found.sort_by_key(|(_, job)| (!job.has_failed(), !job.is_stale()));
    let Part { items: rows, total } = Part::of(found, wanted.window).map(|(name, job)| job.row(name, now_ms));
    let remark = wanted.window.remark(rows.len(), total);
    let none = if all.is_empty() { "No job has run yet. Submit one with lake submit." } else { "No job matches." };
    let turns = wanted.window.turns("Pages of the list of jobs", route::JOBS, &[("text", wanted.text.clone())], total);
    let those = |class: &str, label: &str, is_meant: fn(&Job<'_>) -> bool| {
        let number = all.values().filter(|job| is_meant(job)).count();
        tile(if number == 0 { "tile" } else { class }, &count(number), label)
    };
    let tiles = [
        tile("tile", &count(all.len()), "jobs"),
        those("tile bad", "failed last time", |job| job.has_failed()),
        those("tile warn", "late or too old", |job| job.is_stale()),
        those("tile", "running or waiting", |job| job.runs.iter().any(|(run, _)| !run.is_over())),
    ];
    let figures = element("ul", &[("class", "tiles")], &tiles);
    let list = element("section", &[("id", "list")], &[heading("Jobs", remark), table("Jobs", rows, none), turns]);
    let body = [element("h1", &[], &[text("Jobs")]), figures, search(route::JOBS, "Name", &wanted.text), list];
    Page::top("Jobs".to_owned(), Place::Jobs, body.into_iter().collect())
}

fn by_name<'a>(shown: &Jobs<'a>) -> BTreeMap<&'a str, Job<'a>> {
    let mut all: BTreeMap<&str, Job<'_>> = BTreeMap::new();
    for run in shown.observed.open.iter().chain(shown.observed.ended).filter(|(run, _)| !run.is_session()) {
        all.entry(&run.0.job_name).or_default().runs.push(run.clone());
    }
    for schedule in shown.schedules {
        all.entry(&schedule.job_name).or_default().schedule = Some(schedule);
    }
    for late in &shown.health.late {
        all.entry(&late.job_name).or_default().is_late = true;
    }
    for table in &shown.health.tables {
        all.entry(&table.job_name).or_default().tables.push(table);
    }
    for stream in shown.observed.streams {
        all.entry(&stream.job_name).or_default().streams.push(stream);
    }
    for job in all.values_mut() {
        job.runs.sort_by_key(|(run, _)| std::cmp::Reverse((run.submitted_at_ms, run.run_number)));
        job.runs.dedup_by(|(one, _), (other, _)| one.app_id == other.app_id);
        job.runs.truncate(EARLIER);
    }
    all
}

impl Job<'_> {
    fn last_ended(&self) -> Option<&ApplicationSummary> {
        self.runs.iter().map(|(run, _)| run.as_ref()).find(|run| run.is_over())
    }

    fn has_failed(&self) -> bool {
        self.last_ended().is_some_and(|run| matches!(run.state, ApplicationState::Failed | ApplicationState::Error))
    }

    fn is_stale(&self) -> bool {
        self.is_late
            || self.streams.iter().any(|stream| stream.needs_attention())
            || self.tables.iter().any(|table| table.is_too_old)
    }

    fn row(&self, name: &str, now_ms: u64) -> Vec<Cell> {
        let name = if self.runs.is_empty() { text(name) } else { linked_job(name) };
        vec![
            (Text("Job"), name),
            (Text("Last runs"), self.strip(now_ms)),
            (Text("Last run"), self.last_run(now_ms)),
            (Text("Schedule"), self.schedule(now_ms)),
            (Number("Duration"), self.duration(now_ms)),
            (Text("Freshness"), self.freshness(now_ms)),
        ]
    }

    /// The newest at the right.
    fn strip(&self, now_ms: u64) -> Html {
        let mut links = Html::default();
        for (run, _) in self.runs.iter().rev() {
            let ((colour, sign), href) = (run.state.mark(), to::application(&run.app_id));
            let hint = format!("{}, {}", run.state, ago(run.submitted_at_ms, now_ms));
            links.push(&element("a", &[("href", &href), ("class", colour), ("title", &hint)], &[text(sign)]));
        }
        if links.is_empty() { dash() } else { element("span", &[("class", "strip")], &[links]) }
    }

    fn last_run(&self, now_ms: u64) -> Html {
        let Some((run, _)) = self.runs.first() else { return span("soft", "none yet") };
        let since = link(&to::application(&run.app_id), ago(run.submitted_at_ms, now_ms));
        let mut cell = element("span", &[("class", "nowrap")], &[state(run), text(" "), since]);
        if let Some(fault) = self.last_ended().filter(|_| self.has_failed()).and_then(|run| run.failure.as_ref()) {
            cell.push(&under("small wrap", reason(fault)));
        }
        cell
    }

    fn schedule(&self, now_ms: u64) -> Html {
        let Some(schedule) = self.schedule else {
            return if self.keeps_running() { text("keeps running") } else { span("soft", "on demand") };
        };
        let next = match schedule.next_ms.first() {
            _ if schedule.is_paused => "paused".to_owned(),
            Some(next_ms) => format!("next in {}", duration(next_ms.saturating_sub(now_ms))),
            None => String::new(),
        };
        [when(schedule), under("soft small", text(next))].into_iter().collect()
    }

    fn keeps_running(&self) -> bool {
        self.streams.iter().any(|stream| stream.is_active())
            || self.runs.iter().any(|(run, steps)| !run.is_over() && keeps_running(steps))
    }

    fn duration(&self, now_ms: u64) -> Html {
        let mut cell = optional(self.runs.first(), |(run, _)| nowrap(duration(took_ms(run, now_ms))));
        if let Some(usual_ms) = usual_ms(&self.runs).filter(|_| self.runs.len() > 1 && !self.keeps_running()) {
            cell.push(&under("soft small", text(format!("usually {}", duration(usual_ms)))));
        }
        cell
    }

    /// When it has last brought all its tables up to date, with or without new rows.
    fn freshness(&self, now_ms: u64) -> Html {
        let up_to_date_ms = |(run, steps): &(Arc<ApplicationSummary>, Arc<[StepRecord]>)| {
            let caught_up_at_ms = steps.iter().filter_map(|step| Some(step.rounds.as_ref()?.caught_up_at_ms)).min();
            caught_up_at_ms
                .filter(|at_ms| *at_ms > 0)
                .or((run.state == ApplicationState::Finished).then_some(run.ended_at_ms))
        };
        let lag_ms = self.streams.iter().filter(|stream| stream.is_active()).map(|stream| stream.lag_ms).max();
        let streamed_ms = lag_ms.map(|lag_ms| now_ms.saturating_sub(lag_ms));
        let mut cell = match streamed_ms.or_else(|| self.runs.iter().filter_map(up_to_date_ms).max()) {
            Some(at_ms) => nowrap(format!("up to date {}", ago(at_ms, now_ms))),
            None if self.runs.iter().all(|(run, _)| !run.is_over()) => dash(),
            None => span("soft", "no recent success"),
        };
        if self.is_late {
            cell.push(&under("", badge("LATE", WARN)));
        }
        match self.streams.iter().map(|stream| stream.state).min() {
            Some(StreamState::Failed) => cell.push(&under("", badge("STREAM FAILED", BAD))),
            Some(StreamState::Behind) => cell.push(&under("", badge("BEHIND", WARN))),
            _ => {}
        }
        if let Some(table) = self.tables.iter().find(|table| table.is_too_old) {
            let name = link(&to::table(&table.name), &table.name);
            cell.push(&under("small", [badge("TOO OLD", WARN), text(" "), name].into_iter().collect()));
        }
        cell
    }
}
