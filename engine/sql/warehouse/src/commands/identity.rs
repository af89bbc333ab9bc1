//! Declares identity columns, and numbers the rows of a write for them. Pure, but for a look at the session.

use arrow::datatypes::DataType;
use datafusion::functions_window::expr_fn::row_number;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder, cast, ident, lit};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::Snapshot;
use lake_engine_delta::schema::definition::TableDefinition;
use lake_engine_delta::schema::identity::{ALLOWS_EXPLICIT, IdentityColumn, KEYS, START, STEP};
use lake_syntax::{self as ast, ColumnDefinition, ColumnType};

use crate::session::Session;
use crate::statement::bound::refused;

const ROW_NUMBER: &str = "__identity_row";

pub(super) fn declare_identity(column: &ColumnDefinition, definition: &mut TableDefinition) -> Result<()> {
    // A replaced table may have had a column of this name.
    KEYS.into_iter().try_for_each(|key| definition.set_column_json(&column.path(), key, None))?;
    let Some(identity) = column.identity else { return Ok(()) };
    let is_partition = definition.partition_by.iter().any(|name| name.eq_ignore_ascii_case(&column.name));
    let problem = if !matches!(column.data_type, ColumnType::Tree(ast::DataType::BigInt, _)) {
        "has to be a BIGINT"
    } else if identity.step == 0 {
        "needs another step than 0"
    } else if is_partition || column.default.is_some() || column.generated.is_some() {
        "cannot be a partition column, or have a default or a formula"
    } else {
        let entries = [
            (START, identity.start.into()),
            (STEP, identity.step.into()),
            (ALLOWS_EXPLICIT, identity.allows_explicit.into()),
        ];
        return entries
            .into_iter()
            .try_for_each(|(key, value)| definition.set_column_json(&column.path(), key, Some(value)));
    };
    Err(EngineError::invalid(ErrorCode::SqlPlan, format!("the identity column {} {problem}", column.name)))
}

/// The mark moves at COMMIT, so the statements of a transaction would all begin at the same value.
pub(super) fn check_outside_transaction(session: &Session, table: &Snapshot) -> Result<()> {
    let Some(column) = table.identity_columns().next().filter(|_| session.is_in_transaction()) else {
        return Ok(());
    };
    Err(refused(&format!(
        "a transaction cannot fill the identity column '{}': add the rows outside of it",
        column.name
    )))
}

/// The rows with the next values of the column after their own columns.
pub(super) fn with_identity(plan: LogicalPlan, column: &IdentityColumn) -> Result<LogicalPlan> {
    let mut values: Vec<Expr> = plan.schema().columns().into_iter().map(Expr::Column).collect();
    // Decimals do not wrap around, and the cast back fails beyond the last value.
    let wide = |value: Expr| cast(value, DataType::Decimal128(20, 0));
    let value = wide(lit(column.next_value()?)) + (wide(ident(ROW_NUMBER)) - wide(lit(1))) * wide(lit(column.step));
    values.push(cast(value, DataType::Int64).alias(&column.name));
    Ok(LogicalPlanBuilder::from(plan).window([row_number().alias(ROW_NUMBER)])?.project(values)?.build()?)
}
