//! Plans the query of a statement, and names its columns. Edge.
//!
//! Clients of Spark get Spark's names. The shell and endpoints get those of a job, and an expression is called as it is written:
//! programs read these names as the header of CSV and the keys of JSON.

use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::logical_expr::LogicalPlan;
use datafusion::prelude::SessionContext;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_sql::spark::has_reordered_structs;
use lake_job::Language;
use lake_job_sql::MAKE_ROWS;
use lake_syntax::{Expr, Plan};

use super::Session;
use crate::planner::view::{JobNaming, Planned, plan};
use crate::statement::bound::BoundStatement;
use crate::statement::inserts::depends_on_table;
use crate::statement::query::Query;
use crate::statement::{assignment, parameters};

/// Further functions that name their columns.
const SELF_NAMING: [&str; 4] = ["window", "session_window", "variant_explode", "variant_explode_outer"];

impl Session {
    /// Plans the query of a statement.
    pub(crate) async fn plan_statement(&self, statement: &BoundStatement, query: &Query) -> Result<Planned> {
        if let (BoundStatement::Insert { insert, .. }, Query::Tree(query)) = (statement, query)
            && (self.language == Language::Postgres || depends_on_table(query))
            && let Some(table) = self.sight().await?.target(&self.warehouse.tables, &insert.table).await?
        {
            Box::pin(self.permit(statement)).await?;
            let fitted = match self.language {
                Language::Postgres => assignment::fit_values(query, insert.columns(), &table)?,
                Language::DataFusion | Language::Spark => insert.fit_values(query, &table)?,
            };
            return Box::pin(self.planned(&fitted)).await;
        }
        Box::pin(self.planned(query)).await
    }

    /// The types of the parameters of a statement that is not in PostgreSQL's language.
    pub(crate) async fn parameter_types(
        &self,
        statement: &BoundStatement,
        plan: &LogicalPlan,
    ) -> Result<Vec<Option<DataType>>> {
        let mut parameters = parameters::types(plan)?;
        if let BoundStatement::Insert { insert, query } = statement
            && insert.partition.is_none()
            && !insert.is_by_name
            && parameters.contains(&None)
            && let Some(table) = self.sight().await?.open(&self.warehouse.tables, &insert.table).await?
        {
            parameters::insert(&mut parameters, query, insert.columns(), table.schema());
        }
        if let BoundStatement::ChangeRows(change) = statement
            && parameters.contains(&None)
            && let Some(table) = self.sight().await?.open(&self.warehouse.tables, &change.table).await?
        {
            parameters::assigned(&mut parameters, change.assigned_parameters(), table.schema());
        }
        Ok(parameters)
    }

    /// A copy of its context, for one query.
    pub(crate) fn query_context(&self) -> SessionContext {
        let mut state = self.context.state();
        if !self.answers_as_delta() && self.language != Language::Postgres {
            state.config_mut().set_extension(Arc::new(JobNaming));
        }
        SessionContext::new_with_state(state)
    }

    pub(crate) async fn planned(&self, query: &Query) -> Result<Planned> {
        let names = self.names().await?;
        let planned = Box::pin(plan(self.query_context(), &names, query)).await?;
        if self.answers_as_delta() && has_reordered_structs(&planned.plan)? {
            let message =
                "structs that must have one type have their fields in different orders: write them in one order";
            self.tolerate(EngineError::invalid(ErrorCode::SqlPlan, message), "pairs the fields by name")?;
        }
        Ok(planned)
    }

    /// Gives each unnamed expression of the outermost SELECT its text as an alias. Those of a new table are noted.
    pub(crate) fn name_as_written(&self, statement: &mut BoundStatement, text: &str) {
        let query = match statement {
            _ if self.answers_as_delta() => return,
            BoundStatement::Query(Query::Tree(query)) => query,
            BoundStatement::CreateTable { query: Query::Tree(query), clauses, .. } => {
                clauses.unnamed = lake_job_sql::unnamed_columns_of(query, text);
                return;
            }
            _ => return,
        };
        let mut root = query.root;
        let tree = &mut Arc::make_mut(query).tree;
        while let Plan::With { body: input, .. } | Plan::Limit { input, .. } = &tree[root] {
            root = *input;
        }
        let Plan::Select(mut select) = tree[root].clone() else { return };
        for item in &mut select.items {
            let has_name = match &tree[*item] {
                Expr::Call(call) => MAKE_ROWS.iter().chain(&SELF_NAMING).any(|name| call.name == *name),
                other => matches!(other, Expr::Alias { .. } | Expr::Column { .. } | Expr::Star(_)),
            };
            let written = tree.span(*item).and_then(|span| text.get(span.start.offset..span.end.offset));
            if let Some(written) = written.filter(|_| !has_name) {
                *item = tree.aliased(*item, &written.lines().map(str::trim).collect::<Vec<_>>().join(" "));
            }
        }
        tree[root] = Plan::Select(select);
    }
}
