//! Joins, and the commas of FROM. Pure.

use crate::error::Result;
use crate::parser::cursor::Parser;
use crate::parser::joins::KINDS;
use crate::tree::{Join, JoinConstraint, JoinKind, Plan, PlanId, Position};

/// A JOIN with the relation after it, and the constraints after that. In `a JOIN b JOIN c ON x ON y` the second one has both.
struct Step {
    start: Position,
    kind: JoinKind,
    right: PlanId,
    is_lateral: bool,
    constraints: Vec<JoinConstraint>,
}

impl Parser<'_> {
    /// What follows FROM. A comma binds more weakly than JOIN.
    pub(in crate::parser) fn postgres_relations(&mut self) -> Result<PlanId> {
        let mut left = self.relation()?;
        while self.accept(",") {
            let (start, is_lateral, right) = (self.position(), self.is_at("LATERAL"), self.relation()?);
            left = self.comma_join(start, left, right, is_lateral);
        }
        Ok(left)
    }

    /// A table with its joins.
    pub(in crate::parser) fn postgres_relation(&mut self) -> Result<PlanId> {
        self.accept("LATERAL");
        let (mut first, mut steps, mut open) = (self.relation_primary()?, Vec::new(), 0_usize);
        while let Some(mut step) = self.join_step()? {
            open += usize::from(step.constraints.is_empty());
            while open > 0
                && let Some(constraint) = self.join_constraint()?
            {
                step.constraints.push(constraint);
                open -= 1;
            }
            steps.push(step);
        }
        let mut pending: Vec<Step> = Vec::new();
        for mut step in steps {
            let mut constraints = std::mem::take(&mut step.constraints);
            // In DataFusion a JOIN may lack a constraint, and then no joins nest.
            if open > 0 && constraints.is_empty() {
                constraints.push(JoinConstraint::None);
            }
            pending.push(step);
            for constraint in constraints {
                let step = pending.pop().ok_or_else(|| self.expected("one ON or USING for each JOIN"))?;
                let left = pending.last_mut().map_or(&mut first, |outer| &mut outer.right);
                *left = self.add_join(*left, &step, constraint);
            }
        }
        Ok(first)
    }

    fn join_step(&mut self) -> Result<Option<Step>> {
        let (start, mark, is_cross) = (self.position(), self.mark(), self.is_at("CROSS"));
        let (is_natural, kind) = (self.accept("NATURAL"), self.choose(&KINDS).unwrap_or(JoinKind::Inner));
        if self.mark() == mark && !self.is_at("JOIN") {
            return Ok(None);
        }
        self.expect("JOIN")?;
        let (is_lateral, right) = (self.accept("LATERAL"), self.relation_primary()?);
        let constraint =
            if is_natural { Some(JoinConstraint::Natural) } else { is_cross.then_some(JoinConstraint::None) };
        Ok(Some(Step { start, kind, right, is_lateral, constraints: constraint.into_iter().collect() }))
    }

    fn join_constraint(&mut self) -> Result<Option<JoinConstraint>> {
        let Some(columns) = self.clause("USING", Self::identifier_list)? else {
            return Ok(self.clause("ON", Self::expression)?.map(JoinConstraint::On));
        };
        if self.is_at("AS") {
            return Err(self.unsupported("an alias after USING is not supported: name its columns without a table"));
        }
        Ok(Some(JoinConstraint::Using(columns)))
    }

    /// The right side of a RIGHT or FULL JOIN cannot refer to the left one.
    fn add_join(&mut self, left: PlanId, step: &Step, constraint: JoinConstraint) -> PlanId {
        let Step { start, kind, right, .. } = *step;
        let is_lateral =
            matches!(kind, JoinKind::Inner | JoinKind::Left) && (step.is_lateral || self.has_lateral(right));
        self.add_plan(start, Plan::Join(Box::new(Join { left, right, kind, constraint, is_lateral, as_of: None })))
    }

    /// `a, f(a.x) JOIN b ON …` is read as `(a, f(a.x)) JOIN b ON …` where that has the same rows, so that only the function
    /// depends on the rows of `a`, and not the whole join.
    fn comma_join(&mut self, start: Position, left: PlanId, right: PlanId, is_lateral: bool) -> PlanId {
        let (mut first, mut innermost) = (right, None);
        if is_lateral || self.has_lateral(right) {
            while let Plan::Join(join) = &self.tree[first]
                && matches!(join.kind, JoinKind::Inner | JoinKind::Left)
                && matches!(join.constraint, JoinConstraint::None | JoinConstraint::On(_))
            {
                (innermost, first) = (Some(first), join.left);
            }
        }
        let step = Step { start, kind: JoinKind::Inner, right: first, is_lateral, constraints: Vec::new() };
        let joined = self.add_join(left, &step, JoinConstraint::None);
        let Some(Plan::Join(join)) = innermost.map(|id| &mut self.tree[id]) else { return joined };
        join.left = joined;
        right
    }

    /// Whether a relation is a function, or a join with a function or a LATERAL in it.
    fn has_lateral(&self, mut plan: PlanId) -> bool {
        loop {
            plan = match &self.tree[plan] {
                Plan::TableFunction(_) => return true,
                Plan::Join(join) if join.is_lateral => return true,
                Plan::Join(join) => join.left,
                Plan::Alias { input, .. } => *input,
                _ => return false,
            };
        }
    }
}
