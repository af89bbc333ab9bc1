//! What `--status` prints on a terminal. Pure.

use lake_proto::Fault;
use lake_proto::quantity::counted;
use lake_proto::v1::ApplicationStatus;
use lake_proto::visible::{aligned, one_line};

use crate::report::{Failed, relaunch, rounds, time};

pub(super) fn text(status: &ApplicationStatus) -> String {
    let paused = if status.is_paused { ", paused" } else { "" };
    let moment = |at_ms: u64| if at_ms == 0 { String::new() } else { time(at_ms) };
    let mut facts = vec![
        ("name", status.name.clone()),
        ("state", format!("{}{paused}", status.state)),
        ("waits for", status.waits_for.clone()),
        ("driver", status.driver_id.clone()),
        ("application", status.app_id.clone()),
        ("pool", status.pool.clone()),
        ("worker", status.worker_id.clone()),
        ("submitted", moment(status.submitted_at_ms)),
        ("started", moment(status.started_at_ms)),
        ("ended", moment(status.ended_at_ms)),
        ("relaunch", relaunch(status).unwrap_or_default()),
    ];
    for step in &status.rounds {
        facts.push((step.table.as_str(), rounds(step)));
    }
    for step in status.steps.iter().filter(|_| status.rounds.is_empty()) {
        let outcome = format!("{}, {}", step.outcome.to_lowercase(), counted(step.rows_out, "row"));
        facts.push((step.table.as_str(), outcome));
    }
    let known = facts.iter().filter(|(_, value)| !value.is_empty());
    let rows: Vec<[String; 2]> = known.map(|(name, value)| [one_line(name), one_line(value)]).collect();
    let failure = status.failure.clone().map(|failure| Failed::from(Fault::from(failure)).to_text());
    format!("{}{}", aligned(&rows), failure.unwrap_or_default())
}
