//! Inputs of which a step reads only what is new: registered by a name of their own, beside the whole table if the query has
//! that, too. Edge.

use std::collections::BTreeMap;
use std::sync::Arc;

use datafusion::common::TableReference;
use datafusion::prelude::SessionContext;
use lake_engine_base::{Result, new_rows};
use lake_engine_connectors::source::Opened;
use lake_engine_connectors::source::iceberg::{Selection, TableLoader};
use lake_engine_connectors::source::stream::{self, NewRows, Reader, Whole};
use lake_engine_delta::DeltaTable;
use lake_engine_postgres::wal;
use lake_engine_stores::{Stores, parse_url};
use lake_job::{FilesSource, IcebergSource, OnChange, Pipeline, Read, Source, SourceInput, Stream, Table, TableName};
use lake_proto::v1::StepRead;

use super::kept::as_taken;
use super::retract::Identity;
use super::{ChangeUsage, Needed, Pinned, Planned, open_source, open_table, reference};

/// What the table says of an input of which it reads only what is new; `None` for any other.
pub(crate) fn streamed<'a>(table: &'a Table, read: &Read) -> Option<&'a Stream> {
    let name = match read {
        Read::Source(name) => TableName { schema: String::new(), table: name.clone() },
        Read::Table(name) | Read::External(name) => name.clone(),
    };
    table.streams.reads.iter().find(|stream| stream.name == name)
}

/// What streams are opened with.
pub(super) struct Opening<'a> {
    pub(super) pipeline: &'a Pipeline,
    pub(super) table: &'a Table,
    pub(super) stores: &'a Arc<Stores>,
    pub(super) session: &'a SessionContext,
    pub(super) planned: &'a Planned,
    pub(super) logs: Option<&'a wal::Kept>,
    pub(super) usage: Option<&'a ChangeUsage>,
    pub(super) reader: Reader<'a>,
    pub(super) needed: Needed,
}

