//! Older versions of tables, by names of their own, beside the newest version if the query reads that, too. Edge.

use std::sync::Arc;

use datafusion::prelude::SessionContext;
use lake_engine_base::Result;
use lake_engine_base::older_versions::reference;
use lake_engine_connectors::source::{self, Opened};
use lake_engine_delta::Wanted;
use lake_engine_stores::Stores;
use lake_job::{AsOf, Older, Pipeline, Read, Table};

use super::{Pinned, Planned, open_source, open_table};

/// Whether the step reads older versions only of what is read.
pub(crate) fn is_only_older(table: &Table, read: &Read) -> bool {
    let is_it = |older: &Older| match read {
        Read::Source(name) => older.name.schema.is_empty() && older.name.table == *name,
        Read::Table(name) | Read::External(name) => older.name == *name,
    };
    table.older.iter().any(|older| !older.also_newest && is_it(older))
}

/// Registers the older versions that the step's input names.
///
/// # Errors
/// `not-found` when there is no such table, or no such version of it; else as opening a table.
pub(super) async fn register(
    pipeline: &Pipeline,
    table: &Table,
    stores: &Arc<Stores>,
    session: &SessionContext,
    pinned: &mut Pinned,
) -> Result<()> {
    for older in &table.older {
        let opened = of_table(pipeline, older, stores).await.map_err(|error| error.within(&older.origin))?;
        pinned.add(session, reference(&older.name, older.as_of), opened)?;
    }
    Ok(())
}

async fn of_table(pipeline: &Pipeline, older: &Older, stores: &Arc<Stores>) -> Result<Opened> {
    let name = &older.name;
    let source = pipeline.sources.iter().find(|source| name.schema.is_empty() && source.name == name.table);
    if older.is_replaced {
        return match source {
            Some(source) => open_source(pipeline, &source.name, stores, None).await,
            None => open_table(pipeline, name, stores, &Planned::new()).await,
        };
    }
    let address = source.map_or_else(|| pipeline.table_location(name), |source| source.input.location());
    let mut opened = open(pipeline, &address, older.as_of, stores).await?;
    opened.shown.read.name = name.to_string();
    opened.shown.read.is_table = source.is_none();
    opened.shown.read.location = address;
    Ok(opened)
}

/// The Delta table at an address as of a version or a time, in the time zone of the job.
///
/// # Errors
/// As [`register`].
pub(super) async fn open(pipeline: &Pipeline, address: &str, as_of: AsOf, stores: &Arc<Stores>) -> Result<Opened> {
    let wanted = Wanted::of(as_of, pipeline.time_zone.as_deref())?;
    source::open_older(address, wanted, stores).await
}
