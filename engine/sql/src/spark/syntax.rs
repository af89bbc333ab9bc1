//! Spark's SQL in the constructs that DataFusion's planner has: a rewriting of the syntax tree. Pure.
//!
//! What cannot be written so is refused here, at its place and with what does the same.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use datafusion::common::{Diagnostic, Span};
use datafusion::error::{DataFusionError, Result};
use datafusion::sql::sqlparser::ast::{
    Cte, Expr as Sql, Ident, ObjectName, ObjectNamePart, Query, Select, SetExpr, SetOperator, Spanned, TableAlias,
    TableAliasColumnDef, TableFactor, VisitorMut,
};
use datafusion::sql::sqlparser::tokenizer::Span as Place;
use lake_engine_base::EngineError;
use lake_job::Language;
use lake_job::walk::{Tree, walk_mut};

use super::{
    aliases, as_of_joins, cast_names, casts, counted_sets, expressions, intervals, named_windows, pivots, selects,
    stars, time_windows, unions, views,
};

/// Rewrites a query or an expression.
///
/// # Errors
/// `invalid-job` (code `sql-unsupported`) for what is not supported.
pub(super) fn rewrite(sql: &mut dyn Tree) -> Result<()> {
    let mut relations = Relations::default();
    let _ = walk_mut(sql, &mut relations);
    match walk_mut(sql, &mut Constructs { relations: &relations.names }) {
        ControlFlow::Continue(()) => Ok(()),
        ControlFlow::Break(error) => Err(*error),
    }
}

/// What is not supported, at its place.
pub(super) fn refused(place: Place, message: impl Into<String>) -> DataFusionError {
    let message = message.into();
    let diagnostic = Diagnostic::new_error(message.clone(), Span::try_from_sqlparser_span(place));
    DataFusionError::from(EngineError::invalid("sql-unsupported", message)).with_diagnostic(diagnostic)
}

/// Tables are known in small letters, and so is what stands for them in a query.
#[derive(Default)]
struct Relations {
    names: BTreeSet<String>,
}

impl Relations {
    fn know(&mut self, name: &mut Ident) {
        name.value = name.value.to_lowercase();
        self.names.insert(name.value.clone());
    }

    fn know_parts(&mut self, name: &mut ObjectName) {
        for part in &mut name.0 {
            if let ObjectNamePart::Identifier(ident) = part {
                self.know(ident);
            }
        }
    }
}

impl VisitorMut for Relations {
    type Break = ();

    fn pre_visit_query(&mut self, query: &mut Query) -> ControlFlow<()> {
        for Cte { alias, .. } in query.with.iter_mut().flat_map(|with| &mut with.cte_tables) {
            self.know(&mut alias.name);
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_select(&mut self, select: &mut Select) -> ControlFlow<()> {
        for view in &mut select.lateral_views {
            self.know_parts(&mut view.lateral_view_name);
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_relation(&mut self, name: &mut ObjectName) -> ControlFlow<()> {
        self.know_parts(name);
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, factor: &mut TableFactor) -> ControlFlow<()> {
        if let Some(alias) = alias(factor) {
            self.know(&mut alias.name);
        }
        ControlFlow::Continue(())
    }
}

/// What the query calls it.
pub(super) fn alias(factor: &mut TableFactor) -> Option<&mut TableAlias> {
    match factor {
        TableFactor::Table { alias, .. }
        | TableFactor::Derived { alias, .. }
        | TableFactor::Function { alias, .. }
        | TableFactor::NestedJoin { alias, .. }
        | TableFactor::Pivot { alias, .. }
        | TableFactor::Unpivot { alias, .. } => alias.as_mut(),
        _ => None,
    }
}

struct Constructs<'a> {
    relations: &'a BTreeSet<String>,
}

impl VisitorMut for Constructs<'_> {
    type Break = Box<DataFusionError>;

    fn pre_visit_query(&mut self, query: &mut Query) -> ControlFlow<Self::Break> {
        match query.body.as_mut() {
            SetExpr::Values(values) => selects::rewrite_values(values),
            body => name_except(body),
        }
        if let SetExpr::Select(select) = query.body.as_mut() {
            aliases::write_order(select, &mut query.order_by);
            cast_names::write(select, &mut query.order_by);
        }
        let written = named_windows::write_in_order(query);
        going_on(written.and_then(|()| query.with.as_mut().map_or(Ok(()), unions::nest)))
    }

    fn pre_visit_table_factor(&mut self, factor: &mut TableFactor) -> ControlFlow<Self::Break> {
        if let TableFactor::Table { name, alias, args: Some(_), .. } = factor
            && name.to_string() == "range"
        {
            name_column(alias);
        }
        if let TableFactor::Derived { subquery, sample: Some(_), .. } = factor {
            let message = "TABLESAMPLE is not supported: write WHERE random() < 0.1";
            return going_on(Err(refused(subquery.span(), message)));
        }
        going_on(views::write_alone(factor).and_then(|()| pivots::rewrite(factor)))
    }

    fn post_visit_query(&mut self, query: &mut Query) -> ControlFlow<Self::Break> {
        time_windows::resolve_order(query);
        going_on(counted_sets::nest(&mut query.body, Language::Spark))
    }

    fn pre_visit_select(&mut self, select: &mut Select) -> ControlFlow<Self::Break> {
        aliases::write_groups(select);
        selects::name_groups(select);
        cast_names::write(select, &mut None);
        going_on(as_of_joins::write(select).and_then(|()| named_windows::write(select)))
    }

    fn post_visit_select(&mut self, select: &mut Select) -> ControlFlow<Self::Break> {
        time_windows::resolve(select);
        stars::mark(select, self.relations);
        going_on(selects::rewrite(select))
    }

    fn post_visit_expr(&mut self, node: &mut Sql) -> ControlFlow<Self::Break> {
        if let Sql::CompoundIdentifier(names) = node
            && let Some((_, tables)) = names.split_last_mut()
        {
            for name in tables.iter_mut().filter(|name| self.relations.contains(&name.value.to_lowercase())) {
                name.value = name.value.to_lowercase();
            }
        }
        let rewritten = expressions::rewrite(node);
        expressions::type_case(node);
        casts::rename_fields(node);
        intervals::show(node);
        going_on(rewritten)
    }
}

/// The column of `range(10)` is `id`.
fn name_column(alias: &mut Option<TableAlias>) {
    let range = || TableAlias { explicit: true, name: Ident::new("range"), columns: Vec::new(), at: None };
    let alias = alias.get_or_insert_with(range);
    if alias.columns.is_empty() {
        alias.columns.push(TableAliasColumnDef { name: Ident::new("id"), data_type: None });
    }
}

fn going_on(result: Result<()>) -> ControlFlow<Box<DataFusionError>> {
    result.map_or_else(|error| ControlFlow::Break(Box::new(error)), ControlFlow::Continue)
}

/// `MINUS` is another word for `EXCEPT`.
fn name_except(mut body: &mut SetExpr) {
    while let SetExpr::SetOperation { left, op, right, .. } = body {
        if *op == SetOperator::Minus {
            *op = SetOperator::Except;
        }
        name_except(right);
        body = left.as_mut();
    }
}
