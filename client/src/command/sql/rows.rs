//! The rows of a query in the format that was asked for. All but a table are written as they come. Edge.

use std::io::Write;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use arrow::array::{Array, ArrayRef, RecordBatch, StringArray};
use arrow::datatypes::{Field, Schema, SchemaRef};
use arrow::error::ArrowError;
use arrow::util::display::{ArrayFormatter, FormatOptions};
use arrow::{csv, json};
use futures::{Stream, StreamExt};
use lake_engine_base::batches::with_text_keys;
use lake_engine_base::nested::replace_in_batch;
use lake_engine_base::parquet_file::mark_gregorian;
use lake_engine_base::{EngineError, ErrorCode, variant};
use lake_engine_parquet::encode::FileEncoder;
use lake_engine_warehouse::with_calendar_intervals;
use lake_proto::{ErrorClass, Fault};
use parquet::file::properties::WriterProperties;

use super::grid::{self, Column};
use super::options::Format;
use super::out::Out;

/// How many rows were written, and whether there are more.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Written {
    pub(super) rows: u64,
    pub(super) has_more: bool,
}

/// Writes at most `most` rows with these columns, and ends the query then.
///
/// # Errors
/// That of the query; `resource` when they cannot be written.
pub(super) async fn write<E>(
    mut rows: impl Stream<Item = Result<RecordBatch, E>> + Unpin,
    columns: &SchemaRef,
    most: u64,
    mut sink: Sink,
) -> Result<Written, Fault>
where
    EngineError: From<E>,
{
    let mut written = Written { rows: 0, has_more: false };
    while let Some(batch) = rows.next().await {
        let batch = batch.map_err(|error| Fault::from(EngineError::from(error)))?;
        let left = usize::try_from(most - written.rows).unwrap_or(usize::MAX);
        let taken = batch.num_rows().min(left);
        written.has_more = taken < batch.num_rows();
        if taken > 0 {
            let mut batch = batch.slice(0, taken);
            if !matches!(sink.kind, Kind::Parquet { .. }) {
                batch = with_calendar_intervals(columns, &batch)?;
            }
            sink.write(&batch).map_err(failed)?;
            written.rows += u64::try_from(taken).unwrap_or(u64::MAX);
        }
        if written.has_more || sink.is_over.load(Ordering::Relaxed) {
            break;
        }
    }
    if written.rows == 0 {
        // An answer without rows has its columns all the same.
        sink.write(&RecordBatch::new_empty(columns.clone())).map_err(failed)?;
    }
    drop(rows);
    sink.finish().map_err(failed)?;
    Ok(written)
}

/// A format under way.
pub(super) struct Sink {
    kind: Kind,
    is_over: Arc<AtomicBool>,
}

enum Kind {
    /// Rows are kept until the widths of all are known.
    Table {
        out: Out,
        width: usize,
        columns: Vec<Column>,
        rows: Vec<Vec<String>>,
    },
    Json(json::ArrayWriter<Out>),
    Csv(Box<csv::Writer<Out>>),
    /// The encoder is made with the first rows.
    Parquet {
        out: Out,
        encoder: Option<Box<FileEncoder>>,
    },
}

impl Sink {
    /// For rows in `format`; a table has lines of at most `width`.
    pub(super) fn new(format: Format, out: Out, width: usize) -> Self {
        let is_over = out.is_over();
        let kind = match format {
            Format::Table => Kind::Table { out, width, columns: Vec::new(), rows: Vec::new() },
            Format::Json => Kind::Json(json::WriterBuilder::new().with_explicit_nulls(true).build(out)),
            Format::Csv => Kind::Csv(Box::new(csv::WriterBuilder::new().with_header(true).build(out))),
            Format::Parquet => Kind::Parquet { out, encoder: None },
        };
        Self { kind, is_over }
    }

