//! GRANT and REVOKE, and the rights that every other statement takes. Pure, but for [`Session::permit`], which each statement of
//! each door passes. What queries read is looked at where their names are found, in `names` and `older`.

use std::collections::BTreeSet;

use datafusion::sql::sqlparser::ast::{
    self, Action, GrantObjects, GranteeName, GranteesType, Ident, ObjectName, Privileges,
};
use lake_engine_base::Result;
use lake_engine_tables::catalog::{
    Edit, Grant, Grantee, Grants, Objects, Otherwise, Outside, Right, Scope, User, denied,
};
use lake_job::TableName;

use super::session::Session;
use super::statement::{Asked, PUBLIC, Reading, refused};

const GRANTED: &str = "GRANT and REVOKE take SELECT, INSERT, UPDATE, DELETE, CREATE or ALL, ON a TABLE, SCHEMA, DATABASE or \
                       ALL TABLES IN SCHEMA, or a ROLE alone";

impl Reading<'_> {
    pub(super) fn grant(self, grant: &ast::Grant) -> Result<Asked> {
        if grant.with_grant_option || grant.as_grantor.is_some() || grant.current_grants.is_some() {
            return Err(refused("only owners and administrators grant rights: leave out what follows the users"));
        }
        self.rights(&grant.privileges, grant.objects.as_ref(), &grant.grantees, false)
    }

    pub(super) fn revoke(self, revoke: &ast::Revoke) -> Result<Asked> {
        self.rights(&revoke.privileges, revoke.objects.as_ref(), &revoke.grantees, true)
    }

    fn rights(
        self,
        privileges: &Privileges,
        objects: Option<&GrantObjects>,
        grantees: &[ast::Grantee],
        is_revoked: bool,
    ) -> Result<Asked> {
        let (mut scopes, mut within, mut is_of_tables) = (Vec::new(), Vec::new(), false);
        match objects {
            Some(GrantObjects::Tables(names) | GrantObjects::Views(names)) => {
                is_of_tables = true;
                for name in names {
                    scopes.push(Scope::Table(self.table(name)?));
                }
            }
            Some(GrantObjects::AllTablesInSchema { schemas } | GrantObjects::AllViewsInSchema { schemas }) => {
                is_of_tables = true;
                for name in schemas {
                    within.push(self.schema_of(name)?);
                }
            }
            Some(GrantObjects::Schemas(names)) => {
                for name in names {
                    scopes.push(Scope::Schema(self.schema_of(name)?));
                }
            }
            // There is one warehouse, whatever its name.
            Some(GrantObjects::Databases(_)) => scopes.push(Scope::Warehouse),
            Some(_) => return Err(refused(GRANTED)),
            None => scopes = roles(privileges)?,
        }
        let mut rights = if objects.is_some() { rights(privileges, is_revoked)? } else { [Right::Member].into() };
        if is_of_tables && rights.remove(&Right::Create) && matches!(privileges, Privileges::Actions(_)) {
            return Err(refused("CREATE is a right to a schema: GRANT CREATE ON SCHEMA … TO …"));
        }
        let (grantees, columns) = (grantees.iter().map(grantee).collect::<Result<_>>()?, columns(privileges));
        if !columns.is_empty() && (!is_of_tables || !within.is_empty()) {
            return Err(refused("columns are granted on single tables and views: GRANT SELECT (a, b) ON gold.t TO …"));
        }
        Ok(Asked::Grant { grant: Grant { rights, columns, scopes, grantees, is_revoked }, within })
    }

    /// A schema as names of tables have it.
    fn schema_of(self, name: &ObjectName) -> Result<String> {
        let name = self.one(name)?;
        Ok(if name == PUBLIC { String::new() } else { name })
    }
}

