//! Reads the pieces of a [`FileTable`](super::FileTable) within a task. Edge.

use std::borrow::Cow;
use std::future::ready;
use std::sync::Arc;

use arrow::array::{ArrayRef, Int64Array, StringArray, StructArray, TimestampMicrosecondArray, UInt32Array};
use arrow::compute::take;
use arrow::datatypes::{DataType, Field, Fields, Schema};
use datafusion::execution::SendableRecordBatchStream;
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, ErrorCode, Result, worklist};
use lake_engine_functions::records::scalars::ScalarParser;
use lake_engine_functions::timestamp;
use lake_proto::ErrorClass;
use object_store::ObjectStoreExt;
use serde::{Deserialize, Serialize};
use url::Url;

use super::csv::CsvDecoder;
use super::json::JsonRowDecoder;
use super::json::records::read_records;
use super::listing::split_name;
use super::rows::{self, RowPlan};
use super::text::{self, BATCH_ROWS, Batches};
use super::{Format, Options, binary, jvm_zone, orc, variants, xml};
use crate::exec::Reader;
use crate::input::{OpenFile, is_damage};
use crate::listing::display_name;
use crate::lossless::TypeOrigin;
use crate::pieces::{Part, Piece};
use crate::schema::UTC;
use crate::{ahead, avro, parquet};

pub(super) const IGNORE_CORRUPT: &str = "ignoreCorruptFiles";

/// What tasks must know to read files as Spark does.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SparkScan {
    pub(super) format: Format,
    pub(super) options: Options,
    /// The time zone of the names of folders, where the values in the files have another.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) partition_zone: Option<String>,
    /// The table begins with so many columns of the files.
    pub(super) data_columns: usize,
    /// One for each column of the table.
    pub(super) sources: Vec<ColumnSource>,
}

/// Where the values of a column come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum ColumnSource {
    Data,
    /// The partition value at this position.
    Partition(usize),
    Url,
    Metadata,
    /// The line of a text file as it is stored.
    LineBytes,
}

/// A row of the work list.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct FilePiece {
    pub(super) piece: Piece,
    pub(super) base: Url,
    pub(super) partition: Vec<Option<String>>,
}

/// The rows of all pieces that `lists` has.
pub(crate) fn read_pieces(reader: Arc<Reader>, lists: SendableRecordBatchStream) -> Batches {
    let pieces = lists
        .map_err(EngineError::from)
        .map(|list| worklist::pieces::<FilePiece>(&list?))
        .map_ok(|pieces| stream::iter(pieces).map(Ok::<FilePiece, EngineError>))
        .try_flatten();
    let (reads_ahead, context) = (reader.reads_ahead(), reader.context.clone());
    let open = move |piece: FilePiece| read_piece(reader.clone(), piece);
    if reads_ahead {
        return ahead::rows(pieces.boxed(), |item| &mut item.piece, open, &context);
    }
    pieces.and_then(open).try_flatten().boxed()
}

/// The type of `_metadata`.
pub(crate) fn metadata_type() -> DataType {
    DataType::Struct(metadata_fields())
}

/// Whether `ignoreCorruptFiles` passes over the rest of the file.
pub(super) fn is_ignored(error: &EngineError, options: &Options) -> bool {
    let is_ignored = is_damage(error) && options.flag(IGNORE_CORRUPT, false).unwrap_or(false);
    if is_ignored {
        tracing::warn!(%error, "ignoreCorruptFiles skips the rest of a file");
    }
    is_ignored
}

