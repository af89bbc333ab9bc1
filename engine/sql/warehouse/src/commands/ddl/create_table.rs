//! CREATE TABLE: a new table, a new definition for one, or a name for one that is at its `LOCATION`. Edge.

use std::sync::Arc;

use arrow::datatypes::{FieldRef, Schema};
use datafusion::common::DFSchema;
use datafusion::prelude::SessionContext;
use lake_engine_base::sql_type::{self, sql_type};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::schema::definition::{TableDefinition, is_protocol_property};
use lake_engine_delta::{Snapshot, table_schema};
use lake_engine_iceberg::partition::HIDDEN_PARTITIONING;
use lake_engine_iceberg::properties::UNIVERSAL_FORMAT;
use lake_engine_session::{planning, sensitive};
use lake_engine_sql::spark_sql;
use lake_engine_tables::catalog::{CreateMode, Edit, Outside, name_taken};
use lake_engine_tables::properties;
use lake_engine_tables::schema_merge::find;
use lake_engine_tables::unique_keys::{self, UNIQUE};
use lake_job::{SENSITIVE, TableName};

use super::alter_table::{describe_column, set_clustering, set_properties};
use super::locations::{Placement, not_empty};
use super::postgres_types::{declare_modifiers, declare_types};
use crate::Answer;
use crate::commands::buckets;
use crate::commands::char_types::{declare_lengths, forget_lengths, replace_collations};
use crate::commands::ddl::like::copy_columns;
use crate::commands::ddl::locations::{name_table, place_table};
use crate::commands::dml::{check_not_temporary, table_writer};
use crate::commands::file_tables::create::{create_file_table, warn_of_delta};
use crate::commands::writes::{self, partition_columns};
use crate::commands::{done, made};
use crate::planner::column_metadata::annotated;
use crate::planner::modifiers::with_modifiers;
use crate::planner::view::{Planned, view_plan};
use crate::session::Session;
use crate::statement::bound::{TableClauses, refused};
use crate::warehouse::materialized;
use lake_engine_tables::catalog::FileStorage;

