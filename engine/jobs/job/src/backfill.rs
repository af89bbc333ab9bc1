//! Running a job once for each value of a parameter: the values, and the jobs that allow it. Pure.

mod values;

use std::collections::BTreeSet;

use chrono::NaiveDate;
use lake_proto::{ErrorClass, Fault};
use serde::{Deserialize, Serialize};

pub use self::values::parse_values;
use crate::{Export, ExportMode, ExportTarget, Missing, Pipeline, Publish, Table, WriteMode};

/// Marks the run of a program as one value of a backfill. A program may append, so its driver does not start it when the tables
/// have the rows of an earlier run with that value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackfillRun {
    /// The name of the job. Values that run at once have names of their own.
    pub job: String,
    /// The parameter that gets the values.
    pub parameter: String,
    /// Parameters in which an earlier run may differ: see [`ignored_parameters`].
    pub ignored: BTreeSet<String>,
    /// `--submission-id`: only earlier runs with this one count.
    pub id: Option<String>,
}

/// The parameters that differ between a job of today and the same job of another day, by a default such as `today`. Beside a
/// `value` that is a date they say when the job runs. Beside another one they say which day it loads, and none is ignored.
pub fn ignored_parameters(value: &str, today: &Pipeline, another_day: &Pipeline) -> BTreeSet<String> {
    let moving = today.params.iter().filter(|(name, value)| another_day.params.get(*name) != Some(value));
    moving.filter(|_| value.parse::<NaiveDate>().is_ok()).map(|(name, _)| name.clone()).collect()
}

/// Why the tables of a job would not have the rows of each value once. `other` is the job with another value.
pub fn problems(job: &Pipeline, other: Option<&Pipeline>, parameter: &str) -> Vec<Fault> {
    let refused = |message: String| Fault::new(ErrorClass::InvalidJob, "backfill", message);
    if job.trigger.keeps_running() {
        return vec![refused(format!(
            "--backfill runs the job once for each value, and this job keeps running ({}): add --trigger once",
            job.trigger
        ))];
    }
    let tables = job.tables.iter().enumerate().filter_map(|(at, table)| {
        let problem = table_problem(table, other.and_then(|other| other.tables.get(at)), parameter)?;
        Some(format!("{}: table {} {problem}", table.origin, table.name))
    });
    let exports = job.exports.iter().enumerate().filter_map(|(at, export)| {
        let problem = export_problem(export, other.and_then(|other| other.exports.get(at)), parameter)?;
        Some(format!("{}: step {} {problem}", export.step.origin, export.step.name))
    });
    program_problem(job).into_iter().chain(tables).chain(exports).map(refused).collect()
}

fn program_problem(job: &Pipeline) -> Option<String> {
    let message = "a value that fails would be written in part, and then once more: set publish = \"together\", or \
                   repeatable = true for a program that replaces its rows";
    (job.publish == Publish::Each && !job.program.as_ref()?.is_repeatable).then(|| message.to_owned())
}

/// Why the table cannot be filled value by value; `other` is the same table with another value.
fn table_problem(table: &Table, other: Option<&Table>, parameter: &str) -> Option<String> {
    if !table.streams.reads.is_empty() {
        return Some("reads only what is new, whatever the value is: leave it out with --only".to_owned());
    }
    match &table.mode {
        WriteMode::ReplaceWhere { .. } if other.is_some_and(|other| other.mode == table.mode) => Some(format!(
            "replaces the same rows for each value: name the parameter in replace_where, such as {parameter} = \
             '${{{parameter}}}'"
        )),
        WriteMode::ReplaceWhere { .. } => None,
        WriteMode::Merge(merge) if !merge.keyed.sequence_by.is_empty() && merge.missing == Missing::Keep => None,
        WriteMode::Merge(_) => Some(
            "is merged without 'sequence_by', or with missing = \"delete\": only the last value would count".to_owned(),
        ),
        WriteMode::Append => Some("has mode = \"append\": what is run again would be there twice".to_owned()),
        _ => Some("is filled as a whole by each run, and not value by value: leave it out with --only".to_owned()),
    }
}

/// Why rows cannot be exported value by value; `other` is the same export with another value.
fn export_problem(export: &Export, other: Option<&Export>, parameter: &str) -> Option<String> {
    if !export.step.streams.reads.is_empty() {
        return Some("sends only what is new, whatever the value is: leave it out with --only".to_owned());
    }
    if other.is_none_or(|other| other.target != export.target) {
        return None;
    }
    match &export.target {
        ExportTarget::Postgres(target) | ExportTarget::Mysql(target) if target.mode == ExportMode::Replace => {
            Some("replaces the rows of the value before: use another mode, or leave it out with --only".to_owned())
        }
        ExportTarget::Postgres(_) | ExportTarget::Mysql(_) | ExportTarget::Http(_) => None,
        ExportTarget::Clickhouse(_) => {
            Some("replaces the rows of the value before: leave it out with --only".to_owned())
        }
        ExportTarget::Files(_) => Some(format!(
            "writes the same files for each value: name the parameter in 'path', such as ${{{parameter}}}, or leave it out \
             with --only"
        )),
    }
}
