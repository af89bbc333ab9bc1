//! The quarantine of a step's table: where rows go that violate an expectation with action `quarantine`. Edge: opens it.
//!
//! Tasks write its rows beside those of the table. Never here: its commit, which follows the table's.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::datatypes::Schema;
use chrono::{DateTime, Utc};
use datafusion::logical_expr::ident;
use datafusion::prelude::DataFrame;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::operations::pending::{Replaces, Slice};
use lake_engine_delta::schema::widening;
use lake_engine_delta::{DeltaTable, NewTable, Shape, Snapshot, WriteSpec, columns_of_rows, quarantine_columns};
use lake_engine_keyed::decision::ABSENT;
use lake_engine_stores::{Stores, parse_url};
use lake_job::{Evolution, Pipeline, Replaced, SENSITIVE, Table};
use url::Url;

use super::target::Target;
use crate::schema_merge::MergedSchema;

/// The quarantine of a table, as a step finds it.
pub struct Quarantine {
    pub location: Url,
    pub target: Target,
    /// Which of its rows the run replaces.
    pub replaces: Replaces,
}

impl Quarantine {
    /// Opens the quarantine of `table` for checked rows with the columns `rows`, and says how they are written into it.
    /// `None` when no expectation needs one.
    ///
    /// # Errors
    /// `invalid-job` when it cannot take such rows; else the store's class.
    pub async fn open(table: &Table, stores: &Arc<Stores>, rows: &Schema) -> Result<Option<(Self, WriteSpec)>> {
        let Some(lake_job::Quarantine { name, location }) = &table.quarantine else { return Ok(None) };
        let location = parse_url(location)?;
        let (target, spec) = match DeltaTable::open(stores, &location).await? {
            Some(there) => {
                if let Some((constraint, _)) = there.constraints().first() {
                    let message = format!(
                        "quarantine {name} has the constraint '{constraint}', and has to take any row: drop the constraint"
                    );
                    return Err(EngineError::invalid("quarantine", message));
                }
                let there = match table.evolve {
                    // Rows keep the names of the columns that their files lack, for a replay.
                    Evolution::None => match rows.index_of(ABSENT) {
                        Ok(at) => extended(there, &rows.project(&[at])?)?,
                        Err(_) => there,
                    },
                    Evolution::AddColumns | Evolution::Overwrite => extended(there, &quarantine_columns(rows)?)?,
                };
                let there = marked(there, table)?;
                let spec = WriteSpec::new(&there, table.target_file_size_bytes)?;
                (Target::Exists(there), spec)
            }
            None => {
                let new = NewTable {
                    name: name.to_string(),
                    schema: Arc::new(quarantine_columns(rows)?),
                    partition_by: Vec::new(),
                    properties: BTreeMap::from_iter(sensitive_property(table)),
                };
                let spec = WriteSpec::create(&location, &new, table.target_file_size_bytes)?;
                (Target::New(new), spec)
            }
        };
        Ok(Some((Self { location, target, replaces: Replaces::Nothing }, spec)))
    }
}

/// A quarantine has the values of its table, and so the same sensitive columns.
fn sensitive_property(table: &Table) -> Option<(String, String)> {
    table.properties.get_key_value(SENSITIVE).map(|(key, names)| (key.clone(), names.clone()))
}

fn marked(there: Snapshot, table: &Table) -> Result<Snapshot> {
    let changed = sensitive_property(table).filter(|(key, names)| there.properties().get(key) != Some(names));
    let Some(property) = changed else { return Ok(there) };
    let (schema, partition_by) = (there.schema().clone(), there.partition_columns().to_vec());
    there.reshaped(&Shape { schema, partition_by, properties: vec![property] })
}

/// The quarantine with the columns that only `given` has behind its own, and with types that are as wide.
fn extended(there: Snapshot, given: &Schema) -> Result<Snapshot> {
    let merged = MergedSchema::for_job(there.schema().fields(), &[], given.fields(), true)?;
    if merged.added.is_empty() && merged.widened.is_empty() {
        return Ok(there);
    }
    let (schema, partition_by) = (Arc::new(Schema::new(merged.fields)), there.partition_columns().to_vec());
    let properties = merged.widened.first().map(|_| (widening::ENABLED.to_owned(), "true".to_owned()));
    there.reshaped(&Shape { schema, partition_by, properties: properties.into_iter().collect() })
}

/// What a run at `moment` does to the rows in the quarantine of `table`: the same as to those of the table.
pub fn replaces(pipeline: &Pipeline, table: &Table, moment: DateTime<Utc>) -> Replaces {
    match table.mode.replaced() {
        _ if table.full_refresh => Replaces::Everything,
        Replaced::Nothing => Replaces::Nothing,
        Replaced::Everything => Replaces::Everything,
        Replaced::Matching(predicate) => Replaces::Matching(Slice {
            predicate: predicate.to_owned(),
            language: pipeline.language(),
            time_zone: pipeline.time_zone.clone(),
            is_legacy: !pipeline.ansi,
            moment_us: moment.timestamp_micros(),
        }),
    }
}

/// The rows of a quarantine as the step's query once gave them.
///
/// # Errors
/// Never for the columns of a table.
pub fn as_given(quarantine: DataFrame) -> Result<DataFrame> {
    let columns = columns_of_rows(quarantine.schema().as_arrow());
    Ok(quarantine.select(columns.into_iter().map(ident).collect::<Vec<_>>())?)
}
