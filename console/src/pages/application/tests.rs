use lake_job_file::{LoadOptions, parse};
use lake_proto::{ErrorClass, Fault, Role};
use lake_record::ViolatingRows;

use super::*;
use crate::pages::fixture::{record, step, summary};
use crate::pages::page_header::PageHeader;
use crate::pages::sound::{ESCAPED, HOSTILE, assert_sound};

fn drawn(record: &ApplicationRecord, kill_token: Option<&str>) -> String {
    searched(record, kill_token, "")
}

fn searched(record: &ApplicationRecord, kill_token: Option<&str>, words: &str) -> String {
    let wanted = Wanted { text: words.to_owned() };
    let page = application(&Application {
        record,
        earlier: &[],
        wanted: &wanted,
        kill_token,
        output: None,
        stderr: None,
        now_ms: 66_000,
    });
    let page = page.body.into_string();
    assert_sound(&page);
    page
}

fn shown(record: &ApplicationRecord) -> Page {
    application(&Application {
        record,
        earlier: &[],
        wanted: &Wanted::default(),
        kill_token: None,
        output: None,
        stderr: None,
        now_ms: 6_000,
    })
}

#[test]
fn the_page_shows_steps_checks_inputs_attempts_and_queries_and_escapes_them() {
    let page = drawn(&record(), Some("token-1"));
    assert!(page.contains(ESCAPED), "{page}");
    for expected in [
        "12,345",
        "3 → 4",
        "345 violated (drop)",
        "✓ 1 holds",
        "3.4 %",
        "Another master led while it ran",
        "signal 9",
        ">still running<",
        "2 of 2 tasks",
        "2 of 5 tasks",
        "0 of 3 tasks",
        "2 failed attempts",
        "42.0 s",
        "href=\"#step-1\"",
        "id=\"step-2\"",
        "read version 9 of bronze.orders",
        "existing table",
        "name=\"csrf\" value=\"token-1\"",
        "method=\"post\"",
        "job.toml of this run was not kept.",
    ] {
        assert!(page.contains(expected), "{expected} is not in {page}");
    }
}

#[test]
fn a_number_of_violations_leads_to_some_of_the_rows() {
    let mut record = record();
    assert!(!drawn(&record, None).contains("violating-0"));
    record.violating = vec![ViolatingRows {
        table: HOSTILE.to_owned(),
        expectation: HOSTILE.to_owned(),
        columns: vec![HOSTILE.to_owned(), "amount".to_owned()],
        rows: vec![vec![Some(HOSTILE.to_owned()), None], vec![Some("Ann".to_owned()), Some("-1".to_owned())]],
    }];
    let page = drawn(&record, None);
    for expected in [
        "<a href=\"#violating-0\">345</a>",
        "id=\"violating-0\"",
        ">Ann<",
        ">NULL<",
        ">-1<",
        "<a href=\"#violating-0\" class=\"warn\">",
    ] {
        assert!(page.contains(expected), "{expected} is not in {page}");
    }
}

#[test]
fn a_failure_is_said_once_with_what_to_do_and_another_one_of_a_step_is_kept() {
    let fault = Fault::new(ErrorClass::InvalidJob, "sql", "no column named price");
    let mut record = record();
    record.summary = ApplicationSummary { failure: Some(fault.clone()), ..summary("FAILED") };
    record.attempts[0].failure = Some(fault.clone());
    record.steps[0].failure = Some(fault);
    record.steps[1].failure = Some(Fault::new(ErrorClass::InvalidJob, "sql", "no column named day"));
    let page = drawn(&record, None);
    assert_eq!(page.matches("no column named price").count(), 1, "{page}");
    assert_eq!(page.matches("href=\"#failure\"").count(), 2, "{page}");
    assert!(page.contains("no column named day") && page.contains("What to do: </strong>Correct"), "{page}");
}

