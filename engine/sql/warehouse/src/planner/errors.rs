//! Gives an error of planning its position, and the name that may have been meant. Edge.

use datafusion::error::DataFusionError;
use datafusion::sql::sqlparser::ast::ObjectName;
use lake_engine_base::{EngineError, ErrorCode};

use super::names::Names;
use crate::statement::diagnostics::{at, located, no_table};
use crate::statement::query::{Query, TableReference};

/// Why `query` does not plan.
pub(crate) async fn explained(names: &Names, query: &Query, error: DataFusionError) -> EngineError {
    let missing = names.missing();
    let tables = query.tables();
    if let Some(stream) = tables.iter().find(|table| table.is_stream) {
        let message =
            "stream(…) gives what is new since the last run of a job, and here is none: read the table itself";
        return at(stream.position, EngineError::invalid(ErrorCode::SqlUnsupported, message));
    }
    let is_missing = |relation: &&TableReference| missing.iter().any(|missing| is_named(&relation.name, missing));
    let Some(relation) = tables.iter().find(is_missing) else { return located(error) };
    // What went wrong with the names is less than what is known already.
    let entries = names.warehouse.entries().await.unwrap_or_default();
    let wanted: Vec<&str> =
        relation.name.0.iter().filter_map(|part| part.as_ident()).map(|part| part.value.as_str()).collect();
    let message = no_table(&wanted.join("."), &entries);
    at(relation.position, EngineError::not_found(ErrorCode::Table, message))
}

fn is_named(relation: &ObjectName, (schema, table): &(String, String)) -> bool {
    let parts: Vec<&str> =
        relation.0.iter().filter_map(|part| part.as_ident()).map(|part| part.value.as_str()).collect();
    match parts.as_slice() {
        [name] => name.eq_ignore_ascii_case(table),
        [.., above, name] => above.eq_ignore_ascii_case(schema) && name.eq_ignore_ascii_case(table),
        [] => false,
    }
}
