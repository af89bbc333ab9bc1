//! What a session does with statements that change something. Edge.

use datafusion::common::ScalarValue;
use datafusion::prelude::SessionContext;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::CONFLICT;
use lake_engine_tables::catalog::{Edit, Grant, Otherwise, Outside, Scope, User, name_taken};
use lake_job::TableName;

use super::bound::{BoundStatement, refused};
use super::changes::RowChange;
use super::changing::Found;
use super::file_tables::FileStorage;
use super::inserts::Insert;
use super::session::Session;
use super::transaction::Sight;
use super::view::Planned;
use super::writes::{self, Matching, SaveMode, Writing};
use super::{Answer, Entry, EntryKind, dependents, materialized, mistakes, rules};

impl Session {
    pub(super) async fn insert(&self, insert: &Insert, planned: Planned) -> Result<Answer> {
        let (name, mut write) = (&insert.table, insert.write.clone());
        let sight = self.sight().await?;
        self.check_writable(&sight, name)?;
        if insert.is_by_name {
            let columns = planned.plan.schema().fields().iter().map(|field| field.name().clone());
            write.matching = Matching::ByPosition(columns.collect());
        }
        // dbt lists the partition columns of its model, which the table need not have.
        let is_lenient = self.answers_as_delta() && write.mode == SaveMode::Overwrite;
        let partition = insert.partition.as_ref().filter(|partition| !is_lenient || partition.fixed().next().is_some());
        if let Some((storage, stored)) = sight.file_table(name) {
            return Box::pin(self.write_files(&storage, &stored, planned, &write, partition))
                .await
                .map(writes::inserted);
        }
        let writing = self.writing(name, &planned.context, &sight);
        let table = writes::open(&self.warehouse, &sight, name).await?;
        Box::pin(writing.save_into(table, planned.plan, &write, partition)).await.map(writes::inserted)
    }

    /// All queries are planned before the first table is written, so that none reads what another has added.
    pub(super) async fn insert_all(&self, inserts: &[BoundStatement]) -> Result<Answer> {
        let (mut plans, mut total) = (Vec::with_capacity(inserts.len()), 0);
        for statement in inserts {
            let BoundStatement::Insert { insert, query } = statement else { continue };
            Box::pin(self.permit(statement)).await?;
            self.check_there(&self.sight().await?, &insert.table).await?;
            plans.push((statement, insert, Box::pin(self.plan_statement(statement, query)).await?));
        }
        for (statement, insert, planned) in plans {
            let _held = Box::pin(self.hold(statement)).await?;
            if let Answer::Done { rows: Some(rows), .. } = Box::pin(self.insert(insert, planned)).await? {
                total += rows;
            }
            self.invalidate_caches(statement, Box::pin(self.changed_location(statement)).await.as_deref());
        }
        Ok(writes::inserted(total))
    }

    /// Changes rows that are there. When others have written the table meanwhile, it is done again on what they have left.
    pub(super) async fn change_rows(&self, change: &RowChange, parameters: &[ScalarValue]) -> Result<Answer> {
        let mut attempt = 0;
        loop {
            attempt += 1;
            let found = Box::pin(self.found(change)).await?;
            match Box::pin(found.apply(self, change, parameters)).await {
                Err(error) if error.code() == CONFLICT && attempt < writes::ATTEMPTS => {}
                Err(error) => return Err(error),
                Ok(changes) => {
                    let rows = Some(changes.inserted + changes.updated + changes.deleted);
                    if change.upsert.is_some() {
                        return Ok(writes::inserted(changes.inserted + changes.updated));
                    }
                    return Ok(Answer::Done { command: change.command().to_owned(), rows, changes: Some(changes) });
                }
            }
        }
    }

    /// The rows that a statement changes, planned over the table as it is now.
    pub(super) async fn found(&self, change: &RowChange) -> Result<Found> {
        let names = self.names().await?;
        self.check_writable(&names.sight, &change.table)?;
        Box::pin(Found::of(self, names, change)).await
    }

    pub(super) async fn truncate(&self, name: &TableName) -> Result<Answer> {
        let mut attempt = 0;
        loop {
            attempt += 1;
            let sight = self.sight().await?;
            self.check_writable(&sight, name)?;
            if let Some((storage, columns)) = sight.file_table(name) {
                return Box::pin(self.truncate_files(&storage, &columns)).await.map(|()| done("TRUNCATE TABLE"));
            }
            let table = writes::open(&self.warehouse, &sight, name).await?;
            match self.writing(name, &self.context, &sight).remove_all(table, "TRUNCATE").await {
                Err(error) if error.code() == CONFLICT && attempt < writes::ATTEMPTS => {}
                Err(error) => return Err(error),
                Ok(()) => return Ok(done("TRUNCATE TABLE")),
            }
        }
    }