impl Opening<'_> {
    /// Opens a stream behind what the reader has read, and registers it.
    ///
    /// # Errors
    /// Those of opening the source or table, [`stream::new_files`] and [`stream::new_rows`], with the place of the input.
    pub(super) async fn register(&self, read: &Read, found: &Stream, pinned: &mut Pinned) -> Result<()> {
        let by_stream = new_rows::reference(&found.name);
        pinned.streams.insert(by_stream.to_string());
        let Some(source) = source_of(self.pipeline, read) else {
            return self.rows(read, found, by_stream, pinned).await;
        };
        let opened = match &source.input {
            SourceInput::Files(files) => self.files(source, files, pinned).await,
            SourceInput::Postgres(postgres) if source.input.has_changes() => {
                Box::pin(self.changes(source, postgres, pinned)).await
            }
            SourceInput::Kafka(topic) => Box::pin(self.records(source, topic, pinned)).await,
            SourceInput::Iceberg(iceberg) => {
                let registered = Box::pin(self.snapshots(source, iceberg, found, pinned)).await;
                return registered.map_err(|error| error.within(&source.origin));
            }
            _ => return self.rows(read, found, by_stream, pinned).await,
        };
        let mut opened = opened.map_err(|error| error.within(&source.origin))?;
        opened.shown.read.name.clone_from(&source.name);
        opened.shown.read.location = source.input.location();
        // A query may name them with or without `stream(…)`: both mean what is new.
        let by_name = TableReference::bare(source.name.to_lowercase());
        pinned.streams.insert(by_name.to_string());
        pinned.name(self.session, by_stream, opened.provider.clone(), opened.position.clone())?;
        pinned.add(self.session, by_name, opened)
    }

    async fn files(&self, source: &Source, files: &FilesSource, pinned: &mut Pinned) -> Result<Opened> {
        // A job that keeps running waits for the first file, if it knows the columns without one.
        let awaited = files.schema.as_deref().filter(|_| self.pipeline.trigger.keeps_running());
        let (opened, cursor) = stream::new_files(files, &source.name, self.stores, &self.reader, awaited).await?;
        pinned.cursors.push(cursor);
        Ok(as_taken(self.table, self.reader.table, opened))
    }

    async fn snapshots(
        &self,
        source: &Source,
        iceberg: &IcebergSource,
        found: &Stream,
        pinned: &mut Pinned,
    ) -> Result<()> {
        let table = TableLoader::new(iceberg).load(self.stores).await?;
        let (new, cursor) = stream::new_snapshots(&found.name, &table, &self.reader).await?;
        pinned.cursors.push(cursor);
        pinned.name(self.session, new_rows::reference(&found.name), new.provider.clone(), new.position.clone())?;
        let by_name = TableReference::bare(source.name.to_lowercase());
        let mut opened = if found.also_whole {
            table.open_snapshot(&Selection::Current).await?
        } else {
            pinned.streams.insert(by_name.to_string());
            new
        };
        opened.shown.read.name.clone_from(&source.name);
        opened.shown.read.location = source.input.location();
        pinned.add(self.session, by_name, opened)
    }

    async fn rows(&self, read: &Read, found: &Stream, by_stream: TableReference, pinned: &mut Pinned) -> Result<()> {
        let (by_name, whole) = match read {
            Read::Source(name) => {
                (TableReference::bare(name.to_lowercase()), open_source(self.pipeline, name, self.stores, None).await?)
            }
            Read::Table(name) | Read::External(name) => {
                (reference(name), open_table(self.pipeline, name, self.stores, self.planned).await?)
            }
        };
        let mut whole = whole.admitted_to(&pinned.snapshots).await?;
        // With refresh = "incremental" the query names the changes as it would name the table.
        let names_changes = !found.also_whole && self.reader.streams.on_change == OnChange::Apply;
        let Some(table) = whole.shown.table.clone() else {
            // An earlier step of the same job will make it.
            let rows = stream::no_rows(&whole.provider, self.reader.streams);
            let planned = Whole { rows: whole.provider.clone(), before: Ok(None), until_ms: 0, times: BTreeMap::new() };
            if names_changes {
                pinned.streams.insert(by_name.to_string());
                pinned.wholes.insert(by_name.to_string(), for_groups(&planned));
                whole.provider = rows.clone();
            }
            pinned.wholes.insert(by_stream.to_string(), planned);
            pinned.name(self.session, by_stream, rows, whole.position.clone())?;
            return pinned.add(self.session, by_name, whole);
        };
        // A history has several rows of a key.
        if let Some(keys) = table.properties().get("lake.keys").filter(|_| table.schema().index_of("valid_to").is_err())
        {
            let identity = Identity { columns: keys.split(',').map(str::to_owned).collect(), is_full: true };
            pinned.identities.insert(found.name.to_string().to_lowercase(), identity);
        }
        let rows = Box::pin(stream::new_rows(&found.name, &table, &self.reader)).await;
        let NewRows { provider, position, size, cursor, whole: table } =
            rows.map_err(|error| error.within(&found.origin))?;
        pinned.cursors.push(cursor);
        if let Some(table) = table.as_ref().filter(|_| names_changes) {
            pinned.wholes.insert(by_name.to_string(), for_groups(table));
        }
        pinned.wholes.extend(table.map(|table| (by_stream.to_string(), table)));
        pinned.name(self.session, by_stream, provider.clone(), position.clone())?;
        if found.also_whole {
            return pinned.add(self.session, by_name, whole);
        }
        // The rows of files are in a table where a step is tested, and its query names them without `stream(…)`.
        pinned.streams.insert(by_name.to_string());
        pinned.name(self.session, by_name, provider, position)?;
        if let Some((files, bytes)) = size {
            whole.shown.read = StepRead { files: Some(files), bytes: Some(bytes), ..whole.shown.read };
        }
        pinned.shown.push(whole.shown);
        Ok(())
    }
}

/// The table once more, without what only joins need.
fn for_groups(whole: &Whole) -> Whole {
    Whole { rows: whole.rows.clone(), before: Ok(None), until_ms: whole.until_ms, times: whole.times.clone() }
}

/// The source that is read, if it is one.
fn source_of<'a>(pipeline: &'a Pipeline, read: &Read) -> Option<&'a Source> {
    let Read::Source(name) = read else { return None };
    pipeline.sources.iter().find(|source| source.name == *name)
}

/// Whether there may be something that the reader has not read.
///
/// # Errors
/// The store's class.
pub(crate) async fn has_news(
    pipeline: &Pipeline,
    read: &Read,
    found: &Stream,
    stores: &Arc<Stores>,
    reader: &Reader<'_>,
) -> Result<bool> {
    let address = match source_of(pipeline, read).map(|source| (source, &source.input)) {
        Some((source, SourceInput::Files(files))) => {
            return stream::has_new_files(files, &source.name, stores, reader).await;
        }
        Some((source, SourceInput::Kafka(topic))) => {
            return Box::pin(stream::has_new_records(topic, &source.name, stores, reader)).await;
        }
        Some((_, SourceInput::Iceberg(iceberg))) => {
            let table = Box::pin(TableLoader::new(iceberg).load(stores)).await?;
            return stream::has_new_snapshots(&found.name, &table, reader).await;
        }
        // The log says it when it is read.
        Some((_, input)) if input.has_changes() => return Ok(true),
        Some((_, input)) => input.location(),
        None => pipeline.table_location(&found.name),
    };
    match DeltaTable::open(stores, &parse_url(&address)?).await? {
        Some(table) => stream::has_new_rows(&found.name, &table, reader).await,
        None => Ok(true),
    }
}
