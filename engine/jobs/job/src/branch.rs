//! What is left of a job on a branch. Pure.

use lake_proto::{ErrorClass, Fault};

use crate::branch_name::BranchName;
use crate::pipeline::{Pipeline, Read, SourceInput, Table};
use crate::select::keep;

impl Pipeline {
    /// The job as it runs on a branch: without exports and alerts, and without the steps that follow the log of a database, whose
    /// slot is production's. Their tables are read as they are.
    #[must_use]
    pub fn on_branch(self, branch: BranchName) -> Self {
        let kept = self.tables.iter().filter(|table| !self.follows_database(table)).map(|table| table.name.clone());
        let kept = kept.collect();
        Self { branch: Some(branch), alert: None, parent_run: None, ..keep(self, &kept) }
    }

    /// Refuses a job of which [`Self::on_branch`] has left nothing.
    ///
    /// # Errors
    /// `invalid-job` (code `branch-refused`).
    pub fn check_branch_has_steps(&self) -> Result<(), Fault> {
        if self.tables.is_empty() && self.program.is_none() {
            let message = "no step is left that can run on a branch: choose tables that follow no database";
            return Err(Fault::new(ErrorClass::InvalidJob, "branch-refused", message));
        }
        Ok(())
    }

    /// What the masters call the job.
    pub fn name_at_masters(&self) -> String {
        match &self.branch {
            Some(branch) => lake_proto::app_name::on_branch(&self.name, branch.as_str()),
            None => self.name.clone(),
        }
    }

    fn follows_database(&self, table: &Table) -> bool {
        let followed = self
            .sources
            .iter()
            .filter(|source| matches!(source.input, SourceInput::Postgres(_)) && source.input.has_changes());
        followed.map(|source| Read::Source(source.name.clone())).any(|read| table.reads.contains(&read))
    }
}
