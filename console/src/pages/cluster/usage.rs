//! How the cluster was used over the last hour. Pure.

use lake_proto::quantity::{bytes, noun};

use super::Sample;
use crate::pages::draw::charts::{Use, usage};
use crate::pages::html::{Html, element, heading, text};

const HOUR_MS: u64 = 3_600_000;

/// `now` is the newest sample, so the charts agree with the figures above them.
pub(super) fn section(samples: &[Sample], now: Sample) -> Html {
    let now_ms = now.at_ms;
    let from_ms = now_ms.saturating_sub(HOUR_MS);
    let kept: Vec<&Sample> = samples.iter().filter(|sample| sample.at_ms >= from_ms).chain([&now]).collect();
    let cores: Vec<Use> =
        kept.iter().map(|s| Use { at_ms: s.at_ms, used: s.cores_used, total: s.cores_total }).collect();
    let memory: Vec<Use> =
        kept.iter().map(|s| Use { at_ms: s.at_ms, used: s.memory_used_bytes, total: s.memory_total_bytes }).collect();
    let figures = [
        figure("Cores", &cores, now_ms, |number| format!("{number} {}", noun(number, "core", "cores"))),
        figure("Memory", &memory, now_ms, bytes),
    ];
    let charts = element("div", &[("class", "charts")], &figures);
    element("section", &[("id", "use")], &[heading("Usage", "last hour, the peak of every 10 seconds"), charts])
}

fn figure(name: &'static str, points: &[Use], now_ms: u64, words: impl Fn(u64) -> String) -> Html {
    let highest = points.iter().map(|point| point.total.max(point.used)).max().unwrap_or(0);
    let most = points.iter().map(|point| point.used).max().unwrap_or(0);
    let (used, total) = points.last().map_or((0, 0), |now| (now.used, now.total));
    let summary = format!("{} of {} now, at most {}", words(used), words(total), words(most));
    let label = format!("{name} in use over the last hour: {summary}");
    let marks = ["−60 min", "−45", "−30", "−15", "now"];
    let chart = usage(&label, points, now_ms.saturating_sub(HOUR_MS), now_ms, &words(highest), &marks);
    let caption = element("figcaption", &[], &[element("strong", &[], &[text(name)]), text(format!(" {summary}"))]);
    element("figure", &[], &[caption, chart])
}
