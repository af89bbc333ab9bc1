//! `[[table]]`: everything about a step but who it reads from. Pure.

use std::path::Path;

use lake_job::{
    AsOf, Code, Evolution, ModeName, OnChange, SENSITIVE, Script, Table, TableInput, TableName, WriteMode, location,
    names,
};
use lake_job_sql as sql;
use lake_proto::quantity::parse_bytes;

use super::{Lowering, has_pattern, origin, properties, streams};
use crate::document::text::Text;
use crate::document::{Node, Place, SourceFile};
use crate::errors::Error;
use crate::params::bind::{Syntax, bind};
use crate::{MAX_FILE_BYTES, params, spec, units};

mod changes;
mod columns;
pub(super) mod expectations;
mod keyed;
mod mode;
pub(super) mod promises;
mod watermark;

use columns::Lists;
pub(super) use promises::freshness;

const FILE_SIZES: std::ops::RangeInclusive<u64> = 1 << 10..=64 << 30;

/// A step whose reads are not resolved yet.
pub(crate) struct Draft {
    /// The step, with no reads.
    pub(crate) table: Table,
    pub(crate) name_place: Place,
    pub(crate) location_place: Place,
    pub(crate) quarantine_place: Place,
    pub(crate) references: Vec<Reference>,
    /// Why `--full-refresh` must not touch it.
    pub(crate) refusal: Option<Error>,
    /// It fills no table.
    pub(crate) is_export: bool,
}

/// The keys that say what a step reads, as messages name them.
pub(crate) struct InputKeys {
    pub(crate) section: &'static str,
    /// `None` where there is always a query.
    pub(crate) from: Option<&'static str>,
    pub(crate) sql: &'static str,
    pub(crate) sql_file: &'static str,
}

const INPUT: InputKeys =
    InputKeys { section: "table", from: Some("table.from"), sql: "table.sql", sql_file: "table.sql_file" };

/// A name that the step reads.
pub(crate) struct Reference {
    pub(crate) parts: Vec<String>,
    pub(crate) place: Place,
    /// One of [`InputKeys`].
    pub(crate) key: &'static str,
    /// Only its new rows are read.
    pub(crate) is_stream: bool,
    /// The version that is read; `None` = the newest one.
    pub(crate) as_of: Option<AsOf>,
}

/// A step; `None` when nothing can be said about it. Errors are in the report.
pub(crate) fn draft(
    written: &spec::Table,
    node: &Node,
    warehouse_root: Option<&str>,
    lowering: &mut Lowering<'_>,
) -> Option<Draft> {
    let name_place = node.place_of("name").clone();
    let name = name(written, &name_place, lowering);
    let location = match (&written.path, &name) {
        (Some(path), _) => own_location(path, node, lowering),
        (None, Some(name)) => warehouse_root.map(|root| lake_job::location_under(root, name)),
        (None, None) => None,
    };
    let lists = Lists::of(node, lowering);
    let mode = mode::mode(written, node, &lists, lowering);
    let evolve = evolution(written, node, lowering);
    let mut expectations = expectations::expectations(&written.expect, node, lowering);
    let watermark = watermark::watermark(written, node, &mut expectations, lowering);
    let quarantine =
        expectations::quarantine(written, node, name.as_ref(), location.as_deref(), warehouse_root, lowering);
    let contract = promises::contract(node, lowering);
    let fresh_within = freshness(written.fresh_within.as_ref(), node, "table", lowering);
    let target_file_size_bytes = target_file_size(written, node, lowering);
    let mut properties = properties::properties(written, node, lowering);
    // An empty list shows again what was hidden.
    if node.get("sensitive").is_some() {
        properties.insert(SENSITIVE.to_owned(), lists.sensitive.names().join(","));
    }
    let input = input(node, &INPUT, lowering);
    let script = script(written, node, lowering);
    let (name, (input, mut references)) = (name?, input?);
    // An error is in the report when there is none.
    let has_mode = mode.is_some();
    let mode = mode.unwrap_or(WriteMode::Append);
    let refusal = refusal(written, node, &mode);
    let (mode, full_refresh) = if lowering.options.full_refresh { mode::refreshed(mode) } else { (mode, false) };
    let is_refreshed = written.refresh.is_some() && written.mode == ModeName::Merge;
    let streams = match is_refreshed {
        true => streams::refreshed(node, &mut references, lowering),
        false => streams::written(written, node, &references, &mode, lowering),
    };
    let (mut mode, mut omit, partition_by) = (mode, lists.omit.names(), lists.partition_by.names());
    let cluster_by = lists.cluster_by.names();
    if has_mode && streams.on_change == OnChange::Apply {
        changes::follow(node, &mut mode, &partition_by, &mut omit, lowering);
    }
    let table = Table {
        name,
        location: location.unwrap_or_default(),
        input,
        reads: Vec::new(),
        mode,
        partition_by,
        audit: written.audit.unwrap_or(false),
        expectations,
        target_file_size_bytes,
        properties,
        origin: origin(&node.place),
        omit,
        evolve,
        full_refresh,
        quarantine,
        contract,
        fresh_within,
        streams,
        older: Vec::new(),
        cluster_by,
        watermark,
        model: None,
        script,
    };
    let place = |key: &str| node.get(key).map_or(&name_place, |value| &value.place).clone();
    let (location_place, quarantine_place) = (place("path"), place("quarantine"));
    let is_export = false;
    Some(Draft { table, name_place, location_place, quarantine_place, references, refusal, is_export })
}

