//! `LATERAL VIEW explode(items) v AS item`: a row for each item that a row holds, and `stack`. Pure.
//!
//! DataFusion has no table that is made of the row beside it and has several rows. So a view is written as a join with a
//! function, which no one writes by that name, and is planned here as what DataFusion calls unnesting.

use std::ops::ControlFlow;

use arrow::datatypes::{DataType, Fields};
use datafusion::common::{Column, DFSchema, Location, NullHandling, UnnestOptions};
use datafusion::error::{DataFusionError, Result};
use datafusion::functions::core::expr_fn::get_field;
use datafusion::functions_nested::expr_fn::{array_length, map_keys, map_values, range};
use datafusion::logical_expr::planner::{PlannedRelation, RelationPlanner, RelationPlannerContext, RelationPlanning};
use datafusion::logical_expr::{Expr, ExprSchemable, LogicalPlanBuilder, cast, lit};
use datafusion::sql::sqlparser::ast::{
    Expr as Sql, FunctionArg, FunctionArgExpr, GroupByExpr, Ident, Join, JoinConstraint, JoinOperator, LateralView,
    ObjectName, Query, Select, SelectItem, SelectItemQualifiedWildcardKind, SetExpr, Spanned, TableAlias,
    TableAliasColumnDef, TableFactor, TableWithJoins, Value, VisitorMut, WildcardAdditionalOptions,
};
use lake_engine_base::missing_columns::ambiguous;
use lake_job::MAKE_ROWS;
use lake_job::walk::{Tree, each_expression, each_expression_mut, walk_mut};
use lake_proto::quantity::counted;

use super::constants::type_parts;
use super::expressions::{arguments, call, expressions, name};
use super::syntax::refused;

/// The view that a function of a SELECT list becomes.
const MADE: &str = "made_rows";
/// The query that its rows are made of.
const MADE_OF: &str = "made_of";

const KNOWN: &str = "LATERAL VIEW takes explode, posexplode, inline, stack or json_tuple of an array or map";

/// Writes `SELECT id, explode(items) FROM t` as a view: there the type of the items is known, which names the columns.
pub(super) fn lift(select: &mut Select) {
    lift_several(select);
    let is_star = |item: &SelectItem| matches!(item, SelectItem::Wildcard(_));
    let is_grouped = !matches!(&select.group_by, GroupByExpr::Expressions(keys, _) if keys.is_empty());
    let Some(place) = select.projection.iter().position(makes_rows) else { return };
    let (before, after) = select.projection.split_at(place);
    // A star has the columns of the view, too, at its end.
    let is_in_star = before.last().is_some_and(is_star) && after.len() == 1;
    let stars = select.projection.iter().filter(|item| is_star(item)).count();
    if select.from.is_empty() || is_grouped || after.iter().skip(1).any(makes_rows) || stars != usize::from(is_in_star)
    {
        return;
    }
    let (lateral_view, lateral_col_alias) = match select.projection.remove(place) {
        SelectItem::UnnamedExpr(expr) => (expr, Vec::new()),
        SelectItem::ExprWithAlias { expr, alias } => (expr, vec![alias]),
        SelectItem::ExprWithAliases { expr, aliases } => (expr, aliases),
        _ => return,
    };
    let view = ObjectName::from(Ident::new(MADE));
    if !is_in_star {
        let columns = SelectItemQualifiedWildcardKind::ObjectName(view.clone());
        select.projection.insert(place, SelectItem::QualifiedWildcard(columns, WildcardAdditionalOptions::default()));
    }
    select.lateral_views.push(LateralView { lateral_view, lateral_view_name: view, lateral_col_alias, outer: false });
}

