//! The columns of a table that are strings in the store, and `uuid`, `jsonb` or `char` to PostgreSQL's language. Pure.
//!
//! Policies and masks in that language need these types. What they pass on must still be the stored string: a `char` that was
//! converted twice has lost its padding.

use std::collections::BTreeMap;
use std::sync::Arc;

use datafusion::catalog::TableProvider;
use datafusion::common::metadata::FieldMetadata;
use datafusion::datasource::provider_as_source;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder};
use lake_engine_base::Result;
use lake_engine_base::dialect::EvalMode;
use lake_engine_pg_functions::PG_TYPE;
use lake_job::{Language, TableName};

use super::{PlannedView, as_read_in};
use crate::planner::names::Names;

type Rows = Arc<dyn TableProvider>;

/// The names of the types, by column.
#[derive(Clone, Default)]
pub(super) struct PostgresTypes(BTreeMap<String, String>);

impl PostgresTypes {
    pub(super) fn from_rows(rows: &Rows) -> Self {
        let columns = as_read_in(Language::Postgres, rows.clone()).schema();
        let typed = columns
            .fields()
            .iter()
            .filter_map(|field| Some((field.name().clone(), field.metadata().get(PG_TYPE)?.clone())));
        Self(typed.collect())
    }

    pub(super) fn retain(&mut self, keeps: impl Fn(&str) -> bool) {
        self.0.retain(|column, _| keeps(column));
    }

    /// Where [`Self::with_copies`] has the stored value of a column.
    pub(super) fn stored_name(&self, column: &str) -> String {
        self.0
            .keys()
            .position(|typed| typed == column)
            .map_or_else(|| column.to_owned(), |at| format!("_lake_stored_{at}"))
    }

    /// The plan with these types; `None` when there are none.
    pub(super) fn apply(&self, plan: &LogicalPlan) -> Result<Option<LogicalPlan>> {
        if self.0.is_empty() {
            return Ok(None);
        }
        Ok(Some(LogicalPlanBuilder::from(plan.clone()).project(self.typed_columns(plan))?.build()?))
    }

    /// The rows with these types, and with a copy of each such column that has none.
    pub(super) fn with_copies(&self, names: &Names, name: &TableName, rows: Rows) -> Result<Rows> {
        if self.0.is_empty() {
            return Ok(rows);
        }
        let scan = LogicalPlanBuilder::scan("stored", provider_as_source(rows), None)?.build()?;
        let copies = scan.schema().columns().into_iter().filter(|column| self.0.contains_key(&column.name));
        let copies = copies.map(|column| Expr::Column(column.clone()).alias(self.stored_name(&column.name)));
        let columns: Vec<Expr> = self.typed_columns(&scan).into_iter().chain(copies).collect();
        let context = names.warehouse.context(Language::Spark, None, EvalMode::Ansi)?;
        let plan = LogicalPlanBuilder::from(scan).project(columns)?.build()?;
        Ok(Arc::new(PlannedView::new(name, Language::Spark, context, plan)?))
    }

    fn typed_columns(&self, plan: &LogicalPlan) -> Vec<Expr> {
        let mark = |name: &String| FieldMetadata::from(BTreeMap::from([(PG_TYPE.to_owned(), name.clone())]));
        let typed = |column: datafusion::common::Column| {
            Expr::Column(column.clone()).alias_with_metadata(&column.name, self.0.get(&column.name).map(mark))
        };
        plan.schema().columns().into_iter().map(typed).collect()
    }
}
