//! ALTER TABLE and comments, as commits of metadata. Edge.

mod history;
mod rewrite;

use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::datatypes::{DataType, Schema};
use datafusion::common::DFSchema;
use datafusion::logical_expr::Expr;
use datafusion::prelude::SessionContext;
use lake_engine_base::dialect::COLLATION;
use lake_engine_base::moment::Moment;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::schema::char_type::CHAR_TYPE;
use lake_engine_delta::schema::columns::Mapping;
use lake_engine_delta::schema::constraints::{self, CONSTRAINT, DEFAULT};
use lake_engine_delta::schema::definition::{COMMENT, ColumnPosition, MAPPING_MODE, TableDefinition};
use lake_engine_delta::schema::protocol::COMMIT_TIMESTAMPS;
use lake_engine_delta::write::clustered;
use lake_engine_delta::{Change, Reads, Snapshot, Written, table_schema};
use lake_engine_sql::spark_sql;
use lake_engine_tables::catalog::{Edit, Outside};
use lake_engine_tables::properties;
use lake_engine_tables::schema_merge::find;
use lake_engine_tables::unique_keys::{self, UNIQUE};
use lake_engine_tables::write::Uncommitted;
use lake_job::SENSITIVE;
use lake_job::{Language, TableName, property_spelling};
use lake_proto::ErrorClass;
use lake_proto::quantity::counted;
use lake_syntax::{Alteration, ColumnDefinition, ColumnType, StructField};

use self::history::operation;
use self::rewrite::{apply_anew, needs_rewrite};
use super::postgres_types::{declare_modifiers, declare_types, keep_types};
use crate::Answer;
use crate::commands::char_types::{check_lengths, declare_lengths};
use crate::commands::ddl::alter_table::rewrite::rewrite_table;
use crate::commands::ddl::views::alter_view;
use crate::commands::dml::{check_not_temporary, table_writer};
use crate::commands::file_tables::alter::alter_file_table;
use crate::commands::identity::declare_identity;
use crate::commands::show::quoted;
use crate::commands::{done, writes};
use crate::planner::target;
use crate::planner::transaction::Sight;
use crate::session::Session;
use crate::statement::bind::{column_metadata, hidden_field};
use crate::statement::bound::refused;
use crate::warehouse::materialized;

/// Changes the metadata of a table. `added` has the types of new columns. When others have changed the table meanwhile, it is
/// done again on what they have left.
pub(crate) async fn alter_table(
    session: &Session,
    name: &TableName,
    alteration: &Alteration,
    added: &Schema,
    if_exists: bool,
) -> Result<Answer> {
    if !session.is_writable_temporary(name) {
        check_not_temporary(session, name)?;
        if let Some(answer) = Box::pin(alter_view(session, name, alteration)).await? {
            return Ok(answer);
        }
        if Box::pin(alter_file_table(session, name, alteration, added)).await? {
            return Ok(done("ALTER TABLE"));
        }
    }
    for attempt in 1.. {
        let sight = session.sight().await?;
        let table = match target::open(&session.warehouse, &sight, name).await {
            Err(error) if error.kind() == ErrorCode::Table && if_exists => break,
            table => table?,
        };
        match Box::pin(commit_alteration(session, &sight, name, &table, alteration, added)).await {
            Err(error) if error.kind() == ErrorCode::DeltaConflict && attempt < writes::ATTEMPTS => {}
            Err(error) => return Err(error),
            Ok(()) => break,
        }
    }
    session.warehouse.forget_names().await;
    Ok(done("ALTER TABLE"))
}

