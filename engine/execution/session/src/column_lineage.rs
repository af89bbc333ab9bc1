//! Which columns of its tables a query's columns are made of. Pure: a walk over the logical plan.
//!
//! Reported are columns whose values end up in a column, not those that only decide which rows there are (`WHERE`, `JOIN`,
//! `GROUP BY` of others). Where a plan has a node that this does not know, nothing is reported of what comes through it: a
//! lineage that is not there is better than a wrong one.

use std::collections::{BTreeMap, BTreeSet};

use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::common::{Column, DFSchema, JoinType};
use datafusion::logical_expr::expr::InSubquery;
use datafusion::logical_expr::utils::grouping_set_to_exprlist;
use datafusion::logical_expr::{Distinct, Expr, Join, LogicalPlan, TableScan};
use lake_engine_base::new_rows::plain_name;
use lake_engine_unnest::shared_rows::as_shared;
use lake_telemetry::lineage::Transformation;

/// A column of something that is read.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Source {
    /// As the query names it, folded; or its URL.
    pub table: String,
    /// As the table names it.
    pub column: String,
}

/// What a column is made of.
pub type Origins = BTreeMap<Source, Transformation>;

/// The query's columns, in order, each with what it is made of; of some that is nothing, such as literals.
pub fn origins_by_column(query: &LogicalPlan) -> Vec<(String, Origins)> {
    let names = query.schema().fields().iter().map(|field| field.name().clone());
    names.zip(origins(query)).collect()
}

/// The columns without which the query would fail or give other columns: those that it names anywhere, and those that a `*`
/// brings into its rows.
pub fn needed(query: &LogicalPlan) -> BTreeSet<Source> {
    let mut found: BTreeSet<Source> = origins(query).into_iter().flat_map(Origins::into_keys).collect();
    // The walks themselves have no errors.
    let _ = query.apply_with_subqueries(|node| {
        found.extend(named_by(node));
        Ok(TreeNodeRecursion::Continue)
    });
    found
}

/// How many of the first items of a node just pass on all columns of its input, or of the left side of a join below it.
fn star_width(node: &LogicalPlan) -> usize {
    let LogicalPlan::Projection(projection) = node else { return 0 };
    // The resolver numbers columns of one name: `price AS price#7`.
    let is_passed = |(column, item): (Column, &Expr)| match item {
        Expr::Alias(alias) => {
            alias.expr.try_as_col() == Some(&column) && alias.name.starts_with(&format!("{}#", column.name))
        }
        other => other.try_as_col() == Some(&column),
    };
    let mut input = projection.input.as_ref();
    loop {
        let width = input.schema().fields().len();
        if width <= projection.expr.len() && input.schema().columns().into_iter().zip(&projection.expr).all(is_passed) {
            return width;
        }
        input = match input {
            LogicalPlan::Join(join) => &join.left,
            LogicalPlan::Filter(filter) => &filter.input,
            LogicalPlan::Window(window) => &window.input,
            _ => return 0,
        };
    }
}

/// What the expressions of one node are made of, with what they hand to subqueries and get from them.
fn named_by(node: &LogicalPlan) -> Vec<Source> {
    let (mut columns, mut found) = (Vec::new(), Vec::new());
    for expression in node.expressions().iter().skip(star_width(node)) {
        let _ = expression.apply(|part| {
            let subquery = match part {
                Expr::Column(column) => {
                    columns.push(column.clone());
                    None
                }
                Expr::Exists(exists) => Some(&exists.subquery),
                Expr::InSubquery(InSubquery { subquery, .. }) | Expr::ScalarSubquery(subquery) => {
                    found.extend(origins(&subquery.subquery).into_iter().flat_map(Origins::into_keys));
                    Some(subquery)
                }
                _ => None,
            };
            for outer in subquery.into_iter().flat_map(|subquery| &subquery.outer_ref_columns) {
                if let Expr::OuterReferenceColumn(_, column) = outer {
                    columns.push(column.clone());
                }
            }
            Ok(TreeNodeRecursion::Continue)
        });
    }
    if columns.is_empty() {
        return found;
    }
    for input in node.inputs() {
        let known = origins(input);
        let places = columns.iter().filter_map(|column| input.schema().maybe_index_of_column(column));
        found.extend(places.filter_map(|place| known.get(place)).flat_map(|origins| origins.keys().cloned()));
    }
    found
}

