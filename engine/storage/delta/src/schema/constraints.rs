//! What a table demands of its rows, besides NOT NULL. Its SQL is Spark's. Pure.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::datatypes::{DataType, Fields};
use datafusion::common::DFSchema;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::execution::session_state::SessionState;
use datafusion::logical_expr::Expr;
use datafusion::logical_expr::expr::ScalarFunction;
use datafusion::logical_expr::simplify::{ExprSimplifyResult, SimplifyContext};
use lake_engine_base::{Result, dialect};
use serde_json::Value;

/// The default of a column, in Spark's SQL.
pub const DEFAULT: &str = "CURRENT_DEFAULT";
/// What a column is computed from, in Spark's SQL.
pub const GENERATED: &str = "delta.generationExpression";

/// What the properties with CHECK constraints begin with; the name of the constraint follows.
pub const CONSTRAINT: &str = "delta.constraints.";

/// The CHECK constraints among a table's properties, name and SQL.
pub(crate) fn of_properties(properties: &BTreeMap<String, String>) -> impl Iterator<Item = (String, String)> {
    let constraint =
        |(key, sql): (&String, &String)| key.strip_prefix(CONSTRAINT).map(|name| (name.to_owned(), sql.clone()));
    properties.iter().filter_map(constraint)
}

/// The invariants of columns and of fields inside them, and what columns are generated from, name and SQL.
pub(crate) fn of_columns(fields: &Fields) -> Vec<(String, String)> {
    let mut found = Vec::new();
    collect(fields, "", &mut found);
    found
}

fn collect(fields: &Fields, above: &str, found: &mut Vec<(String, String)>) {
    for field in fields {
        let name = format!("{above}{}", field.name());
        let invariant = field.metadata().get("delta.invariants");
        let invariant = invariant.and_then(|text| serde_json::from_str::<Value>(text).ok());
        let sql = invariant.as_ref().and_then(|invariant| invariant.pointer("/expression/expression")?.as_str());
        found.extend(sql.map(|sql| (format!("invariant of {name}"), sql.to_owned())));
        if let Some(sql) = field.metadata().get("delta.generationExpression") {
            let column = field.name().replace('`', "``");
            found.push((format!("generated column {name}"), format!("`{column}` <=> ({sql})")));
        }
        if let DataType::Struct(children) = field.data_type() {
            collect(children, &format!("{name}."), found);
        }
    }
}

/// The condition of a constraint over the table's columns.
///
/// # Errors
/// `invalid-job`: it is not SQL, or it does not fit the columns of the table.
pub fn condition(state: &SessionState, schema: &DFSchema, text: &str) -> Result<Expr> {
    executable(state, schema, dialect::plan_spark_expression(state, text, schema)?)
}

/// The condition without calls that cannot be run: some functions, such as `coalesce`, are only there to be replaced when
/// a query is planned. Nothing else is simplified: DataFusion takes a CAST that rounds away from what is compared.
pub fn executable(state: &SessionState, schema: &DFSchema, condition: Expr) -> Result<Expr> {
    let context = SimplifyContext::builder()
        .with_schema(Arc::new(schema.clone()))
        .with_config_options(state.config().options().clone())
        .with_query_execution_start_time(state.execution_props().query_execution_start_time)
        .build();
    let replaced = condition.transform_up(|node| {
        let Expr::ScalarFunction(ScalarFunction { func, args }) = node else { return Ok(Transformed::no(node)) };
        Ok(match func.simplify(args, &context)? {
            ExprSimplifyResult::Simplified(other) => Transformed::yes(other),
            ExprSimplifyResult::Original(args) => Transformed::no(Expr::ScalarFunction(ScalarFunction { func, args })),
        })
    });
    Ok(replaced?.data)
}
