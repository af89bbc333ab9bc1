//! Jobs that the masters run by themselves. Pure.

use lake_proto::schedule::in_words;
use lake_proto::v1::ScheduleStatus;

use crate::pages::application::TOKEN_FIELD;
use crate::pages::frame::{Page, Place};
use crate::pages::html::Column::{Instant, Text};
use crate::pages::html::{Html, badge, dash, element, instant, link, section, span, table, text, under, void};
use crate::pages::link::{self as to, linked_job};
use crate::pages::state::{GOOD, STOPPED};

/// A schedule with what its forms must carry; without that it cannot be changed from here.
pub type Scheduled = (ScheduleStatus, Option<String>);

/// The page.
pub fn schedules(all: &[Scheduled]) -> Page {
    let mut rows = Vec::new();
    for (schedule, token) in all {
        let state = if schedule.is_paused { badge("PAUSED", STOPPED) } else { badge("ACTIVE", GOOD) };
        rows.push(vec![
            (Text("Job"), linked_job(&schedule.job_name)),
            (Text("State"), state),
            (Text("Runs"), when(schedule)),
            (Instant("Next"), next(schedule)),
            (Text("Last run"), last(schedule)),
            (Text("Change"), token.as_ref().map_or_else(dash, |token| forms(schedule, token))),
        ]);
    }
    let remark = rows.len().to_string();
    let list = table("Schedules", rows, "No job has a schedule. Register one with lake submit --schedule job.toml.");
    let body = [element("h1", &[], &[text("Schedules")]), section("list", "Schedules", remark, &[list])];
    Page::top("Schedules".to_owned(), Place::Schedules, body.into_iter().collect())
}

pub(super) fn when(schedule: &ScheduleStatus) -> Html {
    let mut cell = match in_words(schedule) {
        Some(words) if schedule.fresh_by.is_empty() => return text(words),
        Some(words) => text(words),
        None => span("mono nowrap", &schedule.cron),
    };
    cell.push(&under("soft small", text(&schedule.time_zone)));
    cell
}

fn next(schedule: &ScheduleStatus) -> Html {
    if schedule.next_ms.is_empty() {
        return dash();
    }
    schedule.next_ms.iter().map(|at_ms| under("", instant(*at_ms))).collect()
}

fn last(schedule: &ScheduleStatus) -> Html {
    match schedule.last_app_id.as_str() {
        "" => dash(),
        app_id => link(&to::application(app_id), app_id),
    }
}

fn forms(schedule: &ScheduleStatus, token: &str) -> Html {
    let (verb, label) = if schedule.is_paused { ("resume", "Resume") } else { ("pause", "Pause") };
    let form = |(verb, label): (&str, &str)| {
        let field = void("input", &[("type", "hidden"), ("name", TOKEN_FIELD), ("value", token)]);
        let hint = format!("{label}: {}", schedule.job_name);
        let button = element("button", &[("aria-label", &hint)], &[text(label)]);
        let action = to::change_schedule(&schedule.job_name, verb);
        element("form", &[("method", "post"), ("action", &action)], &[field, button])
    };
    element("div", &[("class", "within")], &[form((verb, label)), form(("run", "Run now"))])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pages::sound::{ESCAPED, HOSTILE, assert_sound};

    #[test]
    fn a_schedule_has_its_next_ticks_and_can_be_paused_resumed_and_run() {
        let daily = ScheduleStatus {
            job_name: "orders".to_owned(),
            cron: "0 5 * * *".to_owned(),
            time_zone: "Europe/Berlin".to_owned(),
            next_ms: vec![1_795_253_412_000, 1_795_339_812_000],
            last_app_id: "app-1".to_owned(),
            ..ScheduleStatus::default()
        };
        let paused = ScheduleStatus {
            job_name: "gold".to_owned(),
            after: vec!["orders".to_owned(), HOSTILE.to_owned()],
            is_paused: true,
            ..ScheduleStatus::default()
        };
        let page = schedules(&[(daily.clone(), Some("t-1".to_owned())), (paused, Some("t-2".to_owned()))]);
        let page = page.body.into_string();
        assert_sound(&page);
        for expected in [
            "0 5 * * *",
            "Europe/Berlin",
            "2026-11-21 09:30:12",
            "2026-11-22 09:30:12",
            "href=\"/applications/app-1\"",
            "action=\"/schedules/orders/pause\"",
            "action=\"/schedules/orders/run\"",
            "action=\"/schedules/gold/resume\"",
            "after orders, ",
            ESCAPED,
        ] {
            assert!(page.contains(expected), "{expected} is not in {page}");
        }
        assert!(!schedules(&[(daily, None)]).body.into_string().contains("<form"));
        assert!(schedules(&[]).body.into_string().contains("lake submit --schedule"));
    }
}
