//! What the data was like: expectations, and what was read of which version. Pure.

use lake_job::ExpectationAction;
use lake_proto::quantity::counted;
use lake_record::{ApplicationRecord, ReadKind, ViolatingRows};

use super::Application;
use super::anchor;
use super::listed::Listed;
use crate::pages::html::Column::{Number, Text};
use crate::pages::html::{
    Html, count, dash, element, folded, heading, link, long_table, number, optional, quantity_of_bytes, scroll,
    section, share, span, text,
};
use crate::pages::link as to;

/// The rows of more expectations are closed.
const MOST_EXAMPLES: usize = 5;

pub(super) fn expectations(application: &Application<'_>) -> Html {
    let (record, listed) = (application.record, Listed::new(application));
    let mut rows = Vec::new();
    for step in &record.steps {
        for found in &step.expectations {
            let result = match (found.violations, found.action.as_str()) {
                (0, _) => span("good", "✓ holds"),
                (_, "fail") => span("bad", "✕ violated"),
                (_, _) => span("warn", "✕ violated"),
            };
            let row = vec![
                (Text("Expectation"), text(&found.name)),
                (Text("Step"), to_step(record, &step.table)),
                (Text("Action"), action(record, &step.table, &found.action)),
                (Text("Result"), result),
                (Number("Violations"), violations(record, &step.table, &found.name, found.violations)),
                (Number("Rows checked"), optional(found.checked, number)),
                (Number("Share"), optional(found.checked, |checked| text(share(found.violations, checked)))),
            ];
            rows.push((found.violations > 0, listed.contains(&step.table).then_some(row)));
        }
    }
    let violated = rows.iter().filter(|(is_violated, _)| *is_violated).count();
    let remark = match rows.len() {
        0 => String::new(),
        all => format!("{violated} of {} violated", counted(all, "expectation")),
    };
    let rows = rows.into_iter().filter_map(|(is_violated, row)| Some((is_violated, row?))).collect();
    let list = long_table("Expectations", rows, "No step has an expectation, or none was evaluated yet.");
    let list: Html = [list, if remark.is_empty() { Html::default() } else { listed.note() }].into_iter().collect();
    let mut all: Html = record.violating.iter().enumerate().map(|(place, found)| examples(place, found)).collect();
    if record.violating.len() > MOST_EXAMPLES {
        all = folded("Show rows that violate them", all);
    }
    section("quality", "Data quality", remark, &[list, all])
}

/// Where the page has some of the rows that violate an expectation.
pub(super) fn place_of_rows(record: &ApplicationRecord, table: &str, expectation: &str) -> Option<String> {
    let is_meant = |found: &ViolatingRows| found.table == table && found.expectation == expectation;
    record.violating.iter().position(is_meant).map(|place| format!("#violating-{place}"))
}

/// How many there are, which leads to some of the rows.
fn violations(record: &ApplicationRecord, table: &str, expectation: &str, violations: u64) -> Html {
    match place_of_rows(record, table, expectation) {
        Some(href) => link(&href, count(violations)),
        None => number(violations),
    }
}

fn examples(place: usize, found: &ViolatingRows) -> Html {
    let head: Html = found.columns.iter().map(|name| element("th", &[("scope", "col")], &[text(name)])).collect();
    let mut rows = Html::default();
    for row in &found.rows {
        let value = |value: &Option<String>| match value.as_deref() {
            None => span("soft", "NULL"),
            Some("") => span("soft", "(empty)"),
            Some(value) => text(value),
        };
        let cells: Html = row.iter().map(|cell| element("td", &[], &[value(cell)])).collect();
        rows.push(&element("tr", &[], &[cells]));
    }
    let parts = [element("thead", &[], &[element("tr", &[], &[head])]), element("tbody", &[], &[rows])];
    let title = format!("{} in {}", found.expectation, found.table);
    let rows = scroll(&title, element("table", &[], &parts));
    let heading = heading(&title, "some of the rows that violate it");
    element("div", &[("id", &format!("violating-{place}")), ("class", "examples")], &[heading, rows])
}

/// What becomes of rows that violate an expectation of the step of this table, with the table that has them if there is one.
fn action(record: &ApplicationRecord, table: &str, action: &str) -> Html {
    let mut tables = record.pipeline.iter().flat_map(|pipeline| &pipeline.tables);
    let step = tables.find(|step| step.name.to_string() == table);
    match step.and_then(|step| step.quarantine.as_ref()).filter(|_| action == ExpectationAction::Quarantine.name()) {
        Some(quarantine) => text(format!("{action} in {}", quarantine.name)),
        None => text(action),
    }
}

pub(super) fn reads(application: &Application<'_>) -> Html {
    let (record, listed) = (application.record, Listed::new(application));
    let mut rows = Vec::new();
    for step in record.steps.iter().filter(|step| listed.contains(&step.table)) {
        for read in &step.reads {
            let (name, kind) = match read.kind {
                ReadKind::Table => (link(&to::table(&read.name), &read.name), "table"),
                ReadKind::Source => (text(&read.name), "source"),
            };
            let row = vec![
                (Text("Input"), name),
                (Text("Kind"), text(kind)),
                (Text("Read by"), to_step(record, &step.table)),
                (Number("Version"), optional(read.version, |version| text(version.to_string()))),
                (Number("Files"), optional(read.files, number)),
                (Number("Size"), optional(read.bytes, quantity_of_bytes)),
                (Text("Location"), span("mono wrap", &read.location)),
            ];
            rows.push((false, row));
        }
    }
    let body = long_table("Inputs", rows, "Nothing was read yet.");
    section("reads", "Inputs", "the versions this run read", &[body, listed.note()])
}

fn to_step(record: &ApplicationRecord, table: &str) -> Html {
    match anchor(&record.steps, table) {
        Some(id) => link(&format!("#{id}"), table),
        None => dash(),
    }
}
