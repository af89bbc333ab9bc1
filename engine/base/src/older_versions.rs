//! How a query names older versions of tables: to DataFusion `silver.orders VERSION AS OF 12` is another table, in a schema of
//! its own. Pure.

use datafusion::common::TableReference;
use lake_job::{AsOf, TableName};

/// No table of a warehouse can be in it: its name is no identifier.
pub const SCHEMA: &str = "older versions";

/// The name under which a session has an older version of a table or source.
pub fn reference(name: &TableName, as_of: AsOf) -> TableReference {
    written(&format!("{name}@{as_of}"))
}

/// The same by how the input of a step has it: `silver.orders@v12`.
pub fn written(text: &str) -> TableReference {
    TableReference::partial(SCHEMA, text.to_lowercase())
}

/// The name, in small letters, of the table that an older version belongs to; `None` for any other table of a plan.
pub(crate) fn name_of(table: &TableReference) -> Option<String> {
    match table {
        TableReference::Partial { schema, table } if schema.as_ref() == SCHEMA => {
            table.split_once('@').map(|(name, _)| name.to_owned())
        }
        _ => None,
    }
}

/// The parts of the table's name, in small letters, and the version that a table in [`SCHEMA`] stands for.
pub fn parts(table: &str) -> Option<(Vec<String>, AsOf)> {
    let (name, as_of) = table.split_once('@')?;
    // Times have their `T` and `Z` in capitals.
    let as_of = as_of.to_uppercase().parse().ok()?;
    Some((name.split('.').map(str::to_owned).collect(), as_of))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_query_names_is_found_again_in_the_name_of_its_table() {
        for (as_of, table) in [("v12", "silver.orders"), ("2026-12-01 08:00", "orders"), ("2026-12-01 08:00Z", "c.s.t")]
        {
            let as_of: AsOf = as_of.parse().unwrap();
            let TableReference::Partial { schema, table: name } = written(&format!("{table}@{as_of}")) else {
                panic!()
            };
            assert_eq!(schema.as_ref(), SCHEMA);
            assert_eq!(parts(&name), Some((table.split('.').map(str::to_owned).collect(), as_of)));
        }
        assert_eq!(parts("silver.orders"), None);
    }
}
