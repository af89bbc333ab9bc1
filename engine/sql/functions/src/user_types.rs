//! The user-defined types of PySpark programs. Such a value is a struct of its SQL value and of a NULL whose name marks the type.
//! Pure.

use arrow::array::{Array, ArrayRef, AsArray as _};
use arrow::datatypes::{DataType, Fields};

/// The SQL values, if these are values of a user-defined type. Spark prints them without the struct.
pub fn unwrap_user_type(values: &dyn Array) -> Option<&ArrayRef> {
    let structs = values.as_struct_opt()?;
    structs.columns().first().filter(|_| is_marked(structs.fields()))
}

/// Whether it is a user-defined type, or has one among its parts.
pub fn has_user_type(data_type: &DataType) -> bool {
    match data_type {
        DataType::Struct(fields) => is_marked(fields) || fields.iter().any(|field| has_user_type(field.data_type())),
        DataType::List(item) | DataType::Map(item, _) => has_user_type(item.data_type()),
        _ => false,
    }
}

fn is_marked(fields: &Fields) -> bool {
    matches!(&**fields, [_, mark] if mark.data_type().is_null() && mark.name().starts_with("udt:"))
}
