//! Sources as a valid job.toml means them. Pure.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Freshness, Origin, TableName, is_default};
use crate::as_of::AsOf;
use crate::location::split_wildcards;

mod http;
mod iceberg;
mod kafka;

pub use http::{HttpFormat, HttpSource, PageSize, Paging, RateLimit};
pub use iceberg::{IcebergAddress, IcebergSource};
pub use kafka::{
    Authorities, BinariesIn, DecimalsIn, KafkaFormat, KafkaProfile, KafkaSource, Mechanism, TimesIn, TopicStart,
};

/// The column of csv and json sources that keeps the raw line of rows that did not parse whole.
pub const RESCUED: &str = "_rescued";

/// A named input.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Source {
    /// The name SQL uses.
    pub name: String,
    /// Where its rows come from.
    pub input: SourceInput,
    /// Its place in job.toml.
    pub origin: Origin,
    /// How old its rows may be when a step reads them; `None` = as the step says.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fresh_within: Option<Freshness>,
}

/// Where the rows of a source come from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "lowercase")]
pub enum SourceInput {
    /// Files under a path.
    Files(FilesSource),
    /// A PostgreSQL table or query.
    Postgres(DatabaseSource),
    /// A table or query of MySQL or MariaDB. It has no changes.
    Mysql(DatabaseSource),
    /// A Delta table at a place of its own.
    Delta(DeltaSource),
    /// The answers of a web server.
    Http(Box<HttpSource>),
    /// A topic of Kafka.
    Kafka(Box<KafkaSource>),
    /// An Iceberg table of another program.
    Iceberg(IcebergSource),
}

// What others ask of a source. A new kind gives its answers here.
impl SourceInput {
    /// What it is, for sentences such as "source orders is a database".
    pub const fn noun(&self) -> &'static str {
        match self {
            Self::Files(_) => "set of files",
            Self::Postgres(_) | Self::Mysql(_) => "database",
            Self::Delta(_) => "delta table",
            Self::Http(_) => "web server",
            Self::Kafka(_) => "topic",
            Self::Iceberg(_) => "table of Iceberg",
        }
    }

    /// Why it cannot give rows again that it once had, as the end of a sentence; `None` when it can.
    pub const fn forgets(&self) -> Option<&'static str> {
        match self {
            Self::Postgres(_) | Self::Mysql(_) => Some("has only the newest rows"),
            Self::Http(_) => Some("may have only the newest rows"),
            Self::Kafka(_) => Some("may have only the newest records"),
            Self::Files(_) | Self::Delta(_) | Self::Iceberg(_) => None,
        }
    }

    /// Whether all of it must be read to find out that it has changed.
    pub fn hides_changes(&self) -> bool {
        match self {
            Self::Postgres(_) | Self::Mysql(_) | Self::Http(_) => !self.has_changes(),
            Self::Files(_) | Self::Delta(_) | Self::Kafka(_) | Self::Iceberg(_) => false,
        }
    }

    /// Where the rows are, for people: the URL of files or of a table, `connection/relation` of a database. Never a
    /// credential: connections have names here.
    pub fn location(&self) -> String {
        match self {
            Self::Files(files) => files.path.clone(),
            Self::Postgres(source) | Self::Mysql(source) => match &source.relation {
                Relation::Table(table) => format!("{}/{table}", source.connection),
                Relation::Query(_) => format!("{}/query", source.connection),
            },
            Self::Delta(delta) => delta.path.clone(),
            Self::Http(http) => http.address().to_owned(),
            Self::Kafka(kafka) => format!("{}/{}", kafka.connection, kafka.topic),
            Self::Iceberg(iceberg) => iceberg.address.location(),
        }
    }

    /// The URL that a run needs the right to read. `of_connection` gives that of a connection, if it is one of the cluster.
    pub(super) fn place(&self, of_connection: impl Fn(&str) -> Option<String>) -> Option<String> {
        match self {
            Self::Files(files) => {
                let (folder, _) = split_wildcards(&files.path);
                Some(folder.trim_end_matches('/').to_owned())
            }
            Self::Delta(delta) => Some(delta.path.clone()),
            Self::Postgres(source) | Self::Mysql(source) => of_connection(&source.connection),
            Self::Kafka(kafka) => of_connection(&kafka.connection),
            // Only the metadata says where the files are. The stores of the run check those.
            Self::Iceberg(iceberg) => match &iceberg.address {
                IcebergAddress::Path(path) => Some(path.clone()),
                IcebergAddress::Catalog { connection, .. } => of_connection(connection),
            },
            Self::Http(_) => None,
        }
    }

    /// Whether a step reads what was changed in it since it last did.
    pub fn has_changes(&self) -> bool {
        match self {
            Self::Postgres(postgres) => postgres.changes.is_some(),
            Self::Kafka(kafka) => kafka.format == KafkaFormat::Debezium,
            Self::Files(_) | Self::Mysql(_) | Self::Delta(_) | Self::Http(_) | Self::Iceberg(_) => false,
        }
    }

    /// Whether a step reads each part of it once, ever.
    pub fn is_read_once(&self) -> bool {
        match self {
            Self::Files(files) => files.incremental,
            Self::Kafka(_) => true,
            Self::Postgres(_) | Self::Mysql(_) | Self::Delta(_) | Self::Http(_) | Self::Iceberg(_) => {
                self.has_changes()
            }
        }
    }
}

