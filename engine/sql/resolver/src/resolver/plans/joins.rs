//! Joins, and the columns that they show. Pure.

use std::collections::HashMap;
use std::rc::Rc;
use std::sync::Arc;

use datafusion::common::{JoinConstraint, JoinType, NullEquality};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, Filter, Join, LogicalPlan, lit};
use lake_syntax::{self as ast, ExprId, JoinKind, PlanId};

use crate::resolver::relation::{Attribute, NamedExpr, Relation, Visibility};
use crate::resolver::scope::Scope;
use crate::resolver::state::Resolver;

/// What a key of USING shows.
enum MergedKey {
    Side(Attribute),
    Computed(NamedExpr),
}

impl Resolver<'_> {
    pub(super) fn join(&mut self, at: PlanId, left: Relation, join: &ast::Join, outer: &Scope) -> Result<Relation> {
        if let Some((call, above)) = lateral_call(self.tree, join).filter(|(call, _)| self.is_generator(call)) {
            let left_width = left.attributes.len();
            let rows = self.join_generator(left, join, call, &above, outer)?;
            self.mark_null_extended(join.kind, &[], rows.attributes.get(left_width..).unwrap_or_default());
            return Ok(rows);
        }
        let lateral = outer.with_columns(&left.attributes);
        let lateral = lateral.for_subquery();
        let right = self.plan(join.right, if join.is_lateral { &lateral } else { outer })?;
        self.mark_null_extended(join.kind, &left.attributes, &right.attributes);
        let left = if matches!(join.kind, JoinKind::Right | JoinKind::Full) { self.mark_rows(left)? } else { left };
        let right = if matches!(join.kind, JoinKind::Left | JoinKind::Full) { self.mark_rows(right)? } else { right };
        match join.as_of {
            Some(condition) => self.as_of_join([left, right], condition, &join.constraint, outer),
            None => self.join_sides(at, [left, right], join, outer),
        }
    }

    pub(super) fn join_plans(
        &mut self,
        sides: [LogicalPlan; 2],
        kind: JoinType,
        on: Option<Expr>,
    ) -> Result<LogicalPlan> {
        let [left, right] = sides.map(Arc::new);
        let on = on.or_else(|| (kind != JoinType::Inner).then(|| lit(true)));
        let nulls = NullEquality::NullEqualsNothing;
        let join = Join::try_new(left, right, Vec::new(), on, kind, JoinConstraint::On, nulls, false)?;
        self.columns.update(&join.schema);
        Ok(LogicalPlan::Join(join))
    }

    fn mark_null_extended(&mut self, kind: JoinKind, left: &[Attribute], right: &[Attribute]) {
        let left = if matches!(kind, JoinKind::Right | JoinKind::Full) { left } else { &[] };
        let right = if matches!(kind, JoinKind::Left | JoinKind::Full) { right } else { &[] };
        for attribute in left.iter().chain(right) {
            self.provenance.null_extended.insert(attribute.column.name.clone(), attribute.qualifier.clone());
        }
    }

    fn join_sides(&mut self, at: PlanId, sides: [Relation; 2], join: &ast::Join, outer: &Scope) -> Result<Relation> {
        let [left, right] = sides;
        self.provenance.add_namesakes(&left.attributes, &right.attributes);
        let keys = self.common_keys(at, &left, &right, &join.constraint)?;
        let both = [left.attributes.as_slice(), right.attributes.as_slice()].concat();
        let around = std::mem::take(&mut self.provenance.assigned);
        if let ast::JoinConstraint::On(condition) = join.constraint {
            self.provenance.assigned = self.assign_sides(condition, [&left.attributes, &right.attributes]);
        }
        let nearer = self.after_last_comma(at, join, &left, &both);
        let scope = outer.with_columns(&both);
        let mut conditions = Vec::from_iter(self.join_condition(&join.constraint, &scope.with_columns(&nearer))?);
        self.provenance.assigned = around;
        for (one, other) in &keys {
            conditions.push(self.binary(at.into(), one.expr(), ast::BinaryOp::Eq, other.expr())?);
        }
        let (kind, attributes) = match join.kind {
            JoinKind::Inner => (JoinType::Inner, both),
            JoinKind::Left => (JoinType::Left, both),
            JoinKind::Right => (JoinType::Right, both),
            JoinKind::Full => (JoinType::Full, both),
            JoinKind::LeftSemi => (JoinType::LeftSemi, left.attributes),
            JoinKind::LeftAnti => (JoinType::LeftAnti, left.attributes),
            JoinKind::RightSemi => (JoinType::RightSemi, right.attributes),
            JoinKind::RightAnti => (JoinType::RightAnti, right.attributes),
        };
        let on = conditions.into_iter().reduce(Expr::and);
        let plan = if join.is_lateral {
            self.lateral_join(at, left.plan, right.plan, kind, on)?
        } else {
            self.join_plans([left.plan, right.plan], kind, on)?
        };
        let rows = Relation::new(plan, attributes);
        if keys.is_empty() { Ok(rows) } else { self.merge_keys(at, rows, &keys, join.kind) }
    }

    /// In `FROM a, b JOIN c ON …` a name means a column of `b` or `c` before one of `a`. Spark calls it ambiguous.
    fn after_last_comma(
        &mut self,
        at: PlanId,
        join: &ast::Join,
        left: &Relation,
        both: &[Attribute],
    ) -> Vec<Attribute> {
        let mut earlier = self.provenance.before_comma.remove(&join.left).unwrap_or_default();
        let is_comma = join.kind == JoinKind::Inner && join.constraint == ast::JoinConstraint::None;
        if is_comma && self.is_sql(at.into()) && !self.is_postgres() {
            earlier = left.attributes.iter().map(|attribute| attribute.column.name.clone()).collect();
        }
        let nearer = both.iter().filter(|attribute| !earlier.contains(&attribute.column.name)).cloned().collect();
        self.provenance.before_comma.insert(at, earlier);
        nearer
    }

    /// Both sides of a self join have the columns of one data frame. A comparison of two of these is meant to connect the sides.
    fn assign_sides(&mut self, condition: ExprId, inputs: [&[Attribute]; 2]) -> HashMap<ExprId, NamedExpr> {
        let (tree, outer) = (self.tree, Scope::empty());
        let (mut pending, mut assigned) = (vec![condition], HashMap::new());
        while let Some(id) = pending.pop() {
            let ast::Expr::Binary { left, op, right } = tree[id] else { continue };
            let (
                ast::Expr::Column { parts: one, frame: Some(first) },
                ast::Expr::Column { parts: other, frame: Some(second) },
            ) = (&tree[left], &tree[right])
            else {
                pending.extend([left, right]);
                continue;
            };
            let is_symmetric = one == other && matches!(op, ast::BinaryOp::Eq | ast::BinaryOp::NullSafeEq);
            if first == second && !is_symmetric {
                continue;
            }
            let mut find = |at: ExprId, parts: &[String], frame: ast::FrameId| {
                inputs.map(|input| self.find_column(at, parts, Some(frame), &outer.with_columns(input)).ok().flatten())
            };
            let ([one_left, one_right], [other_left, other_right]) =
                (find(left, one, *first), find(right, other, *second));
            match (one_left.zip(other_right), one_right.zip(other_left)) {
                (Some(_), Some(_)) if !is_symmetric => {}
                (Some((one, other)), _) | (None, Some((one, other))) => assigned.extend([(left, one), (right, other)]),
                (None, None) => {}
            }
        }
        assigned
    }

    fn join_condition(&mut self, constraint: &ast::JoinConstraint, scope: &Scope) -> Result<Option<Expr>> {
        let ast::JoinConstraint::On(id) = constraint else { return Ok(None) };
        let condition = self.condition(*id, scope)?;
        self.require_row_wise(*id, &condition, "the condition of a join")?;
        Ok(Some(condition))
    }

    /// The columns that USING or NATURAL pairs. Of several with one name, the first counts.
    fn common_keys(
        &self,
        at: PlanId,
        left: &Relation,
        right: &Relation,
        constraint: &ast::JoinConstraint,
    ) -> Result<Vec<(Attribute, Attribute)>> {
        let find = |rows: &Relation, name: &str| {
            rows.visible().find(|attribute| self.is_same_name(&attribute.name, name)).cloned()
        };
        let names: Vec<&str> = match constraint {
            ast::JoinConstraint::Using(names) => names.iter().map(String::as_str).collect(),
            ast::JoinConstraint::Natural => {
                left.visible().map(|attribute| &*attribute.name).filter(|name| find(right, name).is_some()).collect()
            }
            ast::JoinConstraint::None | ast::JoinConstraint::On(_) => Vec::new(),
        };
        let key = |rows: &Relation, side: &str, name: &str| {
            find(rows, name).or_else(|| find(rows, &self.values_synonym(name)?)).ok_or_else(|| {
                let names = rows.visible().map(|attribute| &*attribute.name).collect::<Vec<_>>().join(", ");
                let message = format!("the {side} side of the join has no column '{name}': it has {names}");
                self.error(at, "UNRESOLVED_USING_COLUMN_FOR_JOIN", message)
            })
        };
        let mut keys: Vec<(Attribute, Attribute)> = Vec::new();
        for name in names {
            if !keys.iter().any(|(earlier, _)| self.is_same_name(&earlier.name, name)) {
                keys.push((key(left, "left", name)?, key(right, "right", name)?));
            }
        }
        Ok(keys)
    }

    /// Shows each key once, before the other columns. The name of its table still finds that of either side.
    fn merge_keys(
        &mut self,
        at: PlanId,
        mut rows: Relation,
        keys: &[(Attribute, Attribute)],
        kind: JoinKind,
    ) -> Result<Relation> {
        let values = keys.iter().map(|key| self.merged_key(at, key, kind)).collect::<Result<Vec<_>>>()?;
        let (mut items, count) = (rows.items(), rows.attributes.len());
        for value in &values {
            if let MergedKey::Computed(item) = value {
                items.push(item.clone());
            }
        }
        if items.len() > count {
            rows = self.replace_columns(rows, items)?;
        }
        let mut computed = rows.attributes.split_off(count).into_iter();
        let merged = values.into_iter().filter_map(|value| match value {
            MergedKey::Side(side) => Some(side),
            MergedKey::Computed(_) => computed.next(),
        });
        let mut attributes = Vec::with_capacity(rows.attributes.len());
        for ((left, right), merged) in keys.iter().zip(merged) {
            let own = if kind == JoinKind::Right { right } else { left };
            if self.is_postgres() && kind != JoinKind::Full && ![&left.column, &right.column].contains(&&merged.column)
            {
                self.postgres.widened_keys.insert(own.column.name.clone(), merged.column.clone());
            }
            for side in [left, right] {
                if matches!(kind, JoinKind::Left | JoinKind::Right | JoinKind::Full) && side.column != merged.column {
                    self.provenance.optional_keys.insert(side.column.name.clone());
                } else {
                    self.provenance.add_successor(&side.column, &merged.column);
                }
                if self.is_postgres() {
                    hide_key(&mut rows.attributes, side);
                    continue;
                }
                let count = rows.attributes.len();
                rows.attributes.retain(|attribute| attribute.column != side.column);
                if rows.attributes.len() < count && side.column != merged.column {
                    attributes.push(Attribute { visibility: Visibility::Qualified, ..side.clone() });
                }
            }
            attributes.push(if self.is_postgres() { Attribute { qualifier: Rc::default(), ..merged } } else { merged });
        }
        attributes.append(&mut rows.attributes);
        Ok(Relation::new(rows.plan, attributes))
    }

    /// In PostgreSQL the key has the common type of both sides.
    fn merged_key(&mut self, at: PlanId, (left, right): &(Attribute, Attribute), kind: JoinKind) -> Result<MergedKey> {
        let sides = match kind {
            JoinKind::Full => {
                let either = self.function(at.into(), "coalesce", vec![left.expr(), right.expr()])?;
                return Ok(MergedKey::Computed(NamedExpr::new(either, &left.name)));
            }
            JoinKind::Right | JoinKind::RightSemi | JoinKind::RightAnti => [right, left],
            _ => [left, right],
        };
        let [own, other] = sides;
        let is_widened = self.is_postgres() && matches!(kind, JoinKind::Inner | JoinKind::Left | JoinKind::Right);
        Ok(match is_widened.then(|| self.widened_key(at, own.expr(), other.expr())).transpose()?.flatten() {
            None => MergedKey::Side(own.clone()),
            Some(_) if kind == JoinKind::Inner && self.widened_key(at, other.expr(), own.expr())?.is_none() => {
                MergedKey::Side(other.clone())
            }
            Some(widened) => MergedKey::Computed(NamedExpr::new(widened, &own.name)),
        })
    }

    /// A lateral generator needs no join: it adds its columns to the rows of the left side.
    fn join_generator(
        &mut self,
        left: Relation,
        join: &ast::Join,
        call: &ast::Call,
        above: &[PlanId],
        outer: &Scope,
    ) -> Result<Relation> {
        let (tree, kept) = (self.tree, left.attributes.len());
        let mut rows = self.generate(join.right.into(), left, call, join.kind == JoinKind::Left, outer)?;
        for &at in above.iter().rev() {
            if let ast::Plan::Alias { name, columns, .. } = &tree[at] {
                rows = self.alias_generated(at, rows, kept, call, (name.as_deref(), columns))?;
            } else if let ast::Plan::Frame { id, .. } = &tree[at] {
                self.record_frame(*id, &rows, kept);
            }
        }
        if let Some(condition) = self.join_condition(&join.constraint, &outer.with_columns(&rows.attributes))? {
            rows.plan = LogicalPlan::Filter(Filter::try_new(condition, Arc::new(rows.plan))?);
        }
        Ok(rows)
    }
}

