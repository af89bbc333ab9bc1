//! Modes merge and scd2, which know rows by their keys. Pure.

use lake_job::{Code, Condition, Keyed, Merge, Missing, Scd2};

use super::columns::Lists;
use super::{duration, follows_changes};
use crate::document::Node;
use crate::lower::{Lowering, origin};
use crate::spec;

const DEFAULT_LATE_WITHIN_MS: u64 = 30 * 86_400_000;

/// Columns that mode scd2 adds.
const VALIDITY: [&str; 2] = ["valid_from", "valid_to"];

/// `None` when it has no keys, which the report then says.
pub(super) fn merge(
    written: &spec::Table,
    node: &Node,
    lists: &Lists<'_>,
    lowering: &mut Lowering<'_>,
) -> Option<Merge> {
    let missing = written.missing.unwrap_or_default();
    if missing == Missing::Close {
        let message = "missing = \"close\" goes with mode = \"scd2\": expected keep or delete";
        lowering.error(node.place_of("missing"), Code::KeyCombination, "table.missing", message);
    }
    if missing == Missing::Delete {
        let message =
            "'delete_when' does not go with missing = \"delete\", which deletes the rows that the input lacks";
        lowering.refuse("delete_when", node, "table", message);
    }
    Some(Merge { keyed: keyed(written, node, lists, "merge", lowering)?, missing })
}

/// `None` when it has no keys, which the report then says.
pub(super) fn scd2(written: &spec::Table, node: &Node, lists: &Lists<'_>, lowering: &mut Lowering<'_>) -> Option<Scd2> {
    let missing = written.missing.unwrap_or_default();
    if missing == Missing::Delete {
        let message = "missing = \"delete\" goes with mode = \"merge\": expected keep or close";
        lowering.error(node.place_of("missing"), Code::KeyCombination, "table.missing", message);
    }
    for columns in [&lists.keys, &lists.sequence_by, &lists.track] {
        let is_added = |column: &str| VALIDITY.iter().any(|added| added.eq_ignore_ascii_case(column));
        for (column, place) in columns.list.iter().filter(|(column, _)| is_added(column)) {
            let message =
                format!("'{column}' is a column that mode = \"scd2\" adds: give that of the query another name");
            lowering.error(place, Code::InvalidName, &format!("table.{}", columns.key), message);
        }
    }
    if written.track.is_some() && lists.track.is_empty() {
        let message = "expected at least one column; leave the key out to track all";
        lowering.error(node.place_of("track"), Code::InvalidValue, "table.track", message);
    }
    without_sequence("late", node, lists, lowering);
    let track = written.track.is_some().then(|| lists.track.names());
    let late = written.late.unwrap_or_default();
    Some(Scd2 { keyed: keyed(written, node, lists, "scd2", lowering)?, track, late, missing })
}

fn keyed(
    written: &spec::Table,
    node: &Node,
    lists: &Lists<'_>,
    mode: &str,
    lowering: &mut Lowering<'_>,
) -> Option<Keyed> {
    without_sequence("late_within", node, lists, lowering);
    let late_within = written.late_within.as_ref();
    let late_within_ms =
        late_within.and_then(|written| duration(written, node.place_of("late_within"), "table.late_within", lowering));
    if written.keys.is_none() {
        let message = format!("mode = \"{mode}\" needs the columns that identify a row: keys = [\"id\"]");
        lowering.error(node.place_of("mode"), Code::MissingKey, "table.keys", message);
        return None;
    }
    if lists.keys.is_empty() {
        let message = "expected at least one column that identifies a row, found none";
        lowering.error(node.place_of("keys"), Code::InvalidValue, "table.keys", message);
        return None;
    }
    let delete_when = written.delete_when.as_ref();
    let delete_when = delete_when.map(|text| Condition {
        text: lowering.with_plain_strings(text),
        origin: origin(node.place_of("delete_when")),
    });
    Some(Keyed {
        keys: lists.keys.names(),
        null_keys: written.null_keys.unwrap_or_default(),
        sequence_by: lists.sequence_by.names(),
        delete_when,
        late_within_ms: late_within_ms.unwrap_or(DEFAULT_LATE_WITHIN_MS),
        origin: origin(node.key_place("keys")),
    })
}

/// Refuses a key about late rows where no row can be late.
fn without_sequence(key: &str, node: &Node, lists: &Lists<'_>, lowering: &mut Lowering<'_>) {
    if lists.sequence_by.is_empty() && !follows_changes(node) {
        let message = format!("'{key}' goes with 'sequence_by': without an order no row is late");
        lowering.refuse(key, node, "table", message);
    }
}
