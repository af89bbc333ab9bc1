//! Takes the outer references out of a recursive CTE, whose rows then carry the domain from level to level. Pure.

use std::sync::Arc;

use arrow::datatypes::Schema;
use datafusion::common::{DFSchema, TableReference};
use datafusion::datasource::cte_worktable::CteWorkTable;
use datafusion::datasource::provider_as_source;
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan, RecursiveQuery, TableScan, TableScanBuilder};

use super::builders::{columns, named, named_as, project};
use super::decorrelate::{Decorrelated, Decorrelator};

impl Decorrelator<'_> {
    pub(super) fn recursion(&self, node: &RecursiveQuery) -> Result<Decorrelated> {
        let anchor = self.rows_with_domain(&node.static_term)?;
        let fields = anchor.schema().fields().iter().enumerate();
        let fields = fields.map(|(at, field)| field.as_ref().clone().with_name(at.to_string()).with_nullable(true));
        let table = CteWorkTable::new(&node.name, Arc::new(Schema::new(fields.collect::<Vec<_>>())));
        let mut inner = self.clone();
        let (name, source) = (TableReference::bare(node.name.as_str()), provider_as_source(Arc::new(table)));
        inner.work_tables.push(TableScanBuilder::new(name, source).build()?);
        let step = inner.rows_with_domain(&node.recursive_term)?;
        let query = RecursiveQuery::try_new(node.name.clone(), Arc::new(anchor), Arc::new(step), node.is_distinct)?;
        self.split_domain(LogicalPlan::RecursiveQuery(query), &node.schema)
    }

    pub(super) fn work_table(&self, scan: &TableScan) -> Option<&TableScan> {
        self.work_tables.iter().find(|wider| wider.table_name == scan.table_name)
    }

    pub(super) fn scan_work_table(&self, scan: &TableScan, wider: &TableScan) -> Result<Decorrelated> {
        self.split_domain(LogicalPlan::TableScan(wider.clone()), &scan.projected_schema)
    }

    /// The columns of the plan and then those of the domain, all with new names.
    fn rows_with_domain(&self, plan: &LogicalPlan) -> Result<LogicalPlan> {
        let rows = self.join_domain(self.decorrelate(plan)?)?;
        let items = columns(plan).into_iter().chain(rows.sides().map(|(column, _)| column.clone()));
        let items = items.map(|item| named(item, &self.names.next())).collect();
        project(rows.plan, items)
    }

    /// The reverse: the first columns get the names of `schema`.
    fn split_domain(&self, plan: LogicalPlan, schema: &DFSchema) -> Result<Decorrelated> {
        let mut values = columns(&plan);
        let domain = values.split_off(schema.fields().len());
        let mut items = named_as(values, schema);
        let keys: Vec<Expr> = domain.into_iter().map(|key| self.names.push(&mut items, key)).collect();
        Ok(self.with_domain(keys, project(plan, items)?))
    }
}
