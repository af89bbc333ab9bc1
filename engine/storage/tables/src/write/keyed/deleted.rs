//! Keys that were deleted, and when: so that a change which arrives late does not bring a deleted row back. Edge.
//!
//! They lie in files below `<table>/_lake/deleted/`, as many rows as keys; a document of the table's commit lists the files.

use std::sync::Arc;

use arrow::datatypes::{DataType, Field, Schema, SchemaRef, TimeUnit};
use chrono::{DateTime, TimeDelta, Utc};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::{Expr, ident, lit};
use datafusion::prelude::DataFrame;
use lake_engine_base::Result;
use lake_engine_delta::{DeltaTableProvider, LiveFile, Memory, Snapshot};
use lake_engine_session::planning::physical_plan;
use lake_engine_stores::Stores;
use serde::{Deserialize, Serialize};

use crate::write::staged::{below, layout};
use crate::write::{Rows, Writer};

/// Folder of the files, below the table's `_lake/`.
const FOLDER: &str = "deleted";
/// When a key's deletion arrived.
const DELETED_AT: &str = "_lake_deleted_at";
/// With more files they are written together.
const MOST_FILES: usize = 64;

/// The deletions that a table remembers.
pub(super) struct Deletions {
    /// Keys, sequence columns and the time.
    schema: SchemaRef,
    /// Deletions before it are forgotten.
    since: DateTime<Utc>,
    files: Vec<LiveFile>,
}

#[derive(Default, Serialize, Deserialize)]
struct Document {
    files: Vec<LiveFile>,
}

impl Deletions {
    /// What `table` remembers for `within_ms`; `columns` are its keys and sequence columns.
    ///
    /// # Errors
    /// As [`Memory::recall`].
    pub(super) async fn of(
        table: Option<&Snapshot>,
        columns: Vec<Field>,
        moment: DateTime<Utc>,
        within_ms: u64,
    ) -> Result<Self> {
        let at = Field::new(DELETED_AT, DataType::Timestamp(TimeUnit::Microsecond, Some("UTC".into())), true);
        let schema = Arc::new(Schema::new(columns.into_iter().chain([at]).collect::<Vec<_>>()));
        let within = i64::try_from(within_ms).ok().and_then(TimeDelta::try_milliseconds).unwrap_or(TimeDelta::MAX);
        let since = moment.checked_sub_signed(within).unwrap_or(DateTime::<Utc>::MIN_UTC);
        let document = match table {
            Some(table) => memory().recall::<Document>(table).await?,
            None => None,
        };
        let mut files = document.unwrap_or_default().files;
        // A file holds nothing that is younger than itself.
        files.retain(|file| file.modified_ms >= since.timestamp_millis());
        Ok(Self { schema, since, files })
    }

    /// Keys and sequence values of the deletions; `None` when there are none.
    ///
    /// # Errors
    /// As `SessionContext::read_table`.
    pub(super) fn read(&self, writer: &Writer<'_>) -> Result<Option<DataFrame>> {
        if self.files.is_empty() {
            return Ok(None);
        }
        let location = below(writer.spec.location(), FOLDER)?;
        let (columns, _) = layout(&writer.table, &location, self.schema.clone())?;
        let stores = Stores::of(&writer.session.task_ctx())?;
        let provider = DeltaTableProvider::apart(stores, location, columns, self.files.clone());
        let rows = writer.session.read_table(Arc::new(provider))?;
        Ok(Some(rows.filter(ident(DELETED_AT).gt_eq(instant(self.since)))?))
    }

    /// Adds `deleted`, which has the keys and sequence columns of new deletions, and gives the transaction that the commit has
    /// to name them by.
    ///
    /// # Errors
    /// As [`Writer::write`] and [`Memory::keep`].
    pub(super) async fn with(&self, deleted: DataFrame, writer: &Writer<'_>) -> Result<(String, i64)> {
        let names = self.schema.fields().iter().map(|field| field.name().clone());
        let columns: Vec<Expr> = names.filter(|name| name != DELETED_AT).map(ident).collect();
        let mut rows = deleted.select(columns.into_iter().chain([instant(writer.moment).alias(DELETED_AT)]))?;
        let mut files = self.files.clone();
        if files.len() >= MOST_FILES
            && let Some(known) = self.read(writer)?
        {
            rows = known.union(rows)?;
            files.clear();
        }
        let location = below(writer.spec.location(), FOLDER)?;
        let (_, spec) = layout(&writer.table, &location, self.schema.clone())?;
        let plan = physical_plan(writer.session, rows.logical_plan()).await?;
        let written = writer.write_as(&spec, Rows { query: rows.logical_plan(), plan, checks: Vec::new() }).await?;
        for add in &written.adds {
            files.push(LiveFile::of_add(add)?);
        }
        let stores = Stores::of(&writer.session.task_ctx())?;
        memory().keep(&stores, writer.spec.location(), writer.run_number, &Document { files }).await
    }
}

/// The application id of the transactions that name what is remembered: a change of it in between may be about any key.
pub(super) fn id() -> String {
    memory().id().to_owned()
}

/// The transaction by which a commit of the run forgets what `table` remembers; `None` when that is nothing.
///
/// # Errors
/// As [`Memory::keep`].
pub(super) async fn forgotten(table: &Snapshot, run_number: i64) -> Result<Option<(String, i64)>> {
    if memory().number(table).await?.is_none() {
        return Ok(None);
    }
    let nothing = Document::default();
    memory().keep(table.stores(), table.location(), run_number, &nothing).await.map(Some)
}

/// Shared by all jobs that write the table by its keys.
fn memory() -> Memory {
    Memory::of_table(FOLDER)
}

fn instant(moment: DateTime<Utc>) -> Expr {
    lit(ScalarValue::TimestampMicrosecond(Some(moment.timestamp_micros()), Some("UTC".into())))
}
