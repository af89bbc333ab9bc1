//! Names of columns in any spelling, and those that a SELECT list gives and uses itself. Pure.
//!
//! DataFusion's own scopes decide which column a name means. Where it finds none, the name gets the spelling of a column
//! that differs in case alone, or else becomes what the list said it is; then the query is planned again.

use std::ops::ControlFlow;

use datafusion::common::{Column, TableReference};
use datafusion::error::DataFusionError;
use datafusion::sql::sqlparser::ast::{
    Expr as Sql, Ident, JoinConstraint, JoinOperator, ObjectName, ObjectNamePart, Query, Select, SelectItem,
    SelectItemQualifiedWildcardKind, VisitorMut, WildcardAdditionalOptions,
};
use lake_engine_base::missing_columns::{Missing, missing};
use lake_job::walk::{Tree, each_expression, each_expression_mut, walk_mut};

/// Marks a name that has got the spelling of its column: it gets one once. No name in Spark's SQL is quoted so.
const SPELT: Option<char> = Some('"');

/// Whether a name of `sql` that the error is about means something now.
pub(super) fn resolve(sql: &mut dyn Tree, error: &DataFusionError) -> bool {
    let missing = missing(error);
    let mut spelling = Spelling { missing: &missing, is_changed: false };
    let _ = walk_mut(sql, &mut spelling);
    if spelling.is_changed {
        return true;
    }
    let mut aliases = Aliases { missing: &missing, is_changed: false };
    let _ = walk_mut(sql, &mut aliases);
    aliases.is_changed
}

/// The query with a name that a subquery has no column for in the place of that subquery. The error of this one has the
/// columns of the query around it, one of which may be spelt differently.
pub(super) fn outside_subquery(query: &Query, error: &DataFusionError) -> Option<Box<Query>> {
    let missing = missing(error);
    let missing = missing.iter().find(|missing| missing.place.is_some())?;
    let wanted = |node: &Sql| {
        let names = match node {
            Sql::Identifier(name) => std::slice::from_ref(name),
            Sql::CompoundIdentifier(names) => names.as_slice(),
            _ => &[],
        };
        let is_it = names.iter().any(|name| is_about(missing, name, names.first()));
        if is_it { ControlFlow::Break(node.clone()) } else { ControlFlow::Continue(()) }
    };
    let mut outside = Box::new(query.clone());
    let replaced = each_expression_mut(&mut *outside, |node| {
        if let Sql::Subquery(subquery) | Sql::Exists { subquery, .. } | Sql::InSubquery { subquery, .. } = node
            && let ControlFlow::Break(name) = each_expression(&**subquery, wanted)
        {
            *node = name;
            return ControlFlow::Break(());
        }
        ControlFlow::Continue(())
    });
    replaced.is_break().then_some(outside)
}

/// Whether the error is about this name.
fn is_about(missing: &Missing<'_>, name: &Ident, begin: Option<&Ident>) -> bool {
    let is_at = |ident: &Ident| missing.place.is_none_or(|place| place == ident.span.start.into());
    name.value == missing.wanted.name && (is_at(name) || begin.is_some_and(is_at))
}

struct Spelling<'a> {
    missing: &'a [Missing<'a>],
    is_changed: bool,
}

impl Spelling<'_> {
    fn spell(&mut self, names: &mut [Ident]) {
        for missing in self.missing {
            if !names.iter().any(|name| is_about(missing, name, names.first())) {
                continue;
            }
            // A column with fields has its name before theirs.
            for name in names.iter_mut().rev().filter(|name| name.quote_style != SPELT) {
                let table = missing.wanted.relation.as_ref();
                if let Some(column) = column(&name.value, table, missing.columns) {
                    column.clone_into(&mut name.value);
                    name.quote_style = SPELT;
                    self.is_changed = true;
                    break;
                }
            }
        }
    }

    fn spell_parts(&mut self, name: &mut ObjectName) {
        for part in &mut name.0 {
            if let ObjectNamePart::Identifier(ident) = part {
                self.spell(std::slice::from_mut(ident));
            }
        }
    }

    fn spell_exceptions(&mut self, options: &mut WildcardAdditionalOptions) {
        if let Some(except) = &mut options.opt_except {
            self.spell(std::slice::from_mut(&mut except.first_element));
            except.additional_elements.iter_mut().for_each(|name| self.spell(std::slice::from_mut(name)));
        }
    }
}

