//! `[[export]]`: what is sent and where to. Pure.

use std::collections::BTreeSet;

use lake_job::{
    ClickhouseTarget, Code, DatabaseTarget, Export, ExportFormat, ExportMode, ExportTarget, FilesTarget, HttpTarget,
    Keyed, Merge, Missing, OnChange, SourceInput, Start, Streams, Table, WriteMode, change, names,
};

use super::sources::{Draft as Source, http};
use super::tables::{self, Draft, InputKeys, Reference};
use super::{Lowering, character, has_pattern, origin, streams};
use crate::document::{Node, Place};
use crate::spec;

const INPUT: InputKeys =
    InputKeys { section: "export", from: Some("export.from"), sql: "export.sql", sql_file: "export.sql_file" };
const FILES_KEYS: [&str; 3] = ["format", "partition_by", "csv"];
const DATABASE_KEYS: [&str; 3] = ["table", "mode", "keys"];
const HTTP_KEYS: [&str; 2] = ["headers", "batch_rows"];
const DEFAULT_BATCH_ROWS: u32 = 500;
/// PostgreSQL cuts longer names off.
const LONGEST_NAME: usize = 63;

/// A target with what people are shown of it.
struct Found {
    target: ExportTarget,
    location: String,
    place: Place,
    mode: WriteMode,
}

/// The step of an export, whose reads are not resolved yet, and its target; `None` when nothing can be said about it. Errors
/// are in the report.
pub(crate) fn draft(written: &spec::Export, node: &Node, lowering: &mut Lowering<'_>) -> Option<(Draft, ExportTarget)> {
    let name_place = node.place_of("name").clone();
    if !names::is_identifier(&written.name) {
        let message = format!("'{}' is not a name of an export: expected {}", written.name, names::RULE);
        lowering.error(&name_place, Code::InvalidName, "export.name", message);
    }
    let input = tables::input(node, &INPUT, lowering);
    let found = match (&written.connection, &written.path, &written.url) {
        (Some(connection), None, None) if lowering.declared.clickhouses.contains(connection) => {
            clickhouse(written, connection, node, lowering)
        }
        (Some(connection), None, None) => database(written, connection, node, lowering),
        (None, Some(path), None) => files(written, path, node, lowering),
        (None, None, Some(url)) => server(written, url, node, lowering),
        _ => {
            let keys = ["connection", "path", "url"].into_iter().filter(|key| node.entry(key).is_some());
            let found: Vec<String> = keys.map(|key| format!("'{key}'")).collect();
            let found = if found.is_empty() { "none".to_owned() } else { found.join(" and ") };
            let message = format!("expected exactly one of 'connection', 'path' and 'url', found {found}");
            lowering.error(&node.place, Code::KeyCombination, "export", message);
            None
        }
    };
    let ((input, references), found) = (input?, found?);
    let streams = written_streams(written, node, &references, &found.target, lowering);
    let name = Export::step_name(&written.name);
    let table = Table { streams, ..Table::plain(name, found.location, input, found.mode, origin(&node.place)) };
    let draft = Draft {
        table,
        quarantine_place: name_place.clone(),
        name_place,
        location_place: found.place,
        references,
        refusal: None,
        is_export: true,
    };
    Some((draft, found.target))
}

/// What the keys of the export and the command line say of its streams. Refuses them where the target cannot have them.
/// [`resolve_streams`] adds which ones there are.
fn written_streams(
    written: &spec::Export,
    node: &Node,
    references: &[Reference],
    target: &ExportTarget,
    lowering: &mut Lowering<'_>,
) -> Streams {
    // Of an older version nothing is new, which `older` says.
    let Some(reference) = references.iter().find(|reference| reference.is_stream && reference.as_of.is_none()) else {
        let message = "'on_change' goes with stream(…), which reads the new rows of a table";
        lowering.refuse("on_change", node, "export", message);
        return Streams::default();
    };
    let on_change = written.on_change.unwrap_or_default();
    if let Some(why) = unfit(target) {
        let message = format!(
            "only the new rows of '{}' are asked for, and {why}: export all rows, or send the new ones to PostgreSQL with \
             mode = \"append\" or \"upsert\"",
            reference.parts.join(".")
        );
        lowering.error(&reference.place, Code::NotSupported, reference.key, message);
    } else if on_change == OnChange::Apply && written.mode != Some(ExportMode::Upsert) {
        let message = "on_change = \"apply\" finds rows by their 'keys': expected mode = \"upsert\"";
        lowering.error(node.place_of("on_change"), Code::KeyCombination, "export.on_change", message);
    }
    let start = if lowering.options.full_refresh { Start::Anew } else { lowering.options.start_at };
    Streams { reads: Vec::new(), on_change, start, archive: None }
}

