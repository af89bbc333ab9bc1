//! A join of two streams: the state has the rows of each side that may still find a partner, and whether they have. Edge.

use datafusion::common::{Column, JoinType};
use datafusion::logical_expr::utils::split_conjunction;
use datafusion::logical_expr::{BinaryExpr, Expr, LogicalPlan, Operator, ident, lit};
use datafusion::scalar::ScalarValue;
use lake_engine_base::Result;

use super::relations::{extend, filter, join, named, or_never, project, select, union};
use super::state_tables::OpenState;
use super::{BatchExecution, MaterializedRows};
use crate::plan::{JoinSide, StreamJoin};
use crate::progress::OperatorProgress;

/// One input in this batch. Its rows end with their expiry, and with whether they have had a partner.
struct Side {
    /// Those of the input.
    columns: Vec<Column>,
    expiry: Column,
    is_matched: Column,
    has_expiry: bool,
    new: MaterializedRows,
    state: OpenState,
    /// The old rows and the new ones.
    all: LogicalPlan,
    late: u64,
}

impl BatchExecution<'_> {
    /// The new pairs, and for an outer join the rows that have waited in vain.
    pub(super) async fn join(
        &mut self,
        step: &StreamJoin,
        inputs: [LogicalPlan; 2],
        lag_us: i64,
    ) -> Result<LogicalPlan> {
        let ([left, right], [left_side, right_side]) = (inputs, &step.sides);
        let left = self.side(step, left, (left_side, "left"), lag_us).await?;
        let right = self.side(step, right, (right_side, "right"), lag_us).await?;
        let on = |sides, kind| join(sides, kind, [&[], &[]], Some(step.condition.clone()));
        let both = [left.columns.as_slice(), &right.columns].concat();
        let mut output = if step.kind == JoinType::LeftSemi {
            select(on([left.unmatched()?, right.all.clone()], JoinType::LeftSemi)?, &left.columns)?
        } else {
            let (left_keys, right_keys) = equal_columns(&step.condition, &left.columns, &right.columns);
            let old_left = Box::pin(self.rows_with_keys(&left.state, &right.new, [&left_keys, &right_keys])).await?;
            let old_right = Box::pin(self.rows_with_keys(&right.state, &left.new, [&right_keys, &left_keys])).await?;
            let of_new = on([left.new.plan.clone(), union(old_right, [right.new.plan.clone()])?], JoinType::Inner)?;
            let of_old = on([old_left, right.new.plan.clone()], JoinType::Inner)?;
            union(select(of_new, &both)?, [select(of_old, &both)?])?
        };
        let is_outer = [JoinType::Left, JoinType::Right].map(|kind| step.kind == kind || step.kind == JoinType::Full);
        let mut states = Vec::new();
        for (index, (own, other)) in [(&left, &right), (&right, &left)].into_iter().enumerate() {
            if !is_outer[index] && (step.kind, index) != (JoinType::LeftSemi, 0) {
                states.push(None);
                continue;
            }
            let [found, alone] = [JoinType::LeftSemi, JoinType::LeftAnti]
                .map(|kind| own.unmatched().and_then(|rows| on([rows, other.all.clone()], kind)));
            let values = own.columns.iter().chain([&own.expiry]).cloned().map(Expr::Column);
            let found = project(found?, values.chain([named(lit(true), &own.is_matched)]))?;
            let matched = filter(own.all.clone(), Expr::Column(own.is_matched.clone()))?;
            let rows = self.store(union(matched, [found, alone?])?).await?.plan;
            if is_outer[index] {
                let is_expired = self.is_expired(Expr::Column(own.expiry.clone()), lag_us);
                let alone = filter(rows.clone(), is_expired.and(!Expr::Column(own.is_matched.clone())))?;
                output = union(output, [select(extend(alone, other.nulls()?)?, &both)?])?;
            }
            states.push(Some(rows));
        }
        let mut progress = OperatorProgress { name: "symmetricHashJoin", ..OperatorProgress::default() };
        for (side, rows) in [left, right].into_iter().zip(states) {
            let (before, updated) = (side.state.rows, side.new.rows);
            let expiry = Expr::Column(side.expiry);
            let open = !self.is_expired(expiry.clone(), lag_us);
            let total = if let Some(rows) = rows {
                self.replace_state(side.state, filter(rows, open)?).await?
            } else if side.has_expiry && self.eviction_ms > self.late_ms {
                let state = self.expiring(&side.state, &expiry, lag_us).await?;
                Box::pin(self.evict_state(state, side.new.plan, open, None)).await?
            } else {
                self.add_state(side.state, side.new, None).await?
            };
            progress.total += total;
            progress.updated += updated;
            progress.removed += before + updated - total;
            progress.late += side.late;
        }
        self.report(progress);
        Ok(output)
    }

    async fn side(
        &mut self,
        step: &StreamJoin,
        input: LogicalPlan,
        side: (&JoinSide, &str),
        lag_us: i64,
    ) -> Result<Side> {
        let ((side, name), columns) = (side, input.schema().columns());
        let [expiry, is_matched] = ["expiry", "is_matched"].map(|column| format!("__{name}_{column}"));
        let rows = extend(input, [or_never(side.expiry.as_ref()).alias(&expiry), lit(false).alias(&is_matched)])?;
        let rows = self.store(rows).await?;
        let (new, late) = self.drop_late(rows, side.time.clone(), lag_us).await?;
        let state = self.open_state(&format!("the {name} side of a {} join", step.kind), &new).await?;
        let all = union(state.plan.clone(), [new.plan.clone()])?;
        let [expiry, is_matched] = [expiry, is_matched].map(Column::new_unqualified);
        Ok(Side { columns, expiry, is_matched, has_expiry: side.expiry.is_some(), new, state, all, late })
    }
}

impl Side {
    fn unmatched(&self) -> datafusion::error::Result<LogicalPlan> {
        filter(self.all.clone(), !ident(&self.is_matched.name))
    }

    /// NULL for each column of the input.
    fn nulls(&self) -> Result<Vec<Expr>> {
        let types = self.new.table.schema();
        let null = |(column, field): (&Column, &arrow::datatypes::FieldRef)| {
            Ok(named(lit(ScalarValue::try_from(field.data_type())?), column))
        };
        self.columns.iter().zip(types.fields()).map(null).collect()
    }
}

/// The columns of both sides that are equal in each pair.
fn equal_columns(condition: &Expr, left: &[Column], right: &[Column]) -> (Vec<Column>, Vec<Column>) {
    let pair = |part: &Expr| {
        let Expr::BinaryExpr(BinaryExpr { left: one, op: Operator::Eq, right: other }) = part else { return None };
        let both = [one.try_as_col()?, other.try_as_col()?];
        let of = |side: &[Column]| both.into_iter().find(|column| side.contains(column)).cloned();
        of(left).zip(of(right))
    };
    split_conjunction(condition).into_iter().filter_map(pair).unzip()
}
