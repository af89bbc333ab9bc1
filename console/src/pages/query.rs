//! One query: its stages as a graph, their operators, how evenly the work lies, what ran where, and every attempt. Pure.

mod attempts;
mod graph;
mod skew;
mod stage;
mod timeline;

use lake_proto::quantity::bytes;
use lake_record::{
    ApplicationRecord, AttemptRecord, AttemptTotals, ProgramAction, QueryRecord, QueryState, StageRecord,
};

pub use self::attempts::Wanted;
use crate::pages::application::{anchor, below_application, remarks, short, source_line};
use crate::pages::frame::{Freshness, Page};
use crate::pages::html::{Html, badge, cause, count, duration, element, facts, link, moment, section, text, tiles};
use crate::pages::state::{Mark, Marked, WAITS};
use crate::pages::{link as to, plan, sql_text};

/// What the page of a query shows.
#[derive(Debug, Clone, Copy)]
pub struct Query<'a> {
    /// The application it belongs to.
    pub record: &'a ApplicationRecord,
    /// The query.
    pub query: &'a QueryRecord,
    /// Which attempts are listed.
    pub wanted: &'a Wanted,
    /// Now.
    pub now_ms: u64,
}

/// The page.
pub fn query(shown: &Query<'_>) -> Page {
    let query = shown.query;
    let plan = plan::section_of(&plan::merge_stages(query));
    let mut body = vec![shown.head(), shown.figures(), shown.cause(), plan, shown.facts(), graph::section(shown)];
    body.extend(query.stages.iter().map(|stage| stage::section_of(shown, stage)));
    body.push(timeline::section_of(shown));
    body.push(attempts::section_of(shown));
    let title = format!("Query {}", short(&query.query_id));
    let freshness = if query.state == QueryState::Running { Freshness::Live } else { Freshness::Still };
    below_application(&shown.record.summary, &title, freshness, body)
}

/// How a stage stands, in the words of its query.
fn stage_state(query: &QueryRecord, stage: &StageRecord) -> (&'static str, Mark) {
    let state = match query.state {
        _ if stage.tasks > 0 && stage.tasks_done >= stage.tasks => QueryState::Finished,
        QueryState::Failed if stage.failed().next().is_some() => QueryState::Failed,
        QueryState::Failed | QueryState::Cancelled => QueryState::Cancelled,
        QueryState::Running | QueryState::Finished if stage.running() > 0 => QueryState::Running,
        QueryState::Running => return ("PENDING", WAITS),
        QueryState::Finished => QueryState::Finished,
    };
    (state.name(), state.mark())
}

/// The attempts of a stage, each with its number within its task, from 1.
fn numbered(stage: &StageRecord) -> impl Iterator<Item = (u32, &AttemptRecord)> {
    stage.numbered().map(|(number, attempt)| (number + 1, attempt))
}

/// `host:port` of a worker whose id ends in them, for a host may have several; or else its host, or its id.
fn worker_label(worker_id: &str, host: &str) -> String {
    let is_port = |port: &&str| !port.is_empty() && port.bytes().all(|digit| digit.is_ascii_digit());
    let port = worker_id.rsplit_once('-').and_then(|(front, port)| {
        let is_named = front.strip_suffix(host).is_some_and(|before| before.ends_with('-'));
        Some(port).filter(is_port).filter(|_| is_named)
    });
    match (host, port) {
        ("", _) => worker_id.to_owned(),
        (host, Some(port)) => format!("{host}:{port}"),
        (host, None) => host.to_owned(),
    }
}

impl Query<'_> {
    fn head(&self) -> Html {
        let query = self.query;
        // The step of a data frame is the start of SQL that its author has never seen.
        let actions = format!("{}#actions", to::application(&self.record.summary.app_id));
        let origin = self.action().map_or_else(|| self.step(), |action| link(&actions, &action.site));
        let title =
            element("h1", &[], &[text("Query of "), origin, text(" "), badge(query.state.name(), query.state.mark())]);
        let mut links = Html::default();
        links.push(&link("#stages", "Stages"));
        for stage in &query.stages {
            links.push(&link(&format!("#stage-{}", stage.stage_id), format!("Stage {}", stage.stage_id)));
        }
        links.push(&link("#timeline", "Timeline"));
        links.push(&link("#tasks", "Attempts"));
        let mut parts = vec![
            element("div", &[("class", "title")], &[title]),
            element("nav", &[("class", "within"), ("aria-label", "On this page")], &[links]),
        ];
        parts.extend(query.failure.as_ref().map(cause));
        if query.is_attached {
            let words = "It was begun under another leader: attempts of that time are not shown.";
            parts.push(element("p", &[("class", "notice")], &[text(words)]));
        }
        parts.extend(remarks(self.record));
        parts.into_iter().collect()
    }

    /// Its SQL, or the line of its program. The statements of a session are its users' own, and the masters have only their start.
    fn cause(&self) -> Html {
        if let Some(action) = self.action() {
            return section("cause", "Line of the program", "", &[source_line(action)]);
        }
        let sql = sql_text::of_step(self.record, &self.query.step, self.query.failure.as_ref());
        sql.map(|sql| section("cause", "SQL", "", &[sql])).unwrap_or_default()
    }

    fn action(&self) -> Option<&ProgramAction> {
        let mut actions = self.record.program.iter().flat_map(|activity| &activity.actions);
        actions.find(|action| action.query_ids.contains(&self.query.query_id))
    }

    fn step(&self) -> Html {
        let href = to::application(&self.record.summary.app_id);
        match anchor(&self.record.steps, &self.query.step) {
            Some(id) => link(&format!("{href}#{id}"), &self.query.step),
            None => link(&href, &self.query.step),
        }
    }

    fn figures(&self) -> Html {
        let stages = &self.query.stages;
        let mut all = AttemptTotals::default();
        stages.iter().for_each(|stage| all.add(&stage.totals()));
        let (done, tasks) = self.query.tasks();
        let running: usize = stages.iter().map(StageRecord::running).sum();
        tiles(vec![
            (self.query.elapsed_ms(self.now_ms).map_or_else(|| "–".to_owned(), duration), "duration".to_owned()),
            (format!("{} / {}", count(done), count(tasks)), "tasks done".to_owned()),
            (count(running), "attempts running".to_owned()),
            (count(self.query.failures()), "attempts failed".to_owned()),
            (duration(all.elapsed_ms), "time of all tasks".to_owned()),
            (bytes(all.shuffle_write_bytes), "shuffled".to_owned()),
            (bytes(all.spilled_bytes), "spilled".to_owned()),
        ])
    }

    fn facts(&self) -> Html {
        let list = facts(vec![
            ("Query", text(&self.query.query_id)),
            ("Step", self.step()),
            ("Accepted", moment(self.query.accepted_at_ms)),
            ("Ended", moment(self.query.ended_at_ms)),
        ]);
        element("section", &[("id", "summary")], &[list])
    }
}

#[cfg(test)]
mod tests;
