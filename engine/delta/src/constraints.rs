//! What a table demands of its rows, besides NOT NULL. Its SQL is Spark's. Pure.
//!
//! Where the same text means something else to DataFusion, it is rewritten (`spelling`, `meaning`); what is not known to
//! mean the same is refused, because a row that Spark would refuse must not get in. What depends on the time zone of
//! Spark's session is as in UTC.

mod meaning;
mod spelling;

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use arrow::datatypes::{DataType, Fields};
use datafusion::common::DFSchema;
use datafusion::common::config::Dialect;
use datafusion::common::tree_node::{Transformed, TreeNode};
use datafusion::execution::session_state::SessionState;
use datafusion::logical_expr::Expr;
use datafusion::logical_expr::expr::ScalarFunction;
use datafusion::logical_expr::simplify::{ExprSimplifyResult, SimplifyContext};
use lake_engine_base::dialect::{self, use_strftime};
use lake_engine_base::{EngineError, Result};
use lake_job::walk::each_expression_mut;
use serde_json::Value;

use self::meaning::as_spark;
use self::spelling::as_datafusion;

/// Code of a constraint that cannot be checked as Spark would.
const CODE: &str = "delta-constraint";

/// What the properties with CHECK constraints begin with; the name of the constraint follows.
pub const CONSTRAINT: &str = "delta.constraints.";

/// The CHECK constraints among a table's properties, name and SQL.
pub(super) fn of_properties(properties: &BTreeMap<String, String>) -> impl Iterator<Item = (String, String)> {
    let constraint =
        |(key, sql): (&String, &String)| key.strip_prefix(CONSTRAINT).map(|name| (name.to_owned(), sql.clone()));
    properties.iter().filter_map(constraint)
}

