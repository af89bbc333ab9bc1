//! Rows as the bytes of a file. Pure.

use std::collections::BTreeSet;

use arrow::array::{Array, AsArray, RecordBatch, make_array};
use arrow::datatypes::{DataType, Float32Type, Float64Type, Schema, SchemaRef};
use arrow::json::writer::{LineDelimited, WriterBuilder};
use lake_engine_base::batches::with_text_keys;
use lake_engine_base::parquet_file::mark_gregorian;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, Result};
use lake_engine_parquet::encode::FileEncoder;
use lake_job::ExportFormat;
use parquet::basic::Compression;
use parquet::file::properties::WriterProperties;

use super::csv::CsvEncoder;
use super::workbook::Workbook;

/// One file under way.
pub(in crate::export) enum Encoder {
    Csv(CsvEncoder),
    /// With the columns that had NaN or infinity.
    Json(BTreeSet<String>),
    Parquet(Box<FileEncoder>),
    Workbook(Box<Workbook>),
}

impl Encoder {
    /// For rows with these columns.
    ///
    /// # Errors
    /// `invalid-job` for a type that the format does not have.
    pub(in crate::export) fn new(format: ExportFormat, columns: &SchemaRef) -> Result<Self> {
        Ok(match format {
            ExportFormat::Csv { header, delimiter, quote, escape_formulas } => {
                Self::Csv(CsvEncoder::new(header, delimiter, quote, escape_formulas))
            }
            ExportFormat::Json => Self::Json(BTreeSet::new()),
            ExportFormat::Parquet => {
                let properties = WriterProperties::builder().set_compression(Compression::SNAPPY);
                Self::Parquet(Box::new(FileEncoder::new(columns.clone(), mark_gregorian(properties).build())?))
            }
            ExportFormat::Xlsx => Self::Workbook(Box::new(Workbook::new(columns)?)),
        })
    }

    /// Appends what the rows give by now to `out`. A file begins with a batch, which may be empty.
    ///
    /// # Errors
    /// `invalid-job` or `data-quality` for values that cannot be written.
    pub(in crate::export) fn write(&mut self, batch: &RecordBatch, out: &mut Vec<u8>) -> Result<()> {
        match self {
            Self::Csv(encoder) => encoder.write(batch, out)?,
            Self::Json(non_finite) => {
                for (field, values) in batch.schema_ref().fields().iter().zip(batch.columns()) {
                    if has_non_finite(values.as_ref()) {
                        non_finite.insert(field.name().clone());
                    }
                }
                let mut writer =
                    WriterBuilder::new().with_explicit_nulls(true).build::<&mut Vec<u8>, LineDelimited>(out);
                writer.write(&with_text_keys(batch)?)?;
                writer.finish()?;
            }
            Self::Parquet(writer) => {
                writer.write(batch)?;
                writer.drain(out)?;
            }
            Self::Workbook(workbook) => workbook.write(batch, out)?,
        }
        Ok(())
    }

    /// About the values so far that readers may not get as they were.
    pub(super) fn warnings(&self) -> Vec<String> {
        let as_null = |name: &String| {
            format!("column '{name}' has NaN or infinity, which is null in JSON: cast it to a string to keep it")
        };
        match self {
            Self::Csv(encoder) => encoder.warnings(),
            Self::Json(non_finite) => non_finite.iter().map(as_null).collect(),
            Self::Parquet(_) | Self::Workbook(_) => Vec::new(),
        }
    }

    /// Appends the end of the file.
    ///
    /// # Errors
    /// `internal` when the last rows cannot be encoded; `invalid-job` for a workbook that is too large.
    pub(in crate::export) fn finish(self, out: &mut Vec<u8>) -> Result<()> {
        match self {
            Self::Csv(_) | Self::Json(_) => {}
            Self::Parquet(mut writer) => {
                writer.finish()?;
                writer.drain(out)?;
            }
            Self::Workbook(workbook) => workbook.finish(out)?,
        }
        Ok(())
    }
}

/// Refuses types that the format does not have.
///
/// # Errors
/// `invalid-job` (code `export-type`) with the columns.
pub(super) fn check(format: ExportFormat, columns: &Schema) -> Result<()> {
    let is_refused = |kind: &DataType| match format {
        ExportFormat::Csv { .. } | ExportFormat::Xlsx => kind.is_nested() || is_binary(kind),
        ExportFormat::Json | ExportFormat::Parquet => false,
    };
    let refused = columns.fields().iter().filter(|field| is_refused(field.data_type()));
    let refused: Vec<String> =
        refused.map(|field| format!("'{}' is {}", field.name(), sql_type(field.data_type()))).collect();
    if refused.is_empty() {
        return Ok(());
    }
    let message = format!(
        "{} has no such values: {}; leave the columns out or make text of them in the query of the export, or choose \
         another format",
        format.name(),
        refused.join(", ")
    );
    Err(EngineError::invalid("export-type", message))
}