#[test]
fn rows_read_are_those_of_all_scans_and_unknown_without_all_queries() {
    let mut record = record();
    assert!(drawn(&record, None).contains("<b>–</b><span>rows read<"));
    record.is_partial = false;
    assert!(drawn(&record, None).contains("<b>60</b><span>rows read<"));
}

#[test]
fn a_session_has_queries_with_their_statements_and_no_steps() {
    let mut record = record();
    record.summary.kind = "session".to_owned();
    record.steps.clear();
    record.queries.truncate(1);
    record.queries[0].step = "SELECT count(*) FROM gold.sales".to_owned();
    let page = drawn(&record, None);
    assert!(page.contains("Statement") && page.contains("SELECT count(*) FROM gold.sales"), "{page}");
    for absent in ["id=\"steps\"", "id=\"pipeline\"", "steps done"] {
        assert!(!page.contains(absent), "{absent} is in {page}");
    }
}

#[test]
fn only_what_runs_can_be_killed() {
    let mut record = record();
    assert!(!drawn(&record, None).contains("<form"));
    record.summary.is_killing = true;
    let page = drawn(&record, Some("token-1"));
    assert!(!page.contains("<form") && page.contains(">KILLING<"), "{page}");
    record.summary = summary("FAILED");
    assert!(!drawn(&record, Some("token-1")).contains("<form"));
}

fn pipeline(job: &str) -> lake_job::Pipeline {
    let today = chrono::NaiveDate::from_ymd_opt(2026, 1, 2).unwrap();
    parse("job.toml", job, &LoadOptions::new(today, "/jobs"), &|_| Err(String::new())).unwrap()
}

#[test]
fn an_expectation_names_the_quarantine_that_has_its_rows() {
    let job = "[job]\nname = \"shop\"\n[warehouse]\nroot = \"/data\"\n\
        [[source]]\nname = \"landing\"\nkind = \"files\"\nformat = \"csv\"\npath = \"/in/\"\n\
        [[table]]\nname = \"bronze.orders\"\nfrom = \"landing\"\nmode = \"append\"\n\
        [[table.expect]]\nname = \"few\"\ncheck = \"price > 0\"\naction = \"quarantine\"\n";
    let mut record = record();
    record.steps.truncate(1);
    record.steps[0].table = "bronze.orders".to_owned();
    record.steps[0].expectations[0].action = "quarantine".to_owned();
    assert!(!drawn(&record, None).contains("quarantine in"));
    record.pipeline = Some(pipeline(job));
    let page = drawn(&record, None);
    assert_eq!(page.matches("quarantine in bronze.orders_quarantine").count(), 1, "{page}");
}

#[test]
fn a_job_is_drawn_from_what_was_submitted_before_anything_runs() {
    let job = "[job]\nname = \"shop\"\n[warehouse]\nroot = \"/data\"\n\
        [[source]]\nname = \"landing\"\nkind = \"files\"\nformat = \"csv\"\npath = \"/in/\"\n\
        [[table]]\nname = \"bronze.orders\"\nfrom = \"landing\"\nmode = \"append\"\n\
        [[table]]\nname = \"gold.days\"\nsql = \"SELECT o.day FROM bronze.orders o JOIN silver.days d ON o.day = d.day\"\n\
        mode = \"overwrite\"\n";
    let mut record = ApplicationRecord { pipeline: Some(pipeline(job)), ..ApplicationRecord::default() };
    record.summary = ApplicationSummary { started_at_ms: 0, ..summary("SUBMITTED") };
    let page = drawn(&record, None);
    for expected in [
        "csv files · landing",
        "bronze · bronze.orders",
        "silver · existing table, silver.days",
        "gold · gold.days",
        "0 / 2",
        "from = &quot;landing&quot;",
        "No step has started yet.",
        "Nothing has started yet.",
    ] {
        assert!(page.contains(expected), "{expected} is not in {page}");
    }
    assert_eq!(page.matches("class=\"arrow\"").count(), 3, "{page}");
    record.steps = vec![step("bronze.orders")];
    let page = drawn(&record, None);
    assert!(page.contains("1 / 2") && page.contains("12,000 rows → v4"), "{page}");
}

