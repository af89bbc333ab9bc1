//! Reports to a catalogue what a run reads and writes, when the environment names one. Edge.
//!
//! A run of a job is one run there, and each of its steps another one inside it. Every driver of a submission reports the
//! same runs. Never here: anything that a step waits for, or fails by.

use std::collections::BTreeMap;
use std::sync::Arc;

use chrono::Utc;
use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::logical_expr::LogicalPlan;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, new_rows};
use lake_engine_connectors::source;
use lake_engine_session::column_lineage as columns;
use lake_engine_stores::Stores;
use lake_engine_tables::write;
use lake_job::{ExportTarget, Pipeline, Read, Table, TableInput};
use lake_proto::v1::{RowChanges, StepRecord};
use lake_proto::{ErrorClass, StepState};
use lake_telemetry::lineage::{
    Assertion, Column, ColumnLineage, DataSet, DataSetName, Event, Job, JobKind, Lineage, Moment, Origin, Output,
    Parent, Run, Statistics, of_url, run_id,
};
use parking_lot::Mutex;

use super::event::StepEvent;

/// What a catalogue gets of one run; nothing when there is no catalogue.
pub(crate) struct RunLineage(Option<Reported>);

struct Reported {
    lineage: Arc<Lineage>,
    pipeline: Pipeline,
    /// With the job's name it is the run's identity in catalogues.
    run_number: String,
    stores: Arc<Stores>,
    open: Mutex<Open>,
}

/// Runs that have begun and not ended.
#[derive(Default)]
struct Open {
    run: bool,
    /// By position of the step.
    steps: BTreeMap<usize, Planned>,
}

/// What a step's query says, once it is planned.
#[derive(Default)]
struct Planned {
    /// Columns of what it reads, by its name in the query.
    inputs: BTreeMap<String, Vec<Column>>,
    columns: Vec<Column>,
    lineage: Vec<(String, columns::Origins)>,
    /// Of what it reads at an older version, by name.
    versions: BTreeMap<String, i64>,
}

impl RunLineage {
    /// There is no catalogue.
    pub(crate) const fn none() -> Self {
        Self(None)
    }

    pub(crate) fn new(lineage: Arc<Lineage>, pipeline: &Pipeline, run_number: i64, stores: &Arc<Stores>) -> Self {
        Self(Some(Reported {
            lineage,
            pipeline: pipeline.clone(),
            run_number: run_number.to_string(),
            stores: stores.clone(),
            open: Mutex::default(),
        }))
    }

    /// The same for another run of the job.
    pub(crate) fn of_run(&self, run_number: i64) -> Self {
        let Some(Reported { lineage, pipeline, stores, .. }) = &self.0 else { return Self::none() };
        Self::new(lineage.clone(), pipeline, run_number, stores)
    }

    /// The run begins.
    pub(crate) fn run_started(&self) {
        let Some(reported) = &self.0 else { return };
        reported.open.lock().run = true;
        reported.run(Moment::Start, None);
    }

    /// The run has ended, with this failure if any.
    pub(crate) fn run_ended(&self, failure: Option<&EngineError>) {
        let Some(reported) = &self.0 else { return };
        reported.open.lock().run = false;
        reported.run(moment_of(failure), failure.map(ToString::to_string));
    }

    /// Reports what has happened to the step at `index`. A step that was committed before it began is left out.
    pub(crate) fn take(&self, index: usize, event: StepEvent<'_>) {
        let Some(reported) = &self.0 else { return };
        match event {
            StepEvent::Needed => {
                reported.open.lock().steps.insert(index, Planned::default());
                reported.step(Moment::Start, index, &Planned::default(), None, None);
            }
            StepEvent::Pinned(inputs) => {
                reported.open.lock().steps.entry(index).or_default().versions = inputs.older();
            }
            StepEvent::Resolved(query) => {
                let planned = planned(query);
                let mut open = reported.open.lock();
                let versions = open.steps.remove(&index).map(|known| known.versions).unwrap_or_default();
                open.steps.insert(index, Planned { versions, ..planned });
            }
            StepEvent::Ended(record) => reported.step_ended(index, Some(record), None),
            StepEvent::Failed(error) => reported.step_ended(index, None, Some(error)),
            _ => {}
        }
    }
}

/// Held while a run is under way: one that is dropped in its middle was aborted.
pub(crate) struct UnderWay(pub(crate) Arc<RunLineage>);

