//! The rows that a Delta table has got since a step last read it. Edge.
//!
//! They are in the files that its log has added, up to the version that the run has opened. Compactions change no row, so they
//! count for nothing. A step that applies changes gets, in their place, what has become of each row.

use std::collections::BTreeMap;
use std::sync::Arc;

use datafusion::catalog::TableProvider;
use datafusion::datasource::empty::EmptyTable;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::log::stats::times;
use lake_engine_delta::{
    ChangesProvider, DeltaTableProvider, Feed, LiveFile, Obstacle, Snapshot, Wanted, as_it_was, news, with_changes,
};
use lake_job::{OnChange, Start, Streams, TableName};
use lake_proto::ErrorClass;

use super::{Begin, Cursor, Reader, Whole};

/// New rows of a table, pinned.
pub struct NewRows {
    pub provider: Arc<dyn TableProvider>,
    /// Which rows these are: the same text only for the same rows.
    pub position: String,
    /// Number of files and their bytes; `None` = those of the whole table.
    pub size: Option<(u64, u64)>,
    pub cursor: Cursor,
    /// The table that they are from, where a query may need more of it.
    pub whole: Option<Whole>,
}

/// What is read of a table.
enum News {
    /// Every row.
    All,
    /// The rows of these files.
    Added(Vec<LiveFile>),
    /// What has become of rows.
    Changed(Feed),
}

/// The rows of `table`, called `name`, that the reader has not read.
///
/// # Errors
/// `invalid-job`: it is not known what was read (code `no-cursor`), or another table was made in its place (code
/// `source-replaced`); `not-found` (code `history-gone`) when its log does not reach back far enough; `data-quality` when it has
/// changed or deleted rows and the reader does not take such changes (code `rows-changed`), or cannot know them (codes
/// `no-change-feed` and `columns-changed`); the store's class.
pub async fn new_rows(name: &TableName, table: &Snapshot, reader: &Reader<'_>) -> Result<NewRows> {
    let (version, id) = (table.version(), format!("{}/from/{name}", reader.id));
    let of_table = format!("{id}/{}", table.id());
    let after = match reader.streams.start {
        Start::Anew => None,
        Start::Last | Start::Now | Start::Beginning => reader.position(&of_table).await?,
    };
    // Changes of a table that was made anew come after those of the older one, too.
    let of_time = format!("{id}/until_ms");
    let since_ms = if applies(reader.streams) { reader.position(&of_time).await?.unwrap_or(0) } else { 0 };
    let news = match after {
        Some(after) => Box::pin(news_after(name, table, (after, since_ms), reader)).await?,
        None => {
            if reader.streams.start == Start::Last && reader.position(&id).await?.is_some() {
                return Err(replaced(name));
            }
            first(name, reader).await?
        }
    };
    // The second one says, also after the table was replaced, that it was read before.
    let mut transactions = vec![(of_table, version), (id, version)];
    let whole = format!("delta {} version {version}", table.location());
    let position = match &news {
        News::All => whole,
        News::Added(_) | News::Changed(_) => format!("{whole} after {}", after.unwrap_or(version)),
    };
    let news = match news {
        News::All if applies(reader.streams) => News::Changed(Feed::of_all(table, since_ms).await?),
        News::Added(_) if applies(reader.streams) => News::Changed(Feed::empty(since_ms)),
        news => news,
    };
    let rows: Arc<dyn TableProvider> = Arc::new(DeltaTableProvider::new(table.clone()));
    let whole = match &news {
        News::Changed(feed) => {
            Some(Whole { rows, before: Ok(None), until_ms: feed.until_ms, times: feed.times(table) })
        }
        // Two streams may be joined.
        _ if reader.streams.reads.len() < 2 => None,
        News::All => Some(Whole { rows, before: Ok(None), until_ms: 0, times: BTreeMap::new() }),
        News::Added(files) => {
            let before = match after.filter(|_| !files.is_empty()) {
                Some(after) => Box::pin(as_of(name, table, after)).await.map(Some),
                // None of its rows is new.
                None => Ok(Some(rows.clone())),
            };
            Some(Whole { rows, before, until_ms: 0, times: times(table.columns(), files) })
        }
    };
    let (provider, size): (Arc<dyn TableProvider>, Option<(u64, u64)>) = match news {
        News::All => (Arc::new(DeltaTableProvider::new(table.clone())), None),
        News::Added(files) => {
            let size = (files.len() as u64, files.iter().map(|file| file.size).sum());
            (Arc::new(DeltaTableProvider::over(table.clone(), files)), Some(size))
        }
        News::Changed(feed) => {
            transactions.push((of_time, feed.until_ms));
            let size = feed.size();
            (Arc::new(ChangesProvider::new(table, feed)?), Some(size))
        }
    };
    Ok(NewRows { provider, position, size, cursor: Cursor::Table(transactions), whole })
}

/// The new rows of a table that is not there yet, and will have the columns of `planned`.
pub fn no_rows(planned: &Arc<dyn TableProvider>, streams: &Streams) -> Arc<dyn TableProvider> {
    match applies(streams) {
        true => Arc::new(EmptyTable::new(with_changes(&planned.schema()))),
        false => planned.clone(),
    }
}

