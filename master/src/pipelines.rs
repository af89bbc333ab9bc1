//! What was submitted by applications that run: the masters keep it only for so long, and their records need it
//! afterwards. In memory on the leader. Edge.

use std::collections::BTreeMap;
use std::sync::Arc;

use lake_proto::AppId;
use lake_proto::written::Written;
use lake_record::{Pipeline, written_in};
use parking_lot::Mutex;

/// Parsed pipelines by application.
#[derive(Default)]
pub(crate) struct Pipelines {
    parsed: Mutex<BTreeMap<AppId, Arc<Pipeline>>>,
    written: Mutex<BTreeMap<AppId, Written>>,
}

impl Pipelines {
    /// Keeps the submitted pipeline. Records lack one that this version cannot read.
    pub(crate) fn remember(&self, app: &AppId, text: &str) {
        if self.get(app).is_some() {
            return;
        }
        match Pipeline::from_json(text.as_bytes()) {
            Ok(pipeline) => {
                if let Some(written) = written_in(text) {
                    self.written.lock().insert(app.clone(), written);
                }
                let mut parsed = self.parsed.lock();
                parsed.insert(app.clone(), Arc::new(pipeline));
            }
            Err(error) => tracing::debug!(app_id = %app, "cannot read the pipeline for the records: {error}"),
        }
    }

    /// The pipeline of an application that has not been forgotten.
    pub(crate) fn get(&self, app: &AppId) -> Option<Arc<Pipeline>> {
        self.parsed.lock().get(app).cloned()
    }

    /// Its job before the parameters were filled in, where that was submitted.
    pub(crate) fn written(&self, app: &AppId) -> Option<Written> {
        self.written.lock().get(app).cloned()
    }

    /// The application's record is complete.
    pub(crate) fn forget(&self, app: &AppId) {
        self.parsed.lock().remove(app);
        self.written.lock().remove(app);
    }
}
