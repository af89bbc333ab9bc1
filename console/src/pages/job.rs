//! One job: its runs side by side, what is usual, and what is different in each. Pure.

mod changes;
mod grid;

use lake_proto::ApplicationState;
use lake_proto::quantity::counted;
use lake_record::table_history::Runs;
use lake_record::{ApplicationRecord, ApplicationSummary, StepRecord};

use crate::findings::{Comparison, RunTime, compare, is_skipped, rows_out, took_ms, usual_ms};
use crate::pages::application::{again_form, backfill_form, state};
use crate::pages::asked::{Asked, Bad};
use crate::pages::draw::runs::{Column as Drawn, runs};
use crate::pages::frame::{Freshness, Page, Place};
use crate::pages::html::Column::{Instant, Number, Text};
use crate::pages::html::{
    Html, ago, duration, element, instant, link, nowrap, number, scroll, section, table, text, tiles, under, verdict,
};
use crate::pages::link::{self as to, route};
use crate::pages::spent;
use crate::pages::state::Marked;

/// Runs on the page.
const SHOWN: usize = 30;
/// Runs that the page needs: the oldest one shown is compared with earlier ones.
pub const RUNS: usize = 40;

/// Which runs' job.toml are compared.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Wanted {
    before: String,
    after: String,
}

impl Wanted {
    /// As asked by `before` and `after`, two ids.
    ///
    /// # Errors
    /// When one of them is missing or too long, or something else is asked for.
    pub fn of(asked: &Asked) -> Result<Self, Bad> {
        asked.only(&["before", "after"])?;
        let wanted = Self { before: asked.text("before")?, after: asked.text("after")? };
        if wanted.before.is_empty() != wanted.after.is_empty() {
            return Err(Bad("'before' and 'after' belong together: expected the ids of two runs".to_owned()));
        }
        Ok(wanted)
    }

    /// The ids of both runs, when two are to be compared.
    pub fn compared(&self) -> Option<[&str; 2]> {
        (!self.before.is_empty()).then_some([&self.before, &self.after])
    }
}

/// What the page of a job shows.
#[derive(Debug, Clone, Copy)]
pub struct Job<'a> {
    /// Its name.
    pub name: &'a str,
    /// Its last [`RUNS`] runs, the newest first.
    pub runs: &'a Runs,
    /// Two runs whose job.toml are compared.
    pub compared: Option<[&'a ApplicationRecord; 2]>,
    /// Its last run, and what the form must carry that runs it again; `None` = that cannot be done from here.
    pub again: Option<(&'a ApplicationRecord, &'a str)>,
    /// Now.
    pub now_ms: u64,
}

/// The page.
pub fn job(shown: &Job<'_>) -> Page {
    let mut body = vec![shown.head(), shown.figures()];
    body.extend(shown.compared.map(|[before, after]| changes::section_of(before, after)));
    let backfill = shown.again.and_then(|(record, token)| backfill_form(record, token));
    body.extend([
        grid::days(shown.runs, backfill.unwrap_or_default()),
        shown.chart(),
        shown.list(),
        changes::form(shown),
    ]);
    Page::below(Place::Jobs, shown.name, Freshness::Live, body)
}

