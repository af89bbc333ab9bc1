//! The branch that holds the commits of a program's run until all of them are published. Edge.

use std::sync::Arc;

use lake_engine_base::{EngineError, Result};
use lake_job::BranchName;
use object_store::path::Path;
use serde::{Deserialize, Serialize};
use url::Url;

use super::Branch;
use super::forks::bucket;
use crate::{Stores, parse_url};

/// The run that a branch belongs to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StagedRun {
    /// The name of its job.
    pub job: String,
    /// URLs of folders, and names of database tables and topics, which it writes at once.
    pub allowed_writes: Vec<String>,
}

impl Branch {
    /// Makes the branch of a run.
    ///
    /// # Errors
    /// As [`Self::create`].
    pub async fn create_for(stores: &Arc<Stores>, root: &Url, name: &BranchName, run: StagedRun) -> Result<Arc<Self>> {
        Self::create_with(stores, root, name, None, Some(run)).await
    }

    pub(crate) fn check_outside_write(&self, what: &str, names: &[&str]) -> Result<()> {
        let (Some(run), Some(first)) = (&self.record.run, names.first()) else { return Err(self.refusal(what)) };
        let is_allowed = |name: &&str| match name.contains("://") {
            true => {
                parse_url(name).is_ok_and(|url| Stores::path(&url).is_ok_and(|path| self.allows(&bucket(&url), &path)))
            }
            false => run.allowed_writes.iter().any(|allowed| allowed == name),
        };
        if names.iter().any(is_allowed) {
            return Ok(());
        }
        let message = format!(
            "{what} is not taken back when the run fails, and a retry repeats it: to accept that, name '{first}' in \
             program.allow_writes of the job, or in spark.lake.allowWrites"
        );
        Err(EngineError::invalid("branch-refused", message))
    }

    /// Whether the path is in a folder that the run writes at once.
    pub(super) fn allows(&self, in_bucket: &str, path: &Path) -> bool {
        let allowed = self.record.run.iter().flat_map(|run| &run.allowed_writes);
        let mut folders = allowed.filter(|name| name.contains("://")).filter_map(|name| parse_url(name).ok());
        folders
            .any(|url| bucket(&url) == in_bucket && Stores::path(&url).is_ok_and(|folder| path.prefix_matches(&folder)))
    }
}
