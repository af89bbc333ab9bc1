//! A pipeline as text in the manner of job.toml. Pure. Secrets are references, and stay so.

mod export;
mod http;
mod iceberg;
mod kafka;
mod model;
mod program;
mod table;

use std::collections::BTreeMap;
use std::fmt::Write as _;

use lake_job::{
    Column, ColumnType, ConnectionProfile, CsvOptions, DatabaseSource, ExcelOptions, FilesSource, Freshness, Maintain,
    MaxMalformed, ParseMode, Pipeline, Relation, Setting, Source, SourceInput, Trigger,
};
use serde::Serialize;
use serde_json::Value;

use crate::secret::{shown_value, without_password};

/// Keys whose values are true or false.
const FLAGS: [&str; 2] = ["allow_http", "virtual_hosted_style"];

/// The whole job. Writing to a String cannot fail, which is why nothing here looks.
pub(crate) fn render(pipeline: &Pipeline) -> String {
    let mut text = String::new();
    let _ = writeln!(text, "[job]");
    pair(&mut text, "name", &quoted(&pipeline.name));
    pair(&mut text, "max_attempts", &pipeline.max_attempts.to_string());
    if let Some(limit) = pipeline.timeout_ms {
        pair(&mut text, "timeout", &quoted(&span(limit)));
    }
    if let Some(limit) = pipeline.task_timeout_ms {
        pair(&mut text, "task_timeout", &quoted(&span(limit)));
    }
    if let Some(speculation) = pipeline.speculation {
        pair(&mut text, "speculation", &speculation.to_string());
    }
    if !pipeline.ansi {
        pair(&mut text, "version", &pipeline.version.to_string());
        pair(&mut text, "ansi", "false");
    }
    if pipeline.publish == lake_job::Publish::Together {
        pair(&mut text, "publish", &quoted("together"));
    }
    if !pipeline.join_filters {
        pair(&mut text, "join_filters", "false");
    }
    match pipeline.trigger {
        Trigger::Once => {}
        Trigger::EveryMs(millis) => pair(&mut text, "trigger", &quoted(&span(millis))),
        Trigger::Continuous => pair(&mut text, "trigger", &quoted("continuous")),
    }
    if !pipeline.engine.is_empty() {
        let _ = writeln!(text, "\n[job.engine]");
        for (name, value) in &pipeline.engine {
            let is_text = value.parse::<bool>().is_err() && value.parse::<u64>().is_err();
            pair(&mut text, name, &if is_text { quoted(value) } else { value.clone() });
        }
    }
    if !pipeline.params.is_empty() {
        let _ = writeln!(text, "\n[params] # values of this run");
        pairs(&mut text, &pipeline.params);
    }
    let _ = writeln!(text, "\n[warehouse]");
    pair(&mut text, "root", &quoted(&without_password(&pipeline.warehouse_root)));
    if pipeline.maintain != Maintain::of_version(pipeline.version) {
        let _ = writeln!(text, "\n[maintain]");
        pair(&mut text, "compact", &pipeline.maintain.compact.to_string());
        pair(&mut text, "vacuum", &pipeline.maintain.vacuum.to_string());
    }
    if let Some(alert) = &pipeline.alert {
        let _ = writeln!(text, "\n[alert]");
        if let Some(variable) = &alert.variable {
            pair(&mut text, "url", &setting("url", &Setting::Env(variable.clone())));
        }
        let kinds: Vec<String> = alert.on.iter().map(ToString::to_string).collect();
        pair(&mut text, "on", &list(&kinds));
    }
    for (prefix, profile) in &pipeline.storage {
        let _ = writeln!(text, "\n[storage.{}]", quoted(&without_password(prefix)));
        for (key, value) in &profile.options {
            pair(&mut text, key, &setting(key, value));
        }
    }
    for (name, profile) in &pipeline.connections {
        connection(&mut text, name, profile);
    }
    if let Some(found) = &pipeline.program {
        program::render(&mut text, found);
    }
    for source in &pipeline.sources {
        write_source(&mut text, source);
    }
    for table in &pipeline.tables {
        match &table.model {
            Some(model) => model::write(&mut text, table, model),
            None => table::write(&mut text, table, pipeline),
        }
    }
    for export in &pipeline.exports {
        export::write(&mut text, export);
    }
    text
}

fn connection(text: &mut String, name: &str, profile: &ConnectionProfile) {
    let _ = writeln!(text, "\n[connection.{}]", key_of(name));
    match profile {
        ConnectionProfile::Postgres { url, password } | ConnectionProfile::Mysql { url, password } => {
            pair(
                text,
                "kind",
                &quoted(if matches!(profile, ConnectionProfile::Mysql { .. }) { "mysql" } else { "postgres" }),
            );
            pair(text, "url", &setting("url", url));
            if let Some(password) = password {
                pair(text, "password", &setting("password", password));
            }
        }
        ConnectionProfile::Iceberg { url, options } => iceberg::connection(text, url, options),
        ConnectionProfile::Kafka(profile) => kafka::connection(text, profile),
        ConnectionProfile::Clickhouse { url, user, password } => {
            pair(text, "kind", "\"clickhouse\"");
            for (key, value) in [("url", Some(url)), ("user", user.as_ref()), ("password", password.as_ref())] {
                if let Some(value) = value {
                    pair(text, key, &setting(key, value));
                }
            }
        }
    }
}

