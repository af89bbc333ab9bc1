//! The blocks of one column chunk, across the borders of its pages. Pure.

use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, UInt32Array, new_empty_array, new_null_array};
use arrow::buffer::{BooleanBuffer, Buffer, NullBuffer};
use arrow::compute::{concat, take};
use arrow::datatypes::DataType;
use bytes::Bytes;
use datafusion::error::{DataFusionError, Result};
use lake_kernels::blocks::{Block, Marks};
use lake_kernels::nans::canonical_nans;
use lake_kernels::page_decoder::{FixedType, LevelDecoder, PageDecoder, PlainDecoder};
use parquet::basic::Encoding;
use parquet::column::page::{Page, PageReader};
use parquet::errors::ParquetError;
use parquet::schema::types::ColumnDescriptor;

use super::byte_arrays;

/// How a file stores the values of a column.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum PhysicalType {
    Fixed(FixedType),
    ByteArray,
}

pub(super) struct ColumnDecoder {
    pages: Box<dyn PageReader>,
    physical: PhysicalType,
    data_type: DataType,
    /// The definition level of a row with a value.
    max_level: u8,
    is_field: bool,
    /// Those of the last block of a field of structs; empty when all are the highest.
    levels: Vec<u32>,
    dictionary: ArrayRef,
    /// The same with NULL as a last entry. Looking rows up in it takes longer.
    nullable_dictionary: Option<ArrayRef>,
    group_rows: usize,
    /// The rows of the current page that have not been passed.
    rows: Range<usize>,
    page: CurrentPage,
}

enum CurrentPage {
    None,
    /// It is the next one of the reader, which has seen only its header.
    Compressed,
    Open(PageDecoder),
}

/// What a page gives to a block.
enum Segment {
    Unwanted,
    Indices,
    Values(ArrayRef),
}

impl ColumnDecoder {
    pub(super) fn new(
        pages: Box<dyn PageReader>,
        group_rows: usize,
        column: &ColumnDescriptor,
        physical: PhysicalType,
        data_type: &DataType,
    ) -> Self {
        Self {
            pages,
            physical,
            data_type: data_type.clone(),
            max_level: u8::try_from(column.max_def_level()).unwrap_or(u8::MAX),
            is_field: column.path().parts().len() > 1,
            levels: Vec::new(),
            dictionary: new_empty_array(data_type),
            nullable_dictionary: None,
            group_rows,
            rows: 0..0,
            page: CurrentPage::None,
        }
    }

    /// The block of these rows, which follow those of earlier calls. Rows that are not `wanted` may have any value.
    pub(super) fn read(&mut self, rows: Range<usize>, wanted: &Marks) -> Result<Block> {
        let (mut indices, mut segments, mut has_null) = (Vec::new(), Vec::new(), false);
        let mut next = rows.start;
        self.levels.clear();
        while next < rows.end {
            self.seek_page(next)?;
            let part = next..rows.end.min(self.rows.end);
            let within = part.start - rows.start..part.end - rows.start;
            next = part.end;
            if !wanted.has_any(within.clone()) {
                segments.push((within, Segment::Unwanted));
                continue;
            }
            let entries = u32::try_from(self.dictionary.len()).map_err(ParquetError::from)?;
            let page = self.seek_rows(part)?;
            if page.has_indices() {
                if indices.is_empty() {
                    indices = vec![0; rows.len()];
                }
                has_null |= page.read_indices(indices.get_mut(within.clone()).unwrap_or_default(), entries)?;
                // Each segment lists the strings of the dictionary, and they are counted once for each.
                match segments.last_mut() {
                    Some((earlier, Segment::Indices)) => earlier.end = within.end,
                    _ => segments.push((within.clone(), Segment::Indices)),
                }
            } else {
                segments.push((within.clone(), Segment::Values(read_values(page, within.len())?)));
            }
            self.keep_levels(within, rows.len());
        }
        let dictionary = if has_null { self.nullable_dictionary()? } else { Arc::clone(&self.dictionary) };
        if !indices.is_empty() && !segments.iter().any(|(_, segment)| matches!(segment, Segment::Values(_))) {
            return Ok(Block::from_indices(dictionary, indices));
        }
        join_segments(segments, &dictionary, &indices.into()).map(Block::from_array)
    }

    /// The rows of the last block that lack the struct around this field that has the definition level `level`.
    pub(super) fn struct_nulls(&self, level: u32) -> Option<NullBuffer> {
        let is_there = |row: usize| self.levels.get(row).is_some_and(|own| *own >= level);
        Some(NullBuffer::new(BooleanBuffer::collect_bool(self.levels.len(), is_there)))
            .filter(|own| own.null_count() > 0)
    }

    /// Notes the levels of what the page has just given to a block of so many `rows`.
    fn keep_levels(&mut self, within: Range<usize>, rows: usize) {
        if let CurrentPage::Open(page) = &self.page
            && !page.last_levels().is_empty()
        {
            self.levels.resize(rows, u32::from(self.max_level));
            self.levels.splice(within, page.last_levels().iter().copied());
        }
    }

    /// Reads the remaining headers. A wrong count in that of a skipped page has shifted all later rows, and only the sum shows it.
    pub(super) fn finish(&mut self) -> Result<()> {
        if self.rows.end == 0 { Ok(()) } else { self.seek_page(self.group_rows - 1) }
    }

