//! Warns of endpoints that do not fit the tables of a run that has finished. Edge.

use std::path::Path;
use std::time::Duration;

use lake_job::Pipeline;
use lake_proto::Fault;
use lake_proto::quantity::period;
use lake_proto::visible::one_line;
use tokio::time::timeout;

use super::Run;
use crate::command::{load, say};
use crate::engine;
use crate::options::DeployMode;

/// How long the end of a command waits for the check.
const TIME_LIMIT: Duration = Duration::from_secs(10);

impl Run<'_> {
    /// The tables are committed, so nothing fails here.
    pub(super) async fn check_endpoints(&mut self, pipeline: &Pipeline) {
        // The submitter of a cluster may have neither a way to the store nor credentials.
        if self.options.deploy_mode == DeployMode::Cluster && !is_on_this_host(pipeline) {
            return;
        }
        let endpoints = load::endpoints(self.options, pipeline);
        if endpoints.is_empty() {
            return;
        }
        let checked = tokio::select! {
            checked = timeout(TIME_LIMIT, engine::check_endpoints(pipeline.clone(), &endpoints)) => checked,
            _ = self.signals.next() => return,
        };
        for warning in &warnings(checked.ok()) {
            say(format_args!("warning: {}", one_line(warning)));
        }
    }
}

/// What the check has found, or why it has no result. `None` stands for a check that ran out of time.
fn warnings(checked: Option<Result<Vec<String>, Fault>>) -> Vec<String> {
    let reason = match checked {
        Some(Ok(found)) => return found,
        Some(Err(fault)) => fault.message,
        None => format!("that took longer than {}; --dry-run checks them without a limit", period(TIME_LIMIT)),
    };
    vec![format!("the job has finished, but its endpoints are not checked: {reason}")]
}

fn is_on_this_host(pipeline: &Pipeline) -> bool {
    let is_here = |url: &str| url.strip_prefix("file://").is_some_and(|path| Path::new(path).is_dir());
    is_here(&pipeline.warehouse_root) && pipeline.tables.iter().all(|table| is_here(&table.location))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_check_that_fails_or_runs_out_of_time_is_one_warning() {
        assert!(warnings(Some(Ok(Vec::new()))).is_empty());
        let failed = warnings(Some(Err(Fault::internal("the catalog is damaged"))));
        assert_eq!(failed, ["the job has finished, but its endpoints are not checked: the catalog is damaged"]);
        let late = warnings(None);
        assert!(
            matches!(late.as_slice(), [line] if line.contains("not checked: that took longer than 10")),
            "{late:?}"
        );
    }
}
