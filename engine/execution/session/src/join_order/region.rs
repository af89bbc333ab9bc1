//! Inner joins that stand on each other, as relations, equal columns and conditions, and the same in another order. Pure.
//!
//! Columns are numbered through all relations.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use arrow::datatypes::{Field, Schema};
use datafusion::common::tree_node::{Transformed, TransformedResult, TreeNode};
use datafusion::common::{JoinSide, JoinType, NullEquality};
use datafusion::error::{DataFusionError, Result};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::physical_expr::expressions::{Column, LambdaExpr, case};
use datafusion::physical_expr::utils::{collect_columns, conjunction_opt, split_conjunction};
use datafusion::physical_expr_common::physical_expr::is_volatile;
use datafusion::physical_plan::joins::utils::{ColumnIndex, JoinFilter};
use datafusion::physical_plan::joins::{HashJoinExec, PartitionMode};
use datafusion::physical_plan::projection::ProjectionExec;
use lake_engine_optimizer::comparisons::does_more_than_compare;

use super::Plan;
use super::conditions::position;
use super::estimate::{Estimate, Estimates};
use super::graph::{Graph, Set, Step, classes};
use super::sides::is_changeable;

/// More relations stay in the written order.
const MOST_RELATIONS: usize = 40;

/// The joins below a node, down to the first nodes that do anything else than join or choose columns.
#[derive(Default)]
pub(super) struct Region {
    /// Its joins and projections.
    pub parts: Vec<Plan>,
    pub written: Vec<Step>,
    /// The columns that it gives.
    pub output: Vec<usize>,
    relations: Vec<Plan>,
    /// Of each column, its relation and its field.
    columns: Vec<(Set, Field)>,
    equal: Vec<(usize, usize)>,
    /// Those of lower joins first.
    conditions: Vec<Condition>,
}

struct Condition {
    expression: PhysicalExprRef,
    columns: BTreeSet<usize>,
    /// The relations of these columns.
    relations: Set,
    /// Of one that may fail, the relations of the join that it was written at. In another order it is a part of the last
    /// join, where it gets only values that it got before.
    late: Option<Set>,
}

/// A plan, and the numbers of its columns.
type Joined = (Plan, Vec<usize>);

impl Region {
    /// None when the node is no part of one.
    pub(super) fn of(node: &Plan) -> Option<Self> {
        if !is_part(node) {
            return None;
        }
        let mut region = Self::default();
        region.output = region.read(node)?.1;
        Some(region)
    }

    /// None when the rows of a relation are unknown.
    pub(super) fn graph(&self, estimates: &mut Estimates) -> Option<Graph> {
        let known: Vec<Rc<Estimate>> = self.relations.iter().map(|node| estimates.of(node)).collect::<Option<_>>()?;
        let known: Vec<&Estimate> = known.iter().map(|estimate| &**estimate).collect();
        let mut graph = Graph::new(&known, &self.equal);
        for condition in &self.conditions {
            match condition.late {
                Some(written) => graph.add_late_condition(written, &condition.expression),
                None => graph.add_condition(condition.relations, &condition.expression),
            }
        }
        Some(graph)
    }

    /// The same rows by other joins, with the names of `schema`.
    pub(super) fn joined(&self, steps: &[Step], schema: &Schema) -> Result<Plan> {
        let (plan, columns) = self.join(self.all(), steps, &classes(&self.equal))?;
        let mut chosen: Vec<(PhysicalExprRef, String)> = Vec::new();
        for (column, field) in self.output.iter().zip(schema.fields().iter()) {
            chosen.push((self.column(*column, &columns)?, field.name().clone()));
        }
        Ok(Arc::new(ProjectionExec::try_new(chosen, plan)?))
    }

