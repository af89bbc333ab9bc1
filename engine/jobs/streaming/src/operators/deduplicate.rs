//! `dropDuplicates` of a stream: the state has the keys that were given. Edge.

use datafusion::common::{Column, JoinType};
use datafusion::functions_window::expr_fn::row_number;
use datafusion::logical_expr::{Expr, ExprFunctionExt as _, LogicalPlan, ident, lit};
use lake_engine_base::Result;

use super::BatchExecution;
use super::relations::{extend, filter, join, named, number_rows, numbered, or_never, rename, select, window};
use crate::plan::Deduplication;
use crate::progress::OperatorProgress;

const EXPIRY: &str = "__expiry";
const ARRIVAL: &str = "__arrival";
const RANK: &str = "__rank";

impl BatchExecution<'_> {
    /// The first row of each new key, and the number 1 behind its columns, as the plan has it.
    pub(super) async fn deduplicate(
        &mut self,
        step: &Deduplication,
        input: LogicalPlan,
        lag_us: i64,
    ) -> Result<LogicalPlan> {
        let (mut columns, keys) = (input.schema().columns(), numbered("__key_", step.keys.len()));
        let values = step.keys.iter().zip(&keys).map(|(value, key)| named(value.clone(), key));
        let rows = self.store(extend(input, values)?).await?;
        let (arrived, late) = self.drop_late(rows, step.time.clone(), lag_us).await?;
        let rows = extend(number_rows(arrived.plan.clone(), ARRIVAL)?, [or_never(step.expiry.as_ref()).alias(EXPIRY)])?;
        let state_columns: Vec<Column> = keys.iter().cloned().chain([Column::from_name(EXPIRY)]).collect();

        let shape = self.store(filter(select(rows.clone(), &state_columns)?, lit(false))?).await?;
        let state = self.open_state("dropDuplicates", &shape).await?;
        let known = Box::pin(self.rows_with_keys(&state, &arrived, [&keys, &keys])).await?;
        let known_keys = numbered("__known_", keys.len());
        let unknown = join([rows, rename(known, &known_keys)?], JoinType::LeftAnti, [&keys, &known_keys], None)?;
        let rank = row_number().partition_by(keys.iter().cloned().map(Expr::Column).collect());
        let ranked = window(unknown, rank.order_by(vec![ident(ARRIVAL).sort(true, true)]).build()?.alias(RANK))?;
        let first = self.store(filter(ranked, ident(RANK).eq(lit(1_u64)))?).await?;

        let (new, before) = (select(first.plan.clone(), &state_columns)?, state.rows);
        let total = if step.expiry.is_some() && self.eviction_ms > self.late_ms {
            let state = self.expiring(&state, &ident(EXPIRY), lag_us).await?;
            let is_open = !self.is_expired(ident(EXPIRY), lag_us);
            Box::pin(self.evict_state(state, new, &|rows| Ok(filter(rows, is_open.clone())?), None)).await?
        } else {
            let new = self.store(new).await?;
            self.add_state(state, new, None).await?
        };
        let name = if step.is_within_watermark { "dedupeWithinWatermark" } else { "dedupe" };
        self.report(OperatorProgress { name, total, updated: first.rows, removed: before + first.rows - total, late });
        columns.push(Column::from_name(RANK));
        Ok(select(first.plan, &columns)?)
    }
}