/// What makes the rows of the table. Parameters are not put into it: `${` is usual in Python.
fn script(written: &spec::Table, node: &Node, lowering: &mut Lowering<'_>) -> Option<Script> {
    let path = written.python_file.as_ref()?;
    for key in ["omit", "watermark"] {
        let message =
            format!("'{key}' is about columns of the query, and 'python_file' gives others: use a table of its own");
        lowering.refuse(key, node, "table", message);
    }
    let place = node.place_of("python_file");
    if written.columns.is_none() {
        let message = "a script does not say which columns it gives: add them, as in columns = { id = \"bigint\" }";
        lowering.error(place, Code::MissingKey, "table.columns", message);
    }
    let (file, text) = read_file(path, place, "table.python_file", lowering)?;
    Some(Script { file, text })
}

fn name(written: &spec::Table, place: &Place, lowering: &mut Lowering<'_>) -> Option<TableName> {
    let name = names::table_name(&written.name);
    if name.is_none() {
        let message =
            format!("'{}' is not a table name: expected schema.table or table, each {}", written.name, names::RULE);
        lowering.error(place, Code::InvalidName, "table.name", message);
    }
    name
}

fn own_location(path: &str, node: &Node, lowering: &mut Lowering<'_>) -> Option<String> {
    let place = node.place_of("path");
    let location = lowering.location(path, place, "table.path")?;
    if has_pattern(&location) {
        lowering.error(place, Code::InvalidUrl, "table.path", "expected a folder, found a pattern");
    }
    Some(location.trim_end_matches('/').to_owned())
}

/// What happens when the query gives other columns than the table has.
fn evolution(written: &spec::Table, node: &Node, lowering: &mut Lowering<'_>) -> Evolution {
    let evolve = written.evolve.unwrap_or_default();
    let replaces_rows = written.mode == ModeName::Overwrite || lowering.options.full_refresh;
    if evolve == Evolution::Overwrite && !replaces_rows {
        let message = "evolve = \"overwrite\" goes with mode = \"overwrite\" or --full-refresh: otherwise the table keeps \
                       rows with the old columns";
        lowering.error(node.place_of("evolve"), Code::KeyCombination, "table.evolve", message);
    }
    evolve
}