/// Why the target cannot get each new row once.
fn unfit(target: &ExportTarget) -> Option<&'static str> {
    match target {
        ExportTarget::Postgres(table) if table.mode != ExportMode::Replace => None,
        ExportTarget::Postgres(_) | ExportTarget::Clickhouse(_) => {
            Some("mode = \"replace\" would put them in the place of earlier rows")
        }
        ExportTarget::Mysql(_) => Some("an export to MySQL does not remember how far they were sent"),
        ExportTarget::Files(_) => Some("each run writes the files anew, without earlier rows"),
        ExportTarget::Http(_) => Some("a web server does not remember how far they were sent"),
    }
}

/// Finds the streams among what the export reads. Refuses sources that a step reads only once: what was read of them is
/// remembered in the table that it fills. The answers of a web server are kept beside that, too, while they are read.
pub(crate) fn resolve_streams(draft: &mut Draft, sources: &[Source], lowering: &mut Lowering<'_>) {
    let before = lowering.report.count();
    // Of an older version nothing is new, which `older` says.
    for reference in draft.references.iter().filter(|reference| reference.as_of.is_none()) {
        let name = reference.parts.join(".");
        let source = sources.iter().find(|source| source.source.name.eq_ignore_ascii_case(&name));
        let what = match source.map(|source| &source.source.input) {
            Some(SourceInput::Http(_)) => "from a web server",
            Some(input) if input.is_read_once() => "a source that gives each row once",
            _ => continue,
        };
        let message = format!("an export does not read {what}: fill a table from '{name}', and export that");
        lowering.error(&reference.place, Code::NotSupported, reference.key, message);
    }
    // Streams into a target whose rows are replaced are refused already.
    if lowering.report.count() == before && draft.table.mode != WriteMode::Overwrite {
        streams::resolve(draft, sources, lowering);
    }
}

fn others(keys: &[&str], other: &str, node: &Node, lowering: &mut Lowering<'_>) {
    for key in keys {
        lowering.refuse(key, node, "export", format!("'{key}' goes with '{other}'"));
    }
}

/// Schema and name of the table in a database, and how it gets the rows.
fn in_database(
    written: &spec::Export,
    node: &Node,
    lowering: &mut Lowering<'_>,
) -> Option<(Option<String>, String, ExportMode)> {
    others(&FILES_KEYS, "path", node, lowering);
    others(&HTTP_KEYS, "url", node, lowering);
    for key in ["table", "mode"].into_iter().filter(|key| node.entry(key).is_none()) {
        let message = format!("key '{key}' is missing: an export to a database needs it");
        lowering.error(&node.place, Code::MissingKey, &format!("export.{key}"), message);
    }
    let (table, mode) = (written.table.as_ref()?, written.mode?);
    let Some((schema, name)) = relation(table) else {
        let message = format!("expected schema.table or table, found {table:?}");
        lowering.error(node.place_of("table"), Code::InvalidName, "export.table", message);
        return None;
    };
    Some((schema, name, mode))
}

fn clickhouse(written: &spec::Export, connection: &str, node: &Node, lowering: &mut Lowering<'_>) -> Option<Found> {
    let (database, table, mode) = in_database(written, node, lowering)?;
    if mode != ExportMode::Replace {
        let message = "ClickHouse gets all rows at once: expected mode = \"replace\"";
        lowering.error(node.place_of("mode"), Code::NotSupported, "export.mode", message);
    }
    lowering.refuse("keys", node, "export", "'keys' goes with mode = \"upsert\"");
    // Its names differ by the case of their letters.
    let location = format!("{connection}/{}", written.table.as_ref()?.trim());
    let place = node.place_of("table").clone();
    let target = ClickhouseTarget { connection: connection.to_owned(), database, table };
    Some(Found { target: ExportTarget::Clickhouse(target), location, place, mode: WriteMode::Overwrite })
}

