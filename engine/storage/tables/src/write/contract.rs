//! The columns that a job promises to the readers of a table: those, and no others. Pure.

use arrow::datatypes::{DataType, Field, Schema};
use datafusion::logical_expr::{Expr, ident};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, Result, places};
use lake_engine_delta::{Written, table_schema};
use lake_engine_files::arrow_type;
use lake_job::{AUDIT, ContractColumn, ContractType, OnChange, RESCUED, Table, TableInput, change};
use lake_proto::ErrorClass;
use lake_proto::quantity::{count, counted};

use super::expectations::found;

/// Code of a query or of rows that break the promise.
const CODE: &str = "contract";

/// Refuses a query whose rows bring other columns into the table than its job promises. The order does not matter.
///
/// # Errors
/// `invalid-job` (code `contract`) naming the first column that is missing, of another type or not promised, with its place.
pub(super) fn agree(table: &Table, given: &Schema) -> Result<()> {
    for column in &table.contract {
        let (name, wanted) = (&column.name, &column.kind);
        let problem = match given.fields().iter().find(|field| field.name().eq_ignore_ascii_case(name)) {
            None => format!("the query gives no column '{name}'"),
            Some(field) => match stored_type(field) {
                kind if is_of_type(&kind, wanted) => continue,
                kind => {
                    format!("the query gives column '{name}' as {}: write CAST({name} AS {wanted})", sql_type(&kind))
                }
            },
        };
        let message = format!("'columns' of table {} has {name} {wanted}, and {problem}", table.name);
        return Err(places::at(Some(&column.origin), EngineError::invalid(CODE, message)));
    }
    let is_promised = |name: &str| table.contract.iter().any(|column| column.name.eq_ignore_ascii_case(name));
    let further =
        given.fields().iter().map(|field| field.name()).find(|name| !is_promised(name) && !is_ours(table, name));
    match further.zip(table.contract.first()) {
        Some((name, first)) => {
            let message = format!(
                "the query gives column '{name}', which 'columns' of table {} does not have: add it there, or leave it out of \
                 the query",
                table.name
            );
            Err(places::at(Some(&first.origin), EngineError::invalid(CODE, message)))
        }
        None => Ok(()),
    }
}

/// Whether the column comes or goes with other keys of the job.
fn is_ours(table: &Table, name: &str) -> bool {
    let is_omitted = table.omit.iter().any(|omitted| omitted.eq_ignore_ascii_case(name));
    // The quarantine of a table that follows changes has their columns, too.
    let has_changes = table.streams.on_change == OnChange::Apply || matches!(table.input, TableInput::Replay(_));
    let is_of_change = has_changes && change::COLUMNS.contains(&name);
    is_omitted || is_of_change || name == RESCUED || (table.audit && AUDIT.contains(&name))
}

/// The type that the column has in a table.
fn stored_type(field: &Field) -> DataType {
    match table_schema(&Schema::new(vec![field.clone()])) {
        Ok(stored) => stored.field(0).data_type().clone(),
        Err(_) => field.data_type().clone(),
    }
}

/// Whether a type of a table is the promised one. Fields of structs compare as columns do: by name, in any order and case.
fn is_of_type(stored: &DataType, wanted: &ContractType) -> bool {
    match (stored, wanted) {
        (stored, ContractType::Plain(wanted)) => sql_type(stored) == sql_type(&arrow_type(*wanted)),
        (DataType::List(element), ContractType::Array(wanted)) => is_of_type(element.data_type(), wanted),
        (DataType::Map(entries, _), ContractType::Map(key, value)) => {
            let DataType::Struct(sides) = entries.data_type() else { return false };
            sides.iter().zip([key, value]).all(|(side, wanted)| is_of_type(side.data_type(), wanted))
        }
        (DataType::Struct(fields), ContractType::Struct(wanted)) => {
            let is_there = |(name, kind): &(String, ContractType)| {
                fields
                    .iter()
                    .any(|field| field.name().eq_ignore_ascii_case(name) && is_of_type(field.data_type(), kind))
            };
            fields.len() == wanted.len() && wanted.iter().all(is_there)
        }
        _ => false,
    }
}

/// What the contract says of values: a name and a condition over `columns` for each column that is never NULL.
pub(super) fn conditions(table: &Table, columns: &Schema) -> Vec<(String, Expr)> {
    let condition = |column: &ContractColumn| {
        let field = columns.fields().iter().find(|field| field.name().eq_ignore_ascii_case(&column.name))?;
        (!column.nullable).then(|| (check_name(column), ident(field.name().clone()).is_not_null()))
    };
    table.contract.iter().filter_map(condition).collect()
}

fn check_name(column: &ContractColumn) -> String {
    format!("columns.{} not null", column.name)
}

/// Refuses rows without values that the contract promises.
///
/// # Errors
/// `data-quality` (code `contract`) naming the columns.
pub(super) fn enforce(table: &Table, written: &Written) -> Result<()> {
    let broken = table.contract.iter().filter_map(|column| {
        let (violations, checked) = found(written, &check_name(column));
        let name = &column.name;
        (violations > 0).then(|| format!("'{name}' in {} of {}", count(violations), counted(checked, "row")))
    });
    let broken: Vec<String> = broken.collect();
    let Some(first) = table.contract.first().filter(|_| !broken.is_empty()) else { return Ok(()) };
    let message = format!(
        "'columns' of table {} promises values that are NULL: {}; this step committed nothing",
        table.name,
        broken.join(", ")
    );
    Err(places::at(Some(&first.origin), EngineError::new(ErrorClass::DataQuality, CODE, message)))
}
