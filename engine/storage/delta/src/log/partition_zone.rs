//! Timestamp partition values without an offset, which Delta Lake before 3.3 wrote in the zone of its session. Pure.
//!
//! A session of Spark's SQL reads them in its own zone, as Delta Lake does. Those with six decimals are in UTC: delta-rs writes them.

use std::sync::Arc;

use arrow::datatypes::DataType;
use chrono::{DateTime, SecondsFormat};
use datafusion::physical_expr::PhysicalExprRef;
use datafusion::prelude::SessionConfig;
use lake_engine_base::Result;
use lake_engine_base::dialect::Spoken;
use lake_engine_base::zone::Zone;

use super::files::LiveFile;
use super::stats::may_match;
use crate::schema::columns::Columns;

/// The files with an offset in each such value. They are the same list where nothing changes.
///
/// # Errors
/// `invalid-job` when the session has no known zone.
pub fn with_offsets(files: Arc<[LiveFile]>, columns: &Columns, session: &SessionConfig) -> Result<Arc<[LiveFile]>> {
    let names = timestamp_partitions(columns);
    if names.is_empty() || session.get_extension::<Spoken>().is_none() {
        return Ok(files);
    }
    let zone = Zone::of(session.options())?;
    if zone.is_utc() || !files.iter().any(|file| has_local_value(file, columns)) {
        return Ok(files);
    }
    let mut files = files.to_vec();
    for (name, value) in files.iter_mut().flat_map(|file| &mut file.partition_values) {
        if let Some(local) = value.as_mut().filter(|value| names.contains(&name) && is_local(value)) {
            add_offset(local, &zone);
        }
    }
    Ok(files.into())
}

/// Whether the instant of the file's partition depends on the zone of its reader.
pub fn has_local_value(file: &LiveFile, columns: &Columns) -> bool {
    let names = timestamp_partitions(columns);
    names.into_iter().filter_map(|name| file.partition_values.get(name)?.as_deref()).any(is_local)
}

/// Whether one of the files may have a row that meets the condition, in whichever zone it is read.
pub(crate) fn any_may_match(columns: &Columns, condition: &PhysicalExprRef, files: &[LiveFile]) -> Result<bool> {
    Ok(files.iter().any(|file| has_local_value(file, columns)) || may_match(columns, condition, files)?.contains(&true))
}

fn timestamp_partitions(columns: &Columns) -> Vec<&String> {
    let pairs = columns.list.iter().zip(columns.scan.fields());
    let found = pairs.filter(|(column, field)| column.is_partition && is_instant(field.data_type()));
    found.map(|(column, _)| &column.physical).collect()
}

fn is_local(value: &str) -> bool {
    !value.ends_with('Z') && value.rsplit_once('.').is_none_or(|(_, decimals)| decimals.len() != 6)
}

pub(crate) const fn is_instant(data_type: &DataType) -> bool {
    matches!(data_type, DataType::Timestamp(_, Some(_)))
}

/// What is no timestamp stays, for its reader to refuse.
pub(crate) fn add_offset(value: &mut String, zone: &Zone) {
    if let Some(instant) = zone.read(value).and_then(DateTime::from_timestamp_micros) {
        *value = instant.to_rfc3339_opts(SecondsFormat::Micros, true);
    }
}
