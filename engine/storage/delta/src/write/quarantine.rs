//! Rows that a task writes beside those of its table, into the table's quarantine. Edge.
//!
//! They have the columns that the checks saw, and three of the quarantine: the violated checks, the run and its moment.

use std::iter::repeat_n;
use std::sync::Arc;

use arrow::array::{Array, ArrayRef, RecordBatch, StringArray, TimestampMicrosecondArray};
use arrow::datatypes::{DataType, Field, Schema, SchemaRef, TimeUnit};
use chrono::{DateTime, Utc};
use datafusion::execution::TaskContext;
use datafusion::physical_plan::metrics::{ExecutionPlanMetricsSet, SpillMetrics};
use deltalake_core::kernel::Add;
use lake_engine_base::{EngineError, Result};
use serde::{Deserialize, Serialize};

use super::align::Alignment;
use super::checks::{Quarantined, rule};
use super::sink::Sink;
use super::{Target, WriteSpec};

/// Names of the checks that a row violates, in the order of the job.
const RULES: &str = "_rules";
/// The run that quarantined a row.
const RUN_ID: &str = "_run_id";
/// Its moment.
const QUARANTINED_AT: &str = "_quarantined_at";

/// Where rows go that violate a check with [`super::CheckKind::Quarantine`], and what is noted of them.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct QuarantineSpec {
    target: Target,
    run_id: String,
    /// In microseconds since 1970.
    quarantined_at_us: i64,
}

impl QuarantineSpec {
    /// Rows that the run `run_id` quarantines at `moment` are written as `spec` says.
    pub fn new(spec: WriteSpec, run_id: &str, moment: DateTime<Utc>) -> Self {
        Self { target: spec.target, run_id: run_id.to_owned(), quarantined_at_us: moment.timestamp_micros() }
    }

    /// Refuses rows with columns that do not fit the quarantine.
    ///
    /// # Errors
    /// `invalid-job` (code `quarantine`).
    pub fn accepts(&self, rows: &Schema) -> Result<()> {
        self.alignment(rows).map(drop)
    }

    /// How rows with these columns become rows of the quarantine.
    ///
    /// # Errors
    /// `invalid-job` when they do not fit.
    pub(super) fn alignment(&self, rows: &Schema) -> Result<Alignment> {
        let target = &self.target;
        let alignment = Alignment::with_gaps(&quarantine_columns(rows)?, &target.schema, &target.partition_by);
        alignment.map_err(|error| {
            let message = format!(
                "quarantine '{}' has other columns: {error}; name another one with 'quarantine', or move this one away",
                target.location
            );
            EngineError::invalid("quarantine", message)
        })
    }
}

/// The columns of a quarantine for rows with these. All of them may be NULL.
///
/// # Errors
/// `invalid-job` (code `quarantine`) when the rows have a column that only a quarantine has.
pub fn quarantine_columns(rows: &Schema) -> Result<Schema> {
    if let Some(name) = [RULES, QUARANTINED_AT].into_iter().find(|name| has(rows, name)) {
        let message = format!(
            "the query gives the column '{name}', which a quarantine has for itself: leave it out, or give it another name"
        );
        return Err(EngineError::invalid("quarantine", message));
    }
    // Columns of type void hold nothing, and a new table cannot have them.
    let given = rows.fields().iter().filter(|field| !field.data_type().is_null());
    let mut columns: Vec<Field> = given.map(|field| field.as_ref().clone().with_nullable(true)).collect();
    columns.push(Field::new(RULES, DataType::List(Arc::new(rule())), true));
    if !has(rows, RUN_ID) {
        columns.push(Field::new(RUN_ID, DataType::Utf8, true));
    }
    columns.push(Field::new(QUARANTINED_AT, DataType::Timestamp(TimeUnit::Microsecond, Some("UTC".into())), true));
    Ok(Schema::new(columns))
}

/// Names of the columns of a quarantine that its rows came with.
pub fn columns_of_rows(quarantine: &Schema) -> Vec<String> {
    let rules = quarantine.index_of(RULES).unwrap_or(usize::MAX);
    let is_own = |position: usize, name: &str| match name {
        RULES | QUARANTINED_AT => true,
        // Where it stands before the rules, the rows had one.
        RUN_ID => position > rules,
        _ => false,
    };
    let names = quarantine.fields().iter().map(|field| field.name()).enumerate();
    names.filter(|(position, name)| !is_own(*position, name)).map(|(_, name)| name.clone()).collect()
}

