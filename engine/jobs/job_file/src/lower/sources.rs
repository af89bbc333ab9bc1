//! `[[source]]`. Pure.

use std::collections::BTreeSet;

use lake_job::{
    AsOf, Code, Column, CsvOptions, DatabaseSource, DeltaSource, ExcelOptions, FileFormat, FilesSource, MaxMalformed,
    ParseMode, RESCUED, Relation, Source, SourceInput, TIME_RULE, TableName, TimePattern, location_under, names,
};
use lake_job_sql as sql;

use super::{Lowering, character, origin, tables, unknown_type};
use crate::document::{Node, Place};
use crate::{spec, units};

pub(super) mod http;
mod iceberg;
mod kafka;

const DEFAULT_PARTITIONS: u32 = 8;

const FILES_KEYS: [&str; 11] = [
    "format",
    "path",
    "mode",
    "schema",
    "csv",
    "excel",
    "encoding",
    "max_malformed",
    "incremental",
    "version",
    "timestamp",
];
/// Keys that say how files are read, which a Delta table says itself.
const READING_KEYS: [&str; 7] = ["mode", "schema", "csv", "excel", "encoding", "max_malformed", "incremental"];
/// Keys that say which version of a Delta table is read.
const VERSION_KEYS: [&str; 2] = ["version", "timestamp"];
const POSTGRES_KEYS: [&str; 6] = ["connection", "table", "query", "partition_by", "partitions", "changes"];
/// The same without `table`, which may also name a table of the warehouse.
const POSTGRES_ONLY_KEYS: [&str; 5] = ["connection", "query", "partition_by", "partitions", "changes"];

/// A source and the place of its name.
pub(crate) struct Draft {
    pub(crate) source: Source,
    pub(crate) name_place: Place,
    /// The table of the warehouse that it is a version of. Its path is empty until [`locate`] has run.
    table: Option<TableName>,
}

/// A source; `None` when an error about it is in the report.
pub(crate) fn source(written: &spec::Source, node: &Node, lowering: &mut Lowering<'_>) -> Option<Draft> {
    let before = lowering.report.count();
    let name_place = node.place_of("name").clone();
    if !names::is_identifier(&written.name) {
        let message = format!("'{}' is not a source name: expected {}", written.name, names::RULE);
        lowering.error(&name_place, Code::InvalidName, "source.name", message);
    }
    let kind = written.kind.unwrap_or(match (&written.topic, &written.connection, &written.url) {
        (Some(_), _, _) => spec::SourceKind::Kafka,
        _ if iceberg::is_meant(written, lowering) => spec::SourceKind::Iceberg,
        (None, Some(name), _) if lowering.declared.mysql_servers.contains(name) => spec::SourceKind::Mysql,
        (None, Some(_), _) => spec::SourceKind::Postgres,
        (None, None, Some(_)) => spec::SourceKind::Http,
        (None, None, None) => spec::SourceKind::Files,
    });
    let is_of_warehouse = kind == spec::SourceKind::Files
        && written.table.is_some()
        && matches!(written.format, None | Some(spec::FileFormat::Delta));
    let table = if is_of_warehouse { written.table.as_deref().and_then(names::table_name) } else { None };
    let (input, other_keys, kind_name) = match kind {
        spec::SourceKind::Files if is_of_warehouse => {
            let found = SourceInput::Delta(older_table(written, node, lowering));
            (Some(found), [&POSTGRES_ONLY_KEYS[..], &http::KEYS[..], &kafka::KEYS[..]], "files")
        }
        spec::SourceKind::Files => {
            let found = match written.format {
                Some(spec::FileFormat::Delta) => delta(written, node, lowering).map(SourceInput::Delta),
                _ => files(written, node, lowering).map(SourceInput::Files),
            };
            (found, [&POSTGRES_KEYS[..], &http::KEYS[..], &kafka::KEYS[..]], "files")
        }
        spec::SourceKind::Postgres => {
            let found = database(written, spec::ConnectionKind::Postgres, node, lowering).map(SourceInput::Postgres);
            (found, [&FILES_KEYS[..], &http::KEYS[..], &kafka::KEYS[..]], "postgres")
        }
        spec::SourceKind::Mysql => {
            let found = database(written, spec::ConnectionKind::Mysql, node, lowering).map(SourceInput::Mysql);
            (found, [&FILES_KEYS[..], &http::KEYS[..], &kafka::KEYS[..]], "mysql")
        }
        spec::SourceKind::Http => {
            let found = http::source(written, node, lowering).map(|found| SourceInput::Http(Box::new(found)));
            (found, [&POSTGRES_KEYS[..], &http::OTHER_KEYS[..], &kafka::KEYS[..]], "http")
        }
        spec::SourceKind::Kafka => {
            let found = kafka::source(written, node, lowering).map(|found| SourceInput::Kafka(Box::new(found)));
            (found, [&kafka::OTHER_KEYS[..], &http::KEYS[..], &[][..]], "kafka")
        }
        spec::SourceKind::Iceberg => {
            let found = iceberg::source(written, node, lowering).map(SourceInput::Iceberg);
            (found, [&iceberg::OTHER_KEYS[..], &http::KEYS[..], &kafka::KEYS[..]], "iceberg")
        }
    };
    for key in other_keys.into_iter().flatten() {
        lowering.refuse(key, node, "source", format!("'{key}' does not go with kind = \"{kind_name}\""));
    }
    let fresh_within = tables::freshness(written.fresh_within.as_ref(), node, "source", lowering);
    if !["files", "iceberg"].contains(&kind_name) && fresh_within.as_ref().is_some_and(|limit| limit.column.is_none()) {
        let message = format!(
            "a source of kind {kind_name} does not say when its rows changed: name a column with times, as in fresh_within = \
             {{ within = \"2h\", column = \"updated_at\" }}"
        );
        lowering.error(node.place_of("fresh_within"), Code::MissingKey, "source.fresh_within.column", message);
    }
    let (name, origin) = (written.name.to_ascii_lowercase(), origin(&node.place));
    let source = Source { name, input: input?, origin, fresh_within };
    (lowering.report.count() == before).then_some(Draft { source, name_place, table })
}