/// `SELECT explode(a), explode(b) FROM t` has each item of one beside each of the other. DataFusion would pair them.
fn lift_several(select: &mut Select) {
    let generator = |item: &SelectItem| {
        let (expr, names) = match item {
            SelectItem::UnnamedExpr(expr) => (expr, Vec::new()),
            SelectItem::ExprWithAlias { expr, alias } => (expr, vec![alias.clone()]),
            SelectItem::ExprWithAliases { expr, aliases } => (expr, aliases.clone()),
            _ => return None,
        };
        matches!(expr, Sql::Function(function) if MAKE_ROWS.contains(&name(function).as_str()))
            .then(|| (expr.clone(), names))
    };
    if select.projection.iter().filter_map(generator).count() < 2 {
        return;
    }
    if select.from.is_empty()
        && let Ok(subquery) = lake_job::spark_query("SELECT 1 AS only_row")
    {
        let relation = TableFactor::Derived { lateral: false, subquery, alias: None, sample: None };
        select.from.push(TableWithJoins { relation, joins: Vec::new() });
    }
    // A star has the columns of the views, too.
    let has_star = select.projection.iter().any(|item| matches!(item, SelectItem::Wildcard(_)));
    for (at, item) in std::mem::take(&mut select.projection).into_iter().enumerate() {
        let Some((lateral_view, lateral_col_alias)) = generator(&item) else {
            select.projection.push(item);
            continue;
        };
        let view = ObjectName::from(Ident::new(format!("{MADE}_{at}")));
        if !has_star {
            let columns = SelectItemQualifiedWildcardKind::ObjectName(view.clone());
            select.projection.push(SelectItem::QualifiedWildcard(columns, WildcardAdditionalOptions::default()));
        }
        select.lateral_views.push(LateralView {
            lateral_view,
            lateral_view_name: view,
            lateral_col_alias,
            outer: false,
        });
    }
}

/// Writes `FROM explode(array(1, 2))` as a subquery.
///
/// # Errors
/// None that a text can cause.
pub(super) fn write_alone(factor: &mut TableFactor) -> Result<()> {
    let TableFactor::Table { name, args: Some(given), alias, .. } = factor else { return Ok(()) };
    let name = name.to_string();
    if !MAKE_ROWS.contains(&name.as_str()) {
        return Ok(());
    }
    let mut subquery = lake_job::spark_query("SELECT 1 FROM (SELECT 1 AS only_row)")?;
    if let SetExpr::Select(select) = subquery.body.as_mut() {
        select.projection = vec![SelectItem::UnnamedExpr(call(&name, expressions(&given.args)))];
    }
    *factor = TableFactor::Derived { lateral: false, subquery, alias: alias.take(), sample: None };
    Ok(())
}

/// Whether the item is a function whose columns only a view can have. With names for its columns, `explode` needs none.
fn makes_rows(item: &SelectItem) -> bool {
    let (expr, names) = match item {
        SelectItem::UnnamedExpr(expr) => (expr, 0),
        SelectItem::ExprWithAlias { expr, .. } => (expr, 1),
        SelectItem::ExprWithAliases { expr, aliases } => (expr, aliases.len()),
        _ => return false,
    };
    let Sql::Function(function) = expr else { return false };
    match name(function).as_str() {
        "inline" | "inline_outer" | "json_tuple" => true,
        // Of a map, with its keys and values.
        "posexplode" | "posexplode_outer" if names == 3 => true,
        other => names == 0 && MAKE_ROWS.contains(&other),
    }
}

/// Whether a name that the error calls ambiguous means a column of the table now. In `SELECT value, explode(prices) FROM t`
/// it can mean no other: the list does not see the columns that its function makes.
pub(super) fn resolve(sql: &mut dyn Tree, error: &DataFusionError) -> bool {
    let Some((name, place)) = ambiguous(error) else { return false };
    if walk_mut(sql, &mut Unnamed).is_break() {
        return true;
    }
    let Some(place) = place else { return false };
    matches!(walk_mut(sql, &mut Ambiguous { name, place }), ControlFlow::Break(true))
}

/// Names a query that a view stands beside. Without one, DataFusion takes no column of the view that is called like its own.
struct Unnamed;

impl VisitorMut for Unnamed {
    type Break = ();

    fn post_visit_select(&mut self, select: &mut Select) -> ControlFlow<()> {
        let Some((TableFactor::Derived { alias: alias @ None, .. }, _)) = beside_view(select) else {
            return ControlFlow::Continue(());
        };
        *alias = Some(TableAlias { explicit: true, name: Ident::new(MADE_OF), columns: Vec::new(), at: None });
        ControlFlow::Break(())
    }
}

struct Ambiguous<'a> {
    name: &'a str,
    place: Location,
}

