//! Running an ended application once more: as it was, or with other parameters. Pure.

use lake_proto::visible::is_obeyed;
use lake_record::{ApplicationRecord, ApplicationSummary, StepRecord, StepState};

use super::{TOKEN_FIELD, is_settled, shown_name};
use crate::api::submission::{BACKFILL_FIELD, PARAM_FIELD, VALUES_FIELD};
use crate::pages::html::{Html, element, link, text, void};
use crate::pages::link as to;

/// Nothing for a run that goes on, was that of a client, or whose job was not kept. `token` is what the form must carry.
pub(crate) fn form(record: &ApplicationRecord, token: Option<&str>) -> Html {
    let summary = &record.summary;
    let Some(token) = token.filter(|_| can_run(summary) && record.pipeline.is_some()) else { return Html::default() };
    let button = |steps: &str, label: &str| element("button", &[("name", "steps"), ("value", steps)], &[text(label)]);
    let mut parts = vec![void("input", &[("type", "hidden"), ("name", TOKEN_FIELD), ("value", token)])];
    let has_failed = record.steps.iter().any(|step| step.state == StepState::Failed);
    // A fenced step has committed nothing.
    let is_done = |step: &StepRecord| is_settled(step) && step.state != StepState::Fenced;
    let has_staged = record.steps.iter().any(|step| step.state == StepState::Staged);
    if !summary.is_program() && (has_staged || record.steps.iter().any(is_done)) && !record.steps.iter().all(is_done) {
        parts.push(button("left", if has_failed { "Run again from the failed step" } else { "Run what is left" }));
    }
    parts.push(button("all", "Run again"));
    if command(record).is_some() {
        parts.push(link(&format!("{}#again", to::application(&summary.app_id)), "With other parameters"));
    }
    let question =
        format!("Run {} again, with the same job.toml and parameters? {}", shown_name(summary), caution(summary));
    let action = to::again(&summary.app_id);
    element("form", &[("method", "post"), ("action", &action), ("class", "again"), ("data-confirm", &question)], &parts)
}

fn caution(summary: &ApplicationSummary) -> &'static str {
    match summary.is_program() {
        true => "It has the code of this run, and its appends add their rows once more.",
        false => "Steps with mode append add their rows once more.",
    }
}

fn can_run(summary: &ApplicationSummary) -> bool {
    summary.is_over() && !summary.is_session() && !summary.lacks_job_file() && summary.deploy_mode != "client"
}

/// A field for each parameter; `None` where the masters cannot fill in others.
pub(super) fn params_form(record: &ApplicationRecord, token: Option<&str>) -> Option<Html> {
    let summary = &record.summary;
    let token = token.filter(|_| can_run(summary) && record.written.is_some())?;
    let params = &record.pipeline.as_ref()?.params;
    // A field would not send such a value back as it is.
    if params.is_empty() || params.values().any(|value| value.chars().any(is_obeyed)) {
        return None;
    }
    let mut parts = vec![void("input", &[("type", "hidden"), ("name", TOKEN_FIELD), ("value", token)])];
    for (name, value) in params {
        let key = format!("{PARAM_FIELD}{name}");
        let field = void("input", &[("type", "text"), ("name", key.as_str()), ("value", value.as_str())]);
        parts.push(element("label", &[], &[text(name), field]));
    }
    parts.push(element("button", &[], &[text("Run with these parameters")]));
    let question = format!("Run {} with these parameters? {}", shown_name(summary), caution(summary));
    let action = to::again(&summary.app_id);
    let attributes =
        [("method", "post"), ("action", action.as_str()), ("class", "params"), ("data-confirm", question.as_str())];
    Some(element("form", &attributes, &parts))
}

/// A parameter and its values; `None` where the masters cannot fill in others.
pub(crate) fn backfill_form(record: &ApplicationRecord, token: &str) -> Option<Html> {
    let summary = &record.summary;
    let pipeline = record.pipeline.as_ref().filter(|_| can_run(summary) && record.written.is_some())?;
    let mut names: Vec<&String> = pipeline.params.keys().collect();
    names.sort_by_key(|name| !summary.dates.contains_key(*name));
    let options: Vec<Html> = names.iter().map(|name| element("option", &[], &[text(*name)])).collect();
    let values = [("type", "text"), ("name", VALUES_FIELD), ("placeholder", "2026-01-01..yesterday"), ("required", "")];
    let parts = [
        void("input", &[("type", "hidden"), ("name", TOKEN_FIELD), ("value", token)]),
        element("label", &[], &[text("Parameter"), element("select", &[("name", BACKFILL_FIELD)], &options)]),
        element("label", &[], &[text("Values"), void("input", &values)]),
        element("button", &[], &[text("Backfill")]),
    ];
    let question = format!(
        "Run {} once for each value? The runs have the job.toml, code and other parameters of its last run.",
        summary.job_name
    );
    let action = to::again(&summary.app_id);
    let attributes =
        [("method", "post"), ("action", action.as_str()), ("class", "params"), ("data-confirm", question.as_str())];
    Some(element("form", &attributes, &parts))
}

/// The command that submits the job with other parameters, for a shell; `None` for a job without parameters.
pub(super) fn command(record: &ApplicationRecord) -> Option<String> {
    let pipeline = record.pipeline.as_ref().filter(|pipeline| !pipeline.params.is_empty())?;
    let file = pipeline.steps().next().map_or("job.toml", |step| step.origin.file.as_str());
    let mut command = format!("lake submit {}", quoted(file));
    for (name, value) in &pipeline.params {
        command.push_str(&format!(" --param {}", quoted(&format!("{name}={value}"))));
    }
    Some(command)
}

/// A word as shells read it, whatever is in it.
pub(crate) fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', "'\\''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_parameter_becomes_a_command_of_its_own() {
        assert_eq!(quoted("day=1'; rm x"), "'day=1'\\''; rm x'");
    }
}
