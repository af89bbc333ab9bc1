//! `CHAR(n)` and `VARCHAR(n)` in definitions and in the rows that statements write. The writer checks the lengths. Pure.

use arrow::datatypes::{Field, FieldRef};
use datafusion::logical_expr::{Expr, LogicalPlan, LogicalPlanBuilder};
use lake_engine_base::Result;
use lake_engine_base::dialect::COLLATION;
use lake_engine_base::sql_type::sql_type;
use lake_engine_delta::Snapshot;
use lake_engine_delta::schema::char_type::{CHAR_TYPE, CharType};
use lake_engine_delta::schema::definition::TableDefinition;
use lake_engine_functions::fit_blanks;
use lake_engine_tables::schema_merge::find;
use lake_job::Language;
use lake_syntax::{Alteration, ColumnDefinition, ColumnType, DataType};

use crate::session::Session;
use crate::statement::bound::refused;

const AS_STRING: &str = "spark.sql.legacy.charVarcharAsString";

/// Notes the lengths of new columns.
pub(crate) fn declare_lengths(
    session: &Session,
    columns: &[ColumnDefinition],
    definition: &mut TableDefinition,
) -> Result<()> {
    if session.has_setting(AS_STRING, "true") {
        return Ok(());
    }
    for ColumnDefinition { parent, name, data_type, .. } in columns {
        let kind = match data_type {
            ColumnType::Tree(DataType::Char(length), _) => format!("char({length})"),
            ColumnType::Tree(DataType::Varchar(length), _) => format!("varchar({length})"),
            ColumnType::Tree(DataType::Named(named), _) => match (named.name.as_str(), named.modifiers.as_slice()) {
                ("bpchar", [length]) => format!("char({length})"),
                ("varchar", [length]) => format!("varchar({length})"),
                _ => continue,
            },
            ColumnType::Tree(_, text) if session.language == Language::Postgres => {
                if text.to_lowercase().contains("char") && text.contains('(') {
                    let message = format!("the length in {name} {text} is not checked: write text[]");
                    session.tolerate(refused(&message), "stores any string")?;
                }
                continue;
            }
            ColumnType::Tree(_, text) => text.to_lowercase().replace(" (", "(").replace("character(", "char("),
            ColumnType::Version1(_) => continue,
        };
        if !kind.contains("char(") {
            continue;
        }
        if !parent.is_empty() || CharType::parse(&kind).is_none() {
            let message = format!("the length in {name} {kind} is not checked: write STRING, or set {AS_STRING}");
            session.tolerate(refused(&message), "stores any string")?;
            continue;
        }
        definition.set_column_metadata(std::slice::from_ref(name), CHAR_TYPE, Some(kind.as_str()))?;
    }
    Ok(())
}

/// The type in SQL of a column whose strings have a length or a collation; `None` for any other. `table` knows the lengths.
pub fn string_type(column: &Field, table: Option<&Snapshot>) -> Option<String> {
    let length = table.and_then(|table| table.columns().find(column.name())?.char_type);
    let length =
        length.map(|CharType { length, is_padded }| format!("{}char({length})", if is_padded { "" } else { "var" }));
    let collated = |name: &String| sql_type(column.data_type()).replace("string", &format!("string collate {name}"));
    length.or_else(|| column.metadata().get(COLLATION).map(collated))
}

/// Refuses a new length of a column that its values may not have.
pub(crate) fn check_lengths(table: &Snapshot, definition: &TableDefinition, alteration: &Alteration) -> Result<()> {
    for ColumnDefinition { name, .. } in alteration.typed_columns() {
        let declared = |definition: &TableDefinition| -> Result<Option<Option<CharType>>> {
            Ok(find(definition.schema()?.fields(), &name)
                .map(|field| CharType::parse(field.metadata().get(CHAR_TYPE)?)))
        };
        let (Some(old), Some(Some(new))) = (declared(&table.definition()?)?, declared(definition)?) else { continue };
        if !old.is_some_and(|old| old == new || (!new.is_padded && new.length >= old.length)) {
            return Err(refused(&format!(
                "the values of column '{name}' may not fit: write a longer VARCHAR, or STRING"
            )));
        }
    }
    Ok(())
}

/// Removes the lengths that the columns of a replaced table had.
pub(crate) fn forget_lengths(definition: &mut TableDefinition) -> Result<()> {
    for field in definition.schema()?.fields().iter().filter(|field| field.metadata().contains_key(CHAR_TYPE)) {
        definition.set_column_metadata(std::slice::from_ref(field.name()), CHAR_TYPE, None)?;
    }
    Ok(())
}

/// Gives the columns of a replaced table the collations of the new `columns`.
pub(crate) fn replace_collations(definition: &mut TableDefinition, columns: &[FieldRef]) -> Result<()> {
    for field in columns {
        let collation = field.metadata().get(COLLATION).map(String::as_str);
        definition.set_column_metadata(std::slice::from_ref(field.name()), COLLATION, collation)?;
    }
    Ok(())
}

/// Pads the values of `CHAR` columns, and removes blanks beyond the length. `rows` has the table's names for its columns.
pub(crate) fn fit_lengths(rows: LogicalPlan, table: &Snapshot) -> Result<LogicalPlan> {
    if table.columns().list.iter().all(|column| column.char_type.is_none()) {
        return Ok(rows);
    }
    let mut values = Vec::new();
    for column in rows.schema().columns() {
        let (name, value) = (column.name.clone(), Expr::Column(column));
        values.push(match table.columns().find(&name).and_then(|column| column.char_type) {
            Some(CharType { length, is_padded }) if !is_in_formula(table, &name) => {
                fit_blanks(value, if is_padded { length } else { 0 }, length).alias(name)
            }
            _ => value,
        });
    }
    Ok(LogicalPlanBuilder::from(rows).project(values)?.build()?)
}

/// Generated columns are computed before values are padded, and checked afterwards. So they and their inputs stay as they are.
fn is_in_formula(table: &Snapshot, column: &str) -> bool {
    let formulas = table.computed_columns().filter_map(|name| table.generation_expression(name));
    let mut words = formulas.filter_map(|formula| lake_job_sql::tokens(Language::Spark, formula)).flatten();
    table.generation_expression(column).is_some()
        || words.any(|word| word.trim_matches('`').eq_ignore_ascii_case(column))
}