/// What each column of a scan is made of.
pub(crate) type ScanOrigins<'a> = &'a dyn Fn(&TableScan) -> Vec<Origins>;

/// The columns of a scan as those of a table with this name.
pub(crate) fn own_columns(scan: &TableScan, table: &str) -> Vec<Origins> {
    let itself = |column: &str| {
        Origins::from([(Source { table: table.to_owned(), column: column.to_owned() }, Transformation::Identity)])
    };
    scan.projected_schema.fields().iter().map(|field| itself(field.name())).collect()
}

fn origins(plan: &LogicalPlan) -> Vec<Origins> {
    origins_with(plan, &|scan| own_columns(scan, &plain_name(&scan.table_name)))
}

/// One for each column of the plan.
pub(crate) fn origins_with(plan: &LogicalPlan, of_scan: ScanOrigins<'_>) -> Vec<Origins> {
    let origins = |plan: &LogicalPlan| origins_with(plan, of_scan);
    let found = match plan {
        LogicalPlan::TableScan(scan) => of_scan(scan),
        LogicalPlan::Projection(projection) => of_expressions(&projection.expr, &projection.input, of_scan),
        LogicalPlan::Aggregate(aggregate) => {
            let input = origins(&aggregate.input);
            let made = |expression: &Expr| of_expression(expression, aggregate.input.schema(), &input, of_scan);
            let keys = grouping_set_to_exprlist(&aggregate.group_expr).unwrap_or_default();
            let has_id = matches!(aggregate.group_expr.first(), Some(Expr::GroupingSet(_)));
            let keys = keys.into_iter().map(made).chain(has_id.then(Origins::new));
            keys.chain(aggregate.aggr_expr.iter().map(made)).collect()
        }
        LogicalPlan::Window(window) => {
            let mut all = origins(&window.input);
            let schema = window.input.schema();
            let made: Vec<Origins> =
                window.window_expr.iter().map(|expression| of_expression(expression, schema, &all, of_scan)).collect();
            all.extend(made);
            all
        }
        LogicalPlan::Join(join) => of_join(join, of_scan),
        LogicalPlan::Union(union) => {
            let mut all = vec![Origins::new(); plan.schema().fields().len()];
            for input in &union.inputs {
                for (column, more) in all.iter_mut().zip(origins(input)) {
                    add(column, more, Transformation::Identity);
                }
            }
            all
        }
        LogicalPlan::RecursiveQuery(query) => {
            let mut all = origins(&query.static_term);
            for (column, mut more) in all.iter_mut().zip(origins(&query.recursive_term)) {
                more.retain(|source, _| source.table != query.name.to_lowercase());
                add(column, more, Transformation::Identity);
            }
            all
        }
        LogicalPlan::Distinct(Distinct::On(distinct)) => {
            of_expressions(&distinct.select_expr, &distinct.input, of_scan)
        }
        LogicalPlan::Distinct(Distinct::All(input)) => origins(input),
        LogicalPlan::Unnest(unnest) => {
            let input = origins(&unnest.input);
            let of_column = |index: &usize| {
                let mut made = Origins::new();
                add(&mut made, input.get(*index).cloned().unwrap_or_default(), Transformation::Expression);
                made
            };
            unnest.dependency_indices.iter().map(of_column).collect()
        }
        LogicalPlan::Filter(filter) => origins(&filter.input),
        LogicalPlan::Sort(sort) => origins(&sort.input),
        LogicalPlan::Limit(limit) => origins(&limit.input),
        LogicalPlan::Repartition(repartition) => origins(&repartition.input),
        LogicalPlan::SubqueryAlias(alias) => origins(&alias.input),
        LogicalPlan::Subquery(subquery) => origins(&subquery.subquery),
        _ => as_shared(plan).map(|shared| origins(&shared.input)).unwrap_or_default(),
    };
    let columns = plan.schema().fields().len();
    if found.len() == columns { found } else { vec![Origins::new(); columns] }
}