/// Puts the comment of an edit into the log of its table where readers look for it there, and gives the edit that is left for
/// the catalogue. Other comments need no commit, which would conflict with running jobs.
pub(crate) async fn comment_in_log(session: &Session, edit: &Edit) -> Result<Option<Edit>> {
    let (name, column, comment) = match edit {
        Edit::CommentOnTable { name, comment } => (name, None, comment.clone()),
        Edit::CommentOnColumn { name, column, comment } => (name, Some(column), comment.clone()),
        _ => return Ok(None),
    };
    let sight = session.sight().await?;
    let Some(table) = sight.open(&session.warehouse.tables, name).await? else { return Ok(None) };
    let is_in_log = match column {
        Some(column) => {
            table.commented_schema().field_with_name(column).is_ok_and(|field| field.metadata().contains_key(COMMENT))
        }
        None => table.description().is_some(),
    };
    let is_read_by_path = Outside::location(name).is_some() || sight.objects.location(name).is_some();
    // The log finds a column in any spelling.
    let is_respelled = session.language == Language::Spark
        && column
            .is_some_and(|column| find(table.schema().fields(), column).is_some_and(|field| field.name() != column));
    if !is_in_log && !is_read_by_path && !is_respelled && !session.warehouse.policy().follows_spark {
        return Ok(None);
    }
    let (alteration, left) = match column {
        Some(column) => (
            Alteration::CommentOnColumn { column: vec![column.clone()], comment },
            Edit::CommentOnColumn { name: name.clone(), column: column.clone(), comment: None },
        ),
        None => (Alteration::Comment(comment), Edit::CommentOnTable { name: name.clone(), comment: None }),
    };
    Box::pin(alter_table(session, name, &alteration, &Schema::empty(), false)).await?;
    Ok(Some(left))
}

async fn commit_alteration(
    session: &Session,
    sight: &Sight,
    name: &TableName,
    table: &Snapshot,
    alteration: &Alteration,
    added: &Schema,
) -> Result<()> {
    let is_temporary = sight.temporary.contains_key(name);
    if !is_temporary {
        crate::commands::access::check_alteration(&sight.objects, name, alteration)?;
    }
    let changes_columns =
        |part: &Alteration| matches!(part, Alteration::DropColumns { .. }) || !part.typed_columns().is_empty();
    if !is_temporary && alteration.parts().iter().any(changes_columns) {
        materialized::check_is_table(&sight.objects, name)?;
    }
    let mut definition = table.definition()?;
    if let Alteration::AddConstraint { name, .. } = alteration
        && definition.properties.contains_key(&format!("{CONSTRAINT}{name}"))
    {
        let message = format!("constraint '{name}' already exists: Spark wants DROP CONSTRAINT first");
        if session.warehouse.policy().follows_spark {
            return Err(EngineError::invalid("delta-property", message));
        }
        *session.warning.lock() = Some(message);
    }
    for part in alteration.parts() {
        if let Alteration::SetDefault { column, value: Some(value) } = part {
            check_default(&session.context, table, column, value)?;
        }
    }
    let rewrites = session.language == Language::Postgres && needs_rewrite(table, alteration, added);
    let mut fields = added.fields().iter().cloned();
    for part in alteration.parts() {
        let own = Schema::new(fields.by_ref().take(part.typed_columns().len()).collect::<Vec<_>>());
        if matches!(part, Alteration::AddMissingColumn(column) if definition.has_column(&column.path())) {
            continue;
        }
        if rewrites {
            apply_anew(part, table, &mut definition, &own)?;
        } else {
            apply(part, &mut definition, &own)?;
        }
        let columns = part.typed_columns();
        let whole = columns.iter().zip(own.fields()).filter(|(column, _)| column.parent.is_empty());
        let whole = whole.map(|(column, field)| (&column.name, field.as_ref()));
        if matches!(part, Alteration::ChangeColumn(_)) && !rewrites {
            keep_types(session.language, &mut definition, whole)?;
        } else {
            declare_types(session.language, &mut definition, whole)?;
        }
        declare_modifiers(session.language, &columns, &mut definition)?;
        declare_lengths(session, &columns, &mut definition)?;
    }
    check_mapping(table.columns().mapping, definition.mapping()?)?;
    if rewrites {
        Box::pin(rewrite_table(session, sight, name, table, table.redefined(definition)?, alteration)).await?;
    } else {
        Box::pin(commit_metadata(session, sight, name, table, definition, alteration)).await?;
    }
    let comments = sight.objects.columns.get(name).filter(|_| !is_temporary);
    match comments.map(|comments| moved_comments(name, alteration, comments)).filter(|edits| !edits.is_empty()) {
        Some(edits) => Box::pin(session.edit_all(edits)).await,
        None => Ok(()),
    }
}

