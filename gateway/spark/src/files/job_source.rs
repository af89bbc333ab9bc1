//! The files of a stream or pipeline as sources of the job that runs it, which reads them by the rules of jobs. Edge.

use std::sync::Arc;

use arrow::datatypes::{DataType, Schema};
use datafusion::catalog::TableProvider as _;
use lake_engine_files::spark::Format;
use lake_engine_files::{FilesProvider, provider};
use lake_engine_stores::Stores;
use lake_gateway_base::apart::apart;
use lake_job::{Column, ColumnType, CsvOptions, FileFormat, FilesSource, ParseMode, RESCUED};
use lake_proto::Fault;
use lake_proto::places::Right;

use super::reading::CALL;
use super::{Files, Reading};
use crate::problem::unsupported;

const INSTEAD: &str = "read the files with spark.read into a table, and go on from that";

struct JobReading {
    source: FilesSource,
    /// Whether columns of CSV files get types; otherwise they are text.
    has_types: bool,
}

impl Files {
    /// A source for each path, with these columns if the program has named them.
    ///
    /// # Errors
    /// `invalid-job` (code `spark-unsupported`) for what jobs do not read; `denied` (code `local-denied`); those of the files.
    pub(crate) async fn job_sources(
        &self,
        reading: &Reading,
        columns: Option<&Schema>,
    ) -> Result<Vec<FilesSource>, Fault> {
        let format = job_format(reading.format)?;
        if format != FileFormat::Parquet && columns.is_some_and(|columns| columns.index_of("_corrupt_record").is_ok()) {
            return Err(unsupported("_corrupt_record in a stream or pipeline", INSTEAD));
        }
        let mut sources = Vec::with_capacity(reading.paths.len());
        for path in &reading.paths {
            let mut source = FilesSource::new(format, self.locate(path, CALL)?, ParseMode::Permissive);
            source.csv = CsvOptions { header: false, delimiter: Some(','), ..CsvOptions::default() };
            source.incremental = reading.is_incremental;
            let mut own = JobReading { source, has_types: false };
            for (option, value) in &reading.options {
                own.set(option, value)?;
            }
            sources.push(self.settled(own, columns).await?);
        }
        Ok(sources)
    }

    /// The files as a source with the columns that Spark gives them.
    ///
    /// # Errors
    /// As [`Self::job_sources`].
    async fn settled(&self, reading: JobReading, columns: Option<&Schema>) -> Result<FilesSource, Fault> {
        let stores = self.stores_for(&reading.source.path, Right::Read)?;
        let JobReading { mut source, has_types } = reading;
        if let Some(columns) = columns {
            let declared = columns.fields().iter().map(|field| declared(field.name().clone(), field.data_type()));
            source.schema = Some(declared.collect::<Result<_, _>>()?);
        } else if source.format == FileFormat::Csv && !(has_types && source.csv.header) {
            let found = opened(stores, source.clone()).await?;
            let folders: Vec<&str> = found.folder_names().collect();
            let (mut columns, text) = (Vec::new(), DataType::Utf8);
            for field in found.schema().fields() {
                if field.name() == RESCUED || folders.contains(&field.name().as_str()) {
                    continue;
                }
                let name = if source.csv.header { field.name().clone() } else { format!("_c{}", columns.len()) };
                let kind = if has_types { field.data_type() } else { &text };
                columns.push(declared(name, kind)?);
            }
            source.schema = Some(columns);
        }
        Ok(source)
    }

    /// A source as a table.
    ///
    /// # Errors
    /// As [`Self::job_sources`].
    pub(crate) async fn table(&self, source: FilesSource) -> Result<FilesProvider, Fault> {
        let stores = self.stores_for(&source.path, Right::Read)?;
        opened(stores, source).await
    }
}

/// The format as a job has it.
fn job_format(format: Format) -> Result<FileFormat, Fault> {
    match format {
        Format::Csv => Ok(FileFormat::Csv),
        Format::Json => Ok(FileFormat::Json),
        Format::Parquet => Ok(FileFormat::Parquet),
        Format::Text | Format::Avro | Format::Orc | Format::BinaryFile | Format::Xml => {
            Err(unsupported(&format!("the format '{}' in a stream or pipeline", format.name()), INSTEAD))
        }
    }
}

impl JobReading {
    fn set(&mut self, option: &str, value: &str) -> Result<(), Fault> {
        let is_on = value.eq_ignore_ascii_case("true");
        let letter = || letter(value);
        let (text, csv) = (|| Some(value.to_owned()), &mut self.source.csv);
        match option.to_lowercase().as_str() {
            "header" => csv.header = is_on,
            "sep" | "delimiter" => csv.delimiter = letter(),
            "quote" => csv.quote = letter().unwrap_or(csv.quote),
            "escape" => csv.escape = letter(),
            "comment" => csv.comment = letter(),
            "nullvalue" => csv.null_value = text(),
            "multiline" => csv.multiline = is_on,
            "dateformat" => csv.date_format = text(),
            "timestampformat" => csv.timestamp_format = text(),
            "inferschema" => self.has_types = is_on,
            "encoding" | "charset" => self.source.encoding = text(),
            // Files of one source have the columns of all of them, and a run reads all that are new.
            "path" | "mergeschema" | "maxfilespertrigger" | "maxbytespertrigger" => {}
            "mode" => {
                self.source.mode = match value.to_lowercase().as_str() {
                    "dropmalformed" => ParseMode::Drop,
                    "failfast" => ParseMode::FailFast,
                    _ => ParseMode::Permissive,
                }
            }
            _ => return Err(unsupported(&format!("the option {option} in a stream or pipeline"), INSTEAD)),
        }
        Ok(())
    }
}

async fn opened(stores: &Arc<Stores>, source: FilesSource) -> Result<FilesProvider, Fault> {
    let listing = stores.clone();
    let found = apart(move || async move { provider(listing, CALL, &source).await }).await?;
    // The session that reads them has the stores of the warehouse, which open whatever the gateway may.
    Ok(found.opened_by(stores.clone()))
}

fn letter(value: &str) -> Option<char> {
    match value {
        "\\t" => Some('\t'),
        _ => value.chars().next(),
    }
}

fn declared(name: String, kind: &DataType) -> Result<Column, Fault> {
    let data_type = match kind {
        DataType::Boolean => ColumnType::Boolean,
        DataType::Int8 => ColumnType::TinyInt,
        DataType::Int16 => ColumnType::SmallInt,
        DataType::Int32 => ColumnType::Int,
        DataType::Int64 => ColumnType::BigInt,
        DataType::Float32 => ColumnType::Float,
        DataType::Float64 => ColumnType::Double,
        DataType::Decimal128(precision, scale) => ColumnType::Decimal { precision: *precision, scale: *scale },
        DataType::Utf8 | DataType::LargeUtf8 | DataType::Utf8View => ColumnType::String,
        DataType::Binary | DataType::LargeBinary | DataType::BinaryView => ColumnType::Binary,
        DataType::Date32 => ColumnType::Date,
        DataType::Timestamp(_, Some(_)) => ColumnType::Timestamp,
        DataType::Timestamp(_, None) => ColumnType::TimestampNtz,
        _ => return Err(unsupported(&format!("the type of '{name}' in a stream or pipeline"), INSTEAD)),
    };
    Ok(Column { name, data_type })
}