fn rights(privileges: &Privileges, is_revoked: bool) -> Result<BTreeSet<Right>> {
    let Privileges::Actions(actions) = privileges else { return Ok(Right::ALL.into()) };
    let mut rights = BTreeSet::new();
    for action in actions {
        rights.insert(match action {
            Action::Select { columns: None } => Right::Select,
            Action::Insert { columns: None } => Right::Insert,
            Action::Update { columns: None } => Right::Update,
            Action::Delete => Right::Delete,
            Action::Create { .. } => Right::Create,
            // Scripts for PostgreSQL grant it with each other right, which is enough here.
            Action::Usage | Action::Connect if !is_revoked => continue,
            Action::Usage | Action::Connect => {
                return Err(refused(
                    "a right inside a schema is enough to use it: REVOKE ALL ON SCHEMA, and ON ALL TABLES IN SCHEMA",
                ));
            }
            Action::Select { .. } => continue,
            Action::Insert { .. } | Action::Update { .. } => {
                return Err(refused("only SELECT is granted on single columns: grant INSERT and UPDATE on the table"));
            }
            _ => return Err(refused(GRANTED)),
        });
    }
    Ok(rights)
}

/// Those after SELECT, in lower case.
fn columns(privileges: &Privileges) -> BTreeSet<String> {
    let Privileges::Actions(actions) = privileges else { return BTreeSet::new() };
    let lists = actions.iter().filter_map(|action| match action {
        Action::Select { columns } => columns.as_ref(),
        _ => None,
    });
    lists.flatten().map(|column| column.value.to_lowercase()).collect()
}

/// `GRANT ROLE staff TO ann`
fn roles(privileges: &Privileges) -> Result<Vec<Scope>> {
    let Privileges::Actions(actions) = privileges else { return Err(refused(GRANTED)) };
    let mut roles = Vec::with_capacity(actions.len());
    for action in actions {
        let Action::Role { role } = action else { return Err(refused(GRANTED)) };
        roles.push(Scope::Role(only(role)?));
    }
    Ok(roles)
}

fn grantee(grantee: &ast::Grantee) -> Result<Grantee> {
    match (&grantee.grantee_type, &grantee.name) {
        (GranteesType::Public, _) => Ok(None),
        (
            GranteesType::None | GranteesType::User | GranteesType::Role | GranteesType::Group,
            Some(GranteeName::ObjectName(name)),
        ) => only(name).map(Some),
        _ => Err(refused("rights are granted to users, roles and PUBLIC")),
    }
}

pub(super) fn only(name: &ObjectName) -> Result<String> {
    match name.0.as_slice() {
        [part] => part.as_ident().map(person).ok_or_else(|| refused(GRANTED)),
        _ => Err(refused(&format!("'{name}' is no user or role: write a name with dots or '@' in quotes"))),
    }
}

/// A user or role as the file of users has it. The case counts in quotes alone.
fn person(name: &Ident) -> String {
    if name.quote_style.is_some() { name.value.clone() } else { name.value.to_lowercase() }
}

