//! A run once more, from what is on record of it: the same job with the same parameters, or with others. Pure.

use std::collections::BTreeSet;
use std::path::Path;

use chrono::NaiveDate;
use lake_job::{Pipeline, TableName, keep_steps};
use lake_job_file::LoadOptions;
use lake_proto::written::{Written, attach};
use lake_proto::{ErrorClass, Fault, StepState, v1};
use lake_record::{ApplicationRecord, ApplicationSummary};

/// What stands before the name of a parameter in the name of its field.
pub(crate) const PARAM_FIELD: &str = "param.";

/// Which steps run again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Steps {
    /// All of the run.
    All,
    /// Those that it has not done: the failed one, and what comes after it.
    Left,
}

impl Steps {
    /// As forms name them.
    pub fn named(name: &str) -> Option<Self> {
        match name {
            "all" => Some(Self::All),
            "left" => Some(Self::Left),
            _ => None,
        }
    }
}

/// What is to be submitted so that the run is repeated.
///
/// # Errors
/// `invalid-job` when the run cannot be repeated: it goes on, belonged to a client, left nothing to do, or its job was not kept.
pub fn again(record: &ApplicationRecord, steps: Steps, submission_id: String) -> Result<v1::SubmitRequest, Fault> {
    let summary = &record.summary;
    // A program runs as a whole.
    let steps = if summary.is_program() { Steps::All } else { steps };
    let continues = matches!(steps, Steps::Left) && record.steps.iter().any(|step| step.state == StepState::Staged);
    let mut pipeline = repeatable(record)?.clone();
    // A backfill would skip what its user asks for here. Values that run at once have names of their own.
    let job = pipeline.program.as_mut().and_then(|program| program.backfill.take()).map(|backfill| backfill.job);
    let renamed = job.filter(|job| *job != pipeline.name).map(|job| {
        pipeline.name = job;
        ApplicationSummary { job_name: pipeline.name_at_masters(), ..summary.clone() }
    });
    let summary = renamed.as_ref().unwrap_or(summary);
    pipeline.continues = continues && !pipeline.trigger.keeps_running();
    match steps {
        Steps::All => request(summary, pipeline, record.written.as_ref(), submission_id),
        Steps::Left if continues => request(summary, pipeline, record.written.as_ref(), submission_id),
        Steps::Left => {
            let left = left(record, &pipeline);
            if left.is_empty() {
                return Err(refused(summary, "it has done all of its steps; run all of them"));
            }
            // The text of the job stands for all steps.
            request(summary, keep_steps(pipeline, &left), None, submission_id)
        }
    }
}

/// The parameters in the body of a form, with their values.
pub fn params_of_form(body: &[u8]) -> Vec<(String, String)> {
    let fields = url::form_urlencoded::parse(body);
    fields.filter_map(|(name, value)| Some((name.strip_prefix(PARAM_FIELD)?.to_owned(), value.into_owned()))).collect()
}

/// What is to be submitted so that the job of the run is run with these parameters. The others stay as they were.
///
/// # Errors
/// As [`again`]; `invalid-job` when the text of the job was not kept, and for all that `--param` would be refused for.
pub fn with_params(
    record: &ApplicationRecord,
    params: Vec<(String, String)>,
    today: NaiveDate,
    submission_id: String,
) -> Result<v1::SubmitRequest, Fault> {
    let (summary, pipeline) = read_again(record, params, today)?;
    request(&summary, pipeline, record.written.as_ref(), submission_id)
}

/// The job of the run with other parameters, and the summary of the run with that job's names.
pub(super) fn read_again(
    record: &ApplicationRecord,
    params: Vec<(String, String)>,
    today: NaiveDate,
) -> Result<(ApplicationSummary, Pipeline), Fault> {
    let summary = &record.summary;
    let before = repeatable(record)?;
    let Some(written) = &record.written else {
        return Err(refused(summary, "the text of its job.toml was not kept; submit the file with --param"));
    };
    if before.branch.is_some() {
        return Err(refused(summary, "it ran on a branch; submit the file with --branch and --param"));
    }
    let mut pipeline = parse(written, before.params.clone().into_iter().chain(params).collect(), today)?;
    if let (Some(program), Some(earlier)) = (&mut pipeline.program, &before.program) {
        if (&program.main, &program.files, &program.py_files) != (&earlier.main, &earlier.files, &earlier.py_files) {
            return Err(refused(summary, "the run did not have these files; submit the job with --param"));
        }
        program.code.clone_from(&earlier.code);
    }
    // A parameter may be a part of the job's name.
    let job_name = if pipeline.name == before.name { summary.job_name.clone() } else { pipeline.name.clone() };
    let is_of_value = |(name, value)| summary.name.ends_with(&format!(" {name}={value}"));
    let has_own_name = summary.name != summary.job_name && !before.params.iter().any(is_of_value);
    let name = if has_own_name { summary.name.clone() } else { job_name.clone() };
    Ok((ApplicationSummary { name, job_name, ..summary.clone() }, pipeline))
}

