//! The formats and encodings of plain files. Pure.

use arrow::datatypes::{DataType, Schema};
use encoding_rs::Encoding;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::zone::Zone;
use lake_engine_base::{EngineError, ErrorCode, Result};
use serde::{Deserialize, Serialize};

use super::Options;

/// Options of writers, and the settings of the session that give their defaults.
pub const WRITE_DEFAULTS: [(&str, &str); 7] = [
    ("avro.codec", "spark.sql.avro.compression.codec"),
    ("ignoreNullFields", "spark.sql.jsonGenerator.ignoreNullFields"),
    ("maxRecordsPerFile", "spark.sql.files.maxRecordsPerFile"),
    ("orc.compress", "spark.sql.orc.compression.codec"),
    ("outputTimestampType", "spark.sql.parquet.outputTimestampType"),
    ("parquet.compression", "spark.sql.parquet.compression.codec"),
    ("writeLegacyFormat", "spark.sql.parquet.writeLegacyFormat"),
];

/// A format of plain files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Format {
    /// Separated values.
    Csv,
    /// A JSON value on each line, or in each file.
    Json,
    /// Apache Parquet.
    Parquet,
    /// Lines as one column of strings.
    Text,
    /// Apache Avro's object container files.
    Avro,
    /// Each file as one row.
    BinaryFile,
    /// The elements of one name as rows.
    Xml,
    /// Apache ORC.
    Orc,
}

impl Format {
    /// The format with this name, in any case of letters.
    pub fn parse(name: &str) -> Option<Self> {
        [Self::Csv, Self::Json, Self::Parquet, Self::Text, Self::Avro, Self::BinaryFile, Self::Xml, Self::Orc]
            .into_iter()
            .find(|format| name.eq_ignore_ascii_case(format.name()))
    }

    /// Spark's name, in lower case.
    pub fn name(self) -> &'static str {
        match self {
            Self::Csv => "csv",
            Self::Json => "json",
            Self::Parquet => "parquet",
            Self::Text => "text",
            Self::Avro => "avro",
            Self::BinaryFile => "binaryfile",
            Self::Xml => "xml",
            Self::Orc => "orc",
        }
    }

    /// Refuses columns that such files cannot hold.
    ///
    /// # Errors
    /// `invalid-job` (code `file-type`).
    pub fn check_columns(self, columns: &Schema) -> Result<()> {
        let fits = |at: usize, kind: &DataType| match self {
            Self::Csv => !kind.is_nested(),
            Self::Text => at == 0 && matches!(kind, DataType::Utf8 | DataType::Utf8View),
            Self::Json | Self::Parquet | Self::Avro | Self::BinaryFile | Self::Xml | Self::Orc => true,
        };
        let misfit = columns.fields().iter().enumerate().find(|(at, field)| !fits(*at, field.data_type()));
        let Some((_, field)) = misfit else { return Ok(()) };
        let remedy = if self == Self::Text { "use a single string column" } else { "use JSON or Parquet" };
        let (name, kind) = (field.name(), sql_type(field.data_type()));
        let message = format!("{} files cannot hold column '{name}' of type {kind}: {remedy}", self.name());
        Err(EngineError::invalid(ErrorCode::FileType, message))
    }
}

/// The encoding that the options declare.
///
/// # Errors
/// `invalid-job` for an unknown one.
pub fn declared_encoding(options: &Options) -> Result<Option<&'static Encoding>> {
    options.get("encoding").or(options.get("charset")).map(crate::encoding::named).transpose()
}

/// The time zone of the program's host. ORC stores what its clocks show.
///
/// # Errors
/// `invalid-job` for an unknown one.
pub fn jvm_zone(options: &Options) -> Result<Zone> {
    options.get("jvmTimeZone").and_then(Zone::find).map_or_else(|| options.zone(), Ok)
}