    /// Takes the node in, and returns its relations and columns.
    fn read(&mut self, node: &Plan) -> Option<(Set, Vec<usize>)> {
        if !is_part(node) {
            if self.relations.len() == MOST_RELATIONS {
                return None;
            }
            let (set, first): (Set, usize) = (1 << self.relations.len(), self.columns.len());
            self.relations.push(Arc::clone(node));
            self.columns.extend(node.schema().fields().iter().map(|field| (set, Field::clone(field))));
            return Some((set, (first..self.columns.len()).collect()));
        }
        self.parts.push(Arc::clone(node));
        let among = |columns: &[usize], expression: &PhysicalExprRef| columns.get(position(expression)?).copied();
        if let Some(projection) = node.downcast_ref::<ProjectionExec>() {
            let (set, columns) = self.read(projection.input())?;
            let chosen: Option<Vec<usize>> = projection.expr().iter().map(|one| among(&columns, &one.expr)).collect();
            return Some((set, chosen?));
        }
        let join = node.downcast_ref::<HashJoinExec>()?;
        let (left_set, left) = self.read(join.left())?;
        let (right_set, right) = self.read(join.right())?;
        self.written.push((left_set, right_set));
        for (one, other) in join.on() {
            self.equal.push((among(&left, one)?, among(&right, other)?));
        }
        if let Some(filter) = join.filter() {
            let number = |column: &ColumnIndex| {
                let side = if column.side == JoinSide::Left { &left } else { &right };
                side.get(column.index).copied()
            };
            let numbers: Vec<usize> = filter.column_indices().iter().map(number).collect::<Option<_>>()?;
            let whole = self.replaced(filter.expression(), |at| {
                let number = *numbers.get(at)?;
                Some((number, number))
            });
            for part in split_conjunction(&whole.ok()?) {
                self.add_condition(part, left_set | right_set);
            }
        }
        Some((left_set | right_set, [left, right].concat()))
    }

    fn add_condition(&mut self, expression: &PhysicalExprRef, written: Set) {
        let columns: BTreeSet<usize> = collect_columns(expression).iter().map(Column::index).collect();
        let relations = columns.iter().fold(0, |all, column| all | self.owner(*column));
        let late = does_more_than_compare(expression).then_some(written);
        self.conditions.push(Condition { expression: Arc::clone(expression), columns, relations, late });
    }

    /// The join of these relations, with all columns of its sides.
    fn join(&self, set: Set, steps: &[Step], classes: &[Vec<usize>]) -> Result<Joined> {
        let (left_set, right_set) = *steps.iter().find(|(left, right)| left | right == set).ok_or_else(lost)?;
        let (left, left_columns) = self.side(left_set, steps, classes)?;
        let (right, right_columns) = self.side(right_set, steps, classes)?;
        let mut on: Vec<(PhysicalExprRef, PhysicalExprRef)> = Vec::new();
        for class in classes {
            let (ones, others) = (self.keys(class, left_set), self.keys(class, right_set));
            let (Some(one), Some(other)) = (ones.first(), others.first()) else { continue };
            let pairs = others.iter().map(|other| (*one, *other));
            for (one, other) in pairs.chain(ones.iter().skip(1).map(|one| (*one, *other))) {
                on.push((self.column(one, &left_columns)?, self.column(other, &right_columns)?));
            }
        }
        let is_due = |condition: &&Condition| {
            self.is_applied(condition, set)
                && !self.is_applied(condition, left_set)
                && !self.is_applied(condition, right_set)
        };
        let due: Vec<&Condition> = self.conditions.iter().filter(is_due).collect();
        let filter = self.filter(&due, &left_columns, &right_columns)?;
        let (mode, nulls) = (PartitionMode::Partitioned, NullEquality::NullEqualsNothing);
        let join = HashJoinExec::try_new(left, right, on, filter, &JoinType::Inner, None, mode, nulls, false)?;
        let plan: Plan = Arc::new(join);
        Ok((plan, [left_columns, right_columns].concat()))
    }

    /// A relation, or a join with the columns that are needed above it.
    fn side(&self, set: Set, steps: &[Step], classes: &[Vec<usize>]) -> Result<Joined> {
        if set.is_power_of_two() {
            let relation = self.relations.get(set.trailing_zeros() as usize).ok_or_else(lost)?;
            let columns = (0..self.columns.len()).filter(|column| self.owner(*column) == set).collect();
            return Ok((Arc::clone(relation), columns));
        }
        let (plan, columns) = self.join(set, steps, classes)?;
        let mut needed: BTreeSet<usize> = self.output.iter().copied().collect();
        for class in classes.iter().filter(|class| class.iter().any(|column| self.owner(*column) & set == 0)) {
            needed.extend(self.keys(class, set));
        }
        for condition in self.conditions.iter().filter(|condition| !self.is_applied(condition, set)) {
            needed.extend(condition.columns.iter().copied());
        }
        let kept: Vec<usize> = columns.iter().copied().filter(|column| needed.contains(column)).collect();
        let mut chosen: Vec<(PhysicalExprRef, String)> = Vec::new();
        for column in &kept {
            chosen.push((self.column(*column, &columns)?, self.field(*column)?.name().clone()));
        }
        let plan: Plan = Arc::new(ProjectionExec::try_new(chosen, plan)?);
        Ok((plan, kept))
    }

    /// The columns of the class that a join with these relations compares. A join among them has made all equal, and then
    /// the first one stands for them.
    fn keys(&self, class: &[usize], set: Set) -> Vec<usize> {
        let mut keys: Vec<usize> = class.iter().copied().filter(|column| self.owner(*column) & set != 0).collect();
        let owners: Set = keys.iter().fold(0, |all, column| all | self.owner(*column));
        if owners.count_ones() > 1 {
            keys.truncate(1);
        }
        keys
    }