/// Whether there is NaN or infinity, at any depth.
pub(in crate::export) fn has_non_finite(values: &dyn Array) -> bool {
    match values.data_type() {
        DataType::Float32 => values.as_primitive::<Float32Type>().iter().flatten().any(|value| !value.is_finite()),
        DataType::Float64 => values.as_primitive::<Float64Type>().iter().flatten().any(|value| !value.is_finite()),
        _ => values.to_data().child_data().iter().any(|child| has_non_finite(make_array(child.clone()).as_ref())),
    }
}

fn is_binary(kind: &DataType) -> bool {
    matches!(kind, DataType::Binary | DataType::LargeBinary | DataType::BinaryView | DataType::FixedSizeBinary(_))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::array::{ArrayRef, Int64Array, Int64Builder, ListBuilder, MapBuilder, StringArray, StringBuilder};
    use arrow::datatypes::{Field, Fields};
    use bytes::Bytes;
    use parquet::arrow::arrow_reader::ParquetRecordBatchReaderBuilder;

    use super::*;

    fn batch(rows: &[(i64, Option<&str>)]) -> RecordBatch {
        let numbers: Int64Array = rows.iter().map(|(number, _)| Some(*number)).collect();
        let words: StringArray = rows.iter().map(|(_, word)| *word).collect();
        let columns = [("n", Arc::new(numbers) as ArrayRef, true), ("word", Arc::new(words) as ArrayRef, true)];
        RecordBatch::try_from_iter_with_nullable(columns).unwrap()
    }

    fn file(format: ExportFormat, batches: &[RecordBatch]) -> Vec<u8> {
        let mut out = Vec::new();
        let mut encoder = Encoder::new(format, &batches[0].schema()).unwrap();
        for batch in batches {
            encoder.write(batch, &mut out).unwrap();
        }
        encoder.finish(&mut out).unwrap();
        out
    }

    #[test]
    fn several_batches_give_one_file() {
        let batches = [batch(&[]), batch(&[(1, Some("a;b")), (2, None)]), batch(&[(3, Some("say \"c\""))])];
        let csv = ExportFormat::Csv { header: true, delimiter: ';', quote: '"', escape_formulas: None };
        let text = String::from_utf8(file(csv, &batches)).unwrap();
        assert_eq!(text, "n;word\n1;\"a;b\"\n2;\n3;\"say \"\"c\"\"\"\n");
        let text = String::from_utf8(file(ExportFormat::Json, &batches)).unwrap();
        assert_eq!(text, "{\"n\":1,\"word\":\"a;b\"}\n{\"n\":2,\"word\":null}\n{\"n\":3,\"word\":\"say \\\"c\\\"\"}\n");
        let bytes = Bytes::from(file(ExportFormat::Parquet, &batches));
        let reader = ParquetRecordBatchReaderBuilder::try_new(bytes).unwrap().build().unwrap();
        assert_eq!(reader.map(|batch| batch.unwrap().num_rows()).sum::<usize>(), 3);
    }

    #[test]
    fn keys_of_maps_are_texts_in_json() {
        let mut lists = ListBuilder::new(MapBuilder::new(None, Int64Builder::new(), StringBuilder::new()));
        let maps = lists.values();
        maps.keys().append_value(7);
        maps.values().append_value("x");
        maps.append(true).unwrap();
        lists.append(true);
        let rows = RecordBatch::try_from_iter([("l", Arc::new(lists.finish()) as ArrayRef)]).unwrap();
        assert_eq!(file(ExportFormat::Json, &[rows]), b"{\"l\":[{\"7\":\"x\"}]}\n");
    }

    #[test]
    fn a_file_without_rows_has_its_columns() {
        let csv = ExportFormat::Csv { header: true, delimiter: ',', quote: '"', escape_formulas: None };
        assert_eq!(file(csv, &[batch(&[])]), b"n,word\n");
        let bytes = Bytes::from(file(ExportFormat::Parquet, &[batch(&[])]));
        assert_eq!(ParquetRecordBatchReaderBuilder::try_new(bytes).unwrap().schema().fields().len(), 2);
    }

    #[test]
    fn columns_that_a_text_cannot_have_are_named() {
        let columns = Schema::new(vec![Field::new("s", DataType::Struct(Fields::empty()), true)]);
        let csv = ExportFormat::Csv { header: true, delimiter: ',', quote: '"', escape_formulas: None };
        let error = check(csv, &columns).unwrap_err();
        assert!(error.code() == "export-type" && error.to_string().contains("'s' is struct"), "{error}");
        assert!(check(ExportFormat::Xlsx, &columns).is_err());
        assert!(check(ExportFormat::Json, &columns).is_ok());
    }
}
