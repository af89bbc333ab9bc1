//! `stream(t)` and `t@v12` as the tables that a session has for them. Pure.

use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{Ident, ObjectName, TableAlias, TableFactor, VisitorMut};
use lake_engine_base::{new_rows, older_versions};
use lake_job_sql::walk::{Tree, walk_mut};
use lake_job_sql::{older, streamed};

/// Puts the names of new rows in the place of `stream(…)`, and those of older versions in the place of what the query writes.
pub(crate) fn rewrite(sql: &mut dyn Tree) {
    let _ = walk_mut(sql, &mut Tables);
}

struct Tables;

impl VisitorMut for Tables {
    type Break = ();

    fn pre_visit_table_factor(&mut self, factor: &mut TableFactor) -> ControlFlow<()> {
        let streamed: Option<Vec<String>> =
            streamed(factor).map(|names| names.iter().map(|name| name.value.to_lowercase()).collect());
        if let (Some(parts), TableFactor::Table { name, alias, args, .. }) = (streamed, &mut *factor) {
            put(name, alias, &parts, [new_rows::SCHEMA, &parts.join(".")]);
            *args = None;
        }
        rewrite_version(factor);
        ControlFlow::Continue(())
    }
}

/// Puts the name of an older version in the place of what a query writes.
fn rewrite_version(factor: &mut TableFactor) {
    if let TableFactor::Table { name, alias, args: None, .. } = factor
        && let Some((parts, as_of)) = older(name)
    {
        let table = format!("{}@{as_of}", parts.join(".")).to_lowercase();
        put(name, alias, &parts, [older_versions::SCHEMA, &table]);
    }
}

/// Puts another table in the place of one that a query names by these parts. As of any table, the last one stands before
/// columns.
fn put(name: &mut ObjectName, alias: &mut Option<TableAlias>, parts: &[String], table: [&str; 2]) {
    let last = parts.last().map(|part| part.to_lowercase()).unwrap_or_default();
    let own = || TableAlias { explicit: true, name: Ident::new(last), columns: Vec::new(), at: None };
    alias.get_or_insert_with(own);
    *name = ObjectName::from(table.map(|part| Ident::with_quote('"', part)).to_vec());
}
