//! Whether what a step reads is as fresh as its job wants it. Edge: reads logs of tables, and the greatest values of columns.
//!
//! Of an input that is read only once, a run sees the new rows alone. So the commit remembers the greatest value so far.

use std::sync::Arc;
use std::time::Duration;

use arrow::array::{AsArray, RecordBatch};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Field, TimeUnit, TimestampMicrosecondType};
use chrono::Utc;
use datafusion::functions_aggregate::expr_fn::max;
use datafusion::logical_expr::ident;
use datafusion::prelude::{DataFrame, SessionContext};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::zone::Zone;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_connectors::source::Shown;
use lake_engine_delta::{DeltaTableProvider, Snapshot, changed_at_ms};
use lake_engine_session::planning::{estimated_scan_bytes, physical_plan};
use lake_engine_session::runner::{Query, QueryRunner, fresh_query_id};
use lake_job::{Freshness, Pipeline, Read, Start, Table};
use lake_proto::ErrorClass;
use lake_proto::quantity::{duration, period};
use tokio::sync::watch;

use crate::inputs::{Pinned, by_name, transaction};
use crate::run::Run;

/// Code of a limit whose column no input has, or has without times.
const NO_COLUMN: &str = "fresh-column";

/// What was found out about the ages of a step's inputs.
#[derive(Default)]
pub(crate) struct Ages {
    /// For people, of what is too old.
    pub(crate) warnings: Vec<String>,
    /// What the step's commit has to remember, as transactions.
    pub(crate) states: Vec<(String, i64)>,
}

/// A step whose inputs are registered in `session`.
pub(crate) struct Looking<'a> {
    pub(crate) run: &'a Run,
    /// Runs the queries of `session`.
    pub(crate) runner: &'a dyn QueryRunner,
    pub(crate) table: &'a Table,
    /// Its table; `None` when that is not there yet.
    pub(crate) target: Option<&'a Snapshot>,
    pub(crate) session: &'a SessionContext,
}

/// An input that has a limit.
struct Limited<'a> {
    shown: &'a Shown,
    limit: &'a Freshness,
    /// The column that the limit names.
    column: Option<Field>,
}

/// The limits of a step and of the sources that it reads.
pub(crate) fn limits<'a>(pipeline: &'a Pipeline, table: &'a Table) -> impl Iterator<Item = &'a Freshness> {
    let of_sources = table.reads.iter().filter_map(|read| match read {
        Read::Source(name) => of_source(pipeline, name),
        Read::Table(_) | Read::External(_) => None,
    });
    table.fresh_within.iter().chain(of_sources)
}

/// Refuses limits that name columns which say nothing of the inputs.
///
/// # Errors
/// `invalid-job` (code `fresh-column`).
pub(crate) async fn fit(pipeline: &Pipeline, table: &Table, inputs: &Pinned, session: &SessionContext) -> Result<()> {
    limited(pipeline, table, inputs, session).await.map(drop)
}

impl Looking<'_> {
    /// Looks how old everything is that the step reads. Without a column, databases, topics and web servers are left out: they do
    /// not say when their rows changed.
    ///
    /// # Errors
    /// `data-quality` (code `stale`) when something is too old and the job wants the step to fail then; as [`fit`]; else those of
    /// reading the input.
    pub(crate) async fn check(&self, inputs: &Pinned) -> Result<Ages> {
        let (mut ages, mut failures) = (Ages::default(), Vec::new());
        for Limited { shown, limit, column } in limited(&self.run.pipeline, self.table, inputs, self.session).await? {
            let problem = match column {
                Some(column) => Box::pin(self.by_column(shown, &column, limit, &mut ages)).await?,
                None => by_last_change(shown, limit).await?,
            };
            let within = period(Duration::from_millis(limit.within_ms));
            let found = if limit.fails { &mut failures } else { &mut ages.warnings };
            found.extend(problem.map(|problem| format!("{problem}: expected within {within} (fresh_within)")));
        }
        if failures.is_empty() {
            return Ok(ages);
        }
        Err(EngineError::new(ErrorClass::DataQuality, ErrorCode::Stale, failures.join("; ")))
    }

    /// What is wrong with the age of an input by the values of its column.
    async fn by_column(
        &self,
        shown: &Shown,
        column: &Field,
        limit: &Freshness,
        ages: &mut Ages,
    ) -> Result<Option<String>> {
        let (input, name) = (&shown.read.name, column.name());
        let streams = &self.table.streams;
        let is_streamed = streams.reads.iter().any(|stream| stream.name.to_string() == *input);
        let (step, _) = transaction(&self.run.pipeline, self.table, 0);
        let id = format!("{step}/newest/{input}/{}", name.to_lowercase());
        let known = match self.target.filter(|_| is_streamed && streams.start != Start::Anew) {
            Some(target) => target.txn_version(&id).await?,
            None => None,
        };
        let rows = match shown.table.as_ref().filter(|_| known.is_none()) {
            Some(table) => self.session.read_table(Arc::new(DeltaTableProvider::new(table.clone())))?,
            None => self.session.table(by_name(input)).await?,
        };
        let Some(newest_ms) = self.greatest_ms(rows, column).await?.max(known) else {
            // Rows that were read before the job had this limit cannot be looked at again.
            if is_streamed && shown.table.is_none() {
                return by_last_change(shown, limit).await;
            }
            return Ok(Some(format!("{input} has no value in column {name}")));
        };
        if is_streamed {
            // One row from a wrong clock would keep the input fresh for good.
            ages.states.push((id, newest_ms.min(Utc::now().timestamp_millis()).max(0)));
        }
        Ok(too_old(&format!("the newest {name} of {input} is from"), age_ms(newest_ms), limit))
    }

    /// The greatest value of the column, in milliseconds since the epoch. Dates and times without a zone are in that of the job.
    async fn greatest_ms(&self, rows: DataFrame, column: &Field) -> Result<Option<i64>> {
        let greatest = rows.aggregate(Vec::new(), vec![max(ident(column.name().clone()))])?;
        let plan = physical_plan(self.session, greatest.logical_plan()).await?;
        let (label, config) = (self.table.name.to_string(), self.session.copied_config());
        let estimated_scan_bytes = estimated_scan_bytes(&plan);
        let query = Query { id: fresh_query_id()?, label, plan, config, estimated_scan_bytes };
        let (progress, _stages) = watch::channel(Vec::new());
        let Some(micros) = first_micros(&self.runner.run(query, progress).await?)? else { return Ok(None) };
        let zone = match (column.data_type(), self.run.pipeline.time_zone.as_deref()) {
            (DataType::Timestamp(_, Some(_)), _) | (_, None) => Zone::UTC,
            (_, Some(name)) => Zone::named(name)?,
        };
        Ok(Some(zone.instant(micros).div_euclid(1000)))
    }
}

