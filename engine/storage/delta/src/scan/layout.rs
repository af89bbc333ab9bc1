//! What all pieces of a scan share: schemas, projection and the way from SQL's columns to a file's. Pure; travels
//! inside the plan node.

use std::sync::Arc;

use arrow::array::{RecordBatch, RecordBatchOptions};
use arrow::datatypes::{DataType, Field, FieldRef, Schema, SchemaRef};
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::Column;
use lake_engine_base::EngineError;
use lake_engine_base::nested::contains_type;
use lake_engine_base::variant::variant_type;
use lake_engine_parquet::decode::is_decodable;
use serde::{Deserialize, Serialize};
use url::Url;

use crate::schema::columns::{Columns, Mapping, TableColumn};
use crate::schema::fit::fit;
use crate::schema::rename::retype;

/// Schemas and projection of one scan.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Layout {
    /// Root of the table.
    pub(super) location: Url,
    /// Columns of the data files: physical names, scan types, all nullable.
    pub(super) file: SchemaRef,
    /// As `file`, with only the fields of structs that are read, when these are not all. The scan gives NULL for the others.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) narrowed: Option<SchemaRef>,
    /// Partition columns: physical names, scan types.
    pub(super) partitions: Vec<FieldRef>,
    /// How columns are found in files.
    pub(super) mapping: Mapping,
    /// The columns wanted, as indices into `file` followed by `partitions`.
    pub(super) projection: Vec<usize>,
    /// What the scan gives: table names, scan types.
    pub(super) output: SchemaRef,
    /// The column that is no file's but the number of each row in its file, when it is wanted. It stands after `partitions`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) row_number: Option<String>,
}

impl Layout {
    /// The scan of `projection`, indices into the table's schema. The column `row_number` gets the number of each row in its
    /// file.
    pub(super) fn new(
        location: &Url,
        columns: &Columns,
        projection: &[usize],
        row_number: Option<&str>,
    ) -> Result<Self> {
        let is_number = |column: &TableColumn| row_number == Some(column.name.as_str());
        let in_files = columns.list.iter().filter(|column| !column.is_partition && !is_number(column)).count();
        let (mut file, mut partitions) = (Vec::new(), Vec::new());
        let mut places = Vec::with_capacity(columns.list.len());
        for (index, column) in columns.list.iter().enumerate() {
            if is_number(column) {
                places.push(columns.list.len() - 1);
                continue;
            }
            let physical = columns.physical.field(index);
            let scan = columns.scan.field(index).data_type();
            // Only text and bytes differ between the two, and those are never nested.
            let kind = if scan.is_nested() { physical.data_type() } else { scan };
            let field = Field::new(physical.name(), kind.clone(), true).with_metadata(physical.metadata().clone());
            if column.is_partition {
                places.push(in_files + partitions.len());
                partitions.push(Arc::new(field));
            } else {
                places.push(file.len());
                file.push(Arc::new(field));
            }
        }
        let source = projection.iter().map(|index| places.get(*index).copied().ok_or_else(|| no_column(*index)));
        let source = source.collect::<Result<Vec<_>>>()?;
        let output = Arc::new(columns.scan.project(projection)?);
        let row_number = row_number.filter(|name| output.field_with_name(name).is_ok()).map(str::to_owned);
        Ok(Self {
            location: location.clone(),
            file: Arc::new(Schema::new(file)),
            narrowed: None,
            partitions,
            mapping: columns.mapping,
            projection: source,
            output,
            row_number,
        })
    }

    /// The scan of the columns at these positions of the output.
    pub(super) fn project(&self, positions: &[usize]) -> Result<Self> {
        let output = Arc::new(self.output.project(positions)?);
        let projection = positions.iter().filter_map(|position| self.projection.get(*position).copied()).collect();
        Ok(Self { projection, output, ..self.clone() })
    }

    /// `predicate` over the table's scan schema, turned to physical names and positions; `None` when it uses what
    /// files cannot be asked for.
    pub(super) fn to_source(
        &self,
        predicate: &Arc<dyn PhysicalExpr>,
        columns: &Columns,
    ) -> Result<Option<Arc<dyn PhysicalExpr>>> {
        self.renamed(predicate, &|name| Some(columns.find(name)?.physical.clone()))
    }

    /// As [`Self::to_source`], for a predicate over the scan's output.
    pub(super) fn output_to_source(&self, predicate: &Arc<dyn PhysicalExpr>) -> Result<Option<Arc<dyn PhysicalExpr>>> {
        let physical = |name: &str| {
            let index = self.output.index_of(name).ok()?;
            self.field(*self.projection.get(index)?).map(|field| field.name().clone())
        };
        self.renamed(predicate, &physical)
    }

