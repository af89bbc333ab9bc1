//! Why a run failed, said once, and what to do next. Pure.

use lake_proto::{ErrorClass, Fault, remedy};
use lake_record::{ApplicationRecord, ApplicationSummary, StepState};

use crate::pages::html::{Html, cause, class_and_code, element, failure, is_on_request, link, text, under};
use crate::pages::sql_text;

/// Failed steps whose SQL is shown.
const MAX_STEPS: usize = 3;

/// The failure of the run with what to do next; nothing for a run without one.
pub(super) fn notice(record: &ApplicationRecord) -> Html {
    let summary = &record.summary;
    let Some(fault) = &summary.failure else { return Html::default() };
    let mut parts = Vec::new();
    if !summary.is_over() {
        parts.push(element("p", &[("class", "soft")], &[text("The last attempt ended with:")]));
    }
    if is_on_request(fault) {
        parts.push(element("p", &[("class", "notice calm")], &[text(&fault.message)]));
        return parts.into_iter().collect();
    }
    parts.push(failure(fault));
    let failed = record.steps.iter().filter(|step| step.state == StepState::Failed).take(MAX_STEPS);
    parts.extend(
        failed.filter_map(|step| sql_text::of_step(record, &step.table, step.failure.as_ref().or(Some(fault)))),
    );
    if summary.is_over() {
        let label = element("strong", &[], &[text("What to do: ")]);
        parts.push(element("p", &[("class", "next")], &[label, text(advice(fault))]));
    }
    element("div", &[("id", "failure")], &parts)
}

/// Why a step or a driver ended. Where the run failed for the same reason, this is a link to [`notice`].
pub(super) fn cause_within(summary: &ApplicationSummary, fault: &Fault) -> Html {
    // The message of a run may name the step before that of the step.
    let is_same = |whole: &Fault| {
        whole.class == fault.class && whole.code == fault.code && whole.message.contains(&fault.message)
    };
    if is_on_request(fault) || !summary.failure.as_ref().is_some_and(is_same) {
        return cause(fault);
    }
    under("small", link("#failure", class_and_code(fault)))
}

/// What the command line says for the code, as a sentence. For a class it would name flags, so pages have their own words.
fn advice(fault: &Fault) -> String {
    let Some(words) = remedy::by_code(fault) else { return next_step(fault.class).to_owned() };
    let mut letters = words.chars();
    let first: String = letters.next().into_iter().flat_map(char::to_uppercase).collect();
    format!("{first}{}.", letters.as_str())
}

const fn next_step(class: ErrorClass) -> &'static str {
    match class {
        ErrorClass::InvalidJob => "Correct what the message names and submit the job. Without a change it fails again.",
        ErrorClass::NotFound => "Check the name or the path in the message, then submit the job again.",
        ErrorClass::Conflict => "Another writer was faster. Run the job again.",
        ErrorClass::Resource => "Free or add memory, disk or cores, then run the job again.",
        ErrorClass::Unavailable => "Check that the service in the message can be reached, then run the job again.",
        ErrorClass::Cancelled => "Nothing: it was ended on request.",
        ErrorClass::DataQuality => {
            "Correct the data and run the job again, or change the rule in job.toml and submit it."
        }
        ErrorClass::Denied => "Check the credentials and the rights of their user, then run the job again.",
        ErrorClass::Internal => "This is a bug in Lake. Report it with the log of the driver, which is under Details.",
    }
}
