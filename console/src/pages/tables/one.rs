//! One table: what it is, how it became so, whether it was good, who makes and reads it. Pure.

use std::collections::BTreeMap;

use lake_job::Model;
use lake_proto::quantity::{FILE_SIZE_BOUNDS, bytes, count, counted};
use lake_record::table_history::{Runs, TableHistory, Write, table_histories, without_slash};
use lake_record::{ApplicationSummary, TableRecord};

use super::{GatewayPart, href, lineage, rows};
use crate::pages::application::{figures, linked, state_of_step, versions};
use crate::pages::asked::{Asked, Bad};
use crate::pages::draw::charts::histogram;
use crate::pages::draw::graph::Shape;
use crate::pages::draw::strip::sparkline;
use crate::pages::frame::{Freshness, Page, Place};
use crate::pages::html::Column::{Instant, Number, Text};
use crate::pages::html::{
    Cell, Html, dash, element, empty, facts, heading, instant, link, moment, number, optional, section, share, span,
    table as table_of, text, under,
};
use crate::pages::link::{self as to, linked_job};
use crate::{Part, Window};

const LIMIT: usize = 50;
const MOST: usize = 1_000;
/// Runs in the line of an expectation.
const RUNS_SHOWN: usize = 30;

/// Which part of a table's history is asked for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Wanted {
    location: String,
    window: Window,
}

impl Wanted {
    /// As asked by `location`, `offset` and `limit`.
    ///
    /// # Errors
    /// When one of them is not valid, or something else is asked for.
    pub fn of(asked: &Asked) -> Result<Self, Bad> {
        asked.only(&["location", "offset", "limit"])?;
        Ok(Self { location: asked.text("location")?, window: Window::of(asked, LIMIT, MOST)? })
    }

    /// Where the table is that is asked for; empty = anywhere.
    pub fn location(&self) -> &str {
        &self.location
    }
}

/// The page of a table; `None` when no step wrote or read one of that name, and there is no gateway to ask.
pub fn table(runs: &Runs, name: &str, wanted: &Wanted, gateway: GatewayPart) -> Option<Page> {
    let all = table_histories(runs);
    let same_name: Vec<&TableHistory<'_>> = all
        .iter()
        .filter(|table_history| to::dotted(table_history.name) == to::dotted(name) || table_history.location == name)
        .collect();
    let is_asked = |table_history: &&&TableHistory<'_>| table_history.location == without_slash(&wanted.location);
    let table_history = if wanted.location.is_empty() {
        // The one that was written last.
        same_name.iter().max_by_key(|table_history| table_history.begun().next().map(Write::at_ms))
    } else {
        same_name.iter().find(is_asked)
    };
    let Some(&table_history) = table_history else {
        let body = [element("h1", &[], &[text(name)]), rows::from_gateway(name, "")];
        let is_asked = gateway == GatewayPart::Embedded && wanted.location.is_empty();
        return is_asked.then(|| Page::below(Place::Tables, name, Freshness::Still, body));
    };
    let rows = match gateway {
        GatewayPart::Embedded => rows::from_gateway(table_history.name, table_history.location),
        GatewayPart::Absent => rows::section_of(table_history),
    };
    let body = [
        head(table_history, &same_name, &all),
        contents(gateway),
        summary(table_history),
        model(table_history),
        columns(table_history),
        rows,
        expectations(table_history),
        users(table_history),
        lineage::around(runs, table_history),
        history(table_history, wanted, &all),
        sizes(table_history),
    ];
    Some(Page::below(Place::Tables, name, Freshness::Live, body))
}

fn contents(gateway: GatewayPart) -> Html {
    let mut parts = vec![("Columns", "#columns")];
    if gateway == GatewayPart::Embedded {
        parts.extend([("Rows", "#rows"), ("Rights", "#rights")]);
    }
    parts.extend([
        ("Data quality", "#quality"),
        ("Jobs", "#users"),
        ("Lineage", "#lineage"),
        ("Versions", "#versions"),
    ]);
    let links: Html = parts.into_iter().map(|(label, id)| link(id, label)).collect();
    element("nav", &[("class", "within"), ("aria-label", "On this page")], &[links])
}

fn head(table_history: &TableHistory<'_>, same_name: &[&TableHistory<'_>], all: &[TableHistory<'_>]) -> Html {
    let layer = element("span", &[("class", "badge")], &[text(Shape::of_table(table_history.name).name())]);
    let title = element("h1", &[], &[text(table_history.name), text(" "), layer]);
    let mut parts = vec![element("div", &[("class", "title")], &[title])];
    if same_name.len() > 1 {
        let mut links = vec![text("There are tables of this name at several places: ")];
        for (index, other) in same_name.iter().enumerate() {
            if index > 0 {
                links.push(text(", "));
            }
            links.push(if other.location == table_history.location {
                element("strong", &[], &[text(other.location)])
            } else {
                link(&href(other, all), other.location)
            });
        }
        parts.push(element("p", &[("class", "notice")], &links));
    }
    parts.into_iter().collect()
}