/// The invariants of columns and of fields inside them, and what columns are generated from, name and SQL.
pub(super) fn of_columns(fields: &Fields) -> Vec<(String, String)> {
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
/// `invalid-job`: it is not SQL, it names no column of the table, or (code `delta-constraint`) it uses what is not known
/// to mean here what it means to Spark.
pub fn condition(state: &SessionState, schema: &DFSchema, text: &str) -> Result<Expr> {
    if dialect::is_spoken(state) {
        return executable(state, schema, dialect::plan_expression(state, text, schema)?);
    }
    let mut state = state.clone();
    state.config_mut().options_mut().sql_parser.parse_float_as_decimal = true;
    let mut parsed = state.sql_to_expr_with_alias(text, &Dialect::Spark)?;
    lake_job::bind_distinct(&mut parsed.expr);
    use_strftime(&mut parsed.expr)?;
    let is_known = |name: &str| {
        state.scalar_functions().contains_key(name)
            || state.aggregate_functions().contains_key(name)
            || state.window_functions().contains_key(name)
    };
    let visited = each_expression_mut(&mut parsed.expr, |node| {
        match as_datafusion(node, schema.as_arrow().fields(), &is_known) {
            Ok(()) => ControlFlow::Continue(()),
            Err(error) => ControlFlow::Break(error),
        }
    });
    if let ControlFlow::Break(error) = visited {
        return Err(error);
    }
    let condition = state.create_logical_expr_from_sql_expr(parsed, schema)?;
    let rewritten = condition.transform_up(|node| Ok(as_spark(node, schema)?));
    executable(&state, schema, rewritten.map_err(EngineError::from)?.data)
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

fn refused(what: &str) -> EngineError {
    EngineError::invalid(CODE, format!("it uses {what}, which is not known to give here what it gives in Spark"))
}

#[cfg(test)]
mod tests {
    use arrow::array::{
        Array, ArrayRef, AsArray, Date32Array, Decimal128Array, Float32Array, Float64Array, Int32Array, RecordBatch,
        StringArray, TimestampMicrosecondArray,
    };
    use datafusion::prelude::SessionContext;

    use super::*;

    fn row() -> RecordBatch {
        let amount = Decimal128Array::from(vec![1000]).with_precision_and_scale(10, 2).unwrap();
        let columns: [(&str, ArrayRef); 9] = [
            ("n", Arc::new(Int32Array::from(vec![1]))),
            ("zero", Arc::new(Int32Array::from(vec![0]))),
            ("Name", Arc::new(StringArray::from(vec!["a1"]))),
            ("text", Arc::new(StringArray::from(vec!["10"]))),
            ("amount", Arc::new(amount)),
            ("day", Arc::new(Date32Array::from(vec![19_723]))),
            ("ratio", Arc::new(Float64Array::from(vec![None]))),
            ("share", Arc::new(Float32Array::from(vec![0.1]))),
            ("at", Arc::new(TimestampMicrosecondArray::from(vec![1_704_067_200_000_000]).with_timezone("UTC"))),
        ];
        RecordBatch::try_from_iter(columns).unwrap()
    }

    /// What the condition gives for the row; `None` is NULL.
    fn holds(text: &str) -> Result<Option<bool>> {
        let (session, row) = (SessionContext::new(), row());
        let schema = DFSchema::try_from(row.schema().as_ref().clone()).unwrap();
        let condition = condition(&session.state(), &schema, text)?;
        let value = session.create_physical_expr(condition, &schema)?.evaluate(&row)?.into_array(1)?;
        let value = value.as_boolean();
        Ok(value.is_valid(0).then(|| value.value(0)))
    }

    #[test]
    fn conditions_give_what_they_give_in_spark() {
        for (text, expected) in [
            ("n * 5 / 2 <= 2", Some(false)),
            ("CAST(n AS INT) / 2 > 0.4", Some(true)),
            ("n / 2 = 0.5 AND n % 2 = 1", Some(true)),
            ("n / zero > 1", None),
            ("n % zero = 0", None),
            ("amount / 3 = 3.333333", Some(true)),
            ("amount / 3 > 3.333333", Some(false)),
            ("amount / 1.5 > 6.666666", Some(true)),
            ("amount / n = 10", Some(true)),
            ("Name IN (\"a1\", \"b\")", Some(true)),
            ("name = 'a1' AND `NAME` = 'a1'", Some(true)),
            ("Name RLIKE '^[a-z]\\\\d$' AND Name NOT RLIKE 'b'", Some(true)),
            ("text > 9 AND text > '1' AND '9' < text + 0", Some(true)),
            ("Name > 0", None),
            ("isnotnull(n) AND NOT isnull(Name)", Some(true)),
            ("year(day) = 2024 AND month(day) = 1 AND day(day) = 1", Some(true)),
            ("length(trim(Name)) = 2 AND upper(Name) LIKE 'A_'", Some(true)),
            ("substring(Name, 1, 1) = 'a'", Some(true)),
            ("n <=> NULL", Some(false)),
            ("day >= date'2024-01-01' AND n == 1L", Some(true)),
            ("text BETWEEN 9 AND 11 AND text NOT BETWEEN 2 AND 9", Some(true)),
            ("NOT isnan(ratio) AND isnull(ratio)", Some(true)),
            ("CAST(text AS INT) = 10 AND CAST(n AS STRING) = '1'", Some(true)),
            ("CAST(Name AS INT) > 0", None),
            ("year(at) = 2024 AND at < '2024-01-01 00:00:01'", Some(true)),
            ("round(amount / 3, 2) = 3.33", Some(true)),
            ("amount / 1.5 = 6.666667", Some(true)),
            ("share = 0.1 OR share IN (0.1)", Some(false)),
            ("ceil(share - 1) = 0 AND NOT ceil(share - 1) < 0", Some(true)),
            ("concat(Name, '-', n) = 'a1-1' AND Name || day = 'a12024-01-01'", Some(true)),
            ("concat(Name, NULL) = 'a1'", None),
            ("date_format(day, 'yyyy-MM') = '2024-01'", Some(true)),
            ("date_format(at, 'yyyy-MM-dd-HH') = '2024-01-01-00'", Some(true)),
            ("date_trunc('MONTH', at) = '2024-01-01 00:00:00'", Some(true)),
            ("coalesce(ratio, 0) >= 0 AND !(n > 5) AND startswith(Name, 'a')", Some(true)),
        ] {
            assert_eq!(holds(text).unwrap(), expected, "{text}");
        }
    }

    #[test]
    fn what_is_not_known_to_agree_is_refused_by_name() {
        for (text, code, words) in [
            ("concat_ws('-', Name, n) = 'a1-1'", CODE, "the function concat_ws"),
            ("concat(Name, ratio) = 'a1'", CODE, "a double as text"),
            ("CAST(n AS TIMESTAMP) < at", CODE, "CAST of int as timestamp"),
            ("CAST(at AS BIGINT) > 0", CODE, "CAST of timestamp as bigint"),
            ("date_format(at, \"yyyy\") = '2024'", CODE, "the function to_char"),
            ("date_add(day, 1) > day", CODE, "the function date_add"),
            ("substr(Name, -1, 1) = '1'", CODE, "the function substr"),
            ("\"n\" > 0", CODE, "write `n`"),
            ("n DIV 2 = 0", CODE, "the operator DIV"),
            ("Name = '\\u0041'", CODE, "the code of a character"),
            ("text IN (9, 10)", CODE, "both texts and numbers"),
            ("CAST(ratio AS STRING) = '1.0'", CODE, "a double as text"),
            ("round(ratio) = 1", CODE, "the function round"),
            ("CASE n WHEN 1 THEN true END", CODE, "CASE with a value"),
            ("nope > 0", "sql-plan", "there is no column 'nope'"),
        ] {
            let error = holds(text).unwrap_err();
            assert_eq!(error.code(), code, "{text}: {error}");
            assert!(error.to_string().contains(words), "{error}");
        }
    }
}
