//! A table keeps the names that an earlier planner has given to the columns of a PIVOT, such as `a_count(*)`. Pure.

use arrow::datatypes::Fields;
use datafusion::common::Column;
use datafusion::logical_expr::Expr;
use datafusion::prelude::DataFrame;
use lake_engine_base::Result;
use lake_engine_delta::Snapshot;
use lake_engine_sql::resolver::is_former_name;
use lake_job::{Table, TableInput};

/// The rows of the step's query under those names.
pub(super) fn restore(table: &Table, frame: DataFrame, target: Option<&Snapshot>) -> Result<DataFrame> {
    let (TableInput::Sql { text, .. }, Some(target)) = (&table.input, target) else { return Ok(frame) };
    let (stored, given) = (target.schema().fields().clone(), frame.schema().fields().clone());
    let lacks = |fields: &Fields, name: &str| fields.iter().all(|field| !field.name().eq_ignore_ascii_case(name));
    let unmatched: Vec<&String> = stored.iter().map(|field| field.name()).filter(|name| lacks(&given, name)).collect();
    let restored = |column: Column| {
        let former = unmatched.iter().find(|former| is_former_name(former, &column.name));
        // A name that the query gives itself is meant as it is.
        match former.filter(|_| lacks(&stored, &column.name) && !text.contains(&format!("`{}`", column.name))) {
            Some(former) => Expr::Column(column).alias(former.as_str()),
            None => Expr::Column(column),
        }
    };
    let columns: Vec<Expr> = frame.schema().columns().into_iter().map(restored).collect();
    Ok(if columns.iter().any(|column| matches!(column, Expr::Alias(_))) { frame.select(columns)? } else { frame })
}
