//! Which types of ClickHouse take which columns, and names and texts in its SQL. Pure.

use arrow::datatypes::{DataType, Field, Schema, TimeUnit};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, Result};

/// Digits behind the seconds of our times.
pub(super) const MICROS: u8 = 6;

/// A column of a table that is there.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Column {
    pub(super) name: String,
    pub(super) kind: String,
}

/// A name in SQL.
pub(super) fn identifier(name: &str) -> String {
    format!("`{}`", name.replace('\\', "\\\\").replace('`', "\\`"))
}

/// A text in SQL.
pub(super) fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\\', "\\\\").replace('\'', "\\'"))
}

/// The columns of a new table for these rows, as CREATE TABLE has them.
///
/// # Errors
/// `invalid-job` (code `export-type`) for types that it cannot have.
pub(super) fn definitions(rows: &Schema) -> Result<String> {
    let mut definitions = Vec::with_capacity(rows.fields().len());
    for field in rows.fields() {
        definitions.push(format!("{} {}", identifier(field.name()), full(&kind(field)?)));
    }
    Ok(definitions.join(", "))
}

/// The names of the table's columns for those of the rows, in the order of the rows.
///
/// # Errors
/// `invalid-job` for a column that the table does not have (code `export-column`), or that does not fit it (`export-type`).
pub(super) fn assign(rows: &Schema, table: &str, columns: &[Column]) -> Result<Vec<String>> {
    let mut names = Vec::with_capacity(rows.fields().len());
    for field in rows.fields() {
        let exact = columns.iter().find(|column| column.name == *field.name());
        let found = exact.or_else(|| columns.iter().find(|column| column.name.eq_ignore_ascii_case(field.name())));
        let Some(column) = found else {
            let known: Vec<&str> = columns.iter().map(|column| column.name.as_str()).collect();
            let message = format!("table {table} has no column '{}', only {}", field.name(), known.join(", "));
            return Err(EngineError::invalid("export-column", message));
        };
        if !fits(&kind(field)?, &column.kind) {
            let (from, to) = (sql_type(field.data_type()), &column.kind);
            let message = format!(
                "column '{}' is {from}, and {to} in table {table}: cast it in the query of the export",
                field.name()
            );
            return Err(EngineError::invalid("export-type", message));
        }
        names.push(column.name.clone());
    }
    Ok(names)
}

/// The type of a column without NULL.
fn kind(field: &Field) -> Result<String> {
    kind_of(field.data_type()).ok_or_else(|| {
        let (name, kind) = (field.name(), sql_type(field.data_type()));
        let message =
            format!("column '{name}' is {kind}, which ClickHouse gets in no form: make text of it, or leave it out");
        EngineError::invalid("export-type", message)
    })
}

fn kind_of(kind: &DataType) -> Option<String> {
    Some(match kind {
        DataType::Boolean => "Bool".to_owned(),
        DataType::Int8 => "Int8".to_owned(),
        DataType::Int16 => "Int16".to_owned(),
        DataType::Int32 => "Int32".to_owned(),
        DataType::Int64 => "Int64".to_owned(),
        DataType::UInt8 => "UInt8".to_owned(),
        DataType::UInt16 => "UInt16".to_owned(),
        DataType::UInt32 => "UInt32".to_owned(),
        DataType::UInt64 => "UInt64".to_owned(),
        DataType::Float32 => "Float32".to_owned(),
        DataType::Float64 => "Float64".to_owned(),
        DataType::Decimal128(precision, scale) | DataType::Decimal256(precision, scale) if *scale >= 0 => {
            format!("Decimal({precision}, {scale})")
        }
        DataType::Utf8 | DataType::LargeUtf8 | DataType::Utf8View => "String".to_owned(),
        DataType::Binary | DataType::LargeBinary | DataType::BinaryView => "String".to_owned(),
        DataType::Date32 => "Date32".to_owned(),
        DataType::Timestamp(TimeUnit::Microsecond | TimeUnit::Nanosecond, _) => format!("DateTime64({MICROS}, 'UTC')"),
        DataType::List(item) | DataType::LargeList(item) => format!("Array({})", full(&kind_of(item.data_type())?)),
        _ => return None,
    })
}

/// The type with NULL, where there is such a one.
fn full(kind: &str) -> String {
    if kind.starts_with("Array(") { kind.to_owned() } else { format!("Nullable({kind})") }
}