/// Why `--full-refresh` must not touch the table.
fn refusal(written: &spec::Table, node: &Node, mode: &WriteMode) -> Option<Error> {
    if written.protected == Some(true) {
        let message = format!(
            "table {} is protected from --full-refresh: leave it out with --only, or set protected = false",
            written.name
        );
        return Some(node.key_place("protected").error(Code::Protected, "table.protected", message));
    }
    match mode {
        WriteMode::Scd2(scd2) if scd2.keyed.sequence_by.is_empty() || follows_changes(node) => {
            let origin = match follows_changes(node) {
                true => "it comes from changes that are not read again",
                false => "without 'sequence_by' it comes from snapshots that are gone",
            };
            let message = format!(
                "--full-refresh would lose the history of table {}: {origin}; leave the table out with --only",
                written.name
            );
            Some(node.place_of("mode").error(Code::HistoryLost, "table.mode", message))
        }
        _ => None,
    }
}

/// Whether the table gets the changes of those that it reads, which have an order of their own.
fn follows_changes(node: &Node) -> bool {
    node.get("on_change").and_then(Node::text).is_some_and(|value| value.text == "apply")
}

/// Checks the condition that `key` has; `path` is its key in messages.
fn condition(node: &Node, key: &str, path: &str, lowering: &mut Lowering<'_>) {
    if let Some(text) = node.get(key).and_then(Node::text).filter(|text| lowering.is_substituted(text))
        && let Err(problem) = sql::check_expression(lowering.language, &text.text)
    {
        lowering.sql_problem(text, path, problem);
    }
}

/// The milliseconds of a duration above zero; `key` is its key in messages.
fn duration(written: &str, place: &Place, key: &str, lowering: &mut Lowering<'_>) -> Option<u64> {
    let duration = units::duration_ms(written).and_then(|duration| match duration {
        0 => Err(format!("expected a duration above zero, found '{written}'")),
        duration => Ok(duration),
    });
    duration.map_err(|message| lowering.error(place, Code::InvalidValue, key, message)).ok()
}

fn target_file_size(written: &spec::Table, node: &Node, lowering: &mut Lowering<'_>) -> u64 {
    let Some(text) = &written.target_file_size else { return Table::DEFAULT_FILE_SIZE };
    let size = parse_bytes(text).and_then(|size| match FILE_SIZES.contains(&size) {
        true => Ok(size),
        false => Err(format!("expected a size from 1KiB to 64GiB, found '{text}'")),
    });
    let place = node.place_of("target_file_size");
    size.map_err(|message| lowering.error(place, Code::InvalidValue, "table.target_file_size", message))
        .unwrap_or(Table::DEFAULT_FILE_SIZE)
}

/// What a step reads, and by which names.
pub(crate) fn input(
    node: &Node,
    keys: &InputKeys,
    lowering: &mut Lowering<'_>,
) -> Option<(TableInput, Vec<Reference>)> {
    let written = |key: &str| node.get(key).and_then(Node::text);
    match (written("from").zip(keys.from), written("sql"), written("sql_file")) {
        (Some((from, key)), None, None) => from_input(&from.text, node.place_of("from"), key, lowering),
        (None, Some(text), None) => sql_input(text, keys.sql, lowering),
        (None, None, Some(path)) => {
            let text = read_sql_file(&path.text, node.place_of("sql_file"), keys.sql_file, lowering)?;
            let has_markers = lowering.language == lake_job::Language::Spark && keys.section != "endpoint";
            let bound = has_markers.then(|| bind(&text, Syntax::Query, &lowering.params)).flatten();
            sql_input(&bound.unwrap_or(text), keys.sql_file, lowering)
        }
        _ => {
            let given: Vec<&str> =
                ["from", "sql", "sql_file"].into_iter().filter(|k| node.entry(k).is_some()).collect();
            let found = if given.is_empty() { "none".to_owned() } else { given.join(" and ") };
            let place = given.get(1).map_or(&node.place, |key| node.key_place(key));
            let from = keys.from.map_or("", |_| "'from', ");
            let message = format!("expected exactly one of {from}'sql' and 'sql_file', found {found}");
            lowering.error(place, Code::KeyCombination, keys.section, message);
            None
        }
    }
}

