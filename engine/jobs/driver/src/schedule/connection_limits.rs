//! How many steps read over one connection to a database at once. Each takes sessions, of which a server has 100 unless it is set
//! otherwise. Edge.

use std::collections::BTreeMap;

use lake_job::{Pipeline, Read, Source, SourceInput};
use tokio::sync::{Semaphore, SemaphorePermit};

const MAX_STEPS: usize = 8;

/// By the name of the connection.
pub(crate) struct ConnectionLimits(BTreeMap<String, Semaphore>);

impl ConnectionLimits {
    pub(crate) fn new(pipeline: &Pipeline) -> Self {
        let names = pipeline.sources.iter().filter_map(connection);
        Self(names.map(|name| (name.clone(), Semaphore::new(MAX_STEPS))).collect())
    }

    /// Waits until the step at `index` may run. All steps take their permits in one order, so none wait for each other.
    pub(crate) async fn acquire(&self, pipeline: &Pipeline, index: usize) -> Vec<SemaphorePermit<'_>> {
        let mut permits = Vec::new();
        for (name, limit) in &self.0 {
            if reads_over(pipeline, index, name) {
                permits.extend(limit.acquire().await.ok());
            }
        }
        permits
    }
}

fn reads_over(pipeline: &Pipeline, index: usize, name: &str) -> bool {
    let Some(step) = pipeline.step(index) else { return false };
    let is_read =
        |source: &&Source| step.reads.iter().any(|read| matches!(read, Read::Source(own) if *own == source.name));
    pipeline.sources.iter().filter(is_read).filter_map(connection).any(|own| own == name)
}

fn connection(source: &Source) -> Option<&String> {
    let (SourceInput::Postgres(database) | SourceInput::Mysql(database)) = &source.input else { return None };
    Some(&database.connection)
}