async fn commit_metadata(
    session: &Session,
    sight: &Sight,
    name: &TableName,
    table: &Snapshot,
    definition: TableDefinition,
    alteration: &Alteration,
) -> Result<()> {
    for part in alteration.parts().iter().filter(|part| matches!(part, Alteration::ChangeColumn(_))) {
        check_lengths(table, &definition, part)?;
    }
    let mut reads = Reads::Nothing;
    for (key, condition) in &definition.properties {
        if let Some(constraint) = key.strip_prefix(CONSTRAINT)
            && table.properties().get(key) != Some(condition)
        {
            let checked = Box::pin(check_rows(&session.context, sight, table, condition)).await;
            checked.map_err(|error| error.within(format!("constraint '{constraint}' of table {name}")))?;
            // Rows that others add meanwhile were not compared with it.
            reads = Reads::Everything;
        }
    }
    let (operation, parameters) = operation(alteration);
    let nothing = Uncommitted::new(Written::default(), Change { operation, reads, parameters, ..Change::append() });
    Box::pin(table_writer(session, name, &session.context, sight).finish(table.redefined(definition)?, &nothing)).await
}

fn check_default(context: &SessionContext, table: &Snapshot, column: &[String], value: &str) -> Result<()> {
    let is_generated = find(table.schema().fields(), &column.concat())
        .is_some_and(|field| table.generation_expression(field.name()).is_some());
    let is_volatile = spark_sql::expression(&context.state(), value, &DFSchema::empty())?.is_volatile();
    if is_generated || is_volatile || column.len() > 1 {
        return Err(refused("SET DEFAULT takes a whole column that is not generated, and a value that is not random"));
    }
    Ok(())
}

/// Refuses a constraint that rows of the table violate.
async fn check_rows(context: &SessionContext, sight: &Sight, table: &Snapshot, text: &str) -> Result<()> {
    let rows = context.read_table(Arc::new(sight.rows(table)))?;
    let context = SessionContext::new_with_state(context.state());
    Moment(chrono::Utc::now()).set_for_expressions(&context);
    let holds = constraints::condition(&context.state(), rows.schema(), &table.ignore_padding(text))?;
    let violating = rows.filter(Expr::IsNotTrue(Box::new(holds)))?.count().await?;
    if violating == 0 {
        return Ok(());
    }
    let message = format!("{} violate it: change them first", counted(violating, "row"));
    Err(EngineError::new(ErrorClass::DataQuality, ErrorCode::Constraint, message))
}

/// Sets properties as a statement writes them. Spark takes the key `comment` for the comment of the table.
pub(crate) fn set_properties(definition: &mut TableDefinition, written: &BTreeMap<String, String>) -> Result<()> {
    let mut written = written.clone();
    if let Some(columns) = written.remove(SENSITIVE) {
        mark_sensitive(definition, &columns)?;
    }
    let mut properties = properties::normalize(&written)?;
    definition.description = properties.remove(COMMENT).or(definition.description.take());
    definition.properties.extend(properties);
    Ok(())
}

/// Marks these columns as sensitive, and no others. A misspelled name would leave a column unmarked, so it is refused.
fn mark_sensitive(definition: &mut TableDefinition, columns: &str) -> Result<()> {
    let schema = definition.schema()?;
    let names: Vec<String> =
        columns.split(',').map(|name| name.trim().to_lowercase()).filter(|name| !name.is_empty()).collect();
    if let Some(name) = names.iter().find(|name| find(schema.fields(), name).is_none()) {
        let message = format!("'{SENSITIVE}' names '{name}': expected columns of the table, with commas between them");
        return Err(EngineError::invalid("delta-property", message));
    }
    definition.properties.insert(SENSITIVE.to_owned(), names.join(","));
    Ok(())
}

/// Gives a column in the definition of a table what its clauses say.
pub(crate) fn describe_column(column: &ColumnDefinition, definition: &mut TableDefinition) -> Result<()> {
    let path = column.path();
    for (key, value) in column_metadata(column) {
        definition.set_column_metadata(&path, key, Some(value))?;
    }
    declare_identity(column, definition)?;
    definition.set_nullable(&path, !column.is_required)?;
    let ColumnType::Tree(data_type, _) = &column.data_type else { return Ok(()) };
    let mut pending = vec![(path, data_type)];
    while let Some((parent, data_type)) = pending.pop() {
        let lake_syntax::DataType::Struct(fields) = data_type else { continue };
        for StructField { name, data_type, is_nullable, metadata } in fields {
            let path: Vec<String> = parent.iter().chain([name]).cloned().collect();
            if !is_nullable {
                definition.set_nullable(&path, false)?;
            }
            let metadata = metadata.as_deref().and_then(|json| serde_json::from_str::<serde_json::Value>(json).ok());
            if let Some(comment) = metadata.as_ref().and_then(|metadata| metadata.get(COMMENT)) {
                definition.set_column_metadata(&path, COMMENT, comment.as_str())?;
            }
            pending.push((path, data_type));
        }
    }
    Ok(())
}