fn from_input(
    from: &str,
    place: &Place,
    key: &'static str,
    lowering: &mut Lowering<'_>,
) -> Option<(TableInput, Vec<Reference>)> {
    let stream = sql::stream_of(from);
    let older = match sql::older_of(stream.unwrap_or(from)) {
        Ok(older) => older,
        Err(problem) => {
            lowering.error(place, problem.code, key, problem.message);
            return None;
        }
    };
    let written = older.as_ref().map_or(stream.unwrap_or(from), |(name, _)| name.as_str());
    let Some(name) = names::table_name(written) else {
        let message = format!("'{from}' names no source or table: expected a source, schema.table or table");
        lowering.error(place, Code::InvalidName, key, message);
        return None;
    };
    let parts = written.split('.').map(str::to_owned).collect();
    let (is_stream, as_of) = (stream.is_some(), older.as_ref().map(|(_, as_of)| *as_of));
    let reference = Reference { parts, place: place.clone(), key, is_stream, as_of };
    let input = match as_of {
        Some(as_of) => format!("{name}@{as_of}"),
        None if is_stream => format!("stream({name})"),
        None => name.to_string(),
    };
    Some((TableInput::From(input), vec![reference]))
}

fn sql_input(text: &Text, key: &'static str, lowering: &mut Lowering<'_>) -> Option<(TableInput, Vec<Reference>)> {
    if !lowering.is_substituted(text) {
        return None;
    }
    match sql::query_reads(lowering.language, &text.text) {
        Ok(reads) => {
            let reference = |read: sql::Reference| Reference {
                place: text.place_at_line(read.position.0, read.position.1),
                parts: read.parts,
                key,
                is_stream: read.is_stream,
                as_of: read.as_of,
            };
            let references = reads.into_iter().map(reference).collect();
            let begins = text.place_at(0);
            let column = begins.position().column.max(1);
            Some((
                TableInput::Sql { text: lowering.with_plain_strings(&text.text), origin: origin(&begins), column },
                references,
            ))
        }
        Err(problem) => {
            lowering.sql_problem(text, key, problem);
            None
        }
    }
}

fn read_sql_file(path: &str, place: &Place, key: &str, lowering: &mut Lowering<'_>) -> Option<Text> {
    let (shown, text) = read_file(path, place, key, lowering)?;
    let text = Text::whole(&SourceFile::new(shown, &text));
    let replaced = params::substituted(&text, key, &lowering.params, &mut lowering.report);
    Some(replaced.unwrap_or(text))
}

/// The name of a file as the user would write it, and its text.
fn read_file(path: &str, place: &Place, key: &str, lowering: &mut Lowering<'_>) -> Option<(String, String)> {
    let absolute = location::normal(&lowering.folder.join(path));
    let text = match (lowering.sql_files)(&absolute) {
        Ok(text) => text,
        Err(reason) => {
            let message = format!("file '{path}' cannot be read: {reason}");
            lowering.error(place, Code::SqlFile, key, message);
            return None;
        }
    };
    // As the user would name it: next to job.toml, however that was named.
    let shown = Path::new(lowering.file).parent().unwrap_or(Path::new("")).join(path).display().to_string();
    if text.len() > MAX_FILE_BYTES {
        lowering.error(place, Code::TooLarge, key, format!("{shown} has {} bytes, expected at most 1 MiB", text.len()));
        return None;
    }
    let text = text.strip_prefix('\u{feff}').map(str::to_owned).unwrap_or(text);
    Some((shown, text))
}

impl Draft {
    pub(crate) fn name(&self) -> &TableName {
        &self.table.name
    }

    /// What job.toml calls such a step.
    pub(crate) fn section(&self) -> &'static str {
        match &self.table.model {
            _ if self.is_export => "export",
            Some(_) => "model",
            None => "table",
        }
    }
}