async fn read_piece(reader: Arc<Reader>, piece: FilePiece) -> Result<Batches> {
    let (spec, table) = (&reader.scan.spec, &reader.scan.table);
    let scan = spec.spark.as_ref().ok_or_else(|| EngineError::internal("a scan has no options of Spark"))?;
    let (store, file) = (reader.stores.store(&piece.base)?, piece.piece.file.clone());
    if scan.options.flag("ignoreMissingFiles", false)?
        && matches!(store.head(&file.path()).await, Err(object_store::Error::NotFound { .. }))
    {
        return Ok(stream::empty().boxed());
    }
    reader.scanned.add(usize::try_from(piece.piece.bytes()).unwrap_or(usize::MAX));
    let (mut projection, mut constants) = (Vec::new(), Vec::new());
    for at in &spec.projection {
        let constant = scan.constant(*at, table.field(*at), &piece)?;
        projection.extend(constant.is_none().then_some(*at));
        constants.push(constant);
    }
    let file = OpenFile { store, name: display_name(&piece.base, &file.key), file };
    let batches = Box::pin(scan.read_data(&reader, file, &piece, &projection)).await;
    let options = scan.options.clone();
    let batches = batches.unwrap_or_else(|error| stream::iter([Err(error)]).boxed());
    let batches =
        batches.take_while(move |batch| ready(!batch.as_ref().is_err_and(|error| is_ignored(error, &options))));
    let output = Arc::new(table.project(&spec.projection)?);
    let complete = batches.map(move |batch| {
        let batch = batch?;
        let (mut read, mut arrays) = (batch.columns().iter(), Vec::with_capacity(constants.len()));
        for constant in &constants {
            arrays.push(match constant {
                Some(value) => take(value.as_ref(), &UInt32Array::from_value(0, batch.num_rows()), None)?,
                None => read.next().cloned().ok_or_else(|| EngineError::internal("a file column is missing"))?,
            });
        }
        rows::batch(&output, arrays, batch.num_rows())
    });
    Ok(complete.boxed())
}

impl SparkScan {
    async fn read_data(
        &self,
        reader: &Reader,
        file: OpenFile,
        piece: &FilePiece,
        projection: &[usize],
    ) -> Result<Batches> {
        let part = &piece.piece.part;
        let fields: Fields = reader.scan.table.fields().iter().take(self.data_columns).cloned().collect();
        let (data, options) = (Arc::new(Schema::new(fields)), &self.options);
        match (self.format, part) {
            (Format::Text, _) => {
                let (output, lines) =
                    (Arc::new(reader.scan.table.project(projection)?), text::read_lines(file, part, options).await?);
                Ok(lines.map(move |batch| text::text_rows(&batch?, &output)).boxed())
            }
            (Format::Avro, _) => {
                Ok(avro::read_with(file, Arc::new(data.project(projection)?), BATCH_ROWS, avro::Casts::Spark))
            }
            (Format::Orc, _) => Ok(orc::read(file, part.clone(), &data, projection, jvm_zone(options)?)),
            (Format::Xml, _) => xml::read(file, Arc::new(data.project(projection)?), options).await,
            (Format::BinaryFile, _) => {
                Ok(stream::iter([binary::read(&file, &Arc::new(data.project(projection)?)).await]).boxed())
            }
            (Format::Csv, _) => {
                let decoder = CsvDecoder::new(RowPlan::new(&data, projection, options)?, options)?;
                text::decode(file, part, options, decoder).await
            }
            (Format::Json, _) => {
                let decoder = JsonRowDecoder::new(RowPlan::new(&data, projection, options)?, options)?;
                let name = file.name.clone();
                let lines = read_records(file, part, options).await?;
                Ok(lines.map(move |batch| decoder.decode(&batch?, &name)).boxed())
            }
            (Format::Parquet, Part::RowGroups { groups, of, .. }) => {
                let stored = variants::stored_columns(&data);
                let read = parquet::Read {
                    file: &file,
                    groups: (groups, *of),
                    table: stored.as_ref().unwrap_or(&data),
                    projection,
                    footer: &reader.footer,
                    requests: reader.stores.requests(&piece.base),
                    predicate: reader.scan.predicate.as_ref().filter(|_| stored.is_none()),
                    has_other_names: reader.scan.spec.has_other_names,
                    type_origin: Some(if reader.scan.spec.is_declared {
                        TypeOrigin::Declared
                    } else {
                        TypeOrigin::OtherFiles
                    }),
                };
                let (batches, output) =
                    (parquet::read(&read, &reader.context).await?, Arc::new(data.project(projection)?));
                Ok(if stored.is_some() {
                    batches.map(move |batch| variants::decoded(&batch?, &output)).boxed()
                } else {
                    batches
                })
            }
            (Format::Parquet, _) => Err(EngineError::internal(format!("{part:?} is no piece of a Parquet file"))),
        }
    }

