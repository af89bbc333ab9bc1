//! `--verify` and `--repair`: compare tables that follow changes with what a run over everything gives. Edge.

use lake_job::Pipeline;
use lake_proto::{ErrorClass, Fault};

use super::{Run, interrupted};
use crate::command::print_either;
use crate::directory::Directory;
use crate::engine;
use crate::report::{Failed, Reached};

impl Run<'_> {
    pub(super) async fn verify(&mut self, pipeline: Pipeline) -> Result<(), Failed> {
        let options = self.options;
        self.signals.catch()?;
        let directory = Directory::create(options.local_dir.as_deref())?;
        let found = tokio::select! {
            found = engine::verify(pipeline, options, directory.path()) => found,
            name = self.signals.next() => Err(interrupted(name)),
        };
        drop(directory);
        let found = found?;
        self.outcome.state = Reached::Planned;
        print_either(options.output, &found.plan.text, &found.plan.document)?;
        if found.different.is_empty() {
            return Ok(());
        }
        let tables = found.different.join(", ");
        let message = format!(
            "a run over everything gives other rows for {tables}; --repair mends tables that follow PostgreSQL"
        );
        Err(Fault::new(ErrorClass::DataQuality, "verify", message).into())
    }
}