impl Drop for UnderWay {
    fn drop(&mut self) {
        let Some(reported) = &self.0.0 else { return };
        let open = std::mem::take(&mut *reported.open.lock());
        for (index, planned) in &open.steps {
            reported.step(Moment::Abort, *index, planned, None, None);
        }
        if open.run {
            reported.run(Moment::Abort, None);
        }
    }
}

impl Reported {
    fn run(&self, moment: Moment, error: Option<String>) {
        let name = &self.pipeline.name;
        self.lineage.emit(&Event {
            moment,
            at: Utc::now(),
            run: Run {
                id: run_id(&[name.as_str(), self.run_number.as_str()]),
                parent: self.pipeline.parent_run.as_deref().and_then(Parent::parse),
                error,
            },
            job: Job {
                name: name.clone(),
                kind: JobKind::Pipeline,
                sql: None,
                documentation: format!("job {name} with {} tables", self.pipeline.tables.len()),
            },
            inputs: Vec::new(),
            outputs: Vec::new(),
        });
    }

    fn step_ended(&self, index: usize, record: Option<&StepRecord>, failure: Option<&EngineError>) {
        let Some(planned) = self.open.lock().steps.remove(&index) else { return };
        self.step(moment_of(failure), index, &planned, record, failure.map(ToString::to_string));
    }

    fn step(
        &self,
        moment: Moment,
        index: usize,
        planned: &Planned,
        record: Option<&StepRecord>,
        error: Option<String>,
    ) {
        let Some(table) = self.pipeline.step(index) else { return };
        let (job, name) = (&self.pipeline.name, table.name.to_string());
        let run = run_id(&[job.as_str(), self.run_number.as_str()]);
        let parent = Parent { run, job: job.clone(), namespace: None };
        let reads = self.reads(table, planned);
        let mut output = output(table, planned, record, &reads);
        if self.pipeline.export(index).is_some() {
            output.data_set.version = None;
        }
        if let Some((name, uri)) = self.exported(index) {
            (output.data_set.name, output.data_set.uri) = (name, uri);
        }
        let outputs = std::iter::once(output).chain(record.and_then(|record| quarantined_in(table, record))).collect();
        self.lineage.emit(&Event {
            moment,
            at: Utc::now(),
            run: Run {
                id: run_id(&[job.as_str(), self.run_number.as_str(), name.as_str()]),
                parent: Some(parent),
                error,
            },
            job: Job {
                name: format!("{job}.{name}"),
                kind: JobKind::Step,
                sql: match &table.input {
                    TableInput::Sql { text, .. } => Some(text.clone()),
                    TableInput::From(source) | TableInput::Replay(source) => Some(format!("SELECT * FROM {source}")),
                },
                documentation: documentation(table),
            },
            outputs,
            inputs: reads.into_values().collect(),
        });
    }

    /// The table of a database that the step at `index` sends its rows to: called as by a source that reads it.
    fn exported(&self, index: usize) -> Option<(DataSetName, String)> {
        let (ExportTarget::Postgres(target) | ExportTarget::Mysql(target)) = &self.pipeline.export(index)?.target
        else {
            return None;
        };
        let schema = target.schema.as_ref().map_or_else(String::new, |schema| format!("{schema}."));
        source::database::data_set(&target.connection, &format!("{schema}{}", target.table), &self.stores)
    }

    /// What a step reads, by the name that its query has for it.
    fn reads(&self, table: &Table, planned: &Planned) -> BTreeMap<String, DataSet> {
        let mut reads = BTreeMap::new();
        for read in &table.reads {
            let (alias, data_set) = match read {
                Read::Source(name) => {
                    let source = self.pipeline.sources.iter().find(|source| source.name == *name);
                    (name.clone(), source.and_then(|source| source::of(&source.input).data_set(name, &self.stores)))
                }
                Read::Table(name) | Read::External(name) => {
                    let uri = self.pipeline.table_location(name);
                    (name.to_string(), Some((of_url(&uri), uri)))
                }
            };
            let Some((name, uri)) = data_set else { continue };
            let key = alias.to_lowercase();
            let columns = planned.inputs.get(&key).cloned().unwrap_or_default();
            let version = planned.versions.get(&key).copied();
            reads.insert(key, DataSet { name, alias, uri, columns, version });
        }
        reads
    }
}

fn moment_of(failure: Option<&EngineError>) -> Moment {
    match failure {
        None => Moment::Complete,
        Some(error) if error.class() == ErrorClass::Cancelled => Moment::Abort,
        Some(_) => Moment::Fail,
    }
}

