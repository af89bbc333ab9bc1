//! The objects of a catalogue as the rows of its table, and back. Pure.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, RecordBatch, StringArray};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Field, Schema};
use lake_engine_base::{EngineError, Result};
use lake_job::{Language, TableName};
use lake_proto::ErrorClass;
use serde::Serialize;

use super::grants::{Grantee, Scope};
use super::objects::{Objects, Place, SchemaOptions, View};

const COLUMNS: [&str; 7] = ["kind", "schema", "name", "definition", "dialect", "columns", "comment"];
const VIEW: &str = "view";
const SCHEMA: &str = "schema";
const TABLE: &str = "table";
/// The comment of a column, whose name is the definition.
const COLUMN: &str = "column";
/// A table that is not in the folder of its name; without a definition, the name means none.
const PLACE: &str = "place";
/// Tables at a URL. Versions that do not know these kinds refuse the catalogue, and so never take the name for another table.
const EXTERNAL: &str = "external table";
const MANAGED: &str = "managed table";
/// The location of a schema is the definition, and its properties stand in the place of columns.
const SCHEMA_OPTIONS: &str = "schema options";
/// A dropped table whose files are there still.
const DROPPED: &str = "dropped";
/// Rights are comments on columns of a table that cannot be, because versions that do not know them keep such comments and refuse
/// what is of another kind. What a right is to, and whose it is, stands in the place of the column's name.
const GRANTS: (&str, &str) = (".lake", "grants");
/// Functions are stored in the same way, so that older versions still open the warehouse.
const FUNCTIONS: (&str, &str) = (".lake", "functions");
/// So are the roles of users who have signed on, and the flag that the masters set.
const GROUPS: (&str, &str) = (".lake", "groups");
const BINDS_JOBS: (&str, &str) = (".lake", "binds jobs");
/// Policies, masks and rights to columns. A version that does not know them must refuse the catalogue, or it would show all rows.
const RULES: &str = "table rules";

pub(super) fn columns() -> Schema {
    Schema::new(COLUMNS.map(|name| Field::new(name, DataType::Utf8, true)).to_vec())
}

/// One thing as a row, by [`COLUMNS`].
pub(super) type Row = [Option<String>; COLUMNS.len()];

/// What a row is about: no two rows of a catalogue have the same key.
pub(super) type Key = [Option<String>; 4];

pub(super) fn key(row: &Row) -> Key {
    let [kind, schema, name, definition, ..] = row.clone();
    match kind.as_deref() {
        Some(PLACE | EXTERNAL | MANAGED) => [Some(PLACE.to_owned()), schema, name, None],
        Some(COLUMN | DROPPED) => [kind, schema, name, definition],
        _ => [kind, schema, name, None],
    }
}

/// What the rights of a row are to, and whose they are.
pub(super) fn grant([kind, schema, name, whose]: &Key) -> Option<(Scope, Grantee)> {
    let is_grant =
        (kind.as_deref(), schema.as_deref(), name.as_deref()) == (Some(COLUMN), Some(GRANTS.0), Some(GRANTS.1));
    serde_json::from_str(whose.as_deref().filter(|_| is_grant)?).ok()
}

/// That of the row with the rules of a table.
pub(super) fn rules_key(name: &TableName) -> Key {
    [Some(RULES.to_owned()), Some(name.schema.clone()), Some(name.table.clone()), None]
}

/// Whether the row has rights or rules.
pub(super) fn is_of_access(key: &Key) -> bool {
    key[0].as_deref() == Some(RULES) || grant(key).is_some()
}

/// The keys of the rows that say what a name means.
pub(super) fn keys_of_name(name: &TableName) -> [Key; 2] {
    [PLACE, VIEW].map(|kind| [Some(kind.to_owned()), Some(name.schema.clone()), Some(name.table.clone()), None])
}

/// What a message calls the object of a row.
pub(super) fn label(key: &Key) -> String {
    if let Some((scope, grantee)) = grant(key) {
        return format!("the rights of {} to {scope}", grantee.as_deref().unwrap_or("PUBLIC"));
    }
    let [kind, schema, name, detail] = key.clone().map(Option::unwrap_or_default);
    let name = TableName { schema, table: name };
    match kind.as_str() {
        COLUMN if (name.schema.as_str(), name.table.as_str()) == FUNCTIONS => format!("function {detail}"),
        // What a materialized view or a table of files remembers.
        COLUMN if detail.starts_with('.') => format!("the definition of {name}"),
        COLUMN => format!("the comment on {name}.{detail}"),
        TABLE => format!("the comment on {name}"),
        SCHEMA | SCHEMA_OPTIONS => format!("schema {}", name.schema),
        DROPPED => format!("the folder {detail}"),
        VIEW => format!("view {name}"),
        RULES => format!("the policies and masks of {name}"),
        _ => format!("the name {name}"),
    }
}

