//! Is the stream keeping up? For a job that keeps running, and for the streaming queries of a program. Pure.

use std::collections::VecDeque;

use lake_proto::quantity::{bytes, count, counted};
use lake_proto::v1::{SourceBacklog, StreamProgress};
use lake_record::stream::{Bucket, DAY, HOUR, Resolution, StreamRecord};

use super::{Application, attempts, course, failed, job as job_text, pipeline, quality, remarks, steps};
use crate::findings::{StreamState, StreamStatus};
use crate::pages::draw::series::series;
use crate::pages::html::Column::Text;
use crate::pages::html::{Html, ago, duration, element, section, span, table, text, tiles, under, verdict};
use crate::pages::state::{BAD, GOOD, STOPPED, WAITS, WARN};

/// The time over which rates are "now", and by which it is judged whether lag grows.
const RECENT_MS: u64 = 300_000;
/// Further streams of a program have no charts.
const MAX_DRAWN: usize = 4;

/// The sections of the page of a job.
pub(super) fn job(application: &Application<'_>) -> Vec<Html> {
    let record = application.record;
    let mut body = vec![application.title(), failed::notice(record)];
    body.extend(remarks(record));
    for stream in record.streams.iter().take(1) {
        let shown = Stream::new(application, stream, "written");
        body.extend([shown.verdict(), shown.figures(), shown.last_error()]);
        if shown.status.is_active() {
            body.push(section("backlog", "Backlog", "what the round under way has found", &[shown.backlog()]));
        }
        body.push(section("course", "Lag, rows and rounds", "as far as this leader has seen them", &[shown.charts()]));
    }
    body.extend([
        pipeline::graph_of_steps(application),
        steps::steps(application),
        quality::expectations(application),
        quality::reads(application),
        course::queries(application),
        attempts::attempts(application),
        application.facts(),
        job_text::job(record, application.kill_token),
    ]);
    body
}

/// A section for each streaming query, those that need attention first.
pub(super) fn of_program(application: &Application<'_>) -> Html {
    let mut streams: Vec<_> =
        application.record.streams.iter().map(|stream| Stream::new(application, stream, "read")).collect();
    streams.sort_by_key(|stream| (stream.status.state, stream.progress.started_at_ms));
    let mut sections = Html::default();
    for (index, shown) in streams.into_iter().enumerate() {
        let mut body = vec![shown.verdict(), shown.last_error()];
        if index < MAX_DRAWN {
            body.extend([shown.figures(), shown.backlog(), shown.charts()]);
        }
        sections.push(&section(&format!("stream-{index}"), format!("Stream {}", shown.progress.name), "", &body));
    }
    sections
}

struct Stream<'a> {
    record: &'a StreamRecord,
    progress: &'a StreamProgress,
    /// What its rows are counted by.
    verb: &'static str,
    status: StreamStatus,
    /// Now, or when it has stopped.
    end_ms: u64,
    now_ms: u64,
}

impl<'a> Stream<'a> {
    fn new(application: &Application<'_>, record: &'a StreamRecord, verb: &'static str) -> Self {
        let (summary, now_ms) = (&application.record.summary, application.now_ms);
        let status = StreamStatus::new(summary, record, now_ms);
        let end_ms = if status.is_active() { now_ms } else { record.reported_at_ms };
        Self { record, progress: &record.progress, verb, status, end_ms, now_ms }
    }

    /// The oldest first.
    fn recent(&self) -> impl Iterator<Item = &Bucket> {
        self.record.hour.iter().filter(|bucket| self.end_ms.saturating_sub(bucket.start_ms) < RECENT_MS)
    }

    fn verdict(&self) -> Html {
        let (lag, ended) = (duration(self.status.lag_ms), ago(self.end_ms, self.now_ms));
        let (mark, words) = match self.status.state {
            StreamState::Failed => (BAD, format!("It has failed, {ended}.")),
            StreamState::Stopped => (STOPPED, format!("It has stopped, {ended}.")),
            StreamState::Paused => (WARN, format!("It is paused, and {lag} behind its sources.")),
            StreamState::Behind => {
                let grows = self.recent().next().is_none_or(|earlier| self.status.lag_ms >= earlier.lag_ms);
                let trend = if grows { "and the lag grows" } else { "but the lag shrinks" };
                (WARN, format!("It is not keeping up: it is {lag} behind its sources, {trend}."))
            }
            StreamState::Starting => (WAITS, "It has started, and reads what its sources had before.".to_owned()),
            StreamState::KeepingUp => (GOOD, format!("It is keeping up: it has all that its sources had {lag} ago.")),
        };
        verdict(mark, text(words))
    }

