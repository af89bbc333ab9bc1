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
        let mut left = self.side(step, left, (left_side, "left"), lag_us).await?;
        let mut right = self.side(step, right, (right_side, "right"), lag_us).await?;
        let both = [left.columns.as_slice(), &right.columns].concat();
        let (left_keys, right_keys) = equal_columns(&step.condition, &left.columns, &right.columns);
        let old_left = Box::pin(self.rows_with_keys(&left.state, &right.new, [&left_keys, &right_keys])).await?;
        let old_right = Box::pin(self.rows_with_keys(&right.state, &left.new, [&right_keys, &left_keys])).await?;
        let left_partners = union(old_left.clone(), [left.new.plan.clone()])?;
        let right_partners = union(old_right, [right.new.plan.clone()])?;
        let (kind, columns, old_left) = match step.kind {
            JoinType::LeftSemi => (JoinType::LeftSemi, &left.columns, left.unmatched(old_left)?),
            _ => (JoinType::Inner, &both, old_left),
        };
        let of_new = step.plan([left.new.plan.clone(), right_partners.clone()], kind)?;
        let of_old = step.plan([old_left, right.new.plan.clone()], kind)?;
        let mut output = union(select(of_new, columns)?, [select(of_old, columns)?])?;
        let is_outer = [JoinType::Left, JoinType::Right].map(|kind| step.kind == kind || step.kind == JoinType::Full);
        if is_outer[0] || step.kind == JoinType::LeftSemi {
            Box::pin(self.mark_matches(step, &mut left, &right, &right_partners)).await?;
        }
        if is_outer[1] {
            Box::pin(self.mark_matches(step, &mut right, &left, &left_partners)).await?;
        }
        let mut progress = OperatorProgress { name: "symmetricHashJoin", ..OperatorProgress::default() };
        let nulls = [right.nulls()?, left.nulls()?];
        for ((side, nulls), is_outer) in [left, right].into_iter().zip(nulls).zip(is_outer) {
            let (before, updated) = (side.state.rows, side.new.rows);
            let expiry = Expr::Column(side.expiry.clone());
            let is_expired = self.is_expired(expiry.clone(), lag_us);
            let total = if is_outer || (side.has_expiry && self.eviction_ms > self.late_ms) {
                let state = self.expiring(&side.state, &expiry, lag_us).await?;
                if is_outer {
                    let expired = filter(union(state.plan.clone(), [side.new.plan.clone()])?, is_expired.clone())?;
                    output = union(output, [select(extend(side.unmatched(expired)?, nulls)?, &both)?])?;
                }
                Box::pin(self.evict_state(state, side.new.plan, &|rows| Ok(filter(rows, !is_expired.clone())?), None))
                    .await?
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

    /// Marks the new rows that have one of `partners`, and rewrites the files in which an old row gets its first partner.
    async fn mark_matches(
        &mut self,
        step: &StreamJoin,
        own: &mut Side,
        other: &Side,
        partners: &LogicalPlan,
    ) -> Result<()> {
        own.new = self.store(own.marked(step, own.new.plan.clone(), partners)?).await?;
        if other.new.rows == 0 {
            return Ok(());
        }
        let (keys, other_keys) = equal_columns(&step.condition, &own.columns, &other.columns);
        for (number, rows) in self.segments_with_keys(&own.state, &other.new, [&keys, &other_keys]).await? {
            if self.count(step.plan([own.unmatched(rows)?, other.new.plan.clone()], JoinType::LeftSemi)?).await? > 0 {
                let segment = own.state.select(vec![number])?;
                let marked = own.marked(step, segment.plan.clone(), &other.new.plan)?;
                self.replace_state(segment, marked).await?;
            }
        }
        own.state = self.open_table(own.state.index, &own.new).await?;
        Ok(())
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
        let [expiry, is_matched] = [expiry, is_matched].map(Column::new_unqualified);
        Ok(Side { columns, expiry, is_matched, has_expiry: side.expiry.is_some(), new, state, late })
    }
}

impl StreamJoin {
    fn plan(&self, sides: [LogicalPlan; 2], kind: JoinType) -> Result<LogicalPlan> {
        Ok(join(sides, kind, [&[], &[]], Some(self.condition.clone()))?)
    }
}

impl Side {
    fn unmatched(&self, rows: LogicalPlan) -> Result<LogicalPlan> {
        Ok(filter(rows, !ident(&self.is_matched.name))?)
    }

    /// The same rows, of which those with one of `partners` count as matched.
    fn marked(&self, step: &StreamJoin, rows: LogicalPlan, partners: &LogicalPlan) -> Result<LogicalPlan> {
        let sides = [self.unmatched(rows.clone())?, partners.clone()];
        let values = self.columns.iter().chain([&self.expiry]).cloned().map(Expr::Column);
        let found =
            project(step.plan(sides.clone(), JoinType::LeftSemi)?, values.chain([named(lit(true), &self.is_matched)]))?;
        Ok(union(filter(rows, ident(&self.is_matched.name))?, [found, step.plan(sides, JoinType::LeftAnti)?])?)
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