fn server(written: &spec::Export, url: &str, node: &Node, lowering: &mut Lowering<'_>) -> Option<Found> {
    others(&FILES_KEYS, "path", node, lowering);
    others(&DATABASE_KEYS, "connection", node, lowering);
    let place = node.place_of("url").clone();
    let url = http::address(url, &place, "export.url", lowering);
    let headers = http::headers(&written.headers, node.get("headers"), "export.headers", lowering);
    let batch_rows = usize::try_from(written.batch_rows.unwrap_or(DEFAULT_BATCH_ROWS)).unwrap_or(usize::MAX);
    let url = url?;
    let location = url.split('?').next().unwrap_or_default().to_owned();
    let target = HttpTarget { url, headers, batch_rows };
    Some(Found { target: ExportTarget::Http(target), location, place, mode: WriteMode::Append })
}

fn database(written: &spec::Export, connection: &str, node: &Node, lowering: &mut Lowering<'_>) -> Option<Found> {
    let is_mysql = lowering.declared.mysql_servers.contains(connection);
    if !is_mysql {
        lowering.connection(connection, spec::ConnectionKind::Postgres, node, "export");
    }
    let (schema, name, mode) = in_database(written, node, lowering)?;
    let place = node.place_of("table").clone();
    if !is_mysql && schema.iter().chain([&name]).any(|part| part.len() > LONGEST_NAME || part.contains('"')) {
        let message = format!(
            "expected names as PostgreSQL has them, at most {LONGEST_NAME} bytes and without quotes, found {:?}",
            written.table.as_deref().unwrap_or_default()
        );
        lowering.error(&place, Code::InvalidName, "export.table", message);
    }
    let keys = keys(written, mode, node, lowering);
    let shown = match mode {
        ExportMode::Append => WriteMode::Append,
        ExportMode::Replace => WriteMode::Overwrite,
        ExportMode::Upsert => {
            let origin = origin(node.place_of("keys"));
            let applies = written.on_change == Some(OnChange::Apply);
            let sequence_by = if applies { vec![change::SEQUENCE.to_owned()] } else { Vec::new() };
            let keyed = Keyed {
                keys: keys.clone(),
                null_keys: lake_job::NullKeys::Fail,
                sequence_by,
                delete_when: None,
                late_within_ms: 0,
                origin,
            };
            WriteMode::Merge(Merge { keyed, missing: Missing::Keep })
        }
    };
    // As a source at the same place is shown.
    let location = format!("{connection}/{}", written.table.as_ref()?.trim().to_lowercase());
    let target = DatabaseTarget { connection: connection.to_owned(), schema, table: name, mode, keys };
    let target = if is_mysql { ExportTarget::Mysql(target) } else { ExportTarget::Postgres(target) };
    Some(Found { target, location, place, mode: shown })
}

/// Schema and table of a name.
fn relation(text: &str) -> Option<(Option<String>, String)> {
    let is_name = |part: &str| !part.trim().is_empty() && !part.contains('.') && !part.chars().any(char::is_control);
    let (schema, table) = match text.trim().split_once('.') {
        Some((schema, table)) => (Some(schema), table),
        None => (None, text.trim()),
    };
    let is_valid = is_name(table) && schema.is_none_or(is_name);
    is_valid.then(|| (schema.map(str::to_owned), table.to_owned()))
}

/// The columns that identify a row. Their names compare as in SQL.
fn keys(written: &spec::Export, mode: ExportMode, node: &Node, lowering: &mut Lowering<'_>) -> Vec<String> {
    let keys = written.keys.clone().unwrap_or_default();
    match (mode, &written.keys) {
        (ExportMode::Upsert, Some(_)) => columns("keys", &keys, node, lowering),
        (ExportMode::Upsert, None) => {
            let message = "mode = \"upsert\" needs the columns that identify a row: keys = [\"id\"]";
            lowering.error(node.place_of("mode"), Code::MissingKey, "export.keys", message);
        }
        _ => lowering.refuse("keys", node, "export", "'keys' goes with mode = \"upsert\""),
    }
    keys
}

