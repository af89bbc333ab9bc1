//! Event time: how far the rows of a table have come, which its commits remember, and rows that came twice since then. Edge: reads
//! what the table remembers.

use std::borrow::Cow;
use std::sync::Arc;

use chrono::Utc;
use datafusion::common::{Column, JoinType, NullEquality};
use datafusion::datasource::provider_as_source;
use datafusion::logical_expr::{Expr, LogicalPlanBuilder};
use datafusion::prelude::{DataFrame, SessionContext};
use lake_engine_base::{EngineError, Result, places};
use lake_engine_delta::log::stats;
use lake_engine_delta::{DeltaTableProvider, Snapshot};
use lake_engine_tables::write::Uncommitted;
use lake_engine_tables::write::event_time::{believed, check_clock, far_ahead, is_on_time};
use lake_engine_tables::write::target::Target;
use lake_job::{Pipeline, Start, Table, Watermark};

use crate::inputs::transaction;

/// The step's own table, where its rows are looked for.
const THERE: &str = "__there";

/// The step with the latest time that its table has got.
///
/// # Errors
/// The store's class; as [`check_clock`].
pub(crate) async fn dated<'a>(
    pipeline: &Pipeline,
    table: &'a Table,
    target: Option<&Snapshot>,
) -> Result<Cow<'a, Table>> {
    let (Some(watermark), Some(target)) = (&table.watermark, target) else { return Ok(Cow::Borrowed(table)) };
    if table.streams.start == Start::Anew {
        return Ok(Cow::Borrowed(table));
    }
    let latest_ms = target.txn_version(&id(pipeline, table)).await?;
    let watermark = Watermark { latest_ms, ..watermark.clone() };
    check_clock(&watermark, Utc::now().timestamp_millis())?;
    Ok(Cow::Owned(Table { watermark: Some(watermark), ..table.clone() }))
}

/// What new rows make of the watermark.
#[derive(Default)]
pub(crate) struct Moved {
    /// What their commit remembers: the latest of their times, unless the table has got a later one. It never falls.
    pub(crate) state: Option<(String, i64)>,
    pub(crate) warning: Option<String>,
}

/// How these rows move the watermark of their table, if it has one.
pub(crate) fn moved(pipeline: &Pipeline, table: &Table, target: &Target, rows: &Uncommitted) -> Moved {
    let Some(watermark) = table.watermark.as_ref().filter(|_| rows.adds().next().is_some()) else {
        return Moved::default();
    };
    let is_it = |name: &str| name.eq_ignore_ascii_case(&watermark.column);
    let column = match target {
        Target::Exists(table) => {
            table.columns().list.iter().find(|column| is_it(&column.name)).map(|column| &column.physical)
        }
        Target::New(table) => table.schema.fields().iter().map(|field| field.name()).find(|name| is_it(name)),
    };
    let times = column.map(|column| stats::moments(rows.adds(), column)).unwrap_or_default();
    if times.is_empty() {
        let warning = format!(
            "the watermark does not move: column '{}' is NULL in all new rows, or their files have no statistics of it, \
             see delta.dataSkippingStatsColumns",
            watermark.column
        );
        return Moved { state: None, warning: Some(warning) };
    }
    let now_ms = Utc::now().timestamp_millis();
    // A table that is filled anew forgets its watermark, also when no time counts.
    let latest_ms = believed(&times, now_ms).max(watermark.latest_ms).unwrap_or(0);
    Moved { state: Some((id(pipeline, table), latest_ms)), warning: far_ahead(watermark, &times, now_ms) }
}

fn id(pipeline: &Pipeline, table: &Table) -> String {
    let (id, _) = transaction(pipeline, table, 0);
    format!("{id}/watermark")
}

/// The rows without those that came twice, among themselves and with those of the table that are not late.
///
/// # Errors
/// `invalid-job` when the query lacks a column that tells.
pub(crate) fn once(
    table: &Table,
    frame: DataFrame,
    target: Option<&Snapshot>,
    session: &SessionContext,
) -> Result<DataFrame> {
    let Some(watermark) = table.watermark.as_ref().filter(|watermark| !watermark.distinct_by.is_empty()) else {
        return Ok(frame);
    };
    let columns = frame.schema().columns();
    let column = |name: &String| {
        let found = columns.iter().find(|column| column.name.eq_ignore_ascii_case(name));
        found.cloned().ok_or_else(|| {
            let message = format!("'watermark' names '{name}', which the query does not give");
            places::at(Some(&table.origin), EngineError::invalid("check-type", message))
        })
    };
    let by = watermark.distinct_by.iter().map(column).collect::<Result<Vec<Column>>>()?;
    let time = Expr::Column(column(&watermark.column)?);
    let equal: Vec<Expr> = by.iter().cloned().map(Expr::Column).collect();
    let first = equal.iter().cloned().chain([time]).map(|value| value.sort(true, false)).collect();
    let rows = frame.distinct_on(equal, columns.iter().cloned().map(Expr::Column).collect(), Some(first))?;
    let Some(target) = target.filter(|_| table.streams.start != Start::Anew) else { return Ok(rows) };

    let known = target.scan_schema();
    let own = |name: &str| known.fields().iter().find(|field| field.name().eq_ignore_ascii_case(name));
    let mut there = Vec::new();
    for column in &by {
        // A new column is equal in no row.
        let Some(own) = own(&column.name) else { return Ok(rows) };
        there.push(Column::new(Some(THERE), own.name()));
    }
    let source = provider_as_source(Arc::new(DeltaTableProvider::new(target.clone())));
    let mut seen = LogicalPlanBuilder::scan(THERE, source, None)?;
    // Without their column of times, which this step may add, no rows are late.
    if own(&watermark.column).is_some() {
        seen = seen.filter(is_on_time(watermark, known)?)?;
    }
    let new = LogicalPlanBuilder::from(rows.logical_plan().clone())
        .join_detailed(seen.build()?, JoinType::LeftAnti, (by, there), None, NullEquality::NullEqualsNull)?
        .build()?;
    Ok(DataFrame::new(session.state(), new))
}
