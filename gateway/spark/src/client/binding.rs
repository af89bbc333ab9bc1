//! Binds the tables that Spark names by a path, in the schema `default`, or in a Hadoop catalogue to the names of the engine.
//! Edge: looks into folders.

use std::collections::BTreeSet;
use std::sync::Arc;

use lake_gateway_base::apart;
use lake_proto::Fault;
use lake_syntax::{
    Expr, Literal, Maintenance, Name, Plan, PlanId, RelationKind, Statement, StatementKind, TableBinding, path_name,
};

use super::Client;
use crate::describe::CATALOG;
use crate::iceberg::Catalogs;
use crate::names::DEFAULT;
use crate::problem::unsupported;
use crate::tables::{DATABASE_FOLDER, delta_path, in_public, name_or_path, private_name, shared_name, split_version};

const CHANGES: &str = "table_changes";

impl Client {
    /// # Errors
    /// `invalid-job` for a path where no table can be, and for a catalogue that is not served; those of the store.
    pub(crate) async fn bind_tables(&self, statement: &mut Statement) -> Result<(), Fault> {
        let catalogs = self.catalogs();
        bind_default_qualifiers(statement);
        let mut bindings = Vec::new();
        for id in statement.tree.plan_ids() {
            if let Some(table) = changed_table(statement, id) {
                statement.bind_table_function(id, CHANGES, self.bind_in(&catalogs, &table).await?);
            } else if let Plan::Table { name, .. } = &statement.tree[id] {
                let name = name.clone();
                let binding = self.bind_source(&catalogs, statement, id, &name).await?;
                bindings.extend((binding.name != name).then_some((id, binding)));
            }
        }
        statement.bind_tables(bindings);
        self.bind_targets(&catalogs, statement).await
    }

    /// The name that the engine has for a table.
    pub(crate) async fn bind_name(&self, name: &[String]) -> Result<Name, Fault> {
        Box::pin(self.bind_in(&self.catalogs(), name)).await
    }

    async fn bind_source(
        &self,
        catalogs: &Catalogs,
        statement: &mut Statement,
        id: PlanId,
        name: &Name,
    ) -> Result<TableBinding, Fault> {
        if let (Some(path), Plan::Table { version: None, is_stream: false, .. }) = (delta_path(name), &statement.tree[id])
            && let Some((table, version)) = split_version(path, &mut statement.tree)
            // A table may have such a name.
            && Box::pin(self.files.has_delta_log(path)).await != Some(true)
        {
            return Ok(TableBinding {
                name: Box::pin(self.bind_path(table)).await?,
                version: Some(Some(version)),
                keeps_alias: false,
            });
        }
        let keeps_alias = catalogs.table_folder(name)?.is_some();
        Ok(TableBinding { name: self.bind_in(catalogs, name).await?, version: None, keeps_alias })
    }

    async fn bind_targets(&self, catalogs: &Catalogs, statement: &mut Statement) -> Result<(), Fault> {
        match &mut statement.kind {
            StatementKind::Maintenance(name, Maintenance::Convert(_)) => {
                if let [format, path] = name.as_slice()
                    && format.eq_ignore_ascii_case("parquet")
                {
                    *name = path_name(path);
                }
            }
            StatementKind::DropSchema(drop) => {
                if let [catalog, schema] = drop.name.as_slice() {
                    self.check_catalog(catalog, schema, None)?;
                }
            }
            StatementKind::Change(change) => {
                let written = change.table.clone();
                change.table = self.bind_in(catalogs, &written).await?;
                let qualifier = match written.last().zip(catalogs.table_folder(&written)?) {
                    Some((last, _)) => vec![change.alias.get_or_insert_with(|| last.clone()).clone()],
                    None => change.table.clone(),
                };
                if qualifier != written {
                    statement.requalify(&written, &qualifier);
                }
                return Ok(());
            }
            _ => {}
        }
        // Other catalogues have neither views nor rights, and a schema of the warehouse may be called like one.
        let is_of_warehouse = match &statement.kind {
            StatementKind::Drop(drop) => drop.kind == RelationKind::View,
            kind => matches!(kind, StatementKind::CreateView(_) | StatementKind::Access(_)),
        };
        let none = Catalogs::default();
        for name in statement.kind.table_names_mut() {
            if is_of_warehouse && name.len() > 2 && catalogs.table_folder(name)?.is_some() {
                let remedy = "tables of this catalog are read, written, created, altered and dropped";
                return Err(unsupported(&format!("the name {} at this place", name.join(".")), remedy));
            }
            *name = self.bind_in(if is_of_warehouse { &none } else { catalogs }, name).await?;
        }
        Ok(())
    }