/// Checks a list of columns that has at least one.
fn columns(key: &str, list: &[String], node: &Node, lowering: &mut Lowering<'_>) {
    let path = format!("export.{key}");
    let mut seen = BTreeSet::new();
    if list.is_empty() {
        lowering.error(node.place_of(key), Code::InvalidValue, &path, "expected at least one column, found none");
    }
    for column in list {
        if column.trim().is_empty() {
            let message = "expected a column name, found an empty text";
            lowering.error(node.place_of(key), Code::InvalidName, &path, message);
        } else if !seen.insert(column.to_lowercase()) {
            let message = format!("column '{column}' is listed twice");
            lowering.error(node.place_of(key), Code::DuplicateName, &path, message);
        }
    }
}

fn files(written: &spec::Export, path: &str, node: &Node, lowering: &mut Lowering<'_>) -> Option<Found> {
    others(&DATABASE_KEYS, "connection", node, lowering);
    others(&HTTP_KEYS, "url", node, lowering);
    let place = node.place_of("path").clone();
    let is_partitioned = node.entry("partition_by").is_some();
    if is_partitioned {
        columns("partition_by", &written.partition_by, node, lowering);
    }
    let url = lowering.location(path, &place, "export.path")?;
    if has_pattern(&url) {
        let message = "expected one place, found a pattern; a parameter is written ${name}";
        lowering.error(&place, Code::InvalidUrl, "export.path", message);
    }
    // A bucket is no file either.
    let name = url.split_once("://").and_then(|(_, rest)| rest.split_once('/')).map_or("", |(_, path)| path);
    if !is_partitioned && (name.is_empty() || name.ends_with('/')) {
        let message = "expected a file, found a folder: name the file, or add 'partition_by' for one in each folder";
        lowering.error(&place, Code::InvalidUrl, "export.path", message);
    }
    let ending = name.rsplit('/').next().and_then(|file| file.rsplit_once('.')).map(|(_, ending)| ending);
    let ending = ending.map(str::to_ascii_lowercase).filter(|_| !is_partitioned);
    let format = written.format.or(match ending.as_deref() {
        Some("csv" | "tsv") => Some(spec::ExportFormat::Csv),
        Some("json" | "jsonl" | "ndjson") => Some(spec::ExportFormat::Json),
        Some("parquet") => Some(spec::ExportFormat::Parquet),
        Some("xlsx") => Some(spec::ExportFormat::Xlsx),
        _ => None,
    });
    if format.is_none() {
        let message =
            "the format does not follow from the path: expected format = \"csv\", \"json\", \"parquet\" or \"xlsx\"";
        lowering.error(&node.place, Code::MissingKey, "export.format", message);
    }
    if format.is_some_and(|format| format != spec::ExportFormat::Csv) {
        lowering.refuse("csv", node, "export", "'csv' goes with format = \"csv\"");
    }
    let format = match format? {
        spec::ExportFormat::Csv => {
            csv(written, if ending.as_deref() == Some("tsv") { '\t' } else { ',' }, node, lowering)
        }
        spec::ExportFormat::Json => ExportFormat::Json,
        spec::ExportFormat::Parquet => ExportFormat::Parquet,
        spec::ExportFormat::Xlsx => ExportFormat::Xlsx,
    };
    let url = url.trim_end_matches('/').to_owned();
    let target = FilesTarget { url: url.clone(), format, partition_by: written.partition_by.clone() };
    Some(Found { target: ExportTarget::Files(target), location: url, place, mode: WriteMode::Overwrite })
}

fn csv(written: &spec::Export, separator: char, node: &Node, lowering: &mut Lowering<'_>) -> ExportFormat {
    let mut sign = |key| node.get("csv").and_then(|csv| character(csv, key, "export", lowering));
    let (delimiter, quote) = (sign("delimiter").unwrap_or(separator), sign("quote").unwrap_or('"'));
    if delimiter == quote {
        let place = node.place_of("csv");
        lowering.error(place, Code::KeyCombination, "export.csv", "'delimiter' and 'quote' are the same character");
    }
    let header = written.csv.as_ref().and_then(|csv| csv.header).unwrap_or(true);
    let escape_formulas = written.csv.as_ref().and_then(|csv| csv.escape_formulas);
    ExportFormat::Csv { header, delimiter, quote, escape_formulas }
}