/// A Delta table that is no table of the warehouse.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeltaSource {
    /// Absolute URL of its folder.
    pub path: String,
    /// The version that is read; `None` = the newest one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub as_of: Option<AsOf>,
}

/// Files under a path, read as one table.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FilesSource {
    /// File format.
    pub format: FileFormat,
    /// Absolute URL of a file, a directory (ends in `/`, read recursively) or a glob.
    pub path: String,
    /// What happens to rows that do not parse.
    pub mode: ParseMode,
    /// Declared columns; `None` = inferred from the files.
    pub schema: Option<Vec<Column>>,
    /// Format options; defaults for formats that do not use them.
    #[serde(with = "submitted_csv")]
    pub csv: CsvOptions,
    /// Part of a workbook; the default for other formats.
    #[serde(default, skip_serializing_if = "is_default")]
    pub excel: ExcelOptions,
    /// Name of the text's encoding; `None` = what a byte order mark says, otherwise UTF-8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub encoding: Option<String>,
    /// How many malformed records are borne; `None` = fewer than nearly all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_malformed: Option<MaxMalformed>,
    /// A step reads each file once, ever.
    #[serde(default, skip_serializing_if = "is_default")]
    pub incremental: bool,
}

impl FilesSource {
    /// Files as they are read when job.toml says nothing more about them.
    pub fn new(format: FileFormat, path: String, mode: ParseMode) -> Self {
        let (csv, excel) = (CsvOptions::default(), ExcelOptions::default());
        Self { format, path, mode, schema: None, csv, excel, encoding: None, max_malformed: None, incremental: false }
    }
}

/// How many records of a source may be malformed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MaxMalformed {
    /// A number of records.
    Records(u64),
    /// A share of all records, in hundredths of a percent: 10 000 is all.
    BasisPoints(u16),
}

/// A declared column.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Column {
    /// Column name.
    pub name: String,
    /// Type.
    #[serde(rename = "type")]
    pub data_type: ColumnType,
}

/// Types of declared columns, by their Spark SQL names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ColumnType {
    /// 8-bit integer.
    TinyInt,
    /// 16-bit integer.
    SmallInt,
    /// 32-bit integer.
    Int,
    /// 64-bit integer.
    BigInt,
    /// 32-bit float.
    Float,
    /// 64-bit float.
    Double,
    /// Exact number, precision 1 to 38.
    Decimal {
        /// Digits in all.
        precision: u8,
        /// Digits after the point.
        scale: i8,
    },
    /// UTF-8 text.
    String,
    /// True or false.
    Boolean,
    /// Calendar day.
    Date,
    /// Instant, microseconds, UTC.
    Timestamp,
    /// Wall-clock time without zone, microseconds.
    #[serde(rename = "timestamp_ntz")]
    TimestampNtz,
    /// Bytes.
    Binary,
}

/// Format of source files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum FileFormat {
    /// Separated values, RFC 4180 quoting.
    Csv,
    /// JSON objects: one a line, one after the other, or the elements of an array.
    Json,
    /// Apache Parquet.
    Parquet,
    /// Apache Avro object container files.
    Avro,
    /// A sheet of an Excel workbook.
    Xlsx,
}

