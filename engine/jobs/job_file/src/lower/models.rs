//! `[[model]]`: a table that gets a version of a model from each run. Pure.

use std::collections::{BTreeMap, BTreeSet};

use lake_job::{Code, Evolution, Model, ModelKind, Table, WriteMode, location_under, names};

use super::tables::{self, Draft, InputKeys};
use super::{Lowering, origin};
use crate::document::Node;
use crate::{spec, units};

const INPUT: InputKeys =
    InputKeys { section: "model", from: Some("model.from"), sql: "model.sql", sql_file: "model.sql_file" };
const HELD_OUT: u16 = 2_000;
const TREES: u32 = 100;
const CLUSTERS: u32 = 8;
/// Each of them is a column in the memory of one task.
const MOST_FEATURES: usize = 1_000;

/// The step of a model, whose reads are not resolved yet; `None` when nothing can be said about it. Errors are in the report.
pub(crate) fn draft(
    written: &spec::Model,
    node: &Node,
    warehouse_root: Option<&str>,
    lowering: &mut Lowering<'_>,
) -> Option<Draft> {
    let name_place = node.place_of("name").clone();
    if !names::is_identifier(&written.name) {
        let message = format!("'{}' is not a name of a model: expected {}", written.name, names::RULE);
        lowering.error(&name_place, Code::InvalidName, "model.name", message);
    }
    let model = model(written, node, lowering);
    let (input, references) = tables::input(node, &INPUT, lowering)?;
    let name = Model::table_name(&written.name);
    let location = warehouse_root.map(|root| location_under(root, &name)).unwrap_or_default();
    let table = Table {
        // A later release may say more about a model.
        evolve: Evolution::AddColumns,
        model: Some(Box::new(model)),
        // It appends under --full-refresh too, because earlier versions cannot be made again.
        ..Table::plain(name, location, input, WriteMode::Append, origin(&node.place))
    };
    Some(Draft {
        table,
        location_place: name_place.clone(),
        quarantine_place: name_place.clone(),
        name_place,
        references,
        refusal: None,
        is_export: false,
    })
}

/// Refuses inputs of which only new rows are read: a model that has learned from them alone would forget all others.
pub(crate) fn refuse_streams(draft: &Draft, lowering: &mut Lowering<'_>) {
    for stream in draft.table.streams.reads.iter().filter(|_| draft.table.model.is_some()) {
        let message = format!(
            "a model learns from all rows, and only the new ones of '{}' are asked for: collect them in a table, and read that",
            stream.name
        );
        lowering.error(&draft.name_place, Code::NotSupported, "model", message);
    }
}

fn model(written: &spec::Model, node: &Node, lowering: &mut Lowering<'_>) -> Model {
    features(written, node, lowering);
    let depth = written.kind.usual_depth();
    if depth.is_none() {
        for key in ["trees", "depth"] {
            let message = format!("'{key}' goes with random_forest and gradient_boosting");
            lowering.refuse(key, node, "model", message);
        }
    }
    let has_clusters = written.kind == ModelKind::Kmeans;
    if has_clusters {
        lowering.refuse("target", node, "model", "kmeans groups rows by their features, and predicts no column");
    } else {
        lowering.refuse("clusters", node, "model", "'clusters' goes with kmeans");
        if written.target.is_none() {
            let message = format!("kind = \"{}\" needs the column that it predicts", written.kind.name());
            lowering.error(&node.place, Code::MissingKey, "model.target", message);
        }
    }
    Model {
        kind: written.kind,
        target: written.target.clone(),
        features: written.features.clone(),
        split_by: written.split_by.clone(),
        held_out_basis_points: held_out(written, node, lowering),
        seed: written.seed.unwrap_or_default(),
        trees: depth.map_or(0, |_| written.trees.unwrap_or(TREES)),
        depth: depth.map_or(0, |usual| written.depth.unwrap_or(usual)),
        clusters: has_clusters.then(|| written.clusters.unwrap_or(CLUSTERS)),
        limits: limits(written, node, lowering),
    }
}

fn features(written: &spec::Model, node: &Node, lowering: &mut Lowering<'_>) {
    let place = node.place_of("features");
    if written.features.is_empty() || written.features.len() > MOST_FEATURES {
        let message = format!("expected 1 to {MOST_FEATURES} columns, found {}", written.features.len());
        lowering.error(place, Code::InvalidValue, "model.features", message);
    }
    let mut seen = BTreeSet::new();
    for feature in &written.features {
        let is_column = |other: &String| other.eq_ignore_ascii_case(feature);
        let problem = if written.target.as_ref().is_some_and(is_column) {
            "is the target: a model would only repeat it"
        } else if written.split_by.as_ref().is_some_and(is_column) {
            "is 'split_by': no later row has a time that the model has seen"
        } else if !seen.insert(feature.to_lowercase()) {
            "is there twice"
        } else {
            continue;
        };
        lowering.error(place, Code::InvalidValue, "model.features", format!("'{feature}' {problem}"));
    }
}

fn held_out(written: &spec::Model, node: &Node, lowering: &mut Lowering<'_>) -> u16 {
    let Some(text) = &written.held_out else { return HELD_OUT };
    let share = text.trim().strip_suffix('%').and_then(units::basis_points);
    share.filter(|share| (1..10_000).contains(share)).unwrap_or_else(|| {
        let message = format!("expected a share of the rows between 0% and 100%, such as \"20%\", found '{text}'");
        lowering.error(node.place_of("held_out"), Code::InvalidValue, "model.held_out", message);
        HELD_OUT
    })
}

/// What the step demands, each number between the least and the greatest that makes sense.
fn limits(written: &spec::Model, node: &Node, lowering: &mut Lowering<'_>) -> BTreeMap<String, String> {
    let of_classes = !matches!(written.kind, ModelKind::Linear | ModelKind::Kmeans);
    let of_numbers = written.kind != ModelKind::Logistic;
    let mut limits = BTreeMap::new();
    let (share, size) = ((0.0..=1.0, "0 to 1"), (0.0..=f64::MAX, "0 or more"));
    for (key, limit, (range, expected), is_known) in [
        ("min_auc", written.min_auc, share.clone(), of_classes),
        ("min_accuracy", written.min_accuracy, share.clone(), of_classes),
        ("max_log_loss", written.max_log_loss, size.clone(), of_classes),
        ("max_calibration_error", written.max_calibration_error, share, of_classes),
        ("min_r2", written.min_r2, (f64::MIN..=1.0, "1 or less"), of_numbers),
        ("max_rmse", written.max_rmse, size, of_numbers),
    ] {
        let Some(limit) = limit else { continue };
        if !is_known {
            let message = format!("'{key}' says nothing about kind = \"{}\"", written.kind.name());
            lowering.refuse(key, node, "model", message);
        }
        if !range.contains(&limit) {
            let message = format!("expected {expected}, found {limit}");
            lowering.error(node.place_of(key), Code::InvalidValue, &format!("model.{key}"), message);
        }
        limits.insert(key.to_owned(), limit.to_string());
    }
    limits
}
