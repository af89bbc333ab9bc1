//! Every known application: running ones, ended ones, and older ones from history files. Pure.

use chrono::{NaiveDate, NaiveTime};
use lake_record::history::SummaryFilter;
use lake_record::{ApplicationState, ApplicationSummary};

use crate::Window;
use crate::findings::took_ms;
use crate::pages::application::{named, state};
use crate::pages::asked::{Asked, Bad};
use crate::pages::frame::{Page, Place};
use crate::pages::html::Column::{Instant, Number, Text};
use crate::pages::html::{
    Cell, Html, elapsed, element, heading, instant, reason, search_with, section, span, table, text, void, zone,
};
use crate::pages::link::{linked_job, route};
use crate::pages::spent;

const LIMIT: usize = 100;
const MOST: usize = 1_000;
const DAY_MS: u64 = 86_400_000;
/// No zone is further from UTC.
const MOST_MINUTES: i64 = 18 * 60;
const STATES: &[ApplicationState] = &[
    ApplicationState::Running,
    ApplicationState::Submitted,
    ApplicationState::Relaunching,
    ApplicationState::Finished,
    ApplicationState::Failed,
    ApplicationState::Killed,
    ApplicationState::Error,
];

/// Which applications are listed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Wanted {
    /// In these states, with this text in the name or id.
    pub filter: SummaryFilter,
    /// Which of them.
    pub window: Window,
    /// The first and the last day, as the form has them; empty = any.
    days: [String; 2],
    /// Minutes by which the reader is ahead of UTC where the first day begins and where the last one ends; empty = 0.
    zones: [String; 2],
}

impl Wanted {
    /// As asked by `state`, which may be there several times, `text`, `from`, `until`, `from_zone`, `until_zone`, `offset` and `limit`.
    ///
    /// # Errors
    /// When one of them is not valid, or something else is asked for.
    pub fn of(asked: &Asked) -> Result<Self, Bad> {
        asked.only(&["state", "text", "from", "until", "from_zone", "until_zone", "offset", "limit"])?;
        let mut states = Vec::new();
        for state in asked.all("state") {
            let known = STATES.iter().find(|known| known.name().eq_ignore_ascii_case(state));
            let Some(known) = known else {
                let names: Vec<&str> = STATES.iter().map(ApplicationState::name).collect();
                let state = crate::pages::draw::cut(state, 100);
                return Err(Bad(format!("'state' is '{state}': expected {}", names.join(", "))));
            };
            if !states.contains(known) {
                states.push(known.clone());
            }
        }
        let (from, until) = (day(asked, "from")?, day(asked, "until")?);
        let (from_shift, until_shift) = (shift_ms(asked, "from_zone")?, shift_ms(asked, "until_zone")?);
        let filter = SummaryFilter {
            states,
            text: asked.text("text")?,
            from_ms: from.map_or(0, |day_ms| day_ms.saturating_add_signed(from_shift)),
            until_ms: until.map(|day_ms| day_ms.saturating_add(DAY_MS).saturating_add_signed(until_shift)),
        };
        let days = [asked.text("from")?, asked.text("until")?];
        let zones = [asked.text("from_zone")?, asked.text("until_zone")?];
        Ok(Self { filter, window: Window::of(asked, LIMIT, MOST)?, days, zones })
    }

    fn kept(&self) -> Vec<(&'static str, String)> {
        let mut kept: Vec<_> = self.filter.states.iter().map(|state| ("state", state.to_string())).collect();
        kept.push(("text", self.filter.text.clone()));
        let [from, until] = self.days.clone();
        let [from_zone, until_zone] = self.zones.clone();
        kept.extend([("from", from), ("until", until), ("from_zone", from_zone), ("until_zone", until_zone)]);
        kept.push(("limit", if self.window.limit == LIMIT { String::new() } else { self.window.limit.to_string() }));
        kept
    }
}

/// The beginning of the day that is asked for.
fn day(asked: &Asked, key: &'static str) -> Result<Option<u64>, Bad> {
    let written = asked.text(key)?;
    if written.is_empty() {
        return Ok(None);
    }
    let day = NaiveDate::parse_from_str(&written, "%Y-%m-%d").ok();
    let begins_ms = day.and_then(|day| u64::try_from(day.and_time(NaiveTime::MIN).and_utc().timestamp_millis()).ok());
    let shown = crate::pages::draw::cut(&written, 100);
    begins_ms.map(Some).ok_or_else(|| Bad(format!("'{key}' is '{shown}': expected a day such as 2026-01-31")))
}

