//! What PostgreSQL calls columns without a name. Pure.
//!
//! Statements use these names: `SELECT count(*) FROM t ORDER BY count`. So each computed column gets its name in the statement.
//! PostgreSQL lets several columns have one name, as in `SELECT 1, 1`, and the engine does not. There the name is followed by
//! a [`MARK`] and the column's place, and clients see it without them.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{
    AccessExpr, DataType, Distinct, Expr, Ident, OrderByExpr, OrderByKind, Query, SelectItem, SetExpr, Statement,
    TableFactor, TimezoneInfo, VisitorMut,
};
use lake_job::walk::{each_expression, walk_mut};

use super::rewrite::function_name;

const UNNAMED: &str = "?column?";
/// An invisible separator, which names of columns do not have.
const MARK: char = '\u{2063}';

/// Gives each computed column of a statement its name, and returns those of the answer. They are `None` for statements
/// without rows, and where a `*` stands for columns of tables.
pub(crate) fn name(statement: &mut Statement) -> Option<Vec<String>> {
    let _ = walk_mut(statement, &mut Inner);
    match statement {
        Statement::Query(query) => return of_query(query, Purpose::Rows),
        Statement::Explain { statement, .. } => {
            name(statement);
        }
        Statement::Insert(insert) => {
            if let Some(source) = &mut insert.source {
                of_query(source, Purpose::Rows);
            }
        }
        Statement::CreateTable(table) => {
            if let Some(query) = &mut table.query {
                of_query(query, Purpose::Definition);
            }
        }
        Statement::CreateView(view) => {
            of_query(&mut view.query, Purpose::Definition);
        }
        _ => {}
    }
    None
}