impl Ambiguous<'_> {
    fn is_it(&self, node: &Sql) -> bool {
        matches!(node, Sql::Identifier(name) if name.value == self.name && self.place == name.span.start.into())
    }

    fn is_in(&self, sql: &dyn Tree) -> bool {
        let found = |node: &Sql| if self.is_it(node) { ControlFlow::Break(()) } else { ControlFlow::Continue(()) };
        each_expression(sql, found).is_break()
    }
}

/// Ends where the name is, with whether it has a table now. It belongs to the innermost query around it.
impl VisitorMut for Ambiguous<'_> {
    type Break = bool;

    fn post_visit_select(&mut self, select: &mut Select) -> ControlFlow<bool> {
        if !self.is_in(select) {
            return ControlFlow::Continue(());
        }
        let Some(table) = lifted_from(select) else { return ControlFlow::Break(false) };
        let _ = each_expression_mut(select, |node| {
            if self.is_it(node)
                && let Sql::Identifier(name) = node
            {
                *node = Sql::CompoundIdentifier(vec![table.clone(), name.clone()]);
            }
            ControlFlow::<()>::Continue(())
        });
        ControlFlow::Break(true)
    }

    fn post_visit_query(&mut self, query: &mut Query) -> ControlFlow<bool> {
        if self.is_in(query) { ControlFlow::Break(false) } else { ControlFlow::Continue(()) }
    }
}

/// The name of the one table that a SELECT has beside what [`lift`] made.
fn lifted_from(select: &mut Select) -> Option<Ident> {
    match beside_view(select)? {
        (_, view) if view != MADE => None,
        (TableFactor::Table { alias: Some(alias), .. } | TableFactor::Derived { alias: Some(alias), .. }, _) => {
            Some(alias.name.clone())
        }
        (TableFactor::Table { name, .. }, _) => name.0.last().and_then(|part| part.as_ident()).cloned(),
        _ => None,
    }
}

/// What a SELECT has beside its only view, and the name of that, as [`join`] leaves them.
fn beside_view(select: &mut Select) -> Option<(&mut TableFactor, &str)> {
    let [TableWithJoins { relation: TableFactor::NestedJoin { table_with_joins: tables, .. }, .. }] =
        select.from.as_mut_slice()
    else {
        return None;
    };
    let TableWithJoins { relation, joins } = tables.as_mut();
    match joins.as_slice() {
        [Join { relation: TableFactor::Function { lateral: true, alias: Some(view), .. }, .. }] => {
            Some((relation, view.name.value.as_str()))
        }
        _ => None,
    }
}

/// Writes the views of a SELECT as joins of its tables: `t CROSS JOIN LATERAL explode(items) AS v(item)`.
///
/// # Errors
/// For what is no function.
pub(super) fn join(select: &mut Select) -> Result<()> {
    let mut views = Vec::new();
    if let Some(mut last) = select.from.pop() {
        // `FROM orders CROSS JOIN LATERAL explode(items) AS t(item)` is the same as with a comma.
        let is_view = |join: &&Join| {
            join.join_operator == JoinOperator::CrossJoin(JoinConstraint::None)
                && matches!(join.relation, TableFactor::Function { lateral: true, alias: Some(_), .. })
        };
        let crossed = last.joins.split_off(last.joins.len() - last.joins.iter().rev().take_while(is_view).count());
        select.from.push(last);
        select
            .from
            .extend(crossed.into_iter().map(|join| TableWithJoins { relation: join.relation, joins: Vec::new() }));
    }
    for TableWithJoins { relation, joins } in std::mem::take(&mut select.from) {
        match relation {
            // `FROM orders, LATERAL explode(items) AS t(item)`.
            TableFactor::Function { lateral: true, name, args, alias: Some(alias), .. } if joins.is_empty() => {
                views.push(LateralView {
                    lateral_view: call(&name.to_string(), expressions(&args)),
                    lateral_view_name: alias.name.into(),
                    lateral_col_alias: alias.columns.into_iter().map(|column| column.name).collect(),
                    outer: false,
                });
            }
            relation => select.from.push(TableWithJoins { relation, joins }),
        }
    }
    views.append(&mut select.lateral_views);
    for LateralView { lateral_view, lateral_view_name, lateral_col_alias, outer } in views {
        let place = lateral_view.span();
        let (Sql::Function(function), Some(table)) = (lateral_view, table(std::mem::take(&mut select.from))) else {
            return Err(refused(place, KNOWN));
        };
        let name = function.name.to_string().to_lowercase();
        let (name, arguments) = match name.as_str() {
            "json_tuple" => ("inline".to_owned(), vec![call("array", vec![Sql::Function(function)])]),
            "stack" => (name, stacked(&arguments(&function)).ok_or_else(|| refused(place, STACK))?),
            _ => (name, arguments(&function)),
        };
        let name = if outer { format!("{}_outer", name.trim_end_matches("_outer")) } else { name };
        let view = lateral_view_name.0.last().and_then(|part| part.as_ident()).cloned();
        let column = |name| TableAliasColumnDef { name, data_type: None };
        let relation = TableFactor::Function {
            lateral: true,
            name: Ident::with_span(place, name).into(),
            args: arguments.into_iter().map(|value| FunctionArg::Unnamed(FunctionArgExpr::Expr(value))).collect(),
            with_ordinality: false,
            alias: Some(TableAlias {
                explicit: true,
                name: view.unwrap_or_else(|| Ident::new("")),
                columns: lateral_col_alias.into_iter().map(column).collect(),
                at: None,
            }),
        };
        select.from = vec![TableWithJoins { relation: joined(table, vec![cross(relation)]), joins: Vec::new() }];
    }
    Ok(())
}

