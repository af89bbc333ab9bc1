//! Functions of PostgreSQL that answer from the connection, or the same to everybody. Pure, but for what [`Facts`] holds.

use std::sync::Arc;

use arrow::array::{AsArray, StringArray};
use arrow::datatypes::DataType;
use datafusion::common::{ScalarValue, exec_err};
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;
use lake_engine_pg_functions::arrow_type;
use lake_gateway_base::schemas::PUBLIC;
use lake_pg_values::Type;

use super::columns::same;
use super::facts::Facts;
use super::udf::{argument, constant, failure, function, text};
use crate::variables::{VERSION, is_custom};

/// Everything is visible, whatever its schema: the search path is for names in statements.
const TRUE: [&str; 18] = [
    "has_function_privilege",
    "has_language_privilege",
    "has_sequence_privilege",
    "has_tablespace_privilege",
    "has_type_privilege",
    "pg_collation_is_visible",
    "pg_conversion_is_visible",
    "pg_function_is_visible",
    "pg_opclass_is_visible",
    "pg_operator_is_visible",
    "pg_opfamily_is_visible",
    "pg_statistics_obj_is_visible",
    "pg_table_is_visible",
    "pg_ts_config_is_visible",
    "pg_ts_dict_is_visible",
    "pg_ts_parser_is_visible",
    "pg_ts_template_is_visible",
    "pg_type_is_visible",
];
const FALSE: [&str; 3] = ["pg_is_in_recovery", "pg_is_other_temp_schema", "pg_relation_is_publishable"];
/// There are no defaults, rules, indexes, constraints, triggers, sequences and functions that were defined here.
const NO_TEXT: [&str; 17] = [
    "inet_server_addr",
    "pg_advisory_unlock_all",
    "pg_get_constraintdef",
    "pg_get_function_arguments",
    "pg_get_function_identity_arguments",
    "pg_get_function_result",
    "pg_get_function_sqlbody",
    "pg_get_functiondef",
    "pg_get_indexdef",
    "pg_get_partkeydef",
    "pg_get_ruledef",
    "pg_get_serial_sequence",
    "pg_get_statisticsobjdef",
    "pg_get_statisticsobjdef_columns",
    "pg_get_triggerdef",
    "pg_tablespace_location",
    "shobj_description",
];

/// All functions of this file, for a gateway that has started at this microsecond and listens on this port.
pub(super) fn all(facts: &Arc<Facts>, started: i64, port: u16) -> Vec<ScalarUDF> {
    let (identity, address) = (&facts.identity, facts.identity.address);
    let started = ScalarValue::TimestampMicrosecond(Some(started), Some("UTC".into()));
    let mut functions = vec![
        constant("version", format!("PostgreSQL {VERSION} on {}", std::env::consts::ARCH)),
        constant("current_database", identity.database.clone()),
        constant("session_user", identity.user.clone()),
        constant("pg_backend_pid", identity.process),
        constant("pg_postmaster_start_time", started.clone()),
        constant("pg_conf_load_time", started),
        constant("inet_server_port", address.map(|_| i32::from(port))),
        constant("inet_client_port", address.map(|address| i32::from(address.port()))),
        constant("inet_client_addr", ScalarValue::Utf8(address.map(|address| address.ip().to_canonical().to_string()))),
        constant("pg_my_temp_schema", 0),
        // The only encoding, and its number.
        constant("pg_encoding_to_char", "UTF8"),
        constant("pg_client_encoding", "UTF8"),
        constant("getdatabaseencoding", "UTF8"),
        constant("pg_char_to_encoding", 6),
    ];
    functions
        .push(function("pg_get_expr", DataType::Utf8, |arguments, rows| argument(arguments, 0, rows, &DataType::Utf8)));
    functions.extend(TRUE.map(|name| constant(name, true)));
    functions.extend(FALSE.map(|name| constant(name, false)));
    functions.extend(NO_TEXT.map(|name| constant(name, ScalarValue::Utf8(None))));
    functions.extend(without_rows());
    functions.extend(of_variables(facts));
    functions
}

/// No statement waits for a lock, and no relation has partitions or options.
fn without_rows() -> [ScalarUDF; 3] {
    let option = Type::Record(vec![("option_name".to_owned(), Type::Text), ("option_value".to_owned(), Type::Text)]);
    let items = [
        ("pg_blocking_pids", Type::Int4),
        ("pg_partition_ancestors_rows", Type::Int4),
        ("pg_options_to_table_rows", option),
    ];
    items.map(|(name, item)| constant(name, ScalarValue::List(ScalarValue::new_list_nullable(&[], &arrow_type(&item)))))
}

fn of_variables(facts: &Arc<Facts>) -> Vec<ScalarUDF> {
    let mut functions = Vec::new();
    let of = facts.clone();
    functions.push(function("current_schema", DataType::Utf8, move |_, rows| {
        let path = of.path();
        Ok(same(path.first().map_or(PUBLIC, String::as_str), rows))
    }));
    let of = facts.clone();
    functions.push(function("current_schemas", DataType::new_list(DataType::Utf8, true), move |arguments, rows| {
        let is_with_implicit = arguments.first().and_then(|flag| flag.as_boolean_opt()).is_some_and(|flag| {
            // A constant in all statements of clients.
            flag.iter().next().flatten().unwrap_or_default()
        });
        let implicit = is_with_implicit.then(|| "pg_catalog".to_owned());
        let schemas: Vec<ScalarValue> = implicit.into_iter().chain(of.path()).map(ScalarValue::from).collect();
        ScalarValue::List(ScalarValue::new_list_nullable(&schemas, &DataType::Utf8)).to_array_of_size(rows)
    }));
    let of = facts.clone();
    functions.push(function("current_setting", DataType::Utf8, move |arguments, rows| {
        let variables = of.variables();
        let may_be_missing = argument(arguments, 1, rows, &DataType::Boolean)?.as_boolean().true_count() > 0;
        let value = |name: Option<&str>| match name.map(|name| variables.show(name)) {
            None => Ok(None),
            Some(Ok((_, value))) => Ok(Some(value)),
            Some(Err(_)) if may_be_missing => Ok(None),
            Some(Err(problem)) => Err(failure(problem.state, problem.message)),
        };
        let values: StringArray = text(arguments, 0, rows)?.iter().map(value).collect::<Result<_>>()?;
        Ok(Arc::new(values))
    }));
    let of = facts.clone();
    // Drivers call it for what is so already. A query changes nothing, and may run more than once: the connection
    // has set the variables of applications before.
    functions.push(function("set_config", DataType::Utf8, move |arguments, rows| {
        let variables = of.variables();
        let (names, wanted) = (text(arguments, 0, rows)?, text(arguments, 1, rows)?);
        let mut values = Vec::with_capacity(rows);
        for (name, wanted) in names.iter().zip(wanted.iter()) {
            let (Some(name), Some(wanted)) = (name, wanted) else {
                values.push(None);
                continue;
            };
            match variables.show(name) {
                Ok((_, value)) if value.eq_ignore_ascii_case(wanted) => values.push(Some(value)),
                _ if is_custom(name) => {
                    let hint = "select it alone with constants or parameters, and a local one after BEGIN";
                    return exec_err!("set_config cannot set {name} here: {hint}");
                }
                Ok((name, _)) => return exec_err!("set_config is not supported: write SET {name} TO '{wanted}'"),
                Err(problem) => return Err(failure(problem.state, problem.message)),
            }
        }
        Ok(Arc::new(StringArray::from(values)))
    }));
    functions
}
