//! Gives the tables of a query the schemas that a search path has found. Pure.

use std::sync::Arc;

use lake_syntax as ast;
use lake_syntax::{Plan, PlanId, Tree};

use super::bound::TableSchemas;
use super::query::Query;

/// Gives the tables of a view's query the schemas that they were found in when it was made.
pub(crate) fn qualify(query: &mut Query, schemas: &TableSchemas) {
    if let (Query::Tree(query), false) = (query, schemas.is_empty()) {
        let tables = unqualified(query);
        set_schemas(&mut Arc::make_mut(query).tree, &tables, schemas);
    }
}

/// The tables without a schema, which are no CTEs.
pub(crate) fn unqualified(query: &ast::Query) -> Vec<(PlanId, String)> {
    let named = |id: PlanId| match &query.tree[id] {
        Plan::Table { name, .. } if name.len() == 1 => Some((id, name.concat())),
        _ => None,
    };
    query.tree.tables(query.root).into_iter().filter_map(named).collect()
}

pub(crate) fn set_schemas(tree: &mut Tree, tables: &[(PlanId, String)], schemas: &TableSchemas) {
    for (id, table) in tables {
        if let (Some(schema), Plan::Table { name, .. }) = (schemas.get(table), &mut tree[*id]) {
            name.insert(0, schema.clone());
        }
    }
}