fn summary(table_history: &TableHistory<'_>) -> Html {
    let last = table_history.last();
    let partitions = last.filter(|table| !table.partition_by.is_empty()).map(|table| {
        let known = table.partitions.map(|some| format!(" ({})", counted(some, "partition"))).unwrap_or_default();
        text(format!("{}{known}", table.partition_by.join(", ")))
    });
    let [files, size] = super::extent(table_history);
    let list = facts(vec![
        ("Location", span("mono wrap", table_history.location)),
        ("Version", optional(table_history.version(), |version| text(version.to_string()))),
        ("Committed", optional(last.map(|table| table.committed_at_ms), moment)),
        ("Last operation", optional(last, |table| text(&table.operation))),
        ("Rows", optional(last.and_then(|table| table.rows), number)),
        ("Data files", files),
        ("Size", size),
        ("Average file size", optional(last, |table| text(bytes(table.bytes / table.files.max(1))))),
        ("Partitioned by", optional(partitions, |words| words)),
    ]);
    section("summary", "Summary", "as the last run has left it", &[list])
}

/// How good each version of a model is; nothing for all other tables.
fn model(table_history: &TableHistory<'_>) -> Html {
    let measured = |write: &Write<'_>, measure: &str| -> Option<f64> {
        let after = write.step.table_after.as_ref()?;
        after.operation_metrics.get(&Model::metric(measure))?.parse().ok()
    };
    // A model of classes has other measures than one of numbers.
    let is_known = |measure: &&str| table_history.writes.iter().any(|write| measured(write, measure).is_some());
    let known: Vec<&'static str> = Model::MEASURES.into_iter().filter(is_known).collect();
    if known.is_empty() {
        return Html::default();
    }
    let mut rows = Vec::new();
    for write in table_history.writes.iter().take(RUNS_SHOWN) {
        let measures: Vec<Option<f64>> = known.iter().map(|measure| measured(write, measure)).collect();
        if measures.iter().all(Option::is_none) {
            continue;
        }
        let mut row = vec![(Number("Version"), optional(write.step.version, |version| text(version.to_string())))];
        for (name, measure) in known.iter().copied().zip(measures) {
            row.push((Number(name), optional(measure, |measure| text(format!("{measure:.4}")))));
        }
        row.extend([(Instant("Trained"), instant(write.at_ms())), (Text("Run"), linked(write.run))]);
        rows.push(row);
    }
    let remark = "measured on rows that were held out of training";
    section("model", "Model", remark, &[table_of("Measures", rows, "No version has been measured lately.")])
}

fn columns(table_history: &TableHistory<'_>) -> Html {
    let last = table_history.last();
    let is_partition = |table: &TableRecord, name: &str| table.partition_by.iter().any(|column| column == name);
    let mut rows = Vec::new();
    if let Some(table) = last {
        for column in &table.columns {
            rows.push(vec![
                (Text("Column"), span("mono", &column.name)),
                (Text("Type"), span("mono", &column.data_type)),
                (Text("NULL"), text(if column.is_nullable { "may be NULL" } else { "NOT NULL" })),
                (Text("Role"), text(if is_partition(table, &column.name) { "partition" } else { "" })),
            ]);
        }
    }
    let remark = last.map(|table| format!("{} at version {}", table.columns.len(), table.version)).unwrap_or_default();
    section(
        "columns",
        "Columns",
        remark,
        &[table_of("Columns", rows, "Columns are not known: no job has written this table.")],
    )
}

fn history(table_history: &TableHistory<'_>, wanted: &Wanted, all: &[TableHistory<'_>]) -> Html {
    let window = wanted.window;
    let Part { items: rows, total } = Part::of(table_history.begun(), window).map(written);
    let remark = window.remark(rows.len(), total);
    let body = table_of("Versions", rows, "No job has written this table.");
    let turns = window.turns("Pages of the list of versions", &href(table_history, all), &[], total);
    element("section", &[("id", "versions")], &[heading("Versions that runs have written", remark), body, turns])
}

fn written(write: &Write<'_>) -> Vec<Cell> {
    let (run, step) = (write.run, write.step);
    let after = step.table_after.as_ref();
    let mut metrics = Html::default();
    for (key, value) in after.iter().flat_map(|table| &table.operation_metrics) {
        metrics.push(&under("small nowrap", text(format!("{key} {}", figure(value)))));
    }
    let mut name = linked(run);
    name.push(&under("mono soft nowrap small", text(&run.app_id)));
    let [_, rows, size, files] = figures(step);
    let metrics = match metrics.is_empty() {
        true => dash(),
        false => element("details", &[], &[element("summary", &[], &[text("Show")]), metrics]),
    };
    vec![
        (Number("Version"), versions(step)),
        (Text("Operation"), optional(after, |table| text(&table.operation))),
        (Text("Run"), name),
        (Text("State"), state_of_step(step)),
        (Instant("Committed"), instant(write.at_ms())),
        (Number("Rows written"), rows),
        (Number("Size"), size),
        (Number("Files"), files),
        (Text("Checks"), super::checks(step)),
        (Text("Metrics of the commit"), metrics),
    ]
}

