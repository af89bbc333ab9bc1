//! `[[test]]`: the rows that a step gets, and what it must make of them. Pure.

use std::collections::BTreeMap;

use chrono::{DateTime, NaiveDate, Utc};
use lake_job::{AsOf, Code, ColumnType, FileFormat, InlineRows, Pipeline, Read, Table, Test, TestRows};
use serde_json::Map;

use super::{Lowering, origin};
use crate::decode::json;
use crate::document::{Entry, Node, Value};
use crate::errors::Report;
use crate::{LoadOptions, spec};

/// The tests of a tree, also those that are wrong.
pub(crate) fn nodes(root: &Node) -> &[Node] {
    root.get("test").map(Node::items).unwrap_or_default()
}

/// What the job is read with for a test: its parameters win over those of the command line, and `today` is its day.
pub(crate) fn options(root: &Node, test: &Node, given: &LoadOptions, report: &mut Report) -> LoadOptions {
    let declared: Vec<String> = entries(root, "params").iter().map(|entry| entry.key.clone()).collect();
    let mut options = given.clone();
    for entry in entries(test, "params") {
        let value = match &entry.node.value {
            Value::Text(text) => text.text.clone(),
            Value::Integer(number) => number.to_string(),
            Value::Float(number) => number.to_string(),
            Value::Boolean(value) => value.to_string(),
            // No parameter has such a value; the check of the tree says so.
            Value::List(_) | Value::Table(_) => continue,
        };
        if declared.contains(&entry.key) {
            options.params.push((entry.key.clone(), value));
        } else {
            let message = format!("parameter '{}' is not declared in [params]", entry.key);
            report.suggest(entry.place.error(Code::UnknownParam, "test.params", message), &entry.key, &declared);
        }
    }
    let now = test.get("now").and_then(Node::text).and_then(|text| moment(&text.text));
    if let Some(now) = now {
        options.today = now.date_naive();
    }
    options
}

fn entries<'a>(node: &'a Node, key: &str) -> &'a [Entry] {
    node.get(key).map(Node::entries).unwrap_or_default()
}

/// The test at `index`, with the pipeline that was read for it. `None` when the run leaves its table out, or an error about
/// it is in the report.
pub(crate) fn test(root: &Node, index: usize, pipeline: Pipeline, lowering: &mut Lowering<'_>) -> Option<Test> {
    let before = lowering.report.count();
    let node = nodes(root).get(index)?;
    let written: spec::Test = lowering.decoded(node, "test")?;
    let is_same = |other: &Node| other.get("name").and_then(Node::text).is_some_and(|name| name.text == written.name);
    if nodes(root).iter().take(index).any(is_same) {
        let message = format!("there is another test '{}'", written.name);
        lowering.error(node.place_of("name"), Code::DuplicateName, "test.name", message);
    }
    let step = step(&written, node, &pipeline, lowering)?;
    let table = pipeline.tables.get(step)?;
    let now = now(&written, node, lowering);
    let given = given(node, table, lowering);
    let existing = node.get("existing").and_then(|rows| self::rows(rows, "test.existing", lowering));
    let expect = node.get("expect").and_then(|rows| self::rows(rows, "test.expect", lowering));
    if node.entry("expect").is_none() && written.violations.is_empty() {
        let message = "the test expects nothing: add the rows of the table after the step, expect = [{ id = 1 }], or \
                       violations = { rule = 1 }";
        lowering.error(&node.place, Code::MissingKey, "test.expect", message);
    }
    check_violations(node, table, lowering);
    if lowering.report.count() > before {
        return None;
    }
    let (name, origin, violations) = (written.name, origin(&node.place), written.violations);
    Some(Test { name, origin, step, now, given, existing, expect, violations, pipeline })
}

/// The position of the tested step.
fn step(written: &spec::Test, node: &Node, pipeline: &Pipeline, lowering: &mut Lowering<'_>) -> Option<usize> {
    let name = written.table.to_ascii_lowercase();
    let found = pipeline.tables.iter().position(|table| table.name.to_string() == name);
    // Tables that `--only` and `--from` leave out are not tested.
    if found.is_none() && !lowering.declared.tables.contains(&name) {
        let message = format!("the job has no table '{}'", written.table);
        let error = node.place_of("table").error(Code::UnknownTable, "test.table", message);
        lowering.report.suggest(error, &name, &lowering.declared.tables);
    }
    found
}

fn now(written: &spec::Test, node: &Node, lowering: &mut Lowering<'_>) -> Option<DateTime<Utc>> {
    let now = written.now.as_ref()?;
    let found = moment(now);
    if found.is_none() {
        let message = format!("expected a date or a time such as 2026-01-31T08:00:00Z, found '{now}'");
        lowering.error(node.place_of("now"), Code::InvalidValue, "test.now", message);
    }
    found
}

/// A date, or a time with or without its distance from UTC.
fn moment(text: &str) -> Option<DateTime<Utc>> {
    match AsOf::time(text)? {
        AsOf::Instant(micros) | AsOf::Time(micros) => DateTime::from_timestamp_micros(micros),
        AsOf::Version(_) | AsOf::Pin(_) => None,
    }
}

