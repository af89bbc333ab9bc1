//! UNION, INTERSECT and EXCEPT. Pure.

use std::collections::HashSet;
use std::sync::Arc;

use arrow::datatypes::DataType;
use datafusion::common::{JoinConstraint, JoinType, NullEquality, ScalarValue, internal_datafusion_err};
use datafusion::error::Result;
use datafusion::execution::FunctionRegistry as _;
use datafusion::logical_expr::expr::WindowFunction;
use datafusion::logical_expr::{Distinct, Expr, Join, LogicalPlan, Projection, Union, lit};
use lake_engine_base::sql_type::sql_type;
use lake_engine_functions::with_field_names;
use lake_syntax::{self as ast, ColumnMatching, PlanId, SetOperator};

use super::struct_alignment::{have_same_shape, merged};
use crate::resolver::relation::{Attribute, NamedExpr, Relation};
use crate::resolver::state::{Naming, Resolver, same_name};

impl Resolver<'_> {
    /// Without ALL, of aligned sides.
    pub(super) fn set_operation(&mut self, [mut left, right]: [Relation; 2], op: SetOperator) -> Result<Relation> {
        if op != SetOperator::Union {
            let left = self.deduplicate_all(left)?;
            let keys = [self.row_keys(&left)?, self.row_keys(&right)?];
            return match_rows([left, right], keys, op);
        }
        if let LogicalPlan::Distinct(Distinct::All(input)) = &left.plan
            && matches!(**input, LogicalPlan::Union(_))
        {
            left.plan = input.as_ref().clone();
        }
        let all = self.union_all(left, right.plan)?;
        self.deduplicate_all(all)
    }

    /// With ALL, of aligned sides. Equal rows are numbered, and each matches only the one with its number.
    pub(super) fn bag_operation(&mut self, mut sides: [Relation; 2], op: SetOperator) -> Result<Relation> {
        if op == SetOperator::Union {
            let [left, right] = sides;
            return self.union_all(left, right.plan);
        }
        let mut keys = [Vec::new(), Vec::new()];
        for (side, keys) in sides.iter_mut().zip(&mut keys) {
            *keys = self.row_keys(side)?;
            let number = self.append_row_number(&mut side.plan, keys)?;
            keys.push(number);
        }
        // DataFusion computes the keys of adjacent windows below all of them, so no key may read a window.
        self.unify_spellings(&mut sides[0])?;
        match_rows(sides, keys, op)
    }

    /// Rows that are equal by their collations get the strings of one of them.
    fn unify_spellings(&mut self, rows: &mut Relation) -> Result<()> {
        let keys = self.row_keys(rows)?;
        for attribute in &mut rows.attributes {
            if self.is_collated(&attribute.expr())? {
                let mut first = WindowFunction::new(self.session.udwf("first_value")?, vec![attribute.expr()]);
                first.params.partition_by.clone_from(&keys);
                if let Expr::Column(column) = self.append_window(&mut rows.plan, Expr::from(first))? {
                    self.provenance.add_successor(&attribute.column, &column);
                    attribute.column = column;
                }
            }
        }
        Ok(())
    }

    /// The sides with plans that have the columns of the result, in its order and with its types.
    pub(super) fn align_sides(
        &mut self,
        at: PlanId,
        [left, right]: [Relation; 2],
        op: SetOperator,
        matching: ColumnMatching,
    ) -> Result<[Relation; 2]> {
        let [mut lefts, mut rights] = match matching {
            ColumnMatching::ByPosition => self.pair_by_position(at, &left, &right)?,
            _ => self.pair_by_name(at, &left, &right, matching)?,
        };
        let is_union = op == SetOperator::Union;
        let by_name = matching != ColumnMatching::ByPosition
            || (is_union && self.dialect.naming == Naming::Job && is_stored_by_name(self.tree, at));
        for (one, other) in lefts.iter_mut().zip(&mut rights) {
            let (mut first, mut second) = (std::mem::take(&mut one.expr), std::mem::take(&mut other.expr));
            if self.is_postgres() {
                let mut unified = self.unify_sides(at.into(), [first, second])?;
                (other.expr, one.expr) = (unified.pop().unwrap_or_default(), unified.pop().unwrap_or_default());
                continue;
            }
            let types = [self.data_type(&first)?, self.data_type(&second)?];
            let [left_type, right_type] = &types;
            let all = merged(left_type, right_type);
            let have_same_fields = all == *left_type && merged(right_type, left_type) == *right_type;
            if is_union && !by_name && have_same_shape(left_type, right_type) {
                second = self.cast(at.into(), second, &with_field_names(right_type, left_type))?;
            } else if matching == ColumnMatching::ByNameAllowingMissing || (is_union && have_same_fields) {
                (first, second) = (self.arrange_fields(first, &all)?, self.arrange_fields(second, &all)?);
            }
            // DataFusion would take a number for a count of days.
            let is_mixed = types.iter().any(DataType::is_numeric) && types.iter().any(DataType::is_temporal);
            if is_mixed || self.common_type(&[self.data_type(&first)?, self.data_type(&second)?]).is_none() {
                let (name, [left, right]) = (&one.name, types.each_ref().map(sql_type));
                let message = format!("the column '{name}' is {left} on one side and {right} on the other: CAST one");
                return Err(self.error(at, "INCOMPATIBLE_COLUMN_TYPE", message));
            }
            let unify = if is_union { Self::unify_keeping_strings } else { Self::unify };
            let unified = <[Expr; 2]>::try_from(unify(self, at.into(), vec![first, second])?);
            [one.expr, other.expr] = unified.map_err(|_| internal_datafusion_err!("a side has lost its column"))?;
        }
        let before: Vec<_> = left.visible().map(|attribute| attribute.column.clone()).collect();
        let left = self.project_exactly(left.plan, lefts)?;
        for (old, new) in before.iter().zip(&left.attributes) {
            self.postgres.untyped.remove(&new.column.name);
            self.provenance.add_successor(old, &new.column);
        }
        Ok([left, self.project_exactly(right.plan, rights)?])
    }

    pub(in crate::resolver) fn pair_by_position(
        &self,
        at: PlanId,
        left: &Relation,
        right: &Relation,
    ) -> Result<[Vec<NamedExpr>; 2]> {
        let sides = [left, right].map(|side| side.visible().map(NamedExpr::from).collect::<Vec<_>>());
        let [lefts, rights] = sides.each_ref().map(Vec::len);
        if lefts == rights {
            return Ok(sides);
        }
        let message = format!("the sides have a different number of columns: the left has {lefts}, the right {rights}");
        Err(self.error(at, "NUM_COLUMNS_MISMATCH", message))
    }

    /// As [`Self::project`], with a column of the plan for each item, also for one that is there twice.
    pub(super) fn project_exactly(&mut self, input: LogicalPlan, items: Vec<NamedExpr>) -> Result<Relation> {
        let (mut exprs, mut attributes, mut kept) = (Vec::new(), Vec::new(), HashSet::new());
        for NamedExpr { expr, name, qualifier, metadata } in items {
            let own = expr.try_as_col().filter(|column| kept.insert(column.name.clone())).cloned();
            let (column, expr) = match own {
                Some(column) => (column, expr),
                None => {
                    let field = self.field(&expr)?;
                    let column = self.columns.add_computed(&name, &field);
                    self.provenance.shadowed.extend(expr.try_as_col().map(|_| column.name.clone()));
                    (column.clone(), expr.alias(column.name))
                }
            };
            exprs.push(expr);
            attributes.push(Attribute { qualifier, metadata, ..Attribute::new(column, &name) });
        }
        let mut rows = Relation::new(input, attributes);
        if !rows.is_exact() {
            rows.plan = self.projection(rows.plan, exprs)?;
        }
        Ok(rows)
    }

    fn pair_by_name(
        &self,
        at: PlanId,
        left: &Relation,
        right: &Relation,
        matching: ColumnMatching,
    ) -> Result<[Vec<NamedExpr>; 2]> {
        let column = |side: &Relation, name: &str| {
            let mut found = side.visible().filter(|attribute| same_name(&attribute.name, name));
            match found.next() {
                Some(first) if found.all(|other| other.column == first.column) => Ok(NamedExpr::from(first)),
                Some(_) => {
                    let message = format!("a union by name has the column '{name}' twice on one side: rename one");
                    Err(self.error(at, "COLUMN_ALREADY_EXISTS", message))
                }
                None if matching == ColumnMatching::ByName => {
                    Err(self.unresolved_column(at.into(), &[name.to_owned()], &side.attributes))
                }
                None => Ok(NamedExpr::new(lit(ScalarValue::Null), name)),
            }
        };
        let (mut lefts, mut rights) = (Vec::new(), Vec::new());
        for attribute in left.visible().chain(right.visible().filter(|other| left.find(&other.name).is_none())) {
            lefts.push(column(left, &attribute.name)?);
            rights.push(column(right, &attribute.name)?);
        }
        Ok([lefts, rights])
    }

    /// A chain of unions becomes one node. Its columns have the ids of the left side.
    fn union_all(&mut self, left: Relation, right: LogicalPlan) -> Result<Relation> {
        let mut union = Union::try_new_with_loose_types(vec![Arc::new(left.plan), Arc::new(right)])?;
        for side in std::mem::take(&mut union.inputs) {
            match Arc::unwrap_or_clone(side) {
                LogicalPlan::Union(inner) => union.inputs.extend(inner.inputs),
                projection @ LogicalPlan::Projection(_) => union.inputs.push(Arc::new(projection)),
                // The optimizer expects the names of the first input in all, and the analyzer gives them only to projections.
                other => {
                    let schema = other.schema().clone();
                    union
                        .inputs
                        .push(Arc::new(LogicalPlan::Projection(Projection::new_from_schema(Arc::new(other), schema))));
                }
            }
        }
        self.columns.update(&union.schema);
        let mut attributes = left.attributes;
        attributes.iter_mut().for_each(|attribute| attribute.column.relation = None);
        Ok(Relation::new(LogicalPlan::Union(union), attributes))
    }

    pub(in crate::resolver) fn row_keys(&mut self, rows: &Relation) -> Result<Vec<Expr>> {
        rows.visible().map(|attribute| self.comparison_key(attribute.expr())).collect()
    }
}

