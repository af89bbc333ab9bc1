//! Groups of a stream. The state has pieces of their aggregates, or their input rows. Edge.

use std::collections::BTreeSet;
use std::sync::Arc;

use arrow::datatypes::{DataType, Schema};
use datafusion::common::{Column, JoinType};
use datafusion::logical_expr::{Aggregate, Expr, LogicalPlan, LogicalPlanBuilder, cast, ident, lit};
use lake_engine_base::Result;

use super::relations::{extend, filter, join, named, number_rows, numbered, or_never, project, rename, select, union};
use super::state_tables::Compact;
use super::{BatchExecution, MaterializedRows};
use crate::plan::{Aggregation, OutputMode, Partial, micros};
use crate::progress::OperatorProgress;

const EXPIRY: &str = "__expiry";
const BATCH: &str = "__batch";
const ARRIVAL: &str = "__arrival";
const SESSION_END: &str = "__session_end";

impl BatchExecution<'_> {
    /// The groups that the batch gives.
    pub(super) async fn aggregate(
        &mut self,
        step: &Aggregation,
        input: LogicalPlan,
        lag_us: i64,
    ) -> Result<LogicalPlan> {
        let new =
            self.store(extend(self.state_rows(step, input)?, [or_never(step.expiry.as_ref()).alias(EXPIRY)])?).await?;
        let (new, late) = self.drop_late(new, step.expiry.as_ref().map(|_| ident(EXPIRY)), lag_us).await?;
        let state = self.open_state(&format!("groups with {}", step.functions().join(", ")), &new).await?;
        let (all, types) = (union(state.plan.clone(), [new.plan.clone()])?, new.table.schema());
        let (is_expired, updated) = (self.is_expired(ident(EXPIRY), lag_us), new.rows);
        let mut closed_sessions = None;
        let expiring =
            if step.expiry.is_some() { self.expiring(&state, &ident(EXPIRY), lag_us).await? } else { state.clone() };
        let expired = filter(union(expiring.plan.clone(), [new.plan.clone()])?, is_expired.clone())?;
        let output = match (step.mode, &step.session) {
            (OutputMode::Complete, _) => results(step, all, &types)?,
            (OutputMode::Update, _) => {
                let known = Box::pin(self.rows_with_keys(&state, &new, [&step.keys, &step.keys])).await?;
                results(step, in_groups(step, union(known, [new.plan.clone()])?, &new)?, &types)?
            }
            (OutputMode::Append, None) => results(step, expired.clone(), &types)?,
            (OutputMode::Append, Some((_, session))) => {
                let end = micros(Expr::Column(session.clone()));
                // A session closes when all its rows have expired, so only the keys of such rows count.
                let known = if state.is_small() {
                    state.plan.clone()
                } else {
                    let expired = self.store(expired.clone()).await?;
                    Box::pin(self.rows_with_keys(&state, &expired, [&step.keys, &step.keys])).await?
                };
                let sessions = results(step, union(known, [new.plan.clone()])?, &types)?;
                let closed = self.store(filter(sessions, self.is_expired(end.clone(), lag_us))?).await?.plan;
                closed_sessions = Some((closed.clone(), end));
                closed
            }
        };
        // Which sessions have closed is known only from the rows that stay.
        let removed = match (&step.expiry, &step.session) {
            (None, _) => Some(0),
            (Some(_), None) => Some(self.count(compact(step, expired, &types)?).await?),
            (Some(_), Some(_)) => None,
        };
        let (before, compact) = (state.rows + updated, |rows| compact(step, rows, &types));
        let compact: Compact<'_> = if step.partials.is_some() { Some(&compact) } else { None };
        let open = |rows| match closed_sessions.clone() {
            Some((closed, end)) => after_sessions(step, rows, closed, end),
            None => Ok(filter(rows, !is_expired.clone())?),
        };
        let total = match removed {
            Some(0) => self.add_state(state, new, compact).await?,
            _ => Box::pin(self.evict_state(expiring, new.plan, &open, compact)).await?,
        };
        let removed = removed.unwrap_or(before.saturating_sub(total));
        let name = if step.session.is_some() { "sessionWindowStateStoreSaveExec" } else { "stateStoreSave" };
        self.report(OperatorProgress { name, total, updated, removed, late });
        Ok(output)
    }

    /// What the state gets of the input: the keys under the names of their groups, and what the aggregates need.
    fn state_rows(&self, step: &Aggregation, input: LogicalPlan) -> Result<LogicalPlan> {
        let Aggregate { group_expr, schema, .. } = &step.node;
        if let Some(partials) = &step.partials {
            let pieces = partials.iter().flat_map(|partial| &partial.pieces).map(|(piece, _)| piece.clone());
            return group(input, group_expr.clone(), pieces.collect());
        }
        let (mut values, mut needed) = (Vec::new(), BTreeSet::new());
        for (key, column) in group_expr.iter().zip(schema.columns()) {
            if step.keys.contains(&column) { values.push(key.clone()) } else { needed.extend(key.column_refs()) }
        }
        // The order of the input, because names have numbers that a change elsewhere in the query moves.
        let others = input.schema().columns().into_iter().filter(|at| needed.contains(at) && !step.keys.contains(at));
        values.extend(others.map(Expr::Column).chain(step.arguments.iter().cloned()));
        values.push(lit(self.batch.cast_signed()).alias(BATCH));
        let rows = project(input, values)?;
        if !step.is_order_sensitive {
            return Ok(rows);
        }
        let mut columns: Vec<Expr> = rows.schema().columns().into_iter().map(Expr::Column).collect();
        columns.push(cast(ident("__number"), DataType::Int64).alias(ARRIVAL));
        Ok(project(number_rows(rows, "__number")?, columns)?)
    }
}