/// Gives their paths to the sources that name a table: where the job writes it, otherwise its place below `root`.
pub(crate) fn locate(sources: &mut [Draft], drafts: &[tables::Draft], root: &str) {
    for draft in sources {
        let (Some(name), SourceInput::Delta(delta)) = (&draft.table, &mut draft.source.input) else { continue };
        let own = drafts.iter().map(|other| (other.name(), &other.table.location));
        let quarantines = drafts.iter().filter_map(|other| other.table.quarantine.as_ref());
        let mut known = own.chain(quarantines.map(|quarantine| (&quarantine.name, &quarantine.location)));
        let found = known.find(|(other, _)| *other == name);
        delta.path = found.map_or_else(|| location_under(root, name), |(_, location)| location.clone());
    }
}

pub(super) fn missing(node: &Node, key: &str, kind: &str, lowering: &mut Lowering<'_>) {
    let message = format!("key '{key}' is missing: a source of kind {kind} needs it");
    lowering.error(&node.place, Code::MissingKey, &format!("source.{key}"), message);
}

/// An older version of a table of the warehouse, without its path.
fn older_table(written: &spec::Source, node: &Node, lowering: &mut Lowering<'_>) -> DeltaSource {
    refuse_reading_keys(node, lowering);
    lowering.refuse("path", node, "source", "expected one of 'table' and 'path', found both");
    let name = written.table.as_deref().unwrap_or_default();
    if names::table_name(name).is_none() {
        let message = format!("'{name}' is not a table name: expected schema.table or table, each {}", names::RULE);
        lowering.error(node.place_of("table"), Code::InvalidName, "source.table", message);
    }
    // A source waits for no step, so the newest version could be the one before this run or the one after it.
    if written.version.is_none() && written.timestamp.is_none() {
        let message = "'table' needs 'version' or 'timestamp', or the 'connection' of a database; to read the newest \
                       version of a table of the warehouse, write its name in 'sql' or 'from'";
        lowering.error(node.key_place("table"), Code::KeyCombination, "source.table", message);
    }
    DeltaSource { path: String::new(), as_of: as_of(written, node, lowering) }
}

fn refuse_reading_keys(node: &Node, lowering: &mut Lowering<'_>) {
    for key in READING_KEYS {
        let instead = match key {
            "incremental" => "write stream(name) where the source is read",
            _ => "the table says it itself",
        };
        lowering.refuse(key, node, "source", format!("'{key}' does not go with format = \"delta\": {instead}"));
    }
}

