//! Names for the columns of a SELECT list that have none, or the same one. Pure.
//!
//! SQL lets a list have `NULL, NULL`, and one column beside a cast of it. DataFusion wants a name of its own for each. So a
//! query that it does not plan gets such names and is planned again. Then the plan gives its columns back the names that they
//! share: [`MARK`] and all that follows it go.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use arrow::datatypes::FieldRef;
use datafusion::common::{Column, TableReference};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder};
use datafusion::sql::sqlparser::ast::{Expr as Sql, Ident, Select, SelectItem, VisitorMut};
use lake_job_sql::walk::{Tree, walk_mut};

/// An invisible separator, which names of columns do not have.
const MARK: char = '\u{2063}';
/// Functions that name their columns themselves.
const WITH_NAMES: [&str; 6] = ["explode", "posexplode", "inline", "stack", "window", "session_window"];

/// Gives each column of every SELECT list a name of its own. Returns whether one has another name now.
pub(crate) fn give(sql: &mut dyn Tree) -> bool {
    let mut titles = Titles { is_changed: false };
    let _ = walk_mut(sql, &mut titles);
    titles.is_changed
}

/// The plan of a query that has got names, with those that its columns share.
///
/// # Errors
/// None that a text can cause.
pub(crate) fn show(plan: LogicalPlan) -> Result<LogicalPlan> {
    let shown = |field: &FieldRef| field.name().split(MARK).next().unwrap_or_default().to_owned();
    let names: Vec<String> = plan.schema().fields().iter().map(shown).collect();
    renamed(plan, &names)
}

fn renamed(plan: LogicalPlan, names: &[String]) -> Result<LogicalPlan> {
    let schema = plan.schema().clone();
    if schema.fields().iter().map(|field| field.name()).eq(names) {
        return Ok(plan);
    }
    let mut columns = Vec::with_capacity(names.len());
    for (at, ((table, field), name)) in schema.iter().zip(names).enumerate() {
        // DataFusion takes equal names of different tables.
        let own = TableReference::bare(format!("column_{at}"));
        columns.push(Expr::Column(Column::new(table.cloned(), field.name())).alias_qualified(Some(own), name));
    }
    LogicalPlanBuilder::from(plan).project(columns)?.build()
}

struct Titles {
    is_changed: bool,
}

impl VisitorMut for Titles {
    type Break = ();

    fn pre_visit_select(&mut self, select: &mut Select) -> ControlFlow<()> {
        let (mut columns, mut computed) = (BTreeSet::<String>::new(), BTreeSet::<String>::new());
        for (at, item) in select.projection.iter_mut().enumerate() {
            let (expr, title, is_column) = match &*item {
                SelectItem::UnnamedExpr(Sql::Function(function)) if has_names(&function.name.to_string()) => continue,
                SelectItem::UnnamedExpr(expr) => match column(expr) {
                    Some(title) => (expr, title, true),
                    None => (expr, expr.to_string(), false),
                },
                SelectItem::ExprWithAlias { expr, alias } => (expr, alias.value.clone(), false),
                _ => continue,
            };
            let is_free = if is_column {
                let is_new = columns.insert(expr.to_string()) && !computed.contains(&title);
                // To DataFusion `t.id` and another `id` are one name.
                columns.insert(title.clone());
                is_new
            } else {
                computed.insert(title.clone()) && !columns.contains(&title)
            };
            if is_free && (is_column || matches!(&*item, SelectItem::ExprWithAlias { .. })) {
                continue;
            }
            let title = if is_free { title } else { format!("{title}{MARK}{at}") };
            let (expr, alias) = (expr.clone(), Ident::with_quote('"', title));
            *item = SelectItem::ExprWithAlias { expr, alias };
            self.is_changed = true;
        }
        ControlFlow::Continue(())
    }
}

fn has_names(function: &str) -> bool {
    let function = function.to_lowercase();
    WITH_NAMES.contains(&function.strip_suffix("_outer").unwrap_or(&function))
}

/// The name of an expression that is nothing but a column.
fn column(expr: &Sql) -> Option<String> {
    let name = match expr {
        Sql::Identifier(name) => Some(name),
        Sql::CompoundIdentifier(names) => names.last(),
        _ => None,
    };
    name.map(|name| name.value.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_that_share_a_name_get_others() {
        for (text, expected) in [
            ("SELECT NULL, NULL, a", "SELECT NULL AS \"NULL\", NULL AS \"NULL~1\", a"),
            (
                "SELECT a, CAST(a AS INT), a FROM t",
                "SELECT a, CAST(a AS INT) AS \"CAST(a AS INT)\", a AS \"a~2\" FROM t",
            ),
            ("SELECT t.a, s.a, 1 AS a FROM t, s", "SELECT t.a, s.a, 1 AS \"a~2\" FROM t, s"),
            ("SELECT explode(a), explode(b) FROM t", "SELECT explode(a), explode(b) FROM t"),
        ] {
            let mut query = lake_job_sql::parse_statement(text).unwrap();
            assert_eq!(give(&mut query), text != expected, "{text}");
            assert_eq!(query.to_string(), expected.replace('~', &MARK.to_string()));
        }
    }
}