    async fn bind_in(&self, catalogs: &Catalogs, name: &[String]) -> Result<Name, Fault> {
        match catalogs.table_folder(name)?.as_deref().or(delta_path(name)) {
            Some(path) => Box::pin(self.bind_path(path)).await,
            None => {
                if let [catalog, schema, table] = name {
                    self.check_catalog(catalog, schema, Some(table))?;
                }
                Ok(in_public(name))
            }
        }
    }

    fn check_catalog(&self, catalog: &str, schema: &str, table: Option<&str>) -> Result<(), Fault> {
        if [CATALOG, "lake"].iter().any(|own| catalog.eq_ignore_ascii_case(own))
            || self.catalogs().get(catalog).is_some()
        {
            return Ok(());
        }
        self.warn(format!(
            "there is no catalog {catalog}: its tables are those of the warehouse, as under any other such name"
        ));
        self.catalog_aliases.lock().record(catalog, schema, table)
    }

    async fn bind_path(&self, path: &str) -> Result<Name, Fault> {
        let root = self.warehouse.root();
        if !self.warehouse.policy().has_process_rights {
            return shared_name(path, root, &apart::entries(&self.warehouse).await?);
        }
        // A folder that has a log is that table, and never stands for a named one elsewhere.
        let may_be_alias =
            path.contains(DATABASE_FOLDER) && Box::pin(self.files.has_delta_log(path)).await != Some(true);
        let entries = if may_be_alias { apart::entries(&self.warehouse).await? } else { Arc::default() };
        // Absolute paths still work after the program has removed its working directory.
        private_name(path, &std::env::current_dir().unwrap_or_default(), root, &entries)
    }
}

/// The table of `table_changes` or `table_changes_by_path`.
fn changed_table(statement: &Statement, id: PlanId) -> Option<Name> {
    let Plan::TableFunction(call) = &statement.tree[id] else { return None };
    match (call.name.strip_prefix(CHANGES)?, &statement.tree[*call.arguments.first()?]) {
        ("", Expr::Column { parts, .. }) => Some(parts.clone()),
        ("", Expr::Literal(Literal::String(name))) => Some(name_or_path(name)),
        ("_by_path", Expr::Literal(Literal::String(path))) => Some(path_name(path)),
        _ => None,
    }
}

/// `default.t.x` is a column of the table `t`, however the statement names that.
fn bind_default_qualifiers(statement: &mut Statement) {
    if !statement.text.to_ascii_lowercase().contains(DEFAULT) {
        return;
    }
    let mut tables: BTreeSet<String> =
        statement.kind.table_names_mut().iter().filter_map(|name| name.last().cloned()).collect();
    for id in statement.tree.plan_ids() {
        if let Plan::Table { name, .. } = &statement.tree[id] {
            tables.extend(name.last().cloned());
        }
    }
    for table in tables {
        let name = [CATALOG.to_owned(), DEFAULT.to_owned(), table];
        let [_, in_schema @ ..] = &name;
        for written in [name.as_slice(), in_schema] {
            statement.requalify(written, &in_public(written));
        }
    }
}
