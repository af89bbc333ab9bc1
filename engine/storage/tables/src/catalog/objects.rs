//! What the folders of a warehouse cannot say: views, comments, schemas without tables, tables that are not in the folder of
//! their name, and who may do what. A change is a function from one state to the next, so that it can be done again on what
//! others have made of it. Pure.

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::datatypes::{FieldRef, Schema, SchemaRef};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_job::{Language, TableName};
use lake_proto::ErrorClass;

use super::functions::{FunctionEdit, SqlFunction};
use super::grants::{Grant, Grants, Groups, Right, Scope, User};
use super::outside::is_within;
use super::rules::RuleEdit;

/// All of it.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Objects {
    /// Schemas that stay without tables, each with its comment.
    pub schemas: BTreeMap<String, Option<String>>,
    /// Of those schemas that have a location or properties.
    pub schema_options: BTreeMap<String, SchemaOptions>,
    pub views: BTreeMap<TableName, View>,
    pub functions: BTreeMap<TableName, SqlFunction>,
    /// Of tables.
    pub comments: BTreeMap<TableName, String>,
    /// Of columns, by the names of tables and views.
    pub columns: BTreeMap<TableName, BTreeMap<String, String>>,
    /// Names that do not mean the folder of that name.
    pub places: BTreeMap<TableName, Place>,
    /// Paths of dropped tables, whose files are there still, with the time in milliseconds since 1970.
    pub dropped: BTreeMap<String, i64>,
    pub grants: Arc<Grants>,
}

/// What `CREATE SCHEMA` says besides a name and a comment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SchemaOptions {
    /// The URL of the folder in which statements make its tables.
    pub location: Option<String>,
    pub properties: BTreeMap<String, String>,
}

/// What a name means that does not mean its folder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Place {
    /// The table at this path below the root of the warehouse.
    At(String),
    /// The table at this URL, by its own `LOCATION` or by that of its schema. Only in the second case it is managed, so that its
    /// files go with its name.
    Located { url: String, is_managed: bool },
    /// No table, whatever is in the folder.
    Gone,
}

/// The path below the root of the folder that a name means by itself.
pub fn folder_path(name: &TableName) -> String {
    if name.schema.is_empty() { name.table.clone() } else { format!("{}/{}", name.schema, name.table) }
}

/// A query with a name.
#[derive(Debug, Clone, PartialEq)]
pub struct View {
    /// The statement that made it, as it was written.
    pub definition: String,
    /// Whose SQL that is.
    pub language: Language,
    /// Those that it had when it was made.
    pub columns: SchemaRef,
    pub comment: Option<String>,
}

/// The name that means this path by itself.
fn named_by(path: &str) -> TableName {
    let (schema, table) = path.rsplit_once('/').unwrap_or(("", path));
    TableName { schema: schema.to_owned(), table: table.to_owned() }
}

/// What CREATE does when the name is taken.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CreateMode {
    /// It fails.
    Create,
    OrReplace,
    IfNotExists,
}

/// One change.
#[derive(Debug, Clone, PartialEq)]
pub enum Edit {
    CreateView {
        name: TableName,
        view: View,
        mode: CreateMode,
        /// Of a new one. One that is there keeps its own, who has to be this one.
        owner: User,
    },
    DropView {
        name: TableName,
        if_exists: bool,
    },
    CreateSchema {
        name: String,
        mode: CreateMode,
    },
    /// The schema has no tables. With `cascade` its views go, too.
    DropSchema {
        name: String,
        cascade: bool,
    },
    /// A new table is at this path.
    PlaceTable {
        name: TableName,
        path: String,
    },
    /// Gives a schema its location, if there is one, and further properties.
    SetSchemaOptions {
        name: String,
        options: SchemaOptions,
    },
    /// The name means the table at `url` from now on.
    RegisterTable {
        name: TableName,
        url: String,
        is_managed: bool,
        /// The same place below the root of the warehouse, if it is there. An earlier DROP TABLE then removes no files.
        path: Option<String>,
    },
    /// The table at `path`, which may be a URL, loses its name. No clean-up removes its files.
    UnregisterTable {
        name: TableName,
        path: String,
    },
    /// The table at `path`, or at this URL, which `from` means, gets another name.
    RenameTable {
        from: TableName,
        to: TableName,
        path: String,
    },
    RenameView {
        from: TableName,
        to: TableName,
    },
    /// The table at `path` loses its name. Its files stay.
    DropTable {
        name: TableName,
        path: String,
        at_ms: i64,
    },
    /// The files at `path` are gone.
    ForgetDropped {
        path: String,
    },
    CommentOnTable {
        name: TableName,
        comment: Option<String>,
    },
    CommentOnColumn {
        name: TableName,
        column: String,
        comment: Option<String>,
    },
    CommentOnView {
        name: TableName,
        comment: Option<String>,
    },
    CommentOnSchema {
        name: String,
        comment: Option<String>,
    },
    Function(FunctionEdit),
    Grant(Grant),
    Rule {
        table: TableName,
        edit: RuleEdit,
    },
    /// What a single sign-on has said.
    SetGroups {
        user: String,
        groups: Groups,
    },
    /// As [`Grants::binds_jobs`].
    BindJobs(bool),
    /// Of a table or view.
    Own {
        name: TableName,
        owner: User,
    },
}

