//! `watermark`: which rows are late, by the times that they have. Pure.

use lake_job::{Code, Expectation, ExpectationAction, ModeName, Watermark};

use super::duration;
use crate::document::Node;
use crate::lower::{Lowering, origin};
use crate::spec;

/// The watermark of a table. Late rows are what violates an expectation, which is added to those of the table.
pub(super) fn watermark(
    written: &spec::Table,
    node: &Node,
    expectations: &mut Vec<Expectation>,
    lowering: &mut Lowering<'_>,
) -> Option<Watermark> {
    let (table, node) = (written, node.get("watermark")?);
    let written = table.watermark.as_ref()?;
    if expectations.iter().any(|expectation| expectation.name.eq_ignore_ascii_case(Watermark::LATE)) {
        let message = "late rows are counted under the name 'late': give the expectation of that name another one";
        lowering.error(&node.place, Code::DuplicateName, "table.watermark", message);
    }
    if !written.distinct_by.is_empty() && table.mode != ModeName::Append {
        let message = "'distinct_by' goes with mode = \"append\": the other modes know equal rows by their 'keys'";
        lowering.error(node.place_of("distinct_by"), Code::KeyCombination, "table.watermark.distinct_by", message);
    }
    let delay_ms = duration(&written.delay, node.place_of("delay"), "table.watermark.delay", lowering)?;
    let action = match written.late.unwrap_or_default() {
        spec::LateRows::Keep => ExpectationAction::Warn,
        spec::LateRows::Drop => ExpectationAction::Drop,
        spec::LateRows::Quarantine => ExpectationAction::Quarantine,
    };
    let check = format!("{} is at most {} behind the latest one", written.column, written.delay);
    let origin = origin(&node.place);
    expectations.push(Expectation {
        name: Watermark::LATE.to_owned(),
        check,
        action,
        origin: Some(origin),
        at_most: None,
    });
    let (column, distinct_by) = (written.column.clone(), written.distinct_by.clone());
    Some(Watermark { column, delay_ms, distinct_by, latest_ms: None })
}