/// Notes the columns by which OPTIMIZE clusters the files of a table.
pub(crate) fn set_clustering(definition: &mut TableDefinition, columns: &[String]) -> Result<()> {
    let schema = definition.schema()?;
    clustered::positions(columns, &schema, &definition.partition_by)?;
    definition.set_clustering(&writes::spelled(columns, schema.fields()));
    Ok(())
}

fn apply(alteration: &Alteration, definition: &mut TableDefinition, added: &Schema) -> Result<()> {
    let invalid = |message: String| Err(EngineError::invalid("delta-property", message));
    match alteration {
        Alteration::AddColumns(columns) => {
            for (column, field) in columns.iter().zip(added.fields()) {
                let field = field.as_ref().clone().with_name(&column.name);
                let position = match &column.position {
                    None if column.parent.is_empty() => writes::partition_columns::default_position(definition)?,
                    position => position.as_ref().map(delta_position),
                };
                definition.add_column(&column.parent, field, position.as_ref())?;
                describe_column(column, definition)?;
            }
        }
        Alteration::AddMissingColumn(column) => {
            apply(&Alteration::AddColumns(vec![ColumnDefinition::clone(column)]), definition, added)?
        }
        Alteration::DropColumns { columns, if_exists } => {
            for column in columns {
                if !*if_exists || definition.has_column(column) {
                    definition.drop_column(column)?;
                    unique_keys::drop_column(&mut definition.properties, &column.join("."));
                }
            }
        }
        Alteration::ChangeColumn(column) => change_column(column, definition, added)?,
        Alteration::SetDefault { column, value } => {
            definition.set_column_metadata(column, DEFAULT, value.as_deref())?
        }
        Alteration::Columns(parts) => parts.iter().try_for_each(|part| apply(part, definition, added))?,
        Alteration::RenameColumn { column, to } => {
            definition.rename_column(column, to)?;
            unique_keys::rename_column(&mut definition.properties, &column.join("."), to);
        }
        Alteration::MoveColumn { column, position } => definition.move_column(column, &delta_position(position))?,
        Alteration::CommentOnColumn { column, comment } => {
            definition.set_column_metadata(column, COMMENT, comment.as_deref())?
        }
        Alteration::SetNotNull(column) => {
            // A constraint, unlike a type without NULL, goes with the files that are there for every reader.
            let path: Vec<String> = column.iter().map(|part| quoted(part)).collect();
            set_properties(definition, &[(not_null_key(column), format!("{} IS NOT NULL", path.join(".")))].into())?;
        }
        Alteration::DropNotNull(column) => {
            definition.set_nullable(column, true)?;
            definition.properties.remove(&not_null_key(column));
        }
        Alteration::DropPartitions { .. } => {
            return Err(refused("DROP PARTITION is for tables of plain files: write DELETE FROM … WHERE"));
        }
        Alteration::Partitioning(dropped, added) => {
            let [dropped, added] = [dropped, added].map(|transform| transform.as_ref().map(hidden_field).transpose());
            definition.change_partitioning(dropped?.as_ref(), added?.as_ref())?;
        }
        Alteration::Comment(comment) => definition.description.clone_from(comment),
        Alteration::SetProperties(properties) => set_properties(definition, properties)?,
        Alteration::UnsetProperties(keys) => {
            for key in keys.iter().map(|key| property_spelling(key)) {
                let was_set = definition.properties.remove(key).is_some_and(|value| !value.is_empty());
                if was_set && properties::is_structural(key) && key != COMMIT_TIMESTAMPS {
                    return invalid(format!(
                        "the table depends on '{key}': write its rows into a new table to be rid of it"
                    ));
                }
                definition.description.take_if(|_| key == COMMENT);
            }
        }
        Alteration::AddConstraint { name, condition } => {
            set_properties(definition, &[(format!("{CONSTRAINT}{name}"), condition.clone())].into())?;
        }
        Alteration::DropConstraint { name, if_exists } => {
            let removed = [CONSTRAINT, UNIQUE].map(|prefix| definition.properties.remove(&format!("{prefix}{name}")));
            if removed == [None, None] && !*if_exists {
                return invalid(format!("there is no constraint '{name}': SHOW TBLPROPERTIES lists them"));
            }
        }
        Alteration::ClusterBy(columns) => set_clustering(definition, columns)?,
    }
    Ok(())
}

