//! The rights that each statement takes. Pure, but for [`Session::permit`], which each statement of
//! each door passes. What queries read is looked at where their names are found, in `planner`.

use lake_engine_base::Result;
use lake_engine_tables::catalog::{CreateMode, Edit, Grants, Objects, Outside, Right, Scope, User, denied};
use lake_job::TableName;

use super::Session;
use crate::statement::bound::{BoundStatement, PUBLIC};

impl BoundStatement {
    /// The table that it makes, or whose rows, columns or properties it changes.
    pub(crate) fn written_table(&self) -> Option<&TableName> {
        match self {
            Self::CreateTable { name, is_temporary: false, .. }
            | Self::AlterTable { name, .. }
            | Self::RegisterTable { name, .. }
            | Self::EditCatalog {
                edit: Edit::CommentOnTable { name, .. } | Edit::CommentOnColumn { name, .. }, ..
            }
            | Self::Truncate(name) => Some(name),
            Self::Insert { insert, .. } => Some(&insert.table),
            Self::Write { name, .. } => Some(name),
            Self::ChangeRows(change) => Some(&change.table),
            Self::Delta(command) => Some(&command.table),
            Self::Relations(command) => command.refreshed(),
            _ => None,
        }
    }

    /// The rights that it takes, besides those to read what its query reads.
    fn needs(&self, objects: &Objects) -> Vec<(Right, Scope)> {
        let table = |name: &TableName| Scope::Table(name.clone());
        let schema = |name: &TableName| Scope::Schema(name.schema.clone());
        match self {
            Self::Query(_)
            | Self::Explain { .. }
            | Self::UseCatalog(_)
            | Self::SetRole(_)
            | Self::DescribeQuery(_)
            // Each of them is permitted by itself.
            | Self::MultiInsert(_)
            | Self::Refresh(..)
            | Self::UseSchema(_)
            | Self::SetTimeZone(_)
            | Self::CreateView { is_temporary: true, .. }
            | Self::Rename { is_temporary: true, .. }
            | Self::CreateTable { is_temporary: true, .. }
            // The warehouse looks itself.
            | Self::Function(..)
            | Self::Show(..)
            | Self::Maintenance(_) => Vec::new(),
            Self::CreateView { name, mode, .. } | Self::CreateTable { name, mode, .. } => {
                let replaced = (*mode == CreateMode::OrReplace).then(|| (Right::Own, table(name)));
                std::iter::once((Right::Create, schema(name))).chain(replaced).collect()
            }
            Self::DropTable { name, .. } | Self::AlterTable { name, .. } => {
                vec![(Right::Own, table(name))]
            }
            // DROP checks each name when it knows what that means.
            Self::Relations(command) => command.refreshed().map(|name| (Right::Own, table(name))).into_iter().collect(),
            Self::RegisterTable { name, .. } => vec![(Right::Create, schema(name))],
            Self::CreateRole { name, .. } => vec![(Right::Own, Scope::Role(name.clone()))],
            Self::CreateSchema(_) => vec![(Right::Create, Scope::Warehouse)],
            Self::Rename { from, to, .. } => vec![(Right::Own, table(from)), (Right::Create, schema(to))],
            Self::Insert { insert, .. } => insert.write.rights(&insert.table),
            Self::Write { name, write, .. } => write.rights(name),
            Self::ChangeRows(change) => change.rights().into_iter().map(|right| (right, table(&change.table))).collect(),
            Self::Truncate(name) => vec![(Right::Delete, table(name))],
            Self::Delta(command) => command.needs(),
            Self::DropSchema { name, is_cascade, .. } => {
                let views = objects.views.keys().filter(|view| *is_cascade && view.schema == *name);
                let views = views.map(|view| (Right::Own, table(view)));
                std::iter::once((Right::Create, Scope::Warehouse)).chain(views).collect()
            }
            Self::Grant { grant, within } => {
                let schemas = within.iter().map(|schema| Scope::Schema(schema.clone()));
                grant.scopes.iter().cloned().chain(schemas).map(|scope| (Right::Own, scope)).collect()
            }
            Self::EditCatalog { edit, .. } => vec![match edit {
                Edit::SetSchemaOptions { name, .. } => (Right::Create, Scope::Schema(name.clone())),
                Edit::CommentOnSchema { name, .. } if name == PUBLIC => (Right::Create, Scope::Schema(String::new())),
                Edit::CommentOnSchema { name, .. } => (Right::Create, Scope::Schema(name.clone())),
                Edit::DropView { name, .. }
                | Edit::Rule { table: name, .. }
                | Edit::CommentOnTable { name, .. }
                | Edit::CommentOnColumn { name, .. }
                | Edit::CommentOnView { name, .. } => (Right::Own, table(name)),
                // Only administrators give tables away: a view reads what its owner may.
                _ => (Right::Own, Scope::Warehouse),
            }],
        }
    }
}

impl Session {
    /// Refuses a statement for which its client has no right.
    ///
    /// # Errors
    /// `denied` (code `no-right`); those of the store.
    pub(crate) async fn permit(&self, statement: &BoundStatement) -> Result<()> {
        // Its folder decides, also for administrators.
        if let Some(name) = statement.written_table().filter(|name| Outside::location(name).is_some()) {
            return self.warehouse.tables.check_right(&Grants::default(), &self.user(), Right::Own, name);
        }
        // To look at the catalogue twice would slow queries down.
        let is_query = matches!(statement, BoundStatement::Query(_) | BoundStatement::Explain { .. });
        // A client can leave a role that it has lost.
        if is_query || matches!(statement, BoundStatement::SetRole(_)) || self.user() == User::Administrator {
            return Ok(());
        }
        let sight = self.sight().await?;
        let (objects, own) = (&sight.objects, self.own());
        if objects.grants.is_open() {
            // Otherwise the first client could close the warehouse to all others.
            let is_of_rights = matches!(
                statement,
                BoundStatement::Grant { .. }
                    | BoundStatement::CreateRole { .. }
                    | BoundStatement::EditCatalog { edit: Edit::Own { .. }, .. }
            );
            return if is_of_rights { Err(denied(Right::Own, &Scope::Warehouse)) } else { Ok(()) };
        }
        let is_temporary = match statement {
            BoundStatement::DropTable { name, .. } => own.tables.contains_key(name),
            BoundStatement::AlterTable { name, .. }
            | BoundStatement::Rename { from: name, .. }
            | BoundStatement::Truncate(name) => self.is_writable_temporary(name),
            BoundStatement::Insert { insert, .. } => self.is_writable_temporary(&insert.table),
            BoundStatement::ChangeRows(change) => self.is_writable_temporary(&change.table),
            BoundStatement::EditCatalog { edit: Edit::DropView { name, .. }, .. } => own.views.contains_key(name),
            _ => false,
        };
        if is_temporary {
            return Ok(());
        }
        for (right, scope) in statement.needs(objects) {
            let Err(refusal) = objects.grants.check(&self.user(), right, &scope) else { continue };
            // What is not there is for the statement to report.
            if let Scope::Table(name) = &scope
                && !objects.views.contains_key(name)
                && objects.location(name).is_none()
                && sight.open(&self.warehouse.tables, name).await?.is_none()
            {
                continue;
            }
            return Err(refusal);
        }
        Ok(())
    }
}
