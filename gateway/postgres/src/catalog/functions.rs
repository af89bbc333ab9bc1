//! Functions of PostgreSQL that answer from the connection, or the same to everybody. Pure, but for what [`Facts`] holds.

use std::sync::Arc;

use arrow::array::timezone::Tz;
use arrow::array::{Array, ArrayRef, AsArray, Int32Array, ListArray, StringArray, StructArray, new_null_array};
use arrow::buffer::OffsetBuffer;
use arrow::compute::cast;
use arrow::datatypes::{DataType, Field, Fields, Int32Type, Int64Type};
use bytes::BytesMut;
use datafusion::common::{ScalarValue, exec_err};
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::{ColumnarValue, ScalarUDF, Signature, SimpleScalarUDF, TypeSignature, Volatility};
use datafusion_pg_catalog::pg_catalog::array_bounds_udf::{create_array_lower_udf, create_array_upper_udf};
use datafusion_pg_catalog::pg_catalog::format_type::create_format_type_udf;
use datafusion_pg_catalog::pg_catalog::quote_ident_udf::{create_parse_ident_udf, create_quote_ident_udf};
use lake_gateway_base::schemas::PUBLIC;

use super::columns::same;
use super::facts::Facts;
use super::pg_catalog::roles;
use crate::types::cells::Cells;
use crate::types::json;
use crate::variables::{VERSION, is_custom};

/// Everything is visible, whatever its schema: the search path is for names in statements.
const TRUE: [&str; 16] = [
    "has_function_privilege",
    "has_sequence_privilege",
    "pg_collation_is_visible",
    "pg_conversion_is_visible",
    "pg_function_is_visible",
    "pg_has_role",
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
    "pg_get_expr",
    "pg_get_function_arguments",
    "pg_get_function_identity_arguments",
    "pg_get_function_result",
    "pg_get_function_sqlbody",
    "pg_get_indexdef",
    "pg_get_partkeydef",
    "pg_get_ruledef",
    "pg_get_serial_sequence",
    "pg_get_statisticsobjdef_columns",
    "pg_get_triggerdef",
    "pg_partition_ancestors",
    "pg_tablespace_location",
    "shobj_description",
];
/// Sizes would have to be read from the store.
const NO_NUMBER: [&str; 6] = [
    "pg_database_size",
    "pg_indexes_size",
    "pg_relation_size",
    "pg_table_size",
    "pg_tablespace_size",
    "pg_total_relation_size",
];

/// A function that takes any arguments. `body` gets them as columns, and the number of rows.
pub(super) fn function(
    name: &'static str,
    returns: DataType,
    body: impl Fn(&[ArrayRef], usize) -> Result<ArrayRef> + Send + Sync + 'static,
) -> ScalarUDF {
    let any = vec![TypeSignature::Nullary, TypeSignature::VariadicAny];
    let signature = Signature::one_of(any, Volatility::Stable);
    let of_values = move |arguments: &[ColumnarValue]| -> Result<ColumnarValue> {
        let columns = ColumnarValue::values_to_arrays(arguments)?;
        let values = body(&columns, columns.first().map_or(1, |column| column.len()))?;
        // Constants have one row, which stands for all.
        match arguments.iter().all(|argument| matches!(argument, ColumnarValue::Scalar(_))) {
            true => ScalarValue::try_from_array(&values, 0).map(ColumnarValue::Scalar),
            false => Ok(ColumnarValue::Array(values)),
        }
    };
    SimpleScalarUDF::new_with_signature(name, signature, returns, Arc::new(of_values)).into()
}

/// An argument as a value of this type; null in each row where there is none.
fn argument(arguments: &[ArrayRef], at: usize, rows: usize, kind: &DataType) -> Result<ArrayRef> {
    match arguments.get(at) {
        Some(column) => Ok(cast(column, kind)?),
        None => Ok(new_null_array(kind, rows)),
    }
}