    /// The one value that a column has in a piece; `None` for a column of the file.
    fn constant(&self, column: usize, field: &Field, piece: &FilePiece) -> Result<Option<ArrayRef>> {
        Ok(Some(match self.sources.get(column) {
            None | Some(ColumnSource::Data | ColumnSource::LineBytes) => return Ok(None),
            Some(ColumnSource::Partition(at)) => {
                self.partition_column(field, &[piece.partition.get(*at).and_then(Option::as_deref)])?
            }
            Some(ColumnSource::Url) => string(&file_url(&piece.base, &piece.piece.file.key)),
            Some(ColumnSource::Metadata) => metadata(piece)?,
        }))
    }

    /// Values from the names of folders, to which the patterns of the options do not apply.
    pub(super) fn partition_column(&self, field: &Field, values: &[Option<&str>]) -> Result<ArrayRef> {
        let (mut options, mut failed) = (Options::default(), Vec::new());
        let zone = self.partition_zone.as_deref().or_else(|| self.options.get("timeZone"));
        options.set_default("timeZone", zone.unwrap_or(UTC));
        let cells = values.iter().map(|value| value.map(Cow::Borrowed));
        let column = ScalarParser::new(&options)?.column(field.data_type(), cells, &mut failed)?;
        let Some(value) = failed.first().and_then(|row| *values.get(*row)?) else { return Ok(column) };
        let (name, kind) = (field.name(), sql_type(field.data_type()));
        let message = format!("the folder {name}={value} has no {kind}: rename it, or declare another type");
        Err(EngineError::new(ErrorClass::DataQuality, ErrorCode::BadFile, message))
    }
}

/// As Spark shows it: with blanks and the like encoded, but not letters beyond ASCII.
pub fn file_url(base: &Url, key: &str) -> String {
    let mut path = String::with_capacity(key.len());
    for character in key.chars() {
        if " \"#%<>?[\\]^`{|}".contains(character) {
            path.push_str(&format!("%{:02X}", u32::from(character)));
        } else {
            path.push(character);
        }
    }
    display_name(base, &path)
}

fn metadata_fields() -> Fields {
    let fields = [
        ("file_path", DataType::Utf8),
        ("file_name", DataType::Utf8),
        ("file_size", DataType::Int64),
        ("file_block_start", DataType::Int64),
        ("file_block_length", DataType::Int64),
        ("file_modification_time", timestamp()),
    ];
    fields.into_iter().map(|(name, kind)| Field::new(name, kind, true)).collect()
}

/// The block is the whole file, so that no value depends on how a scan was cut.
fn metadata(piece: &FilePiece) -> Result<ArrayRef> {
    let file = &piece.piece.file;
    let url = file_url(&piece.base, &file.key).replacen("file:///", "file:/", 1);
    let number = |value: u64| -> ArrayRef { Arc::new(Int64Array::from(vec![i64::try_from(value).ok()])) };
    let modified = TimestampMicrosecondArray::from(vec![file.modified_ms.saturating_mul(1_000)]).with_timezone(UTC);
    let columns: Vec<ArrayRef> = vec![
        string(&url),
        string(split_name(&url).1),
        number(file.size),
        number(0),
        number(file.size),
        Arc::new(modified),
    ];
    Ok(Arc::new(StructArray::try_new(metadata_fields(), columns, None)?))
}

fn string(value: &str) -> ArrayRef {
    Arc::new(StringArray::from(vec![value]))
}