#[test]
fn a_document_has_a_name_a_way_home_and_nothing_inline() {
    let page_header = PageHeader {
        id: 1,
        role: Role::Leader,
        term: 7,
        relay_id: None,
        leader: Some(HOSTILE.to_owned()),
        now_ms: 6_000,
    };
    let page = shown(&record()).document(&page_header);
    assert_sound(&page);
    for expected in [
        "<!doctype html><html lang=\"en\">",
        "<title>&lt;img",
        "<a class=\"brand\" href=\"/\">",
        "<a href=\"/history\" aria-current=\"true\">",
        "<nav class=\"crumbs\" aria-label=\"Breadcrumbs\"><ol><li><a href=\"/history\">Runs</a></li>",
        "<main id=\"main\" data-live=\"events\">",
        "role=\"alert\" hidden",
        "href=\"#main\"",
    ] {
        assert!(page.contains(expected), "{expected} is not in {page}");
    }
    let missing = crate::pages::missing("There is no page at '<b>'.").document(&page_header);
    assert_sound(&missing);
    assert!(missing.contains("&#39;&lt;b&gt;&#39;") && missing.contains("data-live=\"off\""), "{missing}");
    let bad = crate::pages::bad(&crate::pages::Bad("'limit' is '<b>'".to_owned())).document(&page_header);
    assert_sound(&bad);
}

#[test]
fn a_damaged_or_finished_record_says_so_and_stays_as_it_is() {
    let mut record = record();
    record.origin = Origin::Damaged;
    assert!(drawn(&record, None).contains("history file that is damaged"));
    assert_eq!(shown(&record).freshness, Freshness::Still);
}

#[test]
fn a_kill_on_request_has_one_notice_and_is_never_shown_as_a_failure() {
    let killed = Fault::new(ErrorClass::Cancelled, "killed", "the application was killed on request");
    let mut record = record();
    record.summary = ApplicationSummary { failure: Some(killed.clone()), ..summary("KILLED") };
    record.attempts.iter_mut().for_each(|attempt| attempt.failure = Some(killed.clone()));
    record.steps.iter_mut().for_each(|step| step.failure = Some(killed.clone()));
    let page = drawn(&record, None);
    assert!(!page.contains("class=\"failure\""), "{page}");
    assert_eq!(page.matches("<p class=\"notice calm\">the application was killed on request</p>").count(), 1, "{page}");
    let soft = "<div class=\"soft small wrap\">the application was killed on request</div>";
    assert_eq!(page.matches(soft).count(), record.attempts.len() + record.steps.len(), "{page}");
}

#[test]
fn of_two_hundred_tables_those_that_run_or_failed_come_first_and_the_graph_is_folded() {
    let state = |number: u64| match number {
        7 => StepState::Failed,
        8 => StepState::Running,
        _ => StepState::Committed,
    };
    let step = |number: u64| StepRecord {
        table: format!("{}.t{number}", if number < 150 { "bronze" } else { "gold" }),
        state: state(number),
        started_at_ms: 3_000,
        ..StepRecord::default()
    };
    let record = ApplicationRecord {
        summary: ApplicationSummary { app_id: "app-1".to_owned(), ..summary("RUNNING") },
        steps: (0..200).map(step).collect(),
        ..ApplicationRecord::default()
    };
    let page = drawn(&record, None);
    for expected in [
        "Other steps: 198 committed",
        "layer, bronze, 150 tables, 1 failed, 1 running, 148 done",
        "href=\"/applications/app-1?text=gold.#pipeline\"",
        "the 20 longest of 200 steps",
    ] {
        assert!(page.contains(expected), "{expected} is not in {page}");
    }
    let places = ["bronze.t7<", "bronze.t8<", "Other steps"].map(|words| page.find(words).unwrap());
    assert!(places.is_sorted(), "{places:?}");
    assert!(page.len() < 300_000, "{} bytes", page.len());
    let found = searched(&record, None, "GOLD.T199");
    assert!(found.contains("1 of 200") && found.contains("gold, gold.t199") && !found.contains("layer, "), "{found}");
    assert!(found.find("gold.t199<").unwrap() < found.find("Other steps").unwrap(), "{found}");
    let layer = searched(&record, None, "gold.");
    assert!(layer.contains("gold, gold.t150") && !layer.contains("bronze, bronze.t1"), "{layer}");
    assert!(searched(&record, None, "<b>").contains("No step has this in its name."));
}