    fn write(&mut self, batch: &RecordBatch) -> Result<(), ArrowError> {
        match &mut self.kind {
            Kind::Table { columns, rows, .. } => {
                if columns.is_empty() {
                    let schema = batch.schema();
                    columns.extend(
                        schema.fields().iter().map(|field| Column {
                            name: field.name().clone(),
                            is_number: field.data_type().is_numeric(),
                        }),
                    );
                }
                add_texts(rows, &replace_in_batch(batch, &|values| Ok(variant::to_strings(values)))?)
            }
            Kind::Json(writer) => writer.write(&with_text_keys(batch)?),
            Kind::Csv(writer) => writer.write(&without_nested(batch)?),
            Kind::Parquet { out, encoder } => {
                let properties = || mark_gregorian(WriterProperties::builder()).build();
                let encoder = match encoder {
                    Some(encoder) => encoder,
                    None => encoder.insert(Box::new(FileEncoder::new(batch.schema(), properties())?)),
                };
                encoder.write(batch)?;
                Ok(encoder.drain(out)?)
            }
        }
    }

    fn finish(self) -> Result<(), ArrowError> {
        match self.kind {
            Kind::Table { mut out, width, columns, rows } => {
                let is_plan = grid::are_plans(&columns);
                let text = if is_plan { grid::plans(&rows) } else { grid::draw(&columns, &rows, width) };
                out.write_all(text.as_bytes())?;
                out.flush()?;
            }
            Kind::Json(mut writer) => {
                writer.finish()?;
                let mut out = writer.into_inner();
                out.write_all(b"\n")?;
                out.flush()?;
            }
            Kind::Csv(writer) => writer.into_inner().flush()?,
            Kind::Parquet { mut out, encoder: Some(mut encoder) } => {
                encoder.finish()?;
                encoder.drain(&mut out)?;
                out.flush()?;
            }
            Kind::Parquet { encoder: None, .. } => {}
        }
        Ok(())
    }
}

fn options<'a>() -> FormatOptions<'a> {
    FormatOptions::default().with_display_error(true)
}

/// Adds the rows of a batch as people read them.
fn add_texts(rows: &mut Vec<Vec<String>>, batch: &RecordBatch) -> Result<(), ArrowError> {
    let options = options().with_null("NULL");
    let mut columns = Vec::with_capacity(batch.num_columns());
    for column in batch.columns() {
        columns.push(ArrayFormatter::try_new(column.as_ref(), &options)?);
    }
    rows.extend((0..batch.num_rows()).map(|row| columns.iter().map(|column| column.value(row).to_string()).collect()));
    Ok(())
}

/// With lists, structs and maps as texts: CSV has nothing else for them.
fn without_nested(batch: &RecordBatch) -> Result<RecordBatch, ArrowError> {
    let options = options();
    let mut fields = Vec::with_capacity(batch.num_columns());
    let mut columns: Vec<ArrayRef> = Vec::with_capacity(batch.num_columns());
    for (field, column) in batch.schema().fields().iter().zip(batch.columns()) {
        if !field.data_type().is_nested() {
            fields.push(field.as_ref().clone());
            columns.push(column.clone());
            continue;
        }
        let formatter = ArrayFormatter::try_new(column.as_ref(), &options)?;
        let text = |row| column.is_valid(row).then(|| formatter.value(row).to_string());
        let texts: StringArray = (0..column.len()).map(text).collect();
        fields.push(Field::new(field.name(), texts.data_type().clone(), true));
        columns.push(Arc::new(texts));
    }
    RecordBatch::try_new(Arc::new(Schema::new(fields)), columns)
}

