//! Alerts that were sent. Pure.

use lake_record::Alert;

use super::Cluster;
use crate::pages::html::Column::{Instant, Text};
use crate::pages::html::{Cell, Html, badge, instant, section, table, text, under};
use crate::pages::link::linked_job;
use crate::pages::state::{BAD, GOOD, WARN};

impl Cluster<'_> {
    /// The last ones; nothing before the first one.
    pub(super) fn alerts(&self) -> Html {
        if self.alerts.is_empty() {
            return Html::default();
        }
        let body = table("Alerts", self.alerts.iter().map(row).collect(), "None.");
        section("alerts", "Alerts", "the last message about each problem", &[body])
    }
}

fn row(alert: &Alert) -> Vec<Cell> {
    let mut message = text(&alert.text);
    let state = match &alert.failure {
        Some(why) => {
            message.push(&under("soft small", text(why)));
            badge("NOT SENT", BAD)
        }
        None if alert.is_over => badge("OVER", GOOD),
        None => badge("OPEN", WARN),
    };
    vec![
        (Text("Job"), linked_job(&alert.job)),
        (Text("State"), state),
        (Text("Message"), message),
        (Instant("Sent"), instant(alert.sent_at_ms)),
    ]
}