impl Asked {
    /// The table that it makes, or whose rows, columns or properties it changes.
    pub(super) fn written_table(&self) -> Option<&TableName> {
        match self {
            Self::NewTable { name, is_temporary: false, .. }
            | Self::Alter { name, .. }
            | Self::Register { name, .. }
            | Self::Change { edit: Edit::CommentOnTable { name, .. } | Edit::CommentOnColumn { name, .. }, .. }
            | Self::Truncate(name) => Some(name),
            Self::MoreRows { insert, .. } => Some(&insert.table),
            Self::Write { name, .. } => Some(name),
            Self::Rework(change) => Some(&change.table),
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
            Self::Rows(_)
            | Self::Explanation { .. }
            | Self::Tables { .. }
            | Self::Schemas
            | Self::Views { .. }
            | Self::Columns(_)
            | Self::QueryColumns(_)
            // Each of them is permitted by itself.
            | Self::MultiInsert(_)
            | Self::Definition(_)
            | Self::Detail(_)
            | Self::Refresh(_)
            | Self::Schema(_)
            | Self::TimeZone(_)
            | Self::NewView { is_temporary: true, .. }
            | Self::Rename { is_temporary: true, .. }
            | Self::NewTable { is_temporary: true, .. }
            // The warehouse looks itself.
            | Self::Function(..)
            | Self::History { .. }
            | Self::Upkeep(_) => Vec::new(),
            Self::NewView { name, otherwise, .. } | Self::NewTable { name, otherwise, .. } => {
                let replaced = (*otherwise == Otherwise::Replace).then(|| (Right::Own, table(name)));
                std::iter::once((Right::Create, schema(name))).chain(replaced).collect()
            }
            Self::DropTable { name, .. } | Self::Alter { name, .. } => {
                vec![(Right::Own, table(name))]
            }
            // DROP checks each name when it knows what that means.
            Self::Relations(command) => command.refreshed().map(|name| (Right::Own, table(name))).into_iter().collect(),
            Self::Register { name, .. } => vec![(Right::Create, schema(name))],
            Self::NewSchema(_) => vec![(Right::Create, Scope::Warehouse)],
            Self::Rename { from, to, .. } => vec![(Right::Own, table(from)), (Right::Create, schema(to))],
            Self::MoreRows { insert, .. } => insert.write.rights(&insert.table),
            Self::Write { name, write, .. } => write.rights(name),
            Self::Rework(change) => change.rights().into_iter().map(|right| (right, table(&change.table))).collect(),
            Self::Truncate(name) => vec![(Right::Delete, table(name))],
            Self::Delta(command) => command.needs(),
            Self::NoSchema { name, is_cascade, .. } => {
                let views = objects.views.keys().filter(|view| *is_cascade && view.schema == *name);
                let views = views.map(|view| (Right::Own, table(view)));
                std::iter::once((Right::Create, Scope::Warehouse)).chain(views).collect()
            }
            Self::Grant { grant, within } => {
                let schemas = within.iter().map(|schema| Scope::Schema(schema.clone()));
                grant.scopes.iter().cloned().chain(schemas).map(|scope| (Right::Own, scope)).collect()
            }
            Self::Change { edit, .. } => vec![match edit {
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
    pub(super) async fn permit(&self, asked: &Asked) -> Result<()> {
        // Its folder decides, also for administrators.
        if let Some(name) = asked.written_table().filter(|name| Outside::location(name).is_some()) {
            return self.warehouse.tables.check_right(&Grants::default(), &self.caller.user, Right::Own, name);
        }
        // To look at the catalogue twice would slow queries down.
        let is_query = matches!(asked, Asked::Rows(_) | Asked::Explanation { .. });
        if is_query || self.caller.user == User::Administrator {
            return Ok(());
        }
        let sight = self.sight().await?;
        let (objects, own) = (&sight.objects, self.own());
        if objects.grants.is_open() {
            // Otherwise the first client could close the warehouse to all others.
            let is_of_rights = matches!(asked, Asked::Grant { .. } | Asked::Change { edit: Edit::Own { .. }, .. });
            return if is_of_rights { Err(denied(Right::Own, &Scope::Warehouse)) } else { Ok(()) };
        }
        let is_temporary = match asked {
            Asked::DropTable { name, .. } => own.tables.contains_key(name),
            Asked::Alter { name, .. } | Asked::Rename { from: name, .. } | Asked::Truncate(name) => {
                self.is_writable_temporary(name)
            }
            Asked::MoreRows { insert, .. } => self.is_writable_temporary(&insert.table),
            Asked::Rework(change) => self.is_writable_temporary(&change.table),
            Asked::Change { edit: Edit::DropView { name, .. }, .. } => own.views.contains_key(name),
            _ => false,
        };
        if is_temporary {
            return Ok(());
        }
        for (right, scope) in asked.needs(objects) {
            let Err(refusal) = objects.grants.check(&self.caller.user, right, &scope) else { continue };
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
