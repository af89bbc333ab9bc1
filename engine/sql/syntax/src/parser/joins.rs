//! What extends the relation on its left: joins, lateral views, PIVOT and UNPIVOT. Pure.

use super::cursor::Parser;
use super::operators::Precedence;
use crate::error::{ParseError, Result};
use crate::tree::{Expr, ExprId, Join, JoinConstraint, JoinKind, Pivot, Plan, PlanId, Unpivot};

pub(super) const KINDS: [(&str, JoinKind); 14] = [
    ("INNER", JoinKind::Inner),
    ("CROSS", JoinKind::Inner),
    ("LEFT SEMI", JoinKind::LeftSemi),
    ("LEFT ANTI", JoinKind::LeftAnti),
    ("LEFT OUTER", JoinKind::Left),
    ("LEFT", JoinKind::Left),
    ("RIGHT SEMI", JoinKind::RightSemi),
    ("RIGHT ANTI", JoinKind::RightAnti),
    ("RIGHT OUTER", JoinKind::Right),
    ("RIGHT", JoinKind::Right),
    ("FULL OUTER", JoinKind::Full),
    ("FULL", JoinKind::Full),
    ("SEMI", JoinKind::LeftSemi),
    ("ANTI", JoinKind::LeftAnti),
];

impl Parser<'_> {
    /// A table with its joins.
    pub fn relation(&mut self) -> Result<PlanId> {
        self.node(|parser| {
            if parser.is_postgres() {
                return parser.postgres_relation();
            }
            let (first, _) = parser.join_operand()?;
            parser.extensions(first)
        })
    }

    /// What follows FROM. In Spark's SQL a comma binds as tightly as JOIN.
    pub fn relations(&mut self) -> Result<PlanId> {
        if self.is_postgres() {
            return self.postgres_relations();
        }
        let (first, _) = self.join_operand()?;
        let mut left = self.extensions(first)?;
        while self.accept(",") {
            let (start, (right, is_lateral)) = (self.position(), self.join_operand()?);
            let (kind, constraint) = (JoinKind::Inner, JoinConstraint::None);
            let join = Join { left, right, kind, constraint, is_lateral, as_of: None };
            let joined = self.add_plan(start, Plan::Join(Box::new(join)));
            left = self.extensions(joined)?;
        }
        Ok(left)
    }

    pub(super) fn extensions(&mut self, mut left: PlanId) -> Result<PlanId> {
        while let Some(extended) = self.extension(left)? {
            left = extended;
        }
        Ok(left)
    }

    pub(super) fn extension(&mut self, left: PlanId) -> Result<Option<PlanId>> {
        let start = self.position();
        if self.accept("LATERAL VIEW") {
            let view = self.lateral_view(left)?;
            return Ok(Some(self.add_plan(start, view)));
        }
        let plan = if self.accept("PIVOT") {
            self.parenthesized(|parser| parser.pivot(left))?
        } else if self.accept("UNPIVOT") {
            self.unpivot(left)?
        } else {
            return self.join(left);
        };
        let plan = self.add_plan(start, plan);
        self.aliased(plan).map(Some)
    }

    /// A relation, and whether it sees those on its left.
    fn join_operand(&mut self) -> Result<(PlanId, bool)> {
        let is_lateral = self.accept("LATERAL") || self.is_at("UNNEST (");
        Ok((self.relation_primary()?, is_lateral))
    }

    fn join(&mut self, left: PlanId) -> Result<Option<PlanId>> {
        let (start, mark) = (self.position(), self.mark());
        let (is_natural, is_as_of) = (self.accept("NATURAL"), self.accept("ASOF"));
        let kind = if is_as_of { JoinKind::Left } else { self.choose(&KINDS).unwrap_or(JoinKind::Inner) };
        if self.mark() == mark && !self.is_at("JOIN") {
            return Ok(None);
        }
        self.expect("JOIN")?;
        let (mut right, is_lateral) = self.join_operand()?;
        if self.is_pivot_before_constraint() {
            right = self.extension(right)?.unwrap_or(right);
        }
        let mut as_of = None;
        if is_as_of {
            self.expect("MATCH_CONDITION")?;
            as_of = Some(self.parenthesized(Self::expression)?);
        }
        let constraint = if is_natural {
            JoinConstraint::Natural
        } else if self.accept("USING") {
            JoinConstraint::Using(self.identifier_list()?)
        } else {
            self.clause("ON", Self::expression)?.map_or(JoinConstraint::None, JoinConstraint::On)
        };
        let join = Join { left, right, kind, constraint, is_lateral, as_of };
        Ok(Some(self.add_plan(start, Plan::Join(Box::new(join)))))
    }

    /// In `a JOIN b PIVOT (…) AS p ON …` it belongs to `b`, and not to the join.
    fn is_pivot_before_constraint(&self) -> bool {
        let opening = if self.ahead(2).is("NULLS") { 3 } else { 1 };
        let end = opening + self.ahead(opening).width;
        let end = end + usize::from(self.ahead(end).is("AS"));
        self.ahead(0).is_any(&["PIVOT", "UNPIVOT"]) && (end..=end + 1).any(|at| self.ahead(at).is_any(&["ON", "USING"]))
    }

    fn lateral_view(&mut self, input: PlanId) -> Result<Plan> {
        let is_outer = self.accept("OUTER");
        let (start, function) = (self.position(), self.name()?);
        let call = self.call(function)?;
        let generator = self.add_expr(start, Expr::Call(call));
        let name = if !self.is_at("AS") && self.is_at_table_alias() { Some(self.identifier()?) } else { None };
        let has_columns = self.accept("AS") || self.is_at_table_alias();
        let columns = if has_columns { self.list(Self::identifier)? } else { Vec::new() };
        Ok(Plan::Generate { input, generator, is_outer, name, columns })
    }

    fn pivot(&mut self, input: PlanId) -> Result<Plan> {
        let aggregates = self.list(Self::named_expression)?;
        self.expect("FOR")?;
        let column = self.operand(Precedence::Predicate)?;
        self.expect("IN")?;
        if self.is_query_ahead(1) || self.is_at("( ANY") {
            let message = "PIVOT takes a list of values: write FOR column IN ('a', 'b')";
            return Err(ParseError::new(self.position(), ParseError::SYNTAX, message));
        }
        let values = self.tuple(Self::named_expression)?;
        Ok(Plan::Pivot(Box::new(Pivot { input, keys: None, aggregates, column, values })))
    }

    fn unpivot(&mut self, input: PlanId) -> Result<Plan> {
        let includes_nulls = self.choose(&[("INCLUDE NULLS", true), ("EXCLUDE NULLS", false)]).unwrap_or(false);
        self.expect("(")?;
        let value_columns = if self.is_at("(") { self.identifier_list()? } else { vec![self.identifier()?] };
        self.expect("FOR")?;
        let name_column = self.identifier()?;
        self.expect("IN")?;
        let values = Some(self.tuple(Self::unpivot_row)?);
        self.expect(")")?;
        Ok(Plan::Unpivot(Box::new(Unpivot { input, ids: None, values, name_column, value_columns, includes_nulls })))
    }

    fn unpivot_row(&mut self) -> Result<(Vec<ExprId>, Option<String>)> {
        let columns = if self.is_at("(") { self.tuple(Self::column)? } else { vec![self.column()?] };
        let has_label = self.accept("AS") || self.is_at_column_alias();
        Ok((columns, if has_label { Some(self.identifier()?) } else { None }))
    }
}