/// From midnight in UTC to midnight in the zone that is asked for.
fn shift_ms(asked: &Asked, key: &'static str) -> Result<i64, Bad> {
    let written = asked.text(key)?;
    if written.is_empty() {
        return Ok(0);
    }
    let minutes = written.parse::<i64>().ok().filter(|minutes| (-MOST_MINUTES..=MOST_MINUTES).contains(minutes));
    let shown = crate::pages::draw::cut(&written, 100);
    let wrong = || Bad(format!("'{key}' is '{shown}': expected minutes ahead of UTC, such as 60 or -300"));
    minutes.map(|minutes| -minutes * 60_000).ok_or_else(wrong)
}

/// What the page of the history shows.
#[derive(Debug, Clone, Copy)]
pub struct History<'a> {
    /// What was asked for.
    pub wanted: &'a Wanted,
    /// These of them, the newest first.
    pub applications: &'a [ApplicationSummary],
    /// How many there are.
    pub total: usize,
    /// History files that could not be read: name and why.
    pub unreadable: &'a [(String, String)],
    /// Now.
    pub now_ms: u64,
}

/// The page.
pub fn history(history: &History<'_>) -> Page {
    let body = [element("h1", &[], &[text("Runs")]), history.form(), history.list(), history.unreadable()];
    Page::top("Runs".to_owned(), Place::History, body.into_iter().collect())
}

impl History<'_> {
    fn form(&self) -> Html {
        let wanted = &self.wanted.filter;
        let mut boxes = vec![element("legend", &[], &[text("State")])];
        for state in STATES {
            let mut attributes = vec![("type", "checkbox"), ("name", "state"), ("value", state.name())];
            if wanted.states.contains(state) {
                attributes.push(("checked", ""));
            }
            let name = text(format!(" {}", state.name().to_lowercase()));
            boxes.push(element("label", &[], &[void("input", &attributes), name]));
        }
        let mut days = vec![element("legend", &[], &[text("Days in "), zone()])];
        for ((name, label), day) in [("from", "from "), ("until", "until ")].into_iter().zip(&self.wanted.days) {
            let field = void("input", &[("type", "date"), ("name", name), ("value", day)]);
            days.push(element("label", &[], &[text(label), field]));
        }
        // The script fills them in.
        days.extend(["from_zone", "until_zone"].map(|name| void("input", &[("type", "hidden"), ("name", name)])));
        let is_narrowed = *wanted != SummaryFilter::default();
        let more = [element("fieldset", &[], &boxes), element("fieldset", &[], &days)].into_iter().collect();
        search_with(route::HISTORY, "Name or id", &wanted.text, more, is_narrowed)
    }

    fn list(&self) -> Html {
        let rows: Vec<Vec<Cell>> = self.applications.iter().map(|summary| row(summary, self.now_ms)).collect();
        let remark = self.wanted.window.remark(rows.len(), self.total);
        let body = table("Runs", rows, "No run matches.");
        let turns = self.wanted.window.turns("Pages of the list", route::HISTORY, &self.wanted.kept(), self.total);
        let is_all = self.wanted.filter == SummaryFilter::default();
        let title = if is_all { "All runs" } else { "Matching runs" };
        element("section", &[("id", "list")], &[heading(title, remark), body, turns])
    }

    fn unreadable(&self) -> Html {
        if self.unreadable.is_empty() {
            return Html::default();
        }
        let row = |(name, why): &(String, String)| vec![(Text("File"), span("mono", name)), (Text("Why"), text(why))];
        let body = table("Unreadable", self.unreadable.iter().map(row).collect(), "None.");
        section("unreadable", "History files that cannot be read", self.unreadable.len().to_string(), &[body])
    }
}

fn row(summary: &ApplicationSummary, now_ms: u64) -> Vec<Cell> {
    let why = match (&summary.failure, summary.waits_for.as_str()) {
        (Some(fault), _) => reason(fault),
        (None, "") => text(""),
        (None, waits_for) => span("soft", format!("waits for {waits_for}")),
    };
    vec![
        (Text("Run"), named(summary)),
        (Text("Job"), linked_job(&summary.job_name)),
        (Text("State"), state(summary)),
        (Instant("Submitted"), instant(summary.submitted_at_ms)),
        (Number("Duration"), [elapsed(took_ms(summary, now_ms)), spent::before(summary, now_ms)].into_iter().collect()),
        (Text("Attempt"), text(summary.attempt_label())),
        (Text("Reason"), why),
    ]
}

#[cfg(test)]
mod tests;
