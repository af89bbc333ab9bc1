//! Whether anything that a job reads has changed since it was last looked at: a request or two for each input, and nothing
//! is opened. Edge.
//!
//! A mark is taken before a round reads, so that what arrives meanwhile is found by the next look.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::{Duration, Instant};

use lake_engine_base::Result;
use lake_engine_connectors::source::iceberg::TableLoader;
use lake_engine_delta::transaction::newest::{is_newest, mark};
use lake_engine_delta::{DeltaTable, Mark, Snapshot};
use lake_engine_files::fingerprint;
use lake_engine_kafka::Watch;
use lake_engine_postgres::wal;
use lake_engine_stores::{Stores, parse_url};
use lake_job::{DatabaseSource, KafkaSource, Pipeline, Read, SourceInput, TableName, Trigger};
use lake_proto::ErrorCode;
use url::Url;

/// Databases do not say whether they have changed: under `continuous` they begin a round this often.
const DATABASES_EVERY: Duration = Duration::from_secs(60);

/// The inputs of a job, as they were at the last look.
pub(super) struct News {
    /// By what they are called in the job.
    inputs: BTreeMap<String, Input>,
    databases_every: Duration,
}

enum Input {
    Table(Box<Known>),
    Files {
        path: String,
        fingerprint: Option<u64>,
    },
    Database {
        read_at: Option<Instant>,
    },
    /// The log of a database. Whether something in it is about a table that is followed is found out by reading it.
    Log {
        connection: String,
        /// Where it ended.
        end: Option<String>,
        watch: Box<wal::Watch>,
    },
    Topic {
        source: Box<KafkaSource>,
        /// `None` until it was looked at.
        watch: Option<Box<Watch>>,
    },
    Iceberg {
        loader: Box<TableLoader>,
        position: Option<String>,
    },
}

/// A Delta table, as it was at the last look.
struct Known {
    location: Url,
    /// `None` = it was not there. Without a mark its last entry was cleaned up.
    table: Option<(Snapshot, Option<Mark>)>,
    /// The version that a step of the job has made of that.
    ours: Option<i64>,
}

impl News {
    /// Of all steps; nothing has been looked at.
    ///
    /// # Errors
    /// `invalid-job` for a place that is no URL.
    pub(super) fn of(pipeline: &Pipeline) -> Result<Self> {
        let mut inputs = BTreeMap::new();
        for read in pipeline.tables.iter().flat_map(|table| &table.reads) {
            let (name, input) = match read {
                Read::Table(name) | Read::External(name) => {
                    let location = parse_url(&pipeline.table_location(name))?;
                    (name.to_string(), Input::Table(Box::new(Known::at(location))))
                }
                Read::Source(name) => {
                    let Some(source) = pipeline.sources.iter().find(|source| source.name == *name) else { continue };
                    let name = format!("source {name}");
                    match &source.input {
                        SourceInput::Files(files) => {
                            (name, Input::Files { path: files.path.clone(), fingerprint: None })
                        }
                        SourceInput::Delta(delta) => (name, Input::Table(Box::new(Known::at(parse_url(&delta.path)?)))),
                        // All tables of a connection are in one log.
                        SourceInput::Postgres(DatabaseSource { connection, changes: Some(_), .. }) => {
                            let log = Input::Log { connection: connection.clone(), end: None, watch: Box::default() };
                            (format!("log of {connection}"), log)
                        }
                        SourceInput::Kafka(topic) => (name, Input::Topic { source: topic.clone(), watch: None }),
                        SourceInput::Iceberg(iceberg) => {
                            (name, Input::Iceberg { loader: Box::new(TableLoader::new(iceberg)), position: None })
                        }
                        // What cannot be watched is read again from time to time.
                        _ => (name, Input::Database { read_at: None }),
                    }
                }
            };
            inputs.insert(name, input);
        }
        let databases_every = match pipeline.trigger {
            Trigger::Once | Trigger::EveryMs(_) => Duration::ZERO,
            Trigger::Continuous => DATABASES_EVERY,
        };
        Ok(Self { inputs, databases_every })
    }

