//! Arrow types of file sources: of declared columns, and of what files hold. Pure.

use std::collections::BTreeSet;
use std::sync::Arc;

use arrow::datatypes::{DataType, Field, Schema, TimeUnit};
use lake_engine_base::batches::plain_value;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_job::{Column, ColumnType, RESCUED};

use super::text::shown;

/// Zone of instants.
pub(super) const UTC: &str = "UTC";

/// The Arrow type of a declared one. Text and bytes are views: scans with them are a quarter faster.
pub fn arrow_type(column: ColumnType) -> DataType {
    match column {
        ColumnType::TinyInt => DataType::Int8,
        ColumnType::SmallInt => DataType::Int16,
        ColumnType::Int => DataType::Int32,
        ColumnType::BigInt => DataType::Int64,
        ColumnType::Float => DataType::Float32,
        ColumnType::Double => DataType::Float64,
        ColumnType::Decimal { precision, scale } => DataType::Decimal128(precision, scale),
        ColumnType::String => DataType::Utf8View,
        ColumnType::Boolean => DataType::Boolean,
        ColumnType::Date => DataType::Date32,
        ColumnType::Timestamp => DataType::Timestamp(TimeUnit::Microsecond, Some(UTC.into())),
        ColumnType::TimestampNtz => DataType::Timestamp(TimeUnit::Microsecond, None),
        ColumnType::Binary => DataType::BinaryView,
    }
}

/// The schema of declared columns.
///
/// # Errors
/// `invalid-job` for no columns or a name that is there twice.
pub fn declared(columns: &[Column]) -> Result<Schema> {
    let fields: Vec<Field> =
        columns.iter().map(|column| Field::new(&column.name, arrow_type(column.data_type), true)).collect();
    if fields.is_empty() {
        return Err(EngineError::invalid(ErrorCode::SourceSchema, "the declared schema has no columns"));
    }
    check_names(fields.iter().map(|field| field.name().as_str()), "the declared schema")?;
    Ok(Schema::new(fields))
}

/// Column names must differ in more than case, as Delta's must, and have no zero bytes, at which other programs end them.
///
/// # Errors
/// `invalid-job` (code `source-schema`) naming the column.
pub fn check_names<'a>(names: impl Iterator<Item = &'a str>, place: &str) -> Result<()> {
    let mut seen = BTreeSet::new();
    for name in names {
        if name.contains('\0') {
            return Err(EngineError::invalid(
                ErrorCode::SourceSchema,
                format!("{place} has column {}, and a name cannot have a zero byte; rename it", shown(name)),
            ));
        }
        if !seen.insert(name.to_lowercase()) {
            return Err(EngineError::invalid(
                ErrorCode::SourceSchema,
                format!("{place} has column '{name}' twice (names must differ in more than case); rename one of them"),
            ));
        }
    }
    Ok(())
}

/// Where a schema has a column: by its exact name, or else in whatever case it is written.
pub fn column_of(schema: &Schema, name: &str) -> Option<usize> {
    let exact = schema.fields().iter().position(|field| field.name() == name);
    exact.or_else(|| {
        let lower = name.to_lowercase();
        schema.fields().iter().position(|field| field.name().to_lowercase() == lower)
    })
}

/// The schema with the column for raw lines behind its own.
///
/// # Errors
/// `invalid-job` (code `source-schema`) when a column has that name already.
pub fn with_rescued(table: &Schema) -> Result<Schema> {
    if let Some(field) = table.fields().iter().find(|field| field.name().eq_ignore_ascii_case(RESCUED)) {
        return Err(EngineError::invalid(
            ErrorCode::SourceSchema,
            format!(
                "column '{}' has the name that mode = \"permissive\" keeps for rows that do not parse; rename it or \
                 choose another mode",
                field.name()
            ),
        ));
    }
    let rescued = Arc::new(Field::new(RESCUED, DataType::Utf8View, true));
    Ok(Schema::new(table.fields().iter().cloned().chain([rescued]).collect::<Vec<_>>()))
}

/// The type a file's column is read as: what Delta can hold, in view form where there is one.
pub fn readable(data_type: &DataType) -> DataType {
    match storable(data_type) {
        DataType::Utf8 => DataType::Utf8View,
        DataType::Binary => DataType::BinaryView,
        other => other,
    }
}

/// The one type for all that differ only in how Arrow lays their values out, which writers do not agree on. A time of day
/// is text, as that of databases.
fn storable(data_type: &DataType) -> DataType {
    let inner = |field: &Field| Field::new(field.name(), storable(field.data_type()), true);
    match data_type {
        DataType::Time32(_) | DataType::Time64(_) => DataType::Utf8,
        DataType::Dictionary(_, values) => storable(values),
        DataType::List(item)
        | DataType::LargeList(item)
        | DataType::ListView(item)
        | DataType::LargeListView(item)
        | DataType::FixedSizeList(item, _) => DataType::List(Arc::new(inner(item))),
        DataType::Struct(members) => DataType::Struct(members.iter().map(|member| inner(member)).collect()),
        DataType::Timestamp(_, Some(_)) => DataType::Timestamp(TimeUnit::Microsecond, Some(UTC.into())),
        DataType::Timestamp(_, None) => DataType::Timestamp(TimeUnit::Microsecond, None),
        other => plain_value(other),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_writers_lay_out_differently_has_one_type() {
        let list = |name: &str, item| Arc::new(Field::new(name, item, true));
        let texts = DataType::List(list("item", DataType::Utf8));
        assert_eq!(readable(&DataType::LargeList(list("item", DataType::LargeUtf8))), texts);
        assert_eq!(readable(&DataType::FixedSizeList(list("item", DataType::Utf8View), 3)), texts);
        let member = |data_type| DataType::Struct(vec![Field::new("m", data_type, false)].into());
        let nullable = DataType::Struct(vec![Field::new("m", DataType::Int64, true)].into());
        assert_eq!(readable(&member(DataType::UInt32)), nullable);
        assert_eq!(readable(&DataType::Time64(TimeUnit::Microsecond)), DataType::Utf8View);
    }

    #[test]
    fn names_that_a_table_cannot_have_are_refused() {
        let error = check_names(["id", "ID"].into_iter(), "file a.csv").unwrap_err();
        assert_eq!(error.code(), "source-schema");
        assert!(error.to_string().contains("'ID' twice"), "{error}");
        let error = check_names(["id", "i\0"].into_iter(), "file a.csv").unwrap_err();
        assert!(error.to_string().contains(r#"column "i\0""#), "{error}");
        let taken = Schema::new(vec![Field::new("_Rescued", DataType::Utf8View, true)]);
        assert_eq!(with_rescued(&taken).unwrap_err().code(), "source-schema");
    }
}
