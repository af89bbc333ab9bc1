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

use arrow::array::{ArrayRef, AsArray, StringArray};
use datafusion::error::Result;
use lake_engine_base::zone::Zone;

pub use self::csv::{CsvSyntax, CsvValues, CsvWriter, FieldBuffer};
pub use self::json::{DecodedJson, InferredType, JsonDecoder, JsonInference, JsonOrigin, JsonSyntax};
pub use self::line_end::LineEnd;
pub use self::options::{Options, Strictness};
pub use self::times::TimeParser;
pub(crate) use self::times::TimeWriter;
use crate::string_casts;
pub use crate::xml::{XmlInference, xml_rows};

/// The values of a column as CSV has them, without quotes.
///
/// # Errors
/// For an invalid pattern, or a timestamp out of range.
pub fn csv_strings(column: &ArrayRef, options: &Options) -> Result<StringArray> {
    crate::csv::written(column, &TimeWriter::new(options)?)
}

/// The values of a column as a cast to string gives them.
///
/// # Errors
/// For a type without such a cast.
pub fn cast_strings(column: &ArrayRef, zone: Zone) -> Result<StringArray> {
    Ok(string_casts::written(column, &zone.to_string())?.as_string::<i32>().clone())
}