fn delta(written: &spec::Source, node: &Node, lowering: &mut Lowering<'_>) -> Option<DeltaSource> {
    refuse_reading_keys(node, lowering);
    let Some(path) = &written.path else {
        missing(node, "path", "files", lowering);
        return None;
    };
    let path = lowering.location(path, node.place_of("path"), "source.path");
    let as_of = as_of(written, node, lowering);
    Some(DeltaSource { path: path?.trim_end_matches('/').to_owned(), as_of })
}

/// The version that `version` or `timestamp` asks for.
fn as_of(written: &spec::Source, node: &Node, lowering: &mut Lowering<'_>) -> Option<AsOf> {
    match (written.version, written.timestamp.as_deref()) {
        (None, None) => None,
        (Some(version), None) => Some(AsOf::Version(version)),
        (None, Some(timestamp)) => {
            let as_of = AsOf::time(timestamp);
            if as_of.is_none() {
                let message = format!("expected {TIME_RULE}, found '{timestamp}'");
                lowering.error(node.place_of("timestamp"), Code::InvalidValue, "source.timestamp", message);
            }
            as_of
        }
        (Some(_), Some(_)) => {
            let message = "expected one of 'version' and 'timestamp', found both";
            lowering.error(node.key_place("timestamp"), Code::KeyCombination, "source.timestamp", message);
            None
        }
    }
}

fn files(written: &spec::Source, node: &Node, lowering: &mut Lowering<'_>) -> Option<FilesSource> {
    if written.format.is_none() {
        missing(node, "format", "files", lowering);
    }
    let Some(path) = &written.path else {
        missing(node, "path", "files", lowering);
        return None;
    };
    let path = lowering.location(path, node.place_of("path"), "source.path");
    let format = match written.format? {
        spec::FileFormat::Csv => FileFormat::Csv,
        spec::FileFormat::Json => FileFormat::Json,
        spec::FileFormat::Parquet => FileFormat::Parquet,
        spec::FileFormat::Avro => FileFormat::Avro,
        spec::FileFormat::Xlsx => FileFormat::Xlsx,
        // A source of its own kind.
        spec::FileFormat::Delta => return None,
        spec::FileFormat::Iceberg => {
            let message = "this format goes with kind = \"iceberg\": leave 'kind' out";
            lowering.error(node.place_of("format"), Code::KeyCombination, "source.format", message);
            return None;
        }
        spec::FileFormat::Lines => {
            let message =
                "'lines' goes with kind = \"http\": of files, format = \"json\" reads an object in each line, too";
            lowering.error(node.place_of("format"), Code::KeyCombination, "source.format", message);
            return None;
        }
        spec::FileFormat::Text | spec::FileFormat::Binary | spec::FileFormat::Debezium => {
            let message = "this format goes with kind = \"kafka\"";
            lowering.error(node.place_of("format"), Code::KeyCombination, "source.format", message);
            return None;
        }
    };
    for key in VERSION_KEYS {
        lowering.refuse(key, node, "source", format!("'{key}' goes with format = \"delta\": files have no versions"));
    }
    let rows = reading(written, node, format, lowering);
    Some(FilesSource { path: path?, ..rows })
}

/// How records of this format are read, wherever they are: the path is empty.
pub(super) fn reading(
    written: &spec::Source,
    node: &Node,
    format: FileFormat,
    lowering: &mut Lowering<'_>,
) -> FilesSource {
    let is_text = matches!(format, FileFormat::Csv | FileFormat::Json);
    let csv_and_json = "goes with csv and json; a row of another format that cannot be read fails the step";
    for (key, fits, goes_with) in [
        ("mode", is_text, csv_and_json),
        ("csv", format == FileFormat::Csv, "goes with format = \"csv\""),
        ("excel", format == FileFormat::Xlsx, "goes with format = \"xlsx\""),
        ("encoding", is_text, "goes with csv and json"),
        ("max_malformed", is_text, "goes with csv and json"),
    ] {
        if !fits {
            lowering.refuse(key, node, "source", format!("'{key}' {goes_with}"));
        }
    }
    let mode = written.mode.unwrap_or(if is_text { ParseMode::Permissive } else { ParseMode::FailFast });
    let schema = node.get("schema").map(|schema| columns(schema, mode, lowering));
    let csv = written.csv.as_ref().map_or_else(CsvOptions::default, |csv| csv_options(csv, node, lowering));
    let excel = written.excel.as_ref().map_or_else(ExcelOptions::default, |excel| ExcelOptions {
        sheet: excel.sheet.clone(),
        range: excel.range.clone(),
        header: excel.header.unwrap_or(true),
    });
    let max_malformed = written.max_malformed.as_ref().and_then(|written| max_malformed(written, node, lowering));
    let encoding = written.encoding.clone();
    let incremental = written.incremental.unwrap_or(false);
    FilesSource { format, path: String::new(), mode, schema, csv, excel, encoding, max_malformed, incremental }
}

