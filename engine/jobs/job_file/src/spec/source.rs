//! `[[source]]` as it is written. Pure.

use std::collections::BTreeMap;

use lake_job::{BinariesIn, DecimalsIn, ParseMode, TimesIn};
use schemars::JsonSchema;
use serde::Deserialize;

use super::Value;

/// A named input: files, a table or query of a database, the answers of a web server, a topic of Kafka, or an Iceberg table.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Source {
    /// The name that SQL and `from` use; no schema.
    pub name: String,
    /// What it is. Default: `kafka` with `topic`, `postgres` or `iceberg` with such a `connection`, `http` with `url`, otherwise `files`.
    pub kind: Option<SourceKind>,
    /// files and http: the format. Required. kafka: what the values of the records are. Default: `binary`.
    pub format: Option<FileFormat>,
    /// files: a file, a folder (ends in `/`, read with its subfolders) or a pattern (`*`, `**`, `?`, `{a,b}`).
    /// Required. A URL or a path relative to the folder of job.toml.
    pub path: Option<String>,
    /// files, csv and json, and kafka: what happens to rows that do not parse. Default: permissive.
    pub mode: Option<ParseMode>,
    /// files and kafka: column names and types, in order; inferred when absent.
    pub schema: Option<Columns>,
    /// files, csv: how values are separated, quoted and written. What is not given is found out from the files.
    pub csv: Option<Csv>,
    /// files, xlsx: which part of the workbook is read.
    pub excel: Option<Excel>,
    /// files, csv and json: how text is encoded, by its usual name: `utf-8`, `windows-1252`, `iso-8859-15`, `utf-16le`, …
    /// Default: what a byte order mark says, otherwise UTF-8.
    pub encoding: Option<String>,
    /// files, csv and json, and kafka: how many records may be malformed: a number, or a share such as `"5%"`. With more the step
    /// fails. Default: a source of which nearly nothing parses fails.
    pub max_malformed: Option<super::Scalar>,
    /// files: each file is read once, ever.
    #[schemars(extend("default" = false))]
    pub incremental: Option<bool>,
    /// How old its rows may be when a step reads them: `"2h"` warns, `{ within = "2h", action = "fail" }` fails the step.
    pub fresh_within: Option<super::FreshWithin>,
    /// delta: the version of the table that is read. iceberg: the id of the snapshot. Default: the newest one.
    #[schemars(range(min = 0))]
    pub version: Option<i64>,
    /// delta and iceberg: the version of this day or time is read: `2026-12-01 08:00`, in the job's time zone.
    pub timestamp: Option<String>,
    /// postgres, kafka and iceberg: name of the connection. Required.
    pub connection: Option<String>,
    /// postgres: the table to read, `schema.table` or `table`. This or `query`. iceberg: `namespace.table`.
    /// Without `connection`: a table of the warehouse, as of `version` or `timestamp`, in place of `format` and `path`.
    pub table: Option<String>,
    /// postgres: the SELECT to run there. This or `table`.
    pub query: Option<String>,
    /// postgres: column whose ranges are read in parallel.
    pub partition_by: Option<String>,
    /// postgres: number of parallel ranges. Default: 8 with `partition_by`, otherwise 1.
    #[schemars(range(min = 1, max = 10000))]
    pub partitions: Option<u32>,
    /// postgres: the table is copied once; after that only what was changed in it is read.
    #[schemars(extend("default" = false))]
    pub changes: Option<bool>,
    /// http: address of the first answer, `https://…` or `http://…`. Required.
    pub url: Option<String>,
    /// http, json: where the records are in an answer, by names of fields with dots between them. Default: the answer
    /// itself.
    pub records: Option<String>,
    /// http: how the next answer is found. Default: there is one answer.
    pub paging: Option<Paging>,
    /// http: headers of the requests, by name. One with a secret is a reference.
    #[serde(default)]
    pub headers: BTreeMap<String, Value>,
    /// http: how many requests are sent at most: `5/s`, `100/m` or `1000/h`.
    pub rate_limit: Option<String>,
    /// http: with more answers than this the step fails.
    #[schemars(range(min = 1), extend("default" = 10000))]
    pub max_pages: Option<u32>,
    /// http: takes the records that have come, although the answers suggest that there are more.
    #[schemars(extend("default" = false))]
    pub allow_partial: Option<bool>,
    /// kafka: name of the topic. Required.
    pub topic: Option<String>,
    /// kafka: where a table begins that has not read the topic before: `earliest`, `latest` or a time such as
    /// `2026-12-01 08:00`, in the job's time zone. Default: earliest.
    pub start: Option<String>,
    /// kafka, debezium without schemas: the unit of times that are numbers.
    pub times: Option<TimesIn>,
    /// kafka, debezium without schemas: what decimals are that are texts.
    pub decimals: Option<DecimalsIn>,
    /// kafka, debezium: how bytes are written where no schema says it.
    pub binaries: Option<BinariesIn>,
    /// kafka: `_rescued` has partition and offset of a malformed record beside its text, as a JSON object.
    #[schemars(extend("default" = false))]
    pub rescue_offsets: Option<bool>,
    /// kafka, debezium: `_sequence` rises with the offset, so that rows of later snapshots win against earlier changes.
    #[schemars(extend("default" = false))]
    pub order_by_offset: Option<bool>,
}