/// Makes a table of the rows of a query. Its first commit has all that the statement says.
pub(crate) async fn create_table(
    session: &Session,
    name: &TableName,
    mut planned: Planned,
    clauses: &TableClauses,
    mode: CreateMode,
    command: &str,
) -> Result<Answer> {
    if clauses.is_over_files() {
        return Box::pin(create_file_table(session, name, Some(planned), clauses, mode)).await;
    }
    session.move_temporary_aside(name);
    let Some((mut placement, found)) = Box::pin(claim_name(session, name, clauses, mode)).await? else {
        return Ok(done("CREATE TABLE"));
    };
    if let Some(format) = clauses.file_format.as_ref().filter(|_| clauses.ignored.is_empty()) {
        warn_of_delta(session, name, format);
    } else if let Some((storage, _)) =
        clauses.like.as_ref().and_then(|model| FileStorage::find(&placement.sight.objects, model))
    {
        warn_of_delta(session, name, storage.format.name());
    }
    let mut arranged = Box::new(clauses.clone());
    let model = match clauses
        .like
        .as_ref()
        .filter(|model| clauses.included.is_none() && check_not_temporary(session, model).is_ok())
    {
        Some(model) => placement.sight.open(&session.warehouse.tables, model).await?,
        None => None,
    };
    let are_partitions_last = mode != CreateMode::OrReplace && has_partitions_last(session, name, clauses);
    if are_partitions_last {
        (planned.plan, arranged.columns) =
            partition_columns::move_last(planned.plan, &clauses.columns, &clauses.partition_by)?;
    }
    let clauses: &TableClauses = &arranged;
    let given: Vec<Option<String>> = clauses.columns.iter().map(|column| column.annotations.clone()).collect();
    let columns = annotated(planning::columns(&planned.context, &planned.plan)?.as_ref(), &planned.plan, &given);
    let columns = with_modifiers(columns, &planned.plan, session.language);
    let (tables, has_query) = (&session.warehouse.tables, clauses.columns.is_empty());
    match &found {
        Some(table) if mode != CreateMode::OrReplace && has_query => {
            return Err(not_empty(name, table.location()));
        }
        Some(table) if mode != CreateMode::OrReplace => {
            check_columns(table, table_schema(&columns)?.as_ref(), clauses)?;
            return Box::pin(adopt_table(session, name, table, clauses, placement)).await;
        }
        // Without a query the files were probably meant to be its rows. With one they may be those of a failed attempt.
        None if !has_query && clauses.location.is_some() => {
            if let Some(url) = tables.location_by(&placement.sight.objects, name)
                && tables.is_occupied(&url).await?
            {
                return Err(not_empty(name, &url));
            }
        }
        _ => {}
    }
    if found.is_some() {
        materialized::check_is_table(&placement.sight.objects, name)?;
    }
    let mut definition = match (model, &found) {
        (Some(model), None) => defined_like(&model, clauses)?,
        (Some(_), Some(_)) => return Err(refused("LIKE replaces no table: DROP TABLE first")),
        (None, _) => define_table(session, &columns, clauses, found.as_ref())?,
    };
    // A table that is like a Parquet table has the layout of that.
    if clauses.like.is_none() || clauses.is_delta {
        partition_columns::record_order(&mut definition, are_partitions_last);
    }
    if clauses.like.is_none() || clauses.is_delta || !clauses.bucket_by.is_empty() {
        buckets::record_in_definition(&mut definition, &clauses.bucket_by)?;
    }
    Box::pin(copy_columns(&session.warehouse, &placement.sight, clauses, &mut definition)).await?;
    if has_query {
        sensitive::mark(&mut definition.properties, sensitive::output_columns(&planned.plan, view_plan));
    }
    let operation = match (mode, has_query && clauses.like.is_none()) {
        (_, true) if clauses.must_exist => "REPLACE TABLE AS SELECT",
        (_, false) if clauses.must_exist => "REPLACE TABLE",
        (CreateMode::OrReplace, true) => "CREATE OR REPLACE TABLE AS SELECT",
        (CreateMode::OrReplace, false) => "CREATE OR REPLACE TABLE",
        (_, true) => "CREATE TABLE AS SELECT",
        (_, false) => "CREATE TABLE",
    };
    let writing = table_writer(session, name, &planned.context, &placement.sight);
    let rows = Box::pin(writing.create(planned.plan, &definition, found, mode, operation)).await?;
    // Without rows another client has made it meanwhile.
    if rows.is_some() {
        // Older comments in the catalogue would hide those of the log.
        placement.edits.extend(comment_edits(name, clauses, |_| None));
        placement.edits.extend(clauses.edits.iter().cloned());
        Box::pin(name_table(session, name, placement)).await?;
    }
    Ok(made(command, rows))
}

/// Whether Spark would make a partitioned table of plain files for this program.
fn has_partitions_last(session: &Session, name: &TableName, clauses: &TableClauses) -> bool {
    let is_delta = clauses.is_delta
        || Outside::location(name).is_some()
        || (clauses.file_format.is_none() && session.has_setting("spark.sql.sources.default", "delta"));
    session.warehouse.policy().follows_spark && !is_delta && clauses.like.is_none() && !clauses.partition_by.is_empty()
}

/// Gives a name to the table at a location, which has its own columns.
pub(crate) async fn register_table(
    session: &Session,
    name: &TableName,
    clauses: &TableClauses,
    mode: CreateMode,
) -> Result<Answer> {
    if clauses.is_over_files() {
        return Box::pin(create_file_table(session, name, None, clauses, mode)).await;
    }
    match (Box::pin(claim_name(session, name, clauses, mode)).await?, &clauses.location) {
        (None, _) => Ok(done("CREATE TABLE")),
        (Some((placement, Some(table))), _) => Box::pin(adopt_table(session, name, &table, clauses, placement)).await,
        (_, Some(location)) => {
            let message =
                format!("there is no Delta table at '{location}': write it first, or give CREATE TABLE its columns");
            Err(EngineError::invalid("table-location", message))
        }
        (_, None) => Err(refused("a table has columns: write CREATE TABLE t (a INT)")),
    }
}

