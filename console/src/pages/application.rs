//! One application: how it stands, its pipeline as a graph, steps, what was read and checked, what ran when. Pure.

mod again;
mod attempts;
mod course;
mod failed;
mod job;
mod layers;
mod listed;
mod pipeline;
mod program;
mod quality;
mod steps;
mod stream;
mod time;
mod waiting;

use lake_proto::quantity::{bytes, count};
use lake_record::table_history::Runs;
use lake_record::{ApplicationRecord, ApplicationSummary, Origin, StepRecord, StepState};

use crate::api::logs::STREAMS;
use crate::findings::{Comparison, RunTime, Verdict, compare, took_ms, usual_ms};
use crate::pages::asked::{Asked, Bad};
use crate::pages::frame::{Freshness, Page, Place};
use crate::pages::html::{
    Html, badge, duration, element, facts, link, moment, nowrap, section, text, tiles, under, verdict, void,
};
use crate::pages::link::{self as to, linked_job};
use crate::pages::state::{Marked, WARN};

pub(crate) use self::again::backfill_form;
pub(crate) use self::again::{form as again_form, quoted};
pub(crate) use self::course::short;
pub(crate) use self::program::source_line;
pub(crate) use self::steps::{figures, holding, state as state_of_step, versions};

/// Of the output of a program on its page.
pub const OUTPUT_BYTES: u64 = 8 << 10;
/// Name of the hidden field of forms that change something.
pub const TOKEN_FIELD: &str = "csrf";

/// Which steps are looked for.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Wanted {
    text: String,
}

impl Wanted {
    /// As asked by `text`, a part of the names of tables.
    ///
    /// # Errors
    /// When that is too long, or something else is asked for.
    pub fn of(asked: &Asked) -> Result<Self, Bad> {
        asked.only(&["text"])?;
        Ok(Self { text: asked.text("text")? })
    }
}

/// What the page of an application shows.
#[derive(Debug, Clone, Copy)]
pub struct Application<'a> {
    /// All that is known of it.
    pub record: &'a ApplicationRecord,
    /// The last [`EARLIER`](crate::findings::EARLIER) runs of its job that were submitted before it, the newest first.
    pub earlier: &'a Runs,
    /// Which steps are looked for.
    pub wanted: &'a Wanted,
    /// The last [`OUTPUT_BYTES`] that a program has printed, where a worker has them.
    pub output: Option<&'a str>,
    /// The same of its stderr, when it has failed.
    pub stderr: Option<&'a str>,
    /// What the forms that kill it or run it again must carry; `None` = neither can be done from here.
    pub kill_token: Option<&'a str>,
    /// Now.
    pub now_ms: u64,
}

/// The page.
pub fn application(application: &Application<'_>) -> Page {
    let record = application.record;
    if record.summary.is_session() || record.summary.is_program() {
        return session(application);
    }
    if !record.streams.is_empty() {
        return page(record, stream::job(application));
    }
    let body = [
        application.head(),
        application.figures(),
        pipeline::graph_of_steps(application),
        steps::steps(application),
        time::section_of(application),
        course::timeline(application),
        quality::expectations(application),
        quality::reads(application),
        course::queries(application),
        attempts::attempts(application),
        application.facts(),
        job::job(record, application.kill_token),
    ];
    page(record, body)
}

fn page(record: &ApplicationRecord, body: impl IntoIterator<Item = Html>) -> Page {
    let freshness = if record.origin == Origin::Live { Freshness::Live } else { Freshness::Still };
    let mut page = Page::below(Place::History, shown_name(&record.summary), freshness, body);
    let job = &record.summary.job_name;
    if !job.is_empty() && !record.summary.is_session() {
        page.above.push((format!("All runs of {job}"), to::job(job)));
    }
    page
}

/// The page of a process that runs queries of people or of a program. The steps of a program are the tables that it has written.
fn session(application: &Application<'_>) -> Page {
    let record = application.record;
    let summary = &record.summary;
    let mut body: Vec<Html> = vec![application.title()];
    if !summary.is_session() {
        body.push(failed::notice(record));
    }
    body.extend(application.stderr.map(program::traceback));
    body.extend(remarks(record));
    body.push(stream::of_program(application));
    let has_actions =
        |activity: &&lake_record::ProgramActivity| !activity.actions.is_empty() || record.streams.is_empty();
    body.extend(record.program.iter().filter(has_actions).map(|activity| program::actions(record, activity)));
    if summary.is_program() {
        body.extend([program::output(application), program::tables(record)]);
    }
    if !record.steps.is_empty() {
        body.push(steps::steps(application));
        let has_checks = record.steps.iter().any(|step| !step.expectations.is_empty());
        body.extend(has_checks.then(|| quality::expectations(application)));
        body.extend((!summary.is_program()).then(|| quality::reads(application)));
    }
    body.push(course::queries(application));
    if !summary.is_session() && summary.deploy_mode == "cluster" {
        body.push(attempts::attempts(application));
    }
    body.push(application.facts());
    if summary.is_program() && !summary.lacks_job_file() {
        body.push(job::job(record, application.kill_token));
    }
    page(record, body)
}