pub(super) const STACK: &str = "stack takes how many rows it fills, a number up to 10000, and their values";

const MOST_ROWS: usize = 10_000;

/// `stack(2, 'a', a, 'b', b)` fills two rows, so its columns have the items of `('a', 'b')` and `(a, b)`. Where there are no
/// values left, they are NULL.
pub(super) fn stacked(arguments: &[Sql]) -> Option<Vec<Sql>> {
    let (Sql::Value(rows), values) = arguments.split_first()? else { return None };
    let Value::Number(rows, _) = &rows.value else { return None };
    let rows = rows.parse().ok().filter(|rows: &usize| (1..=MOST_ROWS).contains(rows))?;
    let width = values.len().div_ceil(rows);
    let value = |at: usize| values.get(at).cloned().unwrap_or_else(|| Sql::Value(Value::Null.with_empty_span()));
    let column = |at: usize| {
        let mut column = call("array", (0..rows).map(|row| value(row * width + at)).collect());
        type_parts(&mut column);
        column
    };
    Some((0..width).map(column).collect())
}

/// All that a FROM names, as one table.
fn table(from: Vec<TableWithJoins>) -> Option<TableFactor> {
    let mut from = from.into_iter();
    let TableWithJoins { relation, mut joins } = from.next()?;
    for TableWithJoins { relation, joins: others } in from {
        joins.push(cross(if others.is_empty() { relation } else { joined(relation, others) }));
    }
    Some(if joins.is_empty() { relation } else { joined(relation, joins) })
}

fn joined(relation: TableFactor, joins: Vec<Join>) -> TableFactor {
    TableFactor::NestedJoin { table_with_joins: Box::new(TableWithJoins { relation, joins }), alias: None }
}

fn cross(relation: TableFactor) -> Join {
    Join { relation, global: false, join_operator: JoinOperator::CrossJoin(JoinConstraint::None) }
}

/// A list, the items of which become rows.
struct List {
    items: Expr,
    /// Of the columns; those of a struct's fields, if an item is one.
    names: Vec<String>,
    is_of_structs: bool,
}

/// Plans views.
#[derive(Debug)]
pub(super) struct Views;