/// The place for a name, and the table that is there; `None` when the name keeps a table as it is.
async fn claim_name(
    session: &Session,
    name: &TableName,
    clauses: &TableClauses,
    mode: CreateMode,
) -> Result<Option<(Placement, Option<Snapshot>)>> {
    writes::check_name(name)?;
    if FileStorage::find(&session.sight().await?.objects, name).is_some() {
        return if mode == CreateMode::IfNotExists { Ok(None) } else { Err(name_taken("table", name)) };
    }
    let placement = Box::pin(place_table(session, name, clauses.location.as_deref(), mode)).await?;
    let found = placement.sight.open(&session.warehouse.tables, name).await?;
    // Another client may have made it a moment ago.
    let is_taken = found.is_some() && placement.edits.is_empty();
    match mode {
        CreateMode::IfNotExists if is_taken => Ok(None),
        _ if is_taken && (mode == CreateMode::Create || placement.is_new) => Err(name_taken("table", name)),
        _ if found.is_none() && placement.sight.objects.views.contains_key(name) => Err(name_taken("view", name)),
        _ if clauses.must_exist && placement.is_new => {
            let message =
                format!("{name} cannot be found, so there is no table to replace: write CREATE OR REPLACE TABLE");
            session.tolerate(EngineError::not_found(ErrorCode::Table, message), "creates the table")?;
            Ok(Some((placement, found)))
        }
        _ => Ok(Some((placement, found))),
    }
}

/// Names a table that exists. Its log stays as it is, so it must have what the statement says.
async fn adopt_table(
    session: &Session,
    name: &TableName,
    table: &Snapshot,
    clauses: &TableClauses,
    mut placement: Placement,
) -> Result<Answer> {
    let partition_by = writes::spelled(&clauses.partition_by, table.schema().fields());
    if !partition_by.is_empty() && partition_by != table.partition_columns() {
        return Err(mismatch(table, "partition columns", &table.partition_columns().join(", ")));
    }
    for (key, value) in properties::normalize(&clauses.properties)? {
        let stored = table.properties().get(&key);
        if !is_protocol_property(&key)
            && stored != Some(&value)
            && (stored.is_none() || stored != clauses.properties.get(&key))
        {
            return Err(mismatch(
                table,
                "properties",
                &format!("{key} is {}", stored.map_or("not set", String::as_str)),
            ));
        }
    }
    placement.edits.extend(comment_edits(name, clauses, |comment| Some(comment.to_owned())));
    Box::pin(name_table(session, name, placement)).await?;
    Ok(done("CREATE TABLE"))
}

/// The table that a statement describes, in the place of one that is `replaced`.
pub(crate) fn define_table(
    session: &Session,
    columns: &Schema,
    clauses: &TableClauses,
    replaced: Option<&Snapshot>,
) -> Result<TableDefinition> {
    let mut fields = columns.fields().to_vec();
    // NULL has no type of its own.
    for field in fields.iter_mut().filter(|field| field.data_type().is_null()) {
        if let Some(stored) = replaced.and_then(|table| find(table.schema().fields(), field.name())) {
            *field = stored.clone();
        }
    }
    let given = Schema::new(fields);
    let (columns, mut definition) = (table_schema(&given)?, TableDefinition::new(&given)?);
    if let Some(table) = replaced {
        definition.properties.clone_from(table.properties());
        if session.warehouse.policy().follows_spark {
            reset_properties(session, &mut definition)?;
        } else {
            definition.description = table.description().map(str::to_owned);
            definition.keep_columns(table.definition()?);
            forget_lengths(&mut definition)?;
            replace_collations(&mut definition, columns.fields())?;
        }
    }
    definition.partition_by = writes::spelled(&clauses.partition_by, definition.schema()?.fields());
    for column in &clauses.columns {
        describe_column(column, &mut definition)?;
    }
    declare_types(
        session.language,
        &mut definition,
        given.fields().iter().map(|field| (field.name(), field.as_ref())),
    )?;
    declare_modifiers(session.language, &clauses.columns, &mut definition)?;
    declare_lengths(session, &clauses.columns, &mut definition)?;
    check_expressions(&session.context, &columns, clauses)?;
    definition.description = clauses.comment.clone().or(definition.description);
    definition.properties.remove(HIDDEN_PARTITIONING);
    set_properties(&mut definition, &clauses.properties)?;
    set_clustering(&mut definition, &clauses.cluster_by)?;
    definition.properties.retain(|key, _| !key.starts_with(UNIQUE));
    for key in &clauses.keys {
        unique_keys::declare(&mut definition.properties, &key.name, &key.columns);
    }
    Ok(definition)
}

