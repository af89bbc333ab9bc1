//! Changes of a database as an input: this process reads the log and stages what it says, so that tasks read files. Edge.

use std::sync::Arc;

use arrow::datatypes::SchemaRef;
use datafusion::catalog::TableProvider;
use datafusion::datasource::empty::EmptyTable;
use lake_engine_base::{EngineError, Result};
use lake_engine_connectors::source::stream::{self, Begun, NewChanges};
use lake_engine_connectors::source::{Opened, Shown};
use lake_engine_postgres::wal;
use lake_engine_stores::parse_url;
use lake_engine_tables::write::Staged;
use lake_job::{Pipeline, PostgresSource, Source, Start, TableInput};

use super::streams::Opening;
use super::{Needed, Pinned};

/// What a database keeps for the job is called so.
pub(crate) fn slot_name(pipeline: &Pipeline, connection: &str) -> String {
    wal::slot_name(&pipeline.name, connection, &pipeline.warehouse_root)
}

impl Opening<'_> {
    /// The changes that the step has not read.
    pub(super) async fn changes(
        &self,
        source: &Source,
        postgres: &PostgresSource,
        pinned: &mut Pinned,
    ) -> Result<Opened> {
        if self.needed == Needed::Columns {
            let columns = Box::pin(stream::columns_of_changes(postgres, &source.name, self.stores)).await?;
            return Ok(opened(no_rows(columns), "planned".to_owned()));
        }
        let slot = slot_name(self.pipeline, &postgres.connection);
        // A query may make its keys of other columns.
        let keyed = self.table.mode.keyed().filter(|_| matches!(self.table.input, TableInput::From(_)));
        let keys = keyed.map(|keyed| keyed.keys.as_slice()).unwrap_or_default();
        let (schema, log, place, warning, staged) = loop {
            let found = stream::new_changes(postgres, &source.name, self.stores, &self.reader, &slot, self.logs, keys);
            let (schema, mut log, place, warning) = match Box::pin(found).await? {
                NewChanges::Begun(begun) => return Ok(first(begun, &slot, pinned)),
                NewChanges::Logged { schema, log, place, warning } => (schema, log, place, warning),
            };
            let logged = Box::pin(self.logged(&mut log, &source.name)).await;
            let staged = match logged {
                Ok(staged) => staged,
                Err(error) if self.passes_over(&error) => {
                    drop(log);
                    let begun = stream::begin_again(postgres, &source.name, self.stores, &self.reader, &slot);
                    return Ok(first(Box::pin(begun).await?, &slot, pinned));
                }
                Err(error) => return Err(error),
            };
            if staged.is_none() || !Box::pin(log.has_new_columns()).await? {
                break (schema, log, place, warning, staged);
            }
            tracing::info!(source = %source.name, "the table has got a column: its changes are read again");
            Box::pin(log.close()).await;
        };
        let end = match self.logs {
            Some(kept) => Box::pin(log.keep(kept)).await,
            None => Box::pin(log.close()).await,
        };
        pinned.idle += usize::from(end.is_idle);
        pinned.cursors.push(place.cursor(end.position, end.clock));
        let rows: Arc<dyn TableProvider> = match &staged {
            Some(staged) => Arc::new(staged.provider()),
            None => no_rows(schema),
        };
        pinned.staged.extend(staged);
        let position = match end.is_idle {
            // The log of a busy database always ends elsewhere, and a step with other inputs must not run for that.
            true => format!("{slot} without changes"),
            false => format!("{slot} up to {}", end.position),
        };
        let shown = Shown { notes: warning.into_iter().collect(), ..Shown::default() };
        Ok(Opened { shown, ..opened(rows, position) })
    }

    /// Stages what the log says up to its end; `None` when that is nothing.
    async fn logged(&self, log: &mut wal::Log, source_name: &str) -> Result<Option<Staged>> {
        let table = parse_url(&self.pipeline.table_location(&self.table.name))?;
        let mut staged: Option<Staged> = None;
        let within = |error: EngineError| error.within(format!("source '{source_name}'"));
        while let Some(rows) = Box::pin(log.next()).await.map_err(within)? {
            let more = Box::pin(Staged::keep(self.session, &table, rows)).await?;
            staged = Some(match staged {
                Some(staged) => staged.and(more),
                None => more,
            });
        }
        Ok(staged)
    }

    /// Whether `--start-at` says where to begin instead of reading a log that cannot be applied.
    fn passes_over(&self, error: &EngineError) -> bool {
        let is_begun = matches!(self.reader.streams.start, Start::Now | Start::Beginning);
        is_begun && wal::NOT_APPLIED.contains(&error.code())
    }
}

/// The rows of a table that the step begins with.
fn first(begun: Begun, slot: &str, pinned: &mut Pinned) -> Opened {
    let kept = format!(
        "the database keeps its changes for the job with replication slot and publication '{slot}': drop both when the job \
         is given up"
    );
    let (rows, position, cursor) = match begun {
        Begun::All { copied, cursor } => (copied.rows, copied.pinned, cursor),
        Begun::Later { schema, cursor } => (no_rows(schema), format!("{slot} from now on"), cursor),
    };
    pinned.cursors.push(cursor);
    Opened { shown: Shown { notes: vec![kept], ..Shown::default() }, ..opened(rows, position) }
}

fn opened(provider: Arc<dyn TableProvider>, position: String) -> Opened {
    Opened { provider, position, shown: Shown::default() }
}

fn no_rows(columns: SchemaRef) -> Arc<dyn TableProvider> {
    Arc::new(EmptyTable::new(columns))
}