fn write_source(text: &mut String, source: &Source) {
    let _ = writeln!(text, "\n[[source]] # {}", one_line(&source.origin.to_string()));
    pair(text, "name", &quoted(&source.name));
    write_freshness(text, source.fresh_within.as_ref());
    match &source.input {
        SourceInput::Files(files) => write_files(text, files),
        SourceInput::Postgres(source) | SourceInput::Mysql(source) => write_database(text, source),
        SourceInput::Delta(delta) => {
            pair(text, "format", "\"delta\"");
            pair(text, "path", &quoted(&without_password(&delta.path)));
            write_as_of(text, delta.as_of);
        }
        SourceInput::Iceberg(table) => iceberg::write(text, table),
        SourceInput::Http(http) => http::write(text, http),
        SourceInput::Kafka(topic) => kafka::write(text, topic),
    }
}

fn write_as_of(text: &mut String, as_of: Option<lake_job::AsOf>) {
    match as_of {
        Some(lake_job::AsOf::Version(version)) => pair(text, "version", &version.to_string()),
        Some(time) => pair(text, "timestamp", &quoted(&time.to_string())),
        None => {}
    }
}

fn write_freshness(text: &mut String, limit: Option<&Freshness>) {
    let Some(limit) = limit else { return };
    let within = quoted(&span(limit.within_ms));
    let column = limit.column.as_ref().map(|column| format!(", column = {}", quoted(column))).unwrap_or_default();
    let further = column + if limit.fails { ", action = \"fail\"" } else { "" };
    let written = if further.is_empty() { within } else { format!("{{ within = {within}{further} }}") };
    pair(text, "fresh_within", &written);
}

fn write_files(text: &mut String, files: &FilesSource) {
    pair(text, "kind", "\"files\"");
    pair(text, "format", &quoted(&word(&files.format)));
    pair(text, "path", &quoted(&without_password(&files.path)));
    write_reading(text, files);
}

/// What happens to records that do not parse, and the declared columns.
fn write_columns(text: &mut String, mode: ParseMode, schema: Option<&[Column]>) {
    pair(text, "mode", &quoted(&word(&mode)));
    if let Some(columns) = schema {
        let _ = writeln!(text, "schema = [");
        for column in columns {
            let (name, data_type) = (quoted(&column.name), quoted(&sql_type(column.data_type)));
            let _ = writeln!(text, "    {{ name = {name}, type = {data_type} }},");
        }
        let _ = writeln!(text, "]");
    }
}

fn write_max_malformed(text: &mut String, most: Option<MaxMalformed>) {
    match most {
        Some(MaxMalformed::Records(records)) => pair(text, "max_malformed", &records.to_string()),
        Some(MaxMalformed::BasisPoints(points)) => pair(text, "max_malformed", &share(points)),
        None => {}
    }
}

/// How records are read, wherever they are.
fn write_reading(text: &mut String, files: &FilesSource) {
    write_columns(text, files.mode, files.schema.as_deref());
    if files.csv != CsvOptions::default() {
        let _ = writeln!(text, "csv = {{ {} }}", csv(&files.csv).join(", "));
    }
    if files.excel != ExcelOptions::default() {
        let _ = writeln!(text, "excel = {{ {} }}", excel(&files.excel).join(", "));
    }
    if let Some(encoding) = &files.encoding {
        pair(text, "encoding", &quoted(encoding));
    }
    if files.incremental {
        pair(text, "incremental", "true");
    }
    write_max_malformed(text, files.max_malformed);
}

/// What differs from the default.
fn csv(options: &CsvOptions) -> Vec<String> {
    let default = CsvOptions::default();
    let mut parts = Vec::new();
    let letter = |letter: char| quoted(&letter.to_string());
    if options.header != default.header {
        parts.push(format!("header = {}", options.header));
    }
    if let Some(delimiter) = options.delimiter {
        parts.push(format!("delimiter = {}", letter(delimiter)));
    }
    if options.quote != default.quote {
        parts.push(format!("quote = {}", letter(options.quote)));
    }
    if let Some(escape) = options.escape {
        parts.push(format!("escape = {}", letter(escape)));
    }
    if let Some(null_value) = &options.null_value {
        parts.push(format!("null_value = {}", quoted(null_value)));
    }
    if options.multiline != default.multiline {
        parts.push(format!("multiline = {}", options.multiline));
    }
    if let Some(comment) = options.comment {
        parts.push(format!("comment = {}", letter(comment)));
    }
    if let Some(rows) = options.skip_rows {
        parts.push(format!("skip_rows = {rows}"));
    }
    for (key, sign) in [("decimal", options.decimal), ("thousands", options.thousands)] {
        parts.extend(sign.map(|sign| format!("{key} = {}", letter(sign))));
    }
    for (key, pattern) in [("date_format", &options.date_format), ("timestamp_format", &options.timestamp_format)] {
        parts.extend(pattern.as_ref().map(|pattern| format!("{key} = {}", quoted(pattern))));
    }
    parts
}