impl Objects {
    /// The state after a change; the same one when there is nothing to do.
    ///
    /// # Errors
    /// `conflict` (code `view-exists`, `table-exists` or `schema-exists`), `not-found` (code `view`, `table` or `schema`),
    /// `invalid-job` (code `schema-filled` or `grant`), `denied` (code `no-right`) for a view of another user.
    pub fn after(&self, edit: Edit) -> Result<Self> {
        let mut next = self.clone();
        match edit {
            Edit::CreateView { name, mut view, mode, owner } => match (next.views.get(&name), mode) {
                (Some(_), CreateMode::IfNotExists) => {}
                (Some(_), CreateMode::Create) => {
                    let message = format!("there is a view {name} already: CREATE OR REPLACE VIEW takes its place");
                    return Err(EngineError::new(ErrorClass::Conflict, ErrorCode::ViewExists, message));
                }
                (older, _) => {
                    view.comment = view.comment.or_else(|| older.and_then(|older| older.comment.clone()));
                    if older.is_some() {
                        // Another user may have made it since the statement was permitted, and it reads with their rights.
                        next.grants.check(&owner, Right::Own, &Scope::Table(name.clone()))?;
                    } else {
                        let grants = Arc::make_mut(&mut next.grants);
                        grants.forget(&Scope::Table(name.clone()));
                        grants.own(&name, &owner);
                    }
                    next.views.insert(name, view);
                }
            },
            Edit::DropView { name, if_exists } => match next.views.remove(&name) {
                Some(_) => {
                    next.columns.remove(&name);
                    Arc::make_mut(&mut next.grants).forget(&Scope::Table(name));
                }
                None if !if_exists => return Err(no_view(&name)),
                None => {}
            },
            Edit::CreateSchema { name, mode } => {
                if next.schemas.contains_key(&name) && mode == CreateMode::Create {
                    return Err(schema_exists(&name));
                }
                next.schemas.entry(name).or_default();
            }
            Edit::DropSchema { name, cascade } => {
                let inside: Vec<TableName> = next.views.keys().filter(|view| view.schema == name).cloned().collect();
                if let Some(view) = inside.first().filter(|_| !cascade) {
                    let message =
                        format!("schema {name} has the view {view}: DROP SCHEMA {name} CASCADE drops it, too");
                    return Err(EngineError::invalid("schema-filled", message));
                }
                for view in &inside {
                    next.views.remove(view);
                    // A new view of the name would get the comments of its columns.
                    next.columns.remove(view);
                    Arc::make_mut(&mut next.grants).forget(&Scope::Table(view.clone()));
                }
                next.schemas.remove(&name);
                next.schema_options.remove(&name);
                Arc::make_mut(&mut next.grants).forget(&Scope::Schema(name));
            }
            Edit::PlaceTable { name, path } => {
                next.check_free(&name)?;
                next.places.insert(name, Place::At(path));
            }
            Edit::SetSchemaOptions { name, options } => {
                next.schemas.entry(name.clone()).or_default();
                let known = next.schema_options.entry(name).or_default();
                known.location = options.location.or(known.location.take());
                known.properties.extend(options.properties);
            }
            Edit::RegisterTable { name, url, is_managed, path } => {
                next.check_free(&name)?;
                next.dropped.retain(|dropped, _| Some(dropped) != path.as_ref());
                next.keep_schema(&name);
                next.places.insert(name, Place::Located { url, is_managed });
            }
            Edit::UnregisterTable { name, path } => next.take_name(name, &path)?,
            Edit::RenameTable { from, to, path } => {
                next.check_place(&from, &path)?;
                next.check_free(&to)?;
                next.keep_schema(&from);
                if let Some(located @ Place::Located { .. }) = next.places.insert(from.clone(), Place::Gone) {
                    next.places.insert(to.clone(), located);
                } else if path == folder_path(&to) {
                    next.places.remove(&to);
                } else {
                    next.places.insert(to.clone(), Place::At(path));
                }
                Arc::make_mut(&mut next.grants).rename(&from, &to);
                let comment = next.comments.remove(&from);
                next.comments.extend(comment.map(|comment| (to.clone(), comment)));
                let columns = next.columns.remove(&from);
                next.columns.extend(columns.map(|columns| (to, columns)));
            }
            Edit::RenameView { from, to } => {
                next.check_free(&to)?;
                let view = next.views.remove(&from).ok_or_else(|| no_view(&from))?;
                next.views.insert(to.clone(), view);
                Arc::make_mut(&mut next.grants).rename(&from, &to);
                let columns = next.columns.remove(&from);
                next.columns.extend(columns.map(|columns| (to, columns)));
            }
            Edit::DropTable { name, path, at_ms } => {
                next.take_name(name, &path)?;
                next.dropped.insert(path, at_ms);
            }
            Edit::ForgetDropped { path } => {
                next.dropped.remove(&path);
                // The folder is empty, so that its name can mean it again.
                let name = named_by(&path);
                if next.places.get(&name) == Some(&Place::Gone) {
                    next.places.remove(&name);
                }
            }
            Edit::CommentOnTable { name, comment } => {
                next.comments.remove(&name);
                next.comments.extend(comment.map(|comment| (name, comment)));
            }
            Edit::CommentOnColumn { name, column, comment } => {
                let mut comments = next.columns.remove(&name).unwrap_or_default();
                comments.remove(&column);
                comments.extend(comment.map(|comment| (column, comment)));
                if !comments.is_empty() {
                    next.columns.insert(name, comments);
                }
            }
            Edit::CommentOnView { name, comment } => match next.views.get_mut(&name) {
                Some(view) => view.comment = comment,
                None => return Err(no_view(&name)),
            },
            Edit::CommentOnSchema { name, comment } => {
                next.schemas.insert(name, comment);
            }
            Edit::Function(edit) => edit.apply(&mut next.functions, &next.grants)?,
            Edit::Grant(grant) => Arc::make_mut(&mut next.grants).change(&grant)?,
            Edit::Rule { table, edit } => Arc::make_mut(&mut next.grants).change_rules(&table, edit)?,
            Edit::SetGroups { user, groups } => {
                if next.grants.is_outdated_by(&user, &groups) {
                    Arc::make_mut(&mut next.grants).groups.insert(user, groups);
                }
            }
            Edit::BindJobs(binds) => Arc::make_mut(&mut next.grants).binds_jobs = binds,
            Edit::Own { name, owner } => Arc::make_mut(&mut next.grants).own(&name, &owner),
        }
        Ok(next)
    }