fn has(columns: &Schema, name: &str) -> bool {
    columns.fields().iter().any(|field| field.name().eq_ignore_ascii_case(name))
}

/// The files of one task in a quarantine.
pub(super) struct Quarantine {
    spec: QuarantineSpec,
    columns: SchemaRef,
    alignment: Alignment,
    context: Arc<TaskContext>,
    partition: usize,
    /// Opened for the first row, because each sink takes a share of the memory.
    sink: Option<Sink>,
}

impl Quarantine {
    /// For rows with the columns `rows`.
    ///
    /// # Errors
    /// As [`QuarantineSpec::alignment`].
    pub(super) fn new(
        spec: QuarantineSpec,
        rows: &Schema,
        context: Arc<TaskContext>,
        partition: usize,
    ) -> Result<Self> {
        let (columns, alignment) = (Arc::new(quarantine_columns(rows)?), spec.alignment(rows)?);
        Ok(Self { spec, columns, alignment, context, partition, sink: None })
    }

    /// # Errors
    /// As [`Sink::new`] and [`Sink::write`].
    pub(super) async fn write(&mut self, found: &Quarantined) -> Result<()> {
        let rows = self.alignment.align(&self.rows(found)?)?;
        if self.sink.is_none() {
            let spills = SpillMetrics::new(&ExecutionPlanMetricsSet::new(), self.partition);
            self.sink = Some(Sink::new(self.spec.target.clone(), &self.context, self.partition, spills)?);
        }
        match &mut self.sink {
            Some(sink) => sink.write(&rows).await,
            None => Ok(()),
        }
    }

    fn rows(&self, found: &Quarantined) -> Result<RecordBatch> {
        let rows = &found.rows;
        let given = rows.columns().iter().filter(|column| !column.data_type().is_null());
        let mut columns: Vec<ArrayRef> = given.cloned().collect();
        columns.push(Arc::new(found.rules()));
        if !has(&rows.schema(), RUN_ID) {
            columns.push(Arc::new(StringArray::from_iter_values(repeat_n(&self.spec.run_id, rows.num_rows()))));
        }
        let moment = TimestampMicrosecondArray::from_value(self.spec.quarantined_at_us, rows.num_rows());
        columns.push(Arc::new(moment.with_timezone("UTC")));
        Ok(RecordBatch::try_new(self.columns.clone(), columns)?)
    }

    /// Finishes every file.
    ///
    /// # Errors
    /// As [`Sink::close`].
    pub(super) async fn close(self) -> Result<Vec<Add>> {
        match self.sink {
            Some(sink) => sink.close().await,
            None => Ok(Vec::new()),
        }
    }

    /// As [`Sink::abort`].
    pub(super) async fn abort(self) {
        if let Some(sink) = self.sink {
            sink.abort().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn schema(names: &[&str]) -> Schema {
        Schema::new(names.iter().map(|name| Field::new(*name, DataType::Int64, false)).collect::<Vec<_>>())
    }

    fn names(schema: &Schema) -> Vec<&str> {
        schema.fields().iter().map(|field| field.name().as_str()).collect()
    }

    #[test]
    fn a_quarantine_has_the_columns_of_its_rows_and_knows_them_again() {
        for (rows, expected) in [
            (&["id", "word"][..], &["id", "word", "_rules", "_run_id", "_quarantined_at"][..]),
            // Audited, or selected from a table that is.
            (&["id", "_run_id"], &["id", "_run_id", "_rules", "_quarantined_at"]),
        ] {
            let columns = quarantine_columns(&schema(rows)).unwrap();
            assert_eq!(names(&columns), expected);
            assert!(columns.fields().iter().all(|field| field.is_nullable()));
            assert_eq!(columns_of_rows(&columns), rows);
        }
    }

    #[test]
    fn a_query_must_not_give_the_columns_of_a_quarantine() {
        for name in ["_rules", "_QUARANTINED_AT"] {
            let error = quarantine_columns(&schema(&["id", name])).unwrap_err();
            assert_eq!(error.code(), "quarantine");
            assert!(error.to_string().contains(&format!("'{}'", name.to_lowercase())), "{error}");
        }
    }
}
