//! The job as it was submitted. Pure.

use lake_record::ApplicationRecord;

use super::again;
use crate::pages::html::{Html, element, empty, section, text};
use crate::pages::job_text;

pub(super) fn job(record: &ApplicationRecord, token: Option<&str>) -> Html {
    let body = match &record.pipeline {
        Some(pipeline) => {
            let summary = element("summary", &[], &[text("Show the resolved job.toml")]);
            let code = element("pre", &[("class", "code"), ("tabindex", "0")], &[text(job_text::render(pipeline))]);
            element("details", &[("id", "job-text")], &[summary, code])
        }
        None => empty("job.toml of this run was not kept."),
    };
    let command = again::command(record).map(|command| {
        let words = text("To run it with other parameters, change their values in this command:");
        let code = element("pre", &[("class", "code"), ("tabindex", "0")], &[text(command)]);
        element("div", &[("id", "again")], &[element("p", &[("class", "more")], &[words]), code])
    });
    let form = again::params_form(record, token).map(|form| element("div", &[("id", "again")], &[form]));
    section("job", "Job", "parameters filled in, secrets hidden", &[body, form.or(command).unwrap_or_default()])
}
