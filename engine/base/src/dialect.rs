//! What crates below the SQL planner know of a session's SQL. Pure.

use std::sync::Arc;

use datafusion::common::{DFSchema, internal_err};
use datafusion::error::Result;
use datafusion::execution::session_state::SessionState;
use datafusion::logical_expr::Expr;
use datafusion::prelude::SessionConfig;

/// DataFusion has it, for scans of its own. Ours answer it in sessions that have a rule of this name.
pub const FILE_NAME: &str = "input_file_name";

/// How the names of tables begin that have the batch of a stream. Their rows have lost their files.
pub const STREAM_BATCH: &str = "_lake_batch_";

/// The function that gives Spark's hidden column `_metadata`.
pub const FILE_METADATA: &str = "input_file_metadata";

/// The key under which an Arrow field has the metadata of a Spark column, as a JSON object.
pub const COLUMN_METADATA: &str = "lake.spark.metadata";

/// In [`COLUMN_METADATA`], Spark's JSON of a type with user-defined parts, whose SQL values the column has. A Parquet file that is
/// written gets it into its footer, from which it comes as [`STORED_USER_TYPE`].
pub const WRITTEN_USER_TYPE: &str = "lake.writtenUserType";
/// The keys differ, so that no later write takes the type for that of a changed column.
pub const STORED_USER_TYPE: &str = "lake.storedUserType";

/// The key of a column's metadata that has its collation, if that is not `UTF8_BINARY`.
pub const COLLATION: &str = "lake.collation";

/// Marks the sessions whose SQL is Spark's.
#[derive(Debug)]
pub struct Spoken;

/// Whether the session's SQL is Spark's.
pub fn is_spoken(state: &SessionState) -> bool {
    state.config().get_extension::<Spoken>().is_some()
}

/// What Spark's SQL does with invalid values: `spark.sql.ansi.enabled`. It decides how SQL is planned, and a finished plan
/// means the same in any session.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum EvalMode {
    /// They are errors, as in Spark 4.
    #[default]
    Ansi,
    /// They become NULL and integers wrap around, as in Spark 3.
    Legacy,
}

impl EvalMode {
    /// The mode for a value of `spark.sql.ansi.enabled`.
    pub const fn from_ansi(is_enabled: bool) -> Self {
        if is_enabled { Self::Ansi } else { Self::Legacy }
    }

    /// The mode of a session.
    pub fn from_config(config: &SessionConfig) -> Self {
        config.get_extension::<Self>().as_deref().copied().unwrap_or_default()
    }

    /// The configuration for a new session in this mode.
    pub fn configure(self, config: SessionConfig) -> SessionConfig {
        config.with_extension(Arc::new(self))
    }
}

/// Plans SQL expressions in a session's dialect. Every session has one as an extension of its configuration.
#[derive(Debug)]
pub struct ExpressionPlanner(pub fn(&SessionState, &str, &DFSchema) -> Result<Expr>);

/// Plans an expression over the columns of `schema`.
///
/// # Errors
/// Those of SQL that does not plan; `internal` when the session has no [`ExpressionPlanner`].
pub fn plan_expression(state: &SessionState, sql: &str, schema: &DFSchema) -> Result<Expr> {
    match state.config().get_extension::<ExpressionPlanner>() {
        Some(planner) => planner.0(state, sql, schema),
        None => internal_err!("the session has no expression planner"),
    }
}

/// Plans expressions in Spark's SQL for a session that has another dialect.
#[derive(Debug)]
pub struct SparkExpressionPlanner(pub fn(&SessionState, &str, &DFSchema) -> Result<Expr>);

/// Plans an expression that a table stores, which is in Spark's SQL whatever the session's dialect is.
///
/// # Errors
/// Those of SQL that does not plan; `internal` when the session has no planner for it.
pub fn plan_spark_expression(state: &SessionState, sql: &str, schema: &DFSchema) -> Result<Expr> {
    if is_spoken(state) {
        return plan_expression(state, sql, schema);
    }
    match state.config().get_extension::<SparkExpressionPlanner>() {
        Some(planner) => planner.0(state, sql, schema),
        None => internal_err!("the session has no planner for Spark's SQL"),
    }
}
