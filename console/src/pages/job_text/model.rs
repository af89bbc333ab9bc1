//! `[[model]]` of a pipeline as text. Pure.

use std::fmt::Write as _;

use lake_job::{Model, Table};

use super::table::write_input;
use super::{list, one_line, pair, quoted, share};

/// Writes the step `table`, which trains the model.
pub(super) fn write(text: &mut String, table: &Table, model: &Model) {
    let _ = writeln!(text, "\n[[model]] # {}", one_line(&table.origin.to_string()));
    pair(text, "name", &quoted(&table.name.table));
    pair(text, "kind", &quoted(model.kind.name()));
    write_input(text, &table.input);
    if let Some(target) = &model.target {
        pair(text, "target", &quoted(target));
    }
    pair(text, "features", &list(&model.features));
    if let Some(column) = &model.split_by {
        pair(text, "split_by", &quoted(column));
    }
    pair(text, "held_out", &share(model.held_out_basis_points));
    pair(text, "seed", &model.seed.to_string());
    if model.kind.usual_depth().is_some() {
        pair(text, "trees", &model.trees.to_string());
        pair(text, "depth", &model.depth.to_string());
    }
    if let Some(clusters) = model.clusters {
        pair(text, "clusters", &clusters.to_string());
    }
    for (key, limit) in &model.limits {
        pair(text, key, limit);
    }
}