/// What a source is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum SourceKind {
    /// Files under a path.
    Files,
    /// A table or query of a PostgreSQL database.
    Postgres,
    /// A table or query of MySQL or MariaDB.
    Mysql,
    /// The answers of a web server.
    Http,
    /// A topic of Kafka.
    Kafka,
    /// A table of Apache Iceberg.
    Iceberg,
}

/// How the next answer of a web server is found.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Paging {
    /// What leads to the next answer.
    pub kind: PagingKind,
    /// cursor: the field of an answer with the cursor of the next one. Required. link: the field with its address. Default:
    /// the header `Link`.
    pub field: Option<String>,
    /// cursor, offset and page: the parameter of the address that says which answer is wanted. Default: the kind's name.
    pub parameter: Option<String>,
    /// page: number of the first page.
    #[schemars(extend("default" = 1))]
    pub first: Option<u32>,
    /// How many records an answer is to have. Default: what the server gives.
    #[schemars(range(min = 1))]
    pub size: Option<u32>,
    /// The parameter of the address for `size`.
    #[schemars(extend("default" = "limit"))]
    pub size_parameter: Option<String>,
}

/// What leads to the next answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum PagingKind {
    /// Its address is in the answer.
    Link,
    /// A value in the answer is sent with the next request.
    Cursor,
    /// The number of records so far is sent.
    Offset,
    /// The number of the page is sent.
    Page,
}

/// Format of source files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum FileFormat {
    /// Separated values.
    Csv,
    /// JSON objects: one a line, one after the other, or the elements of an array.
    Json,
    /// Apache Parquet.
    Parquet,
    /// Apache Avro.
    Avro,
    /// A sheet of an Excel workbook.
    Xlsx,
    /// A Delta table, wherever it is.
    Delta,
    /// An Iceberg table, by its folder or a metadata file.
    Iceberg,
    /// http: a JSON object in each line.
    Lines,
    /// kafka: text in UTF-8.
    Text,
    /// kafka: bytes, as they are.
    Binary,
    /// kafka: changes of a table, as Debezium describes them.
    Debezium,
}

/// How values are separated and quoted.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Csv {
    /// The first line of every file names the columns.
    #[schemars(extend("default" = true))]
    pub header: Option<bool>,
    /// Separator, one ASCII character. Default: found out from the files.
    pub delimiter: Option<String>,
    /// Quote, one ASCII character.
    #[schemars(extend("default" = "\""))]
    pub quote: Option<String>,
    /// Escape inside quotes, one ASCII character. Default: quotes are doubled.
    pub escape: Option<String>,
    /// Text that means NULL, besides an empty field without quotes.
    pub null_value: Option<String>,
    /// Quoted values may contain line breaks; a file is then read by one task.
    #[schemars(extend("default" = false))]
    pub multiline: Option<bool>,
    /// Lines that begin with this ASCII character are skipped.
    pub comment: Option<String>,
    /// Lines before the header, or before the first record where there is none. Default: found out where that is plain.
    #[schemars(range(max = 1000))]
    pub skip_rows: Option<u32>,
    /// Decimal sign of numbers: `.` or `,`. Default: found out where that is plain.
    pub decimal: Option<String>,
    /// Sign between groups of thousands, one character: `.`, `,`, `'` or a blank. Default: the one that goes with
    /// `decimal`.
    pub thousands: Option<String>,
    /// How dates are written, with Spark's letters: `dd/MM/yyyy`. Default: `yyyy-MM-dd`.
    pub date_format: Option<String>,
    /// How times are written, with Spark's letters: `dd.MM.yyyy HH:mm:ss`. Default: ISO 8601.
    pub timestamp_format: Option<String>,
}

/// Which part of a workbook is read.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Excel {
    /// Name of the sheet. Default: the first one.
    pub sheet: Option<String>,
    /// Cells to read: `B3:F200`, `B3:F` (to the last row) or `B3`. Default: all that are filled.
    pub range: Option<String>,
    /// The first row names the columns.
    #[schemars(extend("default" = true))]
    pub header: Option<bool>,
}

/// Columns in order: `{ id = "bigint", name = "string" }` or `[{ name = "id", type = "bigint" }]`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum Columns {
    /// Type by name, in the order of the file.
    Map(BTreeMap<String, String>),
    /// A list of columns.
    List(Vec<Column>),
}

/// A column.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Column {
    /// Its name.
    pub name: String,
    /// Its type by Spark SQL name: `bigint`, `decimal(10,2)`, `timestamp`, …
    #[serde(rename = "type")]
    pub data_type: String,
}