pub(super) fn to_rows(objects: &Objects) -> Result<Vec<Row>> {
    let mut rows: Vec<Row> = Vec::new();
    let text = |text: &str| Some(text.to_owned());
    for (name, comment) in &objects.schemas {
        rows.push([text(SCHEMA), text(name), None, None, None, None, comment.clone()]);
    }
    for (name, comment) in &objects.comments {
        rows.push([text(TABLE), text(&name.schema), text(&name.table), None, None, None, text(comment)]);
    }
    for (name, View { definition, language, columns, comment }) in &objects.views {
        // Metadata are hash maps, and a view must give the same row each time.
        let mut columns =
            serde_json::to_value(columns.as_ref()).map_err(|error| EngineError::internal(error.to_string()))?;
        columns.sort_all_objects();
        let columns = columns.to_string();
        let (schema, table, language) = (text(&name.schema), text(&name.table), text(dialect(*language)));
        rows.push([text(VIEW), schema, table, text(definition), language, Some(columns), comment.clone()]);
    }
    for (name, columns) in &objects.columns {
        for (column, comment) in columns {
            rows.push([text(COLUMN), text(&name.schema), text(&name.table), text(column), None, None, text(comment)]);
        }
    }
    for (whose, rights) in &objects.grants.rights {
        let (whose, rights) = (json(whose)?, json(rights)?);
        rows.push([text(COLUMN), text(GRANTS.0), text(GRANTS.1), Some(whose), None, None, Some(rights)]);
    }
    for (name, rules) in &objects.grants.rules {
        rows.push([text(RULES), text(&name.schema), text(&name.table), Some(json(rules)?), None, None, None]);
    }
    for (user, groups) in &objects.grants.groups {
        rows.push([text(COLUMN), text(GROUPS.0), text(GROUPS.1), text(user), None, None, Some(json(groups)?)]);
    }
    if objects.grants.binds_jobs {
        rows.push([text(COLUMN), text(BINDS_JOBS.0), text(BINDS_JOBS.1), text(""), None, None, text("")]);
    }
    for (name, function) in &objects.functions {
        let (name, function) = (json(name)?, json(function)?);
        rows.push([text(COLUMN), text(FUNCTIONS.0), text(FUNCTIONS.1), Some(name), None, None, Some(function)]);
    }
    for (name, place) in &objects.places {
        let (kind, path) = match place {
            Place::At(path) => (PLACE, text(path)),
            Place::Located { url, is_managed } => (if *is_managed { MANAGED } else { EXTERNAL }, text(url)),
            Place::Gone => (PLACE, None),
        };
        rows.push([text(kind), text(&name.schema), text(&name.table), path, None, None, None]);
    }
    for (name, SchemaOptions { location, properties }) in &objects.schema_options {
        rows.push([text(SCHEMA_OPTIONS), text(name), None, location.clone(), None, Some(json(properties)?), None]);
    }
    for (path, at_ms) in &objects.dropped {
        rows.push([text(DROPPED), None, None, text(path), None, None, Some(at_ms.to_string())]);
    }
    Ok(rows)
}

pub(super) fn to_batch(rows: &[Row]) -> Result<RecordBatch> {
    let column = |at: usize| -> ArrayRef {
        Arc::new(rows.iter().map(|row| row.get(at).cloned().flatten()).collect::<StringArray>())
    };
    Ok(RecordBatch::try_new(Arc::new(columns()), (0..COLUMNS.len()).map(column).collect())?)
}

fn json(value: &impl Serialize) -> Result<String> {
    serde_json::to_string(value).map_err(|error| EngineError::internal(error.to_string()))
}

fn from_json<T: serde::de::DeserializeOwned>(text: Option<String>, what: &str) -> Result<T> {
    serde_json::from_str(&text.unwrap_or_default()).map_err(|error| damaged(&format!("{what}: {error}")))
}