/// The rows that the reader has read before.
///
/// # Errors
/// `not-found` (code `history-gone`) when that version cannot be read any more; the store's class.
async fn as_of(name: &TableName, table: &Snapshot, after: i64) -> Result<Arc<dyn TableProvider>> {
    match as_it_was(table, Wanted::Version(after)).await {
        Ok(before) => Ok(Arc::new(DeltaTableProvider::new(before))),
        Err(error) if error.class() == ErrorClass::NotFound => {
            let message = format!(
                "the JOIN needs table {name} as of version {after}, up to which it was read, and the log or data files of that \
                 version were removed, as VACUUM does: run the job with --full-refresh to join all rows again"
            );
            Err(EngineError::not_found(ErrorCode::HistoryGone, message))
        }
        Err(error) => Err(error),
    }
}

fn applies(streams: &Streams) -> bool {
    streams.on_change == OnChange::Apply
}

/// Whether the table was written since the reader has read it, be it by a compaction.
///
/// # Errors
/// The store's class.
pub async fn has_new_rows(name: &TableName, table: &Snapshot, reader: &Reader<'_>) -> Result<bool> {
    let of_table = format!("{}/from/{name}/{}", reader.id, table.id());
    Ok(reader.position(&of_table).await? != Some(table.version()))
}

/// What is read when no position is known.
async fn first(name: &TableName, reader: &Reader<'_>) -> Result<News> {
    Ok(match reader.begin(&name.to_string()).await? {
        Begin::All => News::All,
        Begin::Later => News::Added(Vec::new()),
    })
}

/// What has come after a version, and after the time up to which changes are known.
async fn news_after(
    name: &TableName,
    table: &Snapshot,
    (after, since_ms): (i64, i64),
    reader: &Reader<'_>,
) -> Result<News> {
    let has_place_to_begin = reader.streams.start != Start::Last;
    if after > table.version() {
        return if has_place_to_begin { first(name, reader).await } else { Err(replaced(name)) };
    }
    if applies(reader.streams) {
        return match Box::pin(Feed::after(table, after, since_ms)).await? {
            Ok(feed) => Ok(News::Changed(feed)),
            Err(_) if has_place_to_begin => first(name, reader).await,
            Err(obstacle) => Err(unknown(name, after, obstacle)),
        };
    }
    let Some(news) = news(table, after).await? else {
        return if has_place_to_begin { first(name, reader).await } else { Err(gone(name, after)) };
    };
    if let (Some(version), OnChange::Fail) = (news.reverted_by, reader.streams.on_change) {
        let message = format!(
            "version {version} of table {name} has taken back rows that this step has already read: take back the run that read \
             them with `lake table undo`, or run the job with --full-refresh; on_change = \"apply\" takes them back here too, \
             if that table has a change data feed, and \"skip\" leaves them"
        );
        return Err(EngineError::new(ErrorClass::DataQuality, ErrorCode::RowsChanged, message));
    }
    match (news.changed, reader.streams.on_change) {
        (Some(version), OnChange::Fail) => {
            let message = format!(
                "table {name} has changed or deleted rows in version {version}, after version {after}, up to which it was \
                 read: run the job with --full-refresh to read all of it again, pass over such versions with on_change = \
                 \"skip\", or change rows here too with \"apply\""
            );
            Err(EngineError::new(ErrorClass::DataQuality, ErrorCode::RowsChanged, message))
        }
        (Some(_), OnChange::Skip | OnChange::Apply) | (None, _) => Ok(News::Added(news.added)),
    }
}

/// Why changes cannot be applied.
fn unknown(name: &TableName, after: i64, obstacle: Obstacle) -> EngineError {
    let remedy = "run the job with --full-refresh to read all of it again, or with --start-at now to go on with what changes \
                  from now on";
    match obstacle {
        Obstacle::Gone => gone(name, after),
        Obstacle::NoFeed { version } => {
            let message = format!(
                "table {name} has changed or deleted rows in version {version}, when it had no change data feed: set its \
                 property delta.enableChangeDataFeed = \"true\", then {remedy}"
            );
            EngineError::new(ErrorClass::DataQuality, ErrorCode::NoChangeFeed, message)
        }
        Obstacle::Retyped { version, column, was } => {
            let message = format!(
                "column {column} of table {name} was of type {was} in version {version}, and its changes since then cannot be \
                 read as those of today: {remedy}"
            );
            EngineError::new(ErrorClass::DataQuality, ErrorCode::ColumnsChanged, message)
        }
    }
}

fn gone(name: &TableName, after: i64) -> EngineError {
    let message = format!(
        "the log of table {name} does not say any more what has come after version {after}, up to which it was read: run the \
         job with --full-refresh to read all of it again, or with --start-at now to go on with what arrives from now on"
    );
    EngineError::not_found(ErrorCode::HistoryGone, message)
}

pub(super) fn replaced(name: &TableName) -> EngineError {
    let message = format!(
        "table {name} is not the one that was read before: it was made anew since; run the job with --full-refresh, or with \
         --start-at beginning to add its rows to those that are there"
    );
    EngineError::invalid("source-replaced", message)
}