/// Reads a job as it was written. A parameter without a default or a value gets any.
pub(super) fn parse(written: &Written, params: Vec<(String, String)>, today: NaiveDate) -> Result<Pipeline, Fault> {
    let options = LoadOptions {
        params,
        samples_params: true,
        overrides: written.overrides.clone(),
        default_warehouse: written.default_warehouse.clone(),
        only: written.only.clone(),
        from: written.from.clone(),
        full_refresh: written.full_refresh,
        ..LoadOptions::new(today, written.directory.as_str())
    };
    let kept = |file: &Path| -> Result<String, String> {
        let text = written.files.get(&file.display().to_string()).cloned();
        text.ok_or_else(|| "the run did not use this file; submit the job with --param".to_owned())
    };
    Ok(lake_job_file::parse(&written.file, &written.text, &options, &kept)?)
}

/// The pipeline of a run that can be repeated.
fn repeatable(record: &ApplicationRecord) -> Result<&Pipeline, Fault> {
    let summary = &record.summary;
    if !summary.is_over() {
        return Err(refused(summary, "it has not ended"));
    }
    if summary.is_session() || summary.deploy_mode == "client" {
        return Err(refused(summary, "its driver was a process of its client; submit it there"));
    }
    if summary.lacks_job_file() {
        return Err(refused(summary, "the masters keep only the programs that a job.toml names; submit the file"));
    }
    record.pipeline.as_ref().ok_or_else(|| refused(summary, "its job.toml was not kept; submit the file"))
}

fn refused(summary: &ApplicationSummary, why: &str) -> Fault {
    Fault::new(ErrorClass::InvalidJob, "request", format!("{} cannot run again from here: {why}", summary.app_id))
}

/// The submission of a pipeline with the options of an earlier run.
pub(super) fn request(
    summary: &ApplicationSummary,
    mut pipeline: Pipeline,
    written: Option<&Written>,
    submission_id: String,
) -> Result<v1::SubmitRequest, Fault> {
    // The scheduler that started the run does not know of this one.
    pipeline.parent_run = None;
    let json = attach(&pipeline.to_json()?, written);
    let options = v1::SubmitOptions {
        name: summary.name.clone(),
        job_name: summary.job_name.clone(),
        total_executor_cores: summary.total_executor_cores,
        driver_memory_bytes: summary.driver_memory_bytes,
        supervise: summary.max_attempts > 1,
        max_attempts: summary.max_attempts,
        deploy_mode: "cluster".to_owned(),
        kind: String::new(),
    };
    Ok(v1::SubmitRequest {
        submission_id,
        pipeline: json.into(),
        options: Some(options),
        ..v1::SubmitRequest::default()
    })
}

/// The steps that a run has not done.
fn left(record: &ApplicationRecord, pipeline: &Pipeline) -> BTreeSet<TableName> {
    let is_done = |name: &TableName| {
        let step = record.step(&name.to_string());
        step.is_some_and(|step| matches!(step.state, StepState::Committed | StepState::Skipped | StepState::Unchanged))
    };
    pipeline.steps().map(|step| &step.name).filter(|name| !is_done(name)).cloned().collect()
}

#[cfg(test)]
mod tests {
    use lake_job::Read;
    use lake_job_file::parse;
    use lake_record::{ApplicationState, StepRecord, written_in};

    use super::*;

    const JOB: &str = "[job]\nname = \"shop\"\n[warehouse]\nroot = \"/data\"\n\
         [[table]]\nname = \"a.one\"\nsql = \"SELECT 1 AS n\"\nmode = \"append\"\n\
         [[table]]\nname = \"a.two\"\nfrom = \"a.one\"\nmode = \"append\"\n\
         [[table]]\nname = \"a.three\"\nfrom = \"a.two\"\nmode = \"append\"\n";

