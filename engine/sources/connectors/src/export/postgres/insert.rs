//! The statement that brings the rows from where they were sent to into the target. Pure.

use lake_engine_postgres::identifier;

use super::columns::{Assigned, list};

/// Where the rows of a transfer are until they are shown: a table of the session, which the server removes with it.
pub(super) const STAGED: &str = "pg_temp.lake_rows";

/// The columns of [`STAGED`] as they are defined: numbered, because names of rows may differ by case alone.
pub(super) fn staged(assigned: &[Assigned]) -> String {
    let column = |(index, given): (usize, &Assigned)| format!("c{index} {}", given.wire.sql());
    assigned.iter().enumerate().map(column).collect::<Vec<_>>().join(", ")
}

/// Inserts the staged rows; those whose `keys` are there update the rows that have them.
pub(super) fn insert(target: &str, assigned: &[Assigned], keys: &[String]) -> String {
    let values: Vec<String> = assigned.iter().enumerate().map(|(index, given)| value(index, given)).collect();
    let columns = list(assigned.iter().map(|given| &given.column));
    let mut statement = format!("INSERT INTO {target} ({columns}) SELECT {} FROM {STAGED}", values.join(", "));
    if keys.is_empty() {
        return statement;
    }
    let others = assigned.iter().filter(|given| !keys.contains(&given.column));
    let changes: Vec<String> = others
        .map(|given| {
            let column = identifier(&given.column);
            format!("{column} = EXCLUDED.{column}")
        })
        .collect();
    statement.push_str(&format!(" ON CONFLICT ({}) DO ", list(keys)));
    match changes.is_empty() {
        true => statement.push_str("NOTHING"),
        false => statement.push_str(&format!("UPDATE SET {}", changes.join(", "))),
    }
    statement
}

/// Asks whether staged rows have NULL in a key while the target, whose name is the parameter, takes each NULL for another value.
/// Each run would insert such rows again. There is at least one key.
pub(super) fn has_null_keys(assigned: &[Assigned], keys: &[String]) -> String {
    let of_keys = assigned.iter().enumerate().filter(|(_, given)| keys.contains(&given.column));
    let is_null: Vec<String> = of_keys.map(|(index, _)| format!("c{index} IS NULL")).collect();
    // Servers before version 15 do not have `indnullsnotdistinct`.
    format!(
        "SELECT EXISTS (SELECT FROM {STAGED} WHERE {}) AND NOT EXISTS (SELECT FROM pg_catalog.pg_index i \
         WHERE i.indrelid = to_regclass($1)::oid AND i.indnkeyatts = {} AND to_jsonb(i) ->> 'indnullsnotdistinct' = 'true')",
        is_null.join(" OR "),
        is_null.len()
    )
}

/// The column of [`STAGED`] at this position, as the target reads it.
pub(super) fn value(index: usize, given: &Assigned) -> String {
    match &given.read_as {
        Some(type_name) => format!("c{index}::{type_name}"),
        None => format!("c{index}"),
    }
}

#[cfg(test)]
mod tests {
    use super::super::types::Wire;
    use super::*;

    fn given(column: &str, read_as: Option<&str>) -> Assigned {
        let (column, read_as) = (column.to_owned(), read_as.map(str::to_owned));
        Assigned { wire: Wire::Text, column, read_as }
    }

    #[test]
    fn rows_with_known_keys_change_all_other_columns() {
        let assigned = [given("id", Some("uuid")), given("a\"b", None)];
        let plain = "INSERT INTO t (\"id\", \"a\"\"b\") SELECT c0::uuid, c1 FROM pg_temp.lake_rows";
        assert_eq!(staged(&assigned), "c0 text, c1 text");
        assert_eq!(insert("t", &assigned, &[]), plain);
        let keys = ["id".to_owned()];
        let upsert = format!("{plain} ON CONFLICT (\"id\") DO UPDATE SET \"a\"\"b\" = EXCLUDED.\"a\"\"b\"");
        assert_eq!(insert("t", &assigned, &keys), upsert);
        assert!(insert("t", &assigned[..1], &keys).ends_with(" ON CONFLICT (\"id\") DO NOTHING"));
    }
}
