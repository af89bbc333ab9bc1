//! Rows that wait beside their table until it is known what becomes of them. Edge.
//!
//! They lie below `<table>/_lake/`, where no reader of the table looks, in files like those of a table, and are removed
//! when nothing needs them any more. What a killed driver leaves there is an orphan like any data file of no commit.

use std::sync::Arc;
use std::{fmt, mem};

use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use datafusion::common::stats::Precision;
use datafusion::datasource::memory::MemorySourceConfig;
use datafusion::datasource::source::DataSourceExec;
use datafusion::logical_expr::{Expr, ident, lit};
use datafusion::prelude::{DataFrame, SessionContext};
use futures::TryStreamExt;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::log::stats;
use lake_engine_delta::schema::columns::Mapping;
use lake_engine_delta::{
    Columns, DeltaTableProvider, LiveFile, NewTable, WriteSpec, Written, plan_write, table_schema,
};
use lake_engine_stores::Stores;
use object_store::ObjectStoreExt;
use object_store::path::Path;
use url::Url;

use super::{Rows, Writer};

/// A file is closed when it has this size.
const FILE_BYTES: u64 = 256 << 20;
/// Any column may be a key, and a key's statistics say which files of the table it can be in.
const ALL_STATISTICS: (&str, &str) = ("delta.dataSkippingNumIndexedCols", "-1");

/// Rows in files that no log names.
pub struct Staged {
    stores: Arc<Stores>,
    location: Url,
    columns: Columns,
    files: Vec<LiveFile>,
    /// Of the files, to remove them.
    paths: Vec<String>,
}

impl fmt::Debug for Staged {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Staged({}, {} files)", self.location, self.files.len())
    }
}

impl Staged {
    /// Writes rows that this process has, beside the table at `table`.
    ///
    /// # Errors
    /// The store's class.
    pub async fn keep(session: &SessionContext, table: &Url, rows: RecordBatch) -> Result<Self> {
        let (location, schema) = (below(table, "staged")?, rows.schema());
        let (columns, spec) = layout("rows", &location, schema.clone())?;
        let context = session.task_ctx();
        let stores = Stores::of(&context)?;
        let source = MemorySourceConfig::try_new(&[vec![rows]], schema, None)?;
        let plan = plan_write(DataSourceExec::from_data_source(source), spec)?;
        let answers: Vec<RecordBatch> = plan.execute(0, context)?.try_collect().await?;
        Self::of(stores, location, columns, &Written::read(&answers)?)
    }

    /// Writes the rows as columns of `schema`.
    ///
    /// # Errors
    /// As [`Writer::write`].
    pub async fn write(writer: &Writer<'_>, schema: SchemaRef, rows: Rows<'_>) -> Result<(Self, Written)> {
        let location = below(writer.spec.location(), "staged")?;
        let (columns, spec) = layout(&writer.table, &location, schema)?;
        let stores = Stores::of(&writer.session.task_ctx())?;
        let written = writer.write_as(&spec, rows).await?;
        Ok((Self::of(stores, location, columns, &written)?, written))
    }

    fn of(stores: Arc<Stores>, location: Url, columns: Columns, written: &Written) -> Result<Self> {
        let files = written.adds.iter().map(LiveFile::of_add).collect::<Result<_>>()?;
        let paths = written.adds.iter().map(|add| add.path.clone()).collect();
        Ok(Self { stores, location, columns, files, paths })
    }

    /// With the rows of `other` too, which is beside the same table and has the same columns.
    pub fn and(mut self, mut other: Self) -> Self {
        self.files.append(&mut other.files);
        self.paths.append(&mut other.paths);
        self
    }

    /// Whether there are no rows.
    pub(super) fn is_empty(&self) -> bool {
        self.files.is_empty()
    }

    /// Size of the files.
    pub(super) fn bytes(&self) -> u64 {
        self.files.iter().map(|file| file.size).sum()
    }

    /// The rows, in a session of the run.
    ///
    /// # Errors
    /// As [`SessionContext::read_table`].
    pub(super) fn read(&self, session: &SessionContext) -> Result<DataFrame> {
        Ok(session.read_table(Arc::new(self.provider()))?)
    }

    /// The rows for queries that name them. They must not outlive this.
    pub fn provider(&self) -> DeltaTableProvider {
        let (stores, location) = (self.stores.clone(), self.location.clone());
        DeltaTableProvider::apart(stores, location, self.columns.clone(), self.files.clone())
    }

    /// A condition that all rows fulfil, by the least and the greatest value of each of these columns; `None` when they are
    /// not known.
    pub(super) fn range(&self, names: &[String]) -> Option<Expr> {
        let position = |name: &String| self.columns.list.iter().position(|column| column.name == *name);
        let positions: Vec<usize> = names.iter().filter_map(position).collect();
        let bounds = stats::estimate(&self.columns, &self.files.iter().collect::<Vec<_>>(), &positions);
        let bounds = bounds.column_statistics;
        let between = |(position, bounds): (&usize, &datafusion::common::ColumnStatistics)| {
            let known = |bound: &Precision<_>| bound.get_value().cloned();
            let (least, greatest) = (known(&bounds.min_value)?, known(&bounds.max_value)?);
            let column = ident(self.columns.list.get(*position)?.name.clone());
            let within = column.clone().between(lit(least), lit(greatest));
            Some(if bounds.null_count.get_value() == Some(&0) { within } else { within.or(column.is_null()) })
        };
        positions.iter().zip(&bounds).filter_map(between).reduce(Expr::and)
    }
}

/// A folder of our own below the table's.
///
/// # Errors
/// Never for the location of a table.
pub(super) fn below(table: &Url, folder: &str) -> Result<Url> {
    let location = format!("{table}/_lake/{folder}");
    Url::parse(&location).map_err(|error| EngineError::internal(format!("'{location}' is not a URL: {error}")))
}

/// How rows with these columns are written there.
///
/// # Errors
/// `invalid-job` for columns that a table cannot have.
pub(super) fn layout(name: &str, location: &Url, schema: SchemaRef) -> Result<(Columns, WriteSpec)> {
    let columns = Columns::new(table_schema(&schema)?.as_ref(), &[], Mapping::None)?;
    let properties = [ALL_STATISTICS].map(|(key, value)| (key.to_owned(), value.to_owned())).into();
    let like = NewTable { name: name.to_owned(), schema, partition_by: Vec::new(), properties };
    Ok((columns, WriteSpec::create(location, &like, FILE_BYTES)?))
}

impl Drop for Staged {
    fn drop(&mut self) {
        let paths = mem::take(&mut self.paths);
        let Ok(store) = self.stores.rooted(&self.location) else { return };
        if paths.is_empty() {
            return;
        }
        // A dropped query cannot wait.
        self.stores.clean_up(async move {
            for path in paths {
                let Ok(path) = Path::parse(&path) else { continue };
                if let Err(error) = store.delete(&path).await {
                    tracing::debug!(%path, "staged rows could not be removed: {error}");
                }
            }
        });
    }
}