    /// Whether all rows of the join of these relations fulfil the condition.
    fn is_applied(&self, condition: &Condition, set: Set) -> bool {
        let needed = if condition.late.is_some() { self.all() } else { condition.relations };
        !set.is_power_of_two() && needed & !set == 0
    }

    fn filter(&self, due: &[&Condition], left: &[usize], right: &[usize]) -> Result<Option<JoinFilter>> {
        let plain = due.iter().filter(|condition| condition.late.is_none());
        let mut whole = conjunction_opt(plain.map(|condition| Arc::clone(&condition.expression)));
        // AND may compute its right side for rows that its left side refuses. CASE does not.
        for condition in due.iter().filter(|condition| condition.late.is_some()) {
            let late = Arc::clone(&condition.expression);
            whole = Some(match whole {
                Some(guard) => case(None, vec![(guard, late)], None)?,
                None => late,
            });
        }
        let Some(whole) = whole else { return Ok(None) };
        let (mut numbers, mut indices, mut fields) = (Vec::new(), Vec::new(), Vec::new());
        for (side, columns) in [(JoinSide::Left, left), (JoinSide::Right, right)] {
            for (index, column) in columns.iter().enumerate() {
                if due.iter().any(|condition| condition.columns.contains(column)) {
                    numbers.push(*column);
                    indices.push(ColumnIndex { index, side });
                    fields.push(self.field(*column)?.clone());
                }
            }
        }
        let whole = self.replaced(&whole, |number| Some((number, numbers.iter().position(|one| *one == number)?)))?;
        Ok(Some(JoinFilter::new(whole, indices, Arc::new(Schema::new(fields)))))
    }

    /// The expression with other columns. For the position of each, `found` gives its number and its new position.
    fn replaced(
        &self,
        expression: &PhysicalExprRef,
        found: impl Fn(usize) -> Option<(usize, usize)>,
    ) -> Result<PhysicalExprRef> {
        let replaced = Arc::clone(expression).transform_up(|part| {
            let Some(at) = position(&part) else { return Ok(Transformed::no(part)) };
            let (number, at) = found(at).ok_or_else(lost)?;
            let column: PhysicalExprRef = Arc::new(Column::new(self.field(number)?.name(), at));
            Ok(Transformed::yes(column))
        });
        replaced.data()
    }

    /// The column with this number, in a plan that has `columns`.
    fn column(&self, number: usize, columns: &[usize]) -> Result<PhysicalExprRef> {
        let at = columns.iter().position(|column| *column == number).ok_or_else(lost)?;
        Ok(Arc::new(Column::new(self.field(number)?.name(), at)))
    }

    fn field(&self, column: usize) -> Result<&Field> {
        self.columns.get(column).map(|(_, field)| field).ok_or_else(lost)
    }

    fn owner(&self, column: usize) -> Set {
        self.columns.get(column).map_or(0, |(relation, _)| *relation)
    }

    fn all(&self) -> Set {
        (1 << self.relations.len()) - 1
    }
}

/// Whether the node is an inner join that can be taken apart, or chooses columns of one.
fn is_part(node: &Plan) -> bool {
    if let Some(projection) = node.downcast_ref::<ProjectionExec>() {
        return projection.expr().iter().all(|column| column.expr.is::<Column>()) && is_part(projection.input());
    }
    let Some(join) = node.downcast_ref::<HashJoinExec>().filter(|join| is_changeable(join)) else { return false };
    let is_plain_pair = |(one, other): &(PhysicalExprRef, PhysicalExprRef)| {
        let kinds = one.data_type(&join.left().schema()).ok().zip(other.data_type(&join.right().schema()).ok());
        one.is::<Column>() && other.is::<Column>() && kinds.is_some_and(|(one, other)| one == other && !one.is_nested())
    };
    // The variables of a lambda have positions behind the columns.
    let is_bound = |filter: &JoinFilter| {
        let has_lambda = filter.expression().exists(|part| Ok(part.is::<LambdaExpr>()));
        is_volatile(filter.expression()) || has_lambda.unwrap_or(true)
    };
    *join.join_type() == JoinType::Inner
        && join.null_equality() == NullEquality::NullEqualsNothing
        && !join.contains_projection()
        && join.on().iter().all(is_plain_pair)
        && !join.filter().is_some_and(is_bound)
}

fn lost() -> DataFusionError {
    DataFusionError::Internal("another order of joins has lost a column or a table".to_owned())
}