pub(super) fn max_malformed(written: &spec::Scalar, node: &Node, lowering: &mut Lowering<'_>) -> Option<MaxMalformed> {
    let parsed = units::number_or_share(written, MaxMalformed::Records, MaxMalformed::BasisPoints);
    if parsed.is_none() {
        let message = format!("expected a number of records, or a share such as \"5%\", found '{written}'");
        lowering.error(node.place_of("max_malformed"), Code::InvalidValue, "source.max_malformed", message);
    }
    parsed
}

/// The declared columns, in the order of the file: of a table with their types by name, or of a list of columns.
pub(super) fn columns(schema: &Node, mode: ParseMode, lowering: &mut Lowering<'_>) -> Vec<Column> {
    let named = schema.entries().iter().map(|entry| (entry.key.as_str(), &entry.place, &entry.node));
    let listed = schema.items().iter().filter_map(|column| {
        let name = column.get("name")?;
        Some((name.text()?.text.as_str(), &name.place, column.get("type")?))
    });
    let written: Vec<(&str, &Place, &Node)> = named.chain(listed).collect();
    if written.is_empty() {
        let message = "expected at least one column; leave the key out to infer the columns from the files";
        lowering.error(&schema.place, Code::InvalidValue, "source.schema", message);
    }
    let mut seen = BTreeSet::new();
    let mut columns = Vec::new();
    for (name, place, kind) in written {
        let key = format!("source.schema.{name}");
        if name.trim().is_empty() {
            lowering.error(place, Code::InvalidName, "source.schema", "expected a column name, found an empty text");
        }
        if !seen.insert(name.to_lowercase()) {
            lowering.error(place, Code::DuplicateName, &key, format!("column '{name}' is declared twice"));
        }
        if mode == ParseMode::Permissive && name.eq_ignore_ascii_case(RESCUED) {
            let message = format!("'{RESCUED}' is the column that mode = \"permissive\" keeps bad rows in");
            lowering.error(place, Code::InvalidName, &key, message);
        }
        let Some(written) = kind.text() else { continue };
        match units::column_type(&written.text) {
            Some(data_type) => columns.push(Column { name: name.to_owned(), data_type }),
            None => unknown_type(&written.text, &kind.place, key, lowering),
        }
    }
    columns
}

fn csv_options(written: &spec::Csv, node: &Node, lowering: &mut Lowering<'_>) -> CsvOptions {
    let default = CsvOptions::default();
    let Some(csv) = node.get("csv") else { return default };
    let mut sign = |key| character(csv, key, "source", lowering);
    let (delimiter, quote) = (sign("delimiter"), sign("quote").unwrap_or(default.quote));
    // An escape that is the quote itself is how doubled quotes are written elsewhere.
    let escape = sign("escape").filter(|escape| *escape != quote);
    let comment = sign("comment");
    let used = [("delimiter", delimiter), ("quote", Some(quote)), ("escape", escape), ("comment", comment)];
    for (index, (key, value)) in used.iter().enumerate() {
        let same = used.iter().take(index).find(|(_, other)| value.is_some() && other == value);
        if let Some((other, _)) = same {
            let message = format!("'{key}' and '{other}' are the same character");
            lowering.error(csv.place_of(key), Code::KeyCombination, &format!("source.csv.{key}"), message);
        }
    }
    let decimal = one_of(csv, "decimal", &['.', ','], lowering);
    let thousands = one_of(csv, "thousands", &['.', ',', '\'', ' ', '\u{a0}', '\u{202f}'], lowering);
    if decimal.is_some() && decimal == thousands {
        let message = "'decimal' and 'thousands' are the same character";
        lowering.error(csv.place_of("thousands"), Code::KeyCombination, "source.csv.thousands", message);
    }
    for (key, pattern) in [("date_format", &written.date_format), ("timestamp_format", &written.timestamp_format)] {
        if let Some(Err(problem)) = pattern.as_deref().map(TimePattern::new) {
            let message = format!("{:?} is not a pattern of dates: {problem}", pattern.as_deref().unwrap_or_default());
            lowering.error(csv.place_of(key), Code::InvalidValue, &format!("source.csv.{key}"), message);
        }
    }
    CsvOptions {
        header: written.header.unwrap_or(default.header),
        delimiter,
        quote,
        escape,
        null_value: written.null_value.clone(),
        multiline: written.multiline.unwrap_or(default.multiline),
        comment,
        skip_rows: written.skip_rows,
        decimal,
        thousands,
        date_format: written.date_format.clone(),
        timestamp_format: written.timestamp_format.clone(),
    }
}