impl Job<'_> {
    /// The runs on the page, each with those before it.
    fn each(&self) -> impl Iterator<Item = (&ApplicationSummary, &[StepRecord], &Runs)> {
        self.runs.iter().enumerate().take(SHOWN).map(|(place, (summary, steps))| {
            (summary.as_ref(), steps.as_ref(), self.runs.get(place + 1..).unwrap_or_default())
        })
    }

    fn head(&self) -> Html {
        let title = element("h1", &[], &[text(self.name)]);
        let again = self.again.map(|(record, token)| again_form(record, Some(token)));
        let mut head = element("div", &[("class", "title")], &[title, again.unwrap_or_default()]);
        if let Some((summary, steps, earlier)) = self.each().next() {
            let Comparison { verdict: found, sentence } = compare(summary, steps, earlier, self.now_ms);
            let run = link(&to::application(&summary.app_id), "The last run");
            head.push(&verdict(found.mark(), [run, text(": "), text(sentence)].into_iter().collect()));
        }
        head
    }

    fn figures(&self) -> Html {
        let started = self.runs.iter().take(SHOWN).filter(|(run, steps)| !is_skipped(run, steps));
        let over = started.map(|(run, _)| run).filter(|run| run.is_over());
        let is_good = |run: &&ApplicationSummary| run.state == ApplicationState::Finished;
        let all: Vec<&ApplicationSummary> = over.map(|run| run.as_ref()).collect();
        let good: Vec<&ApplicationSummary> = all.iter().copied().filter(is_good).collect();
        let last = good.iter().map(|run| run.ended_at_ms).max();
        tiles(vec![
            (usual_ms(self.runs).map_or_else(|| "–".to_owned(), duration), "usual duration".to_owned()),
            (format!("{} / {}", good.len(), all.len()), "runs succeeded".to_owned()),
            (last.map_or_else(|| "–".to_owned(), |at_ms| ago(at_ms, self.now_ms)), "last success".to_owned()),
        ])
    }

    fn chart(&self) -> Html {
        let mut columns = Vec::new();
        for (summary, steps, earlier) in self.each() {
            let took = took_ms(summary, self.now_ms);
            let time = RunTime::of(summary, steps, earlier, self.now_ms);
            let rows = rows_out(steps);
            let mut words =
                format!("{}: {}, {}, {}", summary.app_id, summary.state, duration(took), counted(rows, "row"));
            let parts = spent::words(&time);
            if !parts.is_empty() {
                words.push_str(&format!("; {parts}"));
            }
            let state = summary.state.mark();
            let age_ms = self.now_ms.saturating_sub(summary.submitted_at_ms);
            columns.push(Drawn { took_ms: took, waited_ms: time.waited_ms(), rows, age_ms, state, hint: words });
        }
        columns.reverse();
        let label = format!("Duration and rows of the last {}", counted(columns.len(), "run"));
        let drawn = scroll("Runs side by side", runs(&label, &columns, usual_ms(self.runs)));
        let remark = "the newest at the right; the pale part of a bar is waiting";
        section("chart", "Duration and rows", remark, &[drawn])
    }

    fn list(&self) -> Html {
        let (mut rows, mut times) = (Vec::new(), Vec::new());
        for (summary, steps, earlier) in self.each() {
            let time = RunTime::of(summary, steps, earlier, self.now_ms);
            let mut name =
                element("a", &[("href", &to::application(&summary.app_id))], &[instant(summary.submitted_at_ms)]);
            name.push(&under("mono soft nowrap", text(&summary.app_id)));
            if let Some(value) = summary.name.strip_prefix(self.name).filter(|rest| rest.contains('=')) {
                name.push(&under("soft", text(value.trim_start())));
            }
            rows.push(vec![
                (Instant("Submitted"), name),
                (Text("State"), state(summary)),
                (Number("Duration"), nowrap(duration(took_ms(summary, self.now_ms)))),
                (Text("What is different"), text(compare(summary, steps, earlier, self.now_ms).sentence)),
                (Text("Waiting and working"), spent::cell(&time)),
                (Number("Rows written"), number(rows_out(steps))),
            ]);
            times.push(time);
        }
        let remark = if self.runs.len() > SHOWN { format!("the last {SHOWN}") } else { rows.len().to_string() };
        let all = to::asked(route::HISTORY, &[("text", self.name.to_owned())]);
        let more = under("more", link(&all, "Search all runs"));
        section("runs", "Runs", remark, &[table("Runs", rows, "No runs."), spent::legend(&times), more])
    }
}

#[cfg(test)]
mod tests;
