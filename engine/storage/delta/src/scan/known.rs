//! A data file of which something was read before: the names of its chunks in the cache, and what its footer says of them.
//! Pure.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;
use std::sync::Arc;

use arrow::buffer::BooleanBuffer;
use arrow::datatypes::{DataType, SchemaRef};
use datafusion::datasource::listing::PartitionedFile;
use datafusion::datasource::physical_plan::parquet::{ParquetAccessPlan, RowGroupAccess};
use lake_engine_base::column_cache::Key;
use lake_engine_parquet::pruning::selected_rows;
use object_store::ObjectMeta;
use parquet::basic::ConvertedType;
use parquet::file::metadata::{ColumnChunkMetaData, ParquetMetaData};
use parquet::file::statistics::Statistics;

use super::conditions::Ranges;

/// The number under which reads are noted of the file that the log describes by `meta`.
pub(super) fn number(meta: &ObjectMeta) -> u64 {
    let mut hasher = DefaultHasher::new();
    (&meta.location, meta.size, meta.last_modified).hash(&mut hasher);
    hasher.finish()
}

/// The row groups of a piece that have rows.
pub(super) fn groups_to_read(file: &PartitionedFile, footer: &ParquetMetaData) -> Vec<usize> {
    let is_read = |group: &usize| footer.row_group(*group).num_rows() > 0 && access(file, *group).should_scan();
    (0..footer.num_row_groups()).filter(is_read).collect()
}

/// A piece with these row groups alone, of the `total` that its file has. Deleted rows stay out.
pub(super) fn with_groups(file: &PartitionedFile, total: usize, groups: &[usize]) -> PartitionedFile {
    let mut plan = ParquetAccessPlan::new_none(total);
    for group in groups {
        plan.set(*group, access(file, *group).clone());
    }
    file.clone().with_extension(plan)
}

fn access(file: &PartitionedFile, group: usize) -> &RowGroupAccess {
    static SCAN: RowGroupAccess = RowGroupAccess::Scan;
    file.extension::<ParquetAccessPlan>().and_then(|plan| plan.inner().get(group)).unwrap_or(&SCAN)
}

/// A piece with its footer. Columns are named by their places among those that the scan reads of files.
pub(super) struct Known {
    pub(super) file: PartitionedFile,
    pub(super) number: u64,
    pub(super) footer: Arc<ParquetMetaData>,
    columns: SchemaRef,
    /// For each column: its place in the row groups of this file, which may lack it.
    leaves: Vec<Option<usize>>,
    /// For each column: [`Key::column`].
    names: Vec<Arc<str>>,
}

impl Known {
    /// `version` names all that the values depend on, but the column.
    pub(super) fn new(file: PartitionedFile, footer: Arc<ParquetMetaData>, columns: SchemaRef, version: &str) -> Self {
        let in_file = footer.file_metadata().schema_descr().columns();
        let (mut leaves, mut names) = (Vec::new(), Vec::new());
        for field in columns.fields() {
            leaves.push(in_file.iter().position(|leaf| leaf.path().parts() == std::slice::from_ref(field.name())));
            names.push(Arc::from(format!("{version} {:?} {:?}", field.name(), field.data_type())));
        }
        Self { number: number(&file.object_meta), file, footer, columns, leaves, names }
    }

    /// The row groups of the piece that have rows.
    pub(super) fn groups(&self) -> Vec<usize> {
        groups_to_read(&self.file, &self.footer)
    }

    /// Deleted ones included.
    pub(super) fn rows(&self, group: usize) -> usize {
        let group = self.footer.row_groups().get(group);
        group.and_then(|group| usize::try_from(group.num_rows()).ok()).unwrap_or(0)
    }

    /// One for each column.
    pub(super) fn keys(&self, group: usize) -> Vec<Key> {
        self.names.iter().map(|name| Key { file: self.number, group, column: name.clone() }).collect()
    }

    /// Where the chunk is in the file.
    pub(super) fn part(&self, group: usize, place: usize) -> Range<u64> {
        let Some(chunk) = self.chunk(group, place) else { return 0..0 };
        let start = chunk.dictionary_page_offset().unwrap_or_else(|| chunk.data_page_offset());
        let start = u64::try_from(start).unwrap_or(0);
        start..start.saturating_add(u64::try_from(chunk.compressed_size()).unwrap_or(0))
    }

    /// A guess at the memory that the chunk takes in the cache.
    pub(super) fn bytes(&self, group: usize, place: usize) -> usize {
        let encoded = self.chunk(group, place).and_then(|chunk| usize::try_from(chunk.uncompressed_size()).ok());
        encoded.unwrap_or(0).max(self.rows(group))
    }

    /// False only when the statistics of integers or dates show that no row is within the ranges.
    pub(super) fn may_hold(&self, group: usize, ranges: &Ranges) -> bool {
        ranges.iter().all(|(place, (least, most))| {
            self.bounds(group, *place).is_none_or(|(min, max)| i128::from(min) <= *most && i128::from(max) >= *least)
        })
    }

    /// A bit for each row that is not deleted; `None` when none is.
    pub(super) fn live(&self, group: usize) -> Option<BooleanBuffer> {
        selected_rows(access(&self.file, group), self.rows(group))
    }

    /// The piece with these row groups alone.
    pub(super) fn only(&self, groups: &[usize]) -> PartitionedFile {
        with_groups(&self.file, self.footer.num_row_groups(), groups)
    }

    /// One row group with its deleted rows, which another version of the table may want.
    pub(super) fn whole(&self, group: usize) -> PartitionedFile {
        let mut access = ParquetAccessPlan::new_none(self.footer.num_row_groups());
        access.scan(group);
        self.file.clone().with_extension(access)
    }

    fn chunk(&self, group: usize, place: usize) -> Option<&ColumnChunkMetaData> {
        self.footer.row_groups().get(group)?.columns().get((*self.leaves.get(place)?)?)
    }

    /// Only where the file stores the very numbers that the scan gives.
    fn bounds(&self, group: usize, place: usize) -> Option<(i64, i64)> {
        let chunk = self.chunk(group, place)?;
        let stored = chunk.column_descr();
        let is_alike = match (self.columns.fields().get(place)?.data_type(), stored.converted_type()) {
            (DataType::Int32 | DataType::Int64, ConvertedType::NONE) => stored.logical_type_ref().is_none(),
            (DataType::Int32 | DataType::Int64, ConvertedType::INT_32 | ConvertedType::INT_64) => true,
            (DataType::Date32, ConvertedType::DATE) => true,
            _ => false,
        };
        match chunk.statistics().filter(|_| is_alike)? {
            Statistics::Int32(values) => Some((i64::from(*values.min_opt()?), i64::from(*values.max_opt()?))),
            Statistics::Int64(values) => Some((*values.min_opt()?, *values.max_opt()?)),
            _ => None,
        }
    }
}
