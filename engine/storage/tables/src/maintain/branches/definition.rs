//! What the definitions of a table's two sides say for their comparison. Pure.

use std::collections::BTreeSet;

use lake_engine_delta::Snapshot;

use crate::maintain::diff::KEYS;
use crate::unique_keys;

/// The columns of a history, of which the first tells the versions of a key apart.
const VALIDITY: [&str; 2] = ["valid_from", "valid_to"];

/// The columns that identify a row on both sides; empty when none are known.
pub(super) fn identity(from: &Snapshot, to: &Snapshot, ignored: &[String]) -> Vec<String> {
    let field = |name: &str| to.schema().fields().iter().find(|field| field.name().eq_ignore_ascii_case(name));
    let noted = to.properties().get(KEYS).map(|keys| {
        let version = VALIDITY.first().filter(|_| VALIDITY.iter().all(|name| field(name).is_some()));
        keys.split(',').chain(version.copied()).map(str::to_owned).collect()
    });
    let is_required = |keys: &Vec<String>| keys.iter().all(|key| field(key).is_some_and(|field| !field.is_nullable()));
    let declared = unique_keys::keys(to.properties()).map(|(_, keys)| keys).filter(is_required);
    let is_usable = |key: &String| {
        let is_alike = field(key).is_some_and(|after| {
            let before = from.schema().field_with_name(after.name());
            !after.data_type().is_nested() && before.is_ok_and(|before| before.data_type() == after.data_type())
        });
        is_alike && !ignored.iter().any(|ignored| ignored.eq_ignore_ascii_case(key))
    };
    noted.into_iter().chain(declared).find(|keys| keys.iter().all(is_usable)).unwrap_or_default()
}

/// A sentence for each difference in partitions, `NOT NULL`, constraints and properties.
pub(super) fn differences(from: &Snapshot, to: &Snapshot) -> Vec<String> {
    let mut found = Vec::new();
    if from.partition_columns() != to.partition_columns() {
        let [before, after] = [from, to].map(|table| table.partition_columns().join(", "));
        found.push(format!("partitioned by ({before}) -> ({after})"));
    }
    for after in to.schema().fields() {
        if from.schema().field_with_name(after.name()).is_ok_and(|before| before.is_nullable() != after.is_nullable()) {
            found.push(format!(
                "column {} is {} NOT NULL",
                after.name(),
                if after.is_nullable() { "no longer" } else { "now" }
            ));
        }
    }
    for key in BTreeSet::from_iter(from.properties().keys().chain(to.properties().keys())) {
        let [before, after] = [from, to].map(|table| table.properties().get(key).map_or("(unset)", String::as_str));
        found.extend((before != after).then(|| format!("property {key}: {before} -> {after}")));
    }
    found
}
