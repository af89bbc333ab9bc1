//! `(a, b) IN (SELECT …)`, which dbt writes for a key of several columns, as `EXISTS`. Pure.
//!
//! Where `IN` gives NULL, `EXISTS` gives false. So only conditions are rewritten for which both mean the same: those of a
//! `WHERE`, below nothing but `AND` and `OR`.

use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{
    BinaryOperator, Expr, Ident, Query, Select, SetExpr, Statement, TableFactor, VisitorMut,
};
use datafusion::sql::sqlparser::dialect::PostgreSqlDialect;
use datafusion::sql::sqlparser::parser::Parser;
use lake_job::walk::walk_mut;

/// The name of the subquery. Its columns get names that hide none of the outer query.
const ROWS: &str = "in_rows";

/// Rewrites them in all of a statement.
pub(crate) fn as_exists(statement: &mut Statement) {
    let selection = match statement {
        Statement::Delete(delete) => delete.selection.as_mut(),
        Statement::Update(update) => update.selection.as_mut(),
        _ => None,
    };
    if let Some(condition) = selection {
        rewrite(condition);
    }
    let _ = walk_mut(statement, &mut Selections);
}

struct Selections;

impl VisitorMut for Selections {
    type Break = ();

    fn post_visit_select(&mut self, select: &mut Select) -> ControlFlow<()> {
        if let Some(condition) = &mut select.selection {
            rewrite(condition);
        }
        ControlFlow::Continue(())
    }
}

/// Without recursion, because programs write long chains of `OR`.
fn rewrite(condition: &mut Expr) {
    let mut open = vec![condition];
    while let Some(part) = open.pop() {
        if let Some(subquery) = matching_rows(part) {
            *part = Expr::Exists { subquery, negated: false };
            continue;
        }
        match part {
            Expr::Nested(inner) => open.push(inner.as_mut()),
            Expr::BinaryOp { left, op: BinaryOperator::And | BinaryOperator::Or, right } => {
                open.push(left.as_mut());
                open.push(right.as_mut());
            }
            _ => {}
        }
    }
}

/// The query for the rows that are equal to the one which a condition looks up; `None` for other conditions.
fn matching_rows(condition: &Expr) -> Option<Box<Query>> {
    let Expr::InSubquery { expr, subquery, negated: false } = condition else { return None };
    let Expr::Tuple(values) = expr.as_ref() else { return None };
    let names: Vec<String> = (1..=values.len()).map(|number| format!("{ROWS}_{number}")).collect();
    let template = format!("SELECT 1 FROM (SELECT 1) AS {ROWS} ({})", names.join(", "));
    let Statement::Query(mut query) = Parser::parse_sql(&PostgreSqlDialect {}, &template).ok()?.pop()? else {
        return None;
    };
    let SetExpr::Select(select) = query.body.as_mut() else { return None };
    let TableFactor::Derived { subquery: inner, .. } = &mut select.from.first_mut()?.relation else { return None };
    **inner = Query::clone(subquery);
    let equal = values.iter().zip(names).map(|(value, name)| {
        let column = Expr::CompoundIdentifier(vec![Ident::new(ROWS), Ident::new(name)]);
        between(Expr::Nested(Box::new(value.clone())), BinaryOperator::Eq, column)
    });
    select.selection = equal.reduce(|left, right| between(left, BinaryOperator::And, right));
    Some(query)
}

fn between(left: Expr, op: BinaryOperator, right: Expr) -> Expr {
    Expr::BinaryOp { left: Box::new(left), op, right: Box::new(right) }
}

#[cfg(test)]
mod tests {
    use crate::statement::query::sql;
    use crate::statement::tokens;

    #[test]
    fn only_conditions_for_which_null_is_false_become_exists() {
        for (text, is_rewritten) in [
            ("DELETE FROM t WHERE (a, b) IN (SELECT a, b FROM s)", true),
            ("UPDATE t SET a = b WHERE c AND (d OR (a, b) IN (SELECT a, b FROM s))", true),
            ("SELECT a FROM t WHERE (a, b) IN (SELECT a, b FROM s)", true),
            ("SELECT a FROM t WHERE (a, b) NOT IN (SELECT a, b FROM s)", false),
            ("SELECT a FROM t WHERE NOT ((a, b) IN (SELECT a, b FROM s))", false),
            ("SELECT a FROM t WHERE a IN (SELECT a FROM s)", false),
        ] {
            let rewritten = sql(text, tokens(text).unwrap(), &[]).unwrap().statement.to_string();
            assert_eq!(rewritten.contains("EXISTS"), is_rewritten, "{rewritten}");
        }
    }
}
