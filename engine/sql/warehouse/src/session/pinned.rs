//! A query that is planned again and again with the settings and temporary views of its start, as a stream is. Edge.

use std::collections::BTreeMap;
use std::sync::Arc;

use chrono::{DateTime, Utc};
use datafusion::catalog::TableProvider;
use datafusion::execution::SendableRecordBatchStream;
use datafusion::logical_expr::LogicalPlan;
use datafusion::prelude::SessionContext;
use lake_engine_base::Result;
use lake_engine_base::memory::Account;
use lake_engine_session::operators;
use lake_engine_session::partition_order::execute_in_order;
use lake_engine_session::planning::physical_plan;
use lake_engine_tables::catalog::View;
use lake_job::TableName;

use super::Session;
use crate::planner::names::{Names, Own};
use crate::planner::view::{self, Planned};
use crate::statement::query::Query;

/// From [`Session::pin`].
pub struct PinnedQuery {
    context: SessionContext,
    views: BTreeMap<TableName, View>,
    query: Query,
}

impl Session {
    /// Fixes what the session adds to the meaning of a query. Its tables are still looked for each time.
    pub fn pin(&self, query: lake_syntax::Query) -> PinnedQuery {
        PinnedQuery { context: self.query_context(), views: self.views.lock().clone(), query: query.into() }
    }

    /// The plan over the tables as they are now, in which `now()` is `timestamp`, and the context that understands it.
    ///
    /// # Errors
    /// What is wrong with the query.
    pub async fn resolve(
        &self,
        query: &PinnedQuery,
        timestamp: DateTime<Utc>,
    ) -> Result<(SessionContext, LogicalPlan)> {
        let own = Own { views: query.views.clone(), ..self.own() };
        let names = Names::new(self.warehouse.clone(), self.sight().await?, self.caller(), own, timestamp);
        let context = SessionContext::new_with_state(query.context.state());
        let Planned { context, plan, .. } = Box::pin(view::plan(context, &names, &query.query)).await?;
        Ok((context, plan))
    }

    /// Such a plan as a table. Each scan runs it.
    ///
    /// # Errors
    /// `invalid-job` when types do not go together.
    pub fn plan_as_table(&self, context: SessionContext, plan: LogicalPlan) -> Result<Arc<dyn TableProvider>> {
        view::unnamed(self.language, Planned { context, plan, has_time: true })
    }

    /// The rows of such a plan, from the workers of a program if it is large. `label` is what their pages show.
    ///
    /// # Errors
    /// What is wrong with the plan. What it meets on its way is in its rows.
    pub async fn execute_plan(
        &self,
        context: &SessionContext,
        plan: &LogicalPlan,
        label: &str,
    ) -> Result<SendableRecordBatchStream> {
        let account = Account::open().with_quota(self.warehouse.quota(&self.login.user));
        let redaction = self.redaction();
        let start = async {
            let physical = Box::pin(physical_plan(context, plan)).await?;
            match Box::pin(self.placer().rows(context, plan, (&physical, None), label)).await? {
                Some(rows) => Result::<_>::Ok(rows),
                None => Ok(execute_in_order(operators::substitute(physical)?, self.task_context(context))?),
            }
        };
        let rows = account.scope(Box::pin(redaction.scope(Box::pin(start)))).await?;
        Ok(account.stream(redaction.stream(rows)))
    }
}
