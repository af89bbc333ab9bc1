//! `--upgrade`: shows what the job gives in version 1 and in the newest one, and writes the newest one into job.toml. Edge.

use std::fs;
use std::io;
use std::path::Path;

use lake_job::Pipeline;
use lake_job_file::with_version;
use lake_proto::{ErrorClass, Fault};

use super::{Run, interrupted};
use crate::command::{load, print_either, say};
use crate::directory::Directory;
use crate::engine;
use crate::options::Options;
use crate::report::{Failed, Reached, class_of};

const NEWEST: u32 = Pipeline::NEWEST_VERSION;

impl Run<'_> {
    pub(super) async fn upgrade(&mut self, pipeline: Pipeline) -> Result<(), Failed> {
        let options = self.options;
        let path = options.job.as_deref().unwrap_or(Path::new("job.toml"));
        let file = path.display();
        if pipeline.version == NEWEST {
            say(format_args!("nothing to do: {file} has version {NEWEST}"));
            return Ok(());
        }
        self.signals.catch()?;
        let directory = Directory::create(options.local_dir.as_deref())?;
        let found = tokio::select! {
            found = engine::upgrade(pipeline, options, directory.path()) => found,
            name = self.signals.next() => Err(interrupted(name)),
        };
        drop(directory);
        let found = found?;
        self.outcome.state = Reached::Planned;
        print_either(options.output, &found.plan.text, &found.plan.document)?;
        if !found.refused.is_empty() {
            let refused = found.refused.join(", ");
            let message = format!("version {NEWEST} refuses {refused}; {file} stays as it is");
            return Err(Fault::new(ErrorClass::InvalidJob, "upgrade", message).into());
        }
        if options.dry_run {
            say(format_args!("{file} stays as it is; without --dry-run it gets version = {NEWEST}"));
            return Ok(());
        }
        write(path, options)?;
        say(format_args!("{file} has version = {NEWEST} now"));
        Ok(())
    }
}

/// Writes the newest version into the file, if the job is valid with it.
fn write(path: &Path, options: &Options) -> Result<(), Failed> {
    let mut upgraded = options.clone();
    upgraded.overrides.push(("job.version".to_owned(), NEWEST.to_string()));
    load::pipeline(&upgraded)?;
    let failed = |error: io::Error| {
        Fault::new(class_of(&error), "job-write", format!("cannot write {}: {error}", path.display()))
    };
    let text = fs::read_to_string(path).map_err(failed)?;
    let text = with_version(&text, NEWEST).ok_or_else(|| {
        let message = format!("{} has no [job] with a name, which the version would stand behind", path.display());
        Fault::new(ErrorClass::InvalidJob, "job-write", message)
    })?;
    Ok(fs::write(path, text).map_err(failed)?)
}