    fn figures(&self) -> Html {
        let (recent, progress, verb) =
            (self.recent().fold(Bucket::default(), Bucket::merged), self.progress, self.verb);
        let mut figures = vec![
            (duration(self.status.lag_ms), "lag".to_owned()),
            (rate(recent.rows_per_second()), format!("rows {verb} a second, in the last 5 min")),
            (recent.round_ms().map_or_else(|| "–".to_owned(), duration), "a round, in the last 5 min".to_owned()),
        ];
        figures.retain(|_| self.status.is_active());
        figures.extend([
            (count(progress.rows), format!("rows {verb} in all")),
            (count(progress.rounds), "rounds in all".to_owned()),
            (duration(self.end_ms.saturating_sub(progress.started_at_ms)), "since its start".to_owned()),
        ]);
        tiles(figures)
    }

    fn last_error(&self) -> Html {
        if self.progress.last_error.is_empty() {
            return Html::default();
        }
        let title = element(
            "strong",
            &[],
            &[text(format!("Last error, {}", ago(self.progress.last_error_at_ms, self.now_ms)))],
        );
        element("div", &[("class", "failure")], &[title, element("pre", &[], &[text(&self.progress.last_error)])])
    }

    fn backlog(&self) -> Html {
        let row = |source: &SourceBacklog| {
            vec![(Text("Source"), span("wrap", &source.source)), (Text("Backlog"), pending(source))]
        };
        table("Backlog", self.progress.backlog.iter().map(row).collect(), "No source has been looked at yet.")
    }

    fn charts(&self) -> Html {
        let hour = self.period("last hour", &self.record.hour, HOUR, ["−60 min", "−30", "now"]);
        let day = self.period("last day", &self.record.day, DAY, ["−24 h", "−12", "now"]);
        [hour, day].into_iter().collect()
    }

    fn period(&self, name: &str, buckets: &VecDeque<Bucket>, resolution: Resolution, mut marks: [&str; 3]) -> Html {
        if !self.status.is_active() {
            marks[2] = "its end";
        }
        let chart = |title: &str, value: fn(&Bucket) -> Option<f64>, words: fn(f64) -> String| {
            let points: Vec<(u64, f64)> =
                buckets.iter().filter_map(|bucket| Some((bucket.start_ms, value(bucket)?))).collect();
            let highest = words(points.iter().map(|(_, value)| *value).fold(0.0, f64::max));
            let label = format!("{title}, {name}: at most {highest}");
            let caption = [element("strong", &[], &[text(title)]), text(format!(" {name}, at most {highest}"))];
            element(
                "figure",
                &[],
                &[element("figcaption", &[], &caption), series(&label, &points, resolution, self.end_ms, marks)],
            )
        };
        let charts = [
            chart("Lag", |bucket| Some(bucket.lag_ms as f64), milliseconds),
            chart("Rows a second", |bucket| Some(bucket.rows_per_second()), rate),
            chart("Time of a round", |bucket| bucket.round_ms().map(|ms| ms as f64), milliseconds),
        ];
        under("charts thirds", charts.into_iter().collect())
    }
}

fn pending(source: &SourceBacklog) -> Html {
    let counts = [(source.records, "record"), (source.files, "file"), (source.versions, "version")];
    let mut parts: Vec<String> =
        counts.into_iter().filter(|(some, _)| *some > 0).map(|(some, noun)| counted(some, noun)).collect();
    parts.extend((source.bytes > 0).then(|| bytes(source.bytes)));
    match (source.is_pending, parts.is_empty()) {
        (false, _) => span("soft", "none"),
        (true, true) => text("being read"),
        (true, false) => text(parts.join(", ")),
    }
}

fn rate(rows: f64) -> String {
    match format!("{rows:.0}").parse::<u64>() {
        Ok(whole @ 100..) => count(whole),
        _ if rows > 0.0 && rows < 0.1 => "< 0.1".to_owned(),
        _ => format!("{rows:.1}"),
    }
}

fn milliseconds(ms: f64) -> String {
    duration(format!("{ms:.0}").parse().unwrap_or(0))
}
