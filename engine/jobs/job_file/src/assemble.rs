//! The pipeline of a checked tree: its parts, each with its meaning (`lower`), in the order in which tables read each other
//! (`graph`), without what this run leaves out (`select`). Pure.

use std::collections::BTreeMap;

use lake_job::{Code, Export, Maintain, Pipeline, Publish, Table, TableName, Trigger, language, location_under, names};

use crate::decode::decode;
use crate::document::{Node, Place};
use crate::errors::Error;
use crate::lower::{
    Lowering, alert, endpoint, exports, has_pattern, histories, models, profiles, program, properties, schedule,
    sources, storage, streams, tables, trigger,
};
use crate::{LoadOptions, graph, replay, select, spec, units};

/// Of a job without steps.
pub(crate) const NO_TABLE: &str = "the job fills no table: expected at least one [[table]]";

/// The pipeline of a checked tree; `None`, or errors in the report, when it has none.
pub(crate) fn pipeline(root: &Node, lowering: &mut Lowering<'_>) -> Option<Pipeline> {
    let file: spec::File = match decode(root) {
        Ok(file) => file,
        Err(failure) => {
            lowering.error(&root.place, Code::InvalidValue, "", failure.to_string());
            return None;
        }
    };
    let default_version = if file.program.is_some() { Pipeline::NEWEST_VERSION } else { Pipeline::FIRST_VERSION };
    let version = file.job.version.unwrap_or(default_version);
    lowering.language = language(version);
    let name = job_name(&file.job, root, lowering);
    let time_zone = time_zone(&file.job, root, lowering);
    let ansi = ansi(&file.job, root, lowering);
    let timeout_ms = limit(file.job.timeout.as_deref(), "timeout", root, lowering);
    let task_timeout_ms = limit(file.job.task_timeout.as_deref(), "task_timeout", root, lowering);
    let trigger = trigger::trigger(&file.job, root, lowering);
    let schedule = schedule::schedule(&file, root, trigger, lowering);
    let warehouse = root.get("warehouse")?;
    let root_place = warehouse.place_of("root");
    let warehouse_root = lowering.location(&file.warehouse.root, root_place, "warehouse.root");
    let warehouse_root = warehouse_root.map(|url| url.trim_end_matches('/').to_owned());
    if warehouse_root.as_deref().is_some_and(has_pattern) {
        lowering.error(root_place, Code::InvalidUrl, "warehouse.root", "expected a folder, found a pattern");
    }

    let program = program::program(&file, root, lowering);
    let alert = alert::alert(&file.alert, root.get("alert"), lowering);
    let storage = storage::profiles(&file.storage, root.get("storage"), lowering);
    let connections = profiles::connections(&file.connection, root.get("connection"), lowering);
    let source_nodes = root.get("source").map_or(&[][..], Node::items);
    let sources: Vec<_> = file.source.iter().zip(source_nodes).map(|(s, n)| sources::source(s, n, lowering)).collect();
    let followed = sources.iter().flatten().filter(|draft| draft.source.input.has_changes());
    lowering.declared.followed = followed.map(|draft| draft.source.name.clone()).collect();
    let table_nodes = root.get("table").map_or(&[][..], Node::items);
    let export_nodes = root.get("export").map_or(&[][..], Node::items);
    let model_nodes = root.get("model").map_or(&[][..], Node::items);
    // Endpoints alone are for gateways. They are no job to run, which `parse` says.
    let has_parts = root.get("endpoint").is_some()
        || file.program.is_some()
        || [table_nodes, export_nodes, model_nodes].iter().any(|nodes| !nodes.is_empty());
    if !has_parts && lowering.declared.tables.is_empty() && lowering.report.count() == 0 {
        lowering.error(&root.place, Code::MissingKey, "table", NO_TABLE);
    }
    let (mut drafts, mut modes) = (Vec::new(), BTreeMap::new());
    for (table, node) in file.table.iter().zip(table_nodes) {
        let draft = tables::draft(table, node, warehouse_root.as_deref(), lowering);
        modes.extend(draft.iter().map(|draft| (draft.name().clone(), node.place_of("mode").clone())));
        drafts.extend(draft);
    }
    for (model, node) in file.model.iter().zip(model_nodes) {
        drafts.extend(models::draft(model, node, warehouse_root.as_deref(), lowering));
    }
    let mut sources: Vec<sources::Draft> = sources.into_iter().flatten().collect();
    sources::locate(&mut sources, &drafts, warehouse_root.as_deref().unwrap_or_default());
    for (table, node) in file.table.iter().zip(table_nodes) {
        properties::stats_columns(table, node, &sources, lowering);
    }
    let mut refusals = refusals(&drafts, lowering.options);
    let (table_count, mut targets) = (drafts.len(), Vec::new());
    for (export, node) in file.export.iter().zip(export_nodes) {
        let Some((draft, target)) = exports::draft(export, node, lowering) else { continue };
        drafts.push(draft);
        targets.push(target);
    }
    let mut tables = graph::resolve(drafts, &sources, lowering);
    let steps = tables.split_off(table_count.min(tables.len()));
    let exports = steps.into_iter().zip(targets).map(|(step, target)| Export { step, target }).collect();
    streams::name_followers(&mut sources, &tables);
    lowering.endpoints = endpoint::endpoints(root, ansi, lowering);
    histories::check(&tables, &sources, &modes, &mut refusals, lowering);
    if lowering.report.count() > 0 {
        return None;
    }
    let warehouse_root = warehouse_root?;
    let pipeline = Pipeline {
        name,
        version,
        time_zone,
        ansi,
        trigger,
        publish: file.job.publish.unwrap_or_default(),
        schedule,
        max_attempts: file.job.max_attempts.unwrap_or(match trigger.keeps_running() {
            true => Trigger::MAX_ATTEMPTS,
            false => lake_proto::DEFAULT_MAX_ATTEMPTS,
        }),
        timeout_ms,
        task_timeout_ms,
        speculation: file.job.speculation,
        join_filters: file.job.join_filters.unwrap_or(true),
        engine: file.job.engine.set(),
        maintain: Maintain {
            compact: file.maintain.compact.unwrap_or(Maintain::of_version(version).compact),
            vacuum: file.maintain.vacuum.unwrap_or(false),
        },
        alert,
        params: std::mem::take(&mut lowering.params).into_values(),
        external_locations: quarantines(&tables, &warehouse_root),
        warehouse_root,
        storage,
        connections,
        sources: sources.into_iter().map(|draft| draft.source).collect(),
        tables,
        exports,
        program,
        parent_run: None,
        runs_unchanged: lowering.options.full_refresh,
        continues: lowering.options.continues,
        branch: None,
        timestamp_us: None,
    };
    let (options, report) = (lowering.options, &mut lowering.report);
    let pipeline = match &options.replay {
        Some(table) => replay::replay(pipeline, table, options, report)?,
        None => select::select(pipeline, options, report)?,
    };
    // A table that this run leaves out is not refreshed either.
    for table in &pipeline.tables {
        if let Some(refusal) = refusals.remove(&table.name) {
            lowering.report.push(refusal);
        }
    }
    trigger::check(&pipeline, &modes, root, lowering);
    if pipeline.continues && (pipeline.publish != Publish::Together || pipeline.trigger.keeps_running()) {
        let message = "--continue goes on with what a failed run has staged, which takes publish = \"together\" and no trigger; \
                       for other jobs, --from runs a table and all that depends on it";
        lowering.error(&Place::flag("--continue"), Code::KeyCombination, "job.publish", message);
    }
    Some(pipeline)
}

