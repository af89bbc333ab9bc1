//! Is all well? What needs attention, and how fresh the tables are. Pure.

use lake_proto::quantity::counted;
use lake_proto::{ApplicationState, WorkerState};

use super::Cluster;
use crate::findings::{Failure, Late, StreamState, StreamStatus, TableAge};
use crate::pages::html::Column::{Instant, Text};
use crate::pages::html::{
    Cell, Html, ago, badge, dash, duration, instant, link, nowrap, optional, reason, section, table, text, under,
    verdict,
};
use crate::pages::link::{self as to, linked_job, route};
use crate::pages::state::{BAD, GOOD, WARN};

/// Jobs that are listed.
const MOST_JOBS: usize = 30;
/// Tables that are listed.
const MOST_TABLES: usize = 12;

impl Cluster<'_> {
    /// The answer in a line.
    pub(super) fn verdict(&self) -> Html {
        let health = self.health;
        let failed = health.failed.iter().filter(|failure| !failure.is_over).count();
        let old = health.tables.iter().filter(|table| table.is_too_old).count();
        let waiting = self.in_states.get(&ApplicationState::Submitted).copied().unwrap_or(0);
        let is_stuck = waiting > 0 && !self.workers.iter().any(|worker| worker.state == WorkerState::Alive);
        if health.is_good() && !is_stuck {
            let recovered = match health.failed.len() {
                0 => "Nothing has failed since yesterday.".to_owned(),
                some => format!("{} failed since yesterday and succeeded later.", counted(some, "job")),
            };
            return verdict(GOOD, text(format!("All is well. {recovered}")));
        }
        let mut parts = Vec::new();
        if is_stuck {
            parts.push(format!("No worker is alive, so {} cannot start", counted(waiting, "run")));
        }
        if failed > 0 {
            parts.push(format!("{} failed", counted(failed, "job")));
        }
        if !health.late.is_empty() {
            let late = health.late.len();
            parts.push(format!("{} {} late", counted(late, "job"), if late == 1 { "is" } else { "are" }));
        }
        let in_state = |state| health.streams.iter().filter(|stream| stream.state == state).count();
        let (ended, behind) = (in_state(StreamState::Failed), in_state(StreamState::Behind));
        if ended > 0 {
            parts.push(format!("{} failed", counted(ended, "stream")));
        }
        if behind > 0 {
            parts.push(format!("{} {} behind", counted(behind, "stream"), if behind == 1 { "is" } else { "are" }));
        }
        if old > 0 {
            parts.push(format!("{} {} too old", counted(old, "table"), if old == 1 { "is" } else { "are" }));
        }
        verdict(if failed + ended > 0 { BAD } else { WARN }, text(format!("{}.", parts.join(", "))))
    }

    /// Jobs that failed or are late; nothing when there is none.
    pub(super) fn attention(&self) -> Html {
        let health = self.health;
        let (over, open): (Vec<&Failure>, Vec<&Failure>) = health.failed.iter().partition(|failure| failure.is_over);
        let mut rows: Vec<Vec<Cell>> = open.into_iter().map(|failure| self.failed(failure)).collect();
        rows.extend(health.streams.iter().map(stream));
        rows.extend(health.late.iter().map(late));
        rows.extend(over.into_iter().map(|failure| self.failed(failure)));
        let all = rows.len();
        if all == 0 {
            return Html::default();
        }
        rows.truncate(MOST_JOBS);
        let remark = if all > MOST_JOBS { format!("{MOST_JOBS} of {all}") } else { all.to_string() };
        let body = table("Jobs that failed or are late", rows, "None.");
        section("attention", "Failed or late since yesterday", remark, &[body])
    }

    fn failed(&self, failure: &Failure) -> Vec<Cell> {
        let (words, run) = match failure.times {
            1 => (String::new(), "A run failed"),
            times => (format!("{} failed, ", counted(times, "run")), "the last one"),
        };
        let run = link(&to::application(&failure.app_id), run);
        let why = optional(failure.failure.as_ref(), reason);
        let state = if failure.is_over { badge("RECOVERED", GOOD) } else { badge("FAILED", BAD) };
        let words = [text(words), run, text(format!(" {}", ago(failure.ended_at_ms, self.now_ms)))];
        needs_attention(&failure.job_name, state, words.into_iter().collect(), instant(failure.ended_at_ms), why)
    }

    /// Tables by their last commit; nothing before the first one.
    pub(super) fn freshness(&self) -> Html {
        let tables = &self.health.tables;
        if tables.is_empty() {
            return Html::default();
        }
        let rows = tables.iter().take(MOST_TABLES).map(|table| self.age(table)).collect();

        let remark = match tables.len() {
            all if all > MOST_TABLES => {
                format!("{MOST_TABLES} of {all}: first those that are too old, then gold tables")
            }
            all => all.to_string(),
        };
        let more = under("more", link(route::TABLES, "All tables, with search"));
        let title = "Freshness of tables";
        section("freshness", title, remark, &[table(title, rows, "None."), more])
    }

    fn age(&self, table: &TableAge) -> Vec<Cell> {
        let href = to::asked(&to::table(&table.name), &[("location", table.location.clone())]);
        let mut age = nowrap(ago(table.committed_at_ms, self.now_ms));
        if table.is_too_old {
            age.push(&text(" "));
            age.push(&badge("TOO OLD", WARN));
        }
        vec![
            (Text("Table"), link(&href, &table.name)),
            (Text("Last commit"), age),
            (Text("Expected within"), optional(table.within_ms, |within_ms| nowrap(duration(within_ms)))),
            (Text("By job"), linked_job(&table.job_name)),
        ]
    }
}

fn stream(stream: &StreamStatus) -> Vec<Cell> {
    let (state, words) = match stream.state {
        StreamState::Failed => (badge("FAILED", BAD), " has failed, and its program goes on".to_owned()),
        _ => (badge("BEHIND", WARN), format!(" is {} behind its sources", duration(stream.lag_ms))),
    };
    let words = [link(&to::application(&stream.app_id), format!("Stream {}", stream.name)), text(words)];
    needs_attention(&stream.job_name, state, words.into_iter().collect(), dash(), dash())
}

fn late(late: &Late) -> Vec<Cell> {
    let (usual, now) = (duration(late.usual_ms), duration(late.now_ms));
    let words = match &late.app_id {
        Some(app_id) => {
            let run = link(&to::application(app_id), "A run");
            [run, text(format!(" has taken {now} so far; it usually takes {usual}"))].into_iter().collect()
        }
        None => text(format!("No run for {now}; usually there is one every {usual}")),
    };
    needs_attention(&late.job_name, badge("LATE", WARN), words, dash(), dash())
}

fn needs_attention(job: &str, state: Html, words: Html, ended: Html, why: Html) -> Vec<Cell> {
    vec![
        (Text("Job"), linked_job(job)),
        (Text("State"), state),
        (Text("What happened"), words),
        (Instant("Ended"), ended),
        (Text("Reason"), why),
    ]
}