/// What happens to rows that do not parse.
// Spark's names. The schema of job.toml has these comments, here and below.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ParseMode {
    /// What does not parse is NULL, and the raw line is kept in `_rescued`.
    Permissive,
    /// The row is left out.
    Drop,
    /// The step fails.
    FailFast,
}

/// Options of `format = "csv"`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CsvOptions {
    /// The first line of every file names the columns.
    pub header: bool,
    /// Separator, one ASCII character; `None` = found out from the files.
    pub delimiter: Option<char>,
    /// Quote, one ASCII character.
    pub quote: char,
    /// Escape inside quotes; `None` = doubled quotes only.
    pub escape: Option<char>,
    /// Text that means NULL; an empty unquoted field always does.
    pub null_value: Option<String>,
    /// Quoted fields may contain line breaks; files are then not split.
    pub multiline: bool,
    /// Lines that start with it are skipped.
    pub comment: Option<char>,
    /// Lines before the header; `None` = found out from the files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub skip_rows: Option<u32>,
    /// Decimal sign, `.` or `,`; `None` = found out from the files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decimal: Option<char>,
    /// Sign between thousands; `None` = the one that goes with the decimal sign.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub thousands: Option<char>,
    /// Pattern of dates with Spark's letters; `None` = `yyyy-MM-dd`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub date_format: Option<String>,
    /// Pattern of times with Spark's letters; `None` = ISO 8601.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timestamp_format: Option<String>,
}

/// Options of `format = "xlsx"`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExcelOptions {
    /// Name of the sheet; `None` = the first one.
    pub sheet: Option<String>,
    /// Cells as in `B3:F200`; `None` = all that are filled.
    pub range: Option<String>,
    /// The first row names the columns.
    pub header: bool,
}

impl Default for ExcelOptions {
    fn default() -> Self {
        Self { sheet: None, range: None, header: true }
    }
}

impl CsvOptions {
    /// The decimal sign that is given, or follows from the sign between thousands.
    pub fn decimal_sign(&self) -> Option<char> {
        self.decimal.or(self.thousands.map(|thousands| if thousands == '.' { ',' } else { '.' }))
    }
}

impl Default for CsvOptions {
    fn default() -> Self {
        Self {
            header: true,
            delimiter: None,
            quote: '"',
            escape: None,
            null_value: None,
            multiline: false,
            comment: None,
            skip_rows: None,
            decimal: None,
            thousands: None,
            date_format: None,
            timestamp_format: None,
        }
    }
}

/// A table or query of a database.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatabaseSource {
    /// Name of the connection profile.
    pub connection: String,
    /// What is read.
    pub relation: Relation,
    /// Column for parallel key ranges; `None` = one range (or pages of the table, when it has no such column).
    pub partition_by: Option<String>,
    /// Number of ranges.
    pub partitions: u32,
    /// The table is copied once, and its changes are read after that. `None` = all rows are read each time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changes: Option<Vec<Follower>>,
}

/// A table of the job that follows changes over a connection. All of them share one place in the database's log, so each of
/// their sources knows them, also in runs that leave some of them out.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Follower {
    /// The table.
    pub table: TableName,
    /// URL of its folder.
    pub location: String,
    /// The source that it follows.
    pub source: String,
}

/// What is read from a database.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Relation {
    /// `schema.table` or `table`.
    Table(String),
    /// A SELECT.
    Query(String),
}

/// Drivers of the first release need a delimiter, and get jobs from newer masters during an upgrade. So a delimiter that is
/// found out from the files is written as their default, with a mark that they pass over.
mod submitted_csv {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use super::CsvOptions;

    #[derive(Serialize, Deserialize)]
    struct Submitted {
        #[serde(flatten)]
        options: CsvOptions,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        finds_delimiter: bool,
    }

    pub(super) fn serialize<S: Serializer>(options: &CsvOptions, serializer: S) -> Result<S::Ok, S::Error> {
        let finds_delimiter = options.delimiter.is_none();
        let options = CsvOptions { delimiter: options.delimiter.or(Some(',')), ..options.clone() };
        Submitted { options, finds_delimiter }.serialize(serializer)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<CsvOptions, D::Error> {
        let Submitted { options, finds_delimiter } = Submitted::deserialize(deserializer)?;
        Ok(CsvOptions { delimiter: options.delimiter.filter(|_| !finds_delimiter), ..options })
    }
}
