//! Rows that are written again, with the ids that they keep in a table with row tracking. Edge: as the scan below it.
//!
//! The id of a row is in a column of its file, or else it counts from the file's base id. Source: "Row Tracking" in the Delta
//! protocol.

use std::sync::Arc;

use arrow::datatypes::{DataType, Field, FieldRef, Schema, SchemaRef};
use datafusion::catalog::{Session, TableProvider};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, TableType, ident, when};
use datafusion::physical_plan::ExecutionPlan;
use lake_macros::async_impl;

use super::changes::scan_computed;
use super::provider::{DeltaTableProvider, FILE, ROW_NUMBER};
use crate::log::files::LiveFile;
use crate::snapshot::table::Snapshot;

const BASE_ROW_ID: &str = "_lake_base_row_id";
const DEFAULT_VERSION: &str = "_lake_default_row_commit_version";

/// The rows of `files` as [`crate::WriteSpec::keeping_row_ids`] takes them.
///
/// # Errors
/// `invalid-job` when the table has a column with a name of ours.
pub fn rows_to_copy(table: &Snapshot, files: Vec<LiveFile>) -> lake_engine_base::Result<Arc<dyn TableProvider>> {
    match table.row_id_columns() {
        Some(names) => Ok(Arc::new(RowIdProvider::new(table, files.iter().enumerate(), names, &[])?)),
        None => Ok(Arc::new(DeltaTableProvider::over(table.clone(), files))),
    }
}

/// As [`rows_to_copy`], with the further columns of [`DeltaTableProvider::numbered`].
///
/// # Errors
/// As [`rows_to_copy`].
pub fn numbered_rows_to_copy<'a>(
    table: &Snapshot,
    files: impl IntoIterator<Item = (usize, &'a LiveFile)>,
) -> lake_engine_base::Result<Arc<dyn TableProvider>> {
    match table.row_id_columns() {
        Some(names) => Ok(Arc::new(RowIdProvider::new(table, files, names, &[FILE, ROW_NUMBER])?)),
        None => Ok(Arc::new(DeltaTableProvider::numbered(table, files)?)),
    }
}

#[derive(Debug)]
struct RowIdProvider {
    rows: DeltaTableProvider,
    schema: SchemaRef,
    /// What each column is made of.
    values: Vec<Expr>,
}

impl RowIdProvider {
    fn new<'a>(
        table: &Snapshot,
        files: impl IntoIterator<Item = (usize, &'a LiveFile)>,
        [id, version]: [&str; 2],
        further: &[&str],
    ) -> Result<Self> {
        let with_defaults = |(number, file): (usize, &LiveFile)| {
            let mut file = file.clone();
            let defaults = [(BASE_ROW_ID, file.base_row_id), (DEFAULT_VERSION, file.row_version)];
            file.partition_values
                .extend(defaults.map(|(name, value)| (name.to_owned(), value.map(|value| value.to_string()))));
            (number, file)
        };
        let files: Vec<(usize, LiveFile)> = files.into_iter().map(with_defaults).collect();
        let long = |name: &str| Field::new(name, DataType::Int64, true);
        let partitions = [Field::new(FILE, DataType::Int32, true), long(BASE_ROW_ID), long(DEFAULT_VERSION)];
        let columns = table.columns_with(&partitions, &[long(id), long(version), long(ROW_NUMBER)])?;
        let rows = DeltaTableProvider::numbered(table, files.iter().map(|(number, file)| (*number, file)))?
            .with_columns(columns);

        let mut fields = table.scan_schema().fields().to_vec();
        let mut values: Vec<Expr> = fields.iter().map(|field| ident(field.name())).collect();
        for (name, default) in [(id, ident(BASE_ROW_ID) + ident(ROW_NUMBER)), (version, ident(DEFAULT_VERSION))] {
            fields.push(Arc::new(long(name)));
            values.push(when(ident(name).is_not_null(), ident(name)).otherwise(default)?);
        }
        for name in further {
            fields.push(Arc::new(rows.schema().field_with_name(name)?.clone()));
            values.push(ident(*name));
        }
        Ok(Self { rows, schema: Arc::new(Schema::new(fields)), values })
    }
}

#[async_impl]
impl TableProvider for RowIdProvider {
    fn schema(&self) -> SchemaRef {
        self.schema.clone()
    }

    fn table_type(&self) -> TableType {
        TableType::Base
    }

    async fn scan(
        &self,
        session: &dyn Session,
        projection: Option<&Vec<usize>>,
        _filters: &[Expr],
        _limit: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let columns: Vec<(&FieldRef, &Expr)> = self.schema.fields().iter().zip(&self.values).collect();
        scan_computed(&self.rows, session, &columns, projection).await
    }
}
