//! What runs read and wrote, as OpenLineage events (https://openlineage.io, specification 2-0-2). Edge: sends them.
//!
//! Rooms: `event` (events and their JSON), `names` (names of data sets, formed as other tools form them). Never here: what a
//! plan reads, which the engine knows.

mod event;
mod names;
mod program;

use std::fs::OpenOptions;
use std::io::Write as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

pub use self::event::{
    Assertion, Column, ColumnLineage, DataSet, Event, Job, JobKind, Moment, Origin, Output, Parent, Run, Statistics,
    Transformation,
};
pub use self::names::{DataSetName, of_mysql, of_postgres, of_url, run_id};
pub use self::program::{ColumnEdge, ProgramRun};
use crate::config::{self, Destination};
use crate::mlflow::Tracking;
use crate::post::{self, Habits, Http, LAST_TIME_LIMIT, Post, Receipt, Slot};

/// In the order in which they come: a catalogue may take the last one for the state.
const HABITS: Habits = Habits {
    name: "lake-lineage",
    goods: "lineage events",
    bound: 1_024,
    batch: 1,
    linger: Duration::ZERO,
    last: LAST_TIME_LIMIT,
};

/// Sends events.
#[derive(Debug)]
pub struct Lineage {
    slot: Slot<Vec<u8>>,
    namespace: String,
    post: Post,
}

/// The catalogue that gets the events of a run, and the server that gets its models, if there are any. Dropping it waits a moment
/// for what is under way.
#[derive(Debug)]
pub struct Catalogue {
    lineage: Option<Arc<Lineage>>,
    tracking: Option<Arc<Tracking>>,
}

impl Catalogue {
    /// As the environment says: none when it names neither a URL nor a file, or what it names cannot be used, which is
    /// logged and fails nothing.
    pub fn of_environment() -> Self {
        let destination = config::lineage().unwrap_or_else(|why| {
            tracing::warn!("lineage is off: {why}");
            None
        });
        let lineage = destination.map(|destination| Arc::new(Lineage::start(destination)));
        Self { lineage, tracking: Tracking::of_environment().map(Arc::new) }
    }

    /// Sends the events; `None` without a catalogue.
    pub fn lineage(&self) -> Option<Arc<Lineage>> {
        self.lineage.clone()
    }

    /// Sends trained models; `None` without a server for them.
    pub fn tracking(&self) -> Option<Arc<Tracking>> {
        self.tracking.clone()
    }

    /// Waits a moment for what is under way; what comes later is dropped.
    pub async fn close(self) {
        if self.lineage.is_some() || self.tracking.is_some() {
            // It blocks its thread. A failure would only mean that nobody waits.
            let _ = tokio::task::spawn_blocking(move || drop(self)).await;
        }
    }
}

impl Drop for Catalogue {
    fn drop(&mut self) {
        if let Some(lineage) = &self.lineage {
            lineage.post.close();
        }
        if let Some(tracking) = &self.tracking {
            tracking.close();
        }
    }
}

impl Lineage {
    /// Hands an event over. Never waits and never fails.
    pub fn emit(&self, event: &Event) {
        self.slot.put(event.to_json(&self.namespace).to_string().into_bytes());
    }

    fn start(destination: Destination) -> Self {
        match destination {
            Destination::File { path, namespace } => {
                let (slot, post) = post::start(HABITS, move |events: Vec<Vec<u8>>| {
                    let written = append(&path, &events);
                    async move { written }
                });
                Self { slot, namespace, post }
            }
            Destination::Http { address, namespace } => {
                let http = Arc::new(Http::new(address));
                let (slot, post) = post::start(HABITS, move |events: Vec<Vec<u8>>| {
                    let http = http.clone();
                    async move {
                        for event in events {
                            http.post(event).await?;
                        }
                        Ok(Receipt::default())
                    }
                });
                Self { slot, namespace, post }
            }
        }
    }
}

/// Each event in one write, so that several drivers may share a file.
fn append(path: &Path, events: &[Vec<u8>]) -> post::Delivered {
    let write = || -> std::io::Result<()> {
        let mut file = OpenOptions::new().create(true).append(true).open(path)?;
        for event in events {
            let mut line = event.clone();
            line.push(b'\n');
            file.write_all(&line)?;
        }
        Ok(())
    };
    write().map(|()| Receipt::default()).map_err(|error| format!("{}: {error}", path.display()))
}

#[cfg(test)]
mod tests;
