//! The options of calls that read and write records, such as `map('timestampFormat', 'dd/MM/yyyy')`. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, MapArray, StringArray, StructArray};
use arrow::compute::cast;
use arrow::datatypes::DataType;
use datafusion::common::exec_err;
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::ScalarUDF;
use lake_engine_base::zone::Zone;
use lake_engine_base::{EngineError, ErrorCode};

use super::call::{Call, range};
use crate::arguments::{Kind, takes};
use crate::function::{function, gives_type_of};
use crate::records::Options;

/// Readers refuse a flag that is neither true nor false. Calls take these as false, because docs/compatibility.md
/// keeps them accepted.
const LENIENT_FLAGS: &str = "allowNumericLeadingZeros allowUnquotedFieldNames ignoreLeadingWhiteSpace ignoreTrailingWhiteSpace \
                             prefersDecimal primitivesAsString";

/// It takes a map of options and the prefix of a parser policy, and puts that before the patterns among them.
pub fn options_with_policy() -> Arc<ScalarUDF> {
    function("options_with_policy", takes(2, &[Kind::Any, Kind::Any]), gives_type_of(0), |call| {
        let (options, prefixes) = (call.array(0)?, call.texts(1)?);
        let maps = options.as_map_opt().filter(|maps| maps.value_type().is_string());
        let (Some(maps), Some(prefix)) = (maps, prefixes.get(0)) else { return Ok(options) };
        let (names, values) = (cast(maps.keys(), &DataType::Utf8)?, cast(maps.values(), &DataType::Utf8)?);
        let mark = |(name, value): (Option<&str>, Option<&str>)| {
            let is_pattern =
                Options::PATTERNS.iter().any(|pattern| name.is_some_and(|name| name.eq_ignore_ascii_case(pattern)));
            Some(format!("{}{}", if is_pattern { prefix } else { "" }, value?))
        };
        let marked: StringArray = names.as_string::<i32>().iter().zip(values.as_string::<i32>()).map(mark).collect();
        let sides = vec![maps.keys().clone(), cast(&marked, maps.value_type())?];
        let (field, offsets, entries, nulls, is_sorted) = maps.clone().into_parts();
        let entries = StructArray::try_new(entries.fields().clone(), sides, None)?;
        Ok(Arc::new(MapArray::try_new(field, offsets, entries, nulls, is_sorted)?))
    })
}

/// The options in the argument at an index, if there is one: a map that is the same for all rows. `timeZone` is that of the
/// session unless the map has one.
///
/// # Errors
/// For an option that is not among the words of `known`: it would change nothing.
pub(super) fn call_options(call: &Call<'_>, index: usize, known: &str) -> Result<Options> {
    let mut options = if index < call.len() { parse_options(&call.array(index)?, known)? } else { Options::default() };
    options.set(Options::OF_CALL, "true");
    match options.get("timeZone") {
        Some(name) => _ = Zone::named(name)?,
        None => options.set("timeZone", &call.zone()?.to_string()),
    }
    Ok(options)
}

/// Does what the mode says with the strings of the first argument that could not be `parsed` whole.
pub(super) fn report_malformed(
    call: &Call<'_>,
    options: &Options,
    parsed: &ArrayRef,
    mut rows: Vec<usize>,
) -> Result<ArrayRef> {
    rows.sort_unstable();
    let strings = call.texts(0)?;
    match options.get("mode").map(str::to_ascii_uppercase).as_deref() {
        None | Some("PERMISSIVE") => {}
        Some("FAILFAST") => {
            if let Some(string) = rows.iter().find_map(|row| strings.get(*row)) {
                return exec_err!(
                    "'{string}' does not fit the schema; the mode PERMISSIVE gives NULL for it [MALFORMED_RECORD_IN_PARSING]"
                );
            }
        }
        Some(mode) => return exec_err!("the option mode = '{mode}' is not supported: write PERMISSIVE or FAILFAST"),
    }
    let Some(structs) = parsed.as_struct_opt() else { return Ok(parsed.clone()) };
    let (fields, mut columns, nulls) = structs.clone().into_parts();
    if let Some(column) = fields.find(options.corrupt_column()).and_then(|(index, _)| columns.get_mut(index)) {
        let malformed = |row| strings.get(row).filter(|string| !string.is_empty() && rows.binary_search(&row).is_ok());
        *column = cast(&call.cut_texts(malformed), column.data_type())?;
    }
    Ok(Arc::new(StructArray::try_new_with_length(fields, columns, nulls, call.rows)?))
}

/// An error of the record parsers, with the code that a call has for it.
pub(super) fn call_error(error: EngineError) -> DataFusionError {
    if error.kind() == ErrorCode::FileType { DataFusionError::NotImplemented(error.to_string()) } else { error.into() }
}

fn parse_options(maps: &ArrayRef, known: &str) -> Result<Options> {
    let Some(maps) = maps.as_map_opt() else {
        return exec_err!("options must be a map, such as map('dateFormat', 'dd/MM/yyyy')");
    };
    let keys = cast(maps.keys(), &DataType::Utf8)?;
    let values = cast(maps.values(), &DataType::Utf8)?;
    let mut options = Options::default();
    for index in range(maps.value_offsets(), 0).unwrap_or_default().filter(|index| values.is_valid(*index)) {
        let name = keys.as_string::<i32>().value(index);
        let value = values.as_string::<i32>().value(index);
        let is_among = |names: &str| names.split(' ').any(|known| known.eq_ignore_ascii_case(name));
        // Any function has the mode in which what does not fit is NULL.
        let is_default = is_among("mode") && value.eq_ignore_ascii_case("PERMISSIVE");
        if !is_default && !is_among("timeZone timestampNTZFormat") && !is_among(known) {
            return exec_err!("the option {name} = '{value}' is not supported: known are {}", known.replace(' ', ", "));
        }
        let is_false = is_among(LENIENT_FLAGS) && !value.eq_ignore_ascii_case("true");
        options.set_default(name, if is_false { "false" } else { value });
    }
    Ok(options)
}
