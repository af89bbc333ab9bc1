//! `[[export]]` of a pipeline as text. Pure.

use std::fmt::Write as _;

use lake_job::{
    ClickhouseTarget, DatabaseTarget, Export, ExportFormat, ExportMode, ExportTarget, FilesTarget, HttpTarget, OnChange,
};

use super::http::write_headers;
use super::table::write_input;
use super::{list, one_line, pair, quoted, word};
use crate::secret::without_password;

/// Writes the export.
pub(super) fn write(text: &mut String, export: &Export) {
    let _ = writeln!(text, "\n[[export]] # {}", one_line(&export.step.origin.to_string()));
    pair(text, "name", &quoted(export.name()));
    write_input(text, &export.step.input);
    if export.step.streams.on_change != OnChange::default() {
        pair(text, "on_change", &quoted(&word(&export.step.streams.on_change)));
    }
    match &export.target {
        ExportTarget::Postgres(target) | ExportTarget::Mysql(target) => write_database(text, target),
        ExportTarget::Files(target) => write_files(text, target),
        ExportTarget::Clickhouse(target) => write_clickhouse(text, target),
        ExportTarget::Http(target) => write_http(text, target),
    }
}

fn write_database(text: &mut String, target: &DatabaseTarget) {
    pair(text, "connection", &quoted(&target.connection));
    let schema = target.schema.as_ref().map_or_else(String::new, |schema| format!("{schema}."));
    pair(text, "table", &quoted(&format!("{schema}{}", target.table)));
    pair(text, "mode", &quoted(target.mode.name()));
    if !target.keys.is_empty() {
        pair(text, "keys", &list(&target.keys));
    }
}

fn write_clickhouse(text: &mut String, target: &ClickhouseTarget) {
    pair(text, "connection", &quoted(&target.connection));
    let database = target.database.as_ref().map_or_else(String::new, |database| format!("{database}."));
    pair(text, "table", &quoted(&format!("{database}{}", target.table)));
    pair(text, "mode", &quoted(ExportMode::Replace.name()));
}

fn write_http(text: &mut String, target: &HttpTarget) {
    pair(text, "url", &quoted(&without_password(&target.url)));
    write_headers(text, &target.headers);
    pair(text, "batch_rows", &target.batch_rows.to_string());
}

fn write_files(text: &mut String, target: &FilesTarget) {
    pair(text, "path", &quoted(&without_password(&target.url)));
    pair(text, "format", &quoted(target.format.name()));
    if !target.partition_by.is_empty() {
        pair(text, "partition_by", &list(&target.partition_by));
    }
    if let ExportFormat::Csv { header, delimiter, quote, escape_formulas } = target.format {
        let (delimiter, quote) = (quoted(&delimiter.to_string()), quoted(&quote.to_string()));
        let escape = escape_formulas.map(|escape| format!(", escape_formulas = {escape}")).unwrap_or_default();
        pair(text, "csv", &format!("{{ header = {header}, delimiter = {delimiter}, quote = {quote}{escape} }}"));
    }
}