/// A page below that of its application.
pub(crate) fn below_application(
    summary: &ApplicationSummary,
    title: &str,
    freshness: Freshness,
    body: impl IntoIterator<Item = Html>,
) -> Page {
    let mut page = Page::below(Place::History, title, freshness, body);
    page.above.push((shown_name(summary).to_owned(), to::application(&summary.app_id)));
    page
}

/// Its name; its id when it has none.
pub(crate) fn shown_name(summary: &ApplicationSummary) -> &str {
    if summary.name.is_empty() { &summary.app_id } else { &summary.name }
}

/// A link to its page.
pub(crate) fn linked(summary: &ApplicationSummary) -> Html {
    link(&to::application(&summary.app_id), shown_name(summary))
}

/// A link to its page, and its id below, as lists have it.
pub(crate) fn named(summary: &ApplicationSummary) -> Html {
    let mut cell = linked(summary);
    cell.push(&under("mono soft nowrap", text(&summary.app_id)));
    cell
}

/// Links to what its driver printed.
pub(crate) fn logs_of(summary: &ApplicationSummary) -> Html {
    let [stdout, stderr] = STREAMS.map(|stream| link(&to::logs(&summary.app_id, stream), stream));
    [stdout, text(" · "), stderr].into_iter().collect()
}

pub(crate) fn state(summary: &ApplicationSummary) -> Html {
    match (summary.is_killing, summary.is_paused) {
        (true, _) => badge("KILLING", WARN),
        (false, true) => badge("PAUSED", WARN),
        (false, false) => badge(summary.state.name(), summary.state.mark()),
    }
}

/// Where a page has the step that writes this table.
pub(crate) fn anchor(steps: &[StepRecord], table: &str) -> Option<String> {
    steps.iter().position(|step| step.table == table).map(step_id)
}

pub(crate) fn step_id(index: usize) -> String {
    format!("step-{}", index + 1)
}

