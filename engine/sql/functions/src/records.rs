//! Records of CSV and JSON as Spark parses and writes them: one implementation for `spark.read` and for functions such as
//! `from_json`. Pure.
//!
//! Never here: files, and the guesses that jobs make about theirs.

mod csv;
pub(crate) mod json;
mod line_end;
mod options;
pub mod scalars;
mod times;
pub mod types;

use arrow::array::{Array, ArrayRef, AsArray, StringArray};
use arrow::compute::cast;
use arrow::datatypes::DataType;
use datafusion::error::Result;
use lake_engine_base::zone::Zone;

pub use self::csv::{CsvSyntax, CsvValues, CsvWriter, FieldBuffer};
pub use self::json::{DecodedJson, InferredType, JsonDecoder, JsonInference, JsonOrigin, JsonSyntax};
pub use self::line_end::LineEnd;
pub use self::options::{Options, Strictness};
pub use self::times::TimeParser;
pub(crate) use self::times::TimeWriter;
use crate::call::range;
use crate::string_casts;

/// The values of a column as CSV has them, without quotes.
///
/// # Errors
/// For an invalid pattern, or a timestamp out of range.
pub fn csv_strings(column: &ArrayRef, options: &Options) -> Result<StringArray> {
    csv_values(column, &TimeWriter::new(options)?)
}

/// The values of a column as a cast to string gives them.
///
/// # Errors
/// For a type without such a cast.
pub fn cast_strings(column: &ArrayRef, zone: Zone) -> Result<StringArray> {
    Ok(string_casts::written(column, &zone.to_string())?.as_string::<i32>().clone())
}

/// As [`csv_strings`].
pub(crate) fn csv_values(column: &ArrayRef, times: &TimeWriter) -> Result<StringArray> {
    match column.data_type() {
        DataType::List(_) => {
            let lists = column.as_list::<i32>();
            let items = csv_values(lists.values(), times)?;
            let item = |place: usize| if items.is_valid(place) { items.value(place) } else { "null" };
            let list = |row: usize| {
                let items: Vec<&str> = range(lists.value_offsets(), row)?.map(item).collect();
                lists.is_valid(row).then(|| format!("[{}]", items.join(", ")))
            };
            Ok((0..lists.len()).map(list).collect())
        }
        kind if kind.is_binary() => {
            let hex = |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02X}")).collect::<Vec<_>>().join(" ");
            let values = cast(column, &DataType::Binary)?;
            Ok(values.as_binary::<i32>().iter().map(|bytes| Some(format!("[{}]", hex(bytes?)))).collect())
        }
        _ => times.texts(column),
    }
}
