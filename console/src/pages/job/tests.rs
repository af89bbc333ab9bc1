use std::sync::Arc;

use lake_job::Pipeline;
use lake_job_file::{LoadOptions, parse};

use super::*;
use crate::pages::fixture::{self, summary};
use crate::pages::sound::{ESCAPED, HOSTILE, assert_sound};

type Run = (Arc<ApplicationSummary>, Arc<[StepRecord]>);

fn run(number: u64, state: &str, rows_out: u64) -> Run {
    let started_at_ms = 1_000_000 - number * 100_000;
    let summary = ApplicationSummary {
        app_id: format!("app-{number}"),
        waits_for: String::new(),
        submitted_at_ms: started_at_ms - 2_000,
        started_at_ms,
        ended_at_ms: started_at_ms + 60_000,
        ..summary(state)
    };
    (Arc::new(summary), Arc::from([StepRecord { table: HOSTILE.to_owned(), rows_out, ..StepRecord::default() }]))
}

fn drawn(runs: &Runs, compared: Option<[&ApplicationRecord; 2]>) -> String {
    let page = job(&Job { name: HOSTILE, runs, compared, again: None, now_ms: 2_000_000 }).body.into_string();
    assert_sound(&page);
    page
}

fn pipeline(sql: &str) -> Pipeline {
    let job = format!(
        "[job]\nname = \"shop\"\n[warehouse]\nroot = \"/data\"\n[[table]]\nname = \"gold.days\"\nsql = \"{sql}\"\n\
         mode = \"overwrite\"\n"
    );
    let today = chrono::NaiveDate::from_ymd_opt(2026, 1, 2).unwrap();
    parse("job.toml", &job, &LoadOptions::new(today, "/jobs"), &|_| Err(String::new())).unwrap()
}

#[test]
fn the_page_of_a_job_has_its_runs_what_is_usual_and_what_is_different() {
    let runs = [
        run(0, "FINISHED", 10),
        run(1, "FAILED", 0),
        run(2, "FINISHED", 5_000),
        run(3, "FINISHED", 5_000),
        run(4, "FINISHED", 5_000),
    ];
    let page = drawn(&runs, None);
    assert!(page.contains(ESCAPED), "{page}");
    for expected in [
        "<b>1 min 02 s</b><span>usual duration</span>",
        "<b>4 / 5</b><span>runs succeeded</span>",
        "It wrote 10 rows instead of the usual 5,000.",
        "waited for a driver 2.0 s",
        "<ul class=\"legend\">",
        "</span>waited for a driver</li>",
        "href=\"/applications/app-3\"",
        "Duration and rows of the last 5 runs",
        "<option value=\"app-1\" selected>",
    ] {
        assert!(page.contains(expected), "{expected} is not in {page}");
    }
    assert!(!page.contains("Changes in job.toml"), "{page}");
}

#[test]
fn many_runs_are_cut_and_one_alone_is_compared_with_none() {
    let many: Vec<Run> = (0..9).cycle().take(RUNS).map(|number| run(number, "FINISHED", 1)).collect();
    let page = drawn(&many, None);
    assert_eq!(page.matches("class=\"mono soft nowrap\"").count(), SHOWN);
    assert!(page.contains("the last 30") && page.len() < 200_000, "{} bytes", page.len());
    assert!(!drawn(&many[..1], None).contains("<form"));
}

#[test]
fn changed_lines_of_job_toml_are_marked_by_signs_and_elements() {
    let record = |number: u64, pipeline| ApplicationRecord {
        summary: run(number, "FINISHED", 1).0.as_ref().clone(),
        pipeline,
        ..ApplicationRecord::default()
    };
    let (before, after) = (record(1, Some(pipeline("SELECT 1 AS a"))), record(0, Some(pipeline("SELECT 2 AS a"))));
    let runs = [run(0, "FINISHED", 1), run(1, "FINISHED", 1)];
    let page = drawn(&runs, Some([&before, &after]));
    assert!(page.contains("<del>- sql = &quot;SELECT 1 AS a&quot;\n</del>"), "{page}");
    assert!(page.contains("<ins>+ sql = &quot;SELECT 2 AS a&quot;\n</ins>"), "{page}");
    assert!(drawn(&runs, Some([&before, &before])).contains("the same job.toml"));
    assert!(drawn(&runs, Some([&before, &record(0, None)])).contains("was not kept"));
}

