//! The bytes of a column chunk that a scan needs, and the pages in them. Pure.

use std::ops::Range;
use std::sync::Arc;

use bytes::{Buf, Bytes};
use parquet::arrow::arrow_reader::RowSelection;
use parquet::column::page::PageReader;
use parquet::errors::{ParquetError, Result};
use parquet::file::metadata::{ColumnChunkMetaData, ParquetMetaData};
use parquet::file::page_index::offset_index::PageLocation;
use parquet::file::reader::{ChunkReader, Length};
use parquet::file::serialized_reader::SerializedPageReader;

pub(super) struct ChunkRequest<'a> {
    pub(super) metadata: &'a ColumnChunkMetaData,
    /// In rising order.
    pub(super) ranges: Vec<Range<u64>>,
    /// When `ranges` lack some pages, whose headers then cannot be read.
    locations: Option<Vec<PageLocation>>,
    pub(super) rows: usize,
}

impl<'a> ChunkRequest<'a> {
    pub(super) fn new(
        footer: &'a ParquetMetaData,
        group: usize,
        leaf: usize,
        selection: Option<&RowSelection>,
    ) -> Result<Self> {
        let (metadata, rows) = (footer.row_group(group).column(leaf), footer.row_group(group).num_rows().try_into()?);
        let start = u64::try_from(metadata.dictionary_page_offset().unwrap_or_else(|| metadata.data_page_offset()))?;
        let whole = start..start + u64::try_from(metadata.compressed_size())?;
        let index = footer.offset_index().and_then(|index| index.get(group)?.get(leaf));
        if let Some((selection, locations)) = selection.zip(index.map(|index| index.page_locations()))
            && let Some(first) = locations.first()
            && let pages = selection.scan_ranges(locations)
            && pages.len() < locations.len()
        {
            let dictionary = Some(start..u64::try_from(first.offset)?).filter(|range| !range.is_empty());
            let ranges = dictionary.into_iter().chain(pages).collect();
            return Ok(Self { metadata, ranges, locations: Some(locations.clone()), rows });
        }
        Ok(Self { metadata, ranges: Vec::from([whole]), locations: None, rows })
    }

    /// Takes one of `parts` for each range.
    pub(super) fn into_pages(self, parts: &mut impl Iterator<Item = Bytes>) -> Result<Box<dyn PageReader>> {
        let parts = FileParts(self.ranges.iter().map(|range| range.start).zip(parts).collect());
        Ok(Box::new(SerializedPageReader::new(Arc::new(parts), self.metadata, self.rows, self.locations)?))
    }
}

/// Each with its offset in the file.
struct FileParts(Vec<(u64, Bytes)>);

impl FileParts {
    /// From `start` to the end of its part, which has at least `length` further bytes.
    fn tail(&self, start: u64, length: usize) -> Result<Bytes> {
        let find = || {
            let (offset, bytes) = self.0.get(self.0.partition_point(|(offset, _)| *offset <= start).checked_sub(1)?)?;
            let skipped = usize::try_from(start.checked_sub(*offset)?).ok()?;
            (skipped.checked_add(length)? <= bytes.len()).then(|| bytes.slice(skipped..))
        };
        find().ok_or_else(|| ParquetError::EOF("a page lies outside of its column".to_owned()))
    }
}

impl Length for FileParts {
    fn len(&self) -> u64 {
        self.0.last().map_or(0, |(offset, bytes)| offset + bytes.len() as u64)
    }
}

impl ChunkReader for FileParts {
    type T = bytes::buf::Reader<Bytes>;

    fn get_read(&self, start: u64) -> Result<Self::T> {
        Ok(self.tail(start, 0)?.reader())
    }

    fn get_bytes(&self, start: u64, length: usize) -> Result<Bytes> {
        Ok(self.tail(start, length)?.slice(..length))
    }
}
