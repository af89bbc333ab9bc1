//! How a query names the new rows of a table: DataFusion has no functions of tables, so `stream(bronze.orders)` is another
//! table, in a schema of its own. Pure.

use datafusion::common::TableReference;
use lake_job::TableName;

use crate::older_versions;

/// No table of a warehouse can be in it: its name is no identifier.
pub const SCHEMA: &str = "new rows";

/// The name under which a session has the new rows of a table or source.
pub fn reference(name: &TableName) -> TableReference {
    written(&name.to_string())
}

/// The same for a name as a query has it.
pub fn written(name: &str) -> TableReference {
    TableReference::partial(SCHEMA, name.to_lowercase())
}

/// The name that a table of a plan has in the job, in small letters.
pub fn plain_name(table: &TableReference) -> String {
    match table {
        TableReference::Partial { schema, table } if schema.as_ref() == SCHEMA => table.to_string(),
        other => older_versions::name_of(other).unwrap_or_else(|| other.to_string().to_lowercase()),
    }
}
