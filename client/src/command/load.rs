//! job.toml, with what the command line says about it, as a pipeline or as tests. Edge.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use chrono::NaiveDate;
use lake_job::{Endpoint, Pipeline, Start, Test};
use lake_job_file::{Errors, LoadOptions};
use lake_proto::written::Written;
use lake_proto::{ErrorClass, Fault};

use crate::options::{DeployMode, Options, StartAt};
use crate::report::Failed;

/// The pipeline of `options.job`, or everything that is wrong with it.
pub(super) fn pipeline(options: &Options) -> Result<Pipeline, Failed> {
    pipeline_on(options, chrono::Utc::now().date_naive())
}

/// The same as it is on another day.
pub(super) fn pipeline_on(options: &Options, today: NaiveDate) -> Result<Pipeline, Failed> {
    let mut pipeline = read(options, &LoadOptions { today, ..load_options(options)? })?;
    if let Some(program) = &mut pipeline.program {
        if options.text.is_some() && program.has_files() {
            let message = "this job is in no file, and has no others beside it: name a program that the workers have, as in \
                           main = \"local:///opt/jobs/main.py\"";
            return Err(lake_proto::pyspark::invalid_files(message.to_owned()).into());
        }
        program.code = Some(super::code::describe(program)?);
    }
    Ok(pipeline)
}

/// All steps of `options.job`, only to find its tables: parameters without a value get any.
pub(super) fn outline(options: &Options) -> Result<Pipeline, Failed> {
    let (only, from, replay) = (Vec::new(), None, None);
    read(
        options,
        &LoadOptions { samples_params: true, only, from, replay, full_refresh: false, ..load_options(options)? },
    )
}

fn read(options: &Options, load_options: &LoadOptions) -> Result<Pipeline, Failed> {
    let no_file = |_: &Path| -> Result<String, String> {
        Err("this job is in no file, and has no others beside it: write the SQL into it".to_owned())
    };
    let read = match &options.text {
        Some(text) => lake_job_file::parse(&path(options).display().to_string(), text, load_options, &no_file),
        None => lake_job_file::load(path(options), load_options),
    };
    let mut pipeline = read.map_err(failed)?;
    // With another one the same submission would be refused as a different one.
    pipeline.parent_run = options.parent_run.clone().filter(|_| options.submission_id.is_none());
    Ok(pipeline)
}

/// The job of `pipeline` as it is written, so that its page can run it with other parameters; `None` where that cannot be.
pub(super) fn written(options: &Options, pipeline: &Pipeline) -> Option<Written> {
    // A repeat of a submission id must have the same content, also after a comment was changed.
    let is_single = options.submission_id.is_none() && options.replay.is_none() && options.start_at.is_none();
    let is_wanted = options.deploy_mode == DeployMode::Cluster && !pipeline.params.is_empty();
    if !is_single || !is_wanted || options.text.is_some() {
        return None;
    }
    let load = load_options(options).ok()?;
    let (file, text) = (path(options).display().to_string(), lake_job_file::without_comments(&text_of(path(options))?));
    let files = RefCell::new(BTreeMap::new());
    let keep = |named: &Path| -> Result<String, String> {
        let content = text_of(named).ok_or_else(String::new)?;
        files.borrow_mut().insert(named.display().to_string(), content.clone());
        Ok(content)
    };
    let mut again = lake_job_file::parse(&file, &text, &load, &keep).ok()?;
    again.parent_run.clone_from(&pipeline.parent_run);
    if let (Some(program), Some(submitted)) = (&mut again.program, &pipeline.program) {
        program.code.clone_from(&submitted.code);
    }
    // A file may have changed since it was read first.
    if again != *pipeline {
        return None;
    }
    let LoadOptions { overrides, default_warehouse, only, from, full_refresh, working_directory, .. } = load;
    let directory = working_directory.to_str()?.to_owned();
    Some(Written { file, directory, text, files: files.take(), overrides, default_warehouse, only, from, full_refresh })
}