    /// The columns of a table or view with their comments, where Delta tables have them too.
    pub fn described(&self, name: &TableName, columns: &SchemaRef) -> SchemaRef {
        let Some(comments) = self.columns.get(name) else { return columns.clone() };
        let mut fields: Vec<FieldRef> = Vec::with_capacity(columns.fields().len());
        for field in columns.fields() {
            fields.push(match comments.get(field.name()) {
                Some(comment) => {
                    let mut metadata = field.metadata().clone();
                    metadata.insert("comment".to_owned(), comment.clone());
                    Arc::new(field.as_ref().clone().with_metadata(metadata))
                }
                None => field.clone(),
            });
        }
        Arc::new(Schema::new_with_metadata(fields, columns.metadata().clone()))
    }

    /// Whether a name means what is at this path, or inside.
    pub fn leads_to(&self, path: &str) -> bool {
        let is_inside = |at: &str| at.strip_prefix(path).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
        let is_placed = self.places.values().any(|place| matches!(place, Place::At(at) if is_inside(at)));
        let is_nameless = path.split('/').any(|part| part.starts_with('.'));
        is_placed || !(is_nameless || self.places.contains_key(&named_by(path)))
    }

    /// The state after several changes.
    ///
    /// # Errors
    /// As [`Self::after`], for the first that fails.
    pub fn after_all(&self, edits: &[Edit]) -> Result<Self> {
        edits.iter().try_fold(self.clone(), |objects, edit| objects.after(edit.clone()))
    }

    /// The URL of a table that a `LOCATION` has placed.
    pub fn location(&self, name: &TableName) -> Option<&str> {
        match self.places.get(name)? {
            Place::Located { url, .. } => Some(url),
            Place::At(_) | Place::Gone => None,
        }
    }

    /// Whether the table has a `LOCATION` of its own, so that its files stay when it is dropped.
    pub fn is_external(&self, name: &TableName) -> bool {
        matches!(self.places.get(name), Some(Place::Located { is_managed: false, .. }))
    }

