//! Joins with USING, and NATURAL ones, written with ON. Pure.
//!
//! After `a FULL JOIN b USING (id)`, `id` is that of either side, and after RIGHT JOIN that of the right one. To DataFusion
//! it is always that of the left side, and in `*` that of the table whose name sorts first: NULL where that one has no row.
//!
//! The text does not say which columns a table has. So a copy of the query is planned in which each such SELECT asks for a
//! column that is not there. The error names those that are, and with them that SELECT is written.

use std::ops::ControlFlow;

use datafusion::common::{Column, Location};
use datafusion::error::{DataFusionError, Result};
use datafusion::sql::sqlparser::ast::{
    Expr as Sql, Ident, JoinConstraint, JoinOperator, Query, Select, SelectItem, SetExpr, TableAlias, TableFactor,
    TableWithJoins, Value, VisitorMut,
};
use lake_engine_base::missing_columns::missing;
use lake_job_sql::walk::{Tree, each_expression_mut, walk_mut};

use self::meanings::{Inner, Meanings};
use self::shown::{Kept, Shown, Tables, constraint, is_called, is_named};

mod meanings;
mod shown;

/// The column that a SELECT asks for, before its number. It begins with an invisible separator.
const QUESTION: &str = "\u{2063}joined_";

/// Writes the joins of one query.
#[derive(Default)]
pub(super) struct UsingJoins {
    /// Names of keys inside subqueries, where they may mean a column of these. The innermost join's come last.
    inner: Vec<Inner>,
    /// How many tables have got a name here.
    named: usize,
}

impl UsingJoins {
    /// The copy to plan, whose error is for [`Self::write`]; `None` when all joins are written.
    pub(super) fn question<T: Tree + Clone>(&mut self, sql: &mut T) -> Option<T> {
        let mut naming = Naming { joins: self, has_any: false };
        let _ = walk_mut(sql, &mut naming);
        let mut copy = naming.has_any.then(|| sql.clone())?;
        let _ = walk_mut(&mut copy, &mut Asking { count: 0 });
        Some(copy)
    }

    /// Writes the SELECT that `answer`, the error of a question, has the columns of.
    ///
    /// # Errors
    /// `answer`, if it is about something else; `invalid-job` for a key that a side does not have.
    pub(super) fn write(&mut self, sql: &mut dyn Tree, answer: DataFusionError) -> Result<()> {
        let answered = missing(&answer).into_iter().find_map(|missing| {
            let number: usize = missing.wanted.name.strip_prefix(QUESTION)?.parse().ok()?;
            Some((number, missing.columns.to_vec()))
        });
        let Some((wanted, columns)) = answered else { return Err(answer) };
        let mut writing = Writing { joins: self, columns: &columns, wanted, count: 0, depth: 0, for_order: None };
        match walk_mut(sql, &mut writing) {
            ControlFlow::Break(written) => written,
            ControlFlow::Continue(()) if writing.count > wanted => Ok(()),
            ControlFlow::Continue(()) => Err(answer),
        }
    }

    /// Whether a name that a subquery has no column for means the key of a join around it now.
    pub(super) fn resolve(&self, sql: &mut dyn Tree, error: &DataFusionError) -> bool {
        let missing = missing(error);
        let is_missing = |name: &Ident| {
            let place = Location::from(name.span.start);
            missing.iter().any(|missing| is_called(name, &missing.wanted.name) && missing.place == Some(place))
        };
        let resolved = each_expression_mut(sql, |node| {
            if let Sql::Identifier(name) = node
                && is_missing(name)
                && let Some(inner) = self.inner.iter().rfind(|inner| inner.place == name.span)
            {
                *node = inner.value.clone();
                return ControlFlow::Break(());
            }
            ControlFlow::Continue(())
        });
        resolved.is_break()
    }
}

/// Whether DataFusion may give the SELECT other keys than it has.
fn is_to_write(select: &mut Select) -> bool {
    let has_star = select.projection.iter().any(|item| matches!(item, SelectItem::Wildcard(_)));
    let mut found = false;
    each_part(&mut select.from, &mut |_, operator| {
        let Some((constraint, kept)) = operator.and_then(constraint) else { return };
        found |= is_named(constraint)
            && match kept {
                Kept::Right | Kept::Either => true,
                Kept::Left => has_star,
                Kept::Both | Kept::OnlyLeft => false,
            };
    });
    found
}

/// Shows each table of a FROM, with the operator that joins it.
fn each_part(from: &mut [TableWithJoins], see: &mut dyn FnMut(&mut TableFactor, Option<&mut JoinOperator>)) {
    for TableWithJoins { relation, joins } in from {
        let joined = joins.iter_mut().map(|join| (&mut join.relation, Some(&mut join.join_operator)));
        for (factor, operator) in std::iter::once((relation, None)).chain(joined) {
            if let TableFactor::NestedJoin { table_with_joins, alias: None } = factor {
                each_part(std::slice::from_mut(table_with_joins.as_mut()), see);
            }
            see(factor, operator);
        }
    }
}