/// The table function of a lateral join whose condition can be a filter, with the aliases and data frames above it.
fn lateral_call<'t>(tree: &'t ast::Tree, join: &ast::Join) -> Option<(&'t ast::Call, Vec<PlanId>)> {
    let can_filter = match (&join.constraint, join.kind) {
        (ast::JoinConstraint::None, JoinKind::Inner | JoinKind::Left)
        | (ast::JoinConstraint::On(_), JoinKind::Inner) => true,
        (ast::JoinConstraint::On(id), JoinKind::Left) => tree[*id] == ast::Expr::Literal(ast::Literal::Boolean(true)),
        _ => false,
    };
    let (mut id, mut above) = (join.right, Vec::new());
    while let ast::Plan::Alias { input, .. } | ast::Plan::Frame { input, .. } = &tree[id] {
        above.push(std::mem::replace(&mut id, *input));
    }
    match &tree[id] {
        ast::Plan::TableFunction(call) if join.is_lateral && join.as_of.is_none() && can_filter => Some((call, above)),
        _ => None,
    }
}

/// Leaves a key of USING in its place, where `t.*` has it in PostgreSQL. The key of an earlier join belongs to no table.
fn hide_key(attributes: &mut Vec<Attribute>, key: &Attribute) {
    let is_key =
        |attribute: &Attribute| attribute.is_visible() && attribute.column == key.column && attribute.name == key.name;
    attributes.retain(|attribute| !(is_key(attribute) && attribute.qualifier.is_empty()));
    for attribute in attributes.iter_mut().filter(|attribute| is_key(attribute)) {
        attribute.visibility = Visibility::Qualified;
    }
}
