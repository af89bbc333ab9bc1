//! `job.trigger`: when the steps run, and which of them cannot run again and again. Pure.

use std::collections::BTreeMap;

use lake_job::{Code, Pipeline, TableName, Trigger, WriteMode};

use super::Lowering;
use crate::document::{Node, Place};
use crate::{spec, units};

/// Rounds that begin sooner after each other cost more than they bring.
const SHORTEST_MS: u64 = 100;

/// The meaning of `job.trigger`. A replay moves what its quarantine has, once.
pub(crate) fn trigger(job: &spec::Job, root: &Node, lowering: &mut Lowering<'_>) -> Trigger {
    let Some(written) = job.trigger.as_deref() else { return Trigger::Once };
    let found = match written.trim() {
        "once" => Ok(Trigger::Once),
        "continuous" => Ok(Trigger::Continuous),
        every => match units::duration_ms(every) {
            Ok(millis) if millis >= SHORTEST_MS => Ok(Trigger::EveryMs(millis)),
            Ok(_) => Err(format!("expected at least {SHORTEST_MS}ms, or \"continuous\", found '{written}'")),
            Err(_) => Err(format!("expected \"once\", \"continuous\" or a duration such as 5s, found '{written}'")),
        },
    };
    match found {
        Ok(_) if lowering.options.replay.is_some() => Trigger::Once,
        Ok(trigger) => trigger,
        Err(message) => {
            lowering.error(&place(root), Code::InvalidValue, "job.trigger", message);
            Trigger::Once
        }
    }
}

/// Refuses what would put the same rows into a table in each round, or fill it anew. `modes` are the places of the tables'
/// modes.
pub(crate) fn check(pipeline: &Pipeline, modes: &BTreeMap<TableName, Place>, root: &Node, lowering: &mut Lowering<'_>) {
    if !pipeline.trigger.keeps_running() {
        return;
    }
    if lowering.options.full_refresh {
        let message = "--full-refresh would fill the tables anew in each round: run it with --trigger once, then start the \
                       job again without it";
        lowering.error(&place(root), Code::KeyCombination, "job.trigger", message);
        return;
    }
    if let Some(export) = pipeline.exports.first() {
        let why = match export.step.streams.reads.is_empty() {
            true => "would send all its rows again in each round",
            false => "cannot be a step",
        };
        let message = format!(
            "{} {why} of a job with a trigger: export in a job of its own, which runs once for each submission",
            export.step.name
        );
        lowering.error(&place(root), Code::NotSupported, "job.trigger", message);
    }
    for table in &pipeline.tables {
        if table.model.is_some() {
            let message = format!(
                "{} would be trained anew in each round of a job with a trigger: train it in a job of its own, which runs once \
                 for each submission",
                table.name
            );
            lowering.error(&place(root), Code::NotSupported, "job.trigger", message);
            continue;
        }
        if table.mode != WriteMode::Append || !table.streams.reads.is_empty() {
            continue;
        }
        let message = format!(
            "table {} would get all rows of its inputs again in each round of a job with a trigger: read only what is new, \
             with stream(…) or a source with incremental = true, or use mode \"overwrite\" or \"merge\"",
            table.name
        );
        let place = modes.get(&table.name).cloned().unwrap_or_else(|| place(root));
        lowering.error(&place, Code::KeyCombination, "table.mode", message);
    }
}

fn place(root: &Node) -> Place {
    root.get("job").map_or(&root.place, |job| job.place_of("trigger")).clone()
}
