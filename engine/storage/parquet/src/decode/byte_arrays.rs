//! Strings and binary values in the encoding `PLAIN`, by the reader of `parquet`. Pure.
//!
//! That reader checks a whole page for UTF-8 at once, and its views point into the page. Safe code would have to copy the values
//! or check each. Its decoder is private, so it gets a file of one page.

use std::sync::Arc;

use arrow::array::{ArrayRef, new_empty_array};
use arrow::datatypes::{DataType, Field, Schema};
use bytes::Bytes;
use parquet::arrow::arrow_reader::{ParquetRecordBatchReader, RowGroups};
use parquet::arrow::{ArrowSchemaConverter, ProjectionMask, parquet_to_arrow_field_levels};
use parquet::basic::Encoding;
use parquet::column::page::{Page, PageIterator, PageMetadata, PageReader};
use parquet::errors::{ParquetError, Result};
use parquet::file::metadata::{FileMetaData, ParquetMetaData, RowGroupMetaData};

/// The first `count` values in `bytes`. NULL is not among them.
pub(super) fn decode(bytes: Bytes, count: usize, data_type: &DataType) -> Result<ArrayRef> {
    let truncated = || ParquetError::EOF("a page ends before its last value".to_owned());
    if count == 0 {
        return Ok(new_empty_array(data_type));
    }
    // The reader allocates all views before it reads one.
    if count > bytes.len() / size_of::<u32>() {
        return Err(truncated());
    }
    let schema = Schema::new(vec![Field::new("value", data_type.clone(), false)]);
    let descriptor = Arc::new(ArrowSchemaConverter::new().convert(&schema)?);
    let levels = parquet_to_arrow_field_levels(&descriptor, ProjectionMask::all(), Some(schema.fields()))?;
    let page = Page::DataPage {
        buf: bytes,
        num_values: count.try_into()?,
        encoding: Encoding::PLAIN,
        def_level_encoding: Encoding::RLE,
        rep_level_encoding: Encoding::RLE,
        statistics: None,
    };
    let footer = ParquetMetaData::new(FileMetaData::new(1, 0, None, None, descriptor, None), Vec::new());
    let mut reader =
        ParquetRecordBatchReader::try_new_with_row_groups(&levels, &PageFile { footer, page }, count, None)?;
    let batch = reader.next().transpose().map_err(|error| ParquetError::General(error.to_string()))?;
    Ok(Arc::clone(batch.ok_or_else(truncated)?.column(0)))
}

struct PageFile {
    footer: ParquetMetaData,
    page: Page,
}

impl RowGroups for PageFile {
    fn num_rows(&self) -> usize {
        self.page.num_values() as usize
    }

    fn column_chunks(&self, _: usize) -> Result<Box<dyn PageIterator>> {
        let pages: Box<dyn PageReader> = Box::new(Once(Some(self.page.clone())));
        Ok(Box::new(Once(Some(pages))))
    }

    fn row_groups(&self) -> Box<dyn Iterator<Item = &RowGroupMetaData> + '_> {
        Box::new(self.footer.row_groups().iter())
    }

    fn metadata(&self) -> &ParquetMetaData {
        &self.footer
    }
}

struct Once<T>(Option<T>);

impl<T> Iterator for Once<T> {
    type Item = Result<T>;

    fn next(&mut self) -> Option<Result<T>> {
        self.0.take().map(Ok)
    }
}

impl PageIterator for Once<Box<dyn PageReader>> {}

impl PageReader for Once<Page> {
    fn get_next_page(&mut self) -> Result<Option<Page>> {
        Ok(self.0.take())
    }

    fn peek_next_page(&mut self) -> Result<Option<PageMetadata>> {
        let count = self.0.as_ref().map(|page| page.num_values() as usize);
        Ok(count.map(|_| PageMetadata { num_rows: count, num_levels: count, is_dict: false }))
    }

    fn skip_next_page(&mut self) -> Result<()> {
        self.0 = None;
        Ok(())
    }
}
