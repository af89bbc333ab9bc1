//! `--only` and `--from`: which steps of a job a run executes. Pure.

use std::collections::BTreeSet;

use lake_job::{Code, Pipeline, Read, TableName, keep_steps};

use crate::LoadOptions;
use crate::document::Place;
use crate::errors::Report;

/// The pipeline with the selected tables only. What they read of the others is read as it stands in the warehouse.
pub(crate) fn select(pipeline: Pipeline, options: &LoadOptions, report: &mut Report) -> Option<Pipeline> {
    if options.only.is_empty() && options.from.is_none() {
        return Some(pipeline);
    }
    let before = report.count();
    if let (false, Some(from)) = (options.only.is_empty(), &options.from) {
        let message = "--only and --from exclude each other";
        report.push(Place::flag(format!("--from {from}")).error(Code::Selection, "", message));
        return None;
    }
    let mut selected: BTreeSet<TableName> = BTreeSet::new();
    for written in &options.only {
        selected.extend(find(&pipeline, "--only", written, report));
    }
    if let Some(written) = &options.from {
        selected.extend(find(&pipeline, "--from", written, report));
        // Tables come after those they read, so that one pass finds everything downstream.
        for table in pipeline.steps() {
            if table.reads.iter().any(|read| matches!(read, Read::Table(name) if selected.contains(name))) {
                selected.insert(table.name.clone());
            }
        }
    }
    (report.count() == before).then(|| keep_steps(pipeline, &selected))
}

/// The step of the job that an option names.
pub(crate) fn find(pipeline: &Pipeline, option: &str, written: &str, report: &mut Report) -> Option<TableName> {
    let names = || pipeline.steps().map(|table| &table.name);
    let found = names().find(|name| name.to_string().eq_ignore_ascii_case(written.trim())).cloned();
    if found.is_none() {
        let known: Vec<String> = names().map(ToString::to_string).collect();
        let place = Place::flag(format!("{option} {written}"));
        let error = place.error(Code::Selection, "", format!("the job has no table '{written}'"));
        report.suggest(error, written, &known);
    }
    found
}