fn excel(options: &ExcelOptions) -> Vec<String> {
    let mut parts = Vec::new();
    for (key, value) in [("sheet", &options.sheet), ("range", &options.range)] {
        parts.extend(value.as_ref().map(|value| format!("{key} = {}", quoted(value))));
    }
    if !options.header {
        parts.push("header = false".to_owned());
    }
    parts
}

fn write_database(text: &mut String, source: &DatabaseSource) {
    pair(text, "connection", &quoted(&source.connection));
    match &source.relation {
        Relation::Table(name) => pair(text, "table", &quoted(name)),
        Relation::Query(query) => pair(text, "query", &block(query)),
    }
    if let Some(column) = &source.partition_by {
        pair(text, "partition_by", &quoted(column));
    }
    pair(text, "partitions", &source.partitions.to_string());
    if source.changes.is_some() {
        pair(text, "changes", "true");
    }
}

/// Hundredths of a percent.
fn share(points: u16) -> String {
    format!("\"{}.{:02}%\"", points / 100, points % 100)
}

fn list(names: &[String]) -> String {
    let names: Vec<String> = names.iter().map(|name| quoted(name)).collect();
    format!("[{}]", names.join(", "))
}

fn pairs(text: &mut String, pairs: &BTreeMap<String, String>) {
    for (key, value) in pairs {
        pair(text, key, &quoted(value));
    }
}

fn pair(text: &mut String, key: &str, value: &str) {
    let _ = writeln!(text, "{} = {value}", key_of(key));
}

fn setting(key: &str, value: &Setting) -> String {
    match value {
        Setting::Env(name) => format!("{{ env = {} }}", quoted(name)),
        Setting::File(path) => format!("{{ file = {} }}", quoted(path)),
        Setting::Cluster(name) => format!("{{ cluster = {} }}", quoted(name)),
        Setting::Literal(flag) if FLAGS.contains(&key) && matches!(flag.as_str(), "true" | "false") => flag.clone(),
        Setting::Literal(literal) => quoted(&shown_value(key, literal)),
    }
}

fn key_of(key: &str) -> String {
    let is_bare = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
    if !key.is_empty() && key.chars().all(is_bare) { key.to_owned() } else { quoted(key) }
}

/// A comment cannot be left.
fn one_line(text: &str) -> String {
    text.chars().map(|c| if c.is_control() { ' ' } else { c }).collect()
}

fn quoted(text: &str) -> String {
    let mut quoted = String::from("\"");
    for c in text.chars() {
        match c {
            '"' => quoted.push_str("\\\""),
            '\\' => quoted.push_str("\\\\"),
            '\n' => quoted.push_str("\\n"),
            '\t' => quoted.push_str("\\t"),
            '\r' => quoted.push_str("\\r"),
            control if control.is_control() => {
                let _ = write!(quoted, "\\u{:04X}", u32::from(control));
            }
            other => quoted.push(other),
        }
    }
    quoted.push('"');
    quoted
}

/// Long text as it was written.
fn block(text: &str) -> String {
    if !text.contains('\n') {
        return quoted(text);
    }
    format!("\"\"\"\n{}\n\"\"\"", text.trim_matches('\n').replace('\\', "\\\\").replace("\"\"\"", "\"\"\\\""))
}

/// Milliseconds as job.toml writes them.
fn span(ms: u64) -> String {
    if ms.is_multiple_of(60_000) {
        format!("{}m", ms / 60_000)
    } else if ms.is_multiple_of(1_000) {
        format!("{}s", ms / 1_000)
    } else {
        format!("{ms}ms")
    }
}

fn size(bytes: u64) -> String {
    for (unit, factor) in [("GiB", 1_u64 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10)] {
        if bytes > 0 && bytes.is_multiple_of(factor) {
            return format!("{}{unit}", bytes / factor);
        }
    }
    format!("{bytes}b")
}

fn sql_type(data_type: ColumnType) -> String {
    match data_type {
        ColumnType::Decimal { precision, scale } => format!("decimal({precision},{scale})"),
        other => word(&other),
    }
}

/// One of several words, which are the same in job.toml and in a pipeline as JSON.
pub(crate) fn word(of: &impl Serialize) -> String {
    match serde_json::to_value(of) {
        Ok(Value::String(word)) => word,
        _ => String::new(),
    }
}

#[cfg(test)]
mod tests;