/// Names the tables of such SELECTs that have no name: their columns are distinguished by it.
struct Naming<'a> {
    joins: &'a mut UsingJoins,
    has_any: bool,
}

impl VisitorMut for Naming<'_> {
    type Break = ();

    fn post_visit_select(&mut self, select: &mut Select) -> ControlFlow<()> {
        if !is_to_write(select) {
            return ControlFlow::Continue(());
        }
        self.has_any = true;
        each_part(&mut select.from, &mut |factor, _| {
            if let TableFactor::Table { alias: alias @ None, args: Some(_), .. }
            | TableFactor::Derived { alias: alias @ None, .. }
            | TableFactor::Function { alias: alias @ None, .. }
            | TableFactor::UNNEST { alias: alias @ None, .. }
            | TableFactor::Pivot { alias: alias @ None, .. }
            | TableFactor::Unpivot { alias: alias @ None, .. } = factor
            {
                self.joins.named += 1;
                let name = Ident::new(format!("unnamed_{}", self.joins.named));
                *alias = Some(TableAlias { explicit: true, name, columns: Vec::new(), at: None });
            }
        });
        ControlFlow::Continue(())
    }
}

/// Lets each such SELECT join all rows with all, and ask for the column with its number.
struct Asking {
    count: usize,
}

impl VisitorMut for Asking {
    type Break = ();

    fn post_visit_select(&mut self, select: &mut Select) -> ControlFlow<()> {
        if !is_to_write(select) {
            return ControlFlow::Continue(());
        }
        each_part(&mut select.from, &mut |_, operator| {
            if let Some(operator) = operator
                && constraint(operator).is_some()
            {
                *operator = JoinOperator::Inner(JoinConstraint::On(Sql::Value(Value::Boolean(true).with_empty_span())));
            }
        });
        select.selection = Some(Sql::Identifier(Ident::new(format!("{QUESTION}{}", self.count))));
        self.count += 1;
        ControlFlow::Continue(())
    }
}

/// Writes the SELECT with a number, and then the ORDER BY of its query.
struct Writing<'a> {
    joins: &'a mut UsingJoins,
    columns: &'a [Column],
    wanted: usize,
    count: usize,
    /// How many queries are around what is visited.
    depth: usize,
    /// The depth of the SELECT, and its keys that its list does not show.
    for_order: Option<(usize, Vec<Shown>)>,
}

impl Writing<'_> {
    /// Gives the keys that the list does not show: ORDER BY finds the others by their names there.
    fn write(&mut self, select: &mut Select) -> Result<Vec<Shown>> {
        let tables = Tables { columns: self.columns };
        // Names in joins are written already when the others are.
        let mut from = std::mem::take(&mut select.from);
        let mut all = Vec::new();
        for joined in &mut from {
            all.append(&mut tables.join_all(joined, &mut self.joins.inner)?);
        }
        let mut keys: Vec<Shown> = all.iter().filter(|column| column.is_key).cloned().collect();
        shown::write_list(select, &all)?;
        let _ = walk_mut(select, &mut Meanings::of(&keys, &mut self.joins.inner));
        select.from = from;
        keys.retain(|key| !select.projection.iter().any(|item| key.is_shown_by(item)));
        Ok(keys)
    }
}

impl VisitorMut for Writing<'_> {
    type Break = Result<()>;

    fn pre_visit_query(&mut self, _: &mut Query) -> ControlFlow<Self::Break> {
        self.depth += 1;
        ControlFlow::Continue(())
    }

    fn post_visit_select(&mut self, select: &mut Select) -> ControlFlow<Self::Break> {
        if !is_to_write(select) {
            return ControlFlow::Continue(());
        }
        if self.count == self.wanted {
            match self.write(select) {
                Ok(keys) => self.for_order = Some((self.depth, keys)),
                Err(error) => return ControlFlow::Break(Err(error)),
            }
        }
        self.count += 1;
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, query: &mut Query) -> ControlFlow<Self::Break> {
        let Some((_, keys)) = self.for_order.take_if(|(depth, _)| *depth == self.depth) else {
            self.depth -= 1;
            return ControlFlow::Continue(());
        };
        if matches!(query.body.as_ref(), SetExpr::Select(_)) {
            let _ = walk_mut(&mut query.order_by, &mut Meanings::of(&keys, &mut self.joins.inner));
        }
        ControlFlow::Break(Ok(()))
    }
}
