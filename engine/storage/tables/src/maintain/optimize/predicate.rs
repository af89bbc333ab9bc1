//! The condition of an OPTIMIZE: what Delta Lake allows in it, and how its history shows it. Pure.

use datafusion::logical_expr::Expr;
use lake_engine_base::{EngineError, Result};

/// Refuses a condition over other columns than these partition columns.
pub(super) fn check_partitions_only(predicate: &Expr, partitions: &[String]) -> Result<()> {
    let columns = predicate.column_refs().into_iter().map(|column| &column.name);
    let Some(column) = columns.filter(|name| !partitions.contains(*name)).min() else { return Ok(()) };
    // Programs recognise this error by Delta Lake's wording.
    let message = format!(
        "Predicate references non-partition column '{column}'. Only the partition columns may be referenced: [{}]",
        partitions.join(", ")
    );
    Err(EngineError::invalid("predicate", message))
}

/// In Spark's notation, `('day = 7)`; `None` for what has more than columns, values and operators.
pub(super) fn in_history(predicate: &Expr) -> Option<String> {
    match predicate {
        Expr::Column(column) => Some(format!("'{}", column.name)),
        Expr::Literal(value, _) => Some(value.to_string()),
        Expr::BinaryExpr(pair) => {
            Some(format!("({} {} {})", in_history(&pair.left)?, pair.op, in_history(&pair.right)?))
        }
        _ => None,
    }
}