/// The columns of the aggregation, over rows of state with these types.
fn results(step: &Aggregation, mut rows: LogicalPlan, types: &Schema) -> Result<LogicalPlan> {
    let Aggregate { group_expr, schema, .. } = &step.node;
    let Some(partials) = &step.partials else {
        if step.is_order_sensitive {
            rows = LogicalPlanBuilder::from(rows)
                .sort([BATCH, ARRIVAL].map(|key| ident(key).sort(true, true)))?
                .build()?;
        }
        let key = |(key, column): (&Expr, Column)| {
            if step.keys.contains(&column) { Expr::Column(column) } else { key.clone() }
        };
        return group(rows, group_expr.iter().zip(schema.columns()).map(key).collect(), step.calls.clone());
    };
    let values =
        step.keys.iter().cloned().map(Expr::Column).chain(partials.iter().map(|partial| partial.result.clone()));
    Ok(project(
        merge(step, partials, rows, types)?,
        values.zip(schema.columns()).map(|(value, name)| named(value, &name)),
    )?)
}

/// The same state in fewer rows.
fn compact(step: &Aggregation, rows: LogicalPlan, types: &Schema) -> Result<LogicalPlan> {
    let Some(partials) = &step.partials else { return Ok(rows) };
    Ok(extend(merge(step, partials, rows, types)?, [or_never(step.expiry.as_ref()).alias(EXPIRY)])?)
}

/// One row of pieces for each group. A sum of decimals would have more digits each time, so each keeps its type.
fn merge(step: &Aggregation, partials: &[Partial], rows: LogicalPlan, types: &Schema) -> Result<LogicalPlan> {
    let keys: Vec<Expr> = step.keys.iter().cloned().map(Expr::Column).collect();
    let (mut calls, mut values) = (Vec::new(), keys.clone());
    let columns = rows.schema().columns().into_iter().zip(types.fields()).skip(keys.len());
    for ((_, function), (column, field)) in partials.iter().flat_map(|partial| &partial.pieces).zip(columns) {
        let merged = format!("{}_merged", column.name);
        calls.push(function.call(vec![Expr::Column(column.clone())]).alias(&merged));
        let is_decimal = matches!(field.data_type(), DataType::Decimal128(..));
        values.push(named(
            if is_decimal { cast(ident(merged), field.data_type().clone()) } else { ident(merged) },
            &column,
        ));
    }
    Ok(project(group(rows, keys, calls)?, values)?)
}

/// The rows of the groups that have a new row.
fn in_groups(step: &Aggregation, all: LogicalPlan, new: &MaterializedRows) -> Result<LogicalPlan> {
    if step.keys.is_empty() {
        return Ok(all);
    }
    let names = numbered("__new_", step.keys.len());
    let keys = rename(select(new.plan.clone(), &step.keys)?, &names)?;
    Ok(join([keys, all], JoinType::RightSemi, [&names, &step.keys], None)?)
}

/// The rows that are in no closed session. For each key these come before the open ones.
fn after_sessions(step: &Aggregation, all: LogicalPlan, closed: LogicalPlan, end: Expr) -> Result<LogicalPlan> {
    let names = numbered("__closed_", step.keys.len());
    let keys = step.keys.iter().zip(&names).map(|(key, name)| named(Expr::Column(key.clone()), name));
    let ends = project(closed, keys.chain([end.alias(SESSION_END)]))?;
    let (rows, is_within) = (filter(all, ident(EXPIRY).is_not_null())?, ident(EXPIRY).lt_eq(ident(SESSION_END)));
    Ok(join([ends, rows], JoinType::RightAnti, [&names, &step.keys], Some(is_within))?)
}

fn group(rows: LogicalPlan, keys: Vec<Expr>, calls: Vec<Expr>) -> Result<LogicalPlan> {
    Ok(LogicalPlan::Aggregate(Aggregate::try_new(Arc::new(rows), keys, calls)?))
}
