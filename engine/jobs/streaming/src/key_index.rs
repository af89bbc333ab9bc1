//! Finds the rows of a file of state by their keys. Edge: a local file.
//!
//! The rows lie in Arrow's row format in a file without a name, and memory has 16 bytes for each. It is no part of the checkpoint.

use std::fs::File;
use std::io::{BufWriter, Write};
use std::os::unix::fs::FileExt;
use std::path::Path;

use arrow::array::{ArrayRef, RecordBatch};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Schema, SchemaRef};
use arrow::row::{RowConverter, SortField};
use datafusion::common::hash_utils::{RandomState, create_hashes};
use datafusion::physical_plan::SendableRecordBatchStream;
use futures::TryStreamExt;
use lake_engine_base::batches::{plain, plain_columns, shaped};
use lake_engine_base::{EngineError, Result};

pub(crate) struct KeyIndex {
    file: File,
    columns: SchemaRef,
    converter: RowConverter,
    /// Sorted.
    entries: Vec<Entry>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Entry {
    hash: u32,
    offset: u64,
    length: u32,
}

impl KeyIndex {
    pub(crate) fn supports(columns: &Schema) -> bool {
        RowConverter::supports_fields(&sort_fields(&plain_columns(columns)))
    }

    /// `keys` are positions of columns.
    pub(crate) async fn build(mut rows: SendableRecordBatchStream, keys: &[usize], folder: &Path) -> Result<Self> {
        let path = folder.join(format!("state-{}", uuid::Uuid::new_v4().simple()));
        let file = File::create_new(&path)?;
        std::fs::remove_file(path)?;
        let columns = plain_columns(&rows.schema());
        let converter = RowConverter::new(sort_fields(&columns))?;
        let (mut writer, mut entries, mut offset) = (BufWriter::with_capacity(1 << 18, &file), Vec::new(), 0);
        while let Some(batch) = rows.try_next().await? {
            let encoded = converter.convert_columns(shaped(&batch, &columns)?.columns())?;
            for (row, hash) in encoded.iter().zip(hashes(&batch.project(keys)?)?) {
                let length =
                    u32::try_from(row.data().len()).map_err(|_| EngineError::internal("a row has more than 4 GiB"))?;
                writer.write_all(row.data())?;
                entries.push(Entry { hash, offset, length });
                offset += u64::from(length);
            }
        }
        writer.flush()?;
        drop(writer);
        entries.sort_unstable();
        entries.shrink_to_fit();
        Ok(Self { file, columns, converter, entries })
    }

    /// The rows whose keys have one of these distinct hashes. A few have other keys.
    pub(crate) fn find<'a>(&'a self, hashes: &'a [u32]) -> impl Iterator<Item = &'a Entry> {
        hashes.iter().flat_map(|hash| {
            let first = self.entries.partition_point(|entry| entry.hash < *hash);
            self.entries.iter().skip(first).take_while(move |entry| entry.hash == *hash)
        })
    }

    pub(crate) fn read(&self, entries: &[&Entry]) -> Result<RecordBatch> {
        let (parser, mut rows, mut bytes) =
            (self.converter.parser(), self.converter.empty_rows(entries.len(), 0), Vec::new());
        for entry in entries {
            bytes.resize(entry.length as usize, 0);
            self.file.read_exact_at(&mut bytes, entry.offset)?;
            rows.push(parser.parse(&bytes));
        }
        Ok(RecordBatch::try_new(self.columns.clone(), self.converter.convert_rows(&rows)?)?)
    }
}

impl Entry {
    pub(crate) const fn bytes(&self) -> usize {
        self.length as usize
    }
}

/// Whether equal values of a type have equal hashes. Floats may differ in their bits.
pub(crate) fn is_hashable(kind: &DataType) -> bool {
    match kind {
        DataType::Struct(fields) => fields.iter().all(|field| is_hashable(field.data_type())),
        other => !other.is_floating() && !other.is_nested(),
    }
}

/// One for each row of keys.
pub(crate) fn hashes(keys: &RecordBatch) -> Result<Vec<u32>> {
    let columns = keys.columns().iter().map(|column| cast(column, &plain(column.data_type())));
    let (columns, mut hashes) = (columns.collect::<Result<Vec<ArrayRef>, _>>()?, vec![0; keys.num_rows()]);
    create_hashes(&columns, &RandomState::with_seed(0), &mut hashes)?;
    Ok(hashes.into_iter().map(|hash| (hash >> 32) as u32).collect())
}

fn sort_fields(columns: &Schema) -> Vec<SortField> {
    columns.fields().iter().map(|field| SortField::new(field.data_type().clone())).collect()
}