    /// Looks at all inputs. Whether one has changed since the last time.
    ///
    /// # Errors
    /// The store's class. A round over the same inputs says more.
    pub(super) async fn look(&mut self, stores: &Arc<Stores>) -> Result<bool> {
        let mut has_changed = false;
        for input in self.inputs.values_mut() {
            has_changed |= input.look(stores, self.databases_every).await?;
        }
        Ok(has_changed)
    }

    /// A step of the job has committed these versions of its table. When they follow the known one, nobody else has written it,
    /// and the steps that read it have done so in the same round.
    pub(super) fn committed(&mut self, table: &TableName, versions: RangeInclusive<i64>) {
        if let Some(Input::Table(known)) = self.inputs.get_mut(&table.to_string()) {
            // A new table is made in a commit of its own.
            let next = known.table.as_ref().map_or(1, |(table, _)| table.version() + 1);
            known.ours = (*versions.start() == next).then_some(*versions.end());
        }
    }

    /// Whether the log of a database is among the inputs.
    pub(super) fn has_logs(&self) -> bool {
        self.inputs.values().any(|input| matches!(input, Input::Log { .. }))
    }

    /// Names of the databases, which are read whole in each round.
    pub(super) fn databases(&self) -> impl Iterator<Item = &str> {
        let databases = self.inputs.iter().filter(|(_, input)| matches!(input, Input::Database { .. }));
        databases.map(|(name, _)| name.as_str())
    }
}

impl Input {
    async fn look(&mut self, stores: &Arc<Stores>, databases_every: Duration) -> Result<bool> {
        match self {
            Self::Table(known) => Box::pin(known.look(stores)).await,
            Self::Files { path, fingerprint: known } => {
                let found = match fingerprint(stores, path).await {
                    Ok(found) => Some(found),
                    // Files may be moved away once they are read.
                    Err(error) if error.kind() == ErrorCode::SourceFiles => None,
                    Err(error) => return Err(error),
                };
                Ok(std::mem::replace(known, found) != found)
            }
            Self::Database { read_at } => {
                let is_due = read_at.is_none_or(|read_at| read_at.elapsed() >= databases_every);
                if is_due {
                    *read_at = Some(Instant::now());
                }
                Ok(is_due)
            }
            Self::Log { connection, end: known, watch } => {
                let found = Some(Box::pin(watch.end(stores, connection)).await?);
                Ok(std::mem::replace(known, found.clone()) != found)
            }
            Self::Iceberg { loader, position: known } => {
                let found = Some(Box::pin(loader.load(stores)).await?.current_position());
                Ok(std::mem::replace(known, found.clone()) != found)
            }
            Self::Topic { source, watch } => {
                let mut known = match watch.take() {
                    Some(known) => known,
                    None => Box::new(Box::pin(Watch::new(stores, source)).await?),
                };
                // After a failure it is opened anew.
                let has_news = Box::pin(known.has_news()).await?;
                *watch = Some(known);
                Ok(has_news)
            }
        }
    }
}

impl Known {
    fn at(location: Url) -> Self {
        Self { location, table: None, ours: None }
    }

    async fn look(&mut self, stores: &Arc<Stores>) -> Result<bool> {
        if let Some((table, Some(mark))) = &self.table
            && is_newest(table, mark).await?
        {
            return Ok(false);
        }
        let Some(found) = DeltaTable::open(stores, &self.location).await? else {
            return Ok(self.table.take().is_some());
        };
        let mark = mark(&found).await?;
        let is_same = match &self.table {
            Some((table, None)) => table.id() == found.id() && table.version() == found.version(),
            Some((_, Some(_))) | None => false,
        };
        let is_ours = self.ours.take() == Some(found.version());
        self.table = Some((found, mark));
        Ok(!is_same && !is_ours)
    }
}