/// The endpoints of `options.job`, which its pipeline does not carry. A run of a part of the job, or on a branch, has none.
pub(super) fn endpoints(options: &Options, pipeline: &Pipeline) -> Vec<Endpoint> {
    let is_whole = options.only.is_empty() && options.from.is_none() && options.replay.is_none();
    if !is_whole || pipeline.branch.is_some() || options.text.is_some() {
        return Vec::new();
    }
    // Most jobs have none, and are not parsed twice.
    if !text_of(path(options)).is_some_and(|text| text.contains("endpoint")) {
        return Vec::new();
    }
    load_options(options)
        .ok()
        .and_then(|load| lake_job_file::load_endpoints(path(options), &load).ok())
        .unwrap_or_default()
}

/// A pipe cannot be read a second time.
fn text_of(file: &Path) -> Option<String> {
    if file.is_file() { std::fs::read_to_string(file).ok() } else { None }
}

/// The tests of `options.job`, or everything that is wrong with it.
pub(super) fn tests(options: &Options) -> Result<Vec<Test>, Failed> {
    lake_job_file::load_tests(path(options), &load_options(options)?).map_err(failed)
}

fn path(options: &Options) -> &Path {
    options.job.as_deref().unwrap_or(Path::new("job.toml"))
}

/// The job whose tables are looked at, and not filled.
#[cfg(feature = "local")]
pub(super) fn of_tables(job: &Path, params: &[(String, String)]) -> Result<Pipeline, Failed> {
    let options = LoadOptions::new(chrono::Utc::now().date_naive(), working_directory()?);
    let default_warehouse = crate::options::default_warehouse();
    lake_job_file::load(job, &LoadOptions { params: params.to_vec(), default_warehouse, ..options }).map_err(failed)
}

/// What the paths of a command line are relative to.
pub(crate) fn working_directory() -> Result<PathBuf, Fault> {
    std::env::current_dir().map_err(|error| {
        Fault::new(ErrorClass::NotFound, "working-directory", format!("there is no working directory: {error}"))
    })
}

/// A path or URL that the user has typed, as a URL.
pub(crate) fn absolute(place: &str) -> Result<String, Fault> {
    let url = lake_job::resolve_location(place, &working_directory()?);
    let url = url.map_err(|message| Fault::new(ErrorClass::InvalidJob, "url", message))?;
    Ok(url.trim_end_matches('/').to_owned())
}

fn load_options(options: &Options) -> Result<LoadOptions, Fault> {
    let trigger = options.trigger.iter().map(|when| ("job.trigger".to_owned(), when.clone()));
    let publish = options.publish.iter().map(|when| ("job.publish".to_owned(), when.clone()));
    Ok(LoadOptions {
        params: options.params.clone(),
        samples_params: false,
        overrides: options.overrides.iter().cloned().chain(trigger).chain(publish).collect(),
        default_warehouse: options.default_warehouse.clone().filter(|place| !place.is_empty()),
        only: options.only.clone(),
        from: options.from.clone(),
        full_refresh: options.full_refresh,
        continues: options.continues,
        replay: options.replay.clone(),
        start_at: match options.start_at {
            None => Start::Last,
            Some(StartAt::Now) => Start::Now,
            Some(StartAt::Beginning) => Start::Beginning,
        },
        // The job's name is its identity for exactly-once; --name is what lists show, often one name for many jobs.
        name: None,
        today: chrono::Utc::now().date_naive(),
        working_directory: working_directory()?,
    })
}

fn failed(errors: Errors) -> Failed {
    let class = errors.class();
    let mut faults: Vec<Fault> =
        errors.list().iter().map(|error| Fault::new(class, error.code.name(), error.without_code())).collect();
    faults.extend(errors.remainder().map(|words| Fault::new(class, "omitted", words)));
    let first = if faults.is_empty() { Fault::from(errors) } else { faults.remove(0) };
    Failed::all(first, faults)
}