fn of_join(join: &Join, of_scan: ScanOrigins<'_>) -> Vec<Origins> {
    let (mut left, mut right) = (origins_with(&join.left, of_scan), origins_with(&join.right, of_scan));
    match join.join_type {
        JoinType::LeftSemi | JoinType::LeftAnti => left,
        JoinType::RightSemi | JoinType::RightAnti => right,
        // The mark says whether there was a match.
        JoinType::LeftMark => {
            left.push(Origins::new());
            left
        }
        JoinType::RightMark => {
            right.push(Origins::new());
            right
        }
        JoinType::Inner | JoinType::Left | JoinType::Right | JoinType::Full => {
            left.extend(right);
            left
        }
    }
}

fn of_expressions(expressions: &[Expr], input: &LogicalPlan, of_scan: ScanOrigins<'_>) -> Vec<Origins> {
    let known = origins_with(input, of_scan);
    expressions.iter().map(|expression| of_expression(expression, input.schema(), &known, of_scan)).collect()
}

/// What an expression over columns of `schema` is made of, whose own origins are `input`.
fn of_expression(expression: &Expr, schema: &DFSchema, input: &[Origins], of_scan: ScanOrigins<'_>) -> Origins {
    let kind = kind(expression);
    let mut found = Origins::new();
    let walked = expression.apply(|node| {
        match node {
            Expr::Column(column) => {
                let known = schema.maybe_index_of_column(column).and_then(|index| input.get(index));
                add(&mut found, known.cloned().unwrap_or_default(), kind);
            }
            Expr::ScalarSubquery(subquery) => {
                let first = origins_with(&subquery.subquery, of_scan).into_iter().next();
                add(&mut found, first.unwrap_or_default(), kind);
            }
            _ => {}
        }
        Ok(TreeNodeRecursion::Continue)
    });
    // The walk itself has no errors.
    if walked.is_ok() { found } else { Origins::new() }
}

fn kind(expression: &Expr) -> Transformation {
    match expression {
        Expr::Column(_) => Transformation::Identity,
        Expr::Alias(alias) => kind(&alias.expr),
        Expr::AggregateFunction(_) | Expr::WindowFunction(_) => Transformation::Aggregation,
        _ => Transformation::Expression,
    }
}