    fn record(states: [StepState; 3]) -> ApplicationRecord {
        let today = chrono::NaiveDate::from_ymd_opt(2026, 1, 2).unwrap();
        let pipeline = parse("job.toml", JOB, &LoadOptions::new(today, "/jobs"), &|_| Err(String::new())).unwrap();
        let summary = ApplicationSummary {
            app_id: "app-1".to_owned(),
            job_name: "shop".to_owned(),
            state: ApplicationState::Failed,
            deploy_mode: "cluster".to_owned(),
            ended_at_ms: 9,
            max_attempts: 3,
            ..ApplicationSummary::default()
        };
        let step =
            |(table, state): (&str, StepState)| StepRecord { table: table.to_owned(), state, ..StepRecord::default() };
        let steps = ["a.one", "a.two", "a.three"].into_iter().zip(states).map(step).collect();
        ApplicationRecord { summary, steps, pipeline: Some(pipeline), ..ApplicationRecord::default() }
    }

    fn submitted(record: &ApplicationRecord, steps: Steps) -> Pipeline {
        let request = again(record, steps, "s-2".to_owned()).unwrap();
        let options = request.options.unwrap();
        assert_eq!((options.job_name.as_str(), options.supervise), ("shop", true));
        serde_json::from_slice(&request.pipeline).unwrap()
    }

    #[test]
    fn what_a_failed_run_has_committed_is_read_and_not_written_again() {
        let failed = record([StepState::Committed, StepState::Failed, StepState::NotRun]);
        assert_eq!(submitted(&failed, Steps::All).tables.len(), 3);
        let left = submitted(&failed, Steps::Left);
        let names: Vec<String> = left.tables.iter().map(|table| table.name.to_string()).collect();
        assert_eq!(names, ["a.two", "a.three"]);
        assert!(matches!(left.tables[0].reads[..], [Read::External(_)]), "{:?}", left.tables[0].reads);
    }

    #[test]
    fn what_cannot_run_again_says_why() {
        let done = record([StepState::Committed, StepState::Unchanged, StepState::Skipped]);
        let changed = |change: fn(&mut ApplicationRecord)| {
            let mut record = done.clone();
            change(&mut record);
            record
        };
        for (record, steps, expected) in [
            (done.clone(), Steps::Left, "all of its steps"),
            (changed(|record| record.summary.deploy_mode = "client".to_owned()), Steps::All, "its client"),
            (changed(|record| record.pipeline = None), Steps::All, "was not kept"),
            (changed(|record| record.summary.ended_at_ms = 0), Steps::All, "has not ended"),
        ] {
            let fault = again(&record, steps, "s-2".to_owned()).unwrap_err();
            assert!(fault.message.contains(expected), "{fault}");
        }
    }

    #[test]
    fn a_job_is_read_again_with_the_parameters_of_a_form() {
        let text = "[job]\nname = \"shop\"\n[warehouse]\nroot = \"tables\"\n\
            [params]\nn = { type = \"int\" }\nword = { type = \"string\" }\n\
            [[table]]\nname = \"a.one\"\nsql_file = \"one.sql\"\nmode = \"append\"\n";
        let sql = "SELECT ${n} AS n, '${word}' AS word";
        let today = NaiveDate::from_ymd_opt(2026, 1, 2).unwrap();
        let read = |n: &str| {
            let params = vec![("n".to_owned(), n.to_owned()), ("word".to_owned(), "old".to_owned())];
            let options = LoadOptions { params, ..LoadOptions::new(today, "/jobs") };
            parse("job.toml", text, &options, &|_| Ok(sql.to_owned())).unwrap()
        };
        let mut run = record([StepState::Committed, StepState::Committed, StepState::Committed]);
        run.pipeline = Some(read("1"));
        let sent = |run: &ApplicationRecord, form: &str| {
            with_params(run, params_of_form(form.as_bytes()), today, "s-2".to_owned())
        };
        assert!(sent(&run, "param.n=2").unwrap_err().message.contains("was not kept"));
        run.written = Some(Written {
            file: "job.toml".to_owned(),
            directory: "/jobs".to_owned(),
            text: text.to_owned(),
            files: [("/jobs/one.sql".to_owned(), sql.to_owned())].into(),
            ..Written::default()
        });
        let submission = sent(&run, "csrf=t&param.n=2").unwrap();
        assert_eq!(Pipeline::from_json(&submission.pipeline).unwrap(), read("2"));
        assert_eq!(written_in(std::str::from_utf8(&submission.pipeline).unwrap()), run.written);
        for (form, expected) in [("param.n=1%3B", "found '1;'"), ("param.other=1", "no parameter 'other'")] {
            let fault = sent(&run, form).unwrap_err();
            assert!(fault.message.contains(expected), "{fault}");
        }
    }
}
