//! Changes of columns that metadata cannot express, so that all rows are written anew, in the same commit. Edge.
//!
//! A table without column mapping does not get it for DROP or RENAME COLUMN, because many programs could not read it any more.

use arrow::datatypes::{Field, Schema};
use lake_engine_base::Result;
use lake_engine_base::sql_type::sql_type;
use lake_engine_delta::schema::char_type::CHAR_TYPE;
use lake_engine_delta::schema::columns::Mapping;
use lake_engine_delta::schema::definition::{MAPPING_MODE, TableDefinition};
use lake_engine_delta::{Snapshot, table_schema};
use lake_engine_pg_functions::{PG_TYPE, column_modifier};
use lake_engine_tables::schema_merge::find;
use lake_job::TableName;
use lake_syntax as ast;
use lake_syntax::{Alteration, ColumnDefinition, ColumnType, DataType, Expr, ExprId, Literal, Plan, Select, Tree};

use super::{apply, not_null_key};
use crate::commands::ddl::postgres_types::declared_modifier;
use crate::commands::dml::table_writer;
use crate::planner::transaction::Sight;
use crate::session::Session;
use crate::statement::assignment::typed;
use crate::statement::bound::{PUBLIC, refused};
use crate::statement::column_types::table_fields;
use crate::statement::query::Query;
use crate::{SaveMode, TableWrite};

/// Replaces the rows of `table`, which has its new definition, by the rows that it had before the `alteration`.
pub(crate) async fn rewrite_table(
    session: &Session,
    sight: &Sight,
    name: &TableName,
    before: &Snapshot,
    table: Snapshot,
    alteration: &Alteration,
) -> Result<()> {
    let (mut tree, mut items) = (Tree::default(), Vec::new());
    for field in &table_fields(&table) {
        let value = new_value(&mut tree, before, field.name(), alteration);
        let value = typed(&mut tree, value, field);
        items.push(tree.aliased(value, field.name()));
    }
    let schema = if name.schema.is_empty() { PUBLIC } else { &name.schema };
    let parts = vec![schema.to_owned(), name.table.clone()];
    let input = tree.new_plan(Plan::Table { name: parts, version: None, is_stream: false });
    let root = tree.new_plan(Plan::Select(Box::new(Select::new(input, items))));
    let planned = Box::pin(session.planned(&Query::tree(tree, root))).await?;
    let (writing, write) =
        (table_writer(session, name, &planned.context, sight), TableWrite::insert(SaveMode::Overwrite, Vec::new()));
    Box::pin(writing.save_into(table, planned.plan, &write, None)).await.map(drop)
}

/// `typed` has the new types, by the names of their columns. Fields of structs are changed in the metadata, or not at all.
pub(super) fn needs_rewrite(table: &Snapshot, alteration: &Alteration, typed: &Schema) -> bool {
    let has_no_mapping = table.columns().mapping == Mapping::None;
    let is_column =
        |path: &Vec<String>| matches!(path.as_slice(), [name] if find(table.schema().fields(), name).is_some());
    alteration.parts().iter().any(|part| match part {
        Alteration::DropColumns { columns, .. } => has_no_mapping && columns.iter().any(is_column),
        Alteration::RenameColumn { column, .. } => has_no_mapping && is_column(column),
        Alteration::ChangeColumn(column) => is_column(&column.path()) && !keeps_values(table, column, typed),
        _ => false,
    })
}

/// As [`apply`], for a table whose files are all replaced.
pub(super) fn apply_anew(
    part: &Alteration,
    table: &Snapshot,
    definition: &mut TableDefinition,
    typed: &Schema,
) -> Result<()> {
    let paths = match part {
        Alteration::DropColumns { columns, .. } => columns.clone(),
        Alteration::RenameColumn { column, .. } => vec![column.clone()],
        Alteration::ChangeColumn(column) => vec![column.path()],
        Alteration::AddColumns(_) | Alteration::AddMissingColumn(_) => {
            part.typed_columns().iter().map(ColumnDefinition::path).collect()
        }
        _ => return apply(part, definition, typed),
    };
    if paths.iter().any(|path| path.len() > 1) {
        return Err(refused("this statement rewrites whole columns: change the fields of structs in another one"));
    }
    if let (Alteration::ChangeColumn(column), Some(field)) = (part, typed.fields().first()) {
        if table.computed_columns().any(|computed| computed.eq_ignore_ascii_case(&column.name)) {
            return Err(refused(&format!("column '{}' has a default or a formula, so it keeps its type", column.name)));
        }
        definition.set_column_metadata(&column.path(), CHAR_TYPE, None)?;
        return definition.set_type(&column.path(), Field::clone(field));
    }
    let mut was_required = false;
    for path in &paths {
        was_required |= definition.properties.remove(&not_null_key(path)).is_some();
    }
    // No old file is left, so that the names may change as under column mapping.
    let mapping = definition.properties.insert(MAPPING_MODE.to_owned(), "name".to_owned());
    apply(part, definition, typed)?;
    definition.properties.remove(MAPPING_MODE);
    definition.properties.extend(mapping.map(|mode| (MAPPING_MODE.to_owned(), mode)));
    match part {
        Alteration::RenameColumn { to, .. } if was_required => {
            apply(&Alteration::SetNotNull(vec![to.clone()]), definition, typed)
        }
        _ => Ok(()),
    }
}

/// Whether each stored value is one of the new type as it is.
fn keeps_values(table: &Snapshot, column: &ColumnDefinition, typed: &Schema) -> bool {
    let (stored, name) = (table_fields(table), &column.name);
    let wanted = table_schema(typed).ok();
    let (Some(old), Some(new), Some(declared)) = (
        find(&stored, name),
        wanted.as_ref().and_then(|wanted| find(wanted.fields(), name)),
        find(typed.fields(), name),
    ) else {
        return false;
    };
    let length = match &column.data_type {
        ColumnType::Tree(DataType::Named(named), _) if named.name == "varchar" => named.modifiers.first(),
        _ => None,
    };
    let fits = match (table.columns().find(old.name()).and_then(|column| column.char_type), length) {
        (Some(old), length) => !old.is_padded && length.is_none_or(|new| i64::from(*new) >= i64::from(old.length)),
        (None, length) => length.is_none(),
    };
    fits && column.conversion.is_none()
        && declared_modifier(column).is_none_or(|new| column_modifier(old) == Some(new))
        && sql_type(old.data_type()) == sql_type(new.data_type())
        && declared.metadata().get(PG_TYPE).is_none_or(|kind| old.metadata().get(PG_TYPE) == Some(kind))
}

/// What a column of the new definition has in a row of the old one.
fn new_value(tree: &mut Tree, before: &Snapshot, name: &str, alteration: &Alteration) -> ExprId {
    let mut source = find(before.schema().fields(), name).map(|field| field.name().clone());
    for part in alteration.parts() {
        match part {
            Alteration::DropColumns { columns, .. }
                if columns.iter().any(|path| path.concat().eq_ignore_ascii_case(name)) =>
            {
                source = None;
            }
            Alteration::RenameColumn { column, to } if to == name => {
                source = find(before.schema().fields(), &column.concat()).map(|field| field.name().clone());
            }
            Alteration::ChangeColumn(column) if column.name.eq_ignore_ascii_case(name) => {
                if let Some(ast::Expression { tree: own, root }) = &column.conversion {
                    return tree.graft_expr(own, *root);
                }
            }
            _ => {}
        }
    }
    tree.new_expr(source.map_or(Expr::Literal(Literal::Null), |name| Expr::Column { parts: vec![name], frame: None }))
}