/// Why `--full-refresh` must not touch some tables; none without this option.
fn refusals(drafts: &[tables::Draft], options: &LoadOptions) -> BTreeMap<TableName, Error> {
    if !options.full_refresh {
        return BTreeMap::new();
    }
    drafts.iter().filter_map(|draft| Some((draft.name().clone(), draft.refusal.clone()?))).collect()
}

/// The places of quarantines that a query would not find by their names.
fn quarantines(tables: &[Table], warehouse_root: &str) -> BTreeMap<String, String> {
    let quarantines = tables.iter().filter_map(|table| table.quarantine.as_ref());
    let elsewhere = quarantines.filter(|found| found.location != location_under(warehouse_root, &found.name));
    elsewhere.map(|found| (found.name.to_string(), found.location.clone())).collect()
}

fn job_name(job: &spec::Job, root: &Node, lowering: &mut Lowering<'_>) -> String {
    let (name, place) = match &lowering.options.name {
        Some(name) => (name.clone(), Place::flag("--name")),
        None => (job.name.clone(), root.get("job").map_or(&root.place, |job| job.place_of("name")).clone()),
    };
    if !names::is_job_name(&name) {
        let message = format!(
            "'{name}' is not a job name: expected letters, digits, '_', '-' or '.', at most 128, not beginning with '.' \
             or '-'"
        );
        lowering.error(&place, Code::InvalidName, "job.name", message);
    }
    name
}

/// `job.time_zone`: a part of what times mean in Spark's SQL.
fn time_zone(job: &spec::Job, root: &Node, lowering: &mut Lowering<'_>) -> Option<String> {
    let written = job.time_zone.as_ref()?;
    let job = root.get("job")?;
    if lowering.language == lake_job::Language::DataFusion {
        let message = "'time_zone' goes with version = 2; in version 1 times are in UTC";
        lowering.error(job.key_place("time_zone"), Code::KeyCombination, "job.time_zone", message);
    }
    // Whether there is such a zone is known where there is a list of them.
    let is_zone = |character: char| character.is_ascii_alphanumeric() || "/_+-:".contains(character);
    if written.is_empty() || !written.chars().all(is_zone) {
        let message = format!("expected the name of a time zone such as Europe/Berlin or UTC, found '{written}'");
        lowering.error(job.place_of("time_zone"), Code::InvalidValue, "job.time_zone", message);
    }
    Some(written.clone())
}

/// `job.ansi`: a mode that only Spark's SQL has.
fn ansi(job: &spec::Job, root: &Node, lowering: &mut Lowering<'_>) -> bool {
    if job.ansi.is_some()
        && lowering.language == lake_job::Language::DataFusion
        && let Some(node) = root.get("job")
    {
        let message = "'ansi' goes with version = 2; in version 1 write TRY_CAST where a cast may fail";
        lowering.error(node.key_place("ansi"), Code::KeyCombination, "job.ansi", message);
    }
    lowering.declared.is_spark_3 = job.ansi == Some(false);
    job.ansi.unwrap_or(true)
}

/// The milliseconds of `job.<key>`.
fn limit(written: Option<&str>, key: &str, root: &Node, lowering: &mut Lowering<'_>) -> Option<u64> {
    let written = written?;
    let limit = units::duration_ms(written).and_then(|limit| match limit {
        0 => Err("expected a duration above zero; leave the key out for no limit".to_owned()),
        limit => Ok(limit),
    });
    let place = root.get("job").map_or(&root.place, |job| job.place_of(key));
    limit.map_err(|message| lowering.error(place, Code::InvalidValue, &format!("job.{key}"), message)).ok()
}
