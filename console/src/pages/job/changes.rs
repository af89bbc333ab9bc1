//! What has changed in job.toml from one run to another. Pure.

use lake_job::Pipeline;
use lake_record::{ApplicationRecord, ApplicationSummary};

use super::{Job, SHOWN};
use crate::findings::{Line, lines};
use crate::pages::html::{Html, element, empty, section, span, text};
use crate::pages::job_text;
use crate::pages::link as to;

pub(super) fn section_of(before: &ApplicationRecord, after: &ApplicationRecord) -> Html {
    let remark = format!("from {} to {}", before.summary.app_id, after.summary.app_id);
    let body = match (&before.pipeline, &after.pipeline) {
        (Some(before), Some(after)) => changes(&comparable(before), &comparable(after)),
        (None, _) | (_, None) => empty("job.toml of one of these runs was not kept."),
    };
    section("changes", "Changes in job.toml", remark, &[body])
}

fn changes(before: &str, after: &str) -> Html {
    let found = lines(before, after);
    if found.is_empty() {
        return empty("Both runs had the same job.toml and parameters.");
    }
    let mut code = Html::default();
    for line in found {
        code.push(&match line {
            Line::Same(line) => text(format!("  {line}\n")),
            Line::Removed(line) => element("del", &[], &[text(format!("- {line}\n"))]),
            Line::Added(line) => element("ins", &[], &[text(format!("+ {line}\n"))]),
            Line::LeftOut(number) => span("soft", format!("  … {number} equal\n")),
        });
    }
    element("pre", &[("class", "code"), ("tabindex", "0"), ("aria-label", "Changes")], &[code])
}

/// Without the places in the file, which change with every line above them.
fn comparable(pipeline: &Pipeline) -> String {
    let mut compared = String::new();
    for line in job_text::render(pipeline).lines() {
        let kept = if line.starts_with("[[") { line.split(" # ").next().unwrap_or(line) } else { line };
        compared.push_str(kept);
        compared.push('\n');
    }
    compared
}

/// Asks for the changes between two runs; without a choice, between the last one and that before it.
pub(super) fn form(shown: &Job<'_>) -> Html {
    let runs: Vec<&ApplicationSummary> = shown.runs.iter().take(SHOWN).map(|(run, _)| run.as_ref()).collect();
    let [Some(last), Some(previous)] = [runs.first().copied(), runs.get(1).copied()] else { return Html::default() };
    let chosen = shown.compared.map(|[before, after]| [&before.summary, &after.summary]);
    let [before, after] = chosen.unwrap_or([previous, last]);
    let parts = [
        choice("before", "Earlier run", &runs, before),
        choice("after", "Later run", &runs, after),
        element("button", &[], &[text("Compare")]),
    ];
    let action = format!("{}#changes", to::job(shown.name));
    let form = element("form", &[("method", "get"), ("action", &action), ("class", "search")], &parts);
    section("compare", "Compare job.toml", "of two runs", &[form])
}

fn choice(name: &'static str, label: &str, runs: &[&ApplicationSummary], chosen: &ApplicationSummary) -> Html {
    let mut options = Html::default();
    for run in runs {
        let mut attributes = vec![("value", run.app_id.as_str())];
        if run.app_id == chosen.app_id {
            attributes.push(("selected", ""));
        }
        let words = format!("{} · {}", run.app_id, run.state.name().to_lowercase());
        options.push(&element("option", &attributes, &[text(words)]));
    }
    let select = element("select", &[("name", name), ("aria-label", label)], &[options]);
    element("label", &[], &[text(format!("{label} ")), select])
}
