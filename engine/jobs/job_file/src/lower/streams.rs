//! What a table reads only the new rows of: `stream(name)`, and sources whose files are each read once. Pure.

use std::collections::BTreeMap;

use lake_job::{
    Code, DatabaseSource, DeltaSource, Follower, IcebergSource, Missing, OnChange, Read, Replaced, SourceInput, Start,
    Stream, Streams, Table, TableName, WriteMode, names,
};

use super::sources::Draft as Source;
use super::tables::{Draft, Reference};
use super::{Lowering, origin};
use crate::document::Node;
use crate::spec;

/// What the keys of the table and the command line say of its streams. [`resolve`] adds which ones there are.
pub(super) fn written(
    written: &spec::Table,
    node: &Node,
    references: &[Reference],
    mode: &WriteMode,
    lowering: &mut Lowering<'_>,
) -> Streams {
    let is_followed = |name: TableName| name.schema.is_empty() && lowering.declared.followed.contains(&name.table);
    let follows = references.iter().filter_map(named).any(is_followed);
    if follows && matches!(written.on_change, Some(OnChange::Fail | OnChange::Skip)) {
        let message = "the changes of a source with changes = true are applied: leave 'on_change' out";
        lowering.error(node.place_of("on_change"), Code::KeyCombination, "table.on_change", message);
    }
    if !follows && !references.iter().any(|reference| reference.is_stream) {
        let message = "'on_change' goes with stream(…), which reads the new rows of a table";
        lowering.refuse("on_change", node, "table", message);
    }
    if !follows {
        lowering.refuse("archive", node, "table", "'archive' goes with a source that has changes = true");
    }
    let on_change = match written.on_change {
        // A table that only grows keeps them as rows.
        None if follows && mode.keyed().is_some() => OnChange::Apply,
        on_change => on_change.unwrap_or_default(),
    };
    Streams { reads: Vec::new(), on_change, start: start(lowering), archive: written.archive }
}

/// The same for `refresh = "incremental"`: what the query reads becomes a stream, whose changes are applied.
pub(super) fn refreshed(node: &Node, references: &mut [Reference], lowering: &mut Lowering<'_>) -> Streams {
    lowering.refuse("on_change", node, "table", "refresh = \"incremental\" applies all changes: leave 'on_change' out");
    lowering.refuse("archive", node, "table", "refresh = \"incremental\" keeps no other rows: leave 'archive' out");
    // Changes of a second table would be missed, and the rows would not be those of a run over everything.
    let [reference] = references else {
        let message = format!(
            "refresh = \"incremental\" follows the changes of one table, and the query reads {}: join them in a table of \
             its own",
            references.len()
        );
        lowering.error(node.place_of("refresh"), Code::KeyCombination, "table.refresh", message);
        return Streams::default();
    };
    reference.is_stream = true;
    Streams { reads: Vec::new(), on_change: OnChange::Apply, start: start(lowering), archive: None }
}

fn start(lowering: &Lowering<'_>) -> Start {
    if lowering.options.full_refresh { Start::Anew } else { lowering.options.start_at }
}

/// Finds the streams among what the table reads, and refuses those that it cannot have.
pub(crate) fn resolve(draft: &mut Draft, sources: &[Source], lowering: &mut Lowering<'_>) {
    let mut found: Vec<Stream> = Vec::new();
    for reference in &draft.references {
        // Of an older version nothing is new, which `older` says.
        let Some(name) = named(reference).filter(|_| reference.as_of.is_none()) else { continue };
        let source = sources.iter().find(|source| name.schema.is_empty() && source.source.name == name.table);
        let source = source.map(|source| &source.source.input);
        let has_changes = source.is_some_and(SourceInput::has_changes);
        let is_read_once = source.is_some_and(SourceInput::is_read_once);
        if !(reference.is_stream || is_read_once) || found.iter().any(|known| known.name == name) {
            continue;
        }
        if !is_read_once {
            refuse_source(source, &name, reference, lowering);
            if draft.table.streams.on_change == OnChange::Apply && matches!(source, Some(SourceInput::Iceberg(_))) {
                let message = format!(
                    "the changes of Iceberg table '{name}' cannot be applied, only its new rows can be read: use stream(…) \
                     with on_change = \"fail\" or \"skip\", or read all its rows"
                );
                lowering.error(&reference.place, Code::KeyCombination, reference.key, message);
            }
        } else if draft.table.streams.on_change == OnChange::Apply && !has_changes {
            let found = if matches!(source, Some(SourceInput::Kafka(_))) { "records" } else { "files" };
            let message =
                format!("on_change = \"apply\" needs the changes of a table, and source '{name}' has {found}");
            lowering.error(&reference.place, Code::KeyCombination, reference.key, message);
        }
        let mode = &draft.table.mode;
        if let Some(message) = unfit(mode, &name).filter(|_| !lowering.options.full_refresh || is_snapshot(mode)) {
            lowering.error(&reference.place, Code::KeyCombination, reference.key, message);
        }
        let is_plain =
            |other: &Reference| !other.is_stream && other.as_of.is_none() && named(other).as_ref() == Some(&name);
        let also_whole = !is_read_once && draft.references.iter().any(is_plain);
        found.push(Stream { name, also_whole, origin: origin(&reference.place) });
    }
    // Of a table without streams nothing of this is kept.
    draft.table.streams = match found.is_empty() {
        true => Streams::default(),
        false => Streams { reads: found, ..std::mem::take(&mut draft.table.streams) },
    };
}