/// A name of the engine as clients see it.
pub(crate) fn shown(name: &str) -> &str {
    name.split_once(MARK).map_or(name, |(name, _)| name)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Purpose {
    /// Rows that are read at once.
    Rows,
    /// A table or view, which keeps the names: a column that has none, or that of another one, stays as it is and is refused.
    Definition,
}

/// The queries that others read from.
struct Inner;

impl VisitorMut for Inner {
    type Break = ();

    fn pre_visit_query(&mut self, query: &mut Query) -> ControlFlow<()> {
        for named in query.with.iter_mut().flat_map(|with| &mut with.cte_tables) {
            of_query(&mut named.query, Purpose::Rows);
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, factor: &mut TableFactor) -> ControlFlow<()> {
        if let TableFactor::Derived { subquery, .. } = factor {
            of_query(subquery, Purpose::Rows);
        }
        ControlFlow::Continue(())
    }
}

fn of_query(query: &mut Query, purpose: Purpose) -> Option<Vec<String>> {
    let order: &mut [OrderByExpr] = match query.order_by.as_mut().map(|order| &mut order.kind) {
        Some(OrderByKind::Expressions(order)) => order.as_mut_slice(),
        _ => &mut [],
    };
    of_body(&mut query.body, order, purpose)
}

fn of_body(body: &mut SetExpr, order: &mut [OrderByExpr], purpose: Purpose) -> Option<Vec<String>> {
    match body {
        // What DISTINCT ON names, ORDER BY has to repeat.
        SetExpr::Select(select) if matches!(select.distinct, Some(Distinct::On(_))) => {
            of_columns(&mut select.projection, &mut [], purpose)
        }
        SetExpr::Select(select) => of_columns(&mut select.projection, order, purpose),
        SetExpr::Query(query) => of_query(query, purpose),
        SetExpr::SetOperation { left, right, .. } => {
            of_body(right, &mut [], Purpose::Rows);
            of_body(left, order, purpose)
        }
        _ => None,
    }
}

fn of_columns(items: &mut [SelectItem], order: &mut [OrderByExpr], purpose: Purpose) -> Option<Vec<String>> {
    let names: Vec<Option<String>> = items.iter().map(name_of).collect();
    let sorted: Vec<Option<usize>> = order.iter().map(|by| sorted_by(&by.expr, items, &names)).collect();
    // A `*` may bring a column of any name.
    let is_open = purpose == Purpose::Rows && names.iter().any(Option::is_none);
    let in_order = columns_in(order, &sorted);
    let (mut columns, mut computed) = (BTreeSet::<String>::new(), BTreeSet::<String>::new());
    let mut texts = BTreeSet::new();
    for (at, (item, name)) in items.iter_mut().zip(&names).enumerate() {
        let Some(name) = name else { continue };
        let is_column = matches!(item, SelectItem::UnnamedExpr(Expr::Identifier(_) | Expr::CompoundIdentifier(_)));
        let is_computed = !is_column && matches!(item, SelectItem::UnnamedExpr(_));
        let is_free = if is_column {
            columns.insert(name.clone());
            texts.insert(item.to_string()) && !computed.contains(name)
        } else {
            // To the engine `a.id` and another `id` are one name.
            let is_of_table = columns.contains(name) || (is_computed && (is_open || in_order.contains(name)));
            computed.insert(name.clone()) && !is_of_table
        };
        let alias = match purpose {
            Purpose::Rows if !is_free => format!("{name}{MARK}{at}"),
            Purpose::Definition if !is_free || name == UNNAMED => continue,
            _ if is_computed => name.clone(),
            _ => continue,
        };
        let alias = Ident::with_quote('"', alias);
        match item {
            SelectItem::UnnamedExpr(expr) => *item = SelectItem::ExprWithAlias { expr: expr.clone(), alias },
            SelectItem::ExprWithAlias { alias: old, .. } => *old = alias,
            _ => {}
        }
    }
    for (by, at) in order.iter_mut().zip(sorted) {
        if let Some(SelectItem::ExprWithAlias { alias, .. }) = at.and_then(|at| items.get(at)) {
            by.expr = Expr::Identifier(alias.clone());
        }
    }
    names.into_iter().collect()
}

/// What PostgreSQL calls a column; `None` for a `*`.
fn name_of(item: &SelectItem) -> Option<String> {
    match item {
        SelectItem::UnnamedExpr(expr) => Some(of(expr).unwrap_or_else(|| UNNAMED.to_owned())),
        SelectItem::ExprWithAlias { alias, .. } => Some(folded(alias)),
        _ => None,
    }
}

/// The place of the column that an expression of ORDER BY names or repeats.
fn sorted_by(by: &Expr, items: &[SelectItem], names: &[Option<String>]) -> Option<usize> {
    match by {
        // A number is a place already.
        Expr::Value(_) | Expr::CompoundIdentifier(_) => None,
        Expr::Identifier(name) => {
            let name = folded(name);
            let mut found = names.iter().enumerate().filter(|(_, other)| other.as_deref() == Some(name.as_str()));
            let (first, second) = (found.next(), found.next());
            first.filter(|_| second.is_none()).map(|(at, _)| at)
        }
        _ => {
            let text = by.to_string();
            items.iter().position(|item| match item {
                SelectItem::UnnamedExpr(expr) | SelectItem::ExprWithAlias { expr, .. } => expr.to_string() == text,
                _ => false,
            })
        }
    }
}

/// The names of columns that ORDER BY computes with. They mean columns of the tables, and not those of the answer.
fn columns_in(order: &[OrderByExpr], sorted: &[Option<usize>]) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for (by, at) in order.iter().zip(sorted) {
        if at.is_some() || matches!(by.expr, Expr::Identifier(_)) {
            continue;
        }
        let _ = each_expression(&by.expr, |node| {
            let name = match node {
                Expr::Identifier(name) => Some(name),
                Expr::CompoundIdentifier(parts) => parts.last(),
                _ => None,
            };
            names.extend(name.map(folded));
            ControlFlow::<()>::Continue(())
        });
    }
    names
}

fn folded(name: &Ident) -> String {
    if name.quote_style.is_some() { name.value.clone() } else { name.value.to_lowercase() }
}

fn of(expr: &Expr) -> Option<String> {
    let fixed = |name: &str| Some(name.to_owned());
    match expr {
        Expr::Identifier(name) => Some(folded(name)),
        Expr::CompoundIdentifier(names) => names.last().map(folded),
        Expr::Function(function) => Some(function_name(function)),
        Expr::Cast { expr, data_type, .. } => of(expr).or_else(|| Some(type_name(data_type))),
        Expr::TypedString(literal) => Some(type_name(&literal.data_type)),
        Expr::Nested(expr) | Expr::Collate { expr, .. } => of(expr),
        Expr::CompoundFieldAccess { root, access_chain } => match access_chain.last() {
            Some(AccessExpr::Dot(Expr::Identifier(name))) => Some(folded(name)),
            _ => of(root),
        },
        Expr::Case { else_result, .. } => match else_result.as_deref() {
            Some(result @ (Expr::Identifier(_) | Expr::CompoundIdentifier(_) | Expr::Function(_))) => of(result),
            _ => fixed("case"),
        },
        Expr::Subquery(query) => match query.body.as_ref() {
            SetExpr::Select(select) => match select.projection.first() {
                Some(SelectItem::UnnamedExpr(expr)) => of(expr),
                Some(SelectItem::ExprWithAlias { alias, .. }) => Some(folded(alias)),
                _ => None,
            },
            _ => None,
        },
        Expr::Exists { .. } => fixed("exists"),
        Expr::Array(_) => fixed("array"),
        Expr::Extract { .. } => fixed("extract"),
        Expr::Position { .. } => fixed("position"),
        Expr::Substring { .. } => fixed("substring"),
        Expr::Overlay { .. } => fixed("overlay"),
        Expr::Trim { .. } => fixed("btrim"),
        Expr::AtTimeZone { .. } => fixed("timezone"),
        Expr::Interval(_) => fixed("interval"),
        Expr::Ceil { .. } => fixed("ceil"),
        Expr::Floor { .. } => fixed("floor"),
        _ => None,
    }
}

/// As `pg_type` has it.
fn type_name(data_type: &DataType) -> String {
    let name = match data_type {
        DataType::Int(_) | DataType::Integer(_) => "int4",
        DataType::BigInt(_) => "int8",
        DataType::SmallInt(_) => "int2",
        DataType::Real => "float4",
        DataType::DoublePrecision | DataType::Double(_) | DataType::Float(_) => "float8",
        DataType::Boolean => "bool",
        DataType::Decimal(_) | DataType::Dec(_) | DataType::Numeric(_) => "numeric",
        DataType::Varchar(_) | DataType::CharacterVarying(_) => "varchar",
        DataType::Char(_) | DataType::Character(_) => "bpchar",
        DataType::Timestamp(_, TimezoneInfo::WithTimeZone | TimezoneInfo::Tz) => "timestamptz",
        DataType::Timestamp(..) => "timestamp",
        DataType::Time(..) => "time",
        other => {
            let name = other.to_string().to_lowercase();
            return name.rsplit('.').next().unwrap_or_default().to_owned();
        }
    };
    name.to_owned()
}

#[cfg(test)]
mod tests {
    use datafusion::sql::sqlparser::dialect::PostgreSqlDialect;
    use datafusion::sql::sqlparser::parser::Parser;

    use super::*;

    fn named(text: &str) -> (Option<Vec<String>>, String) {
        let mut statement = Parser::parse_sql(&PostgreSqlDialect {}, text).unwrap().remove(0);
        let names = name(&mut statement);
        (names, statement.to_string())
    }

    #[test]
    fn columns_without_a_name_have_that_of_postgresql() {
        let text = "SELECT 1, count(*), t.Id, 'a'::text, x::bigint, CASE WHEN a THEN 1 END, (SELECT max(b) FROM s), \
                    now()::date, EXISTS (SELECT 1), 1 AS \"B\", 2 AS C FROM t";
        let expected =
            ["?column?", "count", "id", "text", "x", "case", "max", "now", "exists", "B", "c"].map(str::to_owned);
        assert_eq!(named(text).0.unwrap(), expected);
        assert_eq!(named("SELECT 1, * FROM t").0, None);
        assert_eq!(named("DELETE FROM t").0, None);
    }

    #[test]
    fn a_column_that_is_there_twice_gets_another_name_for_the_engine() {
        let marked = |text: &str| text.replace('~', &MARK.to_string());
        for (text, expected, shown) in [
            (
                "SELECT 1, 1, a.id, b.id, 2 AS x, 3 AS x",
                "SELECT 1 AS \"?column?\", 1 AS \"?column?~1\", a.id, b.id, 2 AS x, 3 AS \"x~5\"",
                "?column? ?column? id id x x",
            ),
            ("SELECT a.id, upper(a.id) AS id FROM a", "SELECT a.id, upper(a.id) AS \"id~1\" FROM a", "id id"),
            ("SELECT a::TEXT, a FROM t", "SELECT a::TEXT AS \"a\", a AS \"a~1\" FROM t", "a a"),
            (
                "SELECT NULL, NULL UNION SELECT a, a",
                "SELECT NULL AS \"?column?\", NULL AS \"?column?~1\" UNION SELECT a, a AS \"a~1\"",
                "?column? ?column?",
            ),
        ] {
            let (names, text) = named(text);
            assert_eq!((text, names.unwrap().join(" ")), (marked(expected), shown.to_owned()));
        }
        assert_eq!(named("SELECT *, count(*) FROM t").1, marked("SELECT *, count(*) AS \"count~1\" FROM t"));
        assert_eq!((shown(&marked("count~1")), shown("a:1")), ("count", "a:1"));
    }

    #[test]
    fn order_by_finds_the_column_that_it_names_or_repeats() {
        let marked = |text: &str| text.replace('~', &MARK.to_string());
        for (text, expected) in [
            (
                "SELECT count(*) FROM t ORDER BY count DESC",
                "SELECT count(*) AS \"count\" FROM t ORDER BY \"count\" DESC",
            ),
            (
                "SELECT DISTINCT upper(a) FROM t ORDER BY upper(a), 1",
                "SELECT DISTINCT upper(a) AS \"upper\" FROM t ORDER BY \"upper\", 1",
            ),
            // Alone it is the text, and within an expression the number of the table.
            ("SELECT a::TEXT FROM t ORDER BY a", "SELECT a::TEXT AS \"a\" FROM t ORDER BY \"a\""),
            ("SELECT a::TEXT FROM t ORDER BY a + 1", "SELECT a::TEXT AS \"a~0\" FROM t ORDER BY a + 1"),
            ("SELECT a::TEXT FROM t ORDER BY t.a", "SELECT a::TEXT AS \"a~0\" FROM t ORDER BY t.a"),
            ("SELECT a, b FROM t ORDER BY b, a", "SELECT a, b FROM t ORDER BY b, a"),
            (
                "SELECT DISTINCT ON (upper(a)) upper(a) FROM t ORDER BY upper(a)",
                "SELECT DISTINCT ON (upper(a)) upper(a) AS \"upper\" FROM t ORDER BY upper(a)",
            ),
        ] {
            assert_eq!(named(text).1, marked(expected));
        }
    }

    #[test]
    fn inner_queries_and_new_tables_have_the_names_too() {
        for (text, expected) in [
            (
                "SELECT count FROM (SELECT count(*) FROM t) AS x",
                "SELECT count FROM (SELECT count(*) AS \"count\" FROM t) AS x",
            ),
            (
                "WITH x AS (SELECT max(a) FROM t) SELECT max FROM x",
                "WITH x AS (SELECT max(a) AS \"max\" FROM t) SELECT max FROM x",
            ),
            ("CREATE TABLE n AS SELECT max(a), 1 FROM t", "CREATE TABLE n AS SELECT max(a) AS \"max\", 1 FROM t"),
            ("CREATE VIEW n AS SELECT a, a FROM t", "CREATE VIEW n AS SELECT a, a FROM t"),
            ("EXPLAIN SELECT max(a) FROM t", "EXPLAIN SELECT max(a) AS \"max\" FROM t"),
        ] {
            assert_eq!(named(text).1, expected);
        }
        let (_, text) = named("INSERT INTO t SELECT 1, NULL, NULL");
        assert_eq!(text.matches(MARK).count(), 2, "{text}");
    }
}
