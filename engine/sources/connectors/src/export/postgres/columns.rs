//! Which column of the target gets which one of the rows. Pure.

use arrow::datatypes::{Field, Schema};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, Result};
use lake_engine_postgres::{JdbcSettings, identifier};

use super::types::{Kind, Way, Wire};

/// Bytes that a server keeps of a name.
const NAME_BYTES: usize = 63;

/// A column of a table that is there.
#[derive(Debug, Clone, Default)]
pub(super) struct Column {
    pub(super) name: String,
    /// Its type in PostgreSQL's words.
    pub(super) type_name: String,
    pub(super) kind: Kind,
    /// It is NOT NULL and has no default.
    pub(super) is_required: bool,
    /// The server gives it its values.
    pub(super) is_generated: bool,
}

/// A column of the rows with the one that gets it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Assigned {
    pub(super) wire: Wire,
    /// Name of the target's column.
    pub(super) column: String,
    /// What the server reads the text as.
    pub(super) read_as: Option<String>,
}

/// Finds a column for each one of the rows.
///
/// # Errors
/// `invalid-job` with all that does not fit: code `export-type` with both types, `export-column` for names.
pub(super) fn assign(rows: &Schema, table: &str, columns: &[Column]) -> Result<Vec<Assigned>> {
    assign_by(rows, table, columns, Wire::way, "in the query of the export")
}

/// As [`assign`], with the conversions of `df.write.jdbc`.
pub(super) fn assign_jdbc(
    rows: &Schema,
    table: &str,
    columns: &[Column],
    settings: &JdbcSettings,
) -> Result<Vec<Assigned>> {
    assign_by(rows, table, columns, |wire, kind| wire.jdbc_way(kind, settings), "before the write")
}

/// `place` says where the user can mend the rows.
fn assign_by(
    rows: &Schema,
    table: &str,
    columns: &[Column],
    way: impl Fn(&Wire, &Kind) -> Option<Way>,
    place: &str,
) -> Result<Vec<Assigned>> {
    let (mut assigned, mut types, mut names) = (Vec::new(), Vec::new(), Vec::new());
    for field in rows.fields() {
        let Some(column) = find(columns, field.name()) else {
            names.push(format!("there is no column '{}'", field.name()));
            continue;
        };
        if column.is_generated {
            names.push(format!("column '{}' gets its values from the server", column.name));
            continue;
        }
        match Wire::of(field.data_type()).and_then(|wire| Some((way(&wire, &column.kind)?, wire))) {
            Some((way, wire)) => {
                let read_as = (way == Way::Read).then(|| column.type_name.clone());
                assigned.push(Assigned { wire, column: column.name.clone(), read_as });
            }
            None => types.push(format!("'{}' is {}, there {}", column.name, shown(field), column.type_name)),
        }
    }
    let is_given = |column: &&Column| assigned.iter().any(|given| given.column == column.name);
    // What does not fit is not missing.
    if names.is_empty() && types.is_empty() {
        let missing = columns.iter().filter(|column| column.is_required && !is_given(column));
        names.extend(missing.map(|column| format!("column '{}' needs a value", column.name)));
        let twice = assigned
            .iter()
            .enumerate()
            .filter(|(index, given)| assigned.iter().take(*index).any(|other| other.column == given.column));
        names.extend(twice.map(|(_, given)| format!("column '{}' would get two values", given.column)));
    }
    if !types.is_empty() {
        let message = format!("columns do not fit table {table}: {}; cast them {place}", types.join("; "));
        return Err(EngineError::invalid("export-type", message));
    }
    if !names.is_empty() {
        let message =
            format!("columns do not fit table {table}: {}; name the columns of the table {place}", names.join("; "));
        return Err(EngineError::invalid("export-column", message));
    }
    Ok(assigned)
}

/// The columns of a new table.
///
/// # Errors
/// `invalid-job` (code `export-type`) for types without counterpart.
pub(super) fn of_new_table(rows: &Schema) -> Result<Vec<Assigned>> {
    let refused = rows.fields().iter().filter(|field| Wire::of(field.data_type()).is_none());
    let refused: Vec<String> = refused.map(|field| format!("'{}' is {}", field.name(), shown(field))).collect();
    if !refused.is_empty() {
        let message = format!(
            "PostgreSQL has no type for these columns: {}; leave them out, or make text or several columns of them",
            refused.join(", ")
        );
        return Err(EngineError::invalid("export-type", message));
    }
    let assigned = rows.fields().iter().filter_map(|field| {
        Some(Assigned { wire: Wire::of(field.data_type())?, column: field.name().clone(), read_as: None })
    });
    Ok(assigned.collect())
}

/// By the exact name, or else as SQL compares names.
fn find<'a>(columns: &'a [Column], name: &str) -> Option<&'a Column> {
    let exact = columns.iter().find(|column| column.name == name);
    exact.or_else(|| columns.iter().find(|column| is_same_name(&column.name, name)))
}

