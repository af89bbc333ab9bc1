//! Where a step writes and what its rows must fulfil, as a run and a dry run plan it. Pure.

use std::sync::Arc;

use arrow::datatypes::Schema;
use chrono::{DateTime, Utc};
use datafusion::prelude::SessionContext;
use lake_engine_base::{EngineError, ErrorCode, Result, places};
use lake_engine_delta::{Check, NewTable, Snapshot, WriteSpec};
use lake_engine_session::session;
use lake_engine_sql::spark_sql;
use lake_job::{Language, Table, TableInput};
use lake_job_sql::{Unnamed, unnamed_columns};
use lake_proto::quantity::counted;
use url::Url;

use super::evolve::{self, Difference};
use super::{contract, expectations};

/// A table that is there, or what it will be made of.
pub enum Target {
    Exists(Snapshot),
    New(NewTable),
}

/// The target of a step with everything that is known of it before a row is.
pub struct Destination {
    pub target: Target,
    /// Without checks.
    pub spec: WriteSpec,
    pub checks: Vec<Check>,
    /// Between the columns of the query and those of the table that is there.
    pub differences: Vec<Difference>,
}

/// Plans the writing of rows with these columns into `table`, which is `found` or not there yet. `session` is the one
/// that the step's query is planned in, and `moment` what `now()` gives there.
///
/// # Errors
/// `invalid-job`: columns that the job does not promise or the table does not take, names of columns, properties, partitioning
/// or clustering that the table cannot have, a condition of an expectation or of `replace_where` that does not fit its columns,
/// with its place in job.toml.
pub fn plan(
    table: &Table,
    location: &Url,
    found: Option<Snapshot>,
    columns: &Schema,
    session: &SessionContext,
    moment: DateTime<Utc>,
) -> Result<Destination> {
    let state = session::state_at(session, moment);
    let mode = super::mode(table);
    contract::agree(table, &mode.columns(columns))?;
    let (mut missing, mut differences) = (Vec::new(), Vec::new());
    let target = match found {
        Some(snapshot) => {
            let evolved = evolve::evolved(table, mode.as_ref(), snapshot, columns)?;
            check_partitioning(table, &evolved.table)?;
            if evolved.differences.iter().any(Difference::is_new) {
                check_names(table, columns, spark_sql::language(&state))?;
            }
            (missing, differences) = (evolved.missing, evolved.differences);
            Target::Exists(evolved.table)
        }
        None => {
            check_names(table, columns, spark_sql::language(&state))?;
            Target::New(NewTable {
                name: table.name.to_string(),
                schema: Arc::new(mode.columns(columns)),
                partition_by: table.partition_by.clone(),
                properties: table.properties.clone().into_iter().chain(mode.properties()).collect(),
            })
        }
    };
    let (spec, constraints) = match &target {
        Target::Exists(snapshot) => {
            let spec = WriteSpec::new(snapshot, table.target_file_size_bytes)?;
            (spec.without(missing), snapshot.constraints())
        }
        Target::New(new) => (WriteSpec::create(location, new, table.target_file_size_bytes)?, new.constraints()),
    };
    let spec = spec.clustered_by(&table.cluster_by)?;
    let checks = expectations::checks(table, &state, &spec, columns, constraints)?;
    if let Target::Exists(snapshot) = &target {
        mode.fits(snapshot, &state)?;
    }
    Ok(Destination { target, spec, checks, differences })
}

/// A table keeps its columns, so a name that comes from how an expression happens to be written would stay with it.
fn check_names(table: &Table, columns: &Schema, language: Language) -> Result<()> {
    let TableInput::Sql { text, .. } = &table.input else { return Ok(()) };
    // The table has the columns of the model or the script, and none of the query.
    if table.model.is_some() || table.script.is_some() {
        return Ok(());
    }
    // A field of a column looks like a column of a table; but it is not one.
    let is_nameless = |found: &Unnamed| match &found.column {
        Some(column) => !columns.fields().iter().any(|field| field.name().eq_ignore_ascii_case(column)),
        None => true,
    };
    let nameless: Vec<Unnamed> = unnamed_columns(language, text).into_iter().filter(is_nameless).collect();
    let Some(first) = nameless.first() else { return Ok(()) };
    let aliased: Vec<String> = nameless.iter().map(|found| format!("{} AS …", found.expression)).collect();
    let message = match aliased.as_slice() {
        [one] => format!("a column of table {} has no name: write {one}", table.name),
        several => format!(
            "{} of table {} have no names: write {}",
            counted(several.len(), "column"),
            table.name,
            several.join(", ")
        ),
    };
    let line = u32::try_from(first.line).ok().filter(|line| *line > 0);
    let position = line.zip(u32::try_from(first.position).ok());
    Err(places::in_sql(table, position, EngineError::invalid("delta-column", message)))
}

fn check_partitioning(table: &Table, target: &Snapshot) -> Result<()> {
    let found = target.partition_columns();
    let is_same = |(wanted, found): (&String, &String)| wanted.eq_ignore_ascii_case(found);
    let are_same = table.partition_by.len() == found.len() && table.partition_by.iter().zip(found).all(is_same);
    if table.partition_by.is_empty() || are_same {
        return Ok(());
    }
    let (wanted, found) = (table.partition_by.join(", "), found.join(", "));
    Err(EngineError::invalid(
        ErrorCode::PartitionMismatch,
        format!(
            "partition_by is [{wanted}] but the table is partitioned by [{found}]: a table keeps what it was created with, \
             unless evolve = \"overwrite\" replaces it"
        ),
    ))
}