impl RelationPlanner for Views {
    fn plan_relation(
        &self,
        relation: TableFactor,
        context: &mut dyn RelationPlannerContext,
    ) -> Result<RelationPlanning> {
        let TableFactor::NestedJoin { table_with_joins: tables, alias: None } = relation else {
            return Ok(RelationPlanning::Original(Box::new(relation)));
        };
        let [Join { relation: TableFactor::Function { lateral: true, name, args, alias: Some(view), .. }, .. }] =
            tables.joins.as_slice()
        else {
            let relation = TableFactor::NestedJoin { table_with_joins: tables, alias: None };
            return Ok(RelationPlanning::Original(Box::new(relation)));
        };
        let table = context.plan(tables.relation.clone())?;
        let schema = table.schema().clone();
        let values = expressions(args).into_iter().map(|value| context.sql_to_expr(value, &schema));
        let values = values.collect::<Result<Vec<Expr>>>()?;
        let function = name.to_string();
        let (function, null_handling) = match function.strip_suffix("_outer") {
            Some(function) => (function, NullHandling::PreserveAndExpandEmpty),
            None => (function.as_str(), NullHandling::Drop),
        };
        let Some(lists) = lists(function, values, &schema)? else { return Err(refused(name.span(), KNOWN)) };

        let view_name = &view.name.value;
        let list_name = |at: usize| format!("{view_name}[{at}]");
        let kept: Vec<Expr> = schema.iter().map(|column| Expr::Column(Column::from(column))).collect();
        let mut columns = kept.clone();
        let mut made = Vec::new();
        for (at, List { items, names, is_of_structs }) in lists.into_iter().enumerate() {
            columns.push(items.alias(list_name(at)));
            let item = Expr::Column(Column::from_name(list_name(at)));
            made.extend(names.into_iter().map(|name| {
                let value = if is_of_structs { get_field(item.clone(), name.clone()) } else { item.clone() };
                (value, name)
            }));
        }
        if !view.columns.is_empty() && view.columns.len() != made.len() {
            let message = format!("{function} gives {}, not {}", counted(made.len(), "column"), view.columns.len());
            return Err(refused(name.span(), message));
        }
        let unnested = (0..columns.len() - kept.len()).map(|at| Column::from_name(list_name(at))).collect();
        let made = made.into_iter().enumerate().map(|(at, (value, name))| {
            let name = view.columns.get(at).map_or(name, |column| column.name.value.clone());
            value.alias_qualified(Some(view_name.as_str()), name)
        });
        let plan = LogicalPlanBuilder::from(table)
            .project(columns)?
            .unnest_columns_with_options(unnested, UnnestOptions::new().with_null_handling(null_handling))?
            .project(kept.into_iter().chain(made))?
            .build()?;
        Ok(RelationPlanning::Planned(Box::new(PlannedRelation::new(plan, None))))
    }
}

/// The lists that a function makes of its arguments; they have the same length.
fn lists(function: &str, values: Vec<Expr>, schema: &DFSchema) -> Result<Option<Vec<List>>> {
    let list = |items, name: String| List { items, names: vec![name], is_of_structs: false };
    if function == "stack" {
        return Ok(Some(values.into_iter().enumerate().map(|(at, items)| list(items, format!("col{at}"))).collect()));
    }
    let Ok([value]) = <[Expr; 1]>::try_from(values) else { return Ok(None) };
    let kind = value.get_type(schema)?;
    let mut lists = match (function, &kind) {
        ("explode" | "posexplode", DataType::Map(..)) => {
            vec![list(map_keys(value.clone()), "key".to_owned()), list(map_values(value), "value".to_owned())]
        }
        ("explode" | "posexplode", kind) if kind.is_list() => vec![list(value, "col".to_owned())],
        ("inline", kind) => {
            let Some(fields) = fields(kind) else { return Ok(None) };
            let names = fields.iter().map(|field| field.name().clone()).collect();
            vec![List { items: value, names, is_of_structs: true }]
        }
        _ => return Ok(None),
    };
    if function == "posexplode"
        && let Some(first) = lists.first()
    {
        let length = cast(array_length(first.items.clone()), DataType::Int64);
        let places = range(lit(0_i64), length, lit(1_i64));
        lists.insert(0, list(cast(places, DataType::new_list(DataType::Int32, true)), "pos".to_owned()));
    }
    Ok(Some(lists))
}

/// Those of the structs in a list.
fn fields(kind: &DataType) -> Option<&Fields> {
    let (DataType::List(item) | DataType::LargeList(item) | DataType::FixedSizeList(item, _)) = kind else {
        return None;
    };
    match item.data_type() {
        DataType::Struct(fields) => Some(fields),
        _ => None,
    }
}