/// Also a value of the rows may be to blame, such as one that a format has no form for.
fn failed(error: ArrowError) -> Fault {
    match &error {
        ArrowError::IoError(..) => {
            Fault::new(ErrorClass::Resource, ErrorCode::OutputFile, format!("cannot write the rows: {error}"))
        }
        _ => Fault::from(EngineError::from(error)).within("cannot write the rows in this format"),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use arrow::array::{Int64Array, ListArray};
    use arrow::datatypes::Int64Type;
    use futures::stream;

    use super::*;

    /// What was written, after the writer is gone.
    #[derive(Clone, Default)]
    struct Kept(Arc<Mutex<Vec<u8>>>);

    impl Write for Kept {
        fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
            self.0.lock().unwrap().extend_from_slice(bytes);
            Ok(bytes.len())
        }

        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }

    fn batch() -> RecordBatch {
        let names: ArrayRef = Arc::new(StringArray::from(vec![Some("a,\"b\""), None, Some("=1+1")]));
        let ids: ArrayRef = Arc::new(Int64Array::from(vec![1, 2, 3]));
        let lists = vec![Some(vec![Some(1), None]), None, Some(vec![])];
        let lists: ArrayRef = Arc::new(ListArray::from_iter_primitive::<Int64Type, _, _>(lists));
        RecordBatch::try_from_iter([("id", ids), ("name", names), ("list", lists)]).unwrap()
    }

    async fn written(format: Format, batches: Vec<RecordBatch>, most: u64) -> (String, Written) {
        let kept = Kept::default();
        let sink = Sink::new(format, Out::new(kept.clone()), 80);
        let rows = stream::iter(batches.into_iter().map(Ok::<_, EngineError>));
        let found = write(rows, &batch().schema(), most, sink).await.unwrap();
        let bytes = kept.0.lock().unwrap().clone();
        (String::from_utf8_lossy(&bytes).into_owned(), found)
    }

    #[tokio::test]
    async fn each_format_has_the_rows_and_an_empty_answer_has_columns() {
        let (text, found) = written(Format::Csv, vec![batch()], u64::MAX).await;
        assert_eq!(text, "id,name,list\n1,\"a,\"\"b\"\"\",\"[1, ]\"\n2,,\n3,=1+1,[]\n");
        assert_eq!(found, Written { rows: 3, has_more: false });
        assert_eq!(written(Format::Csv, vec![], u64::MAX).await.0, "id,name,list\n");

        let (text, _) = written(Format::Json, vec![batch(), batch()], u64::MAX).await;
        let rows: serde_json::Value = serde_json::from_str(&text).unwrap();
        assert_eq!(rows.as_array().unwrap().len(), 6);
        assert_eq!(rows[1], serde_json::json!({ "id": 2, "name": null, "list": null }));
        assert_eq!(written(Format::Json, vec![], u64::MAX).await.0, "[]\n");

        let (text, _) = written(Format::Table, vec![batch()], u64::MAX).await;
        assert!(text.starts_with(" id | name  | list\n") && text.contains("\n  2 | NULL  | NULL\n"), "{text}");
        assert!(written(Format::Parquet, vec![batch()], u64::MAX).await.0.starts_with("PAR1"));
        assert!(written(Format::Parquet, vec![], u64::MAX).await.0.starts_with("PAR1"));
    }

    #[tokio::test]
    async fn a_table_shows_a_variant_as_its_json() {
        let variants = variant::from_json(StringArray::from(vec![Some(r#"{"a":1}"#), None])).unwrap();
        let (text, _) = written(Format::Table, vec![RecordBatch::try_from_iter([("v", variants)]).unwrap()], 2).await;
        assert_eq!(text.lines().skip(2).map(str::trim).collect::<Vec<_>>(), [r#"{"a":1}"#, "NULL"], "{text}");
    }

    #[tokio::test]
    async fn what_is_beyond_the_limit_is_left_out_and_noticed() {
        for (most, rows, has_more) in [(2, 2, true), (3, 3, true), (6, 6, false), (0, 0, true)] {
            let (text, found) = written(Format::Csv, vec![batch(), batch()], most).await;
            assert_eq!(found, Written { rows, has_more }, "{most}");
            assert_eq!(u64::try_from(text.lines().count()).unwrap(), rows + 1);
        }
    }
}
