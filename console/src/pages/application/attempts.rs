//! Launches of the driver, and why each ended. Pure.

use lake_proto::ErrorClass;
use lake_record::DriverAttempt;

use super::Application;
use super::failed::cause_within;
use crate::pages::html::Column::{Instant, Number, Text};
use crate::pages::html::{Html, dash, duration, instant, link, nowrap, optional, section, table, text};
use crate::pages::link as to;

pub(super) fn attempts(application: &Application<'_>) -> Html {
    let record = application.record;
    let mut rows = Vec::new();
    for attempt in &record.attempts {
        let end_ms = if attempt.ended_at_ms > 0 { attempt.ended_at_ms } else { application.now_ms };
        let worker = match attempt.worker_id.as_str() {
            "" => text("in its client's process"),
            worker => link(&to::worker(worker), worker),
        };
        let took = match attempt.launched_at_ms {
            0 => dash(),
            at_ms => nowrap(duration(end_ms.saturating_sub(at_ms))),
        };
        rows.push(vec![
            (Text("Launch"), text(format!("attempt {}", attempt.number))),
            (Text("Worker"), worker),
            (Instant("Launched"), instant(attempt.launched_at_ms)),
            (Instant("Ended"), instant(attempt.ended_at_ms)),
            (Number("Duration"), took),
            (Text("Exit"), text(exit(attempt))),
            (Text("Cause"), optional(attempt.failure.as_ref(), |fault| cause_within(&record.summary, fault))),
        ]);
    }
    let summary = &record.summary;
    let remark = format!("attempt {}", summary.attempt_label());
    let body = table("Launches of the driver", rows, "No driver has been launched.");
    section("attempts", "Driver", remark, &[body])
}

/// `8 (data-quality)`, `signal 9`.
fn exit(attempt: &DriverAttempt) -> String {
    match (attempt.ended_at_ms, attempt.exit_code, attempt.signal) {
        (0, _, _) => "still running".to_owned(),
        (_, Some(code), _) => match ErrorClass::from_exit_code(code) {
            Some(class) => format!("{code} ({class})"),
            None => code.to_string(),
        },
        (_, None, 0) => "not known".to_owned(),
        (_, None, signal) => format!("signal {signal}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_exit_has_its_number_and_the_name_of_its_class() {
        let attempt = |ended_at_ms, exit_code, signal| {
            exit(&DriverAttempt { ended_at_ms, exit_code, signal, ..DriverAttempt::default() })
        };
        let exits = [
            attempt(0, None, 0),
            attempt(5, Some(0), 0),
            attempt(5, Some(8), 0),
            attempt(5, Some(101), 0),
            attempt(5, None, 9),
            attempt(5, None, 0),
        ];
        assert_eq!(exits, ["still running", "0", "8 (data-quality)", "101", "signal 9", "not known"]);
    }
}