    /// Gives a table or a view another name. No file moves.
    pub(super) async fn rename(&self, from: &TableName, to: &TableName, otherwise: Otherwise) -> Result<Answer> {
        if self.is_writable_temporary(from) {
            return Box::pin(self.rename_temporary_table(from, to)).await;
        }
        writes::check_name(to)?;
        self.move_temporary_aside(to);
        if Outside::location(to).is_some() {
            return Err(is_elsewhere(to));
        }
        let (sight, tables) = (self.sight().await?, &self.warehouse.tables);
        if sight.open(tables, to).await?.is_some() {
            return Err(name_taken("table", to));
        }
        let (from, to) = (from.clone(), to.clone());
        let edit = if sight.open(tables, &from).await?.is_some() {
            let path = tables.stored_place(&sight.objects, &from).ok_or_else(|| is_elsewhere(&from))?;
            Edit::RenameTable { from, to, path }
        } else if sight.objects.views.contains_key(&from) {
            Edit::RenameView { from, to }
        } else if otherwise == Otherwise::Leave {
            return Ok(done("ALTER TABLE"));
        } else {
            return Err(self.no_table(&from).await);
        };
        self.change(&edit, "ALTER TABLE").await
    }

    /// REFRESH TABLE
    pub(super) async fn refresh(&self, name: &TableName) -> Result<Answer> {
        self.warehouse.forget_names().await;
        if !self.has_temporary(&name.table) {
            self.check_there(&self.sight().await?, name).await?;
        }
        Ok(done("REFRESH"))
    }

