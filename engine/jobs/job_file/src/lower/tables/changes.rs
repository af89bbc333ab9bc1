//! `on_change = "apply"`: what the columns about changes mean where the job does not say it. Pure.

use lake_job::{Code, Condition, Keyed, Late, WriteMode, change};

use crate::document::Node;
use crate::lower::{Lowering, origin};

/// Lets a table follow the changes of those that it reads: its rows are ordered by their changes, those that were deleted are
/// deleted in it, too, and it has only the columns about changes that its mode needs.
pub(super) fn follow(
    node: &Node,
    mode: &mut WriteMode,
    partition_by: &[String],
    omit: &mut Vec<String>,
    lowering: &mut Lowering<'_>,
) {
    let message = "a script gives rows without the columns that say how they have changed: use a table of its own";
    lowering.refuse("python_file", node, "table", message);
    let (keyed, track): (&mut Keyed, &[String]) = match mode {
        WriteMode::Merge(merge) => (&mut merge.keyed, &[]),
        WriteMode::Scd2(scd2) => {
            let by = scd2.keyed.sequence_by.first();
            if by.is_some_and(|first| !first.eq_ignore_ascii_case(change::CHANGED_AT)) {
                let message = format!(
                    "with on_change = \"apply\" the first column is '{}', which deleted rows have too: leave the key out",
                    change::CHANGED_AT
                );
                lowering.error(node.place_of("sequence_by"), Code::KeyCombination, "table.sequence_by", message);
            }
            add(&mut scd2.keyed.sequence_by, change::CHANGED_AT);
            // Changes come in their order, and the earlier ones are not read again.
            if node.entry("late").is_none() {
                scd2.late = Late::Fail;
            }
            (&mut scd2.keyed, scd2.track.as_deref().unwrap_or_default())
        }
        _ => {
            let message =
                "on_change = \"apply\" goes with mode = \"merge\" or \"scd2\", which know a row by its 'keys'";
            lowering.error(node.place_of("on_change"), Code::KeyCombination, "table.on_change", message);
            return;
        }
    };
    // Where a column of the job does not decide, the change does.
    add(&mut keyed.sequence_by, change::SEQUENCE);
    let deleted = format!("{} = 'delete'", change::OP);
    keyed.delete_when = Some(match keyed.delete_when.take() {
        None => Condition { text: deleted, origin: origin(node.place_of("on_change")) },
        Some(written) if names(&written.text, change::OP) => written,
        // Its last line may be a comment.
        Some(written) => Condition { text: format!("{deleted} OR ({}\n)", written.text), ..written },
    });
    let needed = [keyed.keys.as_slice(), keyed.sequence_by.as_slice(), partition_by, track].concat();
    for name in change::COLUMNS {
        if !needed.iter().any(|needed| needed.eq_ignore_ascii_case(name)) {
            add(omit, name);
        }
    }
}

fn add(columns: &mut Vec<String>, name: &str) {
    if !columns.iter().any(|column| column.eq_ignore_ascii_case(name)) {
        columns.push(name.to_owned());
    }
}

/// Whether a condition uses this column.
fn names(condition: &str, column: &str) -> bool {
    let is_part = |character: char| character.is_alphanumeric() || character == '_';
    condition.split(|character| !is_part(character)).any(|word| word.eq_ignore_ascii_case(column))
}
