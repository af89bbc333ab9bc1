//! The rows that a table had before its changes are read: each of them as inserted at one moment. Edge: as the scan below it.

use std::sync::Arc;

use arrow::datatypes::{DataType, SchemaRef};
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, TableType};
use datafusion::physical_expr::PhysicalExpr;
use datafusion::physical_expr::expressions::{Column, Literal};
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::projection::ProjectionExec;
use lake_job::change;
use lake_macros::async_impl;
use lake_pg_values::binary::EPOCH_MICROS;

use super::rows::Clock;
use crate::PostgresProvider;

/// A relation under a snapshot, with the columns of [`lake_job::change`].
#[derive(Debug)]
pub(super) struct CopyProvider {
    rows: PostgresProvider,
    schema: SchemaRef,
    clock: Clock,
}

impl CopyProvider {
    /// `schema` has columns of `rows`, and those about changes.
    pub(super) fn new(rows: PostgresProvider, schema: SchemaRef, clock: Clock) -> Self {
        Self { rows, schema, clock }
    }

    /// What a column about changes has in every row.
    fn value(&self, name: &str, kind: &DataType) -> Result<ScalarValue> {
        Ok(match name {
            change::OP => ScalarValue::Utf8(Some("insert".to_owned())),
            change::SEQUENCE => ScalarValue::Int64(Some(self.clock.sequence)),
            change::CHANGED_AT => {
                let moment = self.clock.changed_us.saturating_add(EPOCH_MICROS);
                ScalarValue::TimestampMicrosecond(Some(moment), Some("UTC".into()))
            }
            _ => ScalarValue::try_from(kind)?,
        })
    }
}

#[async_impl]
impl TableProvider for CopyProvider {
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
        let all: Vec<usize> = (0..self.schema.fields().len()).collect();
        let wanted = projection.unwrap_or(&all).iter().filter_map(|index| self.schema.fields().get(*index));
        let wanted: Vec<_> = wanted.cloned().collect();
        let is_about_changes = |name: &str| change::COLUMNS.contains(&name);
        let given = self.rows.schema();
        let own = wanted.iter().filter(|field| !is_about_changes(field.name()));
        let own = own.map(|field| given.index_of(field.name())).collect::<Result<Vec<usize>, _>>()?;
        let rows = self.rows.scan(session, Some(&own), &[], None).await?;
        let given = rows.schema();
        let mut columns: Vec<(Arc<dyn PhysicalExpr>, String)> = Vec::with_capacity(wanted.len());
        for field in wanted {
            let column: Arc<dyn PhysicalExpr> = if is_about_changes(field.name()) {
                Arc::new(Literal::new(self.value(field.name(), field.data_type())?))
            } else {
                Arc::new(Column::new_with_schema(field.name(), &given)?)
            };
            columns.push((column, field.name().clone()));
        }
        Ok(Arc::new(ProjectionExec::try_new(columns, rows)?))
    }
}