/// Files keep their values, so its type can only become a wider one, or a string of another length.
fn change_column(column: &ColumnDefinition, definition: &mut TableDefinition, typed: &Schema) -> Result<()> {
    let (path, wanted) = (column.path(), table_schema(typed)?);
    if let Some(field) = find(wanted.fields(), &path.join("."))
        && definition.widen_column(&path, field.data_type())?
        && !definition.has_column(&path)
    {
        // An element of an array or a map has nothing but its type.
        return Ok(());
    }
    definition.set_column_metadata(&path, CHAR_TYPE, None)?;
    let row = DataType::Struct(definition.schema()?.fields);
    let stored = path.iter().try_fold(&row, |parent, name| match parent {
        DataType::Struct(fields) => find(fields, name).map(|field| field.data_type()),
        _ => None,
    });
    if stored.map(sql_type) != find(wanted.fields(), &path.join(".")).map(|field| sql_type(field.data_type())) {
        let remedy =
            "CREATE OR REPLACE TABLE … AS SELECT gives a column another type, and delta.enableTypeWidening a wider one";
        return Err(refused(&format!("the files have column '{}' in its present type: {remedy}", path.join("."))));
    }
    let collation = |schema: &Schema| find(schema.fields(), &path.join("."))?.metadata().get(COLLATION).cloned();
    if collation(&definition.schema()?) != collation(&wanted) {
        return Err(refused("a column keeps its collation: CREATE OR REPLACE TABLE … AS SELECT gives it another one"));
    }
    if let Some(comment) = column.comment.as_deref() {
        definition.set_column_metadata(&path, COMMENT, Some(comment))?;
    }
    column.position.as_ref().map_or(Ok(()), |position| definition.move_column(&path, &delta_position(position)))
}

pub(crate) fn not_null_key(column: &[String]) -> String {
    format!("{CONSTRAINT}{}_not_null", column.join("_").to_lowercase())
}

/// Files that are there have no field ids, or not the names of their columns.
fn check_mapping(before: Mapping, after: Mapping) -> Result<()> {
    if before == after || (before, after) == (Mapping::None, Mapping::Name) {
        return Ok(());
    }
    let message =
        format!("'{MAPPING_MODE}' changes only from none to name: write the rows into a new table for another mode");
    Err(EngineError::invalid("delta-property", message))
}

/// The edits by which the `comments` that the catalogue has of a table's columns follow these.
fn moved_comments(name: &TableName, alteration: &Alteration, comments: &BTreeMap<String, String>) -> Vec<Edit> {
    let (gone, to) = match alteration {
        Alteration::DropColumns { columns, .. } => (columns.clone(), None),
        Alteration::RenameColumn { column, to } => (vec![column.clone()], Some(to)),
        // It would hide the new one in the log.
        Alteration::CommentOnColumn { column, .. } => (vec![column.clone()], None),
        Alteration::ChangeColumn(column) if column.comment.is_some() => (vec![column.path()], None),
        Alteration::Columns(parts) => {
            return parts.iter().flat_map(|part| moved_comments(name, part, comments)).collect();
        }
        _ => return Vec::new(),
    };
    let edit = |column: &String, comment| Edit::CommentOnColumn { name: name.clone(), column: column.clone(), comment };
    let mut edits = Vec::new();
    for (column, comment) in comments {
        if gone.iter().any(|path| path.join(".").eq_ignore_ascii_case(column)) {
            edits.push(edit(column, None));
            edits.extend(to.map(|to| edit(to, Some(comment.clone()))));
        }
    }
    edits
}

fn delta_position(position: &lake_syntax::ColumnPosition) -> ColumnPosition {
    match position {
        lake_syntax::ColumnPosition::First => ColumnPosition::First,
        lake_syntax::ColumnPosition::After(column) => ColumnPosition::After(column.clone()),
    }
}
