//! One column of one row group, from the pages of `lake_kernels`: compression, headers, statistics and page index. Pure.

use arrow::array::Array;
use arrow::buffer::NullBuffer;
use bytes::Bytes;
use lake_kernels::pages::{self, Bound, PageEncoder};
use parquet::basic::{Compression, Encoding, PageType, Type};
use parquet::column::page::{CompressedPage, Page, PageWriter};
use parquet::column::writer::ColumnCloseResult;
use parquet::data_type::ByteArray;
use parquet::errors::{ParquetError, Result};
use parquet::file::metadata::{ColumnChunkMetaData, ColumnIndexBuilder, OffsetIndexBuilder, PageEncodingStats};
use parquet::file::reader::Length;
use parquet::file::statistics::{Statistics, ValueStatistics};
use parquet::file::writer::{SerializedPageWriter, TrackedWrite};
use parquet::schema::types::ColumnDescPtr;

use super::segments::{ChunkBytes, Segments};

/// A text that is a bound is cut to this length.
const BOUND_BYTES: usize = 64;

/// A column chunk that takes rows.
pub(super) struct Chunk {
    encoder: PageEncoder,
    pages: Pages,
}

/// The data pages that are full.
struct Pages {
    column: ColumnDescPtr,
    compressed: Vec<CompressedPage>,
    bytes: usize,
    rows: usize,
    nulls: usize,
    bounds: Option<(Bound, Bound)>,
    /// `None` after a page of nothing but NaN, which has no bounds.
    index: Option<ColumnIndexBuilder>,
}

impl Chunk {
    pub(super) fn new(column: ColumnDescPtr, encoder: PageEncoder) -> Self {
        let index = Some(ColumnIndexBuilder::new(column.physical_type()));
        let pages = Pages { column, compressed: Vec::new(), bytes: 0, rows: 0, nulls: 0, bounds: None, index };
        Self { encoder, pages }
    }

    pub(super) fn write(&mut self, values: &dyn Array, parents: &[Option<&NullBuffer>]) -> Result<()> {
        for page in self.encoder.append(values, parents)? {
            self.pages.add(page)?;
        }
        Ok(())
    }

    /// About how large the chunk will be in its file.
    pub(super) fn bytes(&self) -> usize {
        self.pages.bytes + self.encoder.pending_bytes()
    }

    /// The bytes of the chunk, and its metadata with offsets into them.
    pub(super) fn close(self) -> Result<(ChunkBytes, ColumnCloseResult)> {
        let Self { encoder, mut pages } = self;
        let (last, dictionary) = encoder.finish();
        if let Some(last) = last {
            pages.add(last)?;
        }
        let mut first = None;
        if let Some(pages::DictionaryPage { bytes, values }) = dictionary {
            let (buf, num_values) = (compressed(&bytes)?, u32::try_from(values)?);
            let page = Page::DictionaryPage { buf, num_values, encoding: Encoding::PLAIN, is_sorted: false };
            first = Some(CompressedPage::new(page, bytes.len()));
        }
        pages.close(first)
    }
}

impl Pages {
    fn add(&mut self, page: pages::Page) -> Result<()> {
        let buf = compressed(&page.bytes)?;
        self.bytes += buf.len();
        self.rows += page.rows;
        self.nulls += page.nulls;
        let data = Page::DataPage {
            buf,
            num_values: u32::try_from(page.rows)?,
            encoding: if page.has_indices { Encoding::RLE_DICTIONARY } else { Encoding::PLAIN },
            def_level_encoding: Encoding::RLE,
            rep_level_encoding: Encoding::RLE,
            statistics: None,
        };
        self.compressed.push(CompressedPage::new(data, page.bytes.len()));
        let known = statistics(self.column.physical_type(), page.bounds.as_ref(), page.nulls);
        let [least, greatest] =
            [known.min_bytes_opt(), known.max_bytes_opt()].map(|bound| bound.unwrap_or_default().to_vec());
        self.index = self.index.take().filter(|_| page.bounds.is_some() || page.nulls == page.rows);
        if let Some(index) = &mut self.index {
            index.append(page.nulls == page.rows, least, greatest, i64::try_from(page.nulls)?);
        }
        self.bounds = match (self.bounds.take(), page.bounds) {
            (Some(earlier), Some(new)) => Some((earlier.0.min(new.0), earlier.1.max(new.1))),
            (earlier, new) => earlier.or(new),
        };
        Ok(())
    }