pub(super) fn text(arguments: &[ArrayRef], at: usize, rows: usize) -> Result<StringArray> {
    Ok(argument(arguments, at, rows, &DataType::Utf8)?.as_string::<i32>().clone())
}

pub(super) fn number(arguments: &[ArrayRef], at: usize, rows: usize) -> Result<Int32Array> {
    Ok(argument(arguments, at, rows, &DataType::Int32)?.as_primitive::<Int32Type>().clone())
}

/// All functions of this file, and those that `datafusion-pg-catalog` has as PostgreSQL does.
pub(super) fn all(facts: &Arc<Facts>) -> Vec<ScalarUDF> {
    let constant = |value: ScalarValue| {
        move |name: &&'static str| {
            let value = value.clone();
            function(name, value.data_type(), move |_, rows| value.to_array_of_size(rows))
        }
    };
    let mut functions = vec![
        create_array_lower_udf(),
        create_array_upper_udf(),
        create_format_type_udf(),
        create_parse_ident_udf(),
        create_quote_ident_udf(),
    ];
    functions.extend(TRUE.iter().map(constant(ScalarValue::from(true))));
    functions.extend(FALSE.iter().map(constant(ScalarValue::from(false))));
    functions.extend(NO_TEXT.iter().map(constant(ScalarValue::Utf8(None))));
    functions.extend(NO_NUMBER.iter().map(constant(ScalarValue::Int64(None))));
    // 6 is UTF8, the only encoding.
    let numbers = [("pg_my_temp_schema", 0), ("pg_backend_pid", facts.identity.process), ("pg_char_to_encoding", 6)];
    functions.extend(numbers.map(|(name, value)| {
        function(name, DataType::Int32, move |_, rows| ScalarValue::from(value).to_array_of_size(rows))
    }));
    functions.extend(of_connection(facts));
    functions.extend([subscripts(), expand_array(), size_pretty(), build_object()]);
    functions
}

/// Who and where the client is.
fn of_connection(facts: &Arc<Facts>) -> Vec<ScalarUDF> {
    let texts = [
        ("version", format!("PostgreSQL {VERSION} on {}", std::env::consts::ARCH)),
        ("current_database", facts.identity.database.clone()),
        ("session_user", facts.identity.user.clone()),
        ("user", facts.identity.user.clone()),
        ("pg_encoding_to_char", "UTF8".to_owned()),
        ("getdatabaseencoding", "UTF8".to_owned()),
    ];
    let texts = texts.map(|(name, text)| function(name, DataType::Utf8, move |_, rows| Ok(same(&text, rows))));
    let mut functions = Vec::from(texts);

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
    functions.push(function("pg_get_userbyid", DataType::Utf8, move |arguments, rows| {
        let roles = roles(&of);
        let name =
            |id: Option<i32>| roles.iter().find(|(_, known, _)| Some(*known) == id).map(|(name, ..)| name.as_str());
        Ok(Arc::new(number(arguments, 0, rows)?.iter().map(name).collect::<StringArray>()))
    }));
    let of = facts.clone();
    functions.push(function("current_setting", DataType::Utf8, move |arguments, rows| {
        let variables = of.variables();
        let may_be_missing = arguments.len() > 1;
        let value = |name: Option<&str>| match name.map(|name| variables.show(name)) {
            None => Ok(None),
            Some(Ok((_, value))) => Ok(Some(value)),
            Some(Err(_)) if may_be_missing => Ok(None),
            Some(Err(problem)) => exec_err!("{problem}"),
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
                Err(problem) => return exec_err!("{problem}"),
            }
        }
        Ok(Arc::new(StringArray::from(values)))
    }));
    functions
}

/// The positions in a list, which `generate_subscripts` gives as rows.
fn subscripts() -> ScalarUDF {
    let returns = DataType::new_list(DataType::Int32, true);
    function("subscripts_of", returns.clone(), move |arguments, rows| {
        match arguments.first().and_then(|lists| lists.as_list_opt::<i32>()) {
            Some(lists) => Ok(Arc::new(positions(lists)?)),
            None => Ok(new_null_array(&returns, rows)),
        }
    })
}

