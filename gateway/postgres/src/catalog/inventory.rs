//! `lake_functions()`: the functions that this port has. `pg_proc` cannot say so, because its rows are PostgreSQL's. Pure.

use std::collections::BTreeSet;

use arrow::datatypes::DataType;
use datafusion::common::ScalarValue;
use datafusion::execution::session_state::SessionState;
use datafusion::logical_expr::ScalarUDF;
use lake_pg_values::{Signature, all_functions};

use super::udf::function;

/// Marks a function that gives its rows as a list.
const ROWS_SUFFIX: &str = "_rows";

/// Gives a row for each signature that is declared as in PostgreSQL, and one with the bare name of each function of the session.
pub(super) fn lake_functions(session: &SessionState) -> ScalarUDF {
    let of_many_rows = session.aggregate_functions().keys().chain(session.window_functions().keys());
    let names: Vec<String> = session
        .scalar_functions()
        .keys()
        .chain(of_many_rows)
        .chain(session.table_functions().keys())
        .cloned()
        .collect();
    function("lake_functions_rows", DataType::new_list(DataType::Utf8, true), move |_, rows| {
        let signatures = all_functions().map(|own| &own.signature);
        // The others are operators, and parts of aggregates.
        let declared = signatures.filter(|signature| signature.name.starts_with(char::is_alphabetic)).map(declaration);
        let bare = names.iter().map(|name| name.strip_suffix(ROWS_SUFFIX).unwrap_or(name).to_owned());
        let sorted: BTreeSet<String> = declared.chain(bare).collect();
        let items: Vec<ScalarValue> = sorted.into_iter().map(ScalarValue::from).collect();
        ScalarValue::List(ScalarValue::new_list_nullable(&items, &DataType::Utf8)).to_array_of_size(rows)
    })
}

/// Such as `make_date(year integer, month integer, day integer) -> date`.
fn declaration(signature: &Signature) -> String {
    let mut parameters = Vec::new();
    for parameter in &signature.parameters {
        let name = parameter.name.map(|name| format!("{name} ")).unwrap_or_default();
        let default = parameter.default.map(|value| format!(" DEFAULT '{value}'")).unwrap_or_default();
        parameters.push(format!("{name}{}{default}", parameter.data_type));
    }
    if let Some(last) = parameters.last_mut().filter(|_| signature.is_variadic) {
        last.insert_str(0, "VARIADIC ");
    }
    let rows = if signature.gives_rows { "SETOF " } else { "" };
    format!("{}({}) -> {rows}{}", signature.name, parameters.join(", "), signature.result)
}
