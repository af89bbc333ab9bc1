//! How a query names the new rows of a table: DataFusion has no functions of tables, so `stream(bronze.orders)` is another
//! table, in a schema of its own. Pure.

use std::ops::ControlFlow;

use datafusion::common::TableReference;
use datafusion::sql::sqlparser::ast::{TableFactor, VisitorMut};
use lake_job::walk::{Tree, walk_mut};
use lake_job::{TableName, streamed};

use crate::older_versions;

/// No table of a warehouse can be in it: its name is no identifier.
const SCHEMA: &str = "new rows";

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

/// Puts the names of new rows in the place of `stream(…)`, and those of older versions in the place of what the query writes.
pub fn rewrite(sql: &mut dyn Tree) {
    let _ = walk_mut(sql, &mut Tables);
}

struct Tables;

impl VisitorMut for Tables {
    type Break = ();

    fn pre_visit_table_factor(&mut self, factor: &mut TableFactor) -> ControlFlow<()> {
        let streamed: Option<Vec<String>> =
            streamed(factor).map(|names| names.iter().map(|name| name.value.to_lowercase()).collect());
        if let (Some(parts), TableFactor::Table { name, alias, args, .. }) = (streamed, &mut *factor) {
            older_versions::put(name, alias, &parts, [SCHEMA, &parts.join(".")]);
            *args = None;
        }
        older_versions::rewrite(factor);
        ControlFlow::Continue(())
    }
}
