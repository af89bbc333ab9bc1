//! `[[table]]` of a pipeline as text. Pure.

use std::fmt::Write as _;

use lake_job::{
    ContractColumn, Evolution, Expectation, ExpectationAction, Keyed, Late, MaxViolations, Missing, NullKeys, OnChange,
    Pipeline, Read, Table, TableInput, Watermark, WriteMode, location_under,
};

use super::{block, key_of, list, one_line, pair, quoted, share, size, span, word, write_freshness};
use crate::secret::without_password;

/// Writes a table of the pipeline.
pub(super) fn write(text: &mut String, table: &Table, pipeline: &Pipeline) {
    let root = pipeline.warehouse_root.as_str();
    let _ = writeln!(text, "\n[[table]] # {}", one_line(&table.origin.to_string()));
    pair(text, "name", &quoted(&table.name.to_string()));
    pair(text, "path", &quoted(&without_password(&table.location)));
    write_input(text, &table.input);
    pair(text, "mode", &quoted(table.mode.name()));
    match &table.mode {
        WriteMode::ReplaceWhere { predicate, .. } => pair(text, "replace_where", &quoted(predicate)),
        WriteMode::Merge(merge) => write_keyed(text, &merge.keyed, merge.missing),
        WriteMode::Scd2(scd2) => {
            write_keyed(text, &scd2.keyed, scd2.missing);
            if let Some(columns) = &scd2.track {
                pair(text, "track", &list(columns));
            }
            if scd2.late != Late::default() {
                pair(text, "late", &quoted(scd2.late.name()));
            }
        }
        // Modes without keys of their own.
        _ => {}
    }
    write_streams(text, table, pipeline);
    write_columns(text, table);
    // Without the key it is beside the table, wherever that is.
    if let Some(quarantine) =
        table.quarantine.as_ref().filter(|found| found.location == location_under(root, &found.name))
    {
        pair(text, "quarantine", &quoted(&quarantine.name.to_string()));
    }
    write_freshness(text, table.fresh_within.as_ref());
    write_watermark(text, table);
    if !table.partition_by.is_empty() {
        pair(text, "partition_by", &list(&table.partition_by));
    }
    if !table.cluster_by.is_empty() {
        pair(text, "cluster_by", &list(&table.cluster_by));
    }
    if let Some(script) = &table.script {
        pair(text, "python_file", &quoted(&script.file));
        for line in script.text.lines() {
            let _ = writeln!(text, "# {}", one_line(line));
        }
    }
    if table.audit {
        pair(text, "audit", "true");
    }
    if table.target_file_size_bytes != Table::DEFAULT_FILE_SIZE {
        pair(text, "target_file_size", &quoted(&size(table.target_file_size_bytes)));
    }
    if !table.properties.is_empty() {
        let _ = writeln!(text, "\n  [table.properties]");
        for (key, value) in &table.properties {
            let _ = writeln!(text, "  {} = {}", key_of(key), quoted(value));
        }
    }
    // What violates the watermark is said there.
    let is_own = |expectation: &&Expectation| table.watermark.is_none() || expectation.name != Watermark::LATE;
    for expectation in table.expectations.iter().filter(is_own) {
        let _ = writeln!(text, "\n  [[table.expect]]");
        let _ = writeln!(text, "  name = {}", quoted(&expectation.name));
        let _ = writeln!(text, "  check = {}", quoted(&expectation.check));
        let _ = writeln!(text, "  action = {}", quoted(expectation.action.name()));
        match expectation.at_most {
            Some(MaxViolations::Rows(rows)) => {
                let _ = writeln!(text, "  at_most = {rows}");
            }
            Some(MaxViolations::BasisPoints(points)) => {
                let _ = writeln!(text, "  at_most = {}", share(points));
            }
            None => {}
        }
    }
}

fn write_streams(text: &mut String, table: &Table, pipeline: &Pipeline) {
    if is_refreshed(table, pipeline) {
        pair(text, "refresh", "\"incremental\"");
    } else if table.streams.on_change != OnChange::default() {
        pair(text, "on_change", &quoted(&word(&table.streams.on_change)));
    }
    if let Some(archive) = table.streams.archive {
        pair(text, "archive", &archive.to_string());
    }
}

/// Whether the table applies the changes of one that its query names without `stream(…)`, which only `refresh` can say.
fn is_refreshed(table: &Table, pipeline: &Pipeline) -> bool {
    let mut followed = pipeline.sources.iter().filter(|source| source.input.has_changes());
    let follows_source = followed.any(|source| table.reads.contains(&Read::Source(source.name.clone())));
    let (TableInput::From(query) | TableInput::Sql { text: query, .. }) = &table.input else { return false };
    let compact: String = query.split_whitespace().collect();
    table.streams.on_change == OnChange::Apply && !follows_source && !compact.to_lowercase().contains("stream(")
}

fn write_watermark(text: &mut String, table: &Table) {
    let Some(Watermark { column, delay_ms, distinct_by, .. }) = &table.watermark else { return };
    let mut watermark = format!("column = {}, delay = {}", quoted(column), quoted(&span(*delay_ms)));
    let late = table.expectations.iter().find(|expectation| expectation.name == Watermark::LATE);
    match late.map(|late| late.action) {
        None | Some(ExpectationAction::Warn | ExpectationAction::Fail) => {}
        Some(action) => {
            let _ = write!(watermark, ", late = {}", quoted(action.name()));
        }
    }
    if !distinct_by.is_empty() {
        let _ = write!(watermark, ", distinct_by = {}", list(distinct_by));
    }
    pair(text, "watermark", &format!("{{ {watermark} }}"));
}

/// What a step reads.
pub(super) fn write_input(text: &mut String, input: &TableInput) {
    match input {
        TableInput::From(name) | TableInput::Replay(name) => pair(text, "from", &quoted(name)),
        TableInput::Sql { text: query, .. } => pair(text, "sql", &block(query)),
    }
}

/// What becomes of the columns of a query.
fn write_columns(text: &mut String, table: &Table) {
    if !table.omit.is_empty() {
        pair(text, "omit", &list(&table.omit));
    }
    if table.evolve != Evolution::default() {
        pair(text, "evolve", &quoted(&word(&table.evolve)));
    }
    if !table.contract.is_empty() {
        let column = |column: &ContractColumn| {
            let not_null = if column.nullable { "" } else { " not null" };
            format!("{} = {}", key_of(&column.name), quoted(&format!("{}{not_null}", column.kind)))
        };
        let columns: Vec<String> = table.contract.iter().map(column).collect();
        pair(text, "columns", &format!("{{ {} }}", columns.join(", ")));
    }
}

fn write_keyed(text: &mut String, keyed: &Keyed, missing: Missing) {
    pair(text, "keys", &list(&keyed.keys));
    if keyed.null_keys == NullKeys::Match {
        pair(text, "null_keys", &quoted("match"));
    }
    if !keyed.sequence_by.is_empty() {
        pair(text, "sequence_by", &list(&keyed.sequence_by));
        pair(text, "late_within", &quoted(&span(keyed.late_within_ms)));
    }
    if let Some(condition) = &keyed.delete_when {
        pair(text, "delete_when", &quoted(&condition.text));
    }
    if missing != Missing::default() {
        pair(text, "missing", &quoted(missing.name()));
    }
}
