//! What the records of a source have and the table that they fill does not. Pure.

use std::sync::Arc;

use arrow::datatypes::{FieldRef, Schema};
use datafusion::datasource::empty::EmptyTable;
use lake_engine_connectors::source::{Opened, Shown};
use lake_engine_delta::Snapshot;
use lake_engine_files::FilesProvider;
use lake_job::{Evolution, RESCUED, Table, TableInput};

/// The columns that a table takes of a source with the columns `schema`. A table that is filled with all of them and gets no new
/// ones keeps records with others as text, like those that do not parse. `None` for other tables, and for one without a column
/// for that: its step is refused later.
pub(super) fn taken(table: &Table, target: Option<&Snapshot>, schema: &Schema) -> Option<Schema> {
    let is_whole = matches!(table.input, TableInput::From(_)) && table.evolve == Evolution::None;
    let target = target.filter(|target| is_whole && target.schema().field_with_name(RESCUED).is_ok())?;
    let promised = table.contract.iter().map(|column| &column.name);
    let named: Vec<&String> = table.omit.iter().chain(promised).collect();
    let is_named = |field: &&FieldRef| named.iter().any(|name| name.eq_ignore_ascii_case(field.name()));
    let known = target.schema().fields().iter().chain(schema.fields().iter().filter(is_named)).cloned();
    Some(Schema::new(known.collect::<Vec<FieldRef>>()))
}

/// A source as its step reads it, with the columns that are [`taken`] of files.
pub(super) fn as_taken(table: &Table, target: Option<&Snapshot>, opened: Opened) -> Opened {
    let schema = opened.provider.schema();
    let Some(known) = taken(table, target, &schema) else { return opened };
    if opened.provider.is::<EmptyTable>() && schema.field_with_name(RESCUED).is_ok() {
        // All files were read before, some perhaps with such columns.
        let is_same = |one: &FieldRef, other: &FieldRef| one.name().eq_ignore_ascii_case(other.name());
        let stays = |field: &&FieldRef| known.fields().iter().any(|known| is_same(known, field));
        let columns = Schema::new(schema.fields().iter().filter(stays).cloned().collect::<Vec<FieldRef>>());
        return Opened { provider: Arc::new(EmptyTable::new(Arc::new(columns))), ..opened };
    }
    let Some(files) = opened.provider.downcast_ref::<FilesProvider>().and_then(|files| files.within(&known)) else {
        return opened;
    };
    let shown = Shown { notes: files.notes().to_vec(), ..opened.shown };
    Opened { provider: Arc::new(files), shown, position: opened.position }
}
