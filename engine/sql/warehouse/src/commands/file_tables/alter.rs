//! `ALTER TABLE` of a table of plain files. Edge.

use std::collections::BTreeSet;
use std::sync::Arc;

use arrow::datatypes::{Schema, SchemaRef};
use datafusion::common::DFSchema;
use datafusion::logical_expr::Expr;
use lake_engine_base::dialect::EvalMode;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, Result};
use lake_engine_files::schema::check_names;
use lake_engine_files::spark::Format;
use lake_engine_sql::spark_sql;
use lake_engine_tables::catalog::{CreateMode, Edit, FileStorage};
use lake_job::TableName;
use lake_syntax::{Alteration, ColumnDefinition};

use super::create::{arrange, catalog_edit};
use super::write::{partition_folders, remove_partitions};
use crate::session::Session;
use crate::statement::bound::refused;

/// Returns whether the table is of plain files, and they take such an alteration. `added` has the types of new columns.
pub(crate) async fn alter_file_table(
    session: &Session,
    name: &TableName,
    alteration: &Alteration,
    added: &Schema,
) -> Result<bool> {
    let Some((storage, columns)) = session.sight().await?.file_table(name) else { return Ok(false) };
    match alteration {
        Alteration::AddColumns(definitions) => {
            let fields = columns.fields().iter().chain(added.fields()).cloned().collect::<Vec<_>>();
            let all = Schema::new_with_metadata(fields, columns.metadata().clone());
            add_columns(session, name, storage, &all, definitions).await?;
        }
        Alteration::DropPartitions { partitions, if_exists } => {
            drop_partitions(session, &storage, &columns, partitions, *if_exists).await?;
        }
        _ => return Ok(false),
    }
    Ok(true)
}

async fn add_columns(
    session: &Session,
    name: &TableName,
    mut storage: FileStorage,
    all: &Schema,
    added: &[ColumnDefinition],
) -> Result<()> {
    if session.warehouse.tables.metastore().is_some() {
        return Err(refused("ADD COLUMNS of plain files is not supported with a metastore: run it with Spark"));
    }
    let is_plain = |column: &ColumnDefinition| {
        let has_formula = column.default.is_some() || column.generated.is_some() || column.identity.is_some();
        column.parent.is_empty() && column.position.is_none() && !column.is_required && !has_formula
    };
    if storage.format == Format::Text || !added.iter().all(is_plain) {
        return Err(refused(
            "plain files get new columns only at the end, without NOT NULL or a default, and text gets none: write USING delta",
        ));
    }
    check_names(all.fields().iter().map(|field| field.name().as_str()), "the table")?;
    let mut columns = arrange(&mut storage, all)?;
    Arc::make_mut(&mut columns).metadata.clone_from(all.metadata());
    let mut edits = vec![catalog_edit(session, name, &storage, columns, None, CreateMode::OrReplace).await?];
    edits.extend(added.iter().filter(|column| column.comment.is_some()).map(|column| Edit::CommentOnColumn {
        name: name.clone(),
        column: column.name.clone(),
        comment: column.comment.clone(),
    }));
    Box::pin(session.edit_all(edits)).await?;
    session.warehouse.forget_names().await;
    Ok(())
}

async fn drop_partitions(
    session: &Session,
    storage: &FileStorage,
    columns: &SchemaRef,
    partitions: &[Vec<(String, String)>],
    if_exists: bool,
) -> Result<()> {
    if !storage.is_managed {
        return Err(refused("DROP PARTITION would have to leave the files at a LOCATION: remove or move the folder"));
    }
    if session.transaction().as_ref().is_some_and(|transaction| !transaction.is_implicit) {
        return Err(refused("ROLLBACK cannot bring back the files of DROP PARTITION: run it outside the transaction"));
    }
    let mut folders = BTreeSet::new();
    for partition in partitions {
        let values = partition.iter().map(|(name, value)| typed_value(session, storage, columns, name, value));
        let found = partition_folders(session, storage, columns, &values.collect::<Result<Vec<_>>>()?).await?;
        if found.is_empty() && !if_exists {
            let values: Vec<String> = partition.iter().map(|(name, value)| format!("{name} = {value}")).collect();
            let message = format!("there is no partition ({}): write DROP IF EXISTS PARTITION", values.join(", "));
            return Err(EngineError::invalid("file-partitions", message));
        }
        folders.extend(found);
    }
    if folders.is_empty() { Ok(()) } else { Box::pin(remove_partitions(session, storage, columns, folders)).await }
}

fn typed_value(
    session: &Session,
    storage: &FileStorage,
    columns: &Schema,
    name: &str,
    value: &str,
) -> Result<(String, Expr)> {
    let Some(column) = storage.partition_by.iter().find(|column| column.eq_ignore_ascii_case(name)) else {
        let message = format!("'{name}' is no partition column: the table has ({})", storage.partition_by.join(", "));
        return Err(EngineError::invalid("file-partitions", message));
    };
    let typed = format!("CAST({value} AS {})", sql_type(columns.field_with_name(column)?.data_type()));
    // Otherwise a value of another type would name the partition of NULL.
    let mut state = session.context.state();
    state.config_mut().set_extension(Arc::new(EvalMode::Ansi));
    Ok((column.clone(), spark_sql::expression(&state, &typed, &DFSchema::empty())?))
}