fn is_same_name(one: &str, other: &str) -> bool {
    kept_name(one).to_lowercase() == kept_name(other).to_lowercase()
}

/// The part of a name that a server keeps. It cuts off the rest without an error.
fn kept_name(name: &str) -> &str {
    (0..=NAME_BYTES).rev().find_map(|end| name.get(..end)).unwrap_or(name)
}

fn shown(field: &Field) -> String {
    sql_type(field.data_type())
}

/// The definitions of a new table's columns, with its primary key where rows have one.
pub(super) fn definitions(assigned: &[Assigned], keys: &[String]) -> String {
    let mut parts: Vec<String> =
        assigned.iter().map(|given| format!("{} {}", identifier(&given.column), given.wire.sql())).collect();
    if !keys.is_empty() {
        parts.push(format!("PRIMARY KEY ({})", list(keys)));
    }
    parts.join(", ")
}

/// Names with their quotes, separated by commas.
pub(super) fn list<'a>(names: impl IntoIterator<Item = &'a String>) -> String {
    names.into_iter().map(|name| identifier(name)).collect::<Vec<_>>().join(", ")
}

/// The names of the target's columns that are `keys` of the rows.
///
/// # Errors
/// `invalid-job` (code `export-column`) for one that the rows do not have.
pub(super) fn keys(assigned: &[Assigned], keys: &[String]) -> Result<Vec<String>> {
    let find = |key: &String| {
        let found = assigned.iter().find(|given| is_same_name(&given.column, key));
        found.map(|given| given.column.clone()).ok_or_else(|| {
            let names: Vec<&str> = assigned.iter().map(|given| given.column.as_str()).collect();
            let message = format!("'keys' names column '{key}', and the columns are {}", names.join(", "));
            EngineError::invalid("export-column", message)
        })
    };
    keys.iter().map(find).collect()
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::DataType;

    use super::*;

    fn column(name: &str, base: &str) -> Column {
        let kind = Kind { base: base.to_owned(), modifier: -1, is_text: base == "text", element: None };
        Column { name: name.to_owned(), type_name: format!("the {base}"), kind, ..Column::default() }
    }

    fn rows(columns: &[(&str, DataType)]) -> Schema {
        Schema::new(columns.iter().map(|(name, found)| Field::new(*name, found.clone(), true)).collect::<Vec<_>>())
    }

    #[test]
    fn columns_are_found_by_their_names_and_text_is_read_as_what_it_stands_for() {
        let table = [column("ID", "uuid"), column("id", "int8"), column("Ref", "uuid"), column("other", "text")];
        let given = rows(&[("ref", DataType::Utf8View), ("id", DataType::Int32)]);
        let assigned = assign(&given, "t", &table).unwrap();
        let of = |wire, column: &str, read_as: Option<&str>| Assigned {
            wire,
            column: column.to_owned(),
            read_as: read_as.map(str::to_owned),
        };
        assert_eq!(assigned, [of(Wire::Text, "Ref", Some("the uuid")), of(Wire::Int4, "id", None)]);
        assert_eq!(keys(&assigned, &["REF".to_owned()]).unwrap(), ["Ref"]);
        assert_eq!(keys(&assigned, &["other".to_owned()]).unwrap_err().code(), "export-column");
    }

    #[test]
    fn all_that_does_not_fit_is_named_at_once() {
        let mut table = [column("a", "int4"), column("b", "date"), column("c", "text")];
        let given = rows(&[("a", DataType::Float64), ("b", DataType::Utf8)]);
        let error = assign(&given, "t", &table).unwrap_err();
        assert_eq!(error.code(), "export-type");
        let text = error.to_string();
        assert!(text.contains("'a' is double, there the int4; 'b' is string, there the date"), "{text}");
        table[2].is_required = true;
        for (given, words) in [
            (rows(&[("a", DataType::Int8)]), "column 'c' needs a value"),
            (rows(&[("c", DataType::Utf8), ("x", DataType::Int8)]), "there is no column 'x'"),
            (rows(&[("c", DataType::Utf8), ("C", DataType::Utf8)]), "column 'c' would get two values"),
        ] {
            let error = assign(&given, "t", &table).unwrap_err();
            assert!(error.code() == "export-column" && error.to_string().contains(words), "{error}");
        }
    }

    #[test]
    fn a_new_table_has_the_types_of_the_rows_and_their_key() {
        let given = rows(&[("id", DataType::Int64), ("a\"b", DataType::Decimal128(10, 2))]);
        let assigned = of_new_table(&given).unwrap();
        let expected = "\"id\" bigint, \"a\"\"b\" numeric(10,2), PRIMARY KEY (\"id\")";
        assert_eq!(definitions(&assigned, &["id".to_owned()]), expected);
        let nested = rows(&[("s", DataType::Struct(arrow::datatypes::Fields::empty()))]);
        assert_eq!(of_new_table(&nested).unwrap_err().code(), "export-type");
    }
}
