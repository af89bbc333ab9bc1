//! `df.cache()`, `CACHE TABLE` and what undoes them. Edge.
//!
//! The engine keeps the rows, and drops them when a table is written. Here a persisted data frame becomes such a query of the
//! engine, which later plans read in its place.

use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use lake_gateway_base::apart::apart;
use lake_job::TableName;
use lake_proto::{Fault, store_url};
use lake_spark_proto::read::ReadType;
use lake_spark_proto::relation::RelType;
use lake_spark_proto::{Read, Relation};
use lake_syntax::{CacheCommand, split_name};

use crate::answers::{make_again, run};
use crate::client::{CachedFrame, Client, FrameKey, PersistedFrame};
use crate::describe::description;
use crate::lending::lend;
use crate::messages::decode;
use crate::names::{joined, table};
use crate::plan::number_of;
use crate::translator::Translator;

/// Persisted data frames of a session. One more takes the place of the oldest.
const MAX_FRAMES: usize = 1_000;
/// No `StorageLevel` is longer.
const MAX_LEVEL_BYTES: usize = 32;

impl Client {
    /// `df.persist(…)`. What is wrong with the data frame is for its actions to report.
    ///
    /// # Errors
    /// `invalid-job` for a relation that cannot be read.
    pub(crate) async fn persist(&self, relation: Option<&Bytes>, level: Option<&[u8]>) -> Result<(), Fault> {
        let Some((key, relation)) = frame_key(relation)?.zip(relation) else { return Ok(()) };
        if self.persisted.lock().contains_key(&key) {
            return Ok(());
        }
        let level = level.filter(|level| level.len() <= MAX_LEVEL_BYTES).map(Bytes::copy_from_slice);
        let mut frame = PersistedFrame { relation: relation.clone(), level, cached: None, table: None };
        if let Err(fault) = Box::pin(self.cache_frame(&mut frame)).await {
            self.warn(format!("a DataFrame is not cached: {}", fault.message));
        }
        let is_cached = frame.cached.is_some();
        self.add_frame(key, frame);
        if is_cached {
            Box::pin(self.remake_views_over(relation)).await;
        }
        Ok(())
    }

    /// `df.unpersist()`
    ///
    /// # Errors
    /// As [`Self::persist`].
    pub(crate) fn unpersist(&self, relation: Option<&Bytes>) -> Result<(), Fault> {
        if let Some(frame) = frame_key(relation)?.and_then(|key| self.persisted.lock().remove(&key)) {
            self.release(&frame);
        }
        Ok(())
    }

    /// `df.storageLevel`
    ///
    /// # Errors
    /// As [`Self::persist`].
    pub(crate) fn storage_level(&self, relation: Option<&Bytes>) -> Result<Option<Bytes>, Fault> {
        Ok(frame_key(relation)?.and_then(|key| self.persisted.lock().get(&key)?.level.clone()))
    }

    pub(crate) fn cached_frame(&self, key: FrameKey) -> Option<Arc<CachedFrame>> {
        self.persisted.lock().get(&key)?.cached.clone()
    }

    /// `spark.catalog.isCached(…)`
    ///
    /// # Errors
    /// `not-found` for a table that is not there.
    pub(crate) async fn is_cached(&self, parts: &[String]) -> Result<bool, Fault> {
        let name = self.existing_table(parts).await?;
        Ok(self.session.is_cached(&name))
    }

    /// The view of `CACHE TABLE … AS` must have been made.
    ///
    /// # Errors
    /// `not-found` for a table that is not there; those of its query.
    pub(crate) async fn run_cache_command(&self, command: CacheCommand) -> Result<(), Fault> {
        match command {
            CacheCommand::Cache { table: parts, is_lazy, query: _ } => {
                let written = joined(&parts, ".");

                let name = self.existing_table(&parts).await?;
                self.session.cache_table(name);
                if !is_lazy {
                    run(self, &format!("SELECT 1 FROM {written} LIMIT 1")).await?;
                }
            }
            CacheCommand::Uncache { table: parts, if_exists } => {
                if !if_exists {
                    self.existing_table(&parts).await?;
                }
                self.session.uncache(&table(&parts, &self.schema()));
            }
            CacheCommand::Clear => {
                let frames = std::mem::take(&mut *self.persisted.lock());
                frames.values().for_each(|frame| self.release(frame));
                self.session.uncache_tables();
            }
        }
        Ok(())
    }

