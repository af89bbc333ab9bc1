//! `table.mode`, and the keys that go with some modes only. Pure.

use lake_job::{Code, ModeName, WriteMode};

use super::columns::Lists;
use super::{condition, keyed};
use crate::document::Node;
use crate::lower::{Lowering, origin};
use crate::spec;

/// Keys that not every mode has, with the modes that have them.
const KEYS: [(&str, &[&str]); 12] = [
    ("replace_where", &["replace_where"]),
    ("keys", &["merge", "scd2"]),
    ("null_keys", &["merge", "scd2"]),
    ("sequence_by", &["merge", "scd2"]),
    ("delete_when", &["merge", "scd2"]),
    ("late_within", &["merge", "scd2"]),
    ("missing", &["merge", "scd2"]),
    ("omit", &["merge", "scd2"]),
    ("refresh", &["merge"]),
    ("track", &["scd2"]),
    ("late", &["scd2"]),
    ("watermark", &["append", "merge", "scd2"]),
];

/// How rows are put in; `None` when an error about it is in the report.
pub(super) fn mode(
    written: &spec::Table,
    node: &Node,
    lists: &Lists<'_>,
    lowering: &mut Lowering<'_>,
) -> Option<WriteMode> {
    refuse_keys_of_others(written.mode, node, lowering);
    condition(node, "replace_where", "table.replace_where", lowering);
    condition(node, "delete_when", "table.delete_when", lowering);
    match written.mode {
        ModeName::Append => Some(WriteMode::Append),
        ModeName::Overwrite => Some(WriteMode::Overwrite),
        ModeName::ReplaceWhere => replace_where(written, node, lowering),
        ModeName::Merge => keyed::merge(written, node, lists, lowering).map(WriteMode::Merge),
        ModeName::Scd2 => keyed::scd2(written, node, lists, lowering).map(WriteMode::Scd2),
    }
}

/// The mode under `--full-refresh`, and whether the table must be emptied first: modes with keys stay, because they also
/// decide which rows of the input count.
pub(super) fn refreshed(mode: WriteMode) -> (WriteMode, bool) {
    if mode.keyed().is_some() { (mode, true) } else { (WriteMode::Overwrite, false) }
}

fn refuse_keys_of_others(mode: ModeName, node: &Node, lowering: &mut Lowering<'_>) {
    let mode = match mode {
        ModeName::Append => "append",
        ModeName::Overwrite => "overwrite",
        ModeName::ReplaceWhere => "replace_where",
        ModeName::Merge => "merge",
        ModeName::Scd2 => "scd2",
    };
    for (key, modes) in KEYS.iter().filter(|(_, modes)| !modes.contains(&mode)) {
        let modes: Vec<String> = modes.iter().map(|mode| format!("\"{mode}\"")).collect();
        lowering.refuse(key, node, "table", format!("'{key}' goes with mode = {}", modes.join(" or ")));
    }
}

fn replace_where(written: &spec::Table, node: &Node, lowering: &mut Lowering<'_>) -> Option<WriteMode> {
    let Some(predicate) = &written.replace_where else {
        let message = "mode = \"replace_where\" needs the condition: replace_where = \"day = '2026-01-01'\"";
        lowering.error(node.place_of("mode"), Code::MissingKey, "table.replace_where", message);
        return None;
    };
    let origin = Some(origin(node.place_of("replace_where")));
    Some(WriteMode::ReplaceWhere { predicate: lowering.with_plain_strings(predicate), origin })
}