/// Says of each source whose changes are read which tables follow any over the same connection.
pub(crate) fn name_followers(sources: &mut [Source], tables: &[Table]) {
    let mut found: BTreeMap<String, Vec<Follower>> = BTreeMap::new();
    for Source { source, .. } in sources.iter() {
        let SourceInput::Postgres(DatabaseSource { connection, changes: Some(_), .. }) = &source.input else {
            continue;
        };
        let read = Read::Source(source.name.clone());
        let followers = tables.iter().filter(|table| table.reads.contains(&read)).map(|table| Follower {
            table: table.name.clone(),
            location: table.location.clone(),
            source: source.name.clone(),
        });
        found.entry(connection.clone()).or_default().extend(followers);
    }
    for Source { source, .. } in sources.iter_mut() {
        if let SourceInput::Postgres(DatabaseSource { connection, changes: Some(followers), .. }) = &mut source.input {
            *followers = found.get(connection.as_str()).cloned().unwrap_or_default();
        }
    }
}

pub(super) fn named(reference: &Reference) -> Option<TableName> {
    names::table_name(&reference.parts.join("."))
}

/// Only Delta and Iceberg tables, and sources that say so, give their new rows.
fn refuse_source(source: Option<&SourceInput>, name: &TableName, reference: &Reference, lowering: &mut Lowering<'_>) {
    match source {
        Some(SourceInput::Files(_)) => {
            let message =
                format!("source '{name}' is read whole: with incremental = true each of its files is read once");
            lowering.error(&reference.place, Code::KeyCombination, reference.key, message);
        }
        Some(SourceInput::Http(_)) => {
            let executed = ": ask for the new rows in the address, with a parameter of the job";
            lowering.not_supported(&reference.place, reference.key, "stream(…) of a web server", executed);
        }
        Some(
            SourceInput::Delta(DeltaSource { as_of: Some(_), .. })
            | SourceInput::Iceberg(IcebergSource { as_of: Some(_), .. }),
        ) => {
            let message = format!(
                "source '{name}' is read at one version, of which nothing is new: leave out 'version' and 'timestamp', or \
                 stream(…)"
            );
            lowering.error(&reference.place, Code::KeyCombination, reference.key, message);
        }
        // Of a topic only what is new is read in any case.
        Some(SourceInput::Delta(_) | SourceInput::Iceberg(_) | SourceInput::Kafka(_)) | None => {}
        Some(other) => {
            let what = format!("stream(…) of a {}", other.noun());
            lowering.not_supported(&reference.place, reference.key, &what, "");
        }
    }
}

/// Why a table of this mode cannot read only what is new.
fn unfit(mode: &WriteMode, name: &TableName) -> Option<String> {
    if is_snapshot(mode) {
        return Some(format!(
            "'missing' takes the input for a full snapshot, and only the new rows of '{name}' are read"
        ));
    }
    let replaces_rows = mode.replaced() != Replaced::Nothing;
    replaces_rows.then(|| {
        format!(
            "only the new rows of '{name}' are read, and this mode would replace earlier rows by them: use append, merge or \
             scd2, or read all rows"
        )
    })
}

fn is_snapshot(mode: &WriteMode) -> bool {
    mode.missing() != Missing::Keep
}