fn documentation(table: &Table) -> String {
    format!("{} {} ({})", write::mode(table).verb(), table.name, table.origin)
}

fn output(table: &Table, planned: &Planned, record: Option<&StepRecord>, reads: &BTreeMap<String, DataSet>) -> Output {
    let is_committed = record.is_some_and(|record| record.outcome == StepState::Committed.name());
    let record = record.filter(|_| is_committed);
    let assertion = |found: &lake_proto::v1::ExpectationResult| Assertion {
        name: found.name.clone(),
        is_success: found.violations == 0,
    };
    let column = |(column, origins): &(String, columns::Origins)| {
        let origins = origins.iter().filter_map(|(source, transformation)| {
            let data_set = reads.get(&source.table)?.name.clone();
            Some(Origin { data_set, column: source.column.clone(), transformation: *transformation })
        });
        ColumnLineage { column: column.clone(), origins: origins.collect() }
    };
    let columns = planned.lineage.iter().map(column).filter(|column| !column.origins.is_empty());
    Output {
        data_set: DataSet {
            name: of_url(&table.location),
            alias: table.name.to_string(),
            uri: table.location.clone(),
            columns: planned.columns.clone(),
            version: record.map(|record| record.version),
        },
        statistics: record.map(|record| Statistics {
            rows: record.rows_out,
            bytes: record.bytes_out,
            files: record.files.into(),
        }),
        changes: record.and_then(|record| record.changes.as_ref()).map(changes).unwrap_or_default(),
        assertions: record.map(|record| record.expectations.iter().map(assertion).collect()).unwrap_or_default(),
        columns: columns.collect(),
    }
}

fn changes(changes: &RowChanges) -> Vec<(&'static str, u64)> {
    RowChanges::OUTCOMES.into_iter().zip(changes.by_outcome()).collect()
}

/// The quarantine, when the step has put rows into it.
fn quarantined_in(table: &Table, record: &StepRecord) -> Option<Output> {
    let lake_job::Quarantine { name, location } = table.quarantine.as_ref()?;
    let has_rows = record.changes.as_ref().is_some_and(|changes| changes.quarantined > 0);
    let data_set =
        DataSet { name: of_url(location), alias: name.to_string(), uri: location.clone(), ..DataSet::default() };
    has_rows.then(|| Output { data_set, ..Output::default() })
}

fn planned(query: &LogicalPlan) -> Planned {
    let mut inputs: BTreeMap<String, Vec<Column>> = BTreeMap::new();
    let walked = query.apply_with_subqueries(|node| {
        if let LogicalPlan::TableScan(scan) = node {
            let schema = scan.source.schema();
            let columns = schema.fields().iter().map(|field| column(field));
            inputs.insert(new_rows::plain_name(&scan.table_name), columns.collect());
        }
        Ok(TreeNodeRecursion::Continue)
    });
    if let Err(error) = walked {
        tracing::debug!("the inputs of a query stay unknown: {error}");
    }
    Planned {
        inputs,
        columns: query.schema().fields().iter().map(|field| column(field)).collect(),
        lineage: columns::origins_by_column(query),
        versions: BTreeMap::new(),
    }
}

fn column(field: &arrow::datatypes::Field) -> Column {
    Column { name: field.name().clone(), data_type: sql_type(field.data_type()) }
}

#[cfg(test)]
mod tests {
    use lake_job_file::{LoadOptions, parse};

    use super::*;

    #[test]
    fn a_quarantine_is_written_when_it_gets_rows() {
        let job = "[job]\nname = \"j\"\n[warehouse]\nroot = \"/lake\"\n\
                   [[table]]\nname = \"a.b\"\nsql = \"SELECT 1 AS id\"\nmode = \"append\"\n\
                   [[table.expect]]\nname = \"few\"\ncheck = \"id < 1\"\naction = \"quarantine\"\n";
        let options = LoadOptions::new(chrono::NaiveDate::from_ymd_opt(2026, 1, 1).unwrap(), "/jobs");
        let pipeline = parse("job.toml", job, &options, &|_| Err(String::new())).unwrap();
        let output = |quarantined| {
            let changes = Some(RowChanges { quarantined, ..RowChanges::default() });
            quarantined_in(&pipeline.tables[0], &StepRecord { changes, ..StepRecord::default() })
        };
        assert_eq!(output(0), None);
        assert_eq!(output(2).unwrap().data_set.alias, "a.b_quarantine");
    }
}
