//! `from_json` and `schema_of_json`. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, StructArray};
use arrow::datatypes::DataType;
use datafusion::error::Result;

use crate::call::Call;
use crate::formats::{call_error, call_options, report_malformed};
use crate::records::{DecodedJson, JsonDecoder, JsonInference, JsonOrigin, Options};
use crate::{ddl, variant_type};

/// As in Spark, both functions take the same options, and `multiLine` means nothing to a single record.
pub(super) const OPTIONS: &str = "allowBackslashEscapingAnyCharacter allowComments allowNonNumericNumbers \
    allowNumericLeadingZeros allowSingleQuotes allowUnquotedControlChars allowUnquotedFieldNames columnNameOfCorruptRecord \
    dateFormat dropFieldIfAllNull inferTimestamp mode multiLine prefersDecimal primitivesAsString timestampFormat";

/// A blank string is NULL. For a struct, any other string without an object is a row of NULLs.
pub(super) fn from_json(call: &Call<'_>) -> Result<ArrayRef> {
    let options = call_options(call, 2, OPTIONS)?;
    let decoder = JsonDecoder::new(&options, JsonOrigin::Argument)?;
    let strings = call.texts(0)?;
    let records: Vec<_> =
        (0..call.rows).map(|row| strings.get(row).filter(|json| !decoder.syntax.is_blank(json))).collect();
    let DecodedJson { mut values, mut malformed } = decoder.decode(&records, call.gives()).map_err(call_error)?;
    if let Some(rows) =
        values.as_struct_opt().filter(|rows| rows.null_count() > 0 && *rows.data_type() != variant_type())
    {
        malformed.extend(
            records.iter().enumerate().filter(|(row, json)| json.is_some() && rows.is_null(*row)).map(|(row, _)| row),
        );
        let (fields, columns, _) = rows.clone().into_parts();
        let nulls = records.iter().map(Option::is_some).collect();
        values = Arc::new(StructArray::try_new_with_length(fields, columns, Some(nulls), call.rows)?);
    }
    report_malformed(call, &options, &values, malformed)
}

pub(super) fn schema_of_json(call: &Call<'_>) -> Result<ArrayRef> {
    let inference = JsonInference::new(&call_options(call, 1, OPTIONS)?)?;
    let examples = call.texts(0)?;
    call.write_texts(|row, schema| {
        let inferred = examples.get(row).and_then(|json| inference.example_type(json));
        Ok(inferred.map(|data_type| schema.push_str(&ddl::write(&data_type))))
    })
}

/// The values of variants or of XML as a column.
pub(crate) fn from_records(written: &[Option<String>], data_type: &DataType, options: &Options) -> Result<ArrayRef> {
    let records: Vec<Option<&str>> = written.iter().map(Option::as_deref).collect();
    Ok(JsonDecoder::new(options, JsonOrigin::Conversion)?.decode(&records, data_type).map_err(call_error)?.values)
}
