//! The types of columns as Spark has and prints them. Pure.

use arrow::datatypes::{DataType, Field, Fields, Schema};
use lake_engine_base::batches::plain;
use lake_engine_base::dialect::COLLATION;
use lake_engine_base::ml_vector::is_vector;
use lake_engine_base::sql_type::sql_type;
use lake_engine_sql::interval_units::{qualified_type, qualified_type_name};
use lake_engine_sql::variant_type;

use crate::commands::char_types::string_type;

/// What `printSchema` and `SHOW TABLE EXTENDED` print: a line for each column, and for each field of a column.
pub fn tree(columns: &Schema) -> String {
    let mut text = String::from("root\n");
    branches(&mut text, columns.fields(), "");
    text
}

/// The collation of an array is that of its strings.
pub fn element(array: &Field, item: &Field) -> Field {
    let collation = array.metadata().get(COLLATION).map(|name| (COLLATION.to_owned(), name.clone()));
    item.clone().with_metadata(item.metadata().clone().into_iter().chain(collation).collect())
}

/// The type that a client gets, with the units of an interval.
pub fn spark_type(field: &Field) -> DataType {
    qualified_type(&field.clone().with_data_type(plain(field.data_type())))
}

fn branches(text: &mut String, fields: &Fields, indent: &str) {
    for field in fields {
        branch(text, field.name(), field, &format!("nullable = {}", field.is_nullable()), indent);
    }
}

fn branch(text: &mut String, name: &str, field: &Field, what: &str, indent: &str) {
    let kind = spark_type(field);
    let is_variant = kind == variant_type();
    let word = match &kind {
        DataType::Int8 => "byte".to_owned(),
        DataType::Int16 => "short".to_owned(),
        DataType::Int32 => "integer".to_owned(),
        DataType::Int64 => "long".to_owned(),
        DataType::List(_) => "array".to_owned(),
        DataType::Struct(_) if is_vector(&kind) => "vector".to_owned(),
        DataType::Struct(_) if is_variant => "variant".to_owned(),
        DataType::Struct(_) => "struct".to_owned(),
        DataType::Map(..) => "map".to_owned(),
        other => qualified_type_name(field).or_else(|| string_type(field, None)).unwrap_or_else(|| sql_type(other)),
    };
    text.push_str(&format!("{indent} |-- {name}: {word} ({what})\n"));
    let indent = format!("{indent} |   ");
    match &kind {
        DataType::List(item) => {
            branch(text, "element", &element(field, item), &format!("containsNull = {}", item.is_nullable()), &indent);
        }
        DataType::Struct(fields) if !is_vector(&kind) && !is_variant => branches(text, fields, &indent),
        DataType::Map(entries, _) => {
            if let DataType::Struct(pair) = entries.data_type()
                && let [key, value] = &**pair
            {
                text.push_str(&format!("{indent} |-- key: {}\n", sql_type(key.data_type())));
                let what = format!("valueContainsNull = {}", value.is_nullable());
                branch(text, "value", value, &what, &indent);
            }
        }
        _ => {}
    }
}