/// The rows of the left side that the right one has, or lacks.
fn match_rows([left, right]: [Relation; 2], [lefts, rights]: [Vec<Expr>; 2], op: SetOperator) -> Result<Relation> {
    let kind = if op == SetOperator::Except { JoinType::LeftAnti } else { JoinType::LeftSemi };
    let (on, nulls) = (lefts.into_iter().zip(rights).collect(), NullEquality::NullEqualsNull);
    let join =
        Join::try_new(Arc::new(left.plan), Arc::new(right.plan), on, None, kind, JoinConstraint::On, nulls, false)?;
    Ok(Relation::new(LogicalPlan::Join(join), left.attributes))
}

/// Whether it is `unionByName` as release 0.1.0 printed it into the jobs of streams and pipelines:
/// ``SELECT `a` FROM (…\n) AS t UNION SELECT `a` FROM (…\n) AS t``. Only spans show its backticks and line breaks.
fn is_stored_by_name(tree: &ast::Tree, union: PlanId) -> bool {
    let ast::Plan::SetOperation { left, right, .. } = &tree[union] else { return false };
    let (Some(left), Some(right)) = (printed_select(tree, *left), printed_select(tree, *right)) else { return false };
    left.end.line == right.start.line
}

fn printed_select(tree: &ast::Tree, side: PlanId) -> Option<ast::Span> {
    let ast::Plan::Select(select) = &tree[side] else { return None };
    let has_alias = matches!(tree[select.input], ast::Plan::Alias { name: Some(_), .. });
    let follows_line_break = tree.span(select.input)?.start.column == 3;
    let is_quoted = |item: &ast::ExprId| {
        let length = tree.span(*item).map_or(0, |span| span.end.offset - span.start.offset);
        match &tree[*item] {
            ast::Expr::Column { parts, .. } => matches!(parts.as_slice(), [name] if length == name.len() + "``".len()),
            ast::Expr::Alias { value, .. } => tree[*value] == ast::Expr::Literal(ast::Literal::Null),
            _ => false,
        }
    };
    tree.span(side).filter(|_| has_alias && follows_line_break && select.items.iter().all(is_quoted))
}
