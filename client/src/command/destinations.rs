//! What is printed before a job runs: where it writes, and which of its keys the environment sets. Edge.

use lake_job::Pipeline;
use lake_proto::places::Right;

use super::say;
use crate::options::Options;

/// Values of keys are left out, because they may be secrets.
pub(super) fn announce(options: &Options, pipeline: &Pipeline) {
    for (variable, key) in options.keys_from_environment() {
        say(format_args!("note: {variable} of the environment sets {key}"));
    }
    let root = &pipeline.warehouse_root;
    let default = options.default_warehouse.as_deref().zip(std::env::current_dir().ok());
    let default = default.and_then(|(place, folder)| lake_job::resolve_location(place, &folder).ok());
    if default.is_some_and(|url| url.trim_end_matches('/') == root.as_str()) {
        say(format_args!(
            "note: {root} is the default warehouse (LAKE_DEFAULT_WAREHOUSE), which replaces a missing or relative warehouse.root"
        ));
    }
    let places = destinations(pipeline);
    if !places.is_empty() {
        let branch = pipeline.branch.as_ref().map(|name| format!("branch {name} of ")).unwrap_or_default();
        say(format_args!("writes to {branch}{}", places.join(", ")));
    }
}

/// The warehouse stands for all that is in it.
fn destinations(pipeline: &Pipeline) -> Vec<String> {
    let inside = format!("{}/", pipeline.warehouse_root);
    let mut places = Vec::new();
    for (url, right) in pipeline.places() {
        let place = if url.starts_with(&inside) { pipeline.warehouse_root.clone() } else { url };
        if matches!(right, Right::Write) && !places.contains(&place) {
            places.push(place);
        }
    }
    places
}