/// Spark forgets the properties of a table that it replaces. An append-only one keeps that, and so refuses to lose its rows.
pub(crate) fn reset_properties(session: &Session, definition: &mut TableDefinition) -> Result<()> {
    let mut kept = std::mem::replace(&mut definition.properties, session.default_properties()?);
    kept.retain(|key, _| {
        properties::is_structural(key) || ["delta.appendOnly", UNIVERSAL_FORMAT].contains(&key.as_str())
    });
    definition.properties.extend(kept);
    definition.description = None;
    Ok(())
}

/// Refuses defaults that read a column, and formulas that read a generated one.
fn check_expressions(context: &SessionContext, columns: &Schema, clauses: &TableClauses) -> Result<()> {
    let given = columns.fields().iter().zip(&clauses.columns).filter(|(_, column)| column.generated.is_none());
    let given: Vec<FieldRef> = given.map(|(field, _)| Arc::clone(field)).collect();
    let inputs = DFSchema::try_from(Schema::new(given))?;
    for column in &clauses.columns {
        for (text, scope) in [(&column.generated, &inputs), (&column.default, &DFSchema::empty())] {
            let Some(text) = text else { continue };
            if spark_sql::expression(&context.state(), text, scope)?.is_volatile() {
                return Err(refused(&format!(
                    "column {} would get other values each time: compute it in the query",
                    column.name
                )));
            }
        }
    }
    Ok(())
}

/// As in Delta Lake, the new table has the columns, partitioning, comment and properties of `model`, unless the statement has others.
fn defined_like(model: &Snapshot, clauses: &TableClauses) -> Result<TableDefinition> {
    let mut definition = model.definition()?;
    // What a statement cannot set belongs to the files or the jobs of that table.
    definition.properties.retain(|key, value| {
        [SENSITIVE, HIDDEN_PARTITIONING, partition_columns::PARTITIONS_LAST, buckets::BUCKET_COLUMNS]
            .contains(&key.as_str())
            || (!key.starts_with("lake.") || value.is_empty())
                && properties::normalize(&[(key.clone(), value.clone())].into()).is_ok()
    });
    if !clauses.partition_by.is_empty() || !clauses.cluster_by.is_empty() {
        definition.partition_by = writes::spelled(&clauses.partition_by, model.schema().fields());
        set_clustering(&mut definition, &clauses.cluster_by)?;
    } else {
        definition.set_clustering(&model.cluster_columns().into_iter().map(str::to_owned).collect::<Vec<_>>());
    }
    definition.description = clauses.comment.clone().or(definition.description);
    set_properties(&mut definition, &clauses.properties)?;
    Ok(definition)
}

/// Refuses declared columns that the table does not have just so. Their order does not count.
fn check_columns(table: &Snapshot, declared: &Schema, clauses: &TableClauses) -> Result<()> {
    let stored = table.schema().fields();
    let are_same = declared.fields().iter().zip(&clauses.columns).all(|(field, column)| {
        find(stored, field.name()).is_some_and(|stored| {
            sql_type(stored.data_type()) == sql_type(field.data_type())
                && !(column.is_required && stored.is_nullable())
                && column
                    .generated
                    .as_deref()
                    .is_none_or(|text| table.generation_expression(stored.name()) == Some(text))
                && column.default.as_deref().is_none_or(|text| table.default_expression(stored.name()) == Some(text))
        })
    });
    if are_same && stored.len() == declared.fields().len() {
        return Ok(());
    }
    Err(mismatch(table, "columns", &sql_type::columns(stored.iter().map(AsRef::as_ref))))
}

fn mismatch(table: &Snapshot, what: &str, stored: &str) -> EngineError {
    let location = table.location();
    let message =
        format!("the specified {what} do not match those of the table at '{location}' ({stored}): leave them out");
    EngineError::invalid("table-location", message)
}

/// An edit of the catalogue for each comment of the statement, with what `stored` makes of it.
pub(crate) fn comment_edits(name: &TableName, clauses: &TableClauses, stored: fn(&str) -> Option<String>) -> Vec<Edit> {
    let of_table =
        clauses.comment.iter().map(|text| Edit::CommentOnTable { name: name.clone(), comment: stored(text) });
    let of_columns = clauses.columns.iter().filter_map(|column| {
        Some(Edit::CommentOnColumn {
            name: name.clone(),
            column: column.name.clone(),
            comment: stored(column.comment.as_deref()?),
        })
    });
    of_table.chain(of_columns).collect()
}