#[test]
fn the_last_run_is_started_again_from_the_page_of_its_job() {
    let runs = [run(0, "FINISHED", 1)];
    let (summary, pipeline) = (runs[0].0.as_ref().clone(), Some(pipeline("SELECT 1 AS a")));
    let last = ApplicationRecord { summary, pipeline, ..ApplicationRecord::default() };
    let shown = Job { name: "shop", runs: &runs, compared: None, again: Some((&last, "token-1")), now_ms: 2_000_000 };
    let page = job(&shown).body.into_string();
    assert!(page.contains("action=\"/applications/app-0/again\"") && page.contains("token-1"), "{page}");
}

#[test]
fn two_ids_belong_together() {
    let of = |pairs: &[(&str, &str)]| Wanted::of(&fixture::asked(pairs));
    assert_eq!(of(&[]).unwrap().compared(), None);
    assert_eq!(of(&[("before", "a"), ("after", "b")]).unwrap().compared(), Some(["a", "b"]));
    assert!(of(&[("before", "a")]).is_err() && of(&[("x", "y")]).is_err());
}

#[test]
fn the_grid_has_the_last_run_of_each_day_and_a_backfill_under_its_value() {
    let backfilled = |number: u64, state: &str, day: &str| {
        let (summary, steps) = run(number, state, 1);
        (
            Arc::new(ApplicationSummary { dates: [("day".to_owned(), day.to_owned())].into(), ..(*summary).clone() }),
            steps,
        )
    };
    let runs = [
        backfilled(0, "FINISHED", "2026-03-01"),
        backfilled(1, "FAILED", "2026-03-02"),
        backfilled(2, "FAILED", "2026-03-01"),
    ];
    let page = drawn(&runs, None);
    let places =
        [">Mar 1<", ">Mar 2<", "title=\"FINISHED in app-0\"", "title=\"FAILED in app-1\""].map(|part| page.find(part));
    assert!(places[0].is_some() && places.is_sorted() && !page.contains("FAILED in app-2"), "{page}");
}

#[test]
fn the_grid_goes_by_the_date_that_differs_and_shows_the_run_that_has_done_a_skipped_day() {
    let dated = |number: u64, day: &str, state: lake_record::StepState| -> Run {
        let dates = [("a_since", "2020-01-01"), ("day", day)].map(|(name, date)| (name.to_owned(), date.to_owned()));
        let summary = ApplicationSummary {
            dates: dates.into(),
            kind: "program".to_owned(),
            ..Arc::unwrap_or_clone(run(number, "FINISHED", 1).0)
        };
        (Arc::new(summary), Arc::from([StepRecord { table: "a.b".to_owned(), state, ..StepRecord::default() }]))
    };
    let runs = [
        dated(0, "2026-03-02", lake_record::StepState::Skipped),
        dated(1, "2026-03-01", lake_record::StepState::Committed),
        dated(2, "2026-03-02", lake_record::StepState::Committed),
    ];
    let grid = grid::days(&runs, Html::default()).into_string();
    for expected in ["Mar 1", "Mar 2", "COMMITTED in app-1", "COMMITTED in app-2"] {
        assert!(grid.contains(expected), "{expected}: {grid}");
    }
    let page = drawn(&runs, None);
    assert!(page.contains("It was skipped") && page.contains("<b>2 / 2</b>"), "{page}");
    assert!(!grid.contains("app-0") && !grid.contains("Jan 1"), "{grid}");
}