    fn renamed(
        &self,
        predicate: &Arc<dyn PhysicalExpr>,
        physical: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Option<Arc<dyn PhysicalExpr>>> {
        let mut known = true;
        let transformed = predicate.clone().transform(|node| {
            let Some(column) = node.downcast_ref::<Column>() else { return Ok(Transformed::no(node)) };
            let found = physical(column.name()).and_then(|name| self.position(&name).map(|index| (name, index)));
            match found {
                Some((name, index)) => {
                    Ok(Transformed::yes(Arc::new(Column::new(&name, index)) as Arc<dyn PhysicalExpr>))
                }
                None => {
                    known = false;
                    Ok(Transformed::no(node))
                }
            }
        })?;
        Ok(known.then_some(transformed.data))
    }

    /// Position of a physical column among file columns and partition columns, for predicates. Nested columns of mapped
    /// tables have none: their children are named differently in files. Nor have floating point numbers: the statistics of
    /// Parquet files leave out NaN, which is the largest one.
    fn position(&self, physical: &str) -> Option<usize> {
        let index = (0..self.file.fields().len() + self.partitions.len())
            .find(|index| self.field(*index).is_some_and(|field| field.name() == physical))?;
        let kind = self.field(index)?.data_type();
        let is_named_alike = !kind.is_nested() || self.mapping == Mapping::None;
        (is_named_alike && !kind.is_floating()).then_some(index)
    }

    fn field(&self, index: usize) -> Option<&FieldRef> {
        let files = self.file.fields();
        files.get(index).or_else(|| self.partitions.get(index.checked_sub(files.len())?))
    }

    /// The column of the files that stands at this position of the output.
    pub(super) fn stored_field(&self, position: usize) -> Option<&FieldRef> {
        self.file.fields().get(*self.projection.get(position)?)
    }

    /// Whether its rows can be made of blocks: it reads columns of files, by name, and our decoder knows their types.
    pub(super) fn has_blocks(&self) -> bool {
        let is_known = |kind: &DataType| is_decodable(kind) && !contains_type(kind, &|part| *part == variant_type());
        let mut read = self.projection.iter().filter_map(|index| self.read_schema().fields().get(*index)).peekable();
        let are_known = read.peek().is_some() && read.all(|field| is_known(field.data_type()));
        are_known && self.row_number.is_none() && self.mapping != Mapping::Id
    }

    /// The columns of the data files, with only the fields that are read.
    pub(super) fn read_schema(&self) -> &SchemaRef {
        self.narrowed.as_ref().unwrap_or(&self.file)
    }

    /// File columns and partition columns in one schema: what predicates are over.
    pub(super) fn source_schema(&self) -> Schema {
        Schema::new(self.file.fields().iter().chain(&self.partitions).cloned().collect::<Vec<_>>())
    }

    /// The fields that are read of the structs that are not read whole, by their physical names.
    pub(super) fn narrowed_fields(&self) -> Option<Vec<String>> {
        let mut paths = Vec::new();
        for (read, whole) in self.narrowed.as_ref()?.fields().iter().zip(self.file.fields()) {
            if read != whole {
                add_paths(read.name().clone(), read.data_type(), &mut paths);
            }
        }
        Some(paths)
    }

    /// A batch as it is read, under physical names, as a batch of the output schema.
    pub(super) fn rename(&self, batch: &RecordBatch) -> Result<RecordBatch> {
        let mut columns = Vec::with_capacity(batch.num_columns());
        for ((column, field), source) in batch.columns().iter().zip(self.output.fields()).zip(&self.projection) {
            let whole = match self.file.fields().get(*source).filter(|_| self.narrowed.is_some()) {
                Some(stored) => fit(column, stored.data_type(), field.name())?,
                None => column.clone(),
            };
            columns.push(retype(&whole, field.data_type())?);
        }
        let options = RecordBatchOptions::new().with_row_count(Some(batch.num_rows()));
        Ok(RecordBatch::try_new_with_options(self.output.clone(), columns, &options)?)
    }
}

fn add_paths(path: String, kind: &DataType, paths: &mut Vec<String>) {
    let DataType::Struct(fields) = kind else { return paths.push(path) };
    for field in fields {
        add_paths(format!("{path}.{}", field.name()), field.data_type(), paths);
    }
}

fn no_column(index: usize) -> datafusion::error::DataFusionError {
    EngineError::internal(format!("projection names column {index}, which the table does not have")).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn projections_and_predicates_find_partition_columns_behind_file_columns() {
        let schema = Schema::new(vec![
            Field::new("p", DataType::Int32, true),
            Field::new("a", DataType::Utf8, true),
            Field::new("b", DataType::Int64, false),
        ]);
        let columns = Columns::new(&schema, &["p".to_owned()], Mapping::None).unwrap();
        let location = Url::parse("file:///t").unwrap();
        let layout = Layout::new(&location, &columns, &[2, 0], None).unwrap();
        assert_eq!(layout.projection, [1, 2]);
        assert_eq!(layout.output.field(1).name(), "p");
        let over_output: Arc<dyn PhysicalExpr> = Arc::new(Column::new("p", 1));
        let source = layout.output_to_source(&over_output).unwrap().unwrap();
        assert_eq!(source.downcast_ref::<Column>().unwrap().index(), 2);
        let unknown: Arc<dyn PhysicalExpr> = Arc::new(Column::new("a", 0));
        assert!(layout.output_to_source(&unknown).unwrap().is_none());
        assert!(layout.to_source(&unknown, &columns).unwrap().is_some());

        // A column of row numbers is behind both, and no file can be asked for it.
        let numbered = Layout::new(&location, &columns, &[2, 0], Some("b")).unwrap();
        assert_eq!((numbered.projection.as_slice(), numbered.row_number.as_deref()), (&[2, 1][..], Some("b")));
        let number: Arc<dyn PhysicalExpr> = Arc::new(Column::new("b", 0));
        assert!(numbered.output_to_source(&number).unwrap().is_none());
        assert!(numbered.to_source(&number, &columns).unwrap().is_none());
        assert_eq!(Layout::new(&location, &columns, &[0], Some("b")).unwrap().row_number, None);
    }
}