/// Adds `more`, of which something of this `kind` is made: the more is done to a column on its way, the more counts.
pub(crate) fn add(found: &mut Origins, more: Origins, kind: Transformation) {
    for (source, before) in more {
        let made = before.max(kind);
        let known = found.entry(source).or_insert(made);
        *known = made.max(*known);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use arrow::datatypes::{DataType, Field, Schema};
    use datafusion::catalog::MemorySchemaProvider;
    use datafusion::common::TableReference;
    use datafusion::datasource::empty::EmptyTable;
    use datafusion::prelude::SessionContext;

    use super::*;

    fn session() -> SessionContext {
        let session = SessionContext::new();
        let catalog = session.catalog("datafusion").unwrap();
        catalog.register_schema("bronze", Arc::new(MemorySchemaProvider::new())).unwrap();
        let table = |columns: &[(&str, DataType)]| {
            let fields: Vec<Field> = columns.iter().map(|(name, kind)| Field::new(*name, kind.clone(), true)).collect();
            Arc::new(EmptyTable::new(Arc::new(Schema::new(fields))))
        };
        let orders = table(&[("id", DataType::Int64), ("shop", DataType::Int64), ("price", DataType::Float64)]);
        session.register_table(TableReference::partial("bronze", "orders"), orders).unwrap();
        let shops = table(&[("id", DataType::Int64), ("City", DataType::Utf8)]);
        session.register_table(TableReference::bare("shops"), shops).unwrap();
        session
    }

    /// `column <- table.column kind, …` for each column of the query.
    async fn reported(sql: &str) -> Vec<String> {
        let frame = session().sql(sql).await.unwrap();
        let reported = origins_by_column(frame.logical_plan()).into_iter().map(|(column, origins)| {
            let origin =
                |(source, kind): (&Source, &Transformation)| format!("{}.{} {kind:?}", source.table, source.column);
            format!("{column} <- {}", origins.iter().map(origin).collect::<Vec<_>>().join(", "))
        });
        reported.collect()
    }

    #[tokio::test]
    async fn columns_expressions_and_aggregates_are_told_apart() {
        let rows = [
            (
                "SELECT id, price AS amount FROM bronze.orders",
                vec!["id <- bronze.orders.id Identity", "amount <- bronze.orders.price Identity"],
            ),
            (
                "SELECT id + shop AS n, 'x' AS x FROM bronze.orders WHERE price > 1",
                vec!["n <- bronze.orders.id Expression, bronze.orders.shop Expression", "x <- "],
            ),
            (
                "SELECT shop, sum(price) / count(*) AS mean FROM bronze.orders GROUP BY shop",
                vec!["shop <- bronze.orders.shop Identity", "mean <- bronze.orders.price Aggregation"],
            ),
            (
                "SELECT id, row_number() OVER (PARTITION BY shop ORDER BY price) AS place FROM bronze.orders",
                vec![
                    "id <- bronze.orders.id Identity",
                    "place <- bronze.orders.price Aggregation, bronze.orders.shop Aggregation",
                ],
            ),
        ];
        for (sql, expected) in rows {
            assert_eq!(reported(sql).await, expected, "{sql}");
        }
    }

    #[tokio::test]
    async fn columns_are_followed_through_joins_unions_and_nested_queries() {
        let rows = [
            (
                "WITH paid AS (SELECT shop, upper(\"City\") AS city, price FROM bronze.orders AS o \
                 JOIN shops AS s ON o.shop = s.id) \
                 SELECT city, max(price) AS most FROM paid GROUP BY city ORDER BY most LIMIT 3",
                vec!["city <- shops.City Expression", "most <- bronze.orders.price Aggregation"],
            ),
            (
                "SELECT id FROM bronze.orders UNION ALL SELECT id * 2 FROM shops",
                vec!["id <- bronze.orders.id Identity, shops.id Expression"],
            ),
            (
                "SELECT DISTINCT id FROM shops WHERE id IN (SELECT shop FROM bronze.orders)",
                vec!["id <- shops.id Identity"],
            ),
            (
                "SELECT id, (SELECT max(price) FROM bronze.orders) AS most FROM shops",
                vec!["id <- shops.id Identity", "most <- bronze.orders.price Aggregation"],
            ),
            ("SELECT * FROM (VALUES (1), (2)) AS t(n)", vec!["n <- "]),
        ];
        for (sql, expected) in rows {
            assert_eq!(reported(sql).await, expected, "{sql}");
        }
    }

    #[tokio::test]
    async fn a_query_needs_the_columns_that_it_names_and_those_that_it_gives() {
        for (sql, expected) in [
            ("SELECT * FROM shops", "shops.City shops.id"),
            ("SELECT count(*) AS n FROM shops", ""),
            ("WITH o AS (SELECT * FROM bronze.orders) SELECT id FROM o WHERE price > 1", "orders.id orders.price"),
            ("SELECT id FROM (SELECT id, price FROM bronze.orders) AS o", "orders.id orders.price"),
            (
                "SELECT price FROM bronze.orders AS o JOIN shops AS s ON o.shop = s.id",
                "orders.price orders.shop shops.id",
            ),
            ("SELECT max(price) AS most FROM bronze.orders GROUP BY ROLLUP (shop)", "orders.price orders.shop"),
            (
                "SELECT 1 AS one FROM shops AS s WHERE EXISTS (SELECT * FROM bronze.orders WHERE shop = s.id)",
                "orders.shop shops.id",
            ),
        ] {
            let frame = session().sql(sql).await.unwrap();
            let name = |source: &Source| format!("{}.{}", source.table.trim_start_matches("bronze."), source.column);
            let found: Vec<String> = needed(frame.logical_plan()).iter().map(name).collect();
            assert_eq!(found.join(" "), expected, "{sql}");
        }
    }

    #[tokio::test]
    async fn columns_that_are_added_to_a_frame_are_made_of_nothing() {
        use datafusion::logical_expr::lit;

        let frame = session().table("shops").await.unwrap().with_column("_run_id", lit("app-1")).unwrap();
        let reported = origins_by_column(frame.logical_plan());
        let made: Vec<(&str, usize)> = reported.iter().map(|(name, origins)| (name.as_str(), origins.len())).collect();
        assert_eq!(made, [("id", 1), ("City", 1), ("_run_id", 0)]);
    }
}