    /// Goes on to the page that has the row.
    fn seek_page(&mut self, row: usize) -> Result<()> {
        while row >= self.rows.end {
            if matches!(std::mem::replace(&mut self.page, CurrentPage::None), CurrentPage::Compressed) {
                self.pages.skip_next_page()?;
            }
            // The reader panics at a header that has the fields of another type of page.
            let header = catch_unwind(AssertUnwindSafe(|| self.pages.peek_next_page()));
            let header = header.map_err(|_| damaged("has a page whose header cannot be read"))??;
            let header = header.ok_or_else(|| damaged("has fewer rows than its row group"))?;
            if header.is_dict {
                self.read_dictionary()?;
                continue;
            }
            let count = header.num_levels.or(header.num_rows).unwrap_or(0);
            if count > self.group_rows - self.rows.end {
                return Err(damaged("has more rows than its row group"));
            }
            (self.rows, self.page) = (self.rows.end..self.rows.end + count, CurrentPage::Compressed);
        }
        Ok(())
    }

    /// The decoder of the current page, from which the caller must read exactly these rows.
    fn seek_rows(&mut self, rows: Range<usize>) -> Result<&mut PageDecoder> {
        if matches!(self.page, CurrentPage::Compressed) {
            self.page = CurrentPage::Open(self.open_page()?);
        }
        let CurrentPage::Open(page) = &mut self.page else { return Err(damaged("lacks a page")) };
        if rows.start > self.rows.start {
            page.skip(rows.start - self.rows.start)?;
        }
        self.rows.start = rows.end;
        Ok(page)
    }

    fn read_dictionary(&mut self) -> Result<()> {
        match self.pages.get_next_page()? {
            Some(Page::DictionaryPage { buf, num_values, .. }) if self.rows.end == 0 => {
                self.dictionary = read_values(&mut self.plain(None, buf, num_values as usize)?, num_values as usize)?;
                Ok(())
            }
            _ => Err(damaged("has a dictionary that is not its first page")),
        }
    }

    fn nullable_dictionary(&mut self) -> Result<ArrayRef> {
        let entries = match self.nullable_dictionary.take() {
            Some(entries) => entries,
            None => concat(&[&self.dictionary, &new_null_array(&self.data_type, 1)])?,
        };
        Ok(Arc::clone(self.nullable_dictionary.insert(entries)))
    }

    fn open_page(&mut self) -> Result<PageDecoder> {
        let page = self.pages.get_next_page()?.filter(|page| page.num_values() as usize == self.rows.len());
        let page = page.ok_or_else(|| damaged("has other pages than its index"))?;
        let bytes = page.buffer();
        let levels = self.locate_levels(&page).filter(|levels| levels.end <= bytes.len());
        let levels = levels.ok_or_else(|| damaged("has a page whose levels cannot be read"))?;
        let values = bytes.slice(levels.end..);
        let levels = Buffer::from(bytes.slice(levels));
        let levels = match self.max_level {
            0 => None,
            max if self.is_field => Some(LevelDecoder::for_field(levels, max)),
            _ => Some(LevelDecoder::for_column(levels)),
        };
        match page.encoding() {
            Encoding::PLAIN => self.plain(levels, values, self.rows.len()),
            Encoding::PLAIN_DICTIONARY | Encoding::RLE_DICTIONARY => {
                Ok(PageDecoder::dictionary(levels, &values.into()))
            }
            Encoding::RLE if self.data_type == DataType::Boolean => Ok(PageDecoder::booleans(levels, &values.into())),
            other => Err(damaged(&format!("has a page in {other}, which the footer does not name"))),
        }
    }

    /// Where the definition levels are. The values follow them.
    fn locate_levels(&self, page: &Page) -> Option<Range<usize>> {
        match page {
            Page::DataPage { .. } if self.max_level == 0 => Some(0..0),
            Page::DataPage { buf, def_level_encoding: Encoding::RLE, .. } => {
                Some(size_of::<u32>()..size_of::<u32>() + u32::from_le_bytes(*buf.first_chunk()?) as usize)
            }
            Page::DataPageV2 { rep_levels_byte_len: start, def_levels_byte_len: length, .. } => {
                Some(*start as usize..*start as usize + *length as usize)
            }
            Page::DataPage { .. } | Page::DictionaryPage { .. } => None,
        }
    }

    fn plain(&self, levels: Option<LevelDecoder>, values: Bytes, rows: usize) -> Result<PageDecoder> {
        if let PhysicalType::Fixed(fixed) = self.physical {
            return Ok(PageDecoder::plain(levels, PlainDecoder::new(values.into(), fixed, self.data_type.clone())));
        }
        let nulls = levels.clone().map_or(Ok(None), |mut levels| levels.read(rows))?;
        let count = rows - nulls.map_or(0, |nulls| nulls.null_count());
        Ok(PageDecoder::decoded(levels, byte_arrays::decode(values, count, &self.data_type)?))
    }
}

fn read_values(page: &mut PageDecoder, count: usize) -> Result<ArrayRef> {
    let values = page.read_values(count)?;
    Ok(canonical_nans(&values).unwrap_or(values))
}

fn join_segments(
    segments: Vec<(Range<usize>, Segment)>,
    dictionary: &ArrayRef,
    indices: &UInt32Array,
) -> Result<ArrayRef> {
    let mut arrays = Vec::with_capacity(segments.len());
    for (rows, segment) in segments {
        arrays.push(match segment {
            Segment::Unwanted => new_null_array(dictionary.data_type(), rows.len()),
            Segment::Indices => take(dictionary, &indices.slice(rows.start, rows.len()), None)?,
            Segment::Values(values) => values,
        });
    }
    Ok(concat(&arrays.iter().map(AsRef::as_ref).collect::<Vec<&dyn Array>>())?)
}

fn damaged(problem: &str) -> DataFusionError {
    ParquetError::General(format!("a column {problem}")).into()
}
