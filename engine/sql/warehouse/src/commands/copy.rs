//! Rows that a client streams into a table, as `COPY … FROM STDIN` does. They are the source of one INSERT. Edge.

use std::fmt;
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::{FieldRef, Schema, SchemaRef};
use datafusion::catalog::streaming::StreamingTable;
use datafusion::common::TableReference;
use datafusion::error::DataFusionError;
use datafusion::execution::TaskContext;
use datafusion::physical_plan::SendableRecordBatchStream;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use datafusion::physical_plan::streaming::PartitionStream;
use datafusion::prelude::SessionContext;
use futures::stream::{self, BoxStream};
use futures::{StreamExt as _, TryStreamExt as _};
use lake_engine_base::{EngineError, Result};
use lake_engine_tables::catalog::Right;
use lake_engine_tables::schema_merge::find;
use lake_job::TableName;
use lake_proto::ErrorClass;
use parking_lot::Mutex;

use crate::Answer;
use crate::planner::target;
use crate::session::Session;
use crate::statement::bound::PUBLIC;
use crate::statement::column_types::table_fields;

/// The columns of a table that a client is about to fill.
#[derive(Debug, Clone)]
pub struct CopyTarget {
    name: TableName,
    /// In the client's order.
    pub columns: SchemaRef,
    /// As [`Session::fits_transaction`].
    pub fits_transaction: bool,
}

impl Session {
    /// Finds the table and the `columns` of it; all of them when none are named. It is in the first schema of `path` that has it,
    /// unless `schema` is given.
    ///
    /// # Errors
    /// `not-found` without such a table, `denied` when the user may not insert into it, `invalid-job` for a view or a wrong column.
    pub async fn copy_target(
        &self,
        schema: Option<String>,
        table: &str,
        columns: &[String],
        path: &[String],
    ) -> Result<CopyTarget> {
        let sight = self.sight().await?;
        let schema = match schema {
            Some(schema) => schema,
            None => self.find_schema(table, Some((&sight, path))).await?.unwrap_or_else(|| self.schema()),
        };
        let name = TableName { schema: if schema == PUBLIC { String::new() } else { schema }, table: table.to_owned() };
        let table = target::open(&self.warehouse, &sight, &name).await?;
        let is_temporary = sight.temporary_at(&table).is_some();
        if !is_temporary {
            self.warehouse.tables.check_right(&sight.objects.grants, &self.user(), Right::Insert, &name)?;
        }
        let (all, fits_transaction) = (Schema::new(table_fields(&table)), is_temporary || self.can_change(&table));
        let columns = if columns.is_empty() { all.fields().to_vec() } else { select(&all, columns, &name)? };
        Ok(CopyTarget { name, columns: Arc::new(Schema::new(columns)), fits_transaction })
    }

    /// Adds the rows in one commit, or to the transaction; their number. `text` is what the journal shows.
    ///
    /// # Errors
    /// Those of the rows, and of an INSERT. Nothing is added then.
    pub async fn copy_into(
        &self,
        target: &CopyTarget,
        rows: BoxStream<'static, Result<RecordBatch>>,
        text: &str,
    ) -> Result<u64> {
        let source = Source::register(&self.context, target.columns.clone(), rows)?;
        let columns: Vec<String> = target.columns.fields().iter().map(|field| quoted(field.name())).collect();
        let schema = if target.name.schema.is_empty() { PUBLIC } else { &target.name.schema };
        let (schema, table, columns) = (quoted(schema), quoted(&target.name.table), columns.join(", "));
        let insert = format!("INSERT INTO {schema}.{table} ({columns}) SELECT * FROM {}", source.name);
        let prepared = Box::pin(self.prepare(&insert)).await?.with_text(text);
        match Box::pin(self.run(&prepared, Vec::new())).await? {
            Answer::Done { rows, .. } => Ok(rows.unwrap_or_default()),
            Answer::Rows(_) => Err(EngineError::internal("an INSERT has given rows")),
        }
    }
}

fn select(all: &Schema, names: &[String], table: &TableName) -> Result<Vec<FieldRef>> {
    let mut fields: Vec<FieldRef> = Vec::with_capacity(names.len());
    for name in names {
        let problem = match find(all.fields(), name) {
            Some(field) if fields.contains(field) => format!("column '{name}' is named twice [42701]"),
            Some(field) => {
                fields.push(field.clone());
                continue;
            }
            None => format!("there is no column '{name}' in table {table}"),
        };
        return Err(EngineError::invalid("write-columns", problem));
    }
    Ok(fields)
}

fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// The rows as a table of the session, until this is dropped.
struct Source<'a> {
    context: &'a SessionContext,
    name: TableReference,
}

impl<'a> Source<'a> {
    fn register(
        context: &'a SessionContext,
        columns: SchemaRef,
        rows: BoxStream<'static, Result<RecordBatch>>,
    ) -> Result<Self> {
        // A cancelled copy may still have its table when the next one begins.
        let name = TableReference::partial(PUBLIC, format!("copied_{}", uuid::Uuid::new_v4().simple()));
        let rows: Arc<dyn PartitionStream> = Arc::new(Rows { columns: columns.clone(), rows: Mutex::new(Some(rows)) });
        context.register_table(name.clone(), Arc::new(StreamingTable::try_new(columns, vec![rows])?))?;
        Ok(Self { context, name })
    }
}

impl Drop for Source<'_> {
    fn drop(&mut self) {
        drop(self.context.deregister_table(self.name.clone()));
    }
}

/// They can be read once, so the INSERT cannot be repeated after a conflict.
struct Rows {
    columns: SchemaRef,
    rows: Mutex<Option<BoxStream<'static, Result<RecordBatch>>>>,
}

impl fmt::Debug for Rows {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Rows")
    }
}

impl PartitionStream for Rows {
    fn schema(&self) -> &SchemaRef {
        &self.columns
    }

    fn execute(&self, _context: Arc<TaskContext>) -> SendableRecordBatchStream {
        let rows = self.rows.lock().take().unwrap_or_else(|| {
            let message = "the table was altered while its rows came: send them again";
            stream::iter([Err(EngineError::new(ErrorClass::Conflict, "serialization", message))]).boxed()
        });
        Box::pin(RecordBatchStreamAdapter::new(self.columns.clone(), rows.map_err(DataFusionError::from)))
    }
}
