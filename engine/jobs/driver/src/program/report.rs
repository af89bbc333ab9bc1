//! What a program and its gateways leave for their driver. Edge.

use std::collections::BTreeMap;
use std::fs::{self, File, TryLockError};
use std::time::Duration;

use lake_engine_base::{EngineError, Result};
use lake_job::{Setting, StorageProfile};
use lake_proto::pyspark::{EXCEPTION_FILE, ProgramException, REPORT_FILE};
use lake_proto::v1::{ProgramReport, StepProgress};
use lake_telemetry::lineage::ColumnEdge;
use prost::Message as _;
use tokio::time::{Instant, sleep};

use super::folders::Folders;
use super::launch::run_file;

/// A gateway ends within its own limit for checkpoints and clean-ups.
const MAX_GATEWAY_WAIT: Duration = Duration::from_secs(40);
const LOCK_POLL: Duration = Duration::from_millis(10);

/// It has keys, and so no `Debug`.
#[derive(Default)]
pub(super) struct Report {
    /// One for each location.
    pub(super) steps: Vec<StepProgress>,
    pub(super) inputs: Vec<String>,
    pub(super) columns: Vec<ColumnEdge>,
    /// As the program has left it, which may have set keys in its code.
    pub(super) storage: Option<BTreeMap<String, StorageProfile>>,
    pub(super) exception: Option<ProgramException>,
}

impl Report {
    /// Waits for the gateways, which outlive a program that does not end in order. One that was killed leaves nothing.
    pub(super) async fn read(folders: &Folders) -> Result<Self> {
        let (lock, deadline) = (File::open(run_file(folders)), Instant::now() + MAX_GATEWAY_WAIT);
        while let Ok(Err(TryLockError::WouldBlock)) = lock.as_ref().map(File::try_lock)
            && Instant::now() < deadline
        {
            sleep(LOCK_POLL).await;
        }
        let read = |name: &str| fs::read(folders.private.join(name)).unwrap_or_default();
        let damaged = |error| EngineError::internal(format!("the report of a gateway is damaged: {error}"));
        let mut report = ProgramReport::decode(read(REPORT_FILE).as_slice()).map_err(damaged)?;
        let profiles = report
            .storage
            .iter()
            .filter_map(|json| serde_json::from_slice::<BTreeMap<String, StorageProfile>>(json).ok());
        // The program can write the report, and a reference would reach variables that its worker keeps from it.
        let has_no_reference = |(_, profile): &(String, StorageProfile)| {
            profile.options.values().all(|setting| !matches!(setting, Setting::Env(_)))
        };
        let storage = (!report.storage.is_empty()).then(|| profiles.flatten().filter(has_no_reference).collect());
        report.inputs.sort();
        report.inputs.dedup();
        let exception = serde_json::from_slice(&read(EXCEPTION_FILE)).ok();
        let columns = report.columns.iter().filter_map(|json| serde_json::from_slice::<Vec<ColumnEdge>>(json).ok());
        let columns = columns.flatten().collect();
        Ok(Self { steps: merge(report.steps), inputs: report.inputs, columns, storage, exception })
    }

    /// The URLs that the program has written.
    pub(super) fn outputs(&self) -> Vec<String> {
        let written = self.steps.iter().filter(|step| step.record.is_some());
        written.filter_map(|step| Some(step.details.as_ref()?.location.clone())).collect()
    }
}

/// Adds up the steps of one name from the gateways that a program has had one after the other.
fn merge(steps: Vec<StepProgress>) -> Vec<StepProgress> {
    let mut merged: Vec<StepProgress> = Vec::new();
    for mut step in steps {
        let Some(known) = merged.iter_mut().find(|known| known.table == step.table) else {
            merged.push(step);
            continue;
        };
        match (&mut step.record, known.record.take()) {
            (Some(record), Some(earlier)) => {
                record.rows_in += earlier.rows_in;
                record.rows_out += earlier.rows_out;
                record.bytes_out += earlier.bytes_out;
                record.files = record.files.saturating_add(earlier.files);
                record.elapsed_ms += earlier.elapsed_ms;
            }
            (record @ None, earlier) => *record = earlier,
            (Some(_), None) => {}
        }
        *known = step;
    }
    merged
}