fn one_of(csv: &Node, key: &str, allowed: &[char], lowering: &mut Lowering<'_>) -> Option<char> {
    let value = csv.get(key)?;
    let text = value.text()?.text.as_str();
    let found = allowed.iter().find(|sign| text.chars().eq([**sign]));
    if found.is_none() {
        let allowed: Vec<String> =
            allowed.iter().filter(|sign| sign.is_ascii()).map(|sign| format!("{sign:?}")).collect();
        let message = format!("expected one of {}, found {text:?}", allowed.join(", "));
        lowering.error(&value.place, Code::InvalidValue, &format!("source.csv.{key}"), message);
    }
    found.copied()
}

fn database(
    written: &spec::Source,
    kind: spec::ConnectionKind,
    node: &Node,
    lowering: &mut Lowering<'_>,
) -> Option<DatabaseSource> {
    let is_mysql = kind == spec::ConnectionKind::Mysql;
    let Some(connection) = &written.connection else {
        missing(node, "connection", if is_mysql { "mysql" } else { "postgres" }, lowering);
        return None;
    };
    lowering.connection(connection, kind, node, "source");
    let relation = match (&written.table, &written.query) {
        (Some(table), None) => {
            if table.trim().is_empty() || table.chars().any(char::is_control) {
                let message = format!("expected schema.table or table, found {table:?}");
                lowering.error(node.place_of("table"), Code::InvalidName, "source.table", message);
            }
            Relation::Table(table.trim().to_owned())
        }
        (None, Some(query)) => {
            if let Some(text) =
                node.get("query").and_then(Node::text).filter(|text| !is_mysql && lowering.is_substituted(text))
                && let Err(problem) = sql::check_postgres_query(&text.text)
            {
                lowering.sql_problem(text, "source.query", problem);
            }
            Relation::Query(query.trim().trim_end_matches(';').trim_end().to_owned())
        }
        (found, _) => {
            let found = if found.is_some() { "both" } else { "none" };
            let message = format!("expected exactly one of 'table' and 'query', found {found}");
            lowering.error(&node.place, Code::KeyCombination, "source", message);
            return None;
        }
    };
    let partition_by = written.partition_by.as_ref();
    if partition_by.is_some_and(|column| column.trim().is_empty()) {
        let message = "expected a column name, found an empty text";
        lowering.error(node.place_of("partition_by"), Code::InvalidName, "source.partition_by", message);
    }
    let partitions = written.partitions.unwrap_or(if partition_by.is_some() { DEFAULT_PARTITIONS } else { 1 });
    if partitions > 1 && partition_by.is_none() && matches!(relation, Relation::Query(_)) {
        let message = "a query is read in parallel by ranges of a column: add partition_by, or leave 'partitions' out";
        lowering.error(node.place_of("partitions"), Code::KeyCombination, "source.partitions", message);
    }
    let changes = written.changes.unwrap_or(false);
    if changes && is_mysql {
        let message = "the changes of MySQL come through Debezium: read its topic with format = \"debezium\"";
        lowering.error(node.key_place("changes"), Code::NotSupported, "source.changes", message);
    } else if changes && matches!(relation, Relation::Query(_)) {
        let message = "'changes' goes with 'table': the database logs what is changed in tables";
        lowering.error(node.key_place("changes"), Code::KeyCombination, "source.changes", message);
    }
    Some(DatabaseSource {
        connection: connection.clone(),
        relation,
        partition_by: partition_by.cloned(),
        partitions,
        // Filled when it is known who reads it.
        changes: changes.then(Vec::new),
    })
}
