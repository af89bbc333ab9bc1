//! Older versions of tables that a step reads: `orders VERSION AS OF 12`. Pure.

use lake_job::{Code, Older, Read, SourceInput, TableName};

use super::sources::Draft as Source;
use super::streams::named;
use super::tables::Draft;
use super::{Lowering, origin};

/// Finds the older versions among what the table reads, whose tables become a part of [`lake_job::Table::reads`], and refuses
/// those that cannot be.
pub(crate) fn resolve(draft: &mut Draft, sources: &[Source], lowering: &mut Lowering<'_>) {
    let mut found: Vec<Older> = Vec::new();
    let mut reads: Vec<Read> = Vec::new();
    for reference in &draft.references {
        let Some((name, as_of)) = named(reference).zip(reference.as_of) else { continue };
        if reference.is_stream {
            let message = format!("stream(…) gives the new rows of a table, and an older version of '{name}' has none");
            lowering.error(&reference.place, Code::KeyCombination, reference.key, message);
            continue;
        }
        let source = sources.iter().find(|source| name.schema.is_empty() && source.source.name == name.table);
        if source.is_some_and(|source| matches!(source.source.input, SourceInput::Iceberg(_))) {
            let message = format!("source '{name}' is an Iceberg table: give the source a 'version' or a 'timestamp'");
            lowering.error(&reference.place, Code::KeyCombination, reference.key, message);
            continue;
        }
        if source.is_some_and(|source| !matches!(source.source.input, SourceInput::Delta(_))) {
            let message = format!("source '{name}' has no versions: only Delta tables have");
            lowering.error(&reference.place, Code::KeyCombination, reference.key, message);
            continue;
        }
        let also_newest = draft.table.reads.iter().any(|read| is_of(read, &name));
        if !also_newest && !reads.iter().any(|read| is_of(read, &name)) {
            reads.push(match source {
                Some(_) => Read::Source(name.table.clone()),
                None => Read::External(name.clone()),
            });
        }
        found.push(Older { name, as_of, is_replaced: false, also_newest, origin: origin(&reference.place) });
    }
    draft.table.reads.extend(reads);
    draft.table.older = found;
}

/// Whether it is this table, or the source of this name.
fn is_of(read: &Read, name: &TableName) -> bool {
    match read {
        Read::Source(source) => name.schema.is_empty() && *source == name.table,
        Read::Table(table) | Read::External(table) => table == name,
    }
}