pub(super) fn add(objects: &mut Objects, batch: &RecordBatch) -> Result<()> {
    let mut texts = Vec::with_capacity(COLUMNS.len());
    for name in COLUMNS {
        let column = batch.column_by_name(name).ok_or_else(|| damaged(&format!("it has no column '{name}'")))?;
        texts.push(cast(column, &DataType::Utf8)?);
    }
    for row in 0..batch.num_rows() {
        let mut values = texts.iter().map(|column| {
            let column = column.as_string::<i32>();
            column.is_valid(row).then(|| column.value(row).to_owned())
        });
        let mut next = || values.next().flatten();
        let (kind, schema, table) = (next().unwrap_or_default(), next().unwrap_or_default(), next());
        let (definition, language, columns, comment) = (next(), next(), next(), next());
        let name = TableName { schema, table: table.unwrap_or_default() };
        match kind.as_str() {
            SCHEMA => {
                objects.schemas.insert(name.schema, comment);
            }
            TABLE => {
                objects.comments.insert(name, comment.unwrap_or_default());
            }
            VIEW => {
                let wrong = |error: serde_json::Error| damaged(&format!("the columns of view {name}: {error}"));
                let columns: Schema = serde_json::from_str(&columns.unwrap_or_default()).map_err(wrong)?;
                let view = View {
                    definition: definition.unwrap_or_default(),
                    language: language_of(language.as_deref(), &name)?,
                    columns: Arc::new(columns),
                    comment,
                };
                objects.views.insert(name, view);
            }
            COLUMN if (name.schema.as_str(), name.table.as_str()) == GRANTS => {
                let (whose, rights) = (from_json(definition, "a right")?, from_json(comment, "a right")?);
                Arc::make_mut(&mut objects.grants).rights.insert(whose, rights);
            }
            COLUMN if (name.schema.as_str(), name.table.as_str()) == GROUPS => {
                let groups = from_json(comment, "the roles of a user")?;
                Arc::make_mut(&mut objects.grants).groups.insert(definition.unwrap_or_default(), groups);
            }
            COLUMN if (name.schema.as_str(), name.table.as_str()) == BINDS_JOBS => {
                Arc::make_mut(&mut objects.grants).binds_jobs = true;
            }
            RULES => {
                Arc::make_mut(&mut objects.grants).rules.insert(name, from_json(definition, "the rules of a table")?);
            }
            COLUMN if (name.schema.as_str(), name.table.as_str()) == FUNCTIONS => {
                objects.functions.insert(from_json(definition, "a function")?, from_json(comment, "a function")?);
            }
            COLUMN => {
                let comments = objects.columns.entry(name).or_default();
                comments.insert(definition.unwrap_or_default(), comment.unwrap_or_default());
            }
            PLACE => {
                objects.places.insert(name, definition.map_or(Place::Gone, Place::At));
            }
            EXTERNAL | MANAGED => {
                let url = definition.ok_or_else(|| damaged(&format!("table {name} has no location")))?;
                objects.places.insert(name, Place::Located { url, is_managed: kind == MANAGED });
            }
            SCHEMA_OPTIONS => {
                let wrong = |error: serde_json::Error| damaged(&format!("the properties of a schema: {error}"));
                let properties = serde_json::from_str(&columns.unwrap_or_default()).map_err(wrong)?;
                objects.schema_options.insert(name.schema, SchemaOptions { location: definition, properties });
            }
            DROPPED => {
                let at_ms = comment.as_deref().and_then(|text| text.parse().ok());
                let at_ms = at_ms.ok_or_else(|| damaged("a dropped table has no time"))?;
                objects.dropped.insert(definition.unwrap_or_default(), at_ms);
            }
            // To write the others back without it would lose it.
            other => return Err(damaged(&format!("it has a '{other}', which only a newer version of Lake knows"))),
        }
    }
    Ok(())
}

const fn dialect(language: Language) -> &'static str {
    match language {
        Language::DataFusion => "datafusion",
        Language::Spark => "spark",
        Language::Postgres => "postgres",
    }
}

fn language_of(dialect: Option<&str>, view: &TableName) -> Result<Language> {
    match dialect {
        Some("datafusion") => Ok(Language::DataFusion),
        Some("spark") => Ok(Language::Spark),
        Some("postgres") => Ok(Language::Postgres),
        other => Err(damaged(&format!("view {view} is in the language {}", other.unwrap_or("NULL")))),
    }
}

fn damaged(why: &str) -> EngineError {
    let message = format!("the table .lake/catalog of the warehouse cannot be read: {why}");
    EngineError::new(ErrorClass::Internal, "catalog", message)
}