/// The only name among the columns that differs from the wanted one at most in case; those of its table come first.
fn column<'a>(wanted: &str, table: Option<&TableReference>, columns: &'a [Column]) -> Option<&'a str> {
    let only = |is_eligible: &dyn Fn(&Column) -> bool| {
        let is_it = |column: &&Column| column.name.eq_ignore_ascii_case(wanted) && is_eligible(column);
        let mut names = columns.iter().filter(is_it).map(|column| column.name.as_str());
        let first = names.next()?;
        names.all(|name| name == first).then_some(first)
    };
    // A query may leave out the schema of a table.
    let is_of_table = |column: &Column| match (table, &column.relation) {
        (Some(table), Some(known)) => {
            table.table() == known.table() && (table.schema().is_none() || table.schema() == known.schema())
        }
        _ => false,
    };
    only(&is_of_table).or_else(|| only(&|_| true))
}

impl VisitorMut for Spelling<'_> {
    type Break = ();

    fn pre_visit_select(&mut self, select: &mut Select) -> ControlFlow<()> {
        for item in &mut select.projection {
            match item {
                SelectItem::Wildcard(options)
                | SelectItem::QualifiedWildcard(SelectItemQualifiedWildcardKind::ObjectName(_), options) => {
                    self.spell_exceptions(options);
                }
                _ => {}
            }
        }
        for join in select.from.iter_mut().flat_map(|from| &mut from.joins) {
            if let JoinOperator::Join(JoinConstraint::Using(names))
            | JoinOperator::Inner(JoinConstraint::Using(names))
            | JoinOperator::Left(JoinConstraint::Using(names))
            | JoinOperator::LeftOuter(JoinConstraint::Using(names))
            | JoinOperator::RightOuter(JoinConstraint::Using(names))
            | JoinOperator::FullOuter(JoinConstraint::Using(names)) = &mut join.join_operator
            {
                names.iter_mut().for_each(|name| self.spell_parts(name));
            }
        }
        ControlFlow::Continue(())
    }

    fn pre_visit_expr(&mut self, node: &mut Sql) -> ControlFlow<()> {
        match node {
            Sql::Identifier(name) => self.spell(std::slice::from_mut(name)),
            Sql::CompoundIdentifier(names) => self.spell(names),
            _ => {}
        }
        ControlFlow::Continue(())
    }
}

/// `SELECT a * 2 AS b, b + 1 AS c`: a name of the list stands for what has it, if there is no such column.
struct Aliases<'a> {
    missing: &'a [Missing<'a>],
    is_changed: bool,
}

impl VisitorMut for Aliases<'_> {
    type Break = ();

    fn pre_visit_select(&mut self, select: &mut Select) -> ControlFlow<()> {
        let mut known: Vec<(String, Sql)> = Vec::new();
        for item in &mut select.projection {
            let (value, name) = match item {
                SelectItem::UnnamedExpr(value) => (value, None),
                SelectItem::ExprWithAlias { expr, alias } => (expr, Some(alias.value.clone())),
                _ => continue,
            };
            let mut is_known = true;
            let _ = each_expression_mut(value, |node| {
                if let Sql::Identifier(name) = node
                    && self.missing.iter().any(|missing| is_about(missing, name, None))
                {
                    match known.iter().rev().find(|(known, _)| known.eq_ignore_ascii_case(&name.value)) {
                        Some((_, meant)) => {
                            *node = Sql::Nested(Box::new(meant.clone()));
                            self.is_changed = true;
                        }
                        None => is_known = false,
                    }
                }
                ControlFlow::<()>::Continue(())
            });
            // What is missing itself would be put in its own place for ever.
            known.extend(name.filter(|_| is_known).map(|name| (name, value.clone())));
        }
        ControlFlow::Continue(())
    }
}