    pub(super) fn writing<'a>(
        &'a self,
        name: &'a TableName,
        context: &'a SessionContext,
        sight: &'a Sight,
    ) -> Writing<'a> {
        Writing { session: self, context, name, sight, options: None }
    }

    /// Refuses to change the rows of what keeps them.
    fn check_writable(&self, sight: &Sight, name: &TableName) -> Result<()> {
        if sight.temporary.contains_key(name) {
            return Ok(());
        }
        self.check_not_own(name)?;
        materialized::check_is_table(&sight.objects, name)
    }

    /// Refuses to write what is temporary here, and may be a table to others.
    pub(super) fn check_not_own(&self, name: &TableName) -> Result<()> {
        let own = self.own();
        if own.views.contains_key(name) {
            return Err(writes::is_view(name));
        }
        if self.is_writable_temporary(name) {
            return Err(refused(&format!("{name} is a temporary table, which has no log: copy its rows into a table")));
        }
        if own.tables.contains_key(name) {
            let message = format!(
                "{name} is a temporary table, which keeps the rows that it was made with: CREATE OR REPLACE TEMPORARY TABLE \
                 gives it others"
            );
            return Err(refused(&message));
        }
        Ok(())
    }

    /// Whose is what this client makes. Until rights are granted, all belongs to the administrators.
    pub(super) fn owner(&self, sight: &Sight) -> User {
        if sight.objects.grants.is_open() { User::Administrator } else { self.user() }
    }

    /// Gives or takes rights, also to each table and view that the schemas `within` have by now.
    pub(super) async fn grant(&self, grant: &Grant, within: &[String]) -> Result<Answer> {
        let mut grant = grant.clone();
        let command = if grant.is_revoked { "REVOKE" } else { "GRANT" };
        if !within.is_empty() {
            let sight = self.sight().await?;
            for schema in within {
                self.check_schema(&sight, schema).await?;
            }
            // Temporary tables have no place.
            let is_there = |entry: &&Entry| entry.kind == EntryKind::View || !entry.location.is_empty();
            let entries = self.entries().await?;
            let inside = entries.iter().filter(is_there).filter(|entry| within.contains(&entry.name.schema));
            grant.scopes.extend(inside.map(|entry| Scope::Table(entry.name.clone())));
        }
        if grant.rights.is_empty() && grant.columns.is_empty() {
            return Ok(done(command));
        }
        let (before, edit) = (self.sight().await?.objects, Edit::Grant(grant));
        let answer = self.change(&edit, command).await?;
        if before.grants.is_open() && !before.after(edit)?.grants.is_open() {
            *self.warning.lock() = dependents::first_grant_warning(&before);
        }
        Ok(answer)
    }

    /// Changes the catalogue.
    pub(super) async fn change(&self, edit: &Edit, command: &str) -> Result<Answer> {
        if self.drops_own(edit) {
            return Ok(done(command));
        }
        let sight = self.sight().await?;
        let left = Box::pin(self.comment_in_log(edit)).await?;
        if left.is_none() {
            self.check(&sight, edit).await?;
        }
        let edit = left.as_ref().unwrap_or(edit);
        // In a transaction a mistake is found now, and not at its end.
        sight.objects.after(edit.clone())?;
        Box::pin(self.edit(edit.clone())).await?;
        *self.warning.lock() =
            dependents::warning(&sight.objects, edit).or_else(|| rules::warning(&sight.objects, edit));
        self.warehouse.forget_names().await;
        Ok(done(command))
    }

    /// Whether it was about a temporary view, which is gone now.
    fn drops_own(&self, edit: &Edit) -> bool {
        let Edit::DropView { name, .. } = edit else { return false };
        self.views.lock().remove(name).is_some()
    }

    /// Refuses a change that does not go with the tables that are there.
    async fn check(&self, sight: &Sight, edit: &Edit) -> Result<()> {
        match edit {
            Edit::CommentOnTable { name, .. } if sight.open(&self.warehouse.tables, name).await?.is_none() => {
                Err(self.no_table(name).await)
            }
            Edit::CommentOnColumn { name, column, .. } => {
                let table = sight.open(&self.warehouse.tables, name).await?;
                let of_view = sight.objects.views.get(name).map(|view| view.columns.clone());
                let Some(columns) = table.map(|table| table.schema().clone()).or(of_view) else {
                    return Err(self.no_table(name).await);
                };
                if columns.field_with_name(column).is_ok() {
                    return Ok(());
                }
                let names: Vec<&str> = columns.fields().iter().map(|field| field.name().as_str()).collect();
                let message = format!("column '{column}' is not there: {name} has {}", names.join(", "));
                Err(EngineError::invalid("write-columns", message))
            }
            Edit::Rule { table, edit } => Box::pin(self.check_rule(table, edit)).await,
            Edit::Grant(Grant { scopes, columns, is_revoked: false, .. }) => {
                self.check_scopes(sight, scopes).await?;
                for scope in scopes {
                    if let Scope::Table(name) = scope {
                        self.check_columns(sight, name, columns).await?;
                    }
                }
                Ok(())
            }
            Edit::DropView { name, .. } if FileStorage::find(&sight.objects, name).is_some() => {
                Err(refused(&format!("{name} is a table: write DROP TABLE")))
            }
            Edit::Own { name, .. } => self.check_there(sight, name).await,
            Edit::CommentOnSchema { name, .. } | Edit::SetSchemaOptions { name, .. }
                if !self.has_schema(sight, name).await? =>
            {
                Err(no_schema(name))
            }
            _ => Ok(()),
        }
    }

    /// Refuses tables and schemas that are not there.
    pub(super) async fn check_scopes(&self, sight: &Sight, scopes: &[Scope]) -> Result<()> {
        for scope in scopes {
            match scope {
                Scope::Table(name) => self.check_there(sight, name).await?,
                Scope::Schema(name) => self.check_schema(sight, name).await?,
                Scope::Warehouse | Scope::Role(_) => {}
            }
        }
        Ok(())
    }

    /// Refuses what is neither a table nor a view.
    async fn check_there(&self, sight: &Sight, name: &TableName) -> Result<()> {
        let is_there =
            sight.objects.views.contains_key(name) || sight.open(&self.warehouse.tables, name).await?.is_some();
        if is_there { Ok(()) } else { Err(self.no_table(name).await) }
    }

    /// Refuses a schema that is not there. That of tables without one has no name.
    async fn check_schema(&self, sight: &Sight, name: &str) -> Result<()> {
        if name.is_empty() || self.has_schema(sight, name).await? { Ok(()) } else { Err(no_schema(name)) }
    }

    pub(super) async fn no_table(&self, name: &TableName) -> EngineError {
        let entries = self.warehouse.entries().await.unwrap_or_default();
        EngineError::not_found("table", mistakes::no_table(&name.to_string(), &entries))
    }

    pub(super) async fn has_schema(&self, sight: &Sight, name: &str) -> Result<bool> {
        // The transaction may have made it.
        let is_kept = sight.objects.schemas.contains_key(name);
        Ok(is_kept || self.warehouse.schemas().await?.iter().any(|schema| schema == name))
    }
}

pub(super) fn no_schema(name: &str) -> EngineError {
    EngineError::not_found("schema", format!("there is no schema {name}: SHOW SCHEMAS lists them"))
}

/// The refusal to drop or rename a table whose place the warehouse does not decide.
pub(super) fn is_elsewhere(name: &TableName) -> EngineError {
    refused(&match Outside::location(name) {
        Some(url) => format!("the table at '{url}' is outside the warehouse: remove or move its files in the store"),
        None => format!("a job says where table {name} is: remove or rename it there"),
    })
}

/// A table was made of so many rows; `None` when there was one.
pub(super) fn made(command: &str, rows: Option<u64>) -> Answer {
    match rows.filter(|_| command == "SELECT") {
        Some(rows) => Answer::Done { command: command.to_owned(), rows: Some(rows), changes: None },
        None => done("CREATE TABLE"),
    }
}

pub(super) fn done(command: &str) -> Answer {
    Answer::Done { command: command.to_owned(), rows: None, changes: None }
}