impl Application<'_> {
    /// Its name and state, and what can be done with it.
    fn title(&self) -> Html {
        let summary = &self.record.summary;
        let name = element("h1", &[], &[text(shown_name(summary)), text(" "), state(summary)]);
        let is_job = !summary.is_session() && !summary.lacks_job_file();
        let again = if is_job { again::form(self.record, self.kill_token) } else { Html::default() };
        let actions = element("div", &[("class", "actions")], &[self.pause_form(), self.kill_form(), again]);
        element("div", &[("class", "title")], &[name, actions])
    }

    fn head(&self) -> Html {
        let summary = &self.record.summary;
        let mut links = Html::default();
        for (label, id) in [
            ("Pipeline", "#pipeline"),
            ("Steps", "#steps"),
            ("Time", "#time"),
            ("Timeline", "#timeline"),
            ("Data quality", "#quality"),
            ("Inputs", "#reads"),
            ("Queries", "#queries"),
            ("Driver", "#attempts"),
            ("Details", "#summary"),
            ("Job", "#job"),
        ] {
            links.push(&link(id, label));
        }
        let mut parts =
            vec![self.title(), element("nav", &[("class", "within"), ("aria-label", "On this page")], &[links])];
        let Comparison { verdict: found, sentence } = compare(summary, &self.record.steps, self.earlier, self.now_ms);
        // Below, a failure has its whole message.
        if !matches!(found, Verdict::Failed | Verdict::Killed) {
            parts.push(verdict(found.mark(), text(sentence)));
        }
        parts.push(failed::notice(self.record));
        parts.extend(remarks(self.record));
        parts.into_iter().collect()
    }

    /// For a job that keeps running.
    fn pause_form(&self) -> Html {
        let summary = &self.record.summary;
        let keeps_running = self.record.pipeline.as_ref().is_some_and(|pipeline| pipeline.trigger.keeps_running());
        let Some(token) = self.kill_token.filter(|_| keeps_running && !summary.is_over() && !summary.is_killing) else {
            return Html::default();
        };
        let (label, action) = match summary.is_paused {
            true => ("Resume", to::resume(&summary.app_id)),
            false => ("Pause", to::pause(&summary.app_id)),
        };
        let field = void("input", &[("type", "hidden"), ("name", TOKEN_FIELD), ("value", token)]);
        let hint = format!("{label} {}", shown_name(summary));
        let button = element("button", &[("aria-label", &hint)], &[text(label)]);
        element("form", &[("method", "post"), ("action", &action)], &[field, button])
    }

    fn kill_form(&self) -> Html {
        let summary = &self.record.summary;
        let Some(token) = self.kill_token.filter(|_| !summary.is_over() && !summary.is_killing) else {
            return Html::default();
        };
        let field = void("input", &[("type", "hidden"), ("name", TOKEN_FIELD), ("value", token)]);
        let label = format!("Kill {}", shown_name(summary));
        let button = element("button", &[("class", "danger"), ("aria-label", &label)], &[text("Kill")]);
        let remark = if summary.is_session() { "Its queries end." } else { "What its steps have committed stays." };
        let question = format!("Kill {} ({})? {remark}", shown_name(summary), summary.app_id);
        let action = to::kill(&summary.app_id);
        element("form", &[("method", "post"), ("action", &action), ("data-confirm", &question)], &[field, button])
    }

    fn figures(&self) -> Html {
        let record = self.record;
        let done = record.steps.iter().filter(|step| is_settled(step)).count();
        let planned = record.pipeline.as_ref().map_or(0, |pipeline| pipeline.steps().count()).max(record.steps.len());
        let sum = |figure: fn(&StepRecord) -> u64| record.steps.iter().map(figure).fold(0, u64::saturating_add);
        let time = RunTime::of(&record.summary, &record.steps, self.earlier, self.now_ms);
        tiles(vec![
            (duration(took_ms(&record.summary, self.now_ms)), "duration".to_owned()),
            (duration(time.waited_ms()), "spent waiting".to_owned()),
            (usual_ms(self.earlier).map_or_else(|| "–".to_owned(), duration), "usual duration".to_owned()),
            (format!("{done} / {planned}"), "steps done".to_owned()),
            (rows_read(record).map_or_else(|| "–".to_owned(), count), "rows read".to_owned()),
            (count(sum(|step| step.rows_out)), "rows written".to_owned()),
            (bytes(sum(|step| step.bytes_out)), "in files written".to_owned()),
            (count(sum(StepRecord::violations)), "violations".to_owned()),
        ])
    }

    fn facts(&self) -> Html {
        let summary = &self.record.summary;
        let cores = match summary.total_executor_cores {
            0 => "none".to_owned(),
            cap => cap.to_string(),
        };
        let place = match (summary.worker_id.as_str(), summary.deploy_mode.as_str()) {
            ("", "client") => text("in its client's process"),
            ("", _) => text("–"),
            (worker, _) => {
                let mut place = link(&to::worker(worker), worker);
                place.push(&text(format!(" ({})", summary.worker_address)));
                place
            }
        };
        let mut list = vec![
            ("Run", text(&summary.app_id)),
            ("Driver", text(&summary.driver_id)),
            ("Submission", text(&summary.submission_id)),
            ("Job", linked_job(&summary.job_name)),
            ("Run number", text(summary.run_number.to_string())),
            ("Deploy mode", text(&summary.deploy_mode)),
            ("Worker of the driver", place),
            ("Attempt", text(summary.attempt_label())),
            ("Driver memory", nowrap(bytes(summary.driver_memory_bytes))),
            ("Core limit", text(cores)),
            ("Submitted", moment(summary.submitted_at_ms)),
            ("Started", moment(summary.started_at_ms)),
            ("Ended", moment(summary.ended_at_ms)),
            ("Logs of the driver", logs_of(summary)),
        ];
        if !summary.pool.is_empty() {
            list.push(("Pool", text(&summary.pool)));
        }
        section("summary", "Details", "", &[facts(list)])
    }
}

/// Rows that the scans of all steps have read so far; `None` where not all queries are known.
fn rows_read(record: &ApplicationRecord) -> Option<u64> {
    let is_known = !record.is_partial && !record.queries.is_empty();
    let stages = record.queries.iter().flat_map(|query| &query.stages);
    let rows = stages.flat_map(|stage| [stage.totals().input_rows, stage.being_read().0]);
    is_known.then(|| rows.fold(0, u64::saturating_add))
}

/// What is missing from the record.
pub(crate) fn remarks(record: &ApplicationRecord) -> Option<Html> {
    let words = match (record.origin, record.is_partial) {
        (Origin::Damaged, _) => "Read from a history file that is damaged: what could be read of it is shown.",
        (Origin::Live | Origin::History, true) => {
            "Another master led while it ran, or this one was restarted: queries of that time are not shown."
        }
        (Origin::Live | Origin::History, false) => return None,
    };
    Some(element("p", &[("class", "notice")], &[text(words)]))
}

/// Nothing of the step can change any more.
fn is_settled(step: &StepRecord) -> bool {
    matches!(step.state, StepState::Committed | StepState::Skipped | StepState::Unchanged | StepState::Fenced)
}

#[cfg(test)]
mod tests;
