//! `[[table.expect]]`, and the table for rows that violate one. Pure.

use std::collections::BTreeSet;

use lake_job::{Code, Expectation, ExpectationAction, MaxViolations, Quarantine, TableName, location_under, names};

use super::condition;
use crate::document::Node;
use crate::lower::{Lowering, origin};
use crate::{spec, units};

/// The checks, in the order of the file.
pub(in crate::lower) fn expectations(
    written: &[spec::Expectation],
    node: &Node,
    lowering: &mut Lowering<'_>,
) -> Vec<Expectation> {
    let nodes = node.get("expect").map_or(&[][..], Node::items);
    let mut seen = BTreeSet::new();
    let mut expectations = Vec::new();
    for (expect, node) in written.iter().zip(nodes) {
        let name_place = node.place_of("name");
        if !names::is_identifier(&expect.name) {
            let message = format!("'{}' is not a name: expected {}", expect.name, names::RULE);
            lowering.error(name_place, Code::InvalidName, "table.expect.name", message);
        } else if !seen.insert(expect.name.to_ascii_lowercase()) {
            let message = format!("the table has another expectation named '{}'", expect.name);
            lowering.error(name_place, Code::DuplicateName, "table.expect.name", message);
        }
        condition(node, "check", "table.expect.check", lowering);
        let at_most = at_most(expect, node, lowering);
        let origin = Some(origin(node.place_of("check")));
        let (name, check) = (expect.name.clone(), lowering.with_plain_strings(&expect.check));
        expectations.push(Expectation { name, check, action: expect.action, origin, at_most });
    }
    expectations
}

fn at_most(written: &spec::Expectation, node: &Node, lowering: &mut Lowering<'_>) -> Option<MaxViolations> {
    let limit = written.at_most.as_ref()?;
    if written.action == ExpectationAction::Fail {
        let message = "'at_most' does not go with action = \"fail\", which allows no violation: expected warn, drop or \
                       quarantine";
        lowering.error(node.key_place("at_most"), Code::KeyCombination, "table.expect.at_most", message);
    }
    let parsed = units::number_or_share(limit, MaxViolations::Rows, MaxViolations::BasisPoints);
    if parsed.is_none() {
        let message = format!("expected a number of rows, or a share such as \"1%\", found '{limit}'");
        lowering.error(node.place_of("at_most"), Code::InvalidValue, "table.expect.at_most", message);
    }
    parsed
}

/// Where the rows of `action = "quarantine"` go; `None` when no expectation has it, or an error is in the report.
/// `name` and `location` are those of the table, as far as they are known.
pub(super) fn quarantine(
    written: &spec::Table,
    node: &Node,
    name: Option<&TableName>,
    location: Option<&str>,
    warehouse_root: Option<&str>,
    lowering: &mut Lowering<'_>,
) -> Option<Quarantine> {
    let takes_late_rows =
        written.watermark.as_ref().is_some_and(|watermark| watermark.late == Some(spec::LateRows::Quarantine));
    if !takes_late_rows && !written.expect.iter().any(|expect| expect.action == ExpectationAction::Quarantine) {
        let message = "'quarantine' goes with an expectation that has action = \"quarantine\", or with a watermark that has \
                       late = \"quarantine\"";
        lowering.refuse("quarantine", node, "table", message);
        return None;
    }
    let place = node.place_of("quarantine");
    let text = written.quarantine.clone().or_else(|| Some(format!("{}_quarantine", name?)))?;
    let Some(name) = names::table_name(&text) else {
        let message = format!(
            "'{text}' cannot name the table for quarantined rows: expected quarantine = \"schema.table\" or \"table\", \
             each {}",
            names::RULE
        );
        lowering.error(place, Code::InvalidName, "table.quarantine", message);
        return None;
    };
    // A table with a place of its own has its rows there for a reason, which holds for the bad ones too.
    let location = if written.path.is_some() && written.quarantine.is_none() {
        let beside = beside(location?);
        if beside.is_none() {
            let message = "there is no place beside the table for quarantined rows: name their table with 'quarantine'";
            lowering.error(node.place_of("path"), Code::InvalidUrl, "table.path", message);
        }
        beside?
    } else {
        location_under(warehouse_root?, &name)
    };
    Some(Quarantine { name, location })
}

/// A place with the same parent; none for a whole bucket or file system.
fn beside(location: &str) -> Option<String> {
    let (_, path) = location.split_once("://")?;
    path.contains('/').then(|| format!("{location}_quarantine"))
}
