//! A backfill from the page of a job: its last run once for each value of a parameter. Pure.

use chrono::NaiveDate;
use lake_job::backfill::{BackfillRun, ignored_parameters, parse_values, problems};
use lake_proto::{ErrorClass, Fault, v1};
use lake_record::{ApplicationRecord, ApplicationSummary};

use super::again::{parse, read_again, request};

/// The field of the form that names the parameter.
pub const BACKFILL_FIELD: &str = "backfill";
/// The field that has its values.
pub const VALUES_FIELD: &str = "values";
/// All of them are read and queued within one request.
const MAX_VALUES: usize = 366;

/// What is to be submitted for the `values` of `parameter`, in order. The other parameters stay as they were in the run.
///
/// # Errors
/// `invalid-job` for wrong or too many values, a job that is not filled value by value, and a run that cannot be repeated.
pub fn backfill(
    record: &ApplicationRecord,
    (parameter, values): (&str, &str),
    today: NaiveDate,
    mut submission_id: impl FnMut() -> String,
) -> Result<Vec<v1::SubmitRequest>, Fault> {
    let invalid = |message: String| Fault::new(ErrorClass::InvalidJob, "request", message);
    let values = parse_values(values, today).map_err(invalid)?;
    if values.len() > MAX_VALUES {
        return Err(invalid(format!("the form takes up to {MAX_VALUES} values: use lake submit --backfill for more")));
    }
    if record.written.as_ref().is_some_and(|written| written.full_refresh) {
        return Err(invalid(
            "the last run was a full refresh, which each value would repeat: use lake submit --backfill".to_owned(),
        ));
    }
    let mut runs = Vec::new();
    for value in values {
        let (summary, pipeline) = read_again(record, vec![(parameter.to_owned(), value.clone())], today)?;
        runs.push((ApplicationSummary { name: format!("{} {parameter}={value}", summary.name), ..summary }, pipeline));
    }
    let job = |at: usize| runs.get(at).map(|(_, pipeline)| pipeline);
    if let Some(problem) = job(0).and_then(|first| problems(first, job(1), parameter).into_iter().next()) {
        return Err(problem);
    }
    let mut requests = Vec::new();
    for (summary, mut pipeline) in runs {
        if let Some((program, written)) = pipeline.program.as_mut().zip(record.written.as_ref()) {
            let value = pipeline.params.get(parameter).cloned().unwrap_or_default();
            let on = |day| parse(written, vec![(parameter.to_owned(), value.clone())], day);
            let ignored = ignored_parameters(&value, &on(today)?, &on(NaiveDate::default())?);
            let (job, parameter) = (pipeline.name.clone(), parameter.to_owned());
            program.backfill = Some(BackfillRun { job, parameter, ignored, id: None });
        }
        requests.push(request(&summary, pipeline, record.written.as_ref(), submission_id())?);
    }
    Ok(requests)
}

#[cfg(test)]
mod tests {
    use lake_job::Pipeline;
    use lake_proto::written::Written;

    use super::*;

    const HEAD: &str = "[job]\nname = \"j\"\npublish = \"together\"\n[warehouse]\nroot = \"/lake\"\n[params]\n\
        day = { type = \"date\" }\nloaded = { type = \"date\", default = \"today\" }\nshop = { type = \"int\", default = 1 }\n";
    const PROGRAM: &str = "[program]\nmain = \"local:///main.py\"\n";

    fn submitted(body: &str, full_refresh: bool, field: (&str, &str)) -> Result<Vec<Pipeline>, Fault> {
        let today = NaiveDate::from_ymd_opt(2026, 3, 9).unwrap();
        let (file, directory, text) = ("job.toml".to_owned(), "/jobs".to_owned(), format!("{HEAD}{body}"));
        let written = Written { file, directory, text, full_refresh, ..Written::default() };
        let record = ApplicationRecord {
            summary: ApplicationSummary { ended_at_ms: 1, ..ApplicationSummary::default() },
            pipeline: Some(parse(&written, Vec::new(), today).unwrap()),
            written: Some(written),
            ..ApplicationRecord::default()
        };
        let requests = backfill(&record, field, today, String::new)?;
        Ok(requests.iter().map(|request| Pipeline::from_json(&request.pipeline).unwrap()).collect())
    }

    #[test]
    fn a_moving_default_is_ignored_only_beside_a_date() {
        let ignored = |field| -> Vec<Vec<String>> {
            let runs = submitted(PROGRAM, false, field).unwrap().into_iter();
            runs.map(|run| Vec::from_iter(run.program.unwrap().backfill.unwrap().ignored)).collect()
        };
        assert_eq!(ignored(("day", "2026-03-07..yesterday")), [["loaded"], ["loaded"]]);
        assert_eq!(ignored(("shop", "2")), [Vec::<String>::new()]);
    }

    #[test]
    fn what_would_double_or_lose_rows_is_refused() {
        let table = |mode: &str| format!("[[table]]\nname = \"a.b\"\nsql = \"SELECT ${{shop}} AS n\"\n{mode}");
        let merged = table("mode = \"merge\"\nkeys = [\"n\"]\nsequence_by = \"n\"\n");
        assert_eq!(submitted(&merged, false, ("shop", "1..2")).unwrap().len(), 2);
        for (body, full_refresh, values, words) in [
            (merged.as_str(), true, "1..2", "full refresh"),
            (&table("mode = \"append\"\n"), false, "1..2", "would be there twice"),
            (PROGRAM, false, "1..367", "up to 366"),
        ] {
            let fault = submitted(body, full_refresh, ("shop", values)).unwrap_err();
            assert!(fault.message.contains(words), "{fault}");
        }
    }
}