#[test]
fn an_ended_run_is_started_again_from_its_page() {
    let job = "[job]\nname = \"shop\"\n[params]\nday = { type = \"string\", default = \"it's\" }\n\
         [warehouse]\nroot = \"/data\"\n\
         [[table]]\nname = \"gold.daily\"\nsql = \"SELECT 1 AS n\"\nmode = \"overwrite\"\n";
    let mut record = ApplicationRecord { pipeline: Some(pipeline(job)), ..record() };
    assert!(!drawn(&record, Some("token-1")).contains("/again\""), "it runs");
    record.summary = summary("FAILED");
    record.steps[0].state = StepState::Committed;
    record.steps[1].state = StepState::Failed;
    let page = drawn(&record, Some("token-1"));
    assert!(page.contains("/again\"") && page.contains("Run again from the failed step"), "{page}");
    assert!(page.contains("#again\">With other parameters<") && page.contains("id=\"again\""), "{page}");
    assert!(page.contains("--param &#39;day=it&#39;\\&#39;&#39;s&#39;"), "{page}");
    record.written = Some(lake_proto::written::Written::default());
    record.pipeline.as_mut().unwrap().params.insert("day".to_owned(), HOSTILE.to_owned());
    let page = drawn(&record, Some("token-1"));
    assert!(page.contains(&format!("name=\"param.day\" value=\"{ESCAPED}")) && !page.contains("--param"), "{page}");
    assert_eq!(page.matches("name=\"csrf\" value=\"token-1\"").count(), 2, "{page}");
    record.steps[1].state = StepState::Committed;
    let page = drawn(&record, Some("token-1"));
    assert!(page.contains(">Run again<") && !page.contains("from the failed step"), "{page}");
    assert!(!drawn(&record, None).contains("/again\""));
}

#[test]
fn a_bar_of_the_timeline_is_as_long_as_its_label_says() {
    let mut record = record();
    record.steps[0].took_ms = 12_000;
    let page = drawn(&record, None);
    assert!(
        page.contains(">12.0 s + 30.0 s ✓<") && page.contains("waited 30.0 s for upkeep and to be recorded"),
        "{page}"
    );
}

#[test]
fn what_to_do_follows_the_code_of_the_failure() {
    let fault = Fault::new(ErrorClass::Resource, "memory", "no room for a sort");
    let summary = ApplicationSummary { failure: Some(fault), ..summary("FAILED") };
    let page = drawn(&ApplicationRecord { summary, ..record() }, None);
    assert!(
        page.contains("What to do: </strong>Give the workers more memory") && page.contains("(--driver-memory).<"),
        "{page}"
    );
}

#[test]
fn a_thousand_steps_leave_the_page_small_and_each_is_found() {
    let mut record = record();
    record.pipeline = None;
    record.steps = (0..1_000).map(|number| step(&format!("gold.t{number}x"))).collect();
    let page = drawn(&record, None);
    assert!(page.len() < 200_000 && page.contains("Left out: 950 steps"), "{}", page.len());
    let link = "href=\"/tables/gold.t999x\"";
    assert!(!page.contains(link) && searched(&record, None, "t999x").contains(link));
}