/// Figures in commits are text.
fn figure(value: &str) -> String {
    value.parse().map_or_else(|_| value.to_owned(), count)
}

fn sizes(table_history: &TableHistory<'_>) -> Html {
    let with_sizes = table_history.last().filter(|table| table.file_sizes.iter().any(|files| *files > 0));
    let Some(table) = with_sizes else {
        return section("files", "File sizes", "", &[empty("File sizes are not known yet.")]);
    };
    let mut names: Vec<String> = FILE_SIZE_BOUNDS.iter().map(|bound| format!("≤ {}", short(*bound))).collect();
    names.push(format!("> {}", short(FILE_SIZE_BOUNDS.last().copied().unwrap_or_default())));
    let buckets: Vec<(String, u64)> = names.into_iter().zip(table.file_sizes.iter().copied()).collect();
    let words: Vec<String> = buckets.iter().map(|(name, files)| format!("{name}: {files}")).collect();
    let chart = histogram(&format!("Data files by size: {}", words.join(", ")), &buckets);
    let remark = format!("{} at version {}", counted(table.files, "data file"), table.version);
    section("files", "File sizes", remark, &[element("div", &[("class", "scroll")], &[chart])])
}

/// Bounds are whole numbers of their unit.
fn short(bound: u64) -> String {
    bytes(bound).replace(".0 ", " ")
}

fn expectations(table_history: &TableHistory<'_>) -> Html {
    // From the oldest run to the newest.
    type Check<'a> = (&'a Write<'a>, u64, Option<u64>, &'a str);
    let mut found: BTreeMap<&str, Vec<Check<'_>>> = BTreeMap::new();
    for write in table_history.writes.iter().take(RUNS_SHOWN).rev() {
        for expectation in &write.step.expectations {
            let line = (write, expectation.violations, expectation.checked, expectation.action.as_str());
            found.entry(&expectation.name).or_default().push(line);
        }
    }
    let mut rows = Vec::new();
    for (name, runs) in &found {
        let shares: Vec<f64> = runs.iter().map(|(_, violations, checked, _)| part(*violations, *checked)).collect();
        let violated = runs.iter().filter(|(_, violations, _, _)| *violations > 0).count();
        let Some((newest, violations, checked, action)) = runs.last() else { continue };
        let hint = format!("{name}: violated in {violated} of the last {}", counted(runs.len(), "run"));
        let sign = if *violations == 0 { span("good", "✓ holds") } else { span("warn", "✕ violated") };
        rows.push(vec![
            (Text("Expectation"), text(name)),
            (Text("Action"), text(action)),
            (Text("Last result"), sign),
            (
                Number("Violations"),
                link(&format!("{}#quality", to::application(&newest.run.app_id)), count(*violations)),
            ),
            (Number("Share"), optional(*checked, |checked| text(share(*violations, checked)))),
            (Text("From run to run"), sparkline(&shares, &hint)),
            (Number("Runs violated"), text(format!("{violated} of {}", runs.len()))),
            (Text("Last run"), linked(newest.run)),
        ]);
    }
    let remark = format!("over the last {} runs at most", RUNS_SHOWN);
    let body = table_of("Expectations", rows, "No step that wrote it has an expectation.");
    section("quality", "Data quality", remark, &[body])
}

fn part(violations: u64, checked: Option<u64>) -> f64 {
    match checked {
        Some(checked) if checked > 0 => (violations as f64) / (checked as f64),
        Some(_) | None if violations > 0 => 1.0,
        Some(_) | None => 0.0,
    }
}

fn users(table_history: &TableHistory<'_>) -> Html {
    let mut rows = Vec::new();
    let mut add =
        |job: &str, does: &str, how: Html, run: &ApplicationSummary, at_ms, version: Option<i64>, runs: usize| {
            rows.push(vec![
                (Text("Job"), linked_job(job)),
                (Text("Access"), text(does)),
                (Text("Mode or target table"), how),
                (Text("Last run"), linked(run)),
                (Instant("When"), instant(at_ms)),
                (Number("Version"), optional(version, |version| text(version.to_string()))),
                (Number("Runs"), number(runs)),
            ]);
        };
    for (job, (write, times)) in table_history.writers() {
        add(job, "writes", text(&write.step.mode), write.run, write.at_ms(), write.step.version, times);
    }
    for ((job, step), reading) in table_history.readers() {
        let times =
            table_history.reads.iter().filter(|other| other.run.job_name == job && other.step.table == step).count();
        let into = link(&to::table(step), step);
        add(job, "reads", into, reading.run, reading.step.started_at_ms, reading.read.version, times);
    }
    section("users", "Who writes and reads it", "", &[table_of("Users", rows, "No jobs.")])
}