    /// Whether the `LOCATION` of another table than `name` is this folder, or inside it.
    pub fn has_alias(&self, name: &TableName, folder: &str) -> bool {
        self.places.keys().any(|other| other != name && self.location(other).is_some_and(|url| is_within(url, folder)))
    }

    fn take_name(&mut self, name: TableName, path: &str) -> Result<()> {
        self.check_place(&name, path)?;
        self.keep_schema(&name);
        self.comments.remove(&name);
        self.columns.remove(&name);
        Arc::make_mut(&mut self.grants).forget(&Scope::Table(name.clone()));
        self.places.insert(name, Place::Gone);
        Ok(())
    }

    /// A schema stays when its last table goes, until it is dropped itself.
    fn keep_schema(&mut self, table: &TableName) {
        if !table.schema.is_empty() {
            self.schemas.entry(table.schema.clone()).or_default();
        }
    }

    /// Refuses a name that others have taken.
    fn check_free(&self, name: &TableName) -> Result<()> {
        match (self.places.get(name), self.views.contains_key(name)) {
            (_, true) => Err(name_taken("view", name)),
            (Some(Place::At(_) | Place::Located { .. }), _) => Err(name_taken("table", name)),
            (Some(Place::Gone) | None, _) => Ok(()),
        }
    }

    /// Refuses a name that has come to mean another table, or none.
    fn check_place(&self, name: &TableName, path: &str) -> Result<()> {
        let is_there = match self.places.get(name) {
            Some(Place::At(other) | Place::Located { url: other, .. }) => other == path,
            Some(Place::Gone) => false,
            None => folder_path(name) == path,
        };
        if is_there {
            return Ok(());
        }
        let message =
            format!("table {name} was dropped or renamed by others meanwhile: SHOW TABLES lists what is there");
        Err(EngineError::not_found(ErrorCode::Table, message))
    }
}

/// The error of a name that a table or a view has.
pub fn name_taken(what: &str, name: &TableName) -> EngineError {
    EngineError::new(
        ErrorClass::Conflict,
        ErrorCode::TableExists,
        format!("{what} {name} already exists: drop it, or use another name"),
    )
}

fn no_view(name: &TableName) -> EngineError {
    EngineError::not_found("view", format!("there is no view {name}"))
}

