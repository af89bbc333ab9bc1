//! Finds the schemas of tables whose names have none. The resolver knows only that of the session. Edge: it opens tables.

use std::collections::BTreeMap;

use lake_engine_base::Result;
use lake_job::TableName;
use lake_syntax::{Name, Statement, StatementKind};

use crate::planner::transaction::Sight;
use crate::session::Session;
use crate::statement::bound::{BoundStatement, PUBLIC, TableSchemas};
use crate::statement::schemas::{set_schemas, unqualified};

const PG_CATALOG: &str = "pg_catalog";

impl Session {
    /// The statement with a schema for each table that is not in that of the session.
    pub(crate) async fn bind_in_path(&self, mut statement: Statement, path: &[String]) -> Result<BoundStatement> {
        let (sight, current) = (if path.len() > 1 { Some(self.sight().await?) } else { None }, self.schema());
        let path = sight.as_ref().map(|sight| (sight, path));
        for name in existing_names(&mut statement.kind) {
            if let [table] = name.as_slice()
                && let Some(schema) = self.find_schema(table, path).await?
            {
                name.insert(0, schema);
            }
        }
        let mut statement = self.bind(statement)?;
        let tables = statement.outline().map(|query| unqualified(&query)).unwrap_or_default();
        let mut found = BTreeMap::new();
        for (_, table) in &tables {
            if !found.contains_key(table) {
                found.insert(table.clone(), self.find_schema(table, path).await?.filter(|schema| *schema != current));
            }
        }
        let schemas: TableSchemas = found.into_iter().filter_map(|(table, schema)| Some((table, schema?))).collect();
        if !schemas.is_empty()
            && let Some(tree) = statement.tree_mut()
        {
            set_schemas(tree, &tables, &schemas);
        }

        if let BoundStatement::CreateView { clauses, .. } = &mut statement {
            clauses.table_schemas = schemas;
        }
        Ok(statement)
    }

    /// `path` is `None` when it has no other schema than that of the session.
    pub(crate) async fn find_schema(&self, table: &str, path: Option<(&Sight, &[String])>) -> Result<Option<String>> {
        if let Some(schema) = self.temporary_schema(table) {
            return Ok(Some(schema));
        }
        if table.starts_with("pg_") && self.is_registered(PG_CATALOG, table) {
            return Ok(Some(PG_CATALOG.to_owned()));
        }
        let Some((sight, path)) = path else { return Ok(None) };
        for schema in path {
            let name =
                TableName { schema: if schema == PUBLIC { "" } else { schema }.to_owned(), table: table.to_owned() };
            if self.is_registered(schema, table)
                || sight.objects.views.contains_key(&name)
                || sight.open(&self.warehouse.tables, &name).await?.is_some()
            {
                return Ok(Some(schema.clone()));
            }
        }
        Ok(None)
    }

    /// A temporary table is in the schema that its session had when it was made.
    fn temporary_schema(&self, table: &str) -> Option<String> {
        let mut names: Vec<TableName> = self.views.lock().keys().filter(|name| name.table == table).cloned().collect();
        names.extend(self.tables.lock().keys().filter(|name| name.table == table).cloned());
        let current = self.schema();
        names.iter().map(schema_name).min_by_key(|schema| *schema != current).map(str::to_owned)
    }

    /// Whether a door has registered such a table.
    fn is_registered(&self, schema: &str, table: &str) -> bool {
        let catalog = self.context.state_ref().read().config_options().catalog.default_catalog.clone();
        let schema = self.context.catalog(&catalog).and_then(|catalog| catalog.schema(schema));
        schema.is_some_and(|schema| schema.table_exist(table))
    }
}

/// The tables and views that a statement names outside of its queries, and does not make.
fn existing_names(statement: &mut StatementKind) -> Vec<&mut Name> {
    match statement {
        StatementKind::AlterTable(alter) => vec![&mut alter.name],
        StatementKind::CreateTable(_) | StatementKind::CreateView(_) => statement.table_names_mut().split_off(1),
        other => other.table_names_mut(),
    }
}

fn schema_name(name: &TableName) -> &str {
    if name.schema.is_empty() { PUBLIC } else { &name.schema }
}
