//! What a table promises to those that read it, its columns, and what it wants of what it reads: how fresh that is. Pure.

use std::collections::BTreeSet;

use lake_job::{Code, ContractColumn, Freshness};

use super::duration;
use crate::document::Node;
use crate::lower::{Lowering, origin, unknown_type};
use crate::{nested_types, spec};

/// `columns`: what the query must give, in the order of the file; empty when the table has no such key.
pub(super) fn contract(node: &Node, lowering: &mut Lowering<'_>) -> Vec<ContractColumn> {
    let Some(columns) = node.get("columns") else { return Vec::new() };
    if columns.entries().is_empty() {
        let message = "expected at least one column; leave the key out to allow any";
        lowering.error(&columns.place, Code::InvalidValue, "table.columns", message);
    }
    let mut seen = BTreeSet::new();
    let mut contract = Vec::new();
    for entry in columns.entries() {
        let key = format!("table.columns.{}", entry.key);
        if entry.key.trim().is_empty() {
            let message = "expected a column name, found an empty text";
            lowering.error(&entry.place, Code::InvalidName, "table.columns", message);
        }
        if !seen.insert(entry.key.to_lowercase()) {
            lowering.error(&entry.place, Code::DuplicateName, &key, format!("column '{}' is listed twice", entry.key));
        }
        let Some(written) = entry.node.text() else { continue };
        match nested_types::type_and_null(&written.text) {
            Some((kind, _)) if kind.plain().is_none() && node.get("python_file").is_some() => {
                let message = format!(
                    "a script gives no column of type {kind}: let it give JSON, and parse that in a further table"
                );
                lowering.error(&entry.node.place, Code::KeyCombination, &key, message);
            }
            Some((kind, nullable)) => {
                let (name, origin) = (entry.key.clone(), origin(&entry.place));
                contract.push(ContractColumn { name, kind, nullable, origin });
            }
            None if written.text.contains('<') => {
                let message = format!(
                    "'{}' is not a type, expected one such as array<string>, map<string, int> or struct<id: bigint, name: string>",
                    written.text
                );
                lowering.error(&entry.node.place, Code::InvalidValue, &key, message);
            }
            None => unknown_type(&written.text, &entry.node.place, key, lowering),
        }
    }
    contract
}

/// `fresh_within` of `section`, a table or a source: a duration that warns, or one with its action and its column.
pub(in crate::lower) fn freshness(
    written: Option<&spec::FreshWithin>,
    node: &Node,
    section: &str,
    lowering: &mut Lowering<'_>,
) -> Option<Freshness> {
    let (node, key) = (node.get("fresh_within")?, format!("{section}.fresh_within"));
    let (within, place, fails, column) = match written? {
        spec::FreshWithin::Warn(within) => (within, &node.place, false, None),
        spec::FreshWithin::Limit(limit) => {
            let fails = limit.action == Some(spec::FreshnessAction::Fail);
            (&limit.within, node.place_of("within"), fails, limit.column.clone())
        }
    };
    if column.as_ref().is_some_and(|column| column.trim().is_empty()) {
        let message = "expected a column name, found an empty text";
        lowering.error(node.place_of("column"), Code::InvalidName, &format!("{key}.column"), message);
    }
    let within_ms = duration(within, place, &key, lowering)?;
    Some(Freshness { within_ms, fails, column })
}