/// Whether every value of ours is one of theirs, or is refused: none may change on its way.
fn fits(ours: &str, theirs: &str) -> bool {
    let theirs = inside("Nullable", inside("LowCardinality", theirs));
    if let (Some(ours), Some(theirs)) = (part("Array", ours), part("Array", theirs)) {
        return fits(inside("Nullable", ours), theirs);
    }
    if let (Some(ours), Some(theirs)) = (numbers("Decimal", ours), numbers("Decimal", theirs)) {
        let [precision, scale] = ours;
        let [wider, longer] = theirs;
        return longer >= scale && wider - longer >= precision - scale;
    }
    if ours.starts_with("DateTime64(") {
        let digits = part("DateTime64", theirs).and_then(|inner| inner.split(',').next()?.trim().parse::<u8>().ok());
        return digits.is_some_and(|digits| digits >= MICROS);
    }
    match (whole(ours), whole(theirs)) {
        (Some((is_signed, bits)), Some((takes_signs, more))) => match (is_signed, takes_signs) {
            (true, false) => false,
            (false, true) => more > bits,
            _ => more >= bits,
        },
        // A double has 53 bits for a whole number.
        (Some((_, bits)), None) => theirs == "Float64" && bits <= 32,
        _ => matches!((ours, theirs), ("Date32", "Date") | ("Float32", "Float64")) || ours == theirs,
    }
}

/// What stands in the parentheses of `wrapper`.
fn part<'a>(wrapper: &str, kind: &'a str) -> Option<&'a str> {
    kind.strip_prefix(wrapper)?.strip_prefix('(')?.strip_suffix(')')
}

fn inside<'a>(wrapper: &str, kind: &'a str) -> &'a str {
    part(wrapper, kind).unwrap_or(kind)
}

fn numbers(wrapper: &str, kind: &str) -> Option<[i16; 2]> {
    let (one, two) = part(wrapper, kind)?.split_once(',')?;
    Some([one.trim().parse().ok()?, two.trim().parse().ok()?])
}

/// Whether a whole number has a sign, and its bits.
fn whole(kind: &str) -> Option<(bool, u16)> {
    let (is_signed, bits) = match kind.strip_prefix("UInt") {
        Some(bits) => (false, bits),
        None => (true, kind.strip_prefix("Int")?),
    };
    Some((is_signed, bits.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn a_column_fits_where_no_value_changes() {
        for (ours, theirs, expected) in [
            ("Int32", "Int32", true),
            ("Int32", "LowCardinality(Nullable(Int64))", true),
            ("Int32", "UInt64", false),
            ("UInt32", "Int32", false),
            ("UInt32", "Int64", true),
            ("Int64", "Float64", false),
            ("Int32", "Float64", true),
            ("Int32", "String", false),
            ("Decimal(10, 2)", "Nullable(Decimal(12, 4))", true),
            ("Decimal(10, 2)", "Decimal(10, 4)", false),
            ("DateTime64(6, 'UTC')", "DateTime64(9)", true),
            ("DateTime64(6, 'UTC')", "DateTime64(3, 'UTC')", false),
            ("DateTime64(6, 'UTC')", "DateTime", false),
            ("Date32", "Date", true),
            ("Array(Nullable(Int32))", "Array(Int64)", true),
            ("String", "LowCardinality(String)", true),
        ] {
            assert_eq!(fits(ours, theirs), expected, "{ours} {theirs}");
        }
    }

    #[test]
    fn new_tables_have_the_types_of_the_rows_and_any_names() {
        let item = Arc::new(Field::new("item", DataType::Utf8, true));
        let rows = Schema::new(vec![
            Field::new("a`b\\", DataType::Int64, false),
            Field::new("tags", DataType::List(item), true),
            Field::new("at", DataType::Timestamp(TimeUnit::Microsecond, Some("UTC".into())), true),
        ]);
        let expected =
            "`a\\`b\\\\` Nullable(Int64), `tags` Array(Nullable(String)), `at` Nullable(DateTime64(6, 'UTC'))";
        assert_eq!(definitions(&rows).unwrap(), expected);
        let column = |name: &str, kind: &str| Column { name: name.to_owned(), kind: kind.to_owned() };
        let rows = Schema::new(vec![Field::new("Id", DataType::Int64, true)]);
        assert_eq!(assign(&rows, "t", &[column("n", "Int8"), column("id", "Int64")]).unwrap(), ["id"]);
        assert_eq!(assign(&rows, "t", &[column("n", "Int64")]).unwrap_err().code(), "export-column");
        assert_eq!(assign(&rows, "t", &[column("id", "Int32")]).unwrap_err().code(), "export-type");
        assert_eq!(literal("it's \\"), "'it\\'s \\\\'");
    }
}