    fn close(self, dictionary: Option<CompressedPage>) -> Result<(ChunkBytes, ColumnCloseResult)> {
        let dictionary_offset = dictionary.as_ref().map(|_| 0_i64);
        let mut sink = TrackedWrite::new(Segments::default());
        let mut offsets = OffsetIndexBuilder::new();
        let mut counts: Vec<PageEncodingStats> = Vec::new();
        let (mut uncompressed_bytes, mut data_offset) = (0_usize, None);
        for page in dictionary.into_iter().chain(self.compressed) {
            let (page_type, encoding) = (page.page_type(), page.encoding());
            match counts.last_mut() {
                Some(last) if last.page_type == page_type && last.encoding == encoding => last.count += 1,
                _ => counts.push(PageEncodingStats { page_type, encoding, count: 1 }),
            }
            let written = SerializedPageWriter::new(&mut sink).write_page(page)?;
            uncompressed_bytes += written.uncompressed_size;
            if page_type == PageType::DATA_PAGE {
                let offset = i64::try_from(written.offset)?;
                data_offset = data_offset.or(Some(offset));
                offsets.append_row_count(i64::from(written.num_values));
                offsets.append_offset_and_size(offset, i32::try_from(written.compressed_size)?);
            }
        }
        let bytes = ChunkBytes::from(sink.into_inner()?);
        let known = statistics(self.column.physical_type(), self.bounds.as_ref(), self.nulls);
        let metadata = ColumnChunkMetaData::builder(self.column)
            .set_compression(Compression::SNAPPY)
            .set_encodings(counts.iter().map(|count| count.encoding).chain([Encoding::RLE]).collect())
            .set_page_encoding_stats(counts)
            .set_total_compressed_size(i64::try_from(bytes.len())?)
            .set_total_uncompressed_size(i64::try_from(uncompressed_bytes)?)
            .set_num_values(i64::try_from(self.rows)?)
            .set_data_page_offset(data_offset.unwrap_or_default())
            .set_dictionary_page_offset(dictionary_offset)
            .set_statistics(known)
            .build()?;
        let closed = ColumnCloseResult {
            bytes_written: bytes.len(),
            rows_written: self.rows as u64,
            metadata,
            bloom_filter: None,
            column_index: self.index.map(ColumnIndexBuilder::build).transpose()?,
            offset_index: Some(offsets.build()),
        };
        Ok((bytes, closed))
    }
}

fn compressed(page: &[u8]) -> Result<Bytes> {
    let bytes =
        snap::raw::Encoder::new().compress_vec(page).map_err(|error| ParquetError::External(Box::new(error)))?;
    // The vector has room for a page that does not shrink.
    Ok(Bytes::from(bytes.into_boxed_slice()))
}

fn statistics(physical: Type, bounds: Option<&(Bound, Bound)>, nulls: usize) -> Statistics {
    let nulls = Some(nulls as u64);
    let (least, greatest) = match bounds {
        Some((Bound::Text(least), Bound::Text(greatest))) => {
            let (below, above) = (lower_bound(least), upper_bound(greatest));
            let (least_is_exact, greatest_is_exact) = (below == least.as_str(), above == *greatest);
            let (below, above) = (ByteArray::from(below), ByteArray::from(above.into_bytes()));
            let known = ValueStatistics::new(Some(below), Some(above), None, nulls, false);
            return Statistics::ByteArray(known.with_min_is_exact(least_is_exact).with_max_is_exact(greatest_is_exact));
        }
        Some((Bound::Number(least), Bound::Number(greatest))) => (Some(*least), Some(*greatest)),
        _ => (None, None),
    };
    match physical {
        Type::INT32 => {
            let narrow = |bound: Option<i64>| bound.and_then(|bound| i32::try_from(bound).ok());
            let known = ValueStatistics::new(narrow(least), narrow(greatest), None, nulls, false);
            Statistics::Int32(known.with_backwards_compatible_min_max(true))
        }
        Type::INT64 => {
            let known = ValueStatistics::new(least, greatest, None, nulls, false);
            Statistics::Int64(known.with_backwards_compatible_min_max(true))
        }
        Type::DOUBLE => {
            let (least, greatest) = least.zip(greatest).map(|(one, other)| pages::double_bounds(one, other)).unzip();
            let known = ValueStatistics::new(least, greatest, None, nulls, false);
            Statistics::Double(known.with_backwards_compatible_min_max(true))
        }
        _ => Statistics::ByteArray(ValueStatistics::new(None, None, None, nulls, false)),
    }
}

fn lower_bound(text: &str) -> &str {
    text.get(..text.floor_char_boundary(BOUND_BYTES)).unwrap_or(text)
}

/// A long text is cut, and the last character that has a successor of its own length is raised.
fn upper_bound(text: &str) -> String {
    let raised = |(at, character): (usize, char)| {
        let next = char::from_u32(u32::from(character) + 1).filter(|next| next.len_utf8() == character.len_utf8())?;
        Some(format!("{}{next}", text.get(..at)?))
    };
    let cut = if text.len() > BOUND_BYTES { lower_bound(text).char_indices().rev().find_map(raised) } else { None };
    cut.unwrap_or_else(|| text.to_owned())
}
