//! Hides shared rows behind a scan, so that no reader's conditions or choice of columns change them. Pure.

use std::fmt;
use std::sync::Arc;

use arrow::datatypes::{Field, Schema, SchemaRef};
use datafusion::catalog::{Session, TableProvider};
use datafusion::common::tree_node::{Transformed, TreeNodeRecursion};
use datafusion::datasource::provider_as_source;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, Projection, TableType};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::Column;
use datafusion::physical_plan::ExecutionPlan;
use datafusion::physical_plan::projection::ProjectionExec;
use datafusion::prelude::SessionContext;
use lake_engine_unnest::shared_rows::{SharedId, as_shared};
use lake_macros::async_impl;

use super::{columns, physical_plan};
use crate::shared_rows::SharedRowsExec;

/// `None` for a plan without shared rows.
pub(super) fn with_scans(session: &SessionContext, plan: &LogicalPlan) -> Result<Option<Box<LogicalPlan>>> {
    let search = plan.apply_with_subqueries(|node| {
        Ok(if as_shared(node).is_some() { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
    })?;
    if search != TreeNodeRecursion::Stop {
        return Ok(None);
    }
    let replaced = plan.clone().transform_down_with_subqueries(|node| {
        let Some(shared) = as_shared(&node) else { return Ok(Transformed::no(node)) };
        let analyzed = columns(session, &shared.input)?;
        let fields: Vec<Field> =
            analyzed.fields().iter().map(|field| field.as_ref().clone().with_nullable(true)).collect();
        let schema = Arc::new(Schema::new_with_metadata(fields, analyzed.metadata().clone()));
        let table = SharedTable { session: session.clone(), id: shared.id, plan: shared.input.clone(), schema };
        let name = format!("shared_{}", shared.id.0);
        let scan = LogicalPlanBuilder::scan(name, provider_as_source(Arc::new(table)), None)?.build()?;
        let pairs = scan.schema().columns().into_iter().zip(node.schema().columns());
        let items = pairs.map(|(own, wanted)| Expr::Column(own).alias_qualified(wanted.relation, wanted.name));
        Ok(Transformed::yes(LogicalPlan::Projection(Projection::try_new(items.collect(), Arc::new(scan))?)))
    })?;
    Ok(Some(Box::new(replaced.data)))
}

struct SharedTable {
    session: SessionContext,
    id: SharedId,
    plan: LogicalPlan,
    schema: SchemaRef,
}

impl fmt::Debug for SharedTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SharedTable({})", self.id.0)
    }
}

#[async_impl]
impl TableProvider for SharedTable {
    fn schema(&self) -> SchemaRef {
        self.schema.clone()
    }

    fn table_type(&self) -> TableType {
        TableType::Base
    }

    async fn scan(
        &self,
        _: &dyn Session,
        projection: Option<&Vec<usize>>,
        _: &[Expr],
        _: Option<usize>,
    ) -> Result<Arc<dyn ExecutionPlan>> {
        let input = Box::pin(physical_plan(&self.session, &self.plan)).await?;
        let rows: Arc<dyn ExecutionPlan> = Arc::new(SharedRowsExec::new(self.id, input));
        let Some(projection) = projection else { return Ok(rows) };
        let mut items: Vec<(PhysicalExprRef, String)> = Vec::new();
        for &position in projection {
            let name = self.schema.field(position).name();
            items.push((Arc::new(Column::new(name, position)), name.clone()));
        }
        Ok(Arc::new(ProjectionExec::try_new(items, rows)?))
    }
}
