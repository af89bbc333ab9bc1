//! Takes rows out of a table when its query over changes no longer gives them (docs/design/external-systems.md#changes-without-old-rows). Pure.
//!
//! A query sees that a row leaves only if the old row passes it as a delete. Databases log just the key of that row, or nothing,
//! and the partner in a join may be gone. `provenance` says what a query makes of its changes, this file which deletes it lacks,
//! and `rewrite` adds them.

mod provenance;
mod rewrite;

use std::collections::BTreeSet;

use datafusion::logical_expr::Expr;
use lake_job::{Keyed, RESCUED, Table, change};

pub(crate) use self::provenance::{Branch, branches};
use self::provenance::{OPAQUE, columns_of, plain_column};
pub(crate) use self::rewrite::{current_rows, with_retractions};

/// What the changes of a source say about old rows.
#[derive(Debug, Clone, Default)]
pub(crate) struct Identity {
    /// Columns that identify a row; empty = unknown, and those of the job's `keys` are trusted to.
    pub(crate) columns: Vec<String>,
    /// Each update and delete comes with all of the old row.
    pub(crate) is_full: bool,
}

/// How the deletes are found that a query lacks.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Strategy {
    /// It lacks none.
    Complete,
    /// Each change has the keys of the row that it replaces.
    ByKeys,
    /// The rows that were made of the old row are found by these columns of the table.
    Lookup(Vec<String>),
    /// Nothing says which rows were made of the old row.
    Unknown,
}

impl Identity {
    /// Whether deletes have the value of this column.
    pub(crate) fn logs(&self, column: &str) -> bool {
        self.is_full || self.columns.iter().any(|own| own.eq_ignore_ascii_case(column))
    }

    /// The columns, in small letters.
    fn key(&self, keyed: &Keyed, branch: &Branch) -> BTreeSet<String> {
        if self.columns.is_empty() {
            return branch.inputs_of(&keyed.keys).into_iter().filter(|column| column != OPAQUE).collect();
        }
        self.columns.iter().map(|column| column.to_lowercase()).collect()
    }

    /// The columns whose values a change has for the old row.
    fn known(&self, keyed: &Keyed, branch: &Branch) -> BTreeSet<String> {
        if self.is_full {
            return branch.scan.schema().fields().iter().map(|field| field.name().to_lowercase()).collect();
        }
        let about = change::COLUMNS.into_iter().chain([RESCUED]).map(str::to_owned);
        self.key(keyed, branch).into_iter().chain(about).collect()
    }
}

/// For one branch of the table's query.
pub(crate) fn strategy(table: &Table, branch: &Branch, identity: &Identity) -> Strategy {
    let Some(keyed) = table.mode.keyed() else { return Strategy::Complete };
    let (key, known) = (identity.key(keyed, branch), identity.known(keyed, branch));
    let is_known = |outputs: &[String]| branch.inputs_of(outputs).is_subset(&known);
    let drops_rows = branch.is_joined || branch.filters.iter().any(|filter| !columns_of(filter).is_subset(&known));
    if (!drops_rows && is_known(&keyed.keys)) || (identity.is_full && branch.has_window) {
        return Strategy::Complete;
    }
    let fallback = if identity.is_full { Strategy::Complete } else { Strategy::Unknown };
    if !applies_deletes(keyed) || !branch.output(change::OP).is_some_and(keeps_deletes) {
        return fallback;
    }
    let free: BTreeSet<String> = key.difference(&branch.constants()).cloned().collect();
    let identifies = |outputs: &[String]| free.is_subset(&branch.inputs_of(outputs));
    if is_known(&keyed.keys) && is_known(&keyed.sequence_by) && identifies(&keyed.keys) {
        return Strategy::ByKeys;
    }
    let is_among = |names: &[String], name: &str| names.iter().any(|one| one.eq_ignore_ascii_case(name));
    let anchors = branch.outputs.iter().filter(|(name, value)| {
        let is_stable = plain_column(value).is_some() || is_among(&keyed.keys, name);
        is_stable && !is_among(&table.omit, name) && columns_of(value).is_subset(&key)
    });
    let anchors: Vec<String> = anchors.map(|(name, _)| name.clone()).collect();
    let has_order = [change::SEQUENCE, change::CHANGED_AT]
        .into_iter()
        .all(|name| branch.output(name).is_none_or(|value| columns_of(value).is_subset(&known)));
    let is_possible =
        !branch.has_window && !branch.has_siblings && has_order && !identity.columns.is_empty() && !anchors.is_empty();
    if is_possible && identifies(&anchors) { Strategy::Lookup(anchors) } else { fallback }
}

/// Whether each `delete` deletes its key. A `delete_when` that names `_op` may keep such rows.
pub(crate) fn applies_deletes(keyed: &Keyed) -> bool {
    let Some(condition) = &keyed.delete_when else { return false };
    let text: String = condition.text.to_lowercase().split_whitespace().collect();
    text.strip_prefix("_op='delete'").is_some_and(|rest| rest.is_empty() || rest.starts_with("or"))
}

/// Whether this value of `_op` is `delete` for each delete.
fn keeps_deletes(op: &Expr) -> bool {
    match op {
        Expr::Literal(value, _) => value.try_as_str() == Some(Some("delete")),
        Expr::Case(case) => {
            case.else_expr.as_deref().is_some_and(keeps_deletes)
                && case.when_then_expr.iter().all(|(_, then)| keeps_deletes(then))
        }
        _ => plain_column(op) == Some(change::OP),
    }
}
