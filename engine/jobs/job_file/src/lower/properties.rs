//! `table.properties`, with the place of each mistake. Pure.

use std::collections::BTreeMap;

use lake_job::properties::{CONSTRAINT, STATS_COLUMNS, column_names, problem, suggestion};
use lake_job::{AUDIT, Code, FileFormat, ParseMode, RESCUED, SourceInput, names};
use lake_job_sql as sql;

use super::Lowering;
use crate::document::Node;
use crate::spec;

/// The properties as they are written into the table.
pub(super) fn properties(written: &spec::Table, node: &Node, lowering: &mut Lowering<'_>) -> BTreeMap<String, String> {
    let mut properties = BTreeMap::new();
    let Some(node) = node.get("properties") else { return properties };
    for (key, value) in &written.properties {
        let value = value.to_string();
        if key.to_ascii_lowercase().starts_with("delta.") {
            check(key, &value, node, lowering);
        }
        properties.insert(key.clone(), value);
    }
    properties
}

/// `delta.dataSkippingStatsColumns` of a table that is filled with a source whose columns are declared; of any other the
/// columns are known when it is planned.
pub(crate) fn stats_columns(
    written: &spec::Table,
    node: &Node,
    sources: &[super::sources::Draft],
    lowering: &mut Lowering<'_>,
) {
    let (Some(list), Some(from)) = (written.properties.get(STATS_COLUMNS), &written.from) else { return };
    let source = sources.iter().find(|draft| draft.source.name.eq_ignore_ascii_case(from));
    let (Some(source), Some(node)) = (source, node.get("properties")) else { return };
    let SourceInput::Files(files) = &source.source.input else { return };
    let Some(declared) = &files.schema else { return };
    let mut known: Vec<&str> = declared.iter().map(|column| column.name.as_str()).collect();
    if matches!(files.format, FileFormat::Csv | FileFormat::Json) && files.mode == ParseMode::Permissive {
        known.push(RESCUED);
    }
    if written.audit.unwrap_or(false) {
        known.extend(AUDIT);
    }
    let list = list.to_string();
    if let Some(missing) = column_names(&list).find(|name| !known.contains(name)) {
        let message = format!("the table has no column '{missing}'; its columns are {}", known.join(", "));
        let path = format!("table.properties.{STATS_COLUMNS:?}");
        lowering.error(node.place_of(STATS_COLUMNS), Code::InvalidValue, &path, message);
    }
}

fn check(key: &str, value: &str, node: &Node, lowering: &mut Lowering<'_>) {
    let path = format!("table.properties.{key:?}");
    if let Some(name) = key.strip_prefix(CONSTRAINT) {
        constraint(name, key, node, &path, lowering);
        return;
    }
    let Some((code, message)) = problem(key, value) else { return };
    let place = if code == Code::InvalidValue { node.place_of(key) } else { node.key_place(key) };
    let mut error = place.error(code, &path, message);
    if code == Code::UnknownKey && lowering.report.has_room() {
        error.suggestion = suggestion(key);
    }
    lowering.report.push(error);
}

/// `delta.constraints.<name>`: a condition that every row of the table must fulfil, by any writer.
fn constraint(name: &str, key: &str, node: &Node, path: &str, lowering: &mut Lowering<'_>) {
    if !names::is_identifier(name) {
        let message = format!("'{name}' is not a name of a constraint: expected {}", names::RULE);
        lowering.error(node.key_place(key), Code::InvalidName, path, message);
    }
    let Some(text) = node.get(key).and_then(Node::text) else {
        lowering.error(node.place_of(key), Code::WrongType, path, "expected a condition as a text");
        return;
    };
    if lowering.is_substituted(text)
        && let Err(problem) = sql::check_expression(lowering.language, &text.text)
    {
        lowering.sql_problem(text, path, problem);
    }
}
