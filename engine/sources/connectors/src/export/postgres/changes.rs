//! The statements for rows that are changes of a table: the last change of each key counts. They leave the rows to be
//! upserted where `insert` finds them. Pure.

use arrow::datatypes::Schema;
use lake_engine_postgres::identifier;

use super::columns::Assigned;
use super::insert::{self, STAGED};
use super::types::Wire;

/// How `_op` and `_sequence` travel, behind the columns of the target.
pub(super) const WIRES: [Wire; 2] = [Wire::Text, Wire::Int8];

/// The columns of changes that the target gets.
pub(super) fn own_columns(changes: &Schema) -> Schema {
    let count = changes.fields().len().saturating_sub(WIRES.len());
    Schema::new(changes.fields().iter().take(count).cloned().collect::<Vec<_>>())
}

/// What is done with changes, in this order.
pub(super) struct Changes {
    /// The definition of [`STAGED`]. No key may be NULL, because a later change would not find its row.
    pub(super) staged: String,
    /// Takes out changes that later ones have overtaken. So an update, which begins as a delete, deletes no row.
    pub(super) keep_latest: String,
    /// Takes out the deletes, and deletes their rows in the target.
    pub(super) delete: String,
}

impl Changes {
    /// `keys` are columns of the target, at least one.
    pub(super) fn of(target: &str, assigned: &[Assigned], keys: &[String]) -> Self {
        let (mut columns, mut given_keys, mut same, mut found) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        for (index, given) in assigned.iter().enumerate().filter(|(_, given)| keys.contains(&given.column)) {
            columns.push(format!("c{index}"));
            given_keys.push(format!("c{index} IS NOT NULL"));
            same.push(format!("r.c{index} = n.c{index}"));
            found.push(format!("t.{} = gone.{}", identifier(&given.column), insert::value(index, given)));
        }
        let (columns, given_keys) = (columns.join(", "), given_keys.join(" AND "));
        let (same, found, own) = (same.join(" AND "), found.join(" AND "), insert::staged(assigned));
        Self {
            staged: format!("{own}, op text, seq bigint, CONSTRAINT keys_are_not_null CHECK ({given_keys})"),
            // The server has no statistics of a temporary table unless it is asked to make them.
            keep_latest: format!(
                "ANALYZE {STAGED}; DELETE FROM {STAGED} r USING (SELECT {columns}, max(seq) AS seq FROM {STAGED} \
                 GROUP BY {columns}) n WHERE {same} AND r.seq < n.seq"
            ),
            delete: format!(
                "WITH gone AS (DELETE FROM {STAGED} WHERE op = 'delete' RETURNING {columns}) \
                 DELETE FROM {target} t USING gone WHERE {found}"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deleted_rows_are_found_by_all_keys_as_the_target_reads_them() {
        let given = |column: &str, read_as: Option<&str>| Assigned {
            wire: Wire::Text,
            column: column.to_owned(),
            read_as: read_as.map(str::to_owned),
        };
        let assigned = [given("shop", None), given("word", None), given("id", Some("uuid"))];
        let changes = Changes::of("x", &assigned, &["id".to_owned(), "shop".to_owned()]);
        assert!(changes.staged.ends_with("CHECK (c0 IS NOT NULL AND c2 IS NOT NULL)"), "{}", changes.staged);
        assert!(
            changes.keep_latest.ends_with("GROUP BY c0, c2) n WHERE r.c0 = n.c0 AND r.c2 = n.c2 AND r.seq < n.seq")
        );
        assert!(
            changes.delete.ends_with("WHERE t.\"shop\" = gone.c0 AND t.\"id\" = gone.c2::uuid"),
            "{}",
            changes.delete
        );
    }
}
