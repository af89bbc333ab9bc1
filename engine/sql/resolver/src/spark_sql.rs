//! SQL in the language of its session: Spark's, or that of version 1. Pure, but for the tables that a plan looks up.

use datafusion::common::DFSchema;
use datafusion::error::Result;
use datafusion::execution::session_state::SessionState;
use datafusion::logical_expr::Expr;
use datafusion::prelude::{DataFrame, SessionContext};
use lake_engine_base::dialect;
use lake_engine_base::memory::Account;
use lake_engine_base::plan_limits::PlanSize;
use lake_engine_version1::planner;
use lake_job::Language;

use crate::postgres::is_postgres;
use crate::resolver::{is_deterministic, resolve_expression, resolve_job_query};

/// Whose SQL the session has.
pub fn language(state: &SessionState) -> Language {
    if dialect::is_spoken(state) {
        Language::Spark
    } else if is_postgres(state) {
        Language::Postgres
    } else {
        Language::DataFusion
    }
}

/// The query of a job over the session's tables.
///
/// # Errors
/// `invalid-job`: the text is no query, uses what is not supported, or does not fit the tables. With its place where that is known.
pub async fn query(session: &SessionContext, text: &str) -> Result<DataFrame> {
    let (state, account) = (session.state(), Account::current());
    let plan = match language(&state) {
        Language::Spark => {
            account.scope(Box::pin(resolve_job_query(&state, &lake_job_sql::spark_query(text)?))).await?
        }
        Language::DataFusion | Language::Postgres => account.scope(Box::pin(planner::query(&state, text))).await?,
    };
    account.enter(|| PlanSize::measure(&plan, |_| None))?;
    session.execute_logical_plan(plan).await
}

/// An expression over the columns of `schema`.
///
/// # Errors
/// As [`query`].
pub fn expression(state: &SessionState, text: &str, schema: &DFSchema) -> Result<Expr> {
    match language(state) {
        Language::Spark => resolve_expression(state, &lake_job_sql::spark_expression(text)?, schema),
        Language::DataFusion | Language::Postgres => planner::expression(state, text, schema),
    }
}

/// Whether a query in Spark's SQL gives the same rows at any time while its tables stay the same: it asks no clock and is
/// deterministic. `false` for a text that is no query.
pub fn is_settled_query(state: &SessionState, text: &str) -> bool {
    lake_job_sql::spark_query(text).is_ok_and(|query| is_deterministic(state, &query.tree, query.root.into()))
}

/// The same of an expression over the columns of a row.
pub fn is_settled_expression(state: &SessionState, text: &str) -> bool {
    lake_job_sql::spark_expression(text).is_ok_and(|parsed| is_deterministic(state, &parsed.tree, parsed.root.into()))
}