    /// Has the cached tables and data frames that read at or below a path list their files again.
    ///
    /// # Errors
    /// As [`Self::persist`].
    pub(crate) async fn refresh_path(&self, path: &str) -> Result<(), Fault> {
        self.session.refresh_cached_tables(path);
        let outdated = self.frames_below(path);
        if !outdated.is_empty() {
            self.listings.forget(|read| comparable(read).starts_with(comparable(path)));
        }
        for frame in &outdated {
            self.unpersist(Some(&frame.relation))?;
        }
        // A data frame has a higher number than those that it reads.
        for frame in &outdated {
            Box::pin(self.persist(Some(&frame.relation), frame.level.as_deref())).await?;
        }
        Ok(())
    }

    fn frames_below(&self, path: &str) -> Vec<PersistedFrame> {
        let folder = comparable(path);
        let reads = |cached: &Arc<CachedFrame>| cached.paths.iter().any(|path| comparable(path).starts_with(&folder));
        self.persisted.lock().values().filter(|frame| frame.cached.as_ref().is_some_and(reads)).cloned().collect()
    }

    async fn cache_frame(&self, frame: &mut PersistedFrame) -> Result<(), Fault> {
        match decode::<Relation>(&frame.relation)?.rel_type {
            // Its rows are in its message.
            Some(RelType::LocalRelation(_) | RelType::Range(_)) => return Ok(()),
            Some(RelType::Read(Read { read_type: Some(ReadType::NamedTable(table)), .. }))
                if table.options.is_empty() =>
            {
                if let Some(parts) = split_name(&table.unparsed_identifier) {
                    let name = self.existing_table(&parts).await?;
                    self.session.cache_table(name.clone());
                    frame.table = Some(name);
                    return Ok(());
                }
            }
            _ => {}
        }
        let (query, mut cached) = Box::pin(Translator::new(self).define_cache(&frame.relation)).await?;
        self.check_statement(&query.text)?;
        cached.lent = Box::pin(lend(self, &query.lent)).await?;
        let (session, name, rows) = (self.session.clone(), cached.name.clone(), query.to_tree()?);
        if apart(move || async move { session.cache_query(name, rows).await }).await? {
            frame.cached = Some(Arc::new(cached));
        }
        Ok(())
    }

    /// Views that were made of a data frame before it was cached read the cached rows, too.
    async fn remake_views_over(&self, relation: &Bytes) {
        let views = self.sources.lock().clone();
        for view in views {
            let reads = view.plan.windows(relation.len()).any(|bytes| bytes == &relation[..]);
            if reads && let Err(fault) = Box::pin(make_again(self, &view)).await {
                self.warn(format!("the view {} does not read the cached rows: {}", view.name, fault.message));
            }
        }
    }

    fn add_frame(&self, key: FrameKey, frame: PersistedFrame) {
        let mut frames = self.persisted.lock();
        if frames.len() >= MAX_FRAMES
            && let Some((_, oldest)) = frames.pop_first()
        {
            self.warn(format!("only the last {MAX_FRAMES} DataFrames stay cached: call unpersist() on the others"));
            self.release(&oldest);
        }
        frames.insert(key, frame);
    }

    fn release(&self, frame: &PersistedFrame) {
        if let Some(cached) = &frame.cached {
            self.session.disable_cache(&cached.name);
        }
        if let Some(table) = &frame.table {
            self.session.uncache(table);
        }
    }

    async fn existing_table(&self, parts: &[String]) -> Result<TableName, Fault> {
        Box::pin(description(self, parts)).await?;
        Ok(table(parts, &self.schema()))
    }
}

fn frame_key(relation: Option<&Bytes>) -> Result<Option<FrameKey>, Fault> {
    Ok(number_of(relation)?.zip(relation.map(Bytes::len)))
}

/// One form for the ways to write a path or URL. It is never opened.
fn comparable(path: &str) -> PathBuf {
    let path = path.strip_prefix("file:").unwrap_or(path);
    match store_url::canonical(path).split_once("://") {
        Some((_, in_bucket)) => PathBuf::from(in_bucket),
        None => std::env::current_dir().unwrap_or_default().join(path),
    }
}