fn positions(lists: &ListArray) -> Result<ListArray> {
    let length =
        |row| if lists.is_null(row) { 0 } else { usize::try_from(lists.value_length(row)).unwrap_or_default() };
    let lengths: Vec<usize> = (0..lists.len()).map(length).collect();
    let positions = Int32Array::from_iter_values(lengths.iter().flat_map(|length| (1..).take(*length)));
    let item = Arc::new(Field::new_list_field(DataType::Int32, true));
    let offsets = OffsetBuffer::from_lengths(lengths);
    Ok(ListArray::try_new(item, offsets, Arc::new(positions), lists.nulls().cloned())?)
}

/// `information_schema._pg_expandarray`, which drivers call for the columns of indexes and constraints. There are none.
fn expand_array() -> ScalarUDF {
    let fields = Fields::from(vec![Field::new("x", DataType::Int32, true), Field::new("n", DataType::Int32, true)]);
    function("_pg_expandarray", DataType::Struct(fields.clone()), move |arguments, rows| {
        if arguments.first().is_some_and(|lists| lists.null_count() < lists.len()) {
            return exec_err!("_pg_expandarray is not supported: write unnest");
        }
        Ok(Arc::new(StructArray::new_null(fields.clone(), rows)))
    })
}

fn size_pretty() -> ScalarUDF {
    function("pg_size_pretty", DataType::Utf8, |arguments, rows| {
        let sizes = argument(arguments, 0, rows, &DataType::Int64)?;
        let sizes = sizes.as_primitive::<Int64Type>();
        Ok(Arc::new(sizes.iter().map(|size| size.map(pretty)).collect::<StringArray>()))
    })
}

/// Up to 10 of the next unit, and rounded to whole ones.
fn pretty(bytes: i64) -> String {
    const LIMIT: u64 = 10 * 1024;
    let sign = if bytes < 0 { "-" } else { "" };
    let size = bytes.unsigned_abs();
    if size < LIMIT {
        return format!("{sign}{size} bytes");
    }
    // Half units, so that the last step can round.
    let mut halves = size / 512;
    for unit in ["kB", "MB", "GB", "TB"] {
        if halves < 2 * LIMIT - 1 {
            return format!("{sign}{} {unit}", halves.div_ceil(2));
        }
        halves /= 1024;
    }
    format!("{sign}{} PB", halves.div_ceil(2))
}

fn build_object() -> ScalarUDF {
    function("json_build_object", DataType::Utf8, |arguments, rows| {
        let wrong = |problem| DataFusionError::Execution(format!("json_build_object: {problem}"));
        let cells = arguments.iter().map(Cells::of).collect::<Result<Vec<_>, _>>().map_err(wrong)?;
        let zone: Tz = "UTC".parse()?;
        let object = |row| -> Result<String> {
            let mut out = BytesMut::new();
            json::object(&cells, row, &zone, &mut out).map_err(wrong)?;
            Ok(String::from_utf8_lossy(&out).into_owned())
        };
        let objects = (0..rows).map(object).collect::<Result<Vec<String>>>()?;
        Ok(Arc::new(StringArray::from(objects)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_rounded_as_postgresql_rounds_them() {
        for (bytes, expected) in [
            (10_239, "10239 bytes"),
            (10_240, "10 kB"),
            (20_480, "20 kB"),
            (20_991, "20 kB"),
            (123_456_789, "118 MB"),
            (10_000_000_000_000, "9313 GB"),
        ] {
            assert_eq!(pretty(bytes), expected);
        }
    }

    #[test]
    fn positions_of_lists_begin_at_one() {
        let items = [Some(vec![Some(7), Some(8)]), None, Some(vec![])];
        let found = positions(&ListArray::from_iter_primitive::<Int32Type, _, _>(items)).unwrap();
        assert_eq!(found.value(0).as_primitive::<Int32Type>().values().to_vec(), [1, 2]);
        assert!(found.is_null(1) && found.value(2).is_empty());
    }
}