/// That of a schema which is there, with tables or without.
pub fn schema_exists(name: &str) -> EngineError {
    let message = format!("there is a schema {name} already: write CREATE SCHEMA IF NOT EXISTS");
    EngineError::new(ErrorClass::Conflict, ErrorCode::SchemaExists, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(table: &str) -> TableName {
        TableName { schema: "gold".to_owned(), table: table.to_owned() }
    }

    fn view(definition: &str) -> View {
        let columns = Arc::new(Schema::empty());
        View { definition: definition.to_owned(), language: Language::Spark, columns, comment: None }
    }

    fn create(definition: &str, mode: CreateMode) -> Edit {
        Edit::CreateView { name: name("v"), view: view(definition), mode, owner: User::Administrator }
    }

    #[test]
    fn of_two_views_with_one_name_the_second_is_refused_left_out_or_takes_the_place() {
        let one = Objects::default().after(create("1", CreateMode::Create)).unwrap();
        let error = one.after(create("2", CreateMode::Create)).unwrap_err();
        assert_eq!((error.class(), error.code()), (ErrorClass::Conflict, "view-exists"));
        assert_eq!(one.after(create("2", CreateMode::IfNotExists)).unwrap(), one);
        let commented = one.after(Edit::CommentOnView { name: name("v"), comment: Some("c".to_owned()) }).unwrap();
        let replaced = commented.after(create("2", CreateMode::OrReplace)).unwrap();
        let found = replaced.views.get(&name("v")).unwrap();
        assert_eq!((found.definition.as_str(), found.comment.as_deref()), ("2", Some("c")));
    }

    #[test]
    fn a_view_that_another_user_has_made_meanwhile_is_not_replaced() {
        let (scopes, grantees) = (vec![Scope::Warehouse], vec![None]);
        let grant = Grant { rights: [Right::Create].into(), columns: [].into(), scopes, grantees, is_revoked: false };
        let create = |owner: &str, definition: &str| {
            let owner = User::Named(owner.to_owned());
            Edit::CreateView { name: name("v"), view: view(definition), mode: CreateMode::OrReplace, owner }
        };
        let made = Objects::default().after(Edit::Grant(grant)).unwrap().after(create("ann", "1")).unwrap();
        assert_eq!(made.after(create("bob", "2")).unwrap_err().code(), "no-right");
        assert_eq!(made.after(create("ann", "2")).unwrap().views.get(&name("v")).unwrap().definition, "2");
    }

    #[test]
    fn a_schema_with_views_is_dropped_with_them_or_not_at_all() {
        let schema = || "gold".to_owned();
        let made = Objects::default().after(Edit::CreateSchema { name: schema(), mode: CreateMode::Create }).unwrap();
        assert_eq!(made.after(Edit::CreateSchema { name: schema(), mode: CreateMode::IfNotExists }).unwrap(), made);
        let filled = made.after(create("1", CreateMode::Create)).unwrap();
        let refused = filled.after(Edit::DropSchema { name: schema(), cascade: false }).unwrap_err();
        assert!(refused.to_string().contains("gold.v") && refused.to_string().contains("CASCADE"), "{refused}");
        let comment = Some("by day".to_owned());
        let described =
            filled.after(Edit::CommentOnColumn { name: name("v"), column: "day".to_owned(), comment }).unwrap();
        assert_eq!(described.after(Edit::DropSchema { name: schema(), cascade: true }).unwrap(), Objects::default());
    }

    #[test]
    fn what_is_not_there_cannot_be_dropped_unless_that_is_allowed() {
        let drop = |if_exists| Edit::DropView { name: name("v"), if_exists };
        let error = Objects::default().after(drop(false)).unwrap_err();
        assert_eq!((error.class(), error.code()), (ErrorClass::NotFound, "view"));
        assert_eq!(Objects::default().after(drop(true)).unwrap(), Objects::default());
    }

    #[test]
    fn two_tables_swap_their_names_and_keep_their_places_and_comments() {
        let rename = |from: &str, to: &str, path: &str| Edit::RenameTable {
            from: name(from),
            to: name(to),
            path: path.to_owned(),
        };
        let comment = Edit::CommentOnTable { name: name("t"), comment: Some("old".to_owned()) };
        let mut objects = Objects::default().after(comment).unwrap();
        for edit in [rename("t", "backup", "gold/t"), rename("new", "t", "gold/new")] {
            objects = objects.after(edit).unwrap();
        }
        assert_eq!(objects.places.get(&name("t")), Some(&Place::At("gold/new".to_owned())));
        assert_eq!(objects.places.get(&name("new")), Some(&Place::Gone));
        assert_eq!(objects.comments, BTreeMap::from([(name("backup"), "old".to_owned())]));
        for (edit, code) in [
            (rename("t", "backup", "gold/new"), "table-exists"),
            // Another client has renamed it before.
            (rename("t", "other", "gold/t"), "table"),
        ] {
            assert_eq!(objects.after(edit).unwrap_err().code(), code);
        }
        let drop = Edit::DropTable { name: name("backup"), path: "gold/t".to_owned(), at_ms: 7 };
        let dropped = objects.after(drop.clone()).unwrap();
        assert_eq!(dropped.dropped, BTreeMap::from([("gold/t".to_owned(), 7)]));
        assert_eq!(dropped.after(drop).unwrap_err().code(), "table");
        let back = objects.after(rename("t", "new", "gold/new")).unwrap();
        assert_eq!(back.places.get(&name("new")), None);
    }

    #[test]
    fn no_clean_up_follows_a_table_that_had_a_location() {
        let url = || "file:///lake/gold/t".to_owned();
        let edits = [
            Edit::DropTable { name: name("t"), path: "gold/t".to_owned(), at_ms: 7 },
            Edit::RegisterTable { name: name("t"), url: url(), is_managed: false, path: Some("gold/t".to_owned()) },
            Edit::RenameTable { from: name("t"), to: name("u"), path: url() },
        ];
        let renamed = Objects::default().after_all(&edits).unwrap();
        assert!(renamed.is_external(&name("u")) && renamed.has_alias(&name("t"), &url()));
        let dropped = renamed.after(Edit::UnregisterTable { name: name("u"), path: url() }).unwrap();
        assert!(dropped.dropped.is_empty() && dropped.location(&name("u")).is_none());
    }

    #[test]
    fn comments_are_set_and_removed() {
        let comment =
            |comment: Option<&str>| Edit::CommentOnTable { name: name("t"), comment: comment.map(str::to_owned) };
        let commented = Objects::default().after(comment(Some("sales by day"))).unwrap();
        assert_eq!(commented.comments.get(&name("t")).map(String::as_str), Some("sales by day"));
        assert_eq!(commented.after(comment(None)).unwrap(), Objects::default());
    }
}