/// What the step reads, each with its rows. Everything must have some, so that no test depends on a store.
fn given(node: &Node, table: &Table, lowering: &mut Lowering<'_>) -> Vec<(Read, TestRows)> {
    let names: Vec<String> = table.reads.iter().map(name_of).collect();
    let entries = entries(node, "given");
    for entry in entries.iter().filter(|entry| !names.contains(&entry.key.to_ascii_lowercase())) {
        let message = format!("the step of {} does not read '{}'{}", table.name, entry.key, listed(&names));
        let error = entry.place.error(Code::UnknownTable, "test.given", message);
        lowering.report.suggest(error, &entry.key, &names);
    }
    let mut given = Vec::new();
    for (read, name) in table.reads.iter().zip(&names) {
        let Some(entry) = entries.iter().find(|entry| entry.key.eq_ignore_ascii_case(name)) else {
            let message =
                format!("the step of {} reads {name}: add its rows, or none: given.\"{name}\" = []", table.name);
            lowering.error(&node.place, Code::MissingKey, "test.given", message);
            continue;
        };
        given.extend(rows(&entry.node, "test.given", lowering).map(|rows| (read.clone(), rows)));
    }
    given
}

/// As SQL and `from` name it.
fn name_of(read: &Read) -> String {
    match read {
        Read::Source(name) => name.clone(),
        Read::Table(name) | Read::External(name) => name.to_string(),
    }
}

fn listed(names: &[String]) -> String {
    if names.is_empty() { "; it reads nothing".to_owned() } else { format!(", only {}", names.join(", ")) }
}

fn check_violations(node: &Node, table: &Table, lowering: &mut Lowering<'_>) {
    let names: Vec<String> = table.expectations.iter().map(|expectation| expectation.name.clone()).collect();
    for rule in entries(node, "violations").iter().filter(|rule| !names.contains(&rule.key)) {
        let message = format!("table {} has no expectation '{}'", table.name, rule.key);
        let error = rule.place.error(Code::InvalidValue, "test.violations", message);
        lowering.report.suggest(error, &rule.key, &names);
    }
}

fn rows(node: &Node, key: &str, lowering: &mut Lowering<'_>) -> Option<TestRows> {
    let Some(path) = node.text() else { return inline(node, key, lowering).map(TestRows::Inline) };
    let url = lowering.location(&path.text, &node.place, key)?;
    if !url.starts_with("file://") {
        let message = format!("expected the path of a file on this host, because tests use no store; found '{url}'");
        lowering.error(&node.place, Code::InvalidUrl, key, message);
        return None;
    }
    let format = format_of(&url);
    Some(TestRows::File { url, format })
}

/// By the end of the name; what it was compressed with may stand behind it.
fn format_of(url: &str) -> Option<FileFormat> {
    let name = url.rsplit('/').next()?;
    name.rsplit('.').find_map(|part| match part.to_ascii_lowercase().as_str() {
        "csv" | "tsv" => Some(FileFormat::Csv),
        "json" | "jsonl" | "ndjson" => Some(FileFormat::Json),
        "parquet" => Some(FileFormat::Parquet),
        "avro" => Some(FileFormat::Avro),
        "xlsx" => Some(FileFormat::Xlsx),
        _ => None,
    })
}

fn inline(node: &Node, key: &str, lowering: &mut Lowering<'_>) -> Option<InlineRows> {
    let mut found = InlineRows::default();
    let mut times: BTreeMap<String, Option<ColumnType>> = BTreeMap::new();
    for row in node.items() {
        let mut values = Map::new();
        for entry in row.entries() {
            if !is_finite(&entry.node) {
                lowering.error(&entry.node.place, Code::InvalidValue, key, "expected a finite number");
                return None;
            }
            // Names compare as in SQL.
            let known = found.columns.iter().find(|column| column.to_lowercase() == entry.key.to_lowercase());
            let column = known.cloned().unwrap_or_else(|| {
                found.columns.push(entry.key.clone());
                entry.key.clone()
            });
            let kind = time_type(&entry.node);
            times
                .entry(column.clone())
                .and_modify(|known| *known = known.filter(|known| Some(*known) == kind))
                .or_insert(kind);
            if values.insert(column, json(&entry.node)).is_some() {
                let message = format!("the row has column '{}' twice", entry.key);
                lowering.error(&entry.place, Code::DuplicateName, key, message);
                return None;
            }
        }
        found.rows.push(values);
    }
    found.times = times.into_iter().filter_map(|(column, kind)| Some((column, kind?))).collect();
    Some(found)
}

/// Whether JSON can write all numbers of the value.
fn is_finite(node: &Node) -> bool {
    match &node.value {
        Value::Float(number) => number.is_finite(),
        Value::List(items) => items.iter().all(is_finite),
        Value::Table(entries) => entries.iter().all(|entry| is_finite(&entry.node)),
        Value::Text(_) | Value::Integer(_) | Value::Boolean(_) => true,
    }
}

/// The type of a date or time that stands without quotes.
fn time_type(node: &Node) -> Option<ColumnType> {
    let text = node.text().filter(|text| text.is_bare())?;
    if NaiveDate::parse_from_str(&text.text, "%Y-%m-%d").is_ok() {
        return Some(ColumnType::Date);
    }
    // A time of day alone stays text: no column holds one.
    match AsOf::time(&text.text)? {
        AsOf::Instant(_) => Some(ColumnType::Timestamp),
        AsOf::Time(_) => Some(ColumnType::TimestampNtz),
        AsOf::Version(_) | AsOf::Pin(_) => None,
    }
}