/// The inputs that have a limit: that of their source, else that of the step. One of the step that names a column is for the inputs
/// that have it.
async fn limited<'a>(
    pipeline: &'a Pipeline,
    table: &'a Table,
    inputs: &'a Pinned,
    session: &SessionContext,
) -> Result<Vec<Limited<'a>>> {
    let (mut found, mut lacking, mut is_applied) = (Vec::new(), Vec::new(), false);
    // An older version is as old as the job wants it.
    for shown in inputs.shown.iter().filter(|shown| !shown.is_older) {
        let input = shown.read.name.as_str();
        let own = if shown.read.is_table { None } else { of_source(pipeline, input) };
        let Some(limit) = own.or(table.fresh_within.as_ref()) else { continue };
        let Some(name) = &limit.column else {
            found.push(Limited { shown, limit, column: None });
            continue;
        };
        let columns = session.table_provider(by_name(input)).await?.schema();
        match columns.fields().iter().find(|field| field.name().eq_ignore_ascii_case(name)) {
            Some(column) => {
                check_type(column, input)?;
                is_applied |= own.is_none();
                found.push(Limited { shown, limit, column: Some(column.as_ref().clone()) });
            }
            None if own.is_some() => return Err(no_column(name, &[input])),
            None => lacking.push(input),
        }
    }
    match table.fresh_within.as_ref().and_then(|limit| limit.column.as_ref()) {
        Some(name) if !is_applied && !lacking.is_empty() => Err(no_column(name, &lacking)),
        _ => Ok(found),
    }
}

fn of_source<'a>(pipeline: &'a Pipeline, name: &str) -> Option<&'a Freshness> {
    pipeline.sources.iter().find(|source| source.name == name)?.fresh_within.as_ref()
}

fn no_column(name: &str, inputs: &[&str]) -> EngineError {
    let message = format!("fresh_within names '{name}', which is no column of {}", inputs.join(" or "));
    EngineError::invalid(NO_COLUMN, message)
}

fn check_type(column: &Field, input: &str) -> Result<()> {
    if matches!(column.data_type(), DataType::Timestamp(..) | DataType::Date32 | DataType::Date64) {
        return Ok(());
    }
    let message = format!(
        "fresh_within names '{}', which {input} has as {}: expected a date or a time; declare its type in the 'schema' of a \
         source, or cast it in an earlier step",
        column.name(),
        sql_type(column.data_type())
    );
    Err(EngineError::invalid(NO_COLUMN, message))
}

/// The one date or time of an answer, in microseconds since 1970 began where it was measured.
fn first_micros(answer: &[RecordBatch]) -> Result<Option<i64>> {
    let batch = answer.iter().find(|batch| batch.num_rows() > 0);
    let Some(values) = batch.and_then(|batch| batch.columns().first()) else { return Ok(None) };
    let values = cast(values, &DataType::Timestamp(TimeUnit::Microsecond, None))?;
    Ok(values.as_primitive_opt::<TimestampMicrosecondType>().and_then(|values| values.iter().next().flatten()))
}

/// What is wrong with the age of an input by its newest file or its last change.
async fn by_last_change(shown: &Shown, limit: &Freshness) -> Result<Option<String>> {
    let name = &shown.read.name;
    let (what, changed_ms) = match &shown.table {
        Some(table) => (format!("the rows of {name} last changed"), changed_at_ms(table).await?),
        None => (format!("the newest file of source {name} was written"), shown.newest_file_ms),
    };
    Ok(changed_ms.and_then(|changed_ms| too_old(&what, age_ms(changed_ms), limit)))
}

/// Other clocks may be ahead of ours.
pub(crate) fn age_ms(at_ms: i64) -> u64 {
    u64::try_from(Utc::now().timestamp_millis().saturating_sub(at_ms)).unwrap_or(0)
}

/// What has happened, with its age, when that is beyond the limit.
pub(crate) fn too_old(what: &str, age_ms: u64, limit: &Freshness) -> Option<String> {
    (age_ms > limit.within_ms).then(|| format!("{what} {} ago", duration(Duration::from_millis(age_ms))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_older_than_the_limit_is_named_with_its_age() {
        const HOUR: u64 = 3_600_000;
        let limit = Freshness { within_ms: 2 * HOUR, fails: false, column: None };
        assert_eq!(too_old("a changed", 2 * HOUR, &limit), None);
        assert_eq!(too_old("b changed", 5 * HOUR + 180_000, &limit).unwrap(), "b changed 5 h 03 min ago");
        assert_eq!(too_old("c changed", 49 * HOUR, &limit).unwrap(), "c changed 2 d 01 h ago");
    }
}
